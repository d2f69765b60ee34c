//! `restarts --plan` and `--rules reset-child-status`.
