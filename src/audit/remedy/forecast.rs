//! Predicts whether a reconcile repairs the counts. The recorder of a ledger needs that after every entry, and cannot
//! afford to replay a reconcile each time, as a `RemedyTrial` does.
//!
//! A reconcile recounts every job, but it finds children by their parent's ID alone. So it goes wrong only while a
//! pending or running child has a parent whose ID is also that of a parent in another namespace.

use std::cell::OnceCell;
use std::collections::{BTreeSet, HashMap, HashSet};
use std::sync::Arc;

use super::{RECONCILE, Remedy, RemedyCheck, upgrade};
use crate::audit::fault::Fault;
use crate::fsm::row::Job;
use crate::fsm::state::State;
use crate::replay::Replayed;
use crate::types::Version;

#[derive(Default)]
pub(crate) struct RemedyForecast {
    /// The version of the rules. There is no forecast without it.
    version: Option<Version>,
    /// True while the entries have no state, so that the replay's jobs are not the cluster's.
    pub lacks_state: bool,
    /// The IDs are collected when a fault first needs them, and are then kept up to date.
    parents: OnceCell<ParentIds>,
}

/// The IDs that parents and their live children use.
#[derive(Default)]
struct ParentIds {
    /// The use of each ID, by namespace.
    uses: HashMap<Arc<str>, HashMap<Arc<str>, IdUse>>,
    /// The IDs with a live child that a reconcile would add to a parent in another namespace.
    miscounted: HashSet<Arc<str>>,
}

#[derive(Default, PartialEq)]
struct IdUse {
    parents: i64,
    live_children: i64,
}

impl ParentIds {
    fn of(state: &State) -> Self {
        let mut ids = ParentIds::default();
        for job in state.jobs() {
            ids.count(job, 1);
        }
        ids
    }

    fn count(&mut self, job: &Job, step: i64) {
        if job.is_parent() {
            self.change(&job.key.id, &job.key.namespace, |used| used.parents += step);
        }
        if !job.parent_id.is_empty() && job.status != "dead" {
            self.change(&job.parent_id, &job.key.namespace, |used| used.live_children += step);
        }
    }

    fn change(&mut self, id: &Arc<str>, namespace: &Arc<str>, change: impl FnOnce(&mut IdUse)) {
        let uses = self.uses.entry(id.clone()).or_default();
        change(uses.entry(namespace.clone()).or_default());
        uses.retain(|_, used| *used != IdUse::default());
        // Each remaining namespace has a parent or a live child. If there are both, and at least two namespaces, then
        // some child is in another namespace than some parent.
        let has_pair = uses.values().any(|used| used.parents > 0) && uses.values().any(|used| used.live_children > 0);
        if has_pair && uses.len() > 1 {
            self.miscounted.insert(id.clone());
        } else {
            self.miscounted.remove(id);
        }
        if uses.is_empty() {
            self.uses.remove(id);
        }
    }
}

impl RemedyForecast {
    pub fn new(version: Version) -> Self {
        RemedyForecast { version: Some(version), ..RemedyForecast::default() }
    }

    pub fn forget_jobs(&mut self) {
        self.parents.take();
    }

    /// Follows the jobs that an entry changed. Returns true if an earlier forecast may no longer hold.
    pub fn update(&mut self, entry: &Replayed<'_>) -> bool {
        let Some(parents) = self.parents.get_mut() else { return false };
        let was_safe = parents.miscounted.is_empty();
        for row in &entry.net.jobs {
            if let Some(before) = row.before {
                parents.count(before, -1);
            }
            if let Some(after) = row.after {
                parents.count(after, 1);
            }
        }
        was_safe != parents.miscounted.is_empty()
    }

    /// Gives each open fault the remedy, unless it would miscount a child.
    pub fn advise(&self, faults: &mut [Fault], state: &State) {
        let Some(version) = self.version else { return };
        if self.lacks_state || state.coverage().is_some() {
            return;
        }
        for fault in faults.iter_mut().filter(|fault| fault.wrong_now && state.job(&fault.key()).is_some()) {
            if !self.parents.get_or_init(|| ParentIds::of(state)).miscounted.is_empty() {
                return;
            }
            fault.remedy = Some(Remedy {
                command: RECONCILE,
                checked: RemedyCheck::Repairs,
                upgrade_first: upgrade(fault, version).map(|version| version.to_string()),
                breaks: Vec::new(),
                namesakes: BTreeSet::new(),
            });
        }
    }
}
