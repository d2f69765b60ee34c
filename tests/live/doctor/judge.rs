//! Compares the answers of `doctor` with a record of the API, every few seconds of a run.

use std::collections::BTreeSet;
use std::path::Path;

use super::ailments::{ailment, duration};
use super::answer::diagnose;
use super::counterparts::{has_counterpart, is_undisturbed};
use super::counts::{counts_in, lowest_count_in};
use super::history::History;
use super::record::{Job, JobKey, Record, SECOND};
use super::spans::{self, JobSpans};
use super::verdict::{Outcome, Rule, Verdict, clock, require};
use super::{conditions, reports};
use crate::doctor_json::{Answer, Condition, Problem};

/// 90 seconds, and a few for polling.
const OVERDUE: i64 = 94 * SECOND;
const BETWEEN_MOMENTS: i64 = 3 * SECOND;
/// Each verdict costs a run of the program, so a job gets its turn only at one moment in this many.
const TURNS: usize = 4;

/// Judges the recording in `dir`.
pub fn judge(dir: &Path) -> Verdict {
    let record = Record::read(dir);
    let mut verdict = Verdict::default();
    let raft = dir.join("raft");
    let mut turns = (0..TURNS).cycle();
    let mut last_time = 0;
    let mut last_answer: Option<(Answer, Vec<usize>)> = None;
    for length in 1..=record.samples.len() {
        let history = History(&record.samples[..length]);
        let now = history.now();
        if !now.is_exact || now.time - last_time < BETWEEN_MOMENTS {
            continue;
        }
        last_time = now.time;
        let answer = diagnose(&raft, now.index, None);
        verdict.note(Rule::Answers, "doctor", now.index, answer.as_ref().map(drop).map_err(String::clone));
        let Ok(answer) = answer else { continue };
        let mut moment = Moment { history, answer: &answer, verdict: &mut verdict };
        moment.finds_ailments();
        moment.errors_have_counterparts();
        moment.controls_have_no_errors(&record.controls);
        moment.counts_are_true();
        moment.problems_have_incidents();
        moment.reports_have_counterparts();
        moment.durations_are_true();
        for job in history.job_keys() {
            moment.finds_reports(&job);
        }
        let outages = moment.spans_are_true();
        if let Some((earlier, outages)) = &last_answer {
            moment.ids_are_stable(earlier);
            moment.outages_keep_their_start(earlier, outages);
        }
        for job in history.job_keys().iter().skip(turns.next().unwrap()).step_by(TURNS) {
            moment.verdict_is_true(&raft, job);
        }
        last_answer = Some((answer, outages));
    }
    verdict
}

struct Moment<'a> {
    history: History<'a>,
    answer: &'a Answer,
    verdict: &'a mut Verdict,
}

/// The one problem of the answer that has the same check, object and start.
fn same_problem<'a>(answer: &'a Answer, problem: &Problem) -> Option<&'a Problem> {
    let is_same =
        |other: &&Problem| other.label() == problem.label() && other.lead.since.index == problem.lead.since.index;
    let mut found = answer.problems.iter().filter(is_same);
    found.next().filter(|_| found.next().is_none())
}

/// Whether the job is a service or a system job.
fn keeps_a_count(history: History<'_>, key: &JobKey) -> bool {
    history.job(key).is_some_and(|job| job.kind != "batch")
}

