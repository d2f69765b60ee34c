//! Which jobs provide each service.

use super::Tracker;
use crate::doctor::Mark;
use crate::doctor::needs::JobNeeds;
use crate::doctor::problem::MINUTE;
use crate::fsm::table::RowKey;
use crate::types::JobKey;

/// A task that fails so long after a service was withdrawn has another reason.
const REMEMBERED: i64 = 60 * MINUTE;

#[derive(Debug)]
pub struct Provider {
    pub job: JobKey,
    pub group: String,
    /// When the job was deleted, or got a version without the service.
    pub withdrawn: Option<Mark>,
}

impl Tracker {
    /// `needs` are those of the job's new version; `None` if it is deleted.
    pub(super) fn declare_services(&mut self, job: &JobKey, needs: Option<&JobNeeds>) {
        let key = |name: &str| RowKey::new(job.namespace.clone(), name);
        let old = self.job(job).needs.clone();
        for name in old.iter().flat_map(|old| old.groups()).flat_map(|group| &group.services) {
            let providers = self.providers.get_mut(&key(name)).into_iter().flatten();
            providers
                .filter(|provider| provider.job == *job)
                .for_each(|provider| _ = provider.withdrawn.get_or_insert(self.now));
        }
        for group in needs.iter().flat_map(|needs| needs.groups()) {
            for name in &group.services {
                let providers = self.providers.entry(key(name)).or_default();
                providers.retain(|provider| provider.job != *job || provider.withdrawn.is_none());
                providers.push(Provider { job: job.clone(), group: group.name.clone(), withdrawn: None });
            }
        }
    }

    pub(super) fn forget_withdrawn_services(&mut self) {
        self.providers.retain(|_, providers| {
            providers.retain(|provider| {
                provider.withdrawn.is_none_or(|at| self.now.since(at).is_some_and(|age| age < REMEMBERED))
            });
            !providers.is_empty()
        });
    }
}
