//! `--db` of `state`, `timeline` and `report`.
