//! The output of `spec --all` brings the jobs up on an empty cluster.
