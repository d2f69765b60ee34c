//! `report --job` and `--all`.
