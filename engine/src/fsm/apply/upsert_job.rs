//! Writing and deleting job rows (docs/nomad/fsm.md 2.1, 2.7).

use std::cmp::Reverse;

use super::*;
use crate::entry::body::job::{CsiPluginConfigBody, GroupBody, JobBody, JobRegister, VolumeRequestBody};
use crate::entry::content::Digest;
use crate::fsm::csi::PluginTask;

const SUBMISSIONS_KEPT: usize = 6;

/// The request that registers a job, if one does.
type Register<'r> = Option<&'r JobRegister<'r>>;

impl Txn<'_> {
    /// `canonical` says whether the state machine fills in defaults for this job (docs/nomad/fsm.md 3).
    pub(in crate::fsm) fn job_row(&self, body: &JobBody<'_>, canonical: bool) -> Job {
        let key = self.state.job_key(or_default(&body.namespace), &body.id);
        let parent_id = match &*body.parent_id {
            "" => Arc::default(),
            parent => self.state.job_key(&key.namespace, parent).id.clone(),
        };
        Job {
            parent_id,
            kind: Word::new(&body.kind),
            stop: body.stop,
            dispatched: body.dispatched,
            periodic: body.periodic.as_ref().map(|p| p.enabled),
            parameterized_block: body.parameterized.0.is_some(),
            status: Word::new(&body.status),
            stable: body.stable,
            version: body.version,
            tag: body.version_tag.as_ref().map(|t| Tag { name: (*t.name).into(), origin: self.origin(t.at) }),
            node_pool: (*body.node_pool).into(),
            dispatch_token: Digest::of_text(&body.dispatch_token),
            groups: body.groups.iter().map(|g| self.group_row(g, &body.kind, canonical.then_some(&key))).collect(),
            indexes: Indexes { create: Index(body.create_index), modify: Index(body.modify_index) },
            job_modify_index: Index(body.job_modify_index),
            submit_time: None,
            resources_from: None,
            origin: self.origin(body.at),
            defaults: canonical.then(|| self.job_defaults()),
            key,
        }
    }

    /// `kind` is the job's type, `canonical` its name if the state machine fills in its defaults.
    pub(super) fn group_row(&self, body: &GroupBody<'_>, kind: &str, canonical: Option<&JobKey>) -> TaskGroup {
        let of = canonical.map(|job| (job, &*body.name));
        let volume =
            |body: &VolumeRequestBody<'_>| VolumeRequest { source: (*body.source).into(), sticky: body.sticky };
        TaskGroup {
            name: (*body.name).into(),
            count: match body.count {
                0 if kind == "system" && canonical.is_some() && self.rules.fills_system_counts() => 1,
                count => count,
            },
            reschedules: body.reschedule.as_ref().is_some_and(|r| r.unlimited || r.attempts > 0),
            scaling: body.scaling.as_ref().map(|scaling| Arc::new(self.scaling_row(scaling, of))),
            csi_tasks: body.csi_tasks.0.iter().map(plugin_task).collect(),
            host_volumes: body.host_volumes.0.iter().map(volume).collect(),
        }
    }

    /// Those that these rules fill in.
    pub(in crate::fsm) fn job_defaults(&self) -> JobDefaults {
        JobDefaults { identity: self.rules.default_identity, system_count: self.rules.fills_system_counts() }
    }

    /// Writes a new job, or the next version of an existing one; with `keep_version`, the version number stays.
    pub(super) fn upsert_job(&mut self, mut job: Job, keep_version: bool, options: Register<'_>) -> Done<Arc<Job>> {
        self.check_namespace_and_pool(&mut job)?;
        let existing = self.state.job(&job.key).cloned();
        self.check_enforced_index(existing.as_deref(), options)?;
        let submission = self.submission_of(&job, existing.as_deref(), keep_version, options);
        let mut job = match &existing {
            Some(existing) => self.next_version(job, existing, keep_version),
            None => self.first_version(job)?,
        };
        self.update_scaling_policies(&mut job);
        self.update_plugins_of_job(&job, existing.as_deref());
        if let (Some(existing), Some(options)) = (existing.filter(|_| self.switch(|r| r.preserve_in_fsm)), options) {
            preserve(&mut job, existing, options);
        }
        let job = Arc::new(job);
        self.ensure_summary(&job);
        self.put_version(&job);
        if let Some(origin) = submission {
            self.put_submission(&job, origin);
        }
        self.state.put_job(&job.key, Some(job.clone()));
        self.bump("jobs");
        Ok(job)
    }

    /// Since 1.6: the source that the request carries, or that of the older version to which the job goes back.
    fn submission_of(&self, job: &Job, existing: Option<&Job>, keep: bool, options: Register<'_>) -> Option<Origin> {
        if !self.rules.job_submissions {
            return None;
        }
        if let Some(at) = options.and_then(|options| options.submission.0) {
            return Some(self.origin(at));
        }
        existing.filter(|existing| !keep && job.version <= existing.version)?;
        let row = self.state.row(TableName::JobSubmissions, &job.key)?.submissions()?;
        row.iter().find(|s| s.version == job.version).map(|s| s.origin)
    }

    fn put_submission(&mut self, job: &Job, origin: Origin) {
        let row = self.state.row(TableName::JobSubmissions, &job.key).and_then(|r| r.submissions());
        let mut row = row.cloned().unwrap_or_default();
        // Marking an old version as stable makes its number current again, so the next one can be used twice.
        if row.iter().any(|s| s.version == job.version) {
            return;
        }
        row.push(Submission { version: job.version, job_modify_index: self.index, origin });
        row.sort_by_key(|s| Reverse((s.job_modify_index, s.version)));
        row.truncate(SUBMISSIONS_KEPT);
        self.put_row(TableName::JobSubmissions, &job.key, self.made(None, Detail::Submissions(row)));
    }

    fn check_namespace_and_pool(&self, job: &mut Job) -> Done {
        let namespace = &job.key.namespace;
        let id = &job.key.id;
        if self.lacks(TableName::Namespaces, namespace) {
            refuse!("job {id:?} is in nonexistent namespace {namespace:?}");
        }
        if self.switch(|r| r.node_pools) {
            if job.node_pool.is_empty() {
                job.node_pool = "default".into();
            }
            if self.lacks(TableName::NodePools, &job.node_pool) {
                refuse!("job {id:?} is in nonexistent node pool {:?}", job.node_pool);
            }
        }
        Ok(())
    }

    fn check_enforced_index(&self, existing: Option<&Job>, options: Register<'_>) -> Done {
        let enforcing = options.filter(|options| options.enforce_index && self.switch(|r| r.enforce_index_in_fsm));
        let Some(wanted) = enforcing.map(|options| options.job_modify_index) else { return Ok(()) };
        match existing.map(|job| job.job_modify_index.0) {
            None if wanted == 0 || self.blind => Ok(()),
            None => refuse!("Enforcing job modify index {wanted}: job does not exist"),
            Some(stored) if wanted == 0 => {
                refuse!("Enforcing job modify index 0: job already exists (its index is {stored})")
            }
            Some(stored) if wanted != stored => {
                refuse!("Enforcing job modify index {wanted}: job exists with conflicting job modify index: {stored}")
            }
            Some(_) => Ok(()),
        }
    }

    fn next_version(&self, mut job: Job, existing: &Job, keep: bool) -> Job {
        job.indexes = self.written(Some(existing.indexes.create));
        if !keep {
            job.job_modify_index = self.index;
            if job.version <= existing.version || !self.switch(|r| r.incoming_version_kept) {
                job.version = existing.version.saturating_add(1);
            }
        }
        // By the incoming job's type and blocks. The parent's counters do not follow (docs/nomad/fsm.md 2.15 e).
        job.status = self.job_status(&job, false);
        job
    }

    fn first_version(&mut self, mut job: Job) -> Done<Job> {
        job.indexes = self.written(None);
        job.job_modify_index = self.index;
        if !self.switch(|r| r.first_version_kept) {
            job.version = 0;
        }
        if self.rules.reset_child_status {
            job.status = Word::EMPTY;
        }
        let job = Arc::new(job);
        let failed = |why| Refusal(format!("setting job status for {:?} failed: {why}", job.key.id));
        let changed = self.set_job_status(&job, false, None).map_err(failed)?;
        Ok(Job::clone(&changed.unwrap_or(job)))
    }

    /// Stops or purges a job.
    pub(super) fn deregister(&mut self, key: &JobKey, purge: bool, submit_time: i64, no_shutdown_delay: bool) -> Done {
        if no_shutdown_delay && self.rules.no_shutdown_delay {
            self.skip_shutdown_delay(key);
        }
        if purge {
            self.delete_job(key)?;
            if self.delete_row(TableName::PeriodicLaunches, key) {
                self.bump("periodic_launch");
            }
            return Ok(());
        }
        let Some(existing) = self.state.job(key) else {
            refuse!("job {:?} in namespace {:?} doesn't exist to be deregistered", key.id, key.namespace);
        };
        let mut job = Job::clone(existing);
        job.stop = true;
        if submit_time != 0 && self.rules.stop_sets_submit_time {
            job.submit_time = Some(submit_time);
        }
        self.disable_scaling(&mut job);
        self.upsert_job(job, false, None)?;
        Ok(())
    }

    fn skip_shutdown_delay(&mut self, key: &JobKey) {
        let Some(created) = self.state.job(key).map(|j| j.indexes.create) else { return };
        let mut allocs: Vec<_> = self.state.allocs_of(key).cloned().collect();
        allocs.sort_by(|a, b| a.id.cmp(&b.id));
        for alloc in allocs.iter().filter(|a| a.job.as_ref().is_some_and(|j| j.create_index == created)) {
            let mut row = Alloc::clone(alloc);
            row.transition.no_shutdown_delay = Some(true);
            row.alloc_modify_index = self.index;
            self.write_alloc(row);
        }
    }

    /// Deletes a job with its versions and its summary, and so its counts of children. The children stay.
    fn delete_job(&mut self, key: &JobKey) -> Done {
        let Some(job) = self.state.job(key).cloned() else {
            refuse!("DeleteJob failed: job not found ({key})");
        };
        self.count_purged_child(&job)?;
        self.state.put_job(key, None);
        self.state.pruning.forget_job(key);
        let folded = fold(key);
        let versions = self.state.versions(&folded).iter().filter(|row| row.key.id == key.id);
        for version in versions.map(|row| row.version).collect::<Vec<_>>() {
            self.state.put_version(&folded, version, None);
        }
        for table in ["jobs", "job_version", "job_summary"] {
            self.bump(table);
        }
        self.remove_job_from_plugins(&job)?;
        self.delete_scaling(key);
        self.delete_row(TableName::JobSubmissions, key);
        self.delete_volume_claims_of(key);
        if self.switch(|r| r.purge_cleans_up) {
            self.clean_up_purged(key);
        }
        if self.state.summary(key).is_some() {
            self.state.put_summary(key, None);
        }
        Ok(())
    }

    /// The rows are written in the order of their IDs, because the history lists them in the order of the writes.
    fn clean_up_purged(&mut self, key: &JobKey) {
        let deployments: BTreeSet<_> = self.state.deployments_of(key).map(|d| d.id.clone()).collect();
        for id in &deployments {
            self.state.put_deployment(id, None);
            self.bump("deployment");
        }
        let has_namesakes = || self.state.names_by_prefix(key).any(|name| name != key);
        let names: Vec<JobKey> = if self.switch_and(Rules::finds_evals_by_prefix, has_namesakes) {
            self.state.names_by_prefix(key).cloned().collect()
        } else {
            vec![key.clone()]
        };
        let mut evals: Vec<_> = names.iter().flat_map(|name| self.state.evals_of(name)).cloned().collect();
        evals.sort_by(|a, b| a.id.cmp(&b.id));
        for eval in evals.iter().filter(|eval| eval.status == "pending") {
            let mut row = Eval::clone(eval);
            row.status = Word::new("complete");
            row.description = Some(format!("job {} deleted", key.id).into());
            // Not `write_eval`: ModifyIndex stays.
            self.state.put_eval(&eval.id, Some(Arc::new(row)));
            self.bump("evals");
        }
        let allocs: BTreeSet<_> = self.state.allocs_of(key).map(|a| a.id.clone()).collect();
        for id in &allocs {
            self.state.put_alloc(id, None);
        }
        if self.rules.purge_moves_allocs || !allocs.is_empty() {
            self.bump("allocs");
        }
    }

    /// Marks a version as stable or not. Nomad then makes that version the job's row, even if a newer one exists. It
    /// also ignores the case of the job ID here.
    pub(super) fn set_stability(&mut self, key: &JobKey, version: u64, stable: bool) -> Done<bool> {
        if self.may_have_kept(key, version) {
            self.doubt = Some(ReplayDoubt::StabilityOfPrunedVersion { job: key.clone(), version });
        }
        let Some(row) = self.state.version(&fold(key), version).filter(|row| row.stable != stable) else {
            return Ok(false);
        };
        let mut job = Job::clone(row);
        job.stable = stable;
        self.upsert_job(job, true, None)?;
        Ok(true)
    }
}

/// Since 1.11.0 a register can take over group counts and task resources from the existing job.
fn preserve(job: &mut Job, existing: Arc<Job>, options: &JobRegister<'_>) {
    if options.preserve_counts {
        for group in Arc::make_mut(&mut job.groups) {
            let old = existing.groups.iter().find(|old| old.name == group.name);
            group.count = old.map_or(group.count, |old| old.count);
        }
    }
    if options.preserve_resources {
        job.resources_from = Some(existing);
    }
}

fn plugin_task(body: &CsiPluginConfigBody<'_>) -> PluginTask {
    PluginTask {
        plugin_id: (*body.id).into(),
        controller: matches!(&*body.kind, "controller" | "monolith"),
        node: matches!(&*body.kind, "node" | "monolith"),
    }
}
