//! Every integration test, one module for each behaviour that it protects.
//!
//! One binary instead of many: each would link the whole program and SQLite again, and cargo runs binaries one after
//! another, so that the slowest test of each would be waited for.

mod asking;
#[cfg(unix)]
mod at;
mod audit_findings;
#[cfg(unix)]
mod audit_follow;
mod audit_mutations;
mod backups;
mod bad_input;
mod bombs;
#[cfg(unix)]
mod ci_docs;
mod cli_audit;
mod cli_export;
mod cli_history;
mod cli_info;
mod cli_ledger;
mod cli_logs;
mod cli_prove;
mod cli_questions;
mod cli_restarts;
mod cli_rules;
mod cli_spec;
mod cli_state;
mod cli_timeline;
mod cli_usage;
mod committed;
mod common;
mod compare_servers;
mod corners;
mod costs;
mod deploy;
mod docs;
mod doctor;
mod entry_bodies;
mod every_table;
mod evidence_damage;
mod evidence_forms;
mod evidence_live;
#[cfg(target_os = "linux")]
mod evidence_memory;
mod evidence_open;
mod evidence_parcels;
mod evidence_raftdb;
mod evidence_tail;
mod evidence_timelines;
mod evidence_untouched;
mod evidence_wal_damage;
#[cfg(unix)]
mod follow;
#[path = "../../fuzz/src/lib.rs"]
mod fuzz_targets;
mod fuzzed;
#[cfg(unix)]
mod help_examples;
mod history_facts;
mod house;
mod investigation;
mod ledger_damage;
mod ledger_docs;
mod ledger_file;
mod ledger_kept;
mod ledger_killed;
mod ledger_large;
mod ledger_rows;
mod metrics;
mod never_clean;
mod outputs;
#[cfg(feature = "parquet")]
mod parquet_fleet;
mod pasted;
mod production;
mod properties;
mod recorded_answers;
mod recording;
mod refusals;
mod released;
mod replay_equals_nomad;
#[cfg(unix)]
mod report_browser;
mod report_markdown;
mod report_page;
mod restart_runs;
mod restart_traces;
mod restored_snapshots;
mod salvage;
mod secrets_classified;
mod secrets_hidden;
mod snapshot_mismatch;
mod state_rows;
mod storage;
mod stores;
mod support;
mod synth;
mod ten_mistakes;
#[cfg(unix)]
mod terminal;
mod unproven;
mod what_if;
