//! The numbers in a verdict are current. At the entry of a snapshot or a backup, the log and the snapshot alone give
//! each job the same numbers. A ledger has the facts of every verdict, so the law compares two ledgers.

use std::collections::BTreeMap;
use std::path::Path;

use rusqlite::Connection;
use tempfile::TempDir;

use super::less_evidence::with_later_snapshots;
use super::support::copy::LogCopy;
use super::support::recording::{Recording, all_recordings, recordings};
use crate::follow::recordings::Playback;
use crate::laws::support::selection::Effort;
use crate::laws::support::tally::{Rule, Tally, try_law};
use crate::support::commands::run;

const WANTED: Rule = Rule { text: "a job wants as many allocations", minimum: 100 };
const RUNNING: Rule = Rule { text: "as many allocations of a job run", minimum: 100 };
const RUNS: Rule = Rule { text: "a parent has as many runs under way", minimum: 20 };

struct Verdicts {
    ledger: Connection,
    _dir: TempDir,
}

#[derive(Debug)]
struct JobNumbers {
    wanted: Option<i64>,
    running: Option<i64>,
    runs: Option<i64>,
    facts: String,
}

impl Verdicts {
    fn of(evidence: &Path) -> Self {
        let dir = tempfile::tempdir().unwrap();
        let db = dir.path().join("ledger.db");
        let audit = run(&["audit", "--exit-zero", "--db", db.to_str().unwrap(), evidence.to_str().unwrap()]);
        assert_eq!(audit.code, 0, "{}: {}", audit.line, audit.stderr);
        Verdicts { ledger: Connection::open(db).unwrap(), _dir: dir }
    }

    fn at(&self, index: u64) -> BTreeMap<String, JobNumbers> {
        let sql = "SELECT namespace || '/' || object AS job, wanted, working, facts, max(id),
                          coalesce(facts ->> '$.parent.live_runs', facts ->> '$.idle.live_children') AS runs
                     FROM health WHERE object_kind = 'job' AND idx <= ? GROUP BY namespace, object";
        let mut query = self.ledger.prepare(sql).unwrap();
        let rows = query.query_map([index as i64], |row| {
            let numbers = JobNumbers {
                wanted: row.get("wanted")?,
                running: row.get("working")?,
                runs: row.get("runs")?,
                facts: row.get("facts")?,
            };
            Ok((row.get("job")?, numbers))
        });
        rows.unwrap().map(Result::unwrap).collect()
    }
}

fn check(recording: &Recording, tally: &mut Tally) {
    let snapshots = with_later_snapshots(recording).snapshots;
    if snapshots.is_empty() {
        return;
    }
    let whole = Verdicts::of(&recording.path);
    for (index, snapshot) in snapshots {
        let mut alone = Playback::default();
        alone.snapshots.insert(index, snapshot);
        let copy = LogCopy::write(recording, &format!("only-{index}"), alone);
        let of_log = whole.at(index);
        for (job, theirs) in Verdicts::of(copy.path()).at(index) {
            let place = || format!("{} at {index}: {job}\n{}", recording.name, copy.command());
            let ours = of_log.get(&job).unwrap_or_else(|| panic!("the log has no verdict: {}", place()));
            for (rule, in_log, in_snapshot) in [
                (WANTED, ours.wanted, theirs.wanted),
                (RUNNING, ours.running, theirs.running),
                (RUNS, ours.runs, theirs.runs),
            ] {
                if in_log.or(in_snapshot).is_some() {
                    tally.check(rule, in_log == in_snapshot, || {
                        format!(
                            "{}\nlog: {in_log:?} {}\nsnapshot: {in_snapshot:?} {}",
                            place(),
                            ours.facts,
                            theirs.facts
                        )
                    });
                }
            }
        }
    }
}

#[test]
#[ignore = "slow"]
fn a_log_and_its_snapshots_give_each_job_the_same_numbers() {
    let chosen = match Effort::of_run() {
        Effort::Sample => recordings(Effort::Sample, |one| !with_later_snapshots(one).snapshots.is_empty()),
        effort => all_recordings(effort),
    };
    try_law(&[WANTED, RUNNING, RUNS], &chosen, check);
}
