//! Tests the state machine and the replay loop, and compares them with the recorded answers of real Nomad servers.

mod backups;
mod corners;
mod costs;
mod equals_nomad;
mod every_table;
mod growth;
mod lazy_inference;
mod outcomes;
mod properties;
mod recorded_answers;
mod refusals;
mod repeatable;
mod restored_snapshots;
mod rules;
mod snapshot_mismatch;
mod version;
mod what_if;
