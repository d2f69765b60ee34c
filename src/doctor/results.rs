//! Runs the checks on a target, and turns a symptom into a problem.

use super::checked_job::CheckedJob;
use super::checks::{CHECKS, Check, CheckRole};
use super::diagnosis::{Diagnosis, SCHEDULER, Symptom};
use super::links::ProblemLinks;
use super::supply::Supply;
use super::targets::CheckTarget;
use super::view::ClusterView;
use super::{Problem, ProblemObject, ProblemSeverity};
use crate::acts::{job_name, short};
use crate::entry::body::details::ServiceDetails;
use crate::fsm::table::{Detail, RowKey, TableName, global};
use crate::shell;
use crate::words::Tense;

/// A position in [`CHECKS`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct CheckId(usize);

impl CheckId {
    pub fn get(self) -> &'static dyn Check {
        CHECKS[self.0]
    }

    pub fn role(self) -> CheckRole {
        self.get().role()
    }
}

/// What the open problems of a job say of its allocations.
#[derive(Clone, Copy, Default)]
pub(super) struct OpenProblems {
    pub is_short: bool,
    /// One of them says why, although garbage collection has removed its symptom.
    pub is_explained: bool,
}

/// One check's symptom in one target.
pub(super) struct CheckResult<'e> {
    pub check: CheckId,
    /// Another check says why the job lacks allocations.
    pub is_explained: bool,
    target: &'e CheckTarget,
    cluster: &'e ClusterView<'e>,
    job: Option<&'e CheckedJob<'e>>,
    symptom: Symptom<'e>,
}

/// A symptom in words. The `text` of its problem is empty.
#[derive(Clone)]
pub(super) struct Description {
    pub problem: Problem,
    /// `web`, `node birch`.
    pub subject: String,
    pub present: String,
    /// What follows `present` while the allocations exist.
    pub scope: String,
    pub past: String,
    pub extent: usize,
    pub wants_counts: bool,
}

