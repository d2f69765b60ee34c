//! An *episode* is the doctor's memory of one open problem: its start, its stages, and how bad it has been.
//!
//! A *stage* is one symptom. Only the outage of a job can have several. The stage that says most *leads* the problem,
//! and gives it its check and its cause. A *target* is an object on which the checks run, such as one run of a periodic
//! job.

mod outage;
mod reconsider;
mod recorded;

use std::collections::BTreeSet;
use std::rc::Rc;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::description::Description;
use crate::cluster::health::Mark;
use crate::cluster::health::thresholds::FIRST_ATTEMPT;
use crate::cluster::health::timeline::{Outage, WorkingCount};
use crate::doctor::checks::{CheckId, CheckRole};
use crate::doctor::cluster::job::OpenProblems;
use crate::doctor::cluster::targets::CheckTarget;
use crate::doctor::cluster::view::ClusterView;
use crate::doctor::problems::facts::{DatedError, OtherTargets, ProblemFacts, StageFacts};
use crate::doctor::problems::record::ProblemRecord;
use crate::doctor::problems::running_counts::RunningCounts;
use crate::doctor::severity::{self, ProblemHistory};
use crate::types::Index;
use outage::OutageReading;
use recorded::ProblemAlias;

#[derive(Clone, Default, Serialize, Deserialize)]
pub(crate) struct Episode {
    pub id: String,
    pub since: Mark,
    /// The further problems that an older release recorded for this outage.
    aliases: Vec<ProblemAlias>,
    /// The check under which an older release recorded the problem, if one did.
    older_check: Option<CheckId>,
    /// Only an outage has more than one stage.
    stages: Vec<Stage>,
    /// The different errors of an outage, the oldest first.
    #[serde(default)]
    errors: Vec<DatedError>,
    /// How much of the job runs now.
    #[serde(rename = "supply")]
    working_count: Option<WorkingCount>,
    /// How much of the job has run at the worst moment.
    fewest_running: Option<WorkingCount>,
    /// `None` unless this is the problem of a job's outage.
    outage: Option<OutageReading>,
    /// True if a group of the job has had nothing that runs steadily.
    was_down: bool,
    /// True if the problem has been an error.
    pub has_paged: bool,
    /// The children of a job share an episode, and so do the instances of a service. There can be thousands, so copies
    /// of an episode share the set.
    pub targets: Rc<BTreeSet<CheckTarget>>,
    /// The most targets that have shared the episode at one time. It is 0 until the episode is examined again.
    pub most_targets: usize,
    /// The target that the stages describe; `None` if that target has recovered.
    pub example: Option<CheckTarget>,
    /// The words for the target that was described first.
    first_subject: String,
    /// The garbage collection that removed the symptom.
    pub collected: Option<Index>,
    /// The garbage collection that removed the job itself.
    pub job_collected: Option<Mark>,
}

/// The time in which one check found its symptom. If the symptom returns, the same stage goes on.
#[derive(Clone, Serialize, Deserialize)]
struct Stage {
    since: Mark,
    until: Option<Mark>,
    /// The newest operation that has been considered as the cause.
    known_operation: Index,
    /// True if an operation, such as a wave of drains, has been recognised since the cause was looked for.
    is_cause_outdated: bool,
    /// True if more than one deployment has had the symptom.
    #[serde(default)]
    has_several_deployments: bool,
    /// The symptom as the check last found it.
    latest: Description,
    /// The symptom at its worst moment.
    worst: Description,
}

impl Stage {
    fn check(&self) -> CheckId {
        self.latest.check()
    }

    /// A stage that has ended is described by its worst moment.
    fn shown(&self) -> &Description {
        if self.until.is_some() { &self.worst } else { &self.latest }
    }

    /// A stage begins no earlier than the deployment that it describes.
    fn shown_since(&self) -> Mark {
        if self.has_several_deployments { self.shown().finding.since } else { self.since }
    }

