//! CSI plugins. No message registers them: they grow out of nodes, jobs and allocations (docs/nomad/state-rows.md 6.6).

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
            controller: body.controller_info.0.is_some(),
            node: body.node_info.0.is_some(),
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
        self.upsert_row(TABLE, &global(&plugin.id), self.made(None, Detail::Plugin(plugin)));
    }

    fn put_or_drop_plugin(&mut self, plugin: Plugin) {
        if plugin.is_empty() {
            self.delete_row(TABLE, &global(&plugin.id));
        } else {
            self.put_plugin(plugin);
        }
    }

    /// When a node registers: updates the plugins that it reports, and removes it from the others.
    pub(super) fn update_plugins_of_node(&mut self, node: &Node) {
        for info in node.csi_controllers.iter().chain(node.csi_nodes.iter()) {
            if info.healthy || self.plugin(&info.plugin_id).is_some() {
                let mut plugin = self.plugin_or_new(&info.plugin_id);
                plugin.add_info(&node.id, info);
                self.put_plugin(plugin);
            }
        }
        let names = |infos: &[Arc<Info>], id: &str| infos.iter().any(|info| *info.plugin_id == *id);
        let ids: Vec<Arc<str>> = self.state.rows(TABLE).map(|(key, _)| key.id.clone()).collect();
        for id in ids {
            let Some(mut plugin) = self.plugin(&id) else { continue };
            if plugin.remove_node(&node.id, names(&node.csi_controllers, &id), names(&node.csi_nodes, &id)) {
                self.put_or_drop_plugin(plugin);
            }
        }
        self.bump("csi_plugins");
    }

    /// When a node is deleted.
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
        self.bump("csi_plugins");
    }

    /// When a job is written: replaces the shares of the old row. Those of a system job depend on its summary, so they
    /// follow in [`Txn::update_plugins_of_summary`].
    pub(super) fn update_plugins_of_job(&mut self, job: &Job, before: Option<&Job>) {
        let mut plugins: BTreeMap<Arc<str>, Plugin> = BTreeMap::new();
        for (job, present) in before.map(|b| (b, false)).into_iter().chain([(job, true)]) {
            for group in job.groups.iter() {
                for task in &group.csi_tasks {
                    let id = &task.plugin_id;
                    let plugin = plugins.entry(id.clone()).or_insert_with(|| self.plugin_or_new(id));
                    if job.kind != "system" {
                        plugin.set_share(&job.key, task, present.then_some(group.count));
                    }
                }
            }
        }
        for (_, mut plugin) in plugins {
            plugin.sum_up();
            self.put_plugin(plugin);
        }
        self.bump("csi_plugins");
    }

    /// When an allocation changes its job's summary. The table's index does not move.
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
                for other in group.csi_tasks.iter().filter(|other| other.plugin_id == task.plugin_id) {
                    plugin.set_share(&alloc.job_key, other, (!job.dead).then_some(expected));
                }
            }
            plugin.sum_up();
            self.put_or_drop_plugin(plugin);
        }
    }

    /// When an allocation is to stop. The table's index does not move.
    pub(super) fn remove_alloc_from_plugins(&mut self, alloc: &Alloc) -> Done {
        if !alloc.is_server_terminal() {
            return Ok(());
        }
        self.needs_own_group(alloc)?;
        for task in plugin_tasks(alloc) {
            // Nomad stops at the first plugin that does not exist.
            let Some(mut plugin) = self.plugin(&task.plugin_id) else { break };
            plugin.remove_alloc(&alloc.node_id, &alloc.id);
            self.put_or_drop_plugin(plugin);
        }
        Ok(())
    }

    fn needs_own_group(&mut self, alloc: &Alloc) -> Done {
        match &alloc.job {
            Some(job) if job.lacks_own_group => {
                self.crash(format!("the job of allocation {} has no group {:?}", alloc.id, alloc.task_group))
            }
            _ => Ok(()),
        }
    }

    /// When a job is purged: its allocations leave their plugins too.
    pub(super) fn remove_job_from_plugins(&mut self, job: &Job) -> Done {
        let allocs: Vec<Arc<Alloc>> = self.state.allocs_of(&job.key).cloned().collect();
        for alloc in &allocs {
            self.needs_own_group(alloc)?;
        }
        let of_job = job.groups.iter().flat_map(|group| &group.csi_tasks).map(|task| task.plugin_id.clone());
        let of_allocs = allocs.iter().flat_map(|alloc| plugin_tasks(alloc)).map(|task| task.plugin_id.clone());
        let ids: BTreeSet<Arc<str>> = of_job.chain(of_allocs).collect();
        let plugins: Vec<Plugin> = ids.iter().filter_map(|id| self.plugin(id)).collect();
        if !plugins.is_empty() || !self.rules.purge_keeps_csi_index {
            self.bump("csi_plugins");
        }
        for mut plugin in plugins {
            for alloc in &allocs {
                if plugin_tasks(alloc).iter().any(|task| task.plugin_id == plugin.id) {
                    plugin.remove_alloc(&alloc.node_id, &alloc.id);
                }
            }
            // What the allocations of an older version added for another plugin or role stays.
            let id = plugin.id.clone();
            for task in job.groups.iter().flat_map(|group| &group.csi_tasks).filter(|task| task.plugin_id == id) {
                plugin.set_share(&job.key, task, None);
            }
            plugin.sum_up();
            self.put_or_drop_plugin(plugin);
        }
        Ok(())
    }

    /// CSIPluginDelete (40): refused while an allocation or an existing job runs it.
    pub(super) fn csi_plugin_delete(&mut self, request: &IdBody<'_>) -> Applied {
        let Some(mut plugin) = self.plugin(&request.id) else {
            return Ok(Outcome::NoEffect(format!("plugin {:?} does not exist", request.id)));
        };
        let runs_it = |key: &JobKey| {
            self.state.job(key).is_some_and(|job| {
                job.groups.iter().flat_map(|group| &group.csi_tasks).any(|task| task.plugin_id == plugin.id)
            })
        };
        let gone: Vec<JobKey> = plugin.jobs().into_iter().filter(|key| !runs_it(key)).collect();
        for key in &gone {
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
