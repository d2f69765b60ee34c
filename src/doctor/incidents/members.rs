//! Prepares problems for the grouping: which cause each has, and whether that cause explains it.

use std::collections::BTreeMap;
use std::sync::Arc;

use foldhash::{HashMap, HashSet};

use super::operations::KnownOperations;
use crate::cluster::acts::operations::Operation;
use crate::cluster::health::thresholds::REPORT_DELAY;
use crate::doctor::causes::cause::ProblemCause;
use crate::doctor::checks::{CheckFamily, CheckId, CheckRank, Silence};
use crate::doctor::cluster::acts::{ActChange, CauseIdentity, ChangedObject};
use crate::doctor::problems::facts::StageFacts;
use crate::doctor::problems::problem::Problem;
use crate::doctor::problems::record::ProblemRecord;
use crate::doctor::types::places::Place;
use crate::doctor::types::shared_error::{ErrorSignature, SharedError};
use crate::doctor::types::terms::ProblemObject;
use crate::types::Index;

/// A problem without a cause is compared with at most this many of the latest proven causes of its error.
const MAX_CANDIDATES: usize = 64;

/// Stands for one act or one operation among the problems of a report.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub(super) struct CauseKey(usize);

/// A problem, with what the grouping asks about it again and again.
pub(super) struct IncidentMember<'p> {
    pub problem: &'p ProblemRecord,
    /// The rendered form of `problem`, for the words of an incident.
    pub rendered: &'p Problem,
    /// The position in the list of all problems.
    pub position: usize,
    /// `None` for a wrong count, and for a check of a later release.
    pub check: Option<CheckId>,
    pub rank: CheckRank,
    /// The cause with which the problem began.
    pub origin: Option<&'p ProblemCause>,
    /// The key of `origin`.
    pub cause: Option<CauseKey>,
    /// The operation that the problem's own cause is part of, with the largest size that any problem has for it.
    pub operation: Option<&'p Arc<Operation>>,
    /// The cause that settles which incident the problem belongs to. See [`of`].
    pub explanation: Option<CauseKey>,
}

/// A proven cause explains its own problem. It also explains a problem that lacks such proof, in two cases:
///
/// - That problem has the same cause as a suspect, and the same error. One of 30 updated jobs may have had no old
///   allocation that kept working beside the new one, but it fails as the other 29 do.
/// - That problem began to have the same error while an act outside the jobs had that effect, and it has no suspect or
///   lacks the same resource. If a burst of runs has filled a pool, it has filled it for every job.
pub(super) fn of<'p>(problems: &'p [Problem]) -> Vec<IncidentMember<'p>> {
    let operations = KnownOperations::of(problems);
    // An older ledger knows only the entry of a cause. After an upgrade, other problems know the same act in full.
    let causes = problems.iter().filter_map(|problem| problem.cause.as_ref());
    let acts: HashMap<_, _> = causes.filter(|cause| cause.act.is_some()).map(|cause| (cause.index, cause)).collect();
    let in_full = |cause: &'p ProblemCause| match acts.get(&cause.index) {
        Some(with_act) if cause.act.is_none() => *with_act,
        _ => cause,
    };
    let mut keys = HashMap::default();
    let mut members = Vec::with_capacity(problems.len());
    for (position, rendered) in problems.iter().enumerate() {
        let problem = &rendered.record;
        let origin = origin_of(problem);
        let full_origin = origin.map(in_full);
        let operation = full_origin.and_then(|cause| operations.with_act(cause));
        let identity = match operation {
            Some(operation) => Some(CauseIdentity::Operation(operation.id())),
            None => full_origin.map(ProblemCause::identity),
        };
        let next_key = CauseKey(keys.len());
        let cause = identity.map(|identity| *keys.entry(identity).or_insert(next_key));
        let explanation = if origin.is_some_and(is_conclusive) { cause } else { None };
        let check = problem.check.id();
        members.push(IncidentMember {
            problem,
            rendered,
            position,
            check,
            rank: rank(problem, check),
            origin,
            cause,
            operation,
            explanation,
        });
    }
    let proven = proven_causes(&members);
    for member in members.iter_mut().filter(|member| member.explanation.is_none() && !member.problem.never_worked) {
        let Some(error) = member.error() else { continue };
        let Some(causes) = proven.get(&error.signature()) else { continue };
        member.explanation = match member.cause {
            Some(suspect) if causes.all.contains(&suspect) => Some(suspect),
            Some(_) if !error.is_shortage => None,
            _ => causes.only_one_at(member.problem.since.index),
        };
    }
    members
}

/// Returns the cause of the leading symptom, unless that came after the problem had begun. An incident never begins
/// before its cause, so such a problem stays with whatever caused its first symptom.
fn origin_of(problem: &ProblemRecord) -> Option<&ProblemCause> {
    let leading = problem.cause.as_ref()?;
    let first = problem.stage_facts().min_by_key(|stage| stage.since.index).map_or(Some(leading), StageFacts::cause);
    [leading].into_iter().chain(first).find(|cause| {
        let start = cause.operation.as_ref().map_or(cause.at(), |operation| operation.first);
        // A node shows its fault only some time after the effects.
        let is_report = cause.act.as_ref().is_some_and(|act| {
            matches!(
                act.change,
                ActChange::MissedHeartbeat { .. } | ActChange::MarkedDown | ActChange::Reregistered { .. }
            )
        });
        let is_late_report = is_report
            && first.is_some_and(|first| first.index == cause.index)
            && start.is_within(REPORT_DELAY, problem.since);
        start.time.is_none() || problem.since.time.is_none() || !start.is_after(problem.since) || is_late_report
    })
}

