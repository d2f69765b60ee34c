//! Compares the causes and incidents of `doctor` with the truth.
//!
//! A symptom belongs to the fault that had hit its job or node before the symptom ended. A cause is recognised by its
//! index, or else by its sender: no token is both guilty and innocent, and no two faults share one.

mod tests;

use std::collections::BTreeSet;
use std::path::Path;

use rayon::prelude::*;

use super::diagnosis::Diagnosis;
use super::evidence::Evidence;
use super::score::{Blame, FaultResult, Subject, Verdict};
use super::truth::{Act, ActKind, FaultNumber, Truth};
use crate::doctor_json::{Answer, Basis, Cause, Incident, Problem, Stage};

pub fn judge_recording(dir: &Path) -> Verdict {
    let truth = Truth::read(dir);
    let diagnose = |evidence: Evidence| {
        let ranges = evidence.moments(&truth).into_par_iter().map(|index| Some(format!("--last-index={}", index?)));
        ranges.map(move |range| Diagnosis::of(dir, evidence, range))
    };
    let diagnoses: Vec<Diagnosis> = Evidence::ALL.into_par_iter().flat_map(diagnose).collect();
    let verdict = judge(&truth, &diagnoses);
    assert!(verdict.faults.iter().any(|fault| fault.incidents > 0), "doctor finds no fault in {}", dir.display());
    verdict
}

/// The diagnoses are in order, and the last one from the whole log is about the end of the run.
fn judge(truth: &Truth, diagnoses: &[Diagnosis]) -> Verdict {
    let mut verdict = Verdict::default();
    for diagnosis in diagnoses {
        let moment = Moment::new(truth, diagnosis);
        for problem in &diagnosis.answer.problems {
            moment.judge_problem(problem, &mut verdict);
        }
        for incident in &diagnosis.answer.incidents {
            moment.judge_incident(incident, &mut verdict);
        }
    }
    let end = Moment::new(truth, diagnoses.iter().rfind(|diagnosis| diagnosis.evidence == Evidence::WholeLog).unwrap());
    verdict.faults = (0..truth.faults.len()).map(|fault| end.result_of(fault)).collect();
    verdict.other_incidents = end.answer.incidents.iter().filter(|incident| end.faults_in(incident).is_empty()).count();
    verdict
}

/// Returns true if the job's cause is at the root of the chain, and its incident is that of the chain's first failed job.
fn is_linked(job: &str, chain: &[String], problems: &[&Problem]) -> bool {
    let open =
        |job: &str| problems.iter().find(|problem| problem.subject.object == job && problem.lead.until.is_none());
    let (Some(own), Some(first)) = (open(job), chain.iter().find_map(|job| open(job))) else { return false };
    let act = own.lead.cause.as_ref().and_then(|cause| cause.act.as_ref());
    own.incident == first.incident && act.is_some_and(|act| act.object.id.as_ref() == Some(&chain[0]))
}

struct Moment<'a> {
    truth: &'a Truth,
    evidence: Evidence,
    command: &'a str,
    answer: &'a Answer,
}

impl<'a> Moment<'a> {
    fn new(truth: &'a Truth, Diagnosis { evidence, command, answer }: &'a Diagnosis) -> Self {
        Moment { truth, evidence: *evidence, command, answer }
    }

    /// The act at the cause's index. For another entry of a request, it is the sender's latest act before that entry.
    fn act_of(&self, cause: &Cause) -> Option<&Act> {
        let acts = &self.truth.acts;
        let is_by_sender = |act: &&Act| cause.by.is_some() && act.sender == cause.by && act.index < cause.index;
        acts.iter().find(|act| act.index == cause.index).or_else(|| acts.iter().rfind(is_by_sender))
    }

    fn fault_of(&self, problem: &Problem, stage: &Stage) -> Option<FaultNumber> {
        let end = stage.until.map_or(self.answer.at.index + 1, |until| until.index);
        let by_object = self.truth.fault_of(&problem.subject.object, end);
        if problem.subject.object_kind == "job" {
            return by_object;
        }
        // A problem may be about an operation as a whole, or about a node that harms only its jobs.
        by_object.or_else(|| self.act_of(stage.cause.as_ref()?)?.fault)
    }

