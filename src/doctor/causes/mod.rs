//! Links a symptom to an act through a relation in the evidence, and says whether that proves the act or only makes it
//! a suspect.
//!
//! - `tasks.rs` explains a task that fails or waits, with `updates.rs`, `hosts.rs`, `variables.rs` and `services.rs`.
//! - `placement.rs` explains a group that does not fit, with `capacity/`, `ports.rs`, `nodes.rs` and `storage.rs`.
//! - `review.rs` withdraws a cause afterwards if the problems of other jobs show that it is innocent.

mod capacity;
pub mod cause;
pub mod deployments;
mod hosts;
pub mod nodes;
pub mod placement;
mod ports;
pub mod services;
pub mod storage;
pub mod tasks;
pub mod updates;
pub mod variables;
pub mod versions;
mod words;

use std::sync::Arc;

use crate::acts::senders::Sender;
use crate::doctor::cluster::tracker::scheduler::SwitchedOn;
use crate::doctor::cluster::view::ClusterView;
use crate::health::Mark;
use crate::health::acts::ActTarget;
use crate::types::JobKey;
use cause::{ActChange, CauseAct, CauseBasis, ChangedObject, ProblemCause};

impl ClusterView<'_> {
    /// Returns an act as a proven cause. `by` is `None` if nobody is known to have done it.
    pub(super) fn act(&self, at: Mark, by: Option<&Sender>, object: ChangedObject, change: ActChange) -> ProblemCause {
        let (act, name) = (CauseAct { object, change }, by.map(Sender::to_string));
        let label = by.zip(name.as_ref()).map(|(by, name)| self.senders.namesakes.distinct(name, by.accessor()));
        let text = act.words(label.as_deref());
        ProblemCause {
            by: name.clone(),
            accessor: by.map(Sender::accessor).filter(|accessor| !accessor.is_empty()).map(str::to_owned),
            act: Some(Arc::new(act)),
            operation: self.tracker.operations.of(at.index).cloned().map(Arc::new),
            ..ProblemCause::of_text(at, text, CauseBasis::Proven)
        }
    }

    /// Returns something that happened without a request as a proven cause.
    pub(super) fn event(&self, at: Mark, object: ChangedObject, change: ActChange) -> ProblemCause {
        self.act(at, None, object, change)
    }

    /// The act that deleted `target`, if the log has it.
    pub(super) fn deletion(&self, target: &ActTarget, object: ChangedObject) -> Option<ProblemCause> {
        self.health.acts.deletion(target).map(|act| self.act(act.at, act.by.as_ref(), object, ActChange::Deleted))
    }

    /// The act that purged or stopped a job, if it is not running for one of these reasons.
    pub(super) fn job_removal(&self, key: &JobKey) -> Option<ProblemCause> {
        let (target, object) = (ActTarget::Job(key.clone()), ChangedObject::Job(key.clone()));
        let Some(job) = self.state.job(key) else { return self.deletion(&target, object) };
        let stored = Mark::at(job.job_modify_index, self.health.job(key).submitted.nanos().unwrap_or(0));
        let act = self.health.acts.at(&target, job.job_modify_index);
        let (at, by) = act.map_or((stored, None), |act| (act.at, act.by.as_ref()));
        job.stop.then(|| self.act(at, by, object, ActChange::Stopped))
    }

    /// `setting` is the name of the switch in the scheduler's configuration.
    pub(super) fn switch(&self, switch: &SwitchedOn, setting: &str) -> ProblemCause {
        let change = ActChange::SwitchedOn { setting: setting.to_owned(), is_exact: !switch.at.or_earlier };
        self.act(switch.at, switch.by.as_ref(), ChangedObject::SchedulerConfig, change).proven_if(!switch.at.or_earlier)
    }
}
