//! Comparing backups, and getting every job out of one.
