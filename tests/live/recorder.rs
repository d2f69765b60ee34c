//! `audit --follow --db` beside three servers.