    /// The direct effect of an innocent act belongs to no fault, even if a fault has hit the job before.
    fn owner_of(&self, problem: &Problem) -> Option<FaultNumber> {
        let stage = &problem.lead;
        let is_innocent = stage.cause.as_ref().is_some_and(|cause| {
            self.is_direct_effect(cause, problem, stage) && self.act_of(cause).is_some_and(|act| act.fault.is_none())
        });
        self.fault_of(problem, stage).filter(|_| !is_innocent)
    }

    fn problems_in(&self, incident: &Incident) -> impl Iterator<Item = &Problem> {
        self.answer.problems.iter().filter(|problem| problem.incident() == incident.id)
    }

    fn faults_in(&self, incident: &Incident) -> BTreeSet<FaultNumber> {
        // The scheduler can give up the evaluations of any job, which is a fault of its own that no story plans.
        let planned = self.problems_in(incident).filter(|problem| problem.lead.check != "evals_failing");
        planned.filter_map(|problem| self.owner_of(problem)).collect()
    }

    fn blame(&self, fault: FaultNumber, cause: Option<&Cause>) -> Blame {
        let has_cause = self.truth.faults[fault].kind.has_cause_in_log();
        match cause.map(|cause| self.act_of(cause)) {
            None if has_cause => Blame::Unknown,
            None => Blame::Right,
            Some(Some(act)) if act.fault != Some(fault) => Blame::Innocent,
            Some(Some(_)) if has_cause => Blame::Right,
            Some(_) => Blame::Other,
        }
    }

    /// An innocent act makes nothing fail. But any act may make its job wait for new allocations, and a drain or a stop
    /// takes its node or its jobs out of service.
    fn is_direct_effect(&self, cause: &Cause, problem: &Problem, stage: &Stage) -> bool {
        let Some(act) = self.act_of(cause) else { return false };
        let is_drained = act.kind == ActKind::Drain && act.displaced.contains(&problem.subject.object);
        let is_touched = act.object == problem.subject.object || is_drained;
        let is_removal = matches!(act.kind, ActKind::Drain | ActKind::Stop) && self.fault_of(problem, stage).is_none();
        is_touched && (is_removal || ["too_few_running", "interrupted"].contains(&&*stage.check))
    }

    fn blames_innocent(&self, cause: &Cause, problem: &Problem, stage: &Stage) -> bool {
        let is_innocent = match self.fault_of(problem, stage) {
            Some(fault) => self.blame(fault, Some(cause)) == Blame::Innocent,
            None => self.act_of(cause).is_some_and(|act| act.fault.is_none()),
        };
        is_innocent && !self.is_direct_effect(cause, problem, stage)
    }

    fn subject(&self, id: &str) -> Subject {
        Subject { evidence: self.evidence, id: id.to_owned() }
    }

    fn remark(&self, symptom: &str, cause: Option<&Cause>, fault: Option<FaultNumber>) -> String {
        let named = match cause {
            Some(cause) => format!("{} (entry {}, {:?})", cause.text, cause.index, cause.basis),
            None => "no cause".to_owned(),
        };
        let truth = match fault {
            Some(fault) => self.truth.describe(fault),
            None => "no fault had hit it".to_owned(),
        };
        let lines = [
            format!("from {} at entry {}:", self.evidence, self.answer.at.index),
            format!("symptom: {symptom}"),
            format!("named:   {named}"),
            format!("truth:   {truth}"),
            format!("repeat:  {}", self.command),
        ];
        lines.join("\n      ")
    }

    fn remark_on_stage(&self, problem: &Problem, stage: &Stage) -> String {
        let symptom = format!("{} [{}] {}", problem.subject.object, stage.check, stage.text);
        self.remark(&symptom, stage.cause.as_ref(), self.fault_of(problem, stage))
    }

