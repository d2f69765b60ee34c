//! Finds out which other jobs bear on the answer about a named job.

use std::collections::{BTreeSet, HashMap};

use crate::health::Mark;
use crate::health::graph::DependencyGraph;
use crate::model::JobModel;
use crate::model::dependencies::{FacilityNeed, services_needed};
use crate::types::JobKey;

/// What the jobs that have been read offer and need.
#[derive(Default)]
pub(super) struct ReadDependencies {
    graph: DependencyGraph,
    needs: HashMap<JobKey, Vec<FacilityNeed>>,
}

impl ReadDependencies {
    pub fn add(&mut self, key: JobKey, job: JobModel<'_>) {
        self.graph.declare(&key, &job.offers(), Mark::default());
        self.needs.insert(key, services_needed(job.tasks()));
    }

    pub fn upstream_of(&self, job: &JobKey) -> BTreeSet<JobKey> {
        self.graph
            .upstream_of(job, |job| self.needs.get(job).cloned().unwrap_or_default())
            .into_iter()
            .cloned()
            .collect()
    }

    pub fn names_service(&self, job: &JobKey) -> bool {
        self.needs.get(job).is_some_and(|needs| !needs.is_empty())
    }
}
