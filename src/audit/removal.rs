//! Explains the counts of a parent that was removed while it had children, and then registered again.
//!
//! A purge removes a parent at once. Garbage collection removes a stopped parent, even if its children still run.

use super::cause::{self, Suspect};
use super::finding::{Cause, Rule};
use crate::acts::senders::{Senders, TokenOwner};
use crate::entry::message_type::short;
use crate::fsm::row::Job;
use crate::replay::Replayed;
use crate::replay::clock::EntryRef;
use crate::types::Index;

/// Says what the new summary does to the counts. `had_live_children` is true if a child had not ended by then.
pub(super) fn consequence(had_live_children: bool) -> &'static str {
    if had_live_children {
        "The new counters started at zero, and each old child that ends subtracts one."
    } else {
        "The new counters started at zero, so Dead lacks the old children, which had all ended."
    }
}

/// Says who brought a parent back. The clause follows one about the parent's removal.
pub(super) fn registration_clause(index: Index, sender: Option<&TokenOwner>) -> String {
    format!("{} registered the job again", cause::entry_with_sender(index, sender.map(TokenOwner::shown)))
}

/// The way in which a parent with children left the state.
pub(super) enum ParentRemoval {
    /// This snapshot has the children, but not the parent.
    BeforeSnapshot(EntryRef),
    Purged {
        at: EntryRef,
        by: Option<TokenOwner>,
    },
    Collected {
        at: EntryRef,
        stop: Option<ParentStop>,
    },
}

pub(super) struct ParentStop {
    index: Index,
    by: Option<TokenOwner>,
}

/// True if the entry is a garbage collection of jobs. The entry's type decides, so this also works for stored causes.
pub(super) fn is_collection(at: &EntryRef) -> bool {
    short(&at.entry) == "JobBatchDeregister"
}

impl ParentRemoval {
    /// `parent` is the row that the entry deleted.
    pub fn of(parent: &Job, entry: &Replayed<'_>, at: &EntryRef, senders: &Senders<'_>) -> Self {
        if !is_collection(at) {
            return ParentRemoval::Purged { at: at.clone(), by: senders.of(entry).flatten().cloned() };
        }
        let stop = || ParentStop { index: parent.job_modify_index, by: senders.of_last_change(parent).cloned() };
        ParentRemoval::Collected { at: at.clone(), stop: parent.stop.then(stop) }
    }

    /// The cause of the wrong counts, after the entry `registration` has brought the parent back.
    pub fn cause(&self, registration: &Suspect<'_>, has_live_children: bool) -> Cause {
        let parent = registration.parent;
        let registered = registration.at.index;
        let consequence = consequence(has_live_children);
        let sequel = format!("and entry {registered} registered it again. {consequence} All Nomad versions do this.");
        let mut cause = match self {
            ParentRemoval::BeforeSnapshot(at) => {
                let detail = format!(
                    "The job was purged or garbage-collected before the snapshot at entry {}, which still has its \
                     children, {sequel}",
                    at.index
                );
                cause::of(Rule::Base, at, None, detail)
            }
            ParentRemoval::Purged { at, by } => {
                let detail = format!("Entry {} purged the job while it had children, {sequel}", at.index);
                let mut cause = cause::of(Rule::ParentRecreated, at, Some(parent), detail);
                if let Some(owner) = by {
                    cause.sent_by(owner);
                }
                cause
            }
            ParentRemoval::Collected { at, stop } => {
                let mut detail = format!(
                    "At entry {}, garbage collection removed the job while it had children, {sequel}",
                    at.index
                );
                if let Some(ParentStop { index, by }) = stop {
                    let sender = by.as_ref().map(|owner| cause::sent_with(*index, owner)).unwrap_or_default();
                    detail += &format!(" The job was collected because entry {index} had stopped it.{sender}");
                }
                cause::of(Rule::ParentRecreated, at, Some(parent), detail)
            }
        };
        // The explanation identifies each token once. The finding's `detail` has the second sender in any case.
        let is_purger = |owner| matches!(self, ParentRemoval::Purged { by: Some(purger), .. } if purger == owner);
        if let Some(owner) = registration.registrant.filter(|owner| !owner.name.is_empty() && !is_purger(*owner)) {
            cause.detail += &cause::sent_with(registered, owner);
        }
        cause
    }
}
