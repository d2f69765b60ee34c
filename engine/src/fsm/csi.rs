//! The rows of CSI plugins and CSI volumes, and the rules for claiming a volume (docs/nomad/state-rows.md 6.6, 6.7).
//!
//! A job's "share" in a plugin is the number of the plugin's instances that the job is expected to run.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use serde::Serialize;

use super::id::Id;
use super::row::Origin;
use crate::entry::body::volume::CsiVolumeClaim;
use crate::evidence::time::GoTime;
use crate::types::JobKey;

/// What a node reports about a plugin that runs on it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Info {
    pub plugin_id: Arc<str>,
    pub alloc_id: Id,
    pub healthy: bool,
    pub provider: Arc<str>,
    pub provider_version: Arc<str>,
    pub requires_controller: bool,
    /// True if this instance is a controller.
    pub controller: bool,
    /// True if this instance is a node plugin.
    pub node: bool,
    pub origin: Origin,
}

/// A task that runs a plugin. A monolith is both a controller and a node plugin.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PluginTask {
    pub plugin_id: Arc<str>,
    pub controller: bool,
    pub node: bool,
}

/// The share of each job, by namespace and then by job ID. A namespace stays when its last job is removed.
pub type JobShares = BTreeMap<Arc<str>, BTreeMap<Arc<str>, i64>>;

/// One half of a plugin: its controllers or its node plugins.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Half {
    /// The instance on each node.
    pub infos: BTreeMap<Id, Arc<Info>>,
    pub jobs: JobShares,
    pub healthy: i64,
    pub expected: i64,
}

impl Half {
    /// Notes what a node reports. A new instance is added only if it is healthy.
    fn add(&mut self, node: &Id, info: &Arc<Info>) {
        let before = self.infos.get(node);
        self.healthy += i64::from(info.healthy) - before.map_or(0, |before| i64::from(before.healthy));
        if before.is_some() || info.healthy {
            self.infos.insert(node.clone(), info.clone());
        }
    }

    /// Returns false if the node had no instance.
    fn remove(&mut self, node: &Id) -> bool {
        let Some(info) = self.infos.remove(node) else { return false };
        self.healthy -= i64::from(info.healthy);
        true
    }

    fn remove_alloc(&mut self, node: &Id, alloc: &Id) {
        if self.infos.get(node).is_some_and(|info| info.alloc_id == *alloc) {
            self.remove(node);
        }
    }

    fn set_job(&mut self, job: &JobKey, expected: Option<i64>) {
        if let Some(expected) = expected {
            self.jobs.entry(job.namespace.clone()).or_default().insert(job.id.clone(), expected);
        } else if let Some(jobs) = self.jobs.get_mut(&job.namespace) {
            jobs.remove(&job.id);
        }
    }

