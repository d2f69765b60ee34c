//! What a check returns when it has found its symptom. A check builds a [`Diagnosis`] with the methods in this file.

use std::rc::Rc;

use super::finding::CheckFinding;
use crate::cluster::acts::short;
use crate::cluster::health::Mark;
use crate::cluster::health::runs::RunEnd;
use crate::doctor::checks::Symptom;
use crate::doctor::cluster::acts::KnownAct;
use crate::doctor::cluster::errors::ClientError;
use crate::doctor::cluster::job::CheckedJob;
use crate::doctor::settings::DecidingSetting;
use crate::doctor::types::cause_query::{CauseQuery, JobCauseQuery};
use crate::doctor::types::commands::{NextCommand, NomadCommand};
use crate::doctor::types::effect::SymptomEffect;
use crate::doctor::types::places::Place;
use crate::doctor::types::shared_error::SharedError;
use crate::doctor::types::terms::{NeededObject, ProblemObject};
use crate::fsm::id::Id;
use crate::fsm::row::{Alloc, Deployment};
use crate::types::JobKey;

/// The `object` of the scheduler's problems.
pub(crate) const SCHEDULER: &str = "scheduler";

/// The `object` of the problems in the files beside the log.
pub(crate) const SERVER: &str = "server";

/// A check found its symptom. Gathering the facts takes longer, so that waits until somebody needs them.
pub(crate) type LazyDiagnosis<'e> = Box<dyn FnOnce() -> Diagnosis<'e> + 'e>;

/// Returns the answer of a check whose object has the symptom. `describe` runs only if the facts are needed.
pub(crate) fn found<'e>(describe: impl FnOnce() -> Diagnosis<'e> + 'e) -> Option<LazyDiagnosis<'e>> {
    Some(Box::new(describe))
}

/// A finding, with what its severity and its cause are worked out from.
pub(crate) struct Diagnosis<'e> {
    pub finding: CheckFinding,
    pub effect: SymptomEffect,
    pub cause_query: CauseQuery<'e>,
}

impl<'e> Diagnosis<'e> {
    pub fn new(since: Mark, symptom: impl Into<Symptom>) -> Self {
        let finding = CheckFinding::new(since, symptom.into());
        Diagnosis { finding, effect: SymptomEffect::Nothing, cause_query: CauseQuery::Nothing }
    }

    /// Says what the symptom does. Its severity follows from that.
    pub fn effect(self, effect: SymptomEffect) -> Self {
        Diagnosis { effect, ..self }
    }

    pub fn effect_if(self, applies: bool, effect: SymptomEffect) -> Self {
        if applies { self.effect(effect) } else { self }
    }

    /// Says how bad the symptom is. A problem that has ended keeps the words of its largest magnitude.
    pub fn magnitude(mut self, magnitude: usize) -> Self {
        self.finding.magnitude = magnitude;
        self
    }

    /// Dates the last event of a series. The problem ends there if no further event comes.
    pub fn last_seen(mut self, at: Mark) -> Self {
        self.finding.last_seen = Some(at);
        self
    }

    /// Makes the problem say how many allocations run, even if all of them do.
    pub fn with_counts(mut self) -> Self {
        self.finding.wants_counts = true;
        self
    }

    /// Gives the error by which the problem is compared with those of other objects.
    pub fn with_error(mut self, error: impl Into<Option<SharedError>>) -> Self {
        self.finding.clues.error = error.into();
        self
    }

    /// Says what the cause explains, for a symptom that has no error which does.
    pub fn for_reason(mut self, reason: String) -> Self {
        self.finding.reason = Some(reason);
        self
    }

    /// Notes what kind of error a client has reported, such as a refused login to a registry.
    pub fn with_client_error(mut self, error: Option<Rc<ClientError>>) -> Self {
        self.finding.details.error_kind = error.map(|error| error.kind);
        self
    }

    /// Names the setting that explains what Nomad does about the symptom.
    pub fn decided_by(mut self, setting: Option<DecidingSetting>) -> Self {
        self.finding.details.setting = setting;
        self
    }

    /// Says on which nodes the symptom is.
    pub fn at(mut self, place: impl Into<Option<Place>>) -> Self {
        self.finding.clues.place = place.into();
        self
    }

    /// Names a broken object that this one needs, unless an earlier call has.
    pub fn needing(mut self, kind: ProblemObject, name: Option<String>) -> Self {
        self.finding.clues.needs = self.finding.clues.needs.or(name.map(|name| NeededObject { kind, name }));
        self
    }

    /// Names the scheduler as needed if the job waits for it.
    pub fn needing_scheduler(self, is_waiting: bool) -> Self {
        self.needing(ProblemObject::Scheduler, is_waiting.then(|| SCHEDULER.to_owned()))
    }

    /// Says that the symptom is the state which this act has set.
    pub fn set_by(self, act: impl FnOnce() -> Option<KnownAct> + 'e) -> Self {
        Diagnosis { cause_query: CauseQuery::Act(Box::new(act)), ..self }
    }

    /// Says what the search for a cause has to explain.
    pub fn about(self, job: &'e CheckedJob<'e>, cause_query: impl Into<Option<JobCauseQuery<'e>>>) -> Self {
        let cause_query = match cause_query.into() {
            Some(query) => CauseQuery::Job(job, query),
            None => CauseQuery::Nothing,
        };
        Diagnosis { cause_query, ..self }
    }

    /// Suggests a command that shows more. Without one, the problem suggests the history of its object.
    pub fn next(mut self, command: NextCommand) -> Self {
        self.finding.clues.next = Some(command);
        self
    }

    pub fn next_why(self, id: &Id) -> Self {
        self.next(NextCommand::Why(short(id)))
    }

    /// Suggests a subcommand of `nomad`, which must change nothing. Commands that repair belong in `advice/`.
    pub fn next_nomad(self, command: &str, namespace: &str, operand: &str) -> Self {
        self.next(NextCommand::Nomad(NomadCommand::new(command).in_namespace(namespace).with(operand)))
    }

    /// Cites the allocation that decided a run, unless only the job's summary shows its end.
    pub fn in_alloc_of(mut self, end: &RunEnd) -> Self {
        if !end.alloc.is_empty() {
            self.finding.evidence.allocations.push(end.alloc.to_string());
        }
        self
    }

    /// Cites these allocations and their nodes as evidence.
    pub fn in_allocs<'a>(mut self, allocs: impl IntoIterator<Item = &'a Alloc>) -> Self {
        for alloc in allocs {
            self.finding.evidence.allocations.push(alloc.id.to_string());
            self.finding.evidence.nodes.push(alloc.node_id.to_string());
        }
        self
    }

    pub fn in_eval(mut self, id: &Id) -> Self {
        self.finding.evidence.evaluations.push(id.to_string());
        self
    }

    pub fn in_deployment(mut self, deployment: &Deployment) -> Self {
        self.finding.evidence.deployments.push(deployment.id.to_string());
        self
    }

    pub fn in_child(mut self, child: &JobKey) -> Self {
        self.finding.evidence.jobs.push(child.id.to_string());
        self
    }
}
