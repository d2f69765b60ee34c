//! Nomad's commands print the same through `at` as against the server.