    fn total_expected(&self) -> i64 {
        self.jobs.values().flat_map(|jobs| jobs.values()).sum()
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Plugin {
    pub id: Arc<str>,
    /// The provider is empty until a node reports the plugin.
    pub provider: Arc<str>,
    pub version: Arc<str>,
    pub controller_required: bool,
    pub controllers: Half,
    pub nodes: Half,
    /// CreateTime and ModifyTime in Unix nanoseconds. They come from a server's clock, so only a snapshot has them.
    pub times: Option<(i64, i64)>,
}

impl Plugin {
    /// Returns true if the plugin has no instances, and no job is expected to run any. Nomad deletes such a plugin.
    pub fn is_empty(&self) -> bool {
        [&self.controllers, &self.nodes].iter().all(|half| half.infos.is_empty() && half.total_expected() == 0)
    }

    pub(super) fn add_info(&mut self, node: &Id, info: &Arc<Info>) {
        self.provider = info.provider.clone();
        self.version = info.provider_version.clone();
        if info.controller {
            self.controller_required = info.requires_controller;
            self.controllers.add(node, info);
        }
        if info.node {
            self.nodes.add(node, info);
        }
    }

    /// Removes a node from the controllers and from the node plugins, except where it is to be kept. Returns true if it
    /// was removed from either.
    pub(super) fn remove_node(&mut self, node: &Id, keep_controller: bool, keep_node: bool) -> bool {
        let was_controller = !keep_controller && self.controllers.remove(node);
        let was_node_plugin = !keep_node && self.nodes.remove(node);
        was_controller || was_node_plugin
    }

    pub(super) fn remove_alloc(&mut self, node: &Id, alloc: &Id) {
        self.controllers.remove_alloc(node, alloc);
        self.nodes.remove_alloc(node, alloc);
    }

    /// Sets a job's share in the halves that the task runs. `None` removes the job from them.
    pub(super) fn set_share(&mut self, job: &JobKey, task: &PluginTask, expected: Option<i64>) {
        if task.controller {
            self.controllers.set_job(job, expected);
        }
        if task.node {
            self.nodes.set_job(job, expected);
        }
    }

    pub(super) fn remove_job(&mut self, job: &JobKey) {
        self.controllers.set_job(job, None);
        self.nodes.set_job(job, None);
    }

    /// Recomputes the expected numbers from the shares of all jobs.
    pub(super) fn update_expected(&mut self) {
        self.controllers.expected = self.controllers.total_expected();
        self.nodes.expected = self.nodes.total_expected();
    }

    pub(super) fn jobs(&self) -> BTreeSet<JobKey> {
        let jobs = [&self.controllers, &self.nodes].into_iter().flat_map(|half| &half.jobs);
        jobs.flat_map(|(namespace, jobs)| jobs.keys().map(|id| JobKey::new(namespace.clone(), id.clone()))).collect()
    }
}

// In any state other than these two, such as 1 for a detached node, a claim is being released.
pub(super) const TAKEN: i64 = 0;
const READY_TO_FREE: i64 = 3;

// These are the modes of a claim that takes a volume. The mode 2 releases it.
const READ: i64 = 0;
const WRITE: i64 = 1;

/// What a volume copies from its plugin at each claim.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct Refreshed {
    pub provider: Arc<str>,
    pub provider_version: Arc<str>,
    pub controller_required: bool,
    pub controllers_healthy: i64,
    pub controllers_expected: i64,
    pub nodes_healthy: i64,
    pub nodes_expected: i64,
    pub schedulable: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Volume {
    pub external_id: Arc<str>,
    pub plugin_id: Arc<str>,
    pub plugin: Refreshed,
    /// When the provider ran out of resources, or zero if it has not.
    pub resource_exhausted: GoTime,
    /// The access mode and the attachment mode are empty before the first claim.
    pub access_mode: Arc<str>,
    pub attachment_mode: Arc<str>,
    /// The requested capabilities, each as an attachment mode and an access mode.
    pub capabilities: Vec<(Arc<str>, Arc<str>)>,
    pub read_allocs: BTreeSet<Id>,
    pub write_allocs: BTreeSet<Id>,
    /// The allocations whose claims are being released.
    pub past_claims: BTreeSet<Id>,
    /// True once a claim has rewritten the row, which turns the null maps and lists of its body into empty ones.
    pub rebuilt: bool,
    /// The time in Unix nanoseconds.
    pub modify_time: i64,
}

impl Volume {
    pub(crate) fn is_in_use(&self) -> bool {
        !self.read_allocs.is_empty() || !self.write_allocs.is_empty()
    }

    /// Applies a claim, which takes the volume, begins to release it, or frees it. The error says why it is refused.
    pub(super) fn claim(&mut self, alloc: &Id, alloc_exists: bool, claim: &CsiVolumeClaim<'_>) -> Result<(), String> {
        let ours = &*self.attachment_mode;
        let asked = &*claim.attachment_mode;
        if self.capabilities.is_empty() && !self.access_mode.is_empty() && !ours.is_empty() {
            self.capabilities.push((self.attachment_mode.clone(), self.access_mode.clone()));
        }
        if !ours.is_empty() && !asked.is_empty() && ours != asked {
            return Err(format!("it is attached as {ours:?}, not as {asked:?}"));
        }
        match (claim.state, claim.mode) {
            (TAKEN, READ) if self.read_allocs.contains(alloc) => {}
            (TAKEN, WRITE) if self.write_allocs.contains(alloc) => {}
            (TAKEN, READ | WRITE) => self.take(alloc, alloc_exists, claim)?,
            (READY_TO_FREE, _) => {
                self.remove_claims(alloc);
                if !self.is_in_use() && self.past_claims.is_empty() {
                    self.access_mode = "".into();
                    self.attachment_mode = "".into();
                }
            }
            _ => {
                self.past_claims.insert(alloc.clone());
            }
        }
        Ok(())
    }

    fn take(&mut self, alloc: &Id, alloc_exists: bool, claim: &CsiVolumeClaim<'_>) -> Result<(), String> {
        let write = claim.mode == WRITE;
        if !alloc_exists {
            return Err(format!("allocation {alloc} does not exist"));
        }
        let is_free = self.plugin.schedulable && self.resource_exhausted.is_zero();
        if !is_free || (write && !self.is_writable()) {
            return Err("it cannot be scheduled at the moment".into());
        }
        if !self.has_room(write) {
            return Err("volume max claims reached".into());
        }
        self.remove_claims(alloc);
        if self.attachment_mode.is_empty() {
            self.attachment_mode = (*claim.attachment_mode).into();
        }
        if self.access_mode.is_empty() {
            self.access_mode = (*claim.access_mode).into();
        }
        let allocs = if write { &mut self.write_allocs } else { &mut self.read_allocs };
        allocs.insert(alloc.clone());
        Ok(())
    }

    fn remove_claims(&mut self, alloc: &Id) {
        self.read_allocs.remove(alloc);
        self.write_allocs.remove(alloc);
        self.past_claims.remove(alloc);
    }

    /// Returns true if the access mode allows writers. Before the first claim, the capabilities decide.
    #[doc(hidden)]
    pub fn is_writable(&self) -> bool {
        let is_writer =
            |mode: &str| matches!(mode, "single-node-writer" | "multi-node-single-writer" | "multi-node-multi-writer");
        match &*self.access_mode {
            "" => self.capabilities.iter().any(|(_, access)| is_writer(access)),
            mode => is_writer(mode),
        }
    }

    /// Returns true if the access mode allows one more writer, or one more reader if `write` is false.
    #[doc(hidden)]
    pub fn has_room(&self, write: bool) -> bool {
        match (&*self.access_mode, write) {
            ("single-node-writer", false) => !self.is_in_use(),
            ("single-node-reader-only", false) => self.read_allocs.is_empty(),
            ("single-node-writer" | "multi-node-single-writer", true) => self.write_allocs.is_empty(),
            (mode, true) => matches!(mode, "multi-node-multi-writer" | ""),
            _ => true,
        }
    }
}
