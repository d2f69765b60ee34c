//! Shares the answers of `doctor` between tests, because nearly all of their time goes into replays.
//!
//! [`answer`] and [`report`] run the program once for each command line. [`report_at`] replays a log once through the
//! library, and keeps the diagnosis at each entry that some test needs. Use [`all_problems`] or [`problems_at`] unless
//! an option or an operand is what you are testing.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use raftscope::doctor::{Doctor, DoctorReport};
use raftscope::evidence::Record;
use raftscope::fsm::state::State;
use raftscope::replay::{Purpose, Rebased, Replayed, Subscriber};
use raftscope::rows::LogBodies;
use raftscope::types::{Index, Term};
use serde_json::Value;

use super::*;
use crate::support::commands::{Output, check_schema, fixture, run};
use crate::support::memo::Memo;
use crate::support::{full, recordings};

/// Returns the entries of a log at which tests may call [`report_at`].
fn entries_to_keep(log: &str) -> BTreeSet<u64> {
    let entries = match log {
        CHECKS_B => vec![260, 675, 1321, CHECKS_B_END],
        CLIENT_UPGRADE => vec![700, 1000, 1380],
        DOCKER => vec![1067],
        DRAIN => [171, 190, 250, 402].into_iter().chain(262..=292).collect(),
        EARLY_NIGHT => vec![540, 1019],
        FLEET_60 => vec![800, 950, 1100, 1268],
        FLEET_OPERATIONS if full() => vec![4000, 4400, 4500, 4800, 5600, 7200, 10700],
        FLEET_OPERATIONS => vec![4000, 4400, 4500, 4800, 5600],
        HARMFUL => [174, 274, 399, 555, 850, HARMFUL_END].into_iter().chain(286..=291).collect(),
        NIGHT_2 => vec![1098],
        SERVING => vec![457, 520, SERVING_END],
        STORE_DAY => vec![2300, 2480, 2600, 2780, STORE_DAY_END],
        VERDICTS => vec![125, 180, 215, 230, 290],
        _ => Vec::new(),
    };
    entries.into_iter().chain(checks::entries_in(log)).collect()
}

/// Runs a command on a fixture. The command must not write a file, because it runs only once.
pub fn answer(arguments: &[&str], evidence: &str) -> &'static Output {
    static OUTPUTS: Memo<&Output> = Memo::new();
    let key = format!("{arguments:?} {evidence}");
    OUTPUTS.get(&key, || Box::leak(Box::new(run(&[arguments, &[&fixture(evidence)]].concat()))))
}

/// Returns a command line on a fixture with its output and its exit code, for a snapshot.
pub fn printed(command: &str, evidence: &str) -> String {
    let arguments: Vec<_> = command.split(' ').collect();
    answer(&arguments, evidence).to_string()
}

/// Returns what `doctor` prints, and checks its exit code.
#[track_caller]
pub fn doctor_text(code: i32, options: &[&str], evidence: &str) -> &'static str {
    let ran = answer(&[&["doctor"], options].concat(), evidence);
    assert_eq!(ran.code, code, "{}\n{}\n{}", ran.line, ran.stdout, ran.stderr);
    &ran.stdout
}

/// Returns the exit code that fits a report on complete evidence.
pub fn exit_code(report: &Value) -> i32 {
    list(&report["problems"]).iter().any(|problem| problem["open"] == true && problem["severity"] == "error").into()
}

/// Returns the document for complete evidence. The exit code must fit it.
pub fn report(evidence: &str, options: &[&str]) -> Value {
    static REPORTS: Memo<Value> = Memo::new();
    REPORTS.get(&format!("{options:?} {evidence}"), || {
        let ran = run(&[&["doctor", "--format", "json"], options, &[&fixture(evidence)]].concat());
        let report = ran.json();
        check_schema("doctor", &report);
        assert_eq!(report["complete"], true, "{evidence}");
        ran.expect_code(exit_code(&report));
        report
    })
}

pub fn problems(evidence: &str, options: &[&str]) -> Vec<Value> {
    list(&report(evidence, options)["problems"]).to_vec()
}

/// Returns the open and the ended problems at the end of the evidence.
pub fn all_problems(evidence: &str) -> Vec<Value> {
    problems(evidence, &["--all"])
}

/// Returns the document of `doctor --all --until ENTRY`, without the wrong counts that only an audit finds.
#[track_caller]
pub fn report_at(log: &str, entry: u64) -> &'static Value {
    static REPLAYS: Memo<&BTreeMap<u64, Value>> = Memo::new();
    assert!(entries_to_keep(log).contains(&entry), "add entry {entry} of {log} to `entries_to_keep`");
    let reports = REPLAYS.get(log, || Box::leak(Box::new(replay(log))));
    let Some(report) = reports.get(&entry) else { panic!("the replay of {log} has no entry {entry}") };
    check_schema("doctor", report);
    assert_eq!(report["complete"], true, "{log} at {entry}");
    report
}

/// Returns the open and the ended problems right after an entry.
#[track_caller]
pub fn problems_at(log: &str, entry: u64) -> Vec<Value> {
    list(&report_at(log, entry)["problems"]).to_vec()
}

fn replay(log: &str) -> BTreeMap<u64, Value> {
    let path = fixture(log);
    let path = Path::new(&path);
    let mut replay = recordings::open(path, Purpose::History).expect(log);
    let evidence = replay.evidence.clone();
    let bodies = LogBodies::of(&evidence);
    let doctor = Doctor::new(&replay, &bodies);
    let entries = entries_to_keep(log);
    let last = Index(*entries.last().unwrap());
    let mut collector = ReportCollector { path, doctor, entries, reports: Vec::new() };
    replay.run_to(last, &mut [&mut collector]).unwrap();
    assert!(replay.reached.is_sure(), "{log} is incomplete");
    let reports = collector.reports.into_iter().map(|report| report.suggesting_log(&replay));
    reports.map(|report| (report.at.index.0, serde_json::to_value(&report).unwrap())).collect()
}

/// Passes a replay to a doctor, and asks for a report at each of the `entries`.
struct ReportCollector<'c> {
    path: &'c Path,
    doctor: Doctor<'c>,
    entries: BTreeSet<u64>,
    reports: Vec<DoctorReport>,
}

impl ReportCollector<'_> {
    fn collect(&mut self, state: &State) {
        let now = self.doctor.now();
        if self.entries.contains(&now.index.0) {
            let problems = self.doctor.problems(state);
            self.reports.push(DoctorReport::new(problems, &[], now, self.doctor.is_complete(), self.path));
        }
    }
}

impl Subscriber for ReportCollector<'_> {
    fn wants_unreplayed(&self) -> bool {
        self.doctor.wants_unreplayed()
    }

    fn unreplayed(&mut self, record: &Record<'_>) {
        self.doctor.unreplayed(record);
    }

    fn base(&mut self, state: &State, index: Index, term: Term) {
        self.doctor.base(state, index, term);
        self.collect(state);
    }

    fn rebase(&mut self, rebased: Rebased<'_>) {
        self.doctor.rebase(rebased);
        self.collect(rebased.state);
    }

    fn restore(&mut self, restored: Rebased<'_>) {
        self.doctor.restore(restored);
        self.collect(restored.state);
    }

    fn entry(&mut self, entry: Replayed<'_>) {
        self.doctor.entry(entry);
        self.collect(entry.state);
    }
}

#[test]
fn a_shared_replay_answers_as_the_program_does() {
    assert_eq!(report_at(VERDICTS, 215), &report(VERDICTS, &["--all", "--until", "215"]));
}
