//! Runs the checks on a *target*, which is a job, a node or another object, and describes each symptom that they find.

use std::sync::{Arc, LazyLock};

use super::description::Description;
use crate::cluster::acts::{job_name, short};
use crate::cluster::coverage::{TableSet, Traced, topics};
use crate::doctor::checks::answer::diagnosis::{Diagnosis, LazyDiagnosis, SCHEDULER, SERVER};
use crate::doctor::checks::answer::finding::CheckFinding;
use crate::doctor::checks::{CheckId, CheckRole};
use crate::doctor::cluster::errors::{ErrorKind, FailureReason};
use crate::doctor::cluster::job::{CheckedJob, OpenProblems};
use crate::doctor::cluster::storage::StorageFault;
use crate::doctor::cluster::targets::CheckTarget;
use crate::doctor::cluster::track_record::has_never_worked;
use crate::doctor::cluster::view::{CheckedObject, ClusterView};
use crate::doctor::problems::identity::ProblemTopic;
use crate::doctor::severity::{MeasuredHarm, severity};
use crate::doctor::types::cause_query::{CauseQuery, JobCauseQuery};
use crate::doctor::types::commands::NextCommand;
use crate::doctor::types::terms::{NeededObject, ProblemObject};
use crate::entry::body::details::ServiceDetails;
use crate::fsm::table::{Detail, RowKey, TableName, global};
use crate::types::JobKey;

/// One check's symptom in one target.
pub(crate) struct CheckResult<'e> {
    pub check: CheckId,
    /// True if the symptom says why a job lacks working allocations.
    is_about_allocations: bool,
    target: &'e CheckTarget,
    pub cluster: &'e ClusterView<'e>,
    job: Option<&'e CheckedJob<'e>>,
    diagnosis: LazyDiagnosis<'e>,
}

/// What partial evidence has kept the checks from saying about one target.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum CheckGap {
    #[default]
    None,
    /// A symptom that only another object would show could hide, such as a node that no longer fits or a missed launch.
    OtherObjects,
    /// A symptom of the target itself could hide, or was found but could not be trusted.
    OwnSymptoms,
}

impl CheckGap {
    /// Returns the gap of a check that has found nothing, although these tables are not whole.
    fn of(tables: TableSet) -> Self {
        if tables.is_empty() {
            return CheckGap::None;
        }
        let about_target =
            tables.without(TableName::Nodes).without(TableName::SchedulerConfig).without(TableName::PeriodicLaunches);
        if about_target.is_empty() { CheckGap::OtherObjects } else { CheckGap::OwnSymptoms }
    }

    /// Returns the gap that the unread health checks of a job leave.
    fn of_health_checks(job: &CheckedJob<'_>) -> Self {
        match job.cluster.health.live_checks.as_ref().and_then(|checks| checks.worst_unread(&job.row.key)) {
            Some(reason) if reason.is_silence() => CheckGap::OwnSymptoms,
            Some(_) => CheckGap::OtherObjects,
            None => CheckGap::None,
        }
    }
}

