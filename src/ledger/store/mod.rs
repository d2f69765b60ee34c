//! Has all of the ledger's SQL. The rest of the ledger calls these functions, and works with typed rows.
//!
//! `schema.sql` declares the tables and views. Each table has a module with its row type, one decoder for that row, and
//! its queries. A table that only extends another one shares that table's module:
//!
//! | module | further tables |
//! | --- | --- |
//! | `entry` | `entry_time` |
//! | `event` | `event_link`, `event_revision` |
//! | `token` | `unknown_token` |
//! | `undone` | `undone_entry`, `undone_event`, `undone_spec`, `undone_problem` |
//!
//! The other modules concern several tables, or the file as a whole:
//!
//! | module | what it does |
//! | --- | --- |
//! | `states` | It says for which indexes the ledger knows the state, and where its gaps are. |
//! | `state_rows` | It ends the jobs and counts that a snapshot lacks. |
//! | `times` | It finds the time of an entry, and the entry at a time. |
//! | `targets` | It lists the jobs, nodes and other objects that a user can name. |
//! | `name_lists` | It lists the names that a filter is checked against. |
//! | `ending_signs` | It searches for the evidence that ends a problem. |
//! | `tables` | It lists what a removal of entries and the retention do to each table. |
//! | `row_changes` | It writes only those faults and findings that have changed. |
//! | `database`, `schema`, `indexes` | They handle transactions, settings and the schema itself. |
//! | `export`, `table_copy` | They read whole tables for an export. |
//!
//! Only `ledger/older/` has SQL of its own, for the schemas of earlier releases.

pub(crate) mod checkpoint;
pub(crate) mod count_row;
pub(crate) mod database;
pub(crate) mod ending_signs;
pub(crate) mod entry;
pub(crate) mod event;
pub(crate) mod export;
pub(crate) mod fault;
pub(crate) mod finding;
pub(crate) mod guilty_entry;
pub(crate) mod health;
pub(crate) mod indexes;
pub(crate) mod job_ids;
pub(crate) mod job_row;
pub(crate) mod meta;
pub(crate) mod name;
pub(crate) mod name_lists;
pub(crate) mod problem;
pub(crate) mod problem_revision;
pub(crate) mod restart_write;
pub(crate) mod row_changes;
pub(crate) mod schema;
pub(crate) mod snapshot;
pub(crate) mod source;
pub(crate) mod spec;
pub(crate) mod sql;
pub(crate) mod state_rows;
pub(crate) mod states;
mod stored_json;
#[cfg(feature = "parquet")]
pub(crate) mod table_copy;
pub(crate) mod tables;
pub(crate) mod targets;
pub(crate) mod times;
pub(crate) mod token;
pub(crate) mod undone;

use crate::types::Index;

/// This is the highest index that SQLite can store, and so is later than every entry.
pub(crate) const NEVER: Index = Index(i64::MAX.unsigned_abs());