pub(super) fn run_checks(
    target: &CheckTarget,
    cluster: &ClusterView<'_>,
    open: OpenProblems,
    take: &mut dyn FnMut(CheckResult<'_>),
) {
    let job = match target {
        CheckTarget::Job(key) => {
            cluster.state.job(key).map(|row| CheckedJob { was_short: open.is_short, ..CheckedJob::new(cluster, row) })
        }
        _ => None,
    };
    let ask = |check: &dyn Check| match target {
        CheckTarget::Job(_) => check.job(job.as_ref()?),
        CheckTarget::Node(id) => check.node(cluster.node(id)?),
        CheckTarget::Scheduler => check.scheduler(cluster),
        CheckTarget::Row(table, key) => check.row(key, cluster.state.row(*table, key)?, cluster),
        CheckTarget::Token(accessor) => check.token(cluster.tracker.tokens.get(accessor)?, cluster),
        CheckTarget::Servers => check.servers(cluster),
    };
    let mut is_explained = false;
    for (position, check) in CHECKS.iter().enumerate() {
        if let Some(job) = &job {
            job.is_explained.set(is_explained || (open.is_explained && check.role() == CheckRole::LastResort));
        }
        if let Some(symptom) = ask(*check) {
            take(CheckResult { check: CheckId(position), is_explained, target, cluster, job: job.as_ref(), symptom });
            is_explained |= check.role() != CheckRole::Other;
        }
    }
}

/// How much of the target runs, if it is a job.
pub(super) fn supply(target: &CheckTarget, cluster: &ClusterView<'_>) -> Option<Supply> {
    let CheckTarget::Job(key) = target else { return None };
    Supply::of(cluster.state.job(key)?, cluster.tracker.job(key))
}

impl CheckResult<'_> {
    /// The namespace and the name under which the problem is listed.
    pub fn object(&self) -> RowKey {
        let tracker = self.cluster.tracker;
        match self.target {
            CheckTarget::Scheduler => global(SCHEDULER),
            CheckTarget::Servers => global("servers"),
            CheckTarget::Node(id) => global(tracker.nodes.get(id).map_or("", |node| &node.name)),
            CheckTarget::Token(accessor) => global(
                tracker
                    .tokens
                    .get(accessor)
                    .map(|token| &*token.name)
                    .filter(|name| !name.is_empty())
                    .unwrap_or(accessor),
            ),
            CheckTarget::Job(key) => self.job.and_then(|job| job.row.parent()).unwrap_or_else(|| key.clone()),
            CheckTarget::Row(table, key) => {
                let Some(row) = self.cluster.state.row(*table, key) else { return key.clone() };
                let name = match &row.detail {
                    Detail::Service(_) => {
                        self.cluster.stored.value(row.origin).read::<ServiceDetails<'_>>().name.into()
                    }
                    Detail::VolumeClaim(claim) => claim.volume_name.clone(),
                    Detail::HostVolume(volume) => volume.name.clone(),
                    _ => key.id.clone(),
                };
                RowKey::new(key.namespace.clone(), name)
            }
        }
    }

    /// Finding the cause takes time, so only a problem that opens gets one.
    pub fn describe(self, is_new: bool) -> Description {
        let (object, object_kind) = (self.object(), self.target.kind());
        let Diagnosis {
            severity,
            scope,
            outlook,
            since,
            text,
            extent,
            cause,
            next,
            mut evidence,
            error,
            mut place,
            needs,
            wants_counts,
        } = (self.symptom)();
        let named = |noun: &str, prefix: &str| (format!("{noun} {}", job_name(&object)), format!("{prefix}:{object}"));
        let (subject, history_of) = match (self.target, object_kind) {
            (CheckTarget::Job(key), _) => (job_name(key), object.to_string()),
            (CheckTarget::Node(id), _) => {
                evidence.nodes.push(id.to_string());
                place = self.cluster.tracker.nodes.get(id).map(|node| self.cluster.place_of_node(node));
                (format!("node {}", object.id), short(id))
            }
            (CheckTarget::Token(accessor), _) => {
                (format!("ACL token {}", object.id), format!("token:{}", short(accessor)))
            }
            (CheckTarget::Row(TableName::CsiVolumes, _), _) => named("volume", "volume"),
            (_, ProblemObject::Service) => named("service", "service"),
            (_, ProblemObject::Variable) => named("variable", "variable"),
            (_, ProblemObject::Volume) => named("volume", "host-volume"),
            (_, ProblemObject::Plugin) => (format!("CSI plugin {}", object.id), format!("plugin:{}", object.id)),
            (_, ProblemObject::Servers) => ("the servers".to_owned(), "--all".to_owned()),
            _ => ("the scheduler".to_owned(), "--all".to_owned()),
        };
        evidence.jobs.extend(self.job.filter(|job| job.is_child()).map(|job| job.row.key.id.to_string()));
        for ids in [&mut evidence.allocations, &mut evidence.nodes] {
            ids.sort();
            ids.dedup();
        }
        let job = self.job.filter(|_| self.check.role() != CheckRole::Other);
        let is_overdue = self.check.role() == CheckRole::ExplainsShortfall
            && job.is_some_and(|job| !job.is_child() && job.is_overdue());
        let problem = Problem {
            check: self.check.get().name().to_owned(),
            severity: if is_overdue { ProblemSeverity::Error } else { severity },
            open: true,
            namespace: Some(object.namespace.to_string()).filter(|namespace| !namespace.is_empty()),
            object: object.id.to_string(),
            object_kind,
            since,
            until: None,
            seconds: None,
            outage: job.is_some_and(CheckedJob::is_down),
            text: String::new(),
            cause: is_new.then(cause).flatten(),
            next: if next.is_empty() { format!("raftscope history {}", shell::quote(&history_of)) } else { next },
            evidence,
            id: String::new(),
            incident: String::new(),
            links: ProblemLinks { error, place, needs, ..ProblemLinks::default() },
        };
        Description {
            problem,
            subject,
            present: text(Tense::Present),
            past: text(Tense::Past) + &scope,
            scope: scope + &outlook,
            extent,
            wants_counts,
        }
    }
}
