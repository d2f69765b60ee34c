//! Which jobs provide each service.

use serde::{Deserialize, Serialize};

use super::HealthRecord;
use super::Mark;
use super::thresholds::WITHDRAWN_SERVICE_MEMORY;
use crate::fsm::table::RowKey;
use crate::model::needs::JobNeeds;
use crate::types::JobKey;

/// The jobs that provide each service, by its namespace and name.
pub type Providers = foldhash::HashMap<RowKey, Vec<Provider>>;

#[derive(Debug, Serialize, Deserialize)]
pub struct Provider {
    pub job: JobKey,
    pub group: String,
    /// When the job was deleted, or got a version without the service.
    pub withdrawn: Option<Mark>,
}

impl HealthRecord {
    /// `needs` are those of the job's new version; `None` if it is deleted.
    pub(super) fn declare_services(&mut self, job: &JobKey, needs: Option<&JobNeeds>) {
        let key = |name: &str| RowKey::new(job.namespace.clone(), name);
        let old = self.job(job).needs.clone();
        for name in old.iter().filter_map(|old| old.groups()).flatten().flat_map(|group| &group.services) {
            let Some(providers) = self.providers.get_mut(&key(name)) else { continue };
            // A version that cannot be read shows neither that it provides the service, nor that it withdraws it.
            if needs.is_some_and(|needs| !needs.is_known()) {
                providers.retain(|provider| provider.job != *job);
            }
            for provider in providers.iter_mut().filter(|provider| provider.job == *job) {
                provider.withdrawn.get_or_insert(self.now);
            }
        }
        for group in needs.iter().filter_map(|needs| needs.groups()).flatten() {
            for name in &group.services {
                let providers = self.providers.entry(key(name)).or_default();
                providers.retain(|provider| provider.job != *job || provider.withdrawn.is_none());
                providers.push(Provider { job: job.clone(), group: group.name.clone(), withdrawn: None });
            }
        }
    }

    pub fn forget_withdrawn_services(&mut self) {
        self.providers.retain(|_, providers| {
            providers.retain(|provider| {
                provider.withdrawn.is_none_or(|at| self.now.is_within(WITHDRAWN_SERVICE_MEMORY, at))
            });
            !providers.is_empty()
        });
    }
}
