//! What to say of a job, a node or a volume apart from its problems.
//!
//! `words.rs` turns its [`HealthStatus`] into [`StatusWords`], and `condition.rs` reduces it to one word.

mod condition;
mod status_words;
mod words;

use crate::doctor::status::{HealthStatus, derive};

use jiff::Timestamp;

use super::clock::ViewClock;
use super::plain_facts::{PlainFact, PlainFactKind};
use super::report::DoctorReport;
use crate::cluster::acts::Subject;
use crate::cluster::health::Mark;
use crate::cluster::words::capitalized;
use crate::doctor::cluster::tracker::storage::VolumeHolder;
use crate::doctor::cluster::view::ClusterView;
use crate::doctor::problems::problem::Problem;
use crate::doctor::types::terms::ProblemObject;
pub use condition::JobCondition;
pub use status_words::{StatusDetail, StatusWords};

/// What is true of the object that somebody asked about.
pub(crate) struct StatusSummary {
    subject: Subject,
    status: Option<HealthStatus>,
    /// A log also shows how many allocations a node has.
    allocs: Option<usize>,
    /// Set for a volume.
    holders: Option<Vec<VolumeHolder>>,
    facts: Vec<PlainFact>,
    /// The next time in the job's schedule. The status has the first launch that was not made, which can be long past.
    scheduled: Option<Timestamp>,
}

impl StatusSummary {
    /// Returns `None` if there is nothing to say about such a subject. `status` is `None` if the object has never been
    /// in the state.
    pub(crate) fn new(subject: Subject, status: Option<HealthStatus>) -> Option<Self> {
        let is_known = status.is_some() || matches!(subject, Subject::Job(_) | Subject::Node(..) | Subject::Token(..));
        let summary =
            StatusSummary { subject, status, allocs: None, holders: None, facts: Vec::new(), scheduled: None };
        (is_known || !summary.is_examined()).then_some(summary)
    }

    /// Adds what only a replay knows: the holders of a volume, and the allocations of a node or a job.
    pub(crate) fn in_cluster(
        subject: Subject,
        status: Option<HealthStatus>,
        cluster: &ClusterView<'_>,
    ) -> Option<Self> {
        if let Subject::Object(object) = &subject
            && let holders @ Some(_) = derive::holders(object, cluster)
        {
            return Some(StatusSummary { subject, status, allocs: None, holders, facts: Vec::new(), scheduled: None });
        }
        let mut summary = StatusSummary::new(subject, status)?;
        if let Subject::Node(id, _) = &summary.subject {
            summary.allocs = cluster.state.known(|| cluster.allocs_on(id).count());
        } else if let Subject::Job(key) = &summary.subject {
            summary.facts = cluster.state.as_far_as_known(|| PlainFact::of_job(key, cluster));
            summary.scheduled = cluster.state.as_far_as_known(|| derive::next_in_schedule(key, cluster));
        }
        Some(summary)
    }

    fn is_examined(&self) -> bool {
        !matches!(&self.subject, Subject::Object(object) if !super::filtering::is_examined(object.kind))
    }

    /// Adds the status summary to a report that has the problems of this object alone. `has_all_problems` is false if a
    /// filter may have hidden some of them.
    pub(crate) fn add_to(&self, report: &mut DoctorReport, has_all_problems: bool) {
        let is_idle = self.status.as_ref().is_some_and(HealthStatus::is_idle);
        report.is_examined = self.is_examined();
        report.answer.is_about_job = matches!(self.subject, Subject::Job(_));
        if !is_idle && !has_all_problems && report.is_examined {
            return;
        }
        let clock = ViewClock { today: None, ..report.clock() };
        self.add_facts(report);
        // An all-clear needs complete evidence.
        let is_clear = report.complete && report.problems.iter().all(|problem| !problem.open);
        let of_job = if matches!(self.subject, Subject::Job(_)) { self.status.as_ref() } else { None };
        report.answer.condition = of_job.and_then(|status| status.condition(report));
        // Few tokens may read every table, and the job's own rows are enough to say how it stands.
        let is_status_known = report.complete || (report.is_live() && report.is_answered());
        report.answer.standing =
            if is_status_known { of_job.and_then(HealthStatus::condition_without_problems) } else { None };
        if report.answer.standing == Some(JobCondition::Healthy) {
            let stop = self.facts.iter().find(|fact| matches!(fact.kind, PlainFactKind::Stop { .. }));
            report.answer.routine_fact = stop.map(|fact| fact.text.clone());
        }
        if !is_clear && report.answer.standing.is_some() && report.problems.iter().all(|problem| !problem.open) {
            report.answer.set_status(self.words_without_all_clear(clock));
        }
        if is_clear || is_idle || !report.is_examined {
            let since = self.healthy_since(report);
            report.answer.set_status(self.words(since, clock));
            report.answer.healthy_since =
                if matches!(self.status, Some(HealthStatus::Unrecorded { .. })) { None } else { since };
        }
    }

    fn add_facts(&self, report: &mut DoctorReport) {
        let first = report
            .problems
            .iter()
            .find(|problem| problem.open && problem.record.is_of_job() && !problem.is_wrong_count());
        if !first.is_some_and(Problem::is_explained) {
            let news = self.facts.iter().filter(|fact| !first.is_some_and(|problem| fact.adds_nothing_to(problem)));
            report.answer.facts = news.map(|fact| fact.text.clone()).collect();
            report.answer.do_facts_answer = self.facts.iter().any(|fact| fact.kind == PlainFactKind::Wait);
        }
        match (first, &self.status) {
            (Some(problem), Some(HealthStatus::Parent(parent))) => {
                report.answer.do_facts_answer |=
                    parent.revived.as_ref().is_some_and(|runs| problem.evidence.jobs.contains(&runs.example.id));
                if let Some(clause) = parent.revival(report.clock()) {
                    report.answer.facts.push(capitalized(&clause) + ".");
                }
                if let Some(sentence) = parent.outlook(self.scheduled, report.clock()) {
                    report.answer.facts.push(sentence);
                }
            }
            (Some(_), Some(HealthStatus::Revived(run))) => {
                report.answer.facts.push(format!("{} {}.", run.id, words::revival(run, report.clock())));
                report.answer.do_facts_answer = true;
            }
            (Some(_), Some(HealthStatus::Ended(Some(end)))) => {
                if let Some(hold) = &end.hold {
                    report.answer.facts.push(capitalized(&words::holding(hold, "the job", report.clock())) + ".");
                }
            }
            _ => {}
        }
    }

    /// Returns the end of the object's last outage or problem, if it is healthy now or an older ledger shows no problem.
    fn healthy_since(&self, report: &DoctorReport) -> Option<Mark> {
        let since = match self.status.as_ref()? {
            HealthStatus::Working(working) if working.is_steady(report.at) => working.since,
            HealthStatus::Parent(parent) if parent.has_succeeded => parent.since,
            HealthStatus::ReadyNode { since, .. } => *since,
            HealthStatus::Unrecorded { since } => *since,
            _ => return None,
        };
        let problems = report.problems.iter().filter(|problem| match self.subject {
            Subject::Job(_) => problem.record.is_of_job(),
            _ => problem.object_kind == ProblemObject::Node,
        });
        Some(problems.filter_map(|problem| problem.until).fold(since, Mark::max_by_entry))
    }
}
