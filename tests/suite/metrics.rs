//! `doctor --format prometheus` and `--metrics-listen`.