    fn update_worst(&mut self, description: &Description) {
        let has_facts = |description: &Description| !description.finding.symptom.is_older();
        let badness = |description: &Description| {
            (description.is_fault || description.is_error(), description.finding.magnitude, has_facts(description))
        };
        // A setting explains only a moment of the symptom, such as the wait for a replacement.
        let setting = description.finding.details.setting.clone().or(self.worst.finding.details.setting.take());
        if badness(description) > badness(&self.worst) {
            let milder = std::mem::replace(&mut self.worst, description.clone());
            self.worst.include(&milder);
        } else {
            if !description.has_other_reason(&self.worst) {
                self.worst.explanation = description.explanation.clone();
            }
            self.worst.include(description);
        }
        self.worst.finding.details.setting = setting;
    }

    /// Returns true if a deployment failed, or a wait began, after the tasks had begun the run that ended the outage.
    fn is_after(&self, recovered: Option<Mark>) -> bool {
        matches!(self.check().info().role, CheckRole::Deployment | CheckRole::LastResort)
            && recovered.is_some_and(|at| at.index < self.since.index)
    }

    /// The stage that says most about a problem as a whole sorts first.
    fn rank(&self) -> impl Ord + use<> {
        let info = self.check().info();
        (info.role == CheckRole::LastResort, info.is_vague, !self.worst.is_fault, self.check())
    }
}

/// Returns the start of an outage's problem. That is the first lost task, or else a first attempt that fails at once.
fn start_of(outage: &Outage, symptom: Mark) -> Mark {
    if !outage.began_with_loss && symptom.is_within(FIRST_ATTEMPT, outage.since) {
        symptom
    } else {
        earlier_start(symptom, outage.since)
    }
}

/// Returns the earlier of two starts. A snapshot can lack the time of a symptom, such as a failed deployment. A bound
/// that has a time then supplies it.
fn earlier_start(start: Mark, other: Mark) -> Mark {
    if start.time.is_none() && other.time.is_some() && other.or_earlier {
        return Mark { index: start.index.min(other.index), ..other };
    }
    start.earliest(other)
}

impl Episode {
    /// Opens an episode with these symptoms. `outage` is the job's outage in the record of health, if they are its
    /// symptoms.
    pub fn new(
        target: &CheckTarget,
        found: Vec<Description>,
        is_outage: bool,
        outage: Option<&Outage>,
    ) -> Option<Self> {
        let first = found.iter().min_by_key(|description| (description.finding.since.index, description.check()))?;
        // A snapshot shows only the last entry that changed an allocation, so its failures are compared by their times.
        let bounds = found
            .iter()
            .map(|description| description.finding.since)
            .filter(|since| since.or_earlier && since.time.is_some());
        let start = Mark { index: first.finding.since.index, ..bounds.fold(first.finding.since, earlier_start) };
        let since = outage.map_or(start, |outage| start_of(outage, start));
        let mut episode = Episode { since, ..Episode::unseen(target.clone(), &first.subject, is_outage) };
        episode.update(found, since);
        episode.id = episode.open_problem()?.own_id();
        Some(episode)
    }

    /// Returns the target that the problem's words and its advice are about.
    pub fn described_target(&self) -> Option<&CheckTarget> {
        self.example.as_ref().or(self.targets.last())
    }

    /// Returns true if one of the current symptoms is a fault or an error.
    pub fn is_serious(&self) -> bool {
        self.current().any(|stage| stage.latest.is_fault || stage.latest.is_error())
    }

    /// Returns true if nothing more is known than that a group stopped working.
    pub fn is_only_interrupted(&self) -> bool {
        self.stages.iter().all(|stage| stage.check().info().is_placeholder)
    }

    fn current(&self) -> impl Iterator<Item = &Stage> {
        self.stages.iter().filter(|stage| stage.until.is_none())
    }

    /// Returns true if the problem says how many nodes have a trait.
    pub fn counts_nodes(&self) -> bool {
        let mut places = self.current().filter_map(|stage| stage.latest.finding.clues.place.as_ref());
        places.any(|place| !place.traits.is_empty())
    }

