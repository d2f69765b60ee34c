//! Notes where a replay has met the submissions of jobs, so that a redactor can learn their variables afterwards.
//!
//! The state drops a submission when its job is purged, or after six newer ones. Old allocations still carry the values.

use std::collections::HashSet;

use foldhash::fast::FixedState;

use super::{Rebased, Replay, Replayed, Subscriber};
use crate::entry::message::Message;
use crate::entry::redact::CredentialVariables;
use crate::fsm::row::{Origin, Source};
use crate::fsm::state::State;
use crate::rows::LogBodies;
use crate::rows::variables::{may_have_variables, submissions_in};
use crate::types::Index;

/// The origins of the submissions that a replay has seen. A command that prints no rows never decodes them.
#[derive(Clone, Debug)]
pub(super) struct SubmissionTrail {
    origins: HashSet<Origin, FixedState>,
    /// The trail has seen every entry after the base, up to and including this one.
    complete_to: Index,
}

impl SubmissionTrail {
    pub fn at_base(state: &State, index: Index) -> Self {
        SubmissionTrail { origins: submissions_in(state).collect(), complete_to: index }
    }
}

impl Subscriber for SubmissionTrail {
    fn entry(&mut self, entry: Replayed<'_>) {
        let index = entry.record.index;
        if index != self.complete_to.next() {
            return;
        }
        self.complete_to = index;
        if let Some(Ok(Message::JobRegister(register))) = entry.message
            && let Some(offset) = register.submission.0
            && may_have_variables(entry.record.data)
        {
            self.origins.insert(Origin { source: Source::Entry(index), offset });
        }
    }

    fn rebase(&mut self, rebased: Rebased<'_>) {
        self.origins.extend(submissions_in(rebased.state));
    }
}

impl CredentialVariables {
    /// Learns from the snapshots that a replay has used, and from all entries up to the one that it has reached.
    pub fn learn_replay(&mut self, replay: &Replay) {
        let trail = &replay.submissions;
        let log = &*replay.evidence.log;
        self.learn_submissions(trail.origins.iter().copied(), &LogBodies::of(&replay.evidence));
        self.learn_log(log, Index(1)..=replay.base.index());
        self.learn_log(log, trail.complete_to.next()..=replay.reached.index);
    }
}
