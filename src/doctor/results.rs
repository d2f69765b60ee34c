//! Runs the checks on a target, and turns a symptom into a problem.

use super::checks::{CHECKS, Check, CheckRole};
use super::job_view::JobView;
use super::targets::CheckTarget;
use super::view::{ClusterView, Diagnosis, Symptom};
use super::{Problem, ProblemObject};
use crate::acts::{job_name, short};
use crate::entry::body::details::ServiceDetails;
use crate::fsm::table::{Detail, RowKey, global};
use crate::shell;

/// A position in [`CHECKS`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct CheckId(usize);

impl CheckId {
    pub fn role(self) -> CheckRole {
        CHECKS[self.0].role()
    }
}

/// One check's symptom in one target.
pub(super) struct CheckResult<'e> {
    pub check: CheckId,
    target: &'e CheckTarget,
    cluster: &'e ClusterView<'e>,
    job: Option<&'e JobView<'e>>,
    symptom: Symptom<'e>,
}

pub(super) struct Description {
    pub problem: Problem,
    pub extent: usize,
}

pub(super) fn run_checks(target: &CheckTarget, cluster: &ClusterView<'_>, take: &mut dyn FnMut(CheckResult<'_>)) {
    let job = match target {
        CheckTarget::Job(key) => cluster.state.job(key).map(|row| JobView::new(cluster, row)),
        _ => None,
    };
    let ask = |check: &dyn Check| match target {
        CheckTarget::Job(_) => check.job(job.as_ref()?),
        CheckTarget::Node(id) => check.node(cluster.node(id)?),
        CheckTarget::Scheduler => check.scheduler(cluster),
        CheckTarget::Row(table, key) => check.row(key, cluster.state.row(*table, key)?, cluster),
    };
    let mut is_explained = false;
    for (position, check) in CHECKS.iter().enumerate() {
        if !(is_explained && check.role() == CheckRole::LastResort)
            && let Some(symptom) = ask(*check)
        {
            is_explained |= check.role() == CheckRole::ExplainsShortfall;
            take(CheckResult { check: CheckId(position), target, cluster, job: job.as_ref(), symptom });
        }
    }
}

impl CheckResult<'_> {
    /// The namespace and the name under which the problem is listed.
    pub fn object(&self) -> RowKey {
        match self.target {
            CheckTarget::Scheduler => global("scheduler"),
            CheckTarget::Node(id) => global(self.cluster.tracker.nodes.get(id).map_or("", |node| &node.name)),
            CheckTarget::Job(key) => self.job.and_then(|job| job.row.parent()).unwrap_or_else(|| key.clone()),
            CheckTarget::Row(table, key) => {
                let Some(row) = self.cluster.state.row(*table, key) else { return key.clone() };
                let name = match &row.detail {
                    Detail::Service(_) => {
                        self.cluster.stored.value(row.origin).read::<ServiceDetails<'_>>().name.into()
                    }
                    Detail::VolumeClaim(claim) => claim.volume_name.clone(),
                    _ => key.id.clone(),
                };
                RowKey::new(key.namespace.clone(), name)
            }
        }
    }

    /// Finding the cause takes time, so only a problem that opens gets one.
    pub fn describe(self, is_new: bool) -> Description {
        let (object, object_kind) = (self.object(), self.target.kind());
        let Diagnosis { severity, since, text, extent, cause, next, mut evidence } = (self.symptom)();
        let (subject, history_of) = match (self.target, object_kind) {
            (CheckTarget::Job(key), _) => (job_name(key), object.to_string()),
            (CheckTarget::Node(id), _) => {
                evidence.nodes.push(id.to_string());
                (format!("node {}", object.id), short(id))
            }
            (_, ProblemObject::Service) => (format!("service {}", job_name(&object)), format!("service:{object}")),
            (_, ProblemObject::Variable) => (format!("variable {}", job_name(&object)), format!("variable:{object}")),
            (_, ProblemObject::Volume) => (format!("volume {}", job_name(&object)), format!("host-volume:{object}")),
            _ => ("the scheduler".to_owned(), "--all".to_owned()),
        };
        evidence.jobs.extend(self.job.filter(|job| job.is_child()).map(|job| job.row.key.id.to_string()));
        for ids in [&mut evidence.allocations, &mut evidence.nodes] {
            ids.sort_unstable();
            ids.dedup();
        }
        let job = self.job.filter(|_| self.check.role() != CheckRole::Other);
        let problem = Problem {
            check: CHECKS[self.check.0].name().to_owned(),
            severity,
            open: true,
            namespace: Some(object.namespace.to_string()).filter(|namespace| !namespace.is_empty()),
            object: object.id.to_string(),
            object_kind,
            since,
            until: None,
            seconds: None,
            outage: job.is_some_and(JobView::is_down),
            text: format!("{subject} {text}"),
            cause: is_new.then(cause).flatten(),
            next: if next.is_empty() { format!("raftscope history {}", shell::quote(&history_of)) } else { next },
            evidence,
        };
        Description { problem, extent }
    }
}
