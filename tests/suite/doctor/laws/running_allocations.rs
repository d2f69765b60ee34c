//! What an incident says about running allocations agrees with the state at that entry.
//!
//! The law reads the sentences as a person would, and counts the rows of the state without the record of health.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::LazyLock;

use raftscope::doctor::{Doctor, DoctorReport, Incident, ProblemObject};
use raftscope::fsm::state::State;
use raftscope::replay::{Purpose, Rebased, Replayed, Subscriber};
use raftscope::rows::LogBodies;
use raftscope::types::{Index, JobKey, Term};
use regex_lite::Regex;

use crate::laws::support::selection::sampled_logs;
use crate::laws::support::tally::{Rule, Tally, try_law};
use crate::support::recordings::open;

const NOTHING: Rule = Rule { text: "a job that has nothing running has no running allocation", minimum: 100 };
const GROUP: Rule = Rule { text: "a job that has only a group down has an allocation left", minimum: 1 };
const EXACT: Rule = Rule { text: "a number of jobs that are down leaves none out", minimum: 20 };
const COUNT: Rule = Rule { text: "a job has as many running allocations as its count says", minimum: 1000 };

const SAMPLE: [&str; 3] = ["reports/one-group-down", "reports/purge-keeps-allocation", "ledgers/recorder-58ecb226"];

/// The doctor is asked about this often in a log, and after its last entry.
const QUESTIONS: u64 = 100;

static HARM: LazyLock<Regex> = LazyLock::new(|| {
    Regex::new(r"^(?:.*, and )?(?<jobs>.*?) ?ha(?:s|ve) (?<harm>nothing running|nothing working|a group down)$")
        .unwrap()
});
static NUMBER: LazyLock<Regex> =
    LazyLock::new(|| Regex::new(r"^(?<bound>at least )?(?<count>\d+)( of them| in all)?$").unwrap());
static RUNNING: LazyLock<Regex> =
    LazyLock::new(|| Regex::new(r"; (?<count>\d+) of \d+ running(?: in group (?<group>[^;]+))?(;|$)").unwrap());

/// The bounds differ by the allocations that are being stopped or whose group was just removed, and those whose
/// clients are out of contact.
#[derive(Debug, Default)]
struct RunningAllocs {
    least: usize,
    most: usize,
}

impl RunningAllocs {
    fn count(job: &JobKey, group: Option<&str>, state: &State) -> Self {
        let mut running = RunningAllocs::default();
        for alloc in state.allocs_of(job).filter(|alloc| group.is_none_or(|group| *alloc.task_group == *group)) {
            let is_in_contact = state.node(&alloc.node_id).is_some_and(|node| node.status == "ready");
            let is_removed =
                state.job(job).is_some_and(|job| job.groups.iter().all(|own| own.name != alloc.task_group));
            running.least +=
                usize::from(alloc.client_status == "running" && !alloc.is_terminal() && !is_removed && is_in_contact);
            running.most += usize::from(alloc.client_status == "running" || alloc.client_status == "unknown");
        }
        running
    }
}

struct Judge<'j> {
    path: &'j Path,
    doctor: Doctor<'j>,
    step: u64,
    tally: &'j mut Tally,
}

impl Judge<'_> {
    fn judge_incidents(&mut self, state: &State) {
        let report = DoctorReport::new(self.doctor.problems(state), &[], self.doctor.now(), true, self.path);
        for incident in report.incidents(true) {
            self.judge(&incident, state);
        }
    }

    fn judge(&mut self, incident: &Incident<'_>, state: &State) {
        let command = format!("raftscope doctor --until {} {}", self.doctor.now().index, self.path.display());
        let mut jobs = BTreeMap::new();
        for problem in incident.problems.iter().filter(|problem| problem.object_kind == ProblemObject::Job) {
            let key = JobKey::new(problem.namespace.as_deref().unwrap(), &*problem.object);
            jobs.insert(problem.object_name(), RunningAllocs::count(&key, None, state));
            if let Some(said) = RUNNING.captures(&problem.text) {
                let running = RunningAllocs::count(&key, said.name("group").map(|group| group.as_str()), state);
                let is_true = (running.least..=running.most).contains(&said["count"].parse().unwrap());
                self.tally.check(COUNT, is_true, || format!("{command}\n{}\n{running:?}", problem.text));
            }
        }
        // After the sentence of one job, a number counts only the others.
        if let Some(quoted) = incident.problems.iter().find(|problem| incident.text.starts_with(&problem.text)) {
            jobs.remove(&quoted.object_name());
        }
        let describe = || format!("{command}\n{}\n{jobs:?}", incident.text);
        for said in incident.text.split("; ").filter_map(|clause| HARM.captures(clause)) {
            let number = NUMBER.captures(&said["jobs"]);
            let subjects = match &said["jobs"] {
                names if number.is_none() && !["", "they"].contains(&names) => {
                    names.replace(" and ", ", ").split(", ").map(|name| &jobs[name]).collect::<Vec<_>>()
                }
                _ => jobs.values().collect(),
            };
            let count = number.as_ref().map_or(subjects.len(), |number| number["count"].parse().unwrap());
            let surely_down = subjects.iter().filter(|running| running.most == 0).count();
            let maybe_down = subjects.iter().filter(|running| running.least == 0).count();
            if &said["harm"] == "a group down" {
                self.tally.check(GROUP, count <= subjects.len() - surely_down, describe);
                continue;
            }
            if &said["harm"] == "nothing running" {
                self.tally.check(NOTHING, count <= maybe_down, describe);
            }
            if number.is_some_and(|number| number.name("bound").is_none()) {
                self.tally.check(EXACT, count >= surely_down, describe);
            }
        }
    }
}

impl Subscriber for Judge<'_> {
    fn base(&mut self, state: &State, index: Index, term: Term) {
        self.doctor.base(state, index, term);
    }

    fn rebase(&mut self, rebased: Rebased<'_>) {
        self.doctor.rebase(rebased);
    }

    fn restore(&mut self, restored: Rebased<'_>) {
        self.doctor.restore(restored);
    }

    fn entry(&mut self, entry: Replayed<'_>) {
        self.doctor.entry(entry);
        if entry.record.index.0.is_multiple_of(self.step) {
            self.judge_incidents(entry.state);
        }
    }
}

fn check(path: &Path, tally: &mut Tally) {
    let Some(mut replay) = open(path, Purpose::History) else { return };
    let evidence = replay.evidence.clone();
    let bodies = LogBodies::of(&evidence);
    let step = 1 + replay.last().0.saturating_sub(replay.base.index().0) / QUESTIONS;
    let mut judge = Judge { path, doctor: Doctor::new(&replay, &bodies), step, tally };
    replay.run(&mut [&mut judge]).unwrap();
    judge.judge_incidents(replay.state());
}

#[test]
#[ignore = "runs in CI"]
fn an_incident_agrees_with_the_allocations_of_its_entry() {
    try_law(&[NOTHING, GROUP, EXACT, COUNT], &sampled_logs(&SAMPLE), |path, tally| check(path, tally));
}
