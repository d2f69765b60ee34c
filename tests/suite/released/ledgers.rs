//! Released ledgers open whole and grow.
