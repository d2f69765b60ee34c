//! Feeds the audit, the history and the doctor of one replay to a ledger.
