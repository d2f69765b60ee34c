//! Puts the cause of a parent's wrong count into words.

use super::account::{CountCause, ParentRemoval, SentEntry};
use super::clues::{self, CountClue};
use crate::audit::detect::cause::{
    self, BaseReason, OLDER_EVIDENCE, is_collection, never_counted, registered_with_status,
};
use crate::audit::fault::negative::child_name;
use crate::audit::finding::{Cause, Counter, Rule};
use crate::audit::remedy::REPAIRED;
use crate::cluster::acts::senders::{Senders, TokenOwner};
use crate::cluster::words::{first_of, joined};
use crate::fsm::id::Word;
use crate::fsm::state::State;
use crate::replay::clock::EntryRef;
use crate::replay::counts::{ChildCounts, Miscount};
use crate::types::{Index, JobKey, Version};

/// Where the events of a parent come from. That decides what can be said of a cause that they do not show.
#[derive(Clone, Copy)]
pub(super) enum CountSource<'s> {
    Replay,
    Snapshot {
        state: &'s State,
        reason: BaseReason,
    },
    /// The balance before the first reconstructed entry. `next_state` is that of the next snapshot.
    ReconstructedStart {
        next_state: Option<&'s State>,
        has_earlier_entries: bool,
    },
    ReconstructedEntry {
        next_state: Option<&'s State>,
        /// The state after the last entry of the range.
        end: &'s EntryRef,
    },
}

/// An entry that changed the error in a parent's counts, with all that its explanation needs.
pub(super) struct CauseContext<'c> {
    pub parent: &'c JobKey,
    pub entry: &'c SentEntry,
    pub error: ChildCounts,
    pub source: CountSource<'c>,
    pub senders: &'c Senders<'c>,
}

