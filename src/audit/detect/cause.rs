//! Builds the causes of wrong counts, and has the phrases that several explanations share.

use std::sync::Arc;

use crate::audit::finding::{Cause, Rule};
use crate::audit::mechanism::Mechanism;
use crate::cluster::acts::senders::TokenOwner;
use crate::entry::message_type::{number_of, numbers};
use crate::evidence::coverage::PartialSource;
use crate::fsm::row::Alloc;
use crate::replay::clock::EntryRef;
use crate::types::{Index, JobKey};

/// The clause that follows the statement that an entry is older than the log.
pub(crate) const OLDER_EVIDENCE: &str =
    "an older copy or another server's log may have it, and --backup gives such a log an earlier state to start from";

/// Why the audit has not seen the entry behind a count that is wrong in a state.
#[derive(Clone, Copy)]
pub(crate) enum BaseReason {
    Partial(PartialSource),
    Restored,
    /// The replay of the entries before the snapshot led to another state.
    ReplayDisagrees,
    /// The log has entries before the snapshot, but no state to apply them to.
    EntriesWithoutState,
    NoEarlierEntries,
}

/// Returns the cause of a count that was already wrong in the state at `at`.
pub(crate) fn base(at: &EntryRef, reason: BaseReason) -> Cause {
    let index = at.index;
    let detail = match reason {
        BaseReason::Partial(source) => format!(
            "The count was already wrong at entry {index}. The {} does not show the entry that caused it; a \
             server's log may still have that entry.",
            if source == PartialSource::Live { "cluster".to_owned() } else { source.to_string() }
        ),
        BaseReason::Restored => format!(
            "The snapshot restore at index {index} brought back a wrong count. It was already wrong when the backup was \
             taken."
        ),
        BaseReason::ReplayDisagrees => format!(
            "The count is wrong in the snapshot at entry {index}, but the replay up to there had it right. The servers may \
             have run another version of Nomad then; see --rules."
        ),
        BaseReason::EntriesWithoutState => format!(
            "The count was already wrong in the snapshot at entry {index}. The log has earlier entries, but they do not \
             prove what caused it; a backup from before them, given with --backup, can show that."
        ),
        BaseReason::NoEarlierEntries => format!(
            "The count was already wrong in the snapshot at entry {index}. The entry that caused it is not in this log; \
             {OLDER_EVIDENCE}."
        ),
    };
    of(Rule::Base, at, None, detail)
}

pub(crate) fn unexplained(at: &EntryRef) -> Cause {
    let detail = format!(
        "Entry {} made it wrong, and no known bug explains how. `raftscope why {}` shows what the entry changed.",
        at.index, at.index
    );
    of(Rule::Unexplained, at, None, detail)
}

/// Returns the cause for an entry that garbage-collected `allocs` while `counter` still counted them. Returns `None` if
/// the list is empty.
pub(crate) fn collected(at: &EntryRef, counter: &str, allocs: &[&Arc<Alloc>]) -> Option<Cause> {
    let first = allocs.first()?;
    let stopped = if allocs.iter().all(|alloc| alloc.desired_status != "run") { "stopped " } else { "" };
    let removed = match allocs.len() {
        1 => format!("the {stopped}allocation {:.8} while it was", first.id.to_string()),
        n => format!("{n} {stopped}allocations that were"),
    };
    let detail = format!(
        "At entry {}, garbage collection removed {removed} still {}, and {counter} never went down. Nomad lowers the counter \
         when an allocation's client status changes, but not when it deletes the allocation.",
        at.index, first.client_status
    );
    Some(of(Rule::CollectedWhileCounted, at, Some(&first.job_key), detail))
}

pub(crate) fn of(mechanism: impl Into<Mechanism>, at: &EntryRef, job: Option<&JobKey>, detail: String) -> Cause {
    let namespace = job.map(|job| job.namespace.clone());
    let job = job.map(|job| job.id.clone());
    Cause { at: at.clone(), namespace, job, detail, ..Cause::default() }.with_mechanism(mechanism.into())
}

/// Returns true if the entry is a garbage collection of jobs. Its type decides, so this also works for stored causes.
pub(crate) fn is_collection(at: &EntryRef) -> bool {
    number_of(&at.entry) == Some(numbers::JOB_BATCH_DEREGISTER)
}

/// Returns a phrase such as `2 too low`.
pub(crate) fn error_in_words(error: i64) -> String {
    format!("{} too {}", error.unsigned_abs(), if error < 0 { "low" } else { "high" })
}

impl Cause {
    pub(crate) fn sent_by(&mut self, owner: &TokenOwner) {
        self.by = Some(owner.shown().into());
        if !owner.name.is_empty() {
            self.detail += &sent_with(self.at.index, owner);
        }
    }
}

/// Says what an entry of [`Rule::RegisterWithStatus`] did. The phrase follows the entry as its subject.
pub(crate) fn registered_with_status(child: &str, status: &str) -> String {
    format!("registered the child {child} with status {status:?} already set")
}

/// Returns the sentence that says why such a registration breaks a count.
pub(crate) fn never_counted(status: &str) -> String {
    format!("Nomad then subtracted a {status} child that it had never counted.")
}

/// Returns the sentence that names the sender of an entry, with a space before it.
pub(crate) fn sent_with(index: Index, TokenOwner { accessor, name }: &TokenOwner) -> String {
    format!(" Entry {index} was sent with the ACL token {name:?} (accessor {accessor}).")
}

/// Returns the subject of a clause, such as `entry 42, sent by alice,`.
pub(crate) fn entry_with_sender(index: Index, sender: Option<&str>) -> String {
    match sender {
        Some(sender) => format!("entry {index}, sent by {sender},"),
        None => format!("entry {index}"),
    }
}
