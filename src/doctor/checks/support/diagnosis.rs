//! What a check answers.

use std::rc::Rc;

use super::commands::{NextCommand, NomadCommand};
use super::effect::SymptomEffect;
use super::inquiry::{Inquiry, JobInquiry};
use super::places::Place;
use super::shared_error::SharedError;
use super::terms::{NeededObject, ProblemEvidence, ProblemObject};
use crate::acts::short;
use crate::doctor::checks::Symptom;
use crate::doctor::cluster::acts::KnownAct;
use crate::doctor::cluster::errors::{ClientError, ErrorKind};
use crate::doctor::cluster::job::CheckedJob;
use crate::doctor::settings::DecidingSetting;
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

/// `since` counts only when the symptom is new.
pub(crate) struct Diagnosis<'e> {
    pub effect: SymptomEffect,
    pub since: Mark,
    pub symptom: Symptom,
    /// The last event of a series. A problem that ends because no further event comes has ended with this one.
    pub last_seen: Option<Mark>,
    /// The error or the obstacle. The cause is looked for again when this changes. By default, it is that of `error`.
    pub reason: Option<String>,
    pub error_kind: Option<ErrorKind>,
    /// Grows as the problem gets worse. One that has ended keeps the words of its worst moment.
    pub extent: usize,
    pub inquiry: Inquiry<'e>,
    /// `None` for the history of the object.
    pub next: Option<NextCommand>,
    pub evidence: ProblemEvidence,
    pub error: Option<SharedError>,
    pub place: Option<Place>,
    pub needs: Option<NeededObject>,
    pub setting: Option<DecidingSetting>,
    /// How many allocations run is worth saying even if all do.
    pub wants_counts: bool,
}

impl<'e> Diagnosis<'e> {
    pub fn new(since: Mark, symptom: impl Into<Symptom>) -> Self {
        let (next, evidence) = Default::default();
        Diagnosis {
            effect: SymptomEffect::Nothing,
            since,
            symptom: symptom.into(),
            last_seen: None,
            reason: None,
            error_kind: None,
            extent: 0,
            inquiry: Inquiry::Nothing,
            next,
            evidence,
            error: None,
            place: None,
            needs: None,
            setting: None,
            wants_counts: false,
        }
    }

    pub fn effect(self, effect: SymptomEffect) -> Self {
        Diagnosis { effect, ..self }
    }

    pub fn effect_if(self, applies: bool, effect: SymptomEffect) -> Self {
        if applies { self.effect(effect) } else { self }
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
        self.reason = Some(reason);
        self
    }

    pub fn with_client_error(self, error: Option<Rc<ClientError>>) -> Self {
        Diagnosis { error_kind: error.map(|error| error.kind), ..self }
    }

    /// Names the setting that explains what Nomad does about the symptom.
    pub fn decided_by(self, setting: Option<DecidingSetting>) -> Self {
        Diagnosis { setting, ..self }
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

    /// Says that the symptom is the state which this act has set.
    pub fn set_by(self, act: impl FnOnce() -> Option<KnownAct> + 'e) -> Self {
        Diagnosis { inquiry: Inquiry::Act(Box::new(act)), ..self }
    }

    /// Says what the search for a cause has to explain.
    pub fn about(self, job: &'e CheckedJob<'e>, inquiry: impl Into<Option<JobInquiry<'e>>>) -> Self {
        Diagnosis { inquiry: inquiry.into().map_or(Inquiry::Nothing, |inquiry| Inquiry::Job(job, inquiry)), ..self }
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