impl CauseContext<'_> {
    pub fn explain(&self, cause: &CountCause) -> Cause {
        match cause {
            CountCause::Child { child, miscount } => self.with_sender(self.miscounted_child(child, miscount)),
            CountCause::Recreated { removal, had_live_children } => self.recreated(removal, *had_live_children),
            CountCause::ForeignChildren { namespace } => self.with_sender(self.foreign_children(namespace)),
            CountCause::Unknown => self.unknown(),
        }
    }

    fn with_sender(&self, mut cause: Cause) -> Cause {
        if let Some(sender) = &self.entry.sender {
            cause.sent_by(sender);
        }
        cause
    }

    fn miscounted_child(&self, child: &JobKey, miscount: &Miscount) -> Cause {
        let name = child_name(self.parent, &child.id);
        let no_fix = format!("No version up to {} fixes this.", Version::NEWEST);
        let cause = |rule, carried: Option<&Word>, action: String| Cause {
            status: carried.map(|status| status.as_str().into()),
            ..cause::of(rule, &self.entry.at, Some(child), format!("Entry {} {action}", self.entry.at.index))
        };
        match miscount {
            Miscount::ArrivedWithStatus { carried } => {
                let status = carried.as_str();
                let action = format!("{}. {}", registered_with_status(name, status), never_counted(status));
                cause(Rule::RegisterWithStatus, Some(carried), action)
            }
            Miscount::PendingTwice { carried } => {
                let action = format!(
                    "registered the child {name} together with its evaluation. Nomad up to 1.0.3 then counts the \
                     child as pending twice."
                );
                cause(Rule::DoublePending, Some(carried), action)
            }
            Miscount::LostParent { status, version } => {
                let why = if *version < REPAIRED {
                    "Nomad before 1.0.6 keeps the ParentID that a request carries, but this one carried none."
                } else {
                    "Since Nomad 1.0.6, the HTTP API drops the ParentID."
                };
                let action = format!(
                    "registered the child {name} again without its ParentID. The parent keeps counting it as \
                     {status}. {why}"
                );
                cause(Rule::LostParent, None, action)
            }
            Miscount::Reregistered { to } => {
                let action = format!(
                    "registered the finished child {name} again, after its evaluations had been garbage-collected. \
                     The child went from dead to {to}, and Nomad did not update the parent's counters. {no_fix}"
                );
                cause(Rule::ChildReregistered, None, action)
            }
            Miscount::UncountedChange { from, to } => {
                let action = format!(
                    "changed the child {name} from {from} to {to}. Nomad did not update the parent's counters. \
                     {no_fix}"
                );
                cause(Rule::StatusWithoutCount, None, action)
            }
        }
    }

    fn foreign_children(&self, namespace: &str) -> Cause {
        let detail = format!(
            "Entry {} ran `nomad system reconcile summaries`, which also counted the children of {:?} in namespace \
             {namespace:?}. In all Nomad versions the command ignores the namespace when it looks for children.",
            self.entry.at.index, self.parent.id
        );
        cause::of(Rule::ReconcileMergedNamespaces, &self.entry.at, None, detail)
    }

    fn recreated(&self, removal: &ParentRemoval, had_live_children: bool) -> Cause {
        let registered = self.entry.at.index;
        let consequence = new_counters(had_live_children);
        let registration =
            format!("and entry {registered} registered it again. {consequence} All Nomad versions do this.");
        let mut purger = None;
        let mut cause = match removal {
            ParentRemoval::BeforeSnapshot(at) => {
                let detail = format!(
                    "The job was purged or garbage-collected before the snapshot at entry {}, which still has its \
                     children, {registration}",
                    at.index
                );
                cause::of(Rule::Base, at, None, detail)
            }
            ParentRemoval::BeforeEntries(at) => {
                let detail = format!(
                    "The job was purged or garbage-collected at entry {} or earlier, while it had children, {registration}",
                    at.index
                );
                cause::of(Rule::Base, at, None, detail)
            }
            ParentRemoval::Entry { entry: SentEntry { at, .. }, stopped_at } if is_collection(at) => {
                let stop = stopped_at.map(|stop| self.stop_before_collection(stop)).unwrap_or_default();
                let detail = format!(
                    "At entry {}, garbage collection removed the job while it had children, {registration}{stop}",
                    at.index
                );
                cause::of(Rule::ParentRecreated, at, Some(self.parent), detail)
            }
            ParentRemoval::Entry { entry: SentEntry { at, sender }, .. } => {
                purger = sender.as_ref();
                let detail = format!("Entry {} purged the job while it had children, {registration}", at.index);
                cause::of(Rule::ParentRecreated, at, Some(self.parent), detail)
            }
        };
        if let Some(purger) = purger {
            cause.sent_by(purger);
        }
        // The explanation identifies each token once. The finding's `detail` has the second sender in any case.
        if let Some(registrant) = &self.entry.sender
            && !registrant.name.is_empty()
            && purger != Some(registrant)
        {
            cause.detail += &cause::sent_with(registered, registrant);
        }
        cause
    }

    fn stop_before_collection(&self, stop: Index) -> String {
        let sender = self.senders.of_job_change(stop, self.parent).map(|owner| cause::sent_with(stop, owner));
        format!(" The job was collected because entry {stop} had stopped it.{}", sender.unwrap_or_default())
    }

    fn unknown(&self) -> Cause {
        let at = &self.entry.at;
        match self.source {
            CountSource::Replay => self.with_sender(cause::unexplained(at)),
            CountSource::Snapshot { reason: reason @ BaseReason::ReplayDisagrees, .. } => cause::base(at, reason),
            CountSource::Snapshot { state, reason } => self.with_clues(cause::base(at, reason), Some(state)),
            CountSource::ReconstructedStart { next_state, has_earlier_entries } => {
                let position = if has_earlier_entries { "is no later than that" } else { "is not in this log" };
                let detail = format!("{} The entry that caused it {position}; {OLDER_EVIDENCE}.", self.earlier_error());
                self.with_clues(cause::of(Rule::Base, at, None, detail), next_state)
            }
            CountSource::ReconstructedEntry { next_state, end } => {
                let detail = format!(
                    "{} The entries up to there do not prove which of them caused it, if any; a backup from before \
                     them, given with --backup, can show that.",
                    self.earlier_error()
                );
                // The cause has the index of a state, so that it cannot be taken for the entry at hand.
                self.with_clues(cause::of(Rule::Base, end, None, detail), next_state)
            }
        }
    }

    /// Returns a sentence about the error that was already there after this entry, which later entries cannot have
    /// caused.
    fn earlier_error(&self) -> String {
        let mut parts = Vec::new();
        for counter in [Counter::Pending, Counter::Running] {
            if let Some(error) = self.error[counter].exact().filter(|error| *error != 0) {
                parts.push(format!("{} was already {}", counter.name(), cause::error_in_words(error)));
            }
        }
        if parts.is_empty() {
            parts.push("The count was already wrong".to_owned());
        }
        format!("{} after entry {}.", joined(&parts), self.entry.at.index)
    }

    fn with_clues(&self, mut cause: Cause, state: Option<&State>) -> Cause {
        let Some(state) = state else { return cause };
        for clue in clues::find(self.parent, self.error, self.entry.at.index, state) {
            cause.detail += &format!(" {}", likely_reason(&clue));
        }
        cause
    }
}

fn likely_reason(clue: &CountClue<'_>) -> String {
    const NAMED_CHILDREN: usize = 3;
    match clue {
        CountClue::OlderChildren { count, registered, had_live_children } => format!(
            "A likely reason is that the job was purged or garbage-collected while it had children: {count} {} older \
             than the job, which entry {registered} registered again. {}",
            if *count == 1 { "child is" } else { "children are" },
            new_counters(*had_live_children)
        ),
        CountClue::DetachedChildren(jobs) => {
            let names =
                jobs.iter().map(|job| format!("{} (last changed at entry {})", job.key.id, job.job_modify_index));
            let mut names: Vec<String> = names.collect();
            names.sort();
            format!(
                "A likely reason is that a child was registered again without its ParentID, so the parent never saw it \
                 end. The ParentID is missing from {}.",
                first_of(&names, NAMED_CHILDREN)
            )
        }
    }
}

/// Says what the counters of a parent that was registered again do to its old children.
fn new_counters(had_live_children: bool) -> &'static str {
    if had_live_children {
        "The new counters started at zero, and each old child that ends subtracts one."
    } else {
        "The new counters started at zero, so Dead lacks the old children, which had all ended."
    }
}

/// Returns a clause that says who registered a parent again. It follows a clause about the parent's removal.
pub(super) fn registration_clause(entry: &SentEntry) -> String {
    let sender = entry.sender.as_ref().map(TokenOwner::shown);
    format!("{} registered the job again", cause::entry_with_sender(entry.at.index, sender))
}
