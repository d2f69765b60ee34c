//! A ledger that is filled from many copies of a log.
