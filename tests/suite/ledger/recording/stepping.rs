//! Runs the recorder's loop on a finished log, as if its entries came a few at a time.

use std::collections::BTreeSet;
use std::path::Path;
use std::time::Duration;

use raftscope::audit::finding::Finding;
use raftscope::auditor::continuous::{ContinuousAudit, FindingListener, GrowingLog, Turn};
use raftscope::auditor::{AuditAnswer, AuditRequest};
use raftscope::entry::message_type::MessageTypes;
use raftscope::error::Error;
use raftscope::evidence::Damage;
use raftscope::filter::Filter;
use raftscope::follow::{FollowPlan, FollowedBodies, Follower, StartCause};
use raftscope::ledger::{LedgerError, LedgerProblem};
use raftscope::replay::{Rebased, Replay, Replayed, Subscriber};
use raftscope::types::Index;
use rusqlite::Connection;

use super::TestLedger;
use super::old_faults::{RULES, Story};

struct SteppedLog {
    follower: Follower,
    step: u64,
    reached: Option<Index>,
}

/// Hides that each run of a replay begins with its state.
struct Continuing<'s>(&'s mut dyn Subscriber);

impl Subscriber for Continuing<'_> {
    fn entry(&mut self, entry: Replayed<'_>) {
        self.0.entry(entry);
    }

    fn rebase(&mut self, rebased: Rebased<'_>) {
        self.0.rebase(rebased);
    }

    fn damage(&mut self, damage: &Damage) {
        self.0.damage(damage);
    }
}

impl GrowingLog for SteppedLog {
    fn bodies(&self) -> FollowedBodies {
        self.follower.bodies()
    }

    fn start(&mut self) -> Result<Option<Replay>, Error> {
        if self.reached.is_some() { Ok(None) } else { self.follower.start(()) }
    }

    fn cause(&self) -> StartCause {
        StartCause::First
    }

    fn advance_or_wait(
        &mut self,
        replay: &mut Replay,
        subscribers: &mut [&mut dyn Subscriber],
    ) -> Result<Option<Turn>, Error> {
        let next = Index(replay.reached.index.0 + self.step).min(replay.last());
        match self.reached.replace(next) {
            None => replay.run_to(next, subscribers)?,
            Some(reached) if reached == next => return Ok(None),
            Some(_) => {
                let mut all: Vec<_> = subscribers.iter_mut().map(|subscriber| Continuing(*subscriber)).collect();
                replay.run_to(next, &mut all.iter_mut().map(|one| one as &mut dyn Subscriber).collect::<Vec<_>>())?;
            }
        }
        Ok(Some(Turn::Grew))
    }

    fn longest_turn(&self) -> Duration {
        Duration::ZERO
    }

    fn pause(&mut self) -> bool {
        false
    }

    fn failed_reads(&self) -> u64 {
        0
    }
}

#[derive(Default)]
pub struct HeardFindings {
    /// The index, the kind and the counter of each finding, as a row of SQL.
    pub rows: BTreeSet<String>,
    /// The highest number of findings that one turn has passed on.
    pub most_at_once: usize,
}

impl FindingListener for HeardFindings {
    fn start_over(&mut self, _: StartCause) {}

    fn found(&mut self, answer: &AuditAnswer) -> Result<(), Error> {
        let findings = answer.report().all_findings();
        self.most_at_once = self.most_at_once.max(findings.len());
        for Finding { at, kind, counter, .. } in findings {
            self.rows.insert(format!("{}|{}|{}", at.index, kind.name(), counter.unwrap_or("-")));
        }
        Ok(())
    }

    fn compacted(&mut self, _: Index, _: &[&Finding]) {}
}

/// Commits after every `step` entries.
pub fn record_in_steps(log: &str, rules: &str, ledger: &str, step: u64) -> HeardFindings {
    let mut heard = HeardFindings::default();
    run_recorder(log, rules, ledger, step, &mut heard).unwrap().unwrap();
    heard
}

/// The log says to stop when the recorder asks for a second replay.
fn run_recorder(
    log: &str,
    rules: &str,
    ledger: &str,
    step: u64,
    listener: &mut impl FindingListener,
) -> Result<Option<AuditAnswer>, Error> {
    let path = Path::new(log);
    let mut plan = FollowPlan::default();
    plan.replay.rules = rules.parse().unwrap();
    let everything = Filter::default();
    let types = MessageTypes::new();
    let mut request = AuditRequest::new(&everything, &types);
    request.options.db = Some(Path::new(ledger));
    let mut log = SteppedLog { follower: Follower::new(path, plan), step, reached: None };
    ContinuousAudit { path, request, metrics: None }.run(&mut log, listener, ())
}

/// Fails at the first finding, as if the ledger were busy after a commit.
struct BusyListener;

impl FindingListener for BusyListener {
    fn start_over(&mut self, _: StartCause) {}

    fn found(&mut self, _: &AuditAnswer) -> Result<(), Error> {
        Err(LedgerError { file: "ledger.db".to_owned(), problem: LedgerProblem::Busy }.into())
    }

    fn compacted(&mut self, _: Index, _: &[&Finding]) {}
}

/// Begins a transaction after the recorder has opened the ledger.
struct LateReader(Connection);

impl FindingListener for LateReader {
    fn start_over(&mut self, _: StartCause) {
        self.0.execute_batch("BEGIN; CREATE TEMP TABLE seen AS SELECT idx FROM entry").unwrap();
    }

    fn found(&mut self, _: &AuditAnswer) -> Result<(), Error> {
        Ok(())
    }

    fn compacted(&mut self, _: Index, _: &[&Finding]) {}
}

#[test]
fn a_busy_ledger_after_the_commit_is_an_error() {
    let ledger = TestLedger::new();
    let log = Story::Purged.write(1, &ledger);
    let error = run_recorder(&log, RULES, &ledger.path, 5, &mut BusyListener).err().unwrap();
    assert!(error.to_string().contains("another process is using this ledger"), "{error}");
}

#[test]
#[ignore = "runs in CI"]
fn a_reader_that_blocks_the_first_commit_makes_the_recorder_start_over() {
    let ledger = TestLedger::new();
    let log = Story::Purged.write(1, &ledger);
    ledger.add(&["--rules", RULES, "--until", "1", &log]);
    let mut reader = LateReader(Connection::open(&ledger.path).unwrap());
    assert!(run_recorder(&log, RULES, &ledger.path, 5, &mut reader).unwrap().is_none());
    assert_eq!(ledger.query("SELECT max(idx) FROM entry"), "1\n");
}
