//! Finds the copies of one version of a job in a snapshot, so that anything derived from a version is computed only
//! once.

use std::sync::Arc;

use foldhash::HashMap;

use super::row::{Origin, Source};
use crate::entry::body::job::JobBody;
use crate::types::{Index, JobKey};

/// In a snapshot, every allocation has its own copy of its job. This maps each copy to the first of the same version.
#[derive(Clone, Debug, Default)]
pub struct JobCopies {
    snapshot: Index,
    /// The offset of each later copy, with the offset of the first copy of its version.
    first_offsets: Arc<HashMap<u64, u64>>,
}

impl JobCopies {
    /// Returns the first copy of the same version. The two can differ in their status and in the flag `Stable`.
    pub fn first(&self, copy: Origin) -> Origin {
        match self.first_offsets.get(&copy.offset) {
            Some(&offset) if copy.source == Source::Snapshot(self.snapshot) => Origin { offset, ..copy },
            _ => copy,
        }
    }
}

/// Gathers the copies while a snapshot is restored.
#[derive(Debug, Default)]
pub(super) struct CopyFinder {
    /// The offset of the first copy of each version.
    versions: HashMap<CopiedVersion, u64>,
    first_offsets: HashMap<u64, u64>,
}

#[derive(Debug, PartialEq, Eq, Hash)]
struct CopiedVersion {
    job: JobKey,
    version: u64,
    /// Nomad can give two versions of a job the same number.
    job_modify_index: u64,
}

impl CopyFinder {
    pub fn add(&mut self, job: &JobKey, copy: &JobBody<'_>, offset: u64) {
        let version =
            CopiedVersion { job: job.clone(), version: copy.version, job_modify_index: copy.job_modify_index };
        let first = *self.versions.entry(version).or_insert(offset);
        if first != offset {
            self.first_offsets.insert(offset, first);
        }
    }

    pub fn finish(self, snapshot: Index) -> JobCopies {
        JobCopies { snapshot, first_offsets: Arc::new(self.first_offsets) }
    }
}
