//! When an open crash loop began, if the snapshots have lost the first events of a replacement.

use std::fs;

use tempfile::tempdir;

use super::CHECKS_A;
use crate::support::archives::unpack_into;
use crate::support::commands::{fixture, run};
use crate::support::transcript::snapshot;

/// Diagnoses a job from the snapshots of a recording, without its log.
fn diagnose_from_snapshots(archive: &str, job: &str) -> String {
    let dir = tempdir().unwrap();
    unpack_into(fixture(archive), &dir);
    fs::remove_file(dir.path().join("raft/raft.db")).unwrap();
    run(&["doctor", job, dir.path().join("raft/snapshots").to_str().unwrap()]).stdout
}

/// A returning client failed to restore a task of `payouts` at 08:02:25. Its replacement worked until 08:03:46, but the
/// snapshot has lost the events that show it. The crash loop begins at 08:03:47.
#[test]
fn a_crash_loop_is_not_dated_back_across_a_possible_steady_run() {
    snapshot!(diagnose_from_snapshots("reports/drain-beside-a-canary/raft.tar.xz", "payouts"));
}

/// The replacement was placed at 07:53:56, and has lost the events of only its first 26 seconds. The crash loop begins
/// at 07:53:01.
#[test]
fn a_crash_loop_is_dated_back_across_a_brief_loss_of_events() {
    snapshot!(diagnose_from_snapshots(CHECKS_A, "inventory"));
}
