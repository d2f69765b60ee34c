//! What a check answers.

use serde::{Deserialize, Serialize};

use super::commands::{NextCommand, NomadCommand};
use super::places::Place;
use super::shared_error::SharedError;
use super::terms::{NeededObject, ProblemEvidence, ProblemObject, ProblemSeverity};
use crate::acts::short;
use crate::doctor::causes::cause::ProblemCause;
use crate::doctor::checks::Symptom;
use crate::doctor::cluster::errors::ExternalError;
use crate::fsm::id::Id;
use crate::fsm::row::{Alloc, Deployment};
use crate::health::Mark;
use crate::types::JobKey;

/// The `object` of the scheduler's problems.
pub(crate) const SCHEDULER: &str = "scheduler";

/// A check found its symptom. Gathering the facts takes longer, so that waits until somebody needs them.
pub(crate) type LazyDiagnosis<'e> = Box<dyn FnOnce() -> Diagnosis<'e> + 'e>;

pub(crate) fn found<'e>(describe: impl FnOnce() -> Diagnosis<'e> + 'e) -> Option<LazyDiagnosis<'e>> {
    Some(Box::new(describe))
}

/// What a cause explains. Another reason needs another cause, and so does a failure that spreads to an older version.
#[derive(Clone, Default, Serialize, Deserialize)]
pub(crate) struct CauseScope {
    /// The error or the obstacle; `None` if the evidence does not have it, or no longer does.
    pub reason: Option<String>,
    /// The oldest version of the job that has the failure.
    pub oldest_version: Option<u64>,
}

impl CauseScope {
    pub fn has_other_reason(&self, earlier: &CauseScope) -> bool {
        self.reason.is_some() && earlier.reason.is_some() && self.reason != earlier.reason
    }

    pub fn has_older_version(&self, earlier: &CauseScope) -> bool {
        self.oldest_version.zip(earlier.oldest_version).is_some_and(|(now, before)| now < before)
    }
}

/// `since` and `cause` count only when the symptom is new.
pub(crate) struct Diagnosis<'e> {
    pub severity: ProblemSeverity,
    pub since: Mark,
    pub symptom: Symptom,
    /// The last event of a series. A problem that ends because no further event comes has ended with this one.
    pub last_seen: Option<Mark>,
    /// The cause is looked for again when this changes. By default, it has only the error.
    pub cause_scope: CauseScope,
    pub external: Option<ExternalError>,
    /// Grows as the problem gets worse. One that has ended keeps the words of its worst moment.
    pub extent: usize,
    pub cause: Box<dyn FnOnce() -> Option<ProblemCause> + 'e>,
    /// `None` for the history of the object.
    pub next: Option<NextCommand>,
    pub evidence: ProblemEvidence,
    pub error: Option<SharedError>,
    pub place: Option<Place>,
    pub needs: Option<NeededObject>,
    /// How many allocations run is worth saying even if all do.
    pub wants_counts: bool,
}

impl<'e> Diagnosis<'e> {
    pub fn error(since: Mark, symptom: impl Into<Symptom>) -> Self {
        let (next, evidence) = Default::default();
        Diagnosis {
            severity: ProblemSeverity::Error,
            since,
            symptom: symptom.into(),
            last_seen: None,
            cause_scope: CauseScope::default(),
            external: None,
            extent: 0,
            cause: Box::new(|| None),
            next,
            evidence,
            error: None,
            place: None,
            needs: None,
            wants_counts: false,
        }
    }

    pub fn warning(since: Mark, symptom: impl Into<Symptom>) -> Self {
        Diagnosis::error(since, symptom).warning_if(true)
    }

    pub fn warning_if(self, is_mild: bool) -> Self {
        Diagnosis { severity: if is_mild { ProblemSeverity::Warning } else { self.severity }, ..self }
    }

    pub fn extent(self, extent: usize) -> Self {
        Diagnosis { extent, ..self }
    }

    pub fn last_seen(self, at: Mark) -> Self {
        Diagnosis { last_seen: Some(at), ..self }
    }

    pub fn with_counts(self) -> Self {
        Diagnosis { wants_counts: true, ..self }
    }

    pub fn with_error(self, error: impl Into<Option<SharedError>>) -> Self {
        Diagnosis { error: error.into(), ..self }
    }

    /// Says what the cause explains, for a symptom that has no error which does.
    pub fn for_reason(mut self, reason: String) -> Self {
        self.cause_scope.reason = Some(reason);
        self
    }

    /// Notes whether the client's message names a system outside Nomad.
    pub fn with_message(self, message: Option<&str>) -> Self {
        Diagnosis { external: message.and_then(ExternalError::of), ..self }
    }

    pub fn at(self, place: impl Into<Option<Place>>) -> Self {
        Diagnosis { place: place.into(), ..self }
    }

    /// Names a broken object that this one needs, unless an earlier call has.
    pub fn needing(self, kind: ProblemObject, name: Option<String>) -> Self {
        Diagnosis { needs: self.needs.or(name.map(|name| NeededObject { kind, name })), ..self }
    }

    /// Names the scheduler as needed if the job waits for it.
    pub fn needing_scheduler(self, is_waiting: bool) -> Self {
        self.needing(ProblemObject::Scheduler, is_waiting.then(|| SCHEDULER.to_owned()))
    }

    pub fn because(self, cause: impl FnOnce() -> Option<ProblemCause> + 'e) -> Self {
        Diagnosis { cause: Box::new(cause), ..self }
    }

    pub fn next(self, command: NextCommand) -> Self {
        Diagnosis { next: Some(command), ..self }
    }

    pub fn next_why(self, id: &Id) -> Self {
        self.next(NextCommand::Why(short(id)))
    }

    /// `command` is a subcommand of `nomad` that changes nothing. Those that do are in `advice/`.
    pub fn next_nomad(self, command: &str, namespace: &str, operand: &str) -> Self {
        self.next(NextCommand::Nomad(NomadCommand::new(command).in_namespace(namespace).with(operand)))
    }

    pub fn in_allocs<'a>(mut self, allocs: impl IntoIterator<Item = &'a Alloc>) -> Self {
        for alloc in allocs {
            self.evidence.allocations.push(alloc.id.to_string());
            self.evidence.nodes.push(alloc.node_id.to_string());
        }
        self
    }

    pub fn in_eval(mut self, id: &Id) -> Self {
        self.evidence.evaluations.push(id.to_string());
        self
    }

    pub fn in_deployment(mut self, deployment: &Deployment) -> Self {
        self.evidence.deployments.push(deployment.id.to_string());
        self
    }

    pub fn in_child(mut self, child: &JobKey) -> Self {
        self.evidence.jobs.push(child.id.to_string());
        self
    }
}