    /// Returns the checks that find their symptoms now.
    pub fn checks(&self) -> impl Iterator<Item = CheckId> {
        self.current().map(Stage::check)
    }

    /// Lets the check of each stage note when its symptom began. A stage that began after the recovery does not count.
    pub fn note_stages(&self, open: &mut OpenProblems) {
        let recovered = self.outage.as_ref().and_then(|outage| outage.recovered);
        for stage in self.stages.iter().filter(|stage| !stage.is_after(recovered)) {
            stage.check().note_stage_of_outage(open, stage.latest.finding.since.index);
        }
    }

    /// Takes all the symptoms that the problem has `now`. The other stages end.
    pub fn update(&mut self, found: Vec<Description>, now: Mark) {
        if found.iter().any(|description| !description.check().info().is_placeholder) {
            self.stages.retain(|stage| !stage.check().info().is_placeholder);
        }
        for stage in &mut self.stages {
            if found.iter().all(|description| description.check() != stage.check()) {
                stage.until.get_or_insert(now);
            }
        }
        for description in found {
            self.was_down |= description.is_down;
            self.has_paged |= description.is_error();
            let since = description.finding.since;
            self.share_explanation(&description);
            self.note_error(&description, now);
            let Some(stage) = self.stages.iter_mut().find(|stage| stage.check() == description.check()) else {
                // The job was short before, but the wait for a retry or for the repair begins only now.
                let is_wait = description.check().info().role == CheckRole::LastResort;
                let since = if is_wait && !self.stages.is_empty() { now } else { since };
                self.stages.push(Stage {
                    since,
                    until: None,
                    known_operation: Index(0),
                    is_cause_outdated: false,
                    has_several_deployments: false,
                    worst: description.clone(),
                    latest: description,
                });
                continue;
            };
            stage.has_several_deployments |= description.is_of_other_deployment(&stage.latest);
            stage.update_worst(&description);
            stage.until = None;
            stage.is_cause_outdated = false;
            stage.latest = description;
        }
    }

    /// Remembers the error of a failing task with its start.
    fn note_error(&mut self, description: &Description, now: Mark) {
        let symptom = &description.finding.symptom;
        let Some(failure) = symptom.failure() else { return };
        let Some(error) = &description.finding.clues.error else { return };
        // A symptom without a scope, such as a failed deployment, only quotes an earlier failure.
        if symptom.scope().is_none() {
            return;
        }
        // A run of failures keeps its start when its error changes.
        let is_new_run = self.errors.iter().all(|known| known.since.index != description.finding.since.index);
        let since = if is_new_run { description.finding.since } else { now };
        self.add_error(DatedError { failure: failure.clone(), pattern: error.pattern.clone(), since });
    }

    /// Keeps the first error of an outage, and the latest ones.
    fn add_error(&mut self, error: DatedError) {
        const MOST_ERRORS: usize = 3;
        if self.outage.is_none() || self.errors.iter().any(|known| known.pattern == error.pattern) {
            return;
        }
        if self.errors.len() >= MOST_ERRORS {
            self.errors.remove(1);
        }
        self.errors.push(error);
        self.errors.sort_by_key(|known| known.since.index);
    }

    /// Lets the checks that no longer find their symptoms in the target complete their facts.
    pub fn note_ended_symptoms(
        &mut self,
        target: &CheckTarget,
        is_found: impl Fn(CheckId) -> bool,
        cluster: &ClusterView<'_>,
    ) {
        let CheckTarget::Job(job) = target else { return };
        if self.example.as_ref() != Some(target) {
            return;
        }
        for Stage { worst, .. } in
            self.stages.iter_mut().filter(|stage| stage.until.is_none() && !is_found(stage.check()))
        {
            worst.finding.symptom.note_end(job, worst.finding.since, cluster);
        }
    }

