//! `logs` shows what an incomplete log proves, and says what it cannot know.

use std::path::{Path, PathBuf};
use std::sync::LazyLock;

use tempfile::TempDir;

#[cfg(unix)]
use crate::follow::program::Following;
use crate::follow::recordings::Playback;
use crate::follow::server;
use crate::support::commands::{Output, fixture, run_to};
use crate::support::printed::columns;
use crate::support::synth::history::{Entry, LogType};
use crate::support::synth::server::{Backend, StandInServer};
use crate::support::transcript::snapshot;
use crate::support::typed_log::{TypedLog, launch, parent, undecodable};

/// Entry 16 dispatches a child of `etl`, which is purged at 21 and registered again at 22. The child ends at 24, and
/// takes Running to -1. Entry 25 reconciles, and a second child runs from 28 to 32. The snapshot at 24 is restored at 33.
static RECORDING: LazyLock<Playback> =
    LazyLock::new(|| Playback::of(&["reports/parent-counts-skip-restore/raft.tar.xz"]));

pub(super) const PURGE: &str = "21 JobDeregister etl (context)";
pub(super) const REGISTRATION: &str = "22 JobRegister etl (context) 0 0 0";
pub(super) const FIRST_NEGATIVE: &str =
    "24 AllocClientUpdate etl/dispatch-1798805509-fa033a50 running → dead 0 -1 1 ✗ first negative";

pub(super) fn entries(indexes: impl IntoIterator<Item = u64>) -> Vec<Entry> {
    indexes.into_iter().filter_map(|index| RECORDING.entries.get(&index).cloned()).collect()
}

pub(super) fn add_snapshot(server: &mut StandInServer, index: u64) {
    let snapshot = &RECORDING.snapshots[&index];
    server.snapshot_with_id(snapshot.id.clone(), index, snapshot.term, &snapshot.state);
}

pub(super) fn server_with(indexes: impl IntoIterator<Item = u64>) -> (TempDir, StandInServer) {
    let (folder, mut server) = server(Backend::Bolt);
    server.append(&entries(indexes));
    (folder, server)
}

pub(super) fn rows(table: &str) -> Vec<String> {
    columns(table, "Index", "Bytes")
}

fn logs(code: i32, options: &str, path: &Path) -> Output {
    run_to(
        code,
        &["logs", "--format=table", path.to_str().unwrap()].into_iter().chain(options.split(' ')).collect::<Vec<_>>(),
    )
}

#[test]
fn a_log_without_a_snapshot_has_only_the_counts_that_it_proves() {
    let (folder, _) = server_with(14..=24);
    let listed = logs(0, "--filter parent=etl --since 21", folder.path());
    snapshot!(listed);
}

#[test]
fn a_negative_count_is_marked_after_a_hole_has_ended_the_replay() {
    let (folder, _) = server_with((1..=8).chain(10..=24));
    let listed = logs(0, "--filter parent=etl --since 21", folder.path());
    snapshot!(listed);
}

#[test]
fn a_negative_count_is_not_marked_if_it_went_wrong_before_the_log() {
    let (folder, mut server) = server_with(23..=25);
    add_snapshot(&mut server, 24);
    let listed = logs(0, "--filter parent=etl --until 24", folder.path());
    snapshot!(listed);
}

#[test]
fn a_restore_has_a_row_with_or_without_its_snapshot() {
    let (folder, mut server) = server_with((14..=16).chain(31..=35));
    let listed = logs(0, "--filter parent=etl --since 31", folder.path());
    snapshot!(listed);

    add_snapshot(&mut server, 33);
    let listed = logs(0, "--filter parent=etl --since 31", folder.path());
    snapshot!(listed);
}

#[test]
fn a_restore_without_its_snapshot_is_not_taken_for_missing_entries() {
    let (folder, _) = server_with(1..=35);
    snapshot!(logs(0, "--filter parent=etl", folder.path()).messages());
}

#[test]
fn an_undecodable_entry_puts_the_later_counts_in_doubt() {
    let listed = TypedLog::new([parent("cron"), undecodable(), launch("cron", 3)]).run_line(0, "logs --since 3 cron");
    snapshot!(listed);
}

#[test]
fn a_listing_up_to_a_time_in_a_hole_is_incomplete() {
    let (folder, _) = server_with([20, 23]);
    let listed = logs(3, "--until 2027-01-01T12:11:55Z", folder.path());
    snapshot!(listed);
}

#[test]
fn committed_only_leaves_out_the_entries_without_proof() {
    let (folder, _) = server_with(1..=32);
    let listed = logs(0, "--committed-only --since 27", folder.path());
    assert_eq!(columns(&listed.stdout, "Index", "Command"), ["27", "28"]);
    snapshot!(listed.messages());
}

#[test]
fn an_entry_of_an_unknown_job_passes_a_negated_filter_with_a_note() {
    let (folder, _) = server_with([15, 24]);
    let listed = logs(0, "--since 24 --filter job!=nightly", folder.path());
    snapshot!(listed);
}

#[test]
fn a_carved_entry_gets_its_job_from_the_log() {
    let (folder, mut server) = server_with(1..=24);
    let overwritten = &RECORDING.entries[&24];
    server.append(&[Entry { term: 3, kind: LogType::Noop, data: Vec::new(), ..*overwritten }]);
    let listed = logs(0, "--salvage --since 24 --filter parent=etl", folder.path());
    assert_eq!(rows(&listed.stdout), ["24 AllocClientUpdate etl/dispatch-1798805509-fa033a50"]);
}

#[test]
fn salvage_looks_up_the_names_in_a_filter() {
    let log = PathBuf::from(fixture("oracles/real-2.0.5/s1"));
    let first_rows = |options: &str| logs(0, &format!("{options} --limit 3"), &log).stdout;
    for filter in ["by=Bootstrap*", "node=client1"] {
        let listed = first_rows(&format!("--filter {filter}"));
        assert_eq!(rows(&first_rows(&format!("--salvage --filter {filter}"))), rows(&listed));
        assert_eq!(rows(&listed).len(), 3);
    }
    assert!(logs(0, "--salvage --filter job==etl", &log).stderr.contains("did you mean `etl`?"));
}

#[test]
#[cfg(unix)]
fn a_follower_warns_that_its_start_is_no_longer_in_the_log() {
    let (folder, _) = server_with(21..=24);
    let path = folder.path().to_str().unwrap();
    let following = Following::start(&["logs", "--format=table", "--follow", "--since=5", "--limit=1", path]);
    following.waits_for("warning: the log begins at entry 21, after 5");
    assert_eq!(rows(&following.finish_with(&[0])), ["21 JobDeregister etl"]);
}
