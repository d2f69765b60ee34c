//! The audit names the entries and the cause of each fault.
