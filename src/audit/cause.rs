//! Which part of an entry moved a parent's counters away from its children, and by what mechanism
//! (docs/nomad/fsm.md 2.15).

use std::sync::Arc;

use super::children::{is_child_of, slot};
use super::finding::{Cause, Rule};
use super::mechanism::Mechanism;
use super::negative::child_name;
use super::remedy::REPAIRED;
use super::removal::ParentRemoval;
use super::restore;
use crate::acts::senders::TokenOwner;
use crate::entry::body::job::JobRegister;
use crate::entry::message::Message;
use crate::fsm::id::Word;
use crate::fsm::outcome::CountMove;
use crate::fsm::row::{Alloc, Job, Summary};
use crate::fsm::state::State;
use crate::replay::Replayed;
use crate::replay::clock::EntryRef;
use crate::replay::net::NetRow;
use crate::types::{Index, JobKey, JobName, Version};

/// A part of an entry.
pub(super) struct Contribution {
    pub(super) cause: Cause,
    /// The change of stored minus counted: `[pending, running, dead]`.
    pub(super) delta: [i64; 3],
}

/// `was_right` says that the replay of the entries before the snapshot had led elsewhere.
pub(super) fn base(at: &EntryRef, was_right: bool, state: &State) -> Cause {
    let index = at.index;
    let detail = if let Some(source) = state.coverage().map(|coverage| coverage.source) {
        format!(
            "The count was already wrong at entry {index}. The {source} does not show the entry that caused it; a \
             server's log may still have that entry."
        )
    } else if restore::is_at(at) {
        format!(
            "The snapshot restore at index {index} brought back a wrong count. It was already wrong when the backup was \
             taken."
        )
    } else if was_right {
        format!(
            "The count is wrong in the snapshot at entry {index}, but the replay up to there had it right. The servers may \
             have run another version of Nomad then; see --rules."
        )
    } else {
        format!(
            "The count was already wrong in the snapshot at entry {index}. The entry that caused it is not in this log; \
             another server's log, or an older snapshot, may still have it."
        )
    };
    of(Rule::Base, at, None, detail)
}

pub(super) fn unexplained(at: &EntryRef) -> Cause {
    let detail = format!(
        "Entry {} made it wrong, and no known bug explains how. `raftscope why {}` shows what the entry changed.",
        at.index, at.index
    );
    of(Rule::Unexplained, at, None, detail)
}

/// The entry deleted these allocations, which `counter` counts. `None` if there are none.
pub(super) fn collected(at: &EntryRef, counter: &str, allocs: &[&Arc<Alloc>]) -> Option<Cause> {
    let first = allocs.first()?;
    let stopped = if allocs.iter().all(|alloc| alloc.desired_status != "run") { "stopped " } else { "" };
    let what = match allocs.len() {
        1 => format!("the {stopped}allocation {:.8} while it was", first.id.to_string()),
        n => format!("{n} {stopped}allocations that were"),
    };
    let detail = format!(
        "At entry {}, garbage collection removed {what} still {}, and {counter} never went down. Nomad lowers the counter \
         when an allocation's client status changes, but not when it deletes the allocation.",
        at.index, first.client_status
    );
    Some(of(Rule::CollectedWhileCounted, at, Some(&first.job_key), detail))
}

pub(super) fn of(mechanism: impl Into<Mechanism>, at: &EntryRef, job: Option<&JobKey>, detail: String) -> Cause {
    let (namespace, job) = (job.map(|job| job.namespace.clone()), job.map(|job| job.id.clone()));
    Cause { at: at.clone(), namespace, job, detail, ..Cause::default() }.with_mechanism(mechanism.into())
}

/// An entry that moved a parent's offsets.
pub(super) struct Suspect<'e> {
    pub(super) parent: &'e JobKey,
    pub(super) entry: &'e Replayed<'e>,
    pub(super) at: &'e EntryRef,
    /// The sender, if the entry registered a parent again that had been removed.
    pub(super) registrant: Option<&'e TokenOwner>,
}

