//! `diff` and `--jq` reach every table.
