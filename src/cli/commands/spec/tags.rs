//! Finds the version of a job that has a tag, for `spec --version TAG`.

use std::collections::BTreeMap;

use raftscope::entry::message::Message;
use raftscope::fsm::state::{State, fold};
use raftscope::replay::{Rebased, Replayed, Subscriber};
use raftscope::types::{Index, JobKey, Term};

use crate::cli::error::CommandError;

/// The tags of one job. They outlast a purge, as its specifications do.
pub struct VersionTags {
    job: JobKey,
    versions: BTreeMap<String, u64>,
}

impl VersionTags {
    pub fn new(job: JobKey) -> Self {
        VersionTags { job, versions: BTreeMap::new() }
    }

    pub fn version(&self, tag: &str) -> Result<u64, CommandError> {
        self.versions.get(tag).copied().ok_or_else(|| {
            let tags = self.versions.keys().cloned().collect::<Vec<_>>().join(", ");
            let hint = if tags.is_empty() { "give a number".to_owned() } else { format!("its tags are {tags}") };
            CommandError::usage(format!("--version: no version of job {} has the tag `{tag}`; {hint}", self.job))
        })
    }

    fn read_tags(&mut self, state: &State) {
        if state.job(&self.job).is_some() {
            let versions = state.versions(&fold(&self.job)).iter();
            self.versions =
                versions.filter_map(|job| Some((job.tag.as_ref()?.name.to_string(), job.version))).collect();
        }
    }
}

impl Subscriber for VersionTags {
    fn base(&mut self, state: &State, _: Index, _: Term) {
        self.read_tags(state);
    }

    fn entry(&mut self, entry: Replayed<'_>) {
        let is_tagging = matches!(entry.message, Some(Ok(Message::JobVersionTag(_))));
        if is_tagging || entry.net.jobs.iter().any(|row| *row.key == self.job) {
            self.read_tags(entry.state);
        }
    }

    fn rebase(&mut self, rebased: Rebased<'_>) {
        self.read_tags(rebased.state);
    }

    fn restore(&mut self, restored: Rebased<'_>) {
        self.read_tags(restored.state);
    }
}