    fn judge_problem(&self, problem: &Problem, verdict: &mut Verdict) {
        let is_scored = self.evidence == Evidence::WholeLog;
        if is_scored {
            verdict.problems.insert(problem.id().to_owned());
        }
        for stage in problem.symptoms() {
            let Some(cause) = stage.cause.as_ref().filter(|cause| self.blames_innocent(cause, problem, stage)) else {
                continue;
            };
            let remarks = match cause.basis {
                Basis::Proven => &mut verdict.proven_innocents,
                Basis::Suspected if is_scored => &mut verdict.suspected_innocents,
                Basis::Suspected => continue,
            };
            remarks.entry(self.subject(problem.id())).or_insert(self.remark_on_stage(problem, stage));
        }
    }

    fn judge_incident(&self, incident: &Incident, verdict: &mut Verdict) {
        let faults = self.faults_in(incident);
        let key = self.subject(&format!("incident {}", incident.id));
        if faults.len() > 1 && self.evidence == Evidence::WholeLog {
            let kinds: Vec<_> = faults.iter().map(|fault| self.truth.faults[*fault].kind).collect();
            let Moment { answer: Answer { at, .. }, command, .. } = self;
            let remark =
                format!("at entry {}: {kinds:?} are in \"{}\"\n      repeat:  {command}", at.index, incident.text);
            verdict.merged_faults.entry(key.clone()).or_insert(remark);
        }
        let Some(cause) = incident.cause.as_ref().filter(|cause| cause.basis == Basis::Proven) else { return };
        let mut wronged = self.problems_in(incident).filter(|problem| {
            self.fault_of(problem, &problem.lead).is_some() && self.blames_innocent(cause, problem, &problem.lead)
        });
        // An incident that only repeats the mistake of its problem is not counted again.
        if let Some(problem) =
            wronged.find(|problem| !verdict.proven_innocents.contains_key(&self.subject(problem.id())))
        {
            let symptom = format!("{} is in the incident \"{}\"", problem.subject.object, incident.text);
            let remark = self.remark(&symptom, Some(cause), self.fault_of(problem, &problem.lead));
            verdict.proven_innocents.entry(key).or_insert(remark);
        }
    }

    fn result_of(&self, number: FaultNumber) -> FaultResult {
        let fault = &self.truth.faults[number];
        let is_own = |problem: &&Problem| self.owner_of(problem) == Some(number);
        let mut problems: Vec<&Problem> = self.answer.problems.iter().filter(is_own).collect();
        let incidents = problems.iter().map(|problem| &problem.incident).collect::<BTreeSet<_>>().len();
        // The cause of a drained or dead node is obvious, and would hide whether its jobs get theirs.
        if problems.iter().any(|problem| problem.subject.object_kind == "job") {
            problems.retain(|problem| problem.subject.object_kind == "job");
        }
        let mut blames = Vec::new();
        let mut proofs = 0;
        let mut misses = Vec::new();
        for problem in &problems {
            let cause = problem.lead.cause.as_ref();
            let blame = self.blame(number, cause);
            let is_proven = cause.is_some_and(|cause| cause.basis == Basis::Proven);
            blames.push(blame);
            proofs += usize::from(blame == Blame::Right && is_proven);
            if blame != Blame::Right || (fault.needs_proof && !is_proven) {
                misses.push(self.remark_on_stage(problem, &problem.lead));
            }
        }
        if problems.is_empty() {
            let objects: BTreeSet<_> = fault.hits.iter().map(|hit| &hit.object).collect();
            misses.push(self.remark(&format!("no problem is listed for {objects:?}"), None, Some(number)));
        }
        let dependants = fault.chain.iter().skip(1);
        FaultResult {
            links: dependants.map(|job| is_linked(job, &fault.chain, &problems)).collect(),
            kind: fault.kind,
            story: fault.story.clone(),
            did_harm: !fault.hits.is_empty(),
            incidents,
            blames,
            needs_proof: fault.needs_proof,
            proofs,
            misses,
        }
    }
}