impl Suspect<'_> {
    /// The parts of the entry that moved the offsets to `now`: first what it did to the parent's own row, then child by
    /// child. `before` counts the children before it.
    pub(super) fn contributions(
        &self,
        removal: Option<&ParentRemoval>,
        before: [i64; 3],
        now: [i64; 3],
    ) -> Vec<Contribution> {
        let mut found = Vec::new();
        let is_new = |row: &NetRow<'_, JobKey, Summary>| row.before.is_none_or(|s| s.children.is_none());
        if self.entry.net.summaries.iter().any(|row| row.key == self.parent && is_new(row)) {
            let has_live_children = before[0] > 0 || before[1] > 0;
            let cause = removal.map_or_else(|| unexplained(self.at), |removal| removal.cause(self, has_live_children));
            found.push(Contribution { cause, delta: before.map(|n| -n) });
        }
        if matches!(self.entry.message, Some(Ok(Message::ReconcileJobSummaries(_)))) {
            found.push(Contribution { cause: self.reconcile(), delta: now });
        }
        for row in &self.entry.net.jobs {
            let delta = self.child_delta(row);
            if delta != [0; 3] {
                found.push(Contribution { cause: self.child(row, delta), delta });
            }
        }
        found
    }

    /// The counter moves for one child.
    fn moves(&self, child: &JobKey) -> impl Iterator<Item = &CountMove> {
        self.entry.step.moves.iter().filter(move |count| count.parent == *self.parent && count.child == *child)
    }

    /// What one child added to stored minus counted: the counter moves for it, minus its own change.
    fn child_delta(&self, row: &NetRow<'_, JobKey, Job>) -> [i64; 3] {
        let mut delta = [0; 3];
        let mut add = |status: &str, step: i64| slot(status).into_iter().for_each(|slot| delta[slot] += step);
        for count in self.moves(row.key) {
            add(count.old.as_str(), -1);
            add(count.new.as_str(), 1);
        }
        for (job, step) in [(row.before, 1), (row.after, -1)] {
            if let Some(job) = job.filter(|j| is_child_of(j, self.parent)) {
                add(job.status.as_str(), step);
            }
        }
        delta
    }

    fn reconcile(&self) -> Cause {
        let JobName { id, namespace } = &**self.parent;
        let namesake = |job: &&Arc<Job>| job.parent_id == *id && job.key.namespace != *namespace;
        let others = self.entry.state.jobs().filter(namesake).map(|job| job.key.namespace.clone());
        let Some(other) = others.min() else { return unexplained(self.at) };
        let detail = format!(
            "Entry {} ran `nomad system reconcile summaries`, which also counted the children of {id:?} in namespace \
             {other:?}. In all Nomad versions the command ignores the namespace when it looks for children.",
            self.at.index
        );
        of(Rule::ReconcileMergedNamespaces, self.at, None, detail)
    }

    fn child(&self, row: &NetRow<'_, JobKey, Job>, delta: [i64; 3]) -> Cause {
        let register = match self.entry.message {
            Some(Ok(Message::JobRegister(m))) if m.job.as_ref().is_some_and(|job| *job.id == *row.key.id) => Some(m),
            _ => None,
        };
        match (row.before, row.after, register) {
            (None, Some(_), Some(register)) => self.new_child(row.key, register, delta),
            (Some(before), Some(after), _) if is_child_of(before, self.parent) && !is_child_of(after, self.parent) => {
                let why = if self.entry.rules.version < REPAIRED {
                    "Nomad before 1.0.6 keeps the ParentID that a request carries, but this one carried none."
                } else {
                    "Since Nomad 1.0.6, the HTTP API drops the ParentID."
                };
                let detail = format!(
                    "Entry {} registered the child {} again without its ParentID. The parent keeps counting it as {}. {why}",
                    self.at.index,
                    child_name(self.parent, &row.key.id),
                    before.status
                );
                of(Rule::LostParent, self.at, Some(row.key), detail)
            }
            (Some(before), Some(after), _) if is_child_of(before, self.parent) => {
                // The entry's own evaluation may move the status on, with a count, from where it silently was.
                let to = self.moves(row.key).next().map_or(&after.status, |count| &count.old);
                self.silent_change(row.key, &before.status, to, register.is_some())
            }
            _ => unexplained(self.at),
        }
    }

    fn new_child(&self, key: &JobKey, register: &JobRegister<'_>, delta: [i64; 3]) -> Cause {
        let (index, name) = (self.at.index, child_name(self.parent, &key.id));
        let carried = register.job.as_ref().map(|job| &*job.status).unwrap_or_default();
        let kept = self.entry.rules.new_job_status_kept;
        let (rule, detail) = if kept && slot(carried).is_some_and(|slot| delta[slot] < 0) {
            let detail = format!("Entry {index} {}. {}", registered_with_status(name, carried), never_counted(carried));
            (Rule::RegisterWithStatus, detail)
        } else if !kept && register.eval.is_some() && delta[0] > 0 {
            let detail = format!(
                "Entry {index} registered the child {name} together with its evaluation. Nomad up to 1.0.3 then counts the \
                 child as pending twice."
            );
            (Rule::DoublePending, detail)
        } else {
            return unexplained(self.at);
        };
        Cause { status: Some(carried.into()), ..of(rule, self.at, Some(key), detail) }
    }

    /// An existing child got another status, and its parent's counters stayed.
    fn silent_change(&self, key: &JobKey, from: &Word, to: &Word, registered: bool) -> Cause {
        let (index, name, net) = (self.at.index, child_name(self.parent, &key.id), &self.entry.net);
        let made_now = net.evals.iter().filter(|e| e.before.is_none() && e.after.is_some_and(|e| e.job == *key));
        let collected = self.entry.state.evals_of(key).count() == made_now.count();
        let unfixed = format!("No version up to {} fixes this.", Version::NEWEST);
        // A child that never had an evaluation is pending; what it was dead by has been collected.
        if registered && collected && from.as_str() == "dead" {
            let detail = format!(
                "Entry {index} registered the finished child {name} again, after its evaluations had been garbage-collected. \
                 The child went from {from} to {to}, and Nomad did not update the parent's counters. {unfixed}"
            );
            return of(Rule::ChildReregistered, self.at, Some(key), detail);
        }
        let detail = format!(
            "Entry {index} changed the child {name} from {from} to {to}. Nomad did not update the parent's counters. \
             {unfixed}"
        );
        of(Rule::StatusWithoutCount, self.at, Some(key), detail)
    }
}

impl Cause {
    pub(super) fn sent_by(&mut self, owner: &TokenOwner) {
        self.by = Some(owner.shown().into());
        if !owner.name.is_empty() {
            self.detail += &sent_with(self.at.index, owner);
        }
    }
}

/// Says what an entry of [`Rule::RegisterWithStatus`] did. The phrase follows the entry as its subject.
pub(super) fn registered_with_status(child: &str, status: &str) -> String {
    format!("registered the child {child} with status {status:?} already set")
}

/// Returns the sentence that says why such a registration breaks a count.
pub(super) fn never_counted(status: &str) -> String {
    format!("Nomad then subtracted a {status} child that it had never counted.")
}

/// The sentence that names the sender of an entry, with a space before it.
pub(super) fn sent_with(index: Index, TokenOwner { accessor, name }: &TokenOwner) -> String {
    format!(" Entry {index} was sent with the ACL token {name:?} (accessor {accessor}).")
}

/// Returns the subject of a clause, such as `entry 42, sent by alice,`.
pub(super) fn entry_with_sender(index: Index, sender: Option<&str>) -> String {
    match sender {
        Some(sender) => format!("entry {index}, sent by {sender},"),
        None => format!("entry {index}"),
    }
}