    /// Takes a newer description of a current symptom, without judging the problem anew.
    pub fn reword(&mut self, mut description: Description) {
        let check = description.check();
        if let Some(stage) = self.stages.iter_mut().find(|stage| stage.until.is_none() && stage.check() == check) {
            description.explanation = stage.latest.explanation.clone();
            description.severity = stage.latest.severity;
            stage.latest = description;
        }
    }

    fn history(&self, lead: CheckId, has_ended: bool) -> ProblemHistory {
        let can_relapse = self.outage.is_some() || lead.info().is_series;
        ProblemHistory { has_paged: self.has_paged, has_ended, can_relapse }
    }

    /// Returns the problem with the words of its current symptoms. Between two symptoms, it has those of the stage that
    /// says most.
    pub fn open_problem(&self) -> Option<ProblemRecord> {
        let mut described: Vec<_> = self.stages.iter().enumerate().filter(|(_, stage)| stage.until.is_none()).collect();
        described.sort_by_key(|(_, stage)| (!stage.latest.is_fault, stage.check()));
        let most_informative = self.stages.iter().enumerate().min_by_key(|(_, stage)| stage.rank())?;
        let (position, lead) = described.first().copied().unwrap_or(most_informative);
        let described = if described.is_empty() {
            vec![position]
        } else {
            described.iter().map(|(position, _)| *position).collect()
        };
        let mut problem = self.problem(&lead.latest, described, self.working_count.clone());
        if lead.check().info().role == CheckRole::LastResort {
            // While the job only waits for its next attempt, the problem is still known by what went wrong.
            let known = &most_informative.1.worst;
            problem.check = known.check().into();
            problem.links.clues.error.clone_from(&known.finding.clues.error);
            problem.links.clues.place.clone_from(&known.finding.clues.place);
            if lead.latest.finding.reason.is_none() {
                problem.links.clues.external = known.finding.clues.external;
                problem.set_cause(known.explanation.cause().cloned());
            }
        }
        problem.severity = severity::of_problem(problem.severity, self.history(lead.check(), false));
        let others = self.other_targets(&lead.latest, !problem.evidence.jobs.is_empty());
        if let Some(facts) = problem.links.facts.as_mut().map(Arc::make_mut) {
            facts.others = others;
            facts.is_collected = self.collected.is_some();
            facts.job_collected = self.job_collected;
        }
        Some(problem)
    }

    /// Counts the targets that share the problem with the described one, or that had it before that one.
    fn other_targets(&self, described: &Description, are_runs: bool) -> Option<OtherTargets> {
        let start = described.finding.since.index;
        let is_later_run = are_runs && described.subject != self.first_subject && start > self.since.index;
        let count = self.targets.len().saturating_sub(1);
        (count > 0 || is_later_run).then(|| OtherTargets { count, are_runs, own_start: is_later_run.then_some(start) })
    }

    /// Returns the counts that bring a description of the example up to date after other targets were examined. It
    /// returns `None` if those targets may have changed more than their number.
    pub fn counts_for(&self, description: &ProblemRecord) -> Option<RunningCounts> {
        let facts = description.links.facts.as_ref()?;
        let others = self.targets.len().saturating_sub(1);
        let is_still_shared = facts.others.is_some() && others > 0;
        let counts_allocations = self.outage.is_some() || self.working_count.is_some() || facts.working_count.is_some();
        let has_same_collection =
            facts.is_collected == self.collected.is_some() && facts.job_collected == self.job_collected;
        (is_still_shared && has_same_collection && !counts_allocations)
            .then(|| RunningCounts { others: Some(others), ..RunningCounts::of(description) })
    }