impl Moment<'_> {
    fn note(&mut self, rule: Rule, subject: &str, outcome: Outcome) {
        self.verdict.note(rule, subject, self.history.now().index, outcome);
    }

    fn note_if_judged(&mut self, rule: Rule, subject: &str, outcome: Option<Outcome>) {
        if let Some(outcome) = outcome {
            self.note(rule, subject, outcome);
        }
    }

    fn finds_ailments(&mut self) {
        let jobs: BTreeSet<JobKey> = self.history.now().jobs.iter().map(Job::family_key).collect();
        for job in jobs {
            if let Some(ailment) = ailment(self.history, &job).filter(|_| duration(self.history, &job) > OVERDUE) {
                // A count of earlier restarts or rollbacks does not say that the job is ailing now.
                let mut problems = self.answer.open_problems_of(&job).into_iter();
                let is_found = problems.any(|problem| !problem.lead.check.starts_with("frequent_"));
                let outcome = require(is_found, || format!("no open problem, but {ailment}"));
                self.note(Rule::FindsAilments, &format!("job {job}"), outcome);
            }
        }
    }

    fn errors_have_counterparts(&mut self) {
        for problem in self.answer.open_problems().filter(|problem| problem.is_error()) {
            let complaint = || format!("the API shows nothing wrong, but doctor says {:?}", problem.lead.text);
            let outcome = require(has_counterpart(self.history, problem), complaint);
            self.note(Rule::ErrorsHaveCounterparts, &problem.label(), outcome);
        }
    }

    fn controls_have_no_errors(&mut self, controls: &[JobKey]) {
        let history = self.history;
        // Nomad can miscount a healthy job too.
        let is_false_alarm = |problem: &&Problem| {
            problem.is_error() && !(problem.lead.check == "wrong_count" && has_counterpart(history, problem))
        };
        for control in controls.iter().filter(|control| is_undisturbed(history, control)) {
            let alarm = self.answer.open_problems_of(control).into_iter().find(is_false_alarm);
            let outcome =
                alarm.map_or(Ok(()), |problem| Err(format!("{}: {:?}", problem.lead.check, problem.lead.text)));
            self.note(Rule::ControlsHaveNoErrors, &format!("job {control}"), outcome);
        }
    }

    fn counts_are_true(&mut self) {
        for problem in self.answer.open_problems() {
            let is_only_problem = problem.job().is_some_and(|job| self.answer.open_problems_of(&job).len() == 1);
            for count in counts_in(&problem.lead.text) {
                let outcome = count.check(self.history, problem, is_only_problem);
                let complain =
                    |actual| format!("the API says {actual}, not {:?}, in {:?}", count.phrase, problem.lead.text);
                self.note(Rule::CountsAreTrue, &problem.label(), outcome.map_err(complain));
            }
        }
    }

    fn problems_have_incidents(&mut self) {
        for problem in &self.answer.problems {
            self.note(Rule::ProblemsHaveIncidents, &problem.label(), self.incident_of(problem));
        }
    }

    fn incident_of(&self, problem: &Problem) -> Outcome {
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
                self.note(Rule::IdsAreStable, &problem.label(), require(before.id == problem.id, complaint));
            }
        }
    }

    /// `outages` are the positions of those problems of the earlier answer that were outages.
    fn outages_keep_their_start(&mut self, earlier: &Answer, outages: &[usize]) {
        for before in outages.iter().map(|position| &earlier.problems[*position]) {
            let since = before.lead.since.nanos();
            let outcome = match self.answer.problems.iter().find(|problem| problem.id == before.id) {
                Some(problem) => require(problem.lead.since.nanos() == since, || {
                    format!("its start moved from {} to {}", clock(since), clock(problem.lead.since.nanos()))
                }),
                None => Err(format!("the problem that began at {} is no longer listed", clock(since))),
            };
            self.note(Rule::OutagesKeepTheirStart, &before.label(), outcome);
        }
    }

    fn durations_are_true(&mut self) {
        for problem in &self.answer.problems {
            self.note(Rule::DurationsAreTrue, &problem.label(), spans::duration(self.history, problem));
        }
    }

    /// Returns the positions of the problems that are outages.
    fn spans_are_true(&mut self) -> Vec<usize> {
        let history = self.history;
        let answer = self.answer;
        let mut outages = Vec::<usize>::new();
        for (position, problem) in answer.problems.iter().enumerate() {
            let subject = problem.label();
            let key = problem.job().filter(|key| keeps_a_count(history, key));
            let job = key.as_ref().map(|key| JobSpans::new(history, key));
            if let Some((job, count)) = job.as_ref().zip(lowest_count_in(&problem.lead.text)) {
                self.note(Rule::LowestCountsAreTrue, &subject, job.lowest_running(problem, &count));
            }
            let Some(job) = job.filter(|job| job.is_outage(problem)) else {
                self.note_if_judged(Rule::StartsAreTrue, &subject, spans::other_start(history, problem));
                self.note_if_judged(Rule::EndsAreTrue, &subject, spans::other_end(history, problem));
                continue;
            };
            self.note(Rule::StartsAreTrue, &subject, job.start(problem));
            self.note(Rule::EndsAreTrue, &subject, job.end(problem));
            self.note(Rule::ShortfallsAreTrue, &subject, job.shortfall(problem));
            let mut others = outages.iter().map(|other| &answer.problems[*other]).filter(|other| other.job() == key);
            self.note(Rule::OneProblemPerOutage, &subject, others.try_for_each(|one| job.are_distinct(problem, one)));
            outages.push(position);
        }
        outages
    }

    fn finds_reports(&mut self, job: &JobKey) {
        for finding in reports::findings(self.history, job) {
            self.note(finding.rule, &format!("job {job}"), finding.is_reported(&self.answer.problems_of_job(job)));
        }
    }

    fn reports_have_counterparts(&mut self) {
        for problem in &self.answer.problems {
            if problem.open {
                let outcome = reports::counterpart(self.history, problem);
                self.note_if_judged(Rule::ReportsHaveCounterparts, &problem.label(), outcome);
            }
            self.note_if_judged(Rule::CountsAreTrue, &problem.label(), reports::times(self.history, problem));
        }
    }

    fn verdict_is_true(&mut self, raft: &Path, job: &JobKey) {
        let history = self.history;
        let subject = format!("job {job}");
        let answer = diagnose(raft, history.now().index, Some(job));
        self.note(Rule::Answers, &subject, answer.as_ref().map(drop).map_err(String::clone));
        let Ok(answer) = answer else { return };
        self.note(Rule::ConditionsAreTrue, &subject, conditions::condition(history, job, &answer));
        if matches!(answer.condition, Some(Condition::Healthy | Condition::RolledBack)) && keeps_a_count(history, job) {
            self.note(Rule::HealthySinceIsTrue, &subject, conditions::healthy_since(history, job, &answer));
        }
        let summary = &answer.summary;
        for count in counts_in(summary) {
            let complain = |actual| format!("the API says {actual}, not {:?}, in {summary:?}", count.phrase);
            let outcome = count.check_summary(history.now(), job).map(|outcome| outcome.map_err(complain));
            self.note_if_judged(Rule::CountsAreTrue, &subject, outcome);
        }
    }
}
