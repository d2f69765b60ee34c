//! Links a problem to an act through a relation in the evidence: a version of its job, a variable or a service
//! that it reads, its node, its volume.

pub mod nodes;
pub mod placement;
pub mod services;
pub mod storage;
pub mod tasks;
pub mod versions;

use super::tracker::scheduler::SwitchedOn;
use super::view::ClusterView;
use super::{Mark, ProblemCause};
use crate::acts::job_name;
use crate::acts::senders::Sender;
use crate::health::acts::ActTarget;
use crate::types::JobKey;

/// An act in words that work with and without a sender.
pub(super) struct ActWords<'d> {
    /// A regular verb in the past tense: `deleted`.
    pub verb: &'d str,
    pub object: &'d str,
    /// What follows both, with its separator.
    pub rest: &'d str,
}

impl ProblemCause {
    /// Something that nobody is known to have done.
    pub(super) fn event(at: Mark, text: impl Into<String>) -> Self {
        ProblemCause {
            index: at.index,
            time: at.time,
            by: None,
            accessor: None,
            text: text.into(),
            version: None,
            through: None,
        }
    }
}

impl ClusterView<'_> {
    pub(super) fn act(
        &self,
        at: Mark,
        by: Option<&Sender>,
        ActWords { verb, object, rest }: ActWords<'_>,
    ) -> ProblemCause {
        let Some(by) = by else { return ProblemCause::event(at, format!("{object} was {verb}{rest}")) };
        let (name, accessor) = (by.to_string(), by.accessor());
        let text = format!("{} {verb} {object}{rest}", self.senders.namesakes.distinct(&name, accessor));
        let accessor = Some(accessor.to_owned()).filter(|accessor| !accessor.is_empty());
        ProblemCause { by: Some(name), accessor, ..ProblemCause::event(at, text) }
    }

    /// The act that deleted `target`, if the log has it.
    pub(super) fn deletion(&self, target: &ActTarget, words: ActWords<'_>) -> Option<ProblemCause> {
        self.health.acts.deletion(target).map(|act| self.act(act.at, act.by.as_ref(), words))
    }

    /// The act that purged or stopped a job, if it is not running for one of these reasons.
    pub(super) fn job_removal(&self, key: &JobKey) -> Option<ProblemCause> {
        let (target, object) = (ActTarget::Job(key.clone()), &job_name(key));
        let Some(job) = self.state.job(key) else {
            return self.deletion(&target, ActWords { verb: "purged", object, rest: "" });
        };
        let words = ActWords { verb: "stopped", object, rest: "" };
        match self.health.acts.at(&target, job.job_modify_index) {
            _ if !job.stop => None,
            Some(act) => Some(self.act(act.at, act.by.as_ref(), words)),
            None => Some(self.act(
                Mark::at(job.job_modify_index, self.health.job(key).submitted.nanos().unwrap_or(0)),
                None,
                words,
            )),
        }
    }

    /// `setting` is the name of the switch in the scheduler's configuration.
    pub(super) fn switch(&self, switch: &SwitchedOn, setting: &str) -> ProblemCause {
        let words = match switch.at.or_earlier {
            true => {
                ActWords { verb: "saved", object: "the scheduler configuration", rest: &format!(" with {setting} on") }
            }
            false => ActWords { verb: "turned on", object: setting, rest: " in the scheduler configuration" },
        };
        self.act(switch.at, switch.by.as_ref(), words)
    }
}