/// An outage keeps the rank of its fault when a failed deployment becomes its leading symptom.
fn rank(problem: &ProblemRecord, check: Option<CheckId>) -> CheckRank {
    let stages = problem.stage_facts();
    let of_check = check.map_or(CheckRank::Fault, |check| check.info().rank);
    stages.map(|stage| stage.symptom.check().info().rank).fold(of_check, CheckRank::min)
}

/// Returns true if the cause settles the incident. An older ledger does not say whether a cause is proven. Its causes
/// were as good as proof, apart from the submission of a job.
fn is_conclusive(cause: &ProblemCause) -> bool {
    cause.is_proven() || (cause.act.is_none() && cause.version.is_none())
}

/// The proven causes of one error.
#[derive(Default)]
struct ProvenCauses {
    all: HashSet<CauseKey>,
    /// The causes that can give the error to other jobs too, by their first entry, each with the last entry at which a
    /// job had the error. Such an act is outside the jobs, and the error says more than an exit code.
    far_reaching: BTreeMap<(Index, CauseKey), Index>,
}

fn proven_causes<'p>(members: &[IncidentMember<'p>]) -> HashMap<ErrorSignature<'p>, ProvenCauses> {
    let mut by_error = HashMap::<_, ProvenCauses>::default();
    for member in members.iter().filter(|member| member.is_job()) {
        let proven = member.origin.filter(|cause| cause.is_proven());
        let (Some(error), Some(key), Some(cause)) = (member.error(), member.cause, proven) else { continue };
        let causes = by_error.entry(error.signature()).or_default();
        causes.all.insert(key);
        if (error.is_distinctive || error.is_shortage) && cause.version.is_none() {
            let start = member.operation.map_or(cause.index, |operation| operation.first.index);
            let end = causes.far_reaching.entry((start, key)).or_default();
            *end = member.end().max(*end);
        }
    }
    by_error
}

impl ProvenCauses {
    /// Returns the far-reaching cause that was in effect at an entry, if there was exactly one.
    fn only_one_at(&self, entry: Index) -> Option<CauseKey> {
        let latest = self.far_reaching.range(..=(entry, CauseKey(usize::MAX))).rev().take(MAX_CANDIDATES);
        let mut in_effect = latest.filter(|(_, end)| entry <= **end).map(|((_, key), _)| *key);
        let first = in_effect.next()?;
        in_effect.next().is_none().then_some(first)
    }
}

impl<'p> IncidentMember<'p> {
    pub fn is_job(&self) -> bool {
        self.problem.object_kind == ProblemObject::Job
    }

    pub fn is_node(&self) -> bool {
        self.problem.object_kind == ProblemObject::Node
    }

    /// Returns true if the problem is that a node sends no heartbeats, once or again and again.
    pub fn is_silence(&self) -> bool {
        self.is_down() || self.is_flapping()
    }

    /// Returns true if the problem is that a node is down.
    pub fn is_down(&self) -> bool {
        self.is_of(CheckFamily::Heartbeats(Silence::Lasting))
    }

    pub fn is_flapping(&self) -> bool {
        self.is_of(CheckFamily::Heartbeats(Silence::Repeated))
    }

    pub fn is_of(&self, family: CheckFamily) -> bool {
        self.problem.check.is_of(family)
    }

    pub fn error(&self) -> Option<&'p SharedError> {
        self.problem.links.clues.error.as_ref()
    }

    pub fn place(&self) -> Option<&'p Place> {
        self.problem.links.clues.place.as_ref()
    }

    /// Returns the cause that settles the incident, or else the suspect.
    pub fn likely_cause(&self) -> Option<CauseKey> {
        self.explanation.or(self.cause)
    }

    /// Returns true if the cause is a new version of a job.
    pub fn has_submission(&self) -> bool {
        self.problem.cause.as_ref().is_some_and(|cause| cause.version.is_some())
    }

    /// Returns true if the problem has a better explanation than its similarity to others: a job that it needs is down,
    /// or it only exits with 1 after an act on a job or a variable.
    pub fn has_better_explanation(&self) -> bool {
        let Some(cause) = self.origin else { return false };
        let is_about_job_or_variable = cause
            .act
            .as_ref()
            .is_some_and(|act| matches!(act.object, ChangedObject::Job(_) | ChangedObject::Variable(_)));
        cause.is_outage_of_provider() || (is_about_job_or_variable && self.problem.has_only_generic_exits())
    }

    /// Returns the IDs of the nodes that have had the problem. Only the place of a job lists its earlier nodes too, and
    /// not in an older ledger.
    pub fn nodes(&self) -> &'p [String] {
        self.place().map(|place| &place.nodes).filter(|nodes| !nodes.is_empty()).unwrap_or(&self.problem.evidence.nodes)
    }

    /// Returns the stage in which a task first failed. An outage can begin earlier, and go on later, with other
    /// symptoms.
    pub fn first_failure(&self) -> Option<&'p StageFacts> {
        self.problem.stage_facts().filter(|stage| stage.symptom.scope().is_some()).min_by_key(|stage| stage.since.index)
    }

    /// Returns the last entry of the problem. While the problem is open, that is beyond any entry.
    pub fn end(&self) -> Index {
        self.problem.until.map_or(Index(u64::MAX), |until| until.index)
    }

    pub fn overlaps(&self, other: &IncidentMember<'_>) -> bool {
        self.problem.since.index <= other.end() && other.problem.since.index <= self.end()
    }
}
