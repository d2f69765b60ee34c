//! Compares the answers of `doctor` with a record of the API, every few seconds of a run.

use std::collections::BTreeSet;
use std::path::Path;

use super::ailments::{ailment, duration};
use super::answer::{Answer, Problem};
use super::counterparts::{has_counterpart, is_undisturbed};
use super::counts::counts_in;
use super::history::History;
use super::record::{Job, JobKey, Record, SECOND};
use super::verdict::{Rule, Verdict};

/// 90 seconds, and a few for polling.
const OVERDUE: i64 = 94 * SECOND;
const BETWEEN_MOMENTS: i64 = 3 * SECOND;

/// Judges the recording in `dir`.
pub fn judge(dir: &Path) -> Verdict {
    let (record, mut verdict) = (Record::read(dir), Verdict::default());
    let (mut last_time, mut last_answer) = (0, None);
    for length in 1..=record.samples.len() {
        let history = History(&record.samples[..length]);
        let now = history.now();
        if !now.is_exact || now.time - last_time < BETWEEN_MOMENTS {
            continue;
        }
        last_time = now.time;
        let answer = Answer::ask(&dir.join("raft"), now.index);
        verdict.note(Rule::Answers, "doctor", now.index, answer.as_ref().map(drop).map_err(String::clone));
        let Ok(answer) = answer else { continue };
        let mut moment = Moment { history, answer: &answer, verdict: &mut verdict };
        moment.finds_ailments();
        moment.errors_have_counterparts();
        moment.controls_have_no_errors(&record.controls);
        moment.counts_are_true();
        moment.problems_have_incidents();
        if let Some(earlier) = &last_answer {
            moment.ids_are_stable(earlier);
        }
        last_answer = Some(answer);
    }
    verdict
}

struct Moment<'a> {
    history: History<'a>,
    answer: &'a Answer,
    verdict: &'a mut Verdict,
}

fn require(holds: bool, complaint: impl FnOnce() -> String) -> Result<(), String> {
    if holds { Ok(()) } else { Err(complaint()) }
}

/// The one problem of the answer that has the same check, object and start.
fn same_problem<'a>(answer: &'a Answer, problem: &Problem) -> Option<&'a Problem> {
    let is_same = |other: &&Problem| other.subject() == problem.subject() && other.since.index == problem.since.index;
    let mut found = answer.problems.iter().filter(is_same);
    found.next().filter(|_| found.next().is_none())
}

impl Moment<'_> {
    fn note(&mut self, rule: Rule, subject: &str, outcome: Result<(), String>) {
        self.verdict.note(rule, subject, self.history.now().index, outcome);
    }

    fn finds_ailments(&mut self) {
        let jobs: BTreeSet<JobKey> = self.history.now().jobs.iter().map(Job::family_key).collect();
        for job in jobs {
            if let Some(ailment) = ailment(self.history, &job).filter(|_| duration(self.history, &job) > OVERDUE) {
                let is_found = !self.answer.open_problems_of(&job).is_empty();
                let outcome = require(is_found, || format!("no open problem, but {ailment}"));
                self.note(Rule::FindsAilments, &format!("job {job}"), outcome);
            }
        }
    }

    fn errors_have_counterparts(&mut self) {
        for problem in self.answer.open_problems().filter(|problem| problem.is_error()) {
            let complaint = || format!("the API shows nothing wrong, but doctor says {:?}", problem.text);
            let outcome = require(has_counterpart(self.history, problem), complaint);
            self.note(Rule::ErrorsHaveCounterparts, &problem.subject(), outcome);
        }
    }

    fn controls_have_no_errors(&mut self, controls: &[JobKey]) {
        let history = self.history;
        // Nomad can miscount a healthy job too.
        let is_false_alarm = |problem: &&Problem| {
            problem.is_error() && !(problem.check == "wrong_count" && has_counterpart(history, problem))
        };
        for control in controls.iter().filter(|control| is_undisturbed(history, control)) {
            let alarm = self.answer.open_problems_of(control).into_iter().find(is_false_alarm);
            let outcome = alarm.map_or(Ok(()), |problem| Err(format!("{}: {:?}", problem.check, problem.text)));
            self.note(Rule::ControlsHaveNoErrors, &format!("job {control}"), outcome);
        }
    }

    fn counts_are_true(&mut self) {
        for problem in self.answer.open_problems() {
            let is_only_problem = problem.job().is_some_and(|job| self.answer.open_problems_of(&job).len() == 1);
            for count in counts_in(&problem.text) {
                let outcome = count.check(self.history, problem, is_only_problem);
                let complain = |actual| format!("the API says {actual}, not {:?}, in {:?}", count.phrase, problem.text);
                self.note(Rule::CountsAreTrue, &problem.subject(), outcome.map_err(complain));
            }
        }
    }

    fn problems_have_incidents(&mut self) {
        for problem in &self.answer.problems {
            self.note(Rule::ProblemsHaveIncidents, &problem.subject(), self.incident_of(problem));
        }
    }

    fn incident_of(&self, problem: &Problem) -> Result<(), String> {
        let id = problem.id.as_ref().ok_or("it has no id")?;
        let sharing = self.answer.problems.iter().filter(|other| other.id == problem.id).count();
        require(sharing == 1, || format!("{sharing} problems have the id {id}"))?;
        let own = problem.incident.as_ref().ok_or("it has no incident")?;
        let listing = self.answer.incidents.iter().filter(|incident| incident.problems.contains(id));
        let listing: Vec<&String> = listing.map(|incident| &incident.id).collect();
        require(listing == [own], || format!("its incident is {own}, but it is listed by {listing:?}"))
    }

    fn ids_are_stable(&mut self, earlier: &Answer) {
        for problem in &self.answer.problems {
            if let Some(before) = same_problem(self.answer, problem).and(same_problem(earlier, problem)) {
                let complaint = || format!("its id changed from {:?} to {:?}", before.id, problem.id);
                self.note(Rule::IdsAreStable, &problem.subject(), require(before.id == problem.id, complaint));
            }
        }
    }
}
