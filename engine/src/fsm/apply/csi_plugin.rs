//! Maintains the rows of CSI plugins. No message registers a plugin: Nomad derives them from nodes, jobs and
//! allocations (docs/nomad/state-rows.md 6.6).
//!
//! A job's "share" in a plugin is the number of the plugin's instances that the job is expected to run.

use super::*;
use crate::entry::body::misc::IdBody;
use crate::entry::body::volume::CsiInfoBody;
use crate::fsm::csi::{Info, Plugin, PluginTask};

const TABLE: TableName = TableName::CsiPlugins;

impl Txn<'_> {
    pub(in crate::fsm) fn csi_info(&self, body: &CsiInfoBody<'_>) -> Arc<Info> {
        Arc::new(Info {
            plugin_id: (*body.plugin_id).into(),
            alloc_id: Id::new(&body.alloc_id),
            healthy: body.healthy,
            provider: (*body.provider).into(),
            provider_version: (*body.provider_version).into(),
            requires_controller: body.requires_controller,
            controller: body.controller_info.is_present(),
            node: body.node_info.is_present(),
            origin: self.origin(body.at),
        })
    }

    fn plugin(&self, id: &str) -> Option<Plugin> {
        self.state.row(TABLE, &global(id))?.plugin().cloned()
    }

    fn plugin_or_new(&self, id: &Arc<str>) -> Plugin {
        self.plugin(id).unwrap_or_else(|| Plugin { id: id.clone(), ..Plugin::default() })
    }

    fn put_plugin(&mut self, plugin: Plugin) {
        self.upsert_row(TABLE, &global(&plugin.id), self.new_row(None, Detail::Plugin(plugin)));
    }

    fn put_or_drop_plugin(&mut self, plugin: Plugin) {
        if plugin.is_empty() {
            self.delete_row(TABLE, &global(&plugin.id));
        } else {
            self.put_plugin(plugin);
        }
    }

    /// Updates the plugins that a registering node reports, and removes the node from all other plugins.
    pub(super) fn update_plugins_of_node(&mut self, node: &Node) {
        for info in node.csi_controllers.iter().chain(node.csi_nodes.iter()) {
            if info.healthy || self.plugin(&info.plugin_id).is_some() {
                let mut plugin = self.plugin_or_new(&info.plugin_id);
                plugin.add_info(&node.id, info);
                self.put_plugin(plugin);
            }
        }
        let reports = |infos: &[Arc<Info>], id: &str| infos.iter().any(|info| *info.plugin_id == *id);
        let ids: Vec<Arc<str>> = self.state.rows(TABLE).map(|(key, _)| key.id.clone()).collect();
        for id in ids {
            let Some(mut plugin) = self.plugin(&id) else { continue };
            let runs_controller = reports(&node.csi_controllers, &id);
            let runs_node_plugin = reports(&node.csi_nodes, &id);
            if plugin.remove_node(&node.id, runs_controller, runs_node_plugin) {
                self.put_or_drop_plugin(plugin);
            }
        }
        self.bump_index("csi_plugins");
    }

    /// Removes a deleted node from the plugins that it reported.
    pub(super) fn remove_node_from_plugins(&mut self, node: &Node) {
        let infos = node.csi_controllers.iter().chain(node.csi_nodes.iter());
        let ids: BTreeSet<Arc<str>> = infos.map(|info| info.plugin_id.clone()).collect();
        if ids.is_empty() {
            return;
        }
        for id in ids {
            if let Some(mut plugin) = self.plugin(&id) {
                plugin.remove_node(&node.id, false, false);
                self.put_or_drop_plugin(plugin);
            }
        }
        self.bump_index("csi_plugins");
    }

    /// Replaces the shares of a job's old row with those of its new one. The shares of a system job depend on its
    /// summary, so [`Txn::update_plugins_of_summary`] sets them later.
    pub(super) fn update_plugins_of_job(&mut self, job: &Job, before: Option<&Job>) {
        let mut plugins: BTreeMap<Arc<str>, Plugin> = BTreeMap::new();
        if let Some(before) = before {
            self.set_shares(&mut plugins, before, |_| None);
        }
        self.set_shares(&mut plugins, job, |group| Some(group.count));
        for (_, mut plugin) in plugins {
            plugin.update_expected();
            self.put_plugin(plugin);
        }
        self.bump_index("csi_plugins");
    }

    /// Adds each plugin that a job runs to `plugins`. Unless it is a system job, its share in that plugin becomes what
    /// `share_of` returns for the group, where `None` removes the share.
    fn set_shares(&self, plugins: &mut BTreeMap<Arc<str>, Plugin>, job: &Job, share_of: fn(&TaskGroup) -> Option<i64>) {
        for group in job.groups.iter() {
            for task in &group.csi_tasks {
                let id = &task.plugin_id;
                let plugin = plugins.entry(id.clone()).or_insert_with(|| self.plugin_or_new(id));
                if job.kind != "system" {
                    plugin.set_share(&job.key, task, share_of(group));
                }
            }
        }
    }

    /// Updates a job's shares after one of its allocations has changed its summary. The table's index does not move.
    pub(in crate::fsm) fn update_plugins_of_summary(&mut self, alloc: &Alloc, summary: &Summary) {
        let Some(job) = &alloc.job else { return };
        for task in plugin_tasks(alloc) {
            let mut plugin = self.plugin_or_new(&task.plugin_id);
            for group in &job.groups {
                let expected = if job.system {
                    let Some(numbers) = summary.group(&group.name) else { continue };
                    // Queued is unknown after a reconcile.
                    numbers.running.wrapping_add(numbers.queued.unwrap_or(0)).wrapping_add(numbers.starting)
                } else {
                    group.count
                };
                let share = if job.dead { None } else { Some(expected) };
                for group_task in group.csi_tasks.iter().filter(|group_task| group_task.plugin_id == task.plugin_id) {
                    plugin.set_share(&alloc.job_key, group_task, share);
                }
            }
            plugin.update_expected();
            self.put_or_drop_plugin(plugin);
        }
    }

    /// Removes an allocation from its plugins if the servers have told it to stop. The table's index does not move.
    pub(super) fn remove_alloc_from_plugins(&mut self, alloc: &Alloc) -> TxnResult {
        if !alloc.is_server_terminal() {
            return Ok(());
        }
        self.crash_without_group(alloc)?;
        for task in plugin_tasks(alloc) {
            // Nomad stops at the first plugin that does not exist.
            let Some(mut plugin) = self.plugin(&task.plugin_id) else { break };
            plugin.remove_alloc(&alloc.node_id, &alloc.id);
            self.put_or_drop_plugin(plugin);
        }
        Ok(())
    }

    /// Crashes as Nomad does if the allocation's copy of its job lacks the allocation's group.
    fn crash_without_group(&mut self, alloc: &Alloc) -> TxnResult {
        match &alloc.job {
            Some(job) if job.lacks_own_group => {
                self.crash(format!("the job of allocation {} has no group {:?}", alloc.id, alloc.task_group))
            }
            _ => Ok(()),
        }
    }

    /// Removes a purged job and its allocations from their plugins.
    pub(super) fn remove_job_from_plugins(&mut self, job: &Job) -> TxnResult {
        let allocs: Vec<Arc<Alloc>> = self.state.allocs_of(&job.key).cloned().collect();
        for alloc in &allocs {
            self.crash_without_group(alloc)?;
        }
        let of_job = job.groups.iter().flat_map(|group| &group.csi_tasks).map(|task| task.plugin_id.clone());
        let of_allocs = allocs.iter().flat_map(|alloc| plugin_tasks(alloc)).map(|task| task.plugin_id.clone());
        let ids: BTreeSet<Arc<str>> = of_job.chain(of_allocs).collect();
        let plugins: Vec<Plugin> = ids.iter().filter_map(|id| self.plugin(id)).collect();
        if !plugins.is_empty() || !self.rules.purge_keeps_csi_index {
            self.bump_index("csi_plugins");
        }
        for mut plugin in plugins {
            for alloc in &allocs {
                if plugin_tasks(alloc).iter().any(|task| task.plugin_id == plugin.id) {
                    plugin.remove_alloc(&alloc.node_id, &alloc.id);
                }
            }
            // A share stays if only the allocations of an older version added it, for another plugin or in another
            // role.
            let id = plugin.id.clone();
            for task in job.groups.iter().flat_map(|group| &group.csi_tasks).filter(|task| task.plugin_id == id) {
                plugin.set_share(&job.key, task, None);
            }
            plugin.update_expected();
            self.put_or_drop_plugin(plugin);
        }
        Ok(())
    }

    /// Applies CSIPluginDelete (40). It is refused while an allocation or an existing job runs the plugin.
    pub(super) fn csi_plugin_delete(&mut self, request: &IdBody<'_>) -> ApplyResult {
        let Some(mut plugin) = self.plugin(&request.id) else {
            return Ok(Outcome::NoEffect(format!("plugin {:?} does not exist", request.id)));
        };
        let runs_plugin = |key: &JobKey| {
            self.state.job(key).is_some_and(|job| {
                job.groups.iter().flat_map(|group| &group.csi_tasks).any(|task| task.plugin_id == plugin.id)
            })
        };
        let former_jobs: Vec<JobKey> = plugin.jobs().into_iter().filter(|key| !runs_plugin(key)).collect();
        for key in &former_jobs {
            plugin.remove_job(key);
        }
        if !plugin.is_empty() {
            refuse!("plugin {:?} is in use", plugin.id);
        }
        self.delete_row(TABLE, &global(&plugin.id));
        Ok(Outcome::Applied)
    }
}

fn plugin_tasks(alloc: &Alloc) -> &[PluginTask] {
    alloc.group_with_volumes().map_or(&[], |group| &group.csi_tasks)
}
