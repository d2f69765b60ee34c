//! Garbage collection removes a failed batch job, but does not repair it.

use super::{problem, says};
use crate::follow::recordings::Playback;
use crate::support::commands::run_to;
use crate::support::synth::history::{Entry, LogType};
use crate::support::synth::server::{Backend, StandInServer};

/// Entry 36 purges `scratch`, entry 40 collects the other jobs, and entry 49 shows that `migrate` runs again.
const LOG: &str = "reports/collected-batch-jobs/raft.tar.gz";

#[test]
fn a_purge_or_a_new_run_ends_the_problem_and_garbage_collection_does_not() {
    assert_eq!(problem(LOG, "task_failed scratch")["until"]["index"], 36);
    assert_eq!(problem(LOG, "task_failed migrate")["until"]["index"], 49);
    let backfill = problem(LOG, "task_failed backfill");
    assert_eq!(backfill["open"], true);
    says(&backfill, "exit code 6, and is not restarted; garbage collection has removed the job");
}

#[test]
fn the_problem_ends_a_day_after_the_job_was_collected() {
    let collected: jiff::Timestamp = "2026-12-27T00:22:51Z".parse().unwrap();
    let dir = tempfile::tempdir().unwrap();
    let mut server = StandInServer::new(dir.path(), Backend::Bolt);
    Playback::of(&[LOG]).play(usize::MAX, &mut server, u64::MAX);
    for (index, minutes, code) in [(51, 24 * 60 - 1, 1), (52, 24 * 60 + 1, 0)] {
        let appended_at = Some((collected + jiff::SignedDuration::from_mins(minutes)).as_nanosecond() as i64);
        server.append(&[Entry { index, term: 2, kind: LogType::Barrier, data: Vec::new(), appended_at }]);
        run_to(code, &["doctor", "backfill", dir.path().to_str().unwrap()]);
    }
}
