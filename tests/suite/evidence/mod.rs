//! Tests how raftscope reads raft stores, snapshots and archives that are intact, damaged, hostile or in use.

mod all_clear;
mod archives;
mod bombs;
mod bundles;
mod committed;
mod excerpts;
mod forms;
mod fuzzed;
mod identity;
mod in_use;
mod info;
mod input;
#[cfg(target_os = "linux")]
mod memory;
mod never_clean;
mod open;
mod prints;
mod raftdb;
mod raftdb_damage;
mod salvage;
mod server_files;
mod stores;
mod tail;
mod timelines;
mod typed_logs;
mod unproven;
mod untouched;
mod wal_damage;
