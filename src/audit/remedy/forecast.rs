//! Predicts whether a reconcile repairs the counts. A recorder cannot afford the trial of `remedy.rs` after every entry.
//!
//! A reconcile recounts every job, but it finds children by their parent's ID alone. So it goes wrong only while a
//! pending or running child has a parent whose ID is also that of a parent in another namespace.

use std::cell::OnceCell;
use std::collections::{BTreeSet, HashMap};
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
    /// This is counted when a fault first needs it, and is then kept up to date.
    miscounted: OnceCell<MiscountedChildren>,
}

/// The live children that a reconcile would add to a parent in another namespace.
struct MiscountedChildren {
    /// The namespaces that have a parent with each ID.
    namespaces: HashMap<Arc<str>, Vec<Arc<str>>>,
    count: usize,
}

impl MiscountedChildren {
    fn of(state: &State) -> Self {
        let mut children = MiscountedChildren { namespaces: HashMap::new(), count: 0 };
        for parent in state.jobs().filter(|job| job.is_parent()) {
            children.namespaces.entry(parent.key.id.clone()).or_default().push(parent.key.namespace.clone());
        }
        children.count = state.jobs().filter(|job| children.includes(job)).count();
        children
    }

    fn includes(&self, job: &Job) -> bool {
        let mut namespaces = self.namespaces.get(&job.parent_id).into_iter().flatten();
        job.status != "dead" && namespaces.any(|namespace| *namespace != job.key.namespace)
    }
}

impl RemedyForecast {
    pub fn new(version: Version) -> Self {
        RemedyForecast { version: Some(version), ..RemedyForecast::default() }
    }

    pub fn forget_jobs(&mut self) {
        self.miscounted.take();
    }

    /// Follows the jobs that an entry changed. Returns true if an earlier forecast may no longer hold.
    pub fn update(&mut self, entry: &Replayed<'_>) -> bool {
        let Some(children) = self.miscounted.get_mut() else { return false };
        let is_parent = |job: Option<&Arc<Job>>| job.is_some_and(|job| job.is_parent());
        if entry.net.jobs.iter().any(|row| is_parent(row.before) != is_parent(row.after)) {
            self.forget_jobs();
            return true;
        }
        let was_safe = children.count == 0;
        for row in &entry.net.jobs {
            let [before, after] = [row.before, row.after].map(|job| job.is_some_and(|job| children.includes(job)));
            children.count = (children.count + usize::from(after)).saturating_sub(before.into());
        }
        was_safe != (children.count == 0)
    }

    /// Gives each open fault the remedy, unless it would miscount a child.
    pub fn advise(&self, faults: &mut [Fault], state: &State) {
        let (Some(version), None) = (self.version, state.coverage()) else { return };
        for fault in faults.iter_mut().filter(|fault| fault.wrong_now && state.job(&fault.key()).is_some()) {
            if self.miscounted.get_or_init(|| MiscountedChildren::of(state)).count > 0 {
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