/// Hands each symptom to `take`, unless a row that the evidence may lack could refute it. Returns what such rows have
/// left unknown.
pub(crate) fn run_checks(
    target: &CheckTarget,
    cluster: &ClusterView<'_>,
    open: OpenProblems,
    take: &mut dyn FnMut(CheckResult<'_>),
) -> CheckGap {
    static IN_ORDER: LazyLock<Vec<CheckId>> = LazyLock::new(|| {
        let mut checks = CheckId::ALL.to_vec();
        checks.sort_by_key(|check| check.info().role);
        checks
    });
    let job = match target {
        CheckTarget::Job(key) => cluster.state.job(key).map(|row| CheckedJob { open, ..CheckedJob::new(cluster, row) }),
        _ => None,
    };
    let object = match target {
        CheckTarget::Job(key) => Some(job.as_ref().map_or(CheckedObject::RemovedJob(key), CheckedObject::Job)),
        CheckTarget::Node(id) => cluster.node(id).map(CheckedObject::Node),
        CheckTarget::Scheduler => Some(CheckedObject::Scheduler),
        CheckTarget::Row(table, key) => cluster.state.row(*table, key).map(|row| CheckedObject::Row(key, row)),
        CheckTarget::Token(accessor) => cluster.tracker.tokens.get(accessor).map(CheckedObject::Token),
        CheckTarget::Servers => Some(CheckedObject::Servers),
        CheckTarget::ServerFiles => cluster.server_files().map(CheckedObject::ServerFiles),
    };
    let Some(object) = object else { return CheckGap::None };
    if !can_be_judged(object, cluster) {
        return CheckGap::OwnSymptoms;
    }
    let mut is_explained = open.is_explained;
    let mut gap = job.as_ref().map(CheckGap::of_health_checks).unwrap_or_default();
    if job.as_ref().is_some_and(CheckedJob::lacks_only_nodes) {
        gap = CheckGap::OwnSymptoms;
    }
    for &check in IN_ORDER.iter() {
        if let Some(job) = &job {
            job.is_explained.set(is_explained);
        }
        let Traced { value: found, gaps } = cluster.state.trace(|| {
            let diagnosis = check.run(object, cluster)?;
            let is_about_allocations = match check.info().role {
                CheckRole::Deployment => job.as_ref().is_some_and(CheckedJob::has_failed_deployment_in_outage),
                CheckRole::MayExplainShortfall => {
                    job.as_ref().is_some_and(|job| job.is_child() || (job.is_short() && !open.has_earlier_symptom))
                }
                role => role.is_about_allocations(),
            };
            let diagnosis = if cluster.state.is_partial() { gathered(diagnosis) } else { diagnosis };
            Some(CheckResult { check, is_about_allocations, target, cluster, job: job.as_ref(), diagnosis })
        });
        let Some(result) = found else {
            gap = gap.max(CheckGap::of(gaps));
            // A vague symptom would say that no other check explains the shortfall.
            is_explained |= check.info().role != CheckRole::Other && CheckGap::of(gaps) == CheckGap::OwnSymptoms;
            continue;
        };
        is_explained |= result.is_about_allocations;
        if gaps.is_empty() {
            take(result);
        } else {
            gap = CheckGap::OwnSymptoms;
        }
    }
    gap
}

/// Gathers the facts of a symptom now, because they too can rest on a row that the evidence lacks.
fn gathered(diagnosis: LazyDiagnosis<'_>) -> LazyDiagnosis<'_> {
    let facts = diagnosis();
    Box::new(|| facts)
}

/// Returns false if the evidence lacks rows of the object. The tracker does not notice a missing row, so what it has
/// recorded needs whole tables.
fn can_be_judged(object: CheckedObject<'_>, cluster: &ClusterView<'_>) -> bool {
    match object {
        CheckedObject::Job(job) if job.lacks_only_nodes() => !job.failing_tasks().is_empty() || job.is_short(),
        CheckedObject::Job(job) => topics::can_judge_health(job.row, cluster.state.untraced().coverage()),
        CheckedObject::Row(key, row) if row.service().is_some() && cluster.state.is_partial() => {
            let service = cluster.stored.value(row.origin);
            let job_id = service.read::<ServiceDetails<'_>>().job_id;
            cluster.state.has_all_of(TableName::Allocs, &JobKey::canonical(&key.namespace, &job_id))
        }
        CheckedObject::Row(key, row) if row.volume().is_some() => {
            cluster.state.has_all_in(TableName::Allocs, &key.namespace)
        }
        _ => true,
    }
}

struct TargetNames {
    /// The words for the target in a sentence, such as `node birch`.
    subject: String,
    /// The argument with which `raftscope history` shows the target.
    in_history: String,
}

impl<'e> CheckResult<'e> {
    pub fn topic(&self) -> ProblemTopic {
        // The runs of a parent are listed together, and each can have another symptom, so their symptoms stay apart.
        if self.is_about_allocations && !self.job.is_some_and(CheckedJob::is_child) {
            ProblemTopic::Outage
        } else {
            ProblemTopic::Check(self.check)
        }
    }

    /// Returns the namespace and the name under which the problem is listed.
    pub fn object(&self) -> RowKey {
        let tracker = self.cluster.tracker;
        match self.target {
            CheckTarget::Scheduler => global(SCHEDULER),
            CheckTarget::Servers => global("servers"),
            CheckTarget::ServerFiles => global(SERVER),
            CheckTarget::Node(id) if self.check.info().is_listed_by_id => global(&short(id)),
            CheckTarget::Node(id) => global(self.cluster.health.nodes.get(id).map_or("", |node| &node.name)),
            CheckTarget::Token(accessor) => match tracker.tokens.get(accessor) {
                Some(token) if !token.name.is_empty() => global(&token.name),
                _ => global(accessor),
            },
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

    /// Returns how sentences and the command `history` call the target, which is listed as `object`.
    fn names(&self, object: &RowKey) -> TargetNames {
        let named = |noun: &str, prefix: &str| (format!("{noun} {}", job_name(object)), format!("{prefix}:{object}"));
        let (subject, in_history) = match (self.target, self.target.kind()) {
            (CheckTarget::Job(key), _) => (job_name(key), object.to_string()),
            (CheckTarget::Node(id), _) => (format!("node {}", object.id), short(id)),
            (CheckTarget::Token(accessor), _) => {
                (format!("ACL token {}", object.id), format!("token:{}", short(accessor)))
            }
            (CheckTarget::Row(TableName::CsiVolumes, _), _) => named("volume", "volume"),
            (CheckTarget::ServerFiles, _) => ("the server".to_owned(), "--all".to_owned()),
            (_, ProblemObject::Service) => named("service", "service"),
            (_, ProblemObject::Variable) => named("variable", "variable"),
            (_, ProblemObject::Volume) => named("volume", "host-volume"),
            (_, ProblemObject::Plugin) => (format!("CSI plugin {}", object.id), format!("plugin:{}", object.id)),
            (_, ProblemObject::Servers) => ("the servers".to_owned(), "--all".to_owned()),
            _ => ("the scheduler".to_owned(), "--all".to_owned()),
        };
        TargetNames { subject, in_history }
    }

    /// Returns the description without an explanation, and the query from which a caller that needs one can get it.
    pub fn describe(self) -> (Description, CauseQuery<'e>) {
        let object = self.object();
        let object_kind = self.target.kind();
        let TargetNames { subject, in_history } = self.names(&object);
        let Diagnosis { mut finding, effect, cause_query } = (self.diagnosis)();
        let CheckFinding { since, reason, evidence, details, clues, .. } = &mut finding;
        if let CheckTarget::Node(id) = self.target {
            evidence.nodes.push(id.to_string());
            clues.place = self.cluster.health.nodes.get(id).map(|node| self.cluster.place_of_node(node));
        }
        if let Some(job) = self.job
            && job.is_child()
        {
            evidence.jobs.push(job.row.key.id.to_string());
        }
        evidence.tidy();
        clues.next = Some(match clues.next.take() {
            Some(NextCommand::Nomad(command)) => NextCommand::Nomad(command.in_region(&self.cluster.region())),
            Some(other) => other,
            None => NextCommand::History(vec![in_history]),
        });
        // Only a symptom of its allocations is judged by the harm to the job.
        let job = if self.is_about_allocations { self.job } else { None };
        if reason.is_none() && self.check.info().role != CheckRole::LastResort {
            *reason = clues.error.as_ref().map(|error| error.pattern.clone());
        }
        let never_worked = self.check.info().is_about_work()
            && self.cluster.state.known(|| self.job.is_some_and(has_never_worked)) == Some(true);
        // A job that has never worked may ask for something that never existed.
        clues.external = details
            .error_kind
            .filter(|kind| kind.reason == FailureReason::Unreachable || !never_worked)
            .and_then(ErrorKind::system);
        let is_outside_fault = details.error_kind.is_some_and(ErrorKind::is_outside_fault);
        // A parent keeps trying with each run.
        details.given_up = match (self.job, &cause_query) {
            (Some(job), _) if !is_outside_fault || job.row.is_parent() => None,
            (_, CauseQuery::Job(job, JobCauseQuery::TaskFailure(failing))) => job.last_attempt_like(*failing),
            (Some(_), _) => Some(*since),
            (None, _) => None,
        };
        let storage = self.cluster.state.as_far_as_known(|| job.and_then(CheckedJob::storage_fault));
        let storage = storage.filter(|fault| fault.is_lasting);
        if let Some(StorageFault { table, key, .. }) = &storage {
            let kind = CheckTarget::Row(*table, key.clone()).kind();
            let name = if kind == ProblemObject::Plugin { key.id.to_string() } else { job_name(key) };
            clues.needs.get_or_insert(NeededObject { kind, name });
        }
        let harm = match job {
            Some(job) => MeasuredHarm { has_broken_storage: storage.is_some(), ..MeasuredHarm::of(job, never_worked) },
            None => MeasuredHarm { has_never_worked: never_worked, ..MeasuredHarm::default() },
        };
        let description = Description {
            object,
            object_kind,
            subject,
            finding,
            severity: severity(effect, &harm, self.cluster),
            is_fault: effect.is_fault(),
            is_down: job.is_some_and(|job| job.is_down() || job.open.is_looking_back),
            never_worked,
            explanation: Arc::default(),
        };
        (description, cause_query)
    }
}

impl CheckTarget {
    pub fn kind(&self) -> ProblemObject {
        match self {
            CheckTarget::Scheduler => ProblemObject::Scheduler,
            CheckTarget::Node(_) => ProblemObject::Node,
            CheckTarget::Job(_) => ProblemObject::Job,
            CheckTarget::Row(TableName::ServiceRegistrations, _) => ProblemObject::Service,
            CheckTarget::Row(TableName::Variables, _) => ProblemObject::Variable,
            CheckTarget::Row(TableName::CsiPlugins, _) => ProblemObject::Plugin,
            CheckTarget::Row(..) => ProblemObject::Volume,
            CheckTarget::Token(_) => ProblemObject::Token,
            CheckTarget::Servers | CheckTarget::ServerFiles => ProblemObject::Servers,
        }
    }
}
