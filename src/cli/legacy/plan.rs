//! `restarts --plan`.
