//! What an entry did to the statuses of the jobs that its row can name.

use std::collections::BTreeSet;

use raftscope::fsm::id::Word;
use raftscope::fsm::outcome::{CountMove, Outcome};
use raftscope::query::filter::JobFact;
use raftscope::replay::Replayed;
use raftscope::replay::reconstruct::CountedEntry;
use raftscope::types::JobKey;

/// The changes of an entry, as far as they are known.
#[derive(Clone, Copy)]
pub(super) enum KnownChanges<'e> {
    Replayed(&'e Replayed<'e>),
    Reconstructed(&'e CountedEntry),
}

impl<'e> KnownChanges<'e> {
    /// Returns `running → dead`, or `None` if the entry created the job or is not known to have changed its status.
    pub fn status_change(self, job: &JobFact<'_>) -> Option<String> {
        match self {
            KnownChanges::Replayed(entry) => {
                let row = entry.net.jobs.iter().find(|row| is_same(job, row.key))?;
                change(&row.before?.status, row.after.map(|job| &job.status))
            }
            KnownChanges::Reconstructed(entry) => {
                let (_, changed) = entry.changed_jobs().into_iter().find(|(key, _)| is_same(job, key))?;
                change(changed.status_before.word()?, changed.view.as_ref().map(|view| &view.status))
            }
        }
    }

    /// Returns the mark of an entry that Nomad does not apply, or applies only in part.
    pub fn refusal(self) -> Option<&'static str> {
        let KnownChanges::Replayed(entry) = self else { return None };
        match entry.step.outcome {
            Outcome::Refused(_) | Outcome::Crashed(_) => Some("(refused)"),
            Outcome::PartiallyApplied(_) => Some("(partly refused)"),
            _ => None,
        }
    }

    fn moves(self) -> Vec<&'e CountMove> {
        match self {
            KnownChanges::Replayed(entry) => entry.step.moves.iter().collect(),
            KnownChanges::Reconstructed(entry) => entry.parents.values().flat_map(|step| &step.moves).collect(),
        }
    }

    /// Puts first the children that the entry moved from one count of their parent to another.
    pub fn lead_with_counted(self, jobs: &mut [JobFact<'_>]) {
        let counted: BTreeSet<_> = self.moves().into_iter().map(|step| &*step.child.id).collect();
        jobs.sort_by_key(|job| !counted.contains(job.job.as_deref().unwrap_or_default()));
    }

    /// Puts first the children whose subtraction left a counter below zero, in order of their IDs.
    pub fn lead_with_subtracted(self, jobs: &mut [JobFact<'_>]) {
        let subtracted = self.moves().into_iter().filter(|step| step.is_below_zero());
        let subtracted: BTreeSet<_> = subtracted.map(|step| &*step.child.id).collect();
        jobs.sort_by_key(|job| {
            let id = job.job.as_deref().and_then(|id| subtracted.get(id).copied());
            (id.is_none(), id)
        });
    }
}

fn is_same(job: &JobFact<'_>, key: &JobKey) -> bool {
    let namespace = job.namespace.as_deref().filter(|namespace| !namespace.is_empty());
    job.job.as_deref() == Some(&*key.id) && namespace.is_none_or(|namespace| *namespace == *key.namespace)
}

/// Describes a change of status, in which `None` is a purge. Returns `None` if the status stayed the same.
fn change(before: &Word, after: Option<&Word>) -> Option<String> {
    (Some(before) != after).then(|| format!("{before} → {}", after.map_or("purged", Word::as_str)))
}
