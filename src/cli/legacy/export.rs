//! `export --format`.
