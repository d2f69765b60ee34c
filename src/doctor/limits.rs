//! Makes the report of a replay, with what partial evidence has left unchecked.
//!
//! Evidence is *partial* if it lacks tables or rows, as a printed state or a running cluster can. A *topic* is a group
//! of checks that need the same tables, and a [`CheckGap`] says how much those checks may have missed.

use std::collections::BTreeSet;
use std::path::Path;
use std::time::Duration;

use super::cluster::targets::CheckTarget;
use super::episodes::CheckGap;
use super::types::terms::ProblemObject;
use super::{DescriptionSource, Doctor, DoctorReport, wrong_count};
use crate::audit::draft::DraftReport;
use crate::audit::verdict;
use crate::cluster::acts::{Subject, job_name};
use crate::cluster::coverage::topics::CheckTopic;
use crate::cluster::coverage::{CoverageLimits, KnownState, QuestionScope, topics};
use crate::cluster::health::live_checks::CheckHealth;
use crate::cluster::model::statuses::HasJobType;
use crate::cluster::words::{capitalized, first_few, health_check};
use crate::evidence::coverage::PartialSource;
use crate::fsm::row::Job;
use crate::fsm::state::State;
use crate::fsm::table::TableName;
use crate::replay::Replay;
use crate::types::JobKey;

/// What somebody has asked the doctor about.
#[derive(Clone, Copy)]
pub(crate) struct DoctorQuestion<'q> {
    pub scope: QuestionScope<'q>,
    pub subject: Option<&'q Subject>,
}

impl DoctorQuestion<'_> {
    pub const CLUSTER: Self = DoctorQuestion { scope: QuestionScope::Cluster, subject: None };
}