    /// Returns the problem with the words of its worst moments. The doctor learned `now` that it has ended.
    pub fn ended_problem(&self, now: Mark) -> Option<ProblemRecord> {
        let recovered = self.outage.as_ref().and_then(|outage| outage.recovered);
        let mut ended = self.clone();
        ended.stages.retain(|stage| !stage.is_after(recovered));
        let mut described: Vec<_> = ended.stages.iter().enumerate().collect();
        described.sort_by_key(|(_, stage)| stage.rank());
        let (first, lead) = described.first().map(|(position, stage)| (*position, (*stage).clone()))?;
        described.retain(|(position, stage)| *position == first || !stage.check().info().is_vague);
        let until = recovered.or(lead.latest.finding.last_seen).unwrap_or(now);
        let described = described.into_iter().map(|(position, _)| position).collect();
        for stage in &mut ended.stages {
            stage.until = Some(stage.until.filter(|end| end.index < until.index).unwrap_or(until));
        }
        let fewest = self.fewest_running.clone().filter(|working_count| match &self.outage {
            // A job that has only just started did not have its final count during the problem.
            Some(outage) => working_count.is_short() || !outage.omits_first_start(),
            // A shortfall belongs to the job's outage, which also knows how long it lasted.
            None => !working_count.is_short(),
        });
        let mut problem = ended.problem(&lead.worst, described, fewest);
        problem.open = false;
        problem.until = Some(until);
        problem.outage = self.was_down && !self.outage.as_ref().is_some_and(OutageReading::rules_out_downtime);
        problem.severity = severity::of_problem(problem.severity, self.history(lead.check(), true));
        problem.links.is_in_past_tense = !lead.worst.finding.symptom.is_older();
        problem.links.closed = (now.index != until.index).then_some(now.index);
        if let Some(lowest) = &mut problem.links.lowest {
            lowest.end(until);
        }
        if self.most_targets > 1
            && !problem.evidence.jobs.is_empty()
            && let Some(facts) = &mut problem.links.facts
        {
            Arc::make_mut(facts).others =
                Some(OtherTargets { count: self.most_targets - 1, are_runs: true, own_start: None });
        }
        Some(problem)
    }

    /// Returns the problem with all its stages. `described` has the positions of the stages that its sentence
    /// describes, and `lead` describes the first of them.
    fn problem(&self, lead: &Description, described: Vec<usize>, working_count: Option<WorkingCount>) -> ProblemRecord {
        let mut problem = ProblemRecord { id: self.id.clone(), since: self.since, ..lead.to_problem() };
        // A failed deployment or an exhausted policy must stay in the incident of the failures that led to it.
        let mut earlier = self.stages.iter().map(|stage| &stage.latest);
        if lead.finding.symptom.failure().is_some()
            && lead.finding.clues.place.is_none()
            && let Some(failure) =
                earlier.rfind(|other| other.finding.symptom.scope().is_some() && !other.has_other_reason(lead))
        {
            problem.links.clues.place.clone_from(&failure.finding.clues.place);
            problem.links.clues.error.clone_from(&failure.finding.clues.error);
        }
        let mut wants_counts = lead.finding.wants_counts;
        for other in described.iter().skip(1).filter_map(|position| self.stages.get(*position)).map(Stage::shown) {
            problem.evidence.add(other.finding.evidence.clone());
            // A job that was already failing does not belong to the incident of a node that it lost afterwards.
            if lead.finding.symptom.failure().is_none() || !other.finding.since.is_after(lead.finding.since) {
                problem.links.clues.needs = problem.links.clues.needs.or_else(|| other.finding.clues.needs.clone());
            }
            wants_counts |= other.finding.wants_counts;
        }
        let stages = self.stages.iter().map(|stage| StageFacts {
            symptom: stage.shown().finding.symptom.clone(),
            since: stage.shown_since(),
            until: stage.until,
            explanation: stage.shown().explanation.clone(),
            details: stage.shown().finding.details.clone(),
        });
        problem.links.lowest = self.outage.as_ref().and_then(OutageReading::measure);
        problem.links.facts = Some(Arc::new(ProblemFacts {
            subject: lead.subject.clone(),
            is_outage: self.outage.is_some(),
            stages: stages.collect(),
            described,
            errors: if self.errors.len() > 1 { self.errors.clone() } else { Vec::new() },
            working_count: working_count.filter(|working_count| working_count.is_short() || wants_counts),
            others: None,
            is_collected: false,
            older_check: self.older_check,
            job_collected: None,
        }));
        problem
    }
}