impl Doctor<'_> {
    /// Returns the report on a replay that has run. Its suggested commands get `path`.
    pub(crate) fn report(
        &self,
        replay: &Replay,
        audit: &DraftReport,
        question: DoctorQuestion<'_>,
        path: &Path,
    ) -> DoctorReport {
        let state = replay.state();
        let complete = verdict::is_complete(&audit.doubts) && self.is_complete();
        let mut problems = self.problems_after(Duration::ZERO, state, DescriptionSource::Checks);
        problems.extend(audit.faults.iter().map(wrong_count::problem));
        let mut report = DoctorReport::of_records(problems, self.now, complete, path);
        report.taken_down =
            report.jobs_with_repeats().into_iter().filter(|job| self.is_taken_down(job, state)).collect();
        let scope = match question.subject {
            Some(Subject::Job(key)) => QuestionScope::Job(key),
            _ => question.scope,
        };
        if let Some(mut limits) = CoverageLimits::new(state, topics::OF_DOCTOR, scope) {
            if scope.job().is_some() || limits.source == PartialSource::Live {
                limits.shorten(state, &self.relevant_topics(&report, state, scope), scope);
            }
            let gap = match question.subject {
                Some(subject) => self.gap_of(subject, state),
                None => self.gap_of_jobs(&limits, scope),
            };
            let is_readable = replay.reached.is_sure() && self.stored.was_all_readable();
            limits.answered = is_readable
                && limits.stale.is_none()
                && verdict::nothing_checked(&audit.doubts).is_none()
                && gap < CheckGap::OwnSymptoms;
            report.complete = limits.answered && gap == CheckGap::None;
            self.add_sentences(&mut limits, &report, state, DoctorQuestion { scope, ..question });
            report.coverage = Some(limits);
        }
        report.suggesting_log(replay)
    }

    /// Says what else the answer lacks, apart from whole tables.
    fn add_sentences(
        &self,
        limits: &mut CoverageLimits,
        report: &DoctorReport,
        state: &State,
        question: DoctorQuestion<'_>,
    ) {
        if let Some(checks) = &self.tracker.health.live_checks {
            for (reason, allocs) in checks.unread_counts() {
                limits.add_unread_checks(allocs, &reason.sentence(allocs, &checks.silent_nodes));
            }
        }
        if let Some(sentence) = self.checks_in_grace(report, state, question.scope) {
            limits.add_sentence(&sentence);
        }
        let is_live = limits.source == PartialSource::Live;
        let names_token =
            report.problems.iter().any(|problem| problem.cause.as_ref().is_some_and(|cause| cause.accessor.is_some()));
        let lacks_names = state.coverage().is_some_and(|coverage| coverage.of(TableName::AclTokens).is_missing());
        if is_live && names_token && lacks_names {
            limits.add_detail("Only a management token can see the names of tokens.");
        }
        if is_live && !report.complete && limits.text.is_empty() {
            limits.add_detail("Not every check could be made, because it needs rows that were not read.");
        }
        // If the question has no answer, even the short text must say why.
        let is_about_jobs = matches!(question.subject, None | Some(Subject::Job(_)));
        let has_reason = is_live && is_about_jobs && !limits.short_text.is_empty();
        if !limits.answered && !has_reason {
            limits.short_text.clone_from(&limits.text);
        }
    }

    /// Returns the topics that could add a problem to this answer, or a reason or a cause to one of its problems.
    fn relevant_topics(
        &self,
        report: &DoctorReport,
        state: &State,
        scope: QuestionScope<'_>,
    ) -> Vec<&'static CheckTopic> {
        let mut tables = BTreeSet::from([TableName::JobVersions]);
        if scope.job().is_none() {
            tables.extend([TableName::Nodes, TableName::ServiceRegistrations, TableName::JobSummaries]);
        }
        let is_asked =
            |job: &Job| scope.job() == Some(&job.key) || (scope.includes(&job.key) && job.parent_id.is_empty());
        let jobs: Vec<_> = state.jobs().filter(|job| !job.stop && is_asked(job)).collect();
        if jobs.iter().any(|job| job.periodic == Some(true)) {
            tables.insert(TableName::PeriodicLaunches);
        }
        let mounts_csi_volume = |job: &Job| {
            let needs = self.stored.needs(job.origin);
            job.groups.iter().filter_map(|group| needs.group(&group.name)).any(|group| !group.csi_volumes.is_empty())
        };
        if jobs.iter().any(|job| mounts_csi_volume(job)) {
            tables.extend([TableName::CsiVolumes, TableName::CsiPlugins]);
        }
        for problem in
            report.problems.iter().filter(|problem| problem.open && scope.includes(&problem.record.object_key()))
        {
            if problem.record.links.clues.needs.as_ref().is_some_and(|needed| needed.kind == ProblemObject::Scheduler) {
                tables.insert(TableName::SchedulerConfig);
            }
            for stage in problem.record.stage_facts() {
                if stage.symptom.check().info().needs_nodes {
                    tables.insert(TableName::Nodes);
                }
                if problem.cause.is_none() && !problem.never_worked {
                    tables.extend(stage.explanation.gaps.iter());
                }
            }
        }
        let is_relevant = |topic: &&CheckTopic| {
            if topic.name == topics::SYSTEM_JOBS.name {
                return jobs.iter().any(|job| job.job_type().is_on_every_node());
            }
            topic.needs.first().is_some_and(|table| tables.contains(table))
        };
        topics::OF_DOCTOR.iter().copied().filter(is_relevant).collect()
    }

    /// Returns a sentence about the health checks that fail in some new allocations. That is not a problem yet, but
    /// somebody may be looking for it.
    fn checks_in_grace(&self, report: &DoctorReport, state: &State, scope: QuestionScope<'_>) -> Option<String> {
        let health = &self.tracker.health;
        let mut names = BTreeSet::new();
        for (id, checks) in health.live_checks.as_ref()?.all() {
            let Some(job) = state.alloc(id).map(|alloc| &alloc.job_key) else { continue };
            let Some(check) = checks.unsound().find(|check| check.is_fatal()) else { continue };
            let is_listed = || {
                report
                    .problems
                    .iter()
                    .any(|problem| problem.record.is_early_check_failure() && problem.record.object_key() == *job)
            };
            if health.alloc(id).check_health == CheckHealth::Starting && scope.includes(job) && !is_listed() {
                names.insert(format!("{} in job {}", health_check(&check.name, None), job_name(job)));
            }
        }
        if names.is_empty() {
            return None;
        }
        let verb = if names.len() == 1 { "fails" } else { "fail" };
        let subject = capitalized(&first_few(&names.into_iter().collect::<Vec<_>>()));
        Some(format!("{subject} {verb} in new allocations, which still have time to become healthy."))
    }

    fn worst_gap(&self, is_asked: impl Fn(&CheckTarget) -> bool) -> CheckGap {
        self.episodes.gaps.iter().filter(|(target, _)| is_asked(target)).map(|(_, gap)| *gap).max().unwrap_or_default()
    }

    /// Returns the gap in the answer to a question without a name, which is answered if every job could be checked.
    fn gap_of_jobs(&self, limits: &CoverageLimits, scope: QuestionScope<'_>) -> CheckGap {
        if limits.lacks_namespace
            || limits.lacks_jobs
            || topics::OF_EVERY_JOB.iter().any(|topic| limits.is_unchecked(topic))
        {
            return CheckGap::OwnSymptoms;
        }
        let of_others = if limits.is_complete { CheckGap::None } else { CheckGap::OtherObjects };
        self.worst_gap(|target| matches!(target, CheckTarget::Job(job) if scope.includes(job))).max(of_others)
    }

    /// Returns the gap in the answer about one object.
    pub(super) fn gap_of(&self, subject: &Subject, state: &State) -> CheckGap {
        let known = KnownState::new(state);
        match subject {
            _ if !known.is_partial() => CheckGap::None,
            Subject::Job(key) => self.gap_of_job(key, state),
            Subject::Node(id, _) if known.node(id).is_none() => CheckGap::OwnSymptoms,
            Subject::Node(id, _) => self.worst_gap(|target| matches!(target, CheckTarget::Node(node) if node == id)),
            Subject::Object(object) if object.kind.table() == TableName::Namespaces => {
                let scope = QuestionScope::Namespace(&object.key.id);
                let limits = CoverageLimits::new(state, topics::OF_DOCTOR, scope);
                limits.map(|limits| self.gap_of_jobs(&limits, scope)).unwrap_or_default()
            }
            Subject::Object(object) if !known.has_all_in(object.kind.table(), &object.key.namespace) => {
                CheckGap::OwnSymptoms
            }
            Subject::Object(object) => self.worst_gap(|target| {
                let CheckTarget::Row(table, key) = target else { return false };
                *table == object.kind.table() && key.namespace == object.key.namespace
            }),
            Subject::Token(..) => CheckGap::None,
            Subject::Alloc(id) => self.gap_of_owner(state.alloc(id).map(|alloc| &alloc.job_key), state),
            Subject::Eval(id) => self.gap_of_owner(state.eval(id).map(|eval| &eval.job), state),
            Subject::Deployment(id) => self.gap_of_owner(state.deployment(id).map(|deployment| &deployment.job), state),
        }
    }

    fn gap_of_owner(&self, job: Option<&JobKey>, state: &State) -> CheckGap {
        job.map_or(CheckGap::OwnSymptoms, |job| self.gap_of_job(job, state))
    }

    /// Returns the gap in the answer about a job, whose problems include those of its runs and its wrong counts.
    fn gap_of_job(&self, key: &JobKey, state: &State) -> CheckGap {
        if !topics::OF_EVERY_JOB.iter().all(|topic| topic.can_judge(key, state.coverage())) {
            return CheckGap::OwnSymptoms;
        }
        let is_job_or_run =
            |job: &JobKey| job == key || state.job(job).and_then(|job| job.parent()).as_ref() == Some(key);
        let has_counts = topics::OF_AUDIT.iter().all(|topic| topic.can_judge(key, state.coverage()));
        let of_counts = if has_counts { CheckGap::None } else { CheckGap::OtherObjects };
        self.worst_gap(|target| matches!(target, CheckTarget::Job(job) if is_job_or_run(job))).max(of_counts)
    }
}
