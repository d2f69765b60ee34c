//! Writes and deletes the rows of jobs, with their versions and submissions (docs/nomad/fsm.md 2.1, 2.7). A submission
//! is the source text from which a version was parsed.

use std::cmp::Reverse;

use super::*;
use crate::entry::body::job::{CsiPluginConfigBody, GroupBody, JobBody, JobRegister, VolumeRequestBody};
use crate::entry::content::Digest;
use crate::fsm::csi::PluginTask;

const SUBMISSIONS_KEPT: usize = 6;

/// The registration that writes a job. It is `None` for other writes, such as a stop or a deployment's revert.
type Registration<'r> = Option<&'r JobRegister<'r>>;

impl Txn<'_> {
    /// Makes the row of a job. `fills_defaults` is true if the state machine fills in the job's defaults
    /// (docs/nomad/fsm.md 3).
    pub(in crate::fsm) fn job_row(&self, body: &JobBody<'_>, fills_defaults: bool) -> Job {
        let key = self.state.job_key(or_default(&body.namespace), &body.id);
        let parent_id = match &*body.parent_id {
            "" => Arc::default(),
            parent => self.state.job_key(&key.namespace, parent).id.clone(),
        };
        let key_for_defaults = if fills_defaults { Some(&key) } else { None };
        Job {
            parent_id,
            kind: Word::new(&body.kind),
            stop: body.stop,
            dispatched: body.dispatched,
            periodic: body.periodic.as_ref().map(|periodic| periodic.enabled),
            parameterized_block: body.parameterized.is_present(),
            status: Word::new(&body.status),
            stable: body.stable,
            version: body.version,
            tag: body.version_tag.as_ref().map(|tag| Tag { name: (*tag.name).into(), origin: self.origin(tag.at) }),
            node_pool: (*body.node_pool).into(),
            dispatch_token: Digest::of_text(&body.dispatch_token),
            groups: body.groups.iter().map(|group| self.group_row(group, &body.kind, key_for_defaults)).collect(),
            indexes: Indexes { create: Index(body.create_index), modify: Index(body.modify_index) },
            job_modify_index: Index(body.job_modify_index),
            submit_time: None,
            resources_from: None,
            origin: self.origin(body.at),
            defaults: if fills_defaults { Some(self.job_defaults()) } else { None },
            key,
        }
    }

    /// Makes a task group of a job of the type `kind`. `job` is the job's key if the state machine fills in its
    /// defaults, and `None` otherwise.
    pub(super) fn group_row(&self, body: &GroupBody<'_>, kind: &str, job: Option<&JobKey>) -> TaskGroup {
        let owner = job.map(|job| (job, &*body.name));
        let volume =
            |body: &VolumeRequestBody<'_>| VolumeRequest { source: (*body.source).into(), sticky: body.sticky };
        TaskGroup {
            name: (*body.name).into(),
            count: match body.count {
                0 if kind == "system" && job.is_some() && self.rules.fills_system_counts() => 1,
                count => count,
            },
            reschedules: body.reschedule.as_ref().is_some_and(|policy| policy.unlimited || policy.attempts > 0),
            scaling: body.scaling.as_ref().map(|scaling| Arc::new(self.scaling_row(scaling, owner))),
            csi_tasks: body.csi_tasks.0.iter().map(plugin_task).collect(),
            host_volumes: body.host_volumes.0.iter().map(volume).collect(),
        }
    }

    /// Returns the defaults that the current rules fill in.
    pub(in crate::fsm) fn job_defaults(&self) -> JobDefaults {
        JobDefaults { identity: self.rules.default_identity, system_count: self.rules.fills_system_counts() }
    }

    /// Writes a new job, or the next version of an existing one. With `keep_version`, the version number stays.
    pub(super) fn upsert_job(
        &mut self,
        mut job: Job,
        keep_version: bool,
        request: Registration<'_>,
    ) -> TxnResult<Arc<Job>> {
        self.check_namespace_and_pool(&mut job)?;
        let existing = self.state.job(&job.key).cloned();
        self.check_enforced_index(existing.as_deref(), request)?;
        let submission = self.submission_of(&job, existing.as_deref(), keep_version, request);
        let mut job = match &existing {
            Some(existing) => self.next_version(job, existing, keep_version),
            None => self.first_version(job)?,
        };
        self.update_scaling_policies(&mut job);
        self.update_plugins_of_job(&job, existing.as_deref());
        if let Some(existing) = existing
            && self.switch(|rules| rules.preserve_in_fsm)
            && let Some(request) = request
        {
            preserve(&mut job, existing, request);
        }
        let job = Arc::new(job);
        self.ensure_summary(&job);
        self.put_version(&job);
        if let Some(origin) = submission {
            self.put_submission(&job, origin);
        }
        self.state.put_job(&job.key, Some(job.clone()));
        self.bump_index("jobs");
        Ok(job)
    }

    /// Returns the origin of the submission for a job's new version, which Nomad keeps since 1.6. It is the one that
    /// the request carries, or else that of the older version to which the job is reverted.
    fn submission_of(
        &self,
        job: &Job,
        existing: Option<&Job>,
        keep_version: bool,
        request: Registration<'_>,
    ) -> Option<Origin> {
        if !self.rules.job_submissions {
            return None;
        }
        if let Some(at) = request.and_then(|request| request.submission.offset()) {
            return Some(self.origin(at));
        }
        let is_revert = !keep_version && existing.is_some_and(|existing| job.version <= existing.version);
        if !is_revert {
            return None;
        }
        let submissions = self.state.row(TableName::JobSubmissions, &job.key)?.submissions()?;
        submissions.iter().find(|submission| submission.version == job.version).map(|submission| submission.origin)
    }

    fn put_submission(&mut self, job: &Job, origin: Origin) {
        let stored = self.state.row(TableName::JobSubmissions, &job.key).and_then(|row| row.submissions());
        let mut submissions = stored.cloned().unwrap_or_default();
        // Marking an old version as stable makes its number current again, so the next number can be used twice.
        if submissions.iter().any(|submission| submission.version == job.version) {
            return;
        }
        submissions.push(Submission { version: job.version, job_modify_index: self.index, origin });
        submissions.sort_by_key(|submission| Reverse((submission.job_modify_index, submission.version)));
        submissions.truncate(SUBMISSIONS_KEPT);
        self.put_row(TableName::JobSubmissions, &job.key, self.new_row(None, Detail::Submissions(submissions)));
    }

    /// Refuses a job whose namespace or node pool does not exist. A job without a pool gets the pool `default`.
    fn check_namespace_and_pool(&self, job: &mut Job) -> TxnResult {
        let namespace = &job.key.namespace;
        let id = &job.key.id;
        if self.lacks_row(TableName::Namespaces, namespace) {
            refuse!("job {id:?} is in nonexistent namespace {namespace:?}");
        }
        if self.switch(|rules| rules.node_pools) {
            if job.node_pool.is_empty() {
                job.node_pool = "default".into();
            }
            if self.lacks_row(TableName::NodePools, &job.node_pool) {
                refuse!("job {id:?} is in nonexistent node pool {:?}", job.node_pool);
            }
        }
        Ok(())
    }

    fn check_enforced_index(&self, existing: Option<&Job>, request: Registration<'_>) -> TxnResult {
        let Some(request) = request else { return Ok(()) };
        if !request.enforce_index || !self.switch(|rules| rules.enforce_index_in_fsm) {
            return Ok(());
        }
        let wanted = request.job_modify_index;
        match existing.map(|job| job.job_modify_index.0) {
            None if wanted == 0 || self.may_lack_rows => Ok(()),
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

    fn next_version(&self, mut job: Job, existing: &Job, keep_version: bool) -> Job {
        job.indexes = self.new_indexes(Some(existing.indexes.create));
        if !keep_version {
            job.job_modify_index = self.index;
            if job.version <= existing.version || !self.switch(|rules| rules.incoming_version_kept) {
                job.version = existing.version.saturating_add(1);
            }
        }
        // The status is computed from the incoming job's type and blocks. If it changes, Nomad does not update the
        // parent's counters (docs/nomad/fsm.md 2.15 e).
        job.status = self.job_status(&job, false);
        job
    }

    fn first_version(&mut self, mut job: Job) -> TxnResult<Job> {
        job.indexes = self.new_indexes(None);
        job.job_modify_index = self.index;
        if !self.switch(|rules| rules.first_version_kept) {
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
    pub(super) fn deregister(
        &mut self,
        key: &JobKey,
        purge: bool,
        submit_time: i64,
        no_shutdown_delay: bool,
    ) -> TxnResult {
        if no_shutdown_delay && self.rules.no_shutdown_delay {
            self.skip_shutdown_delay(key);
        }
        if purge {
            self.delete_job(key)?;
            if self.delete_row(TableName::PeriodicLaunches, key) {
                self.bump_index("periodic_launch");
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

    /// Marks a job's allocations to stop without their shutdown delay. Those of an earlier, purged job are left alone.
    fn skip_shutdown_delay(&mut self, key: &JobKey) {
        let Some(created) = self.state.job(key).map(|job| job.indexes.create) else { return };
        let mut allocs: Vec<_> = self.state.allocs_of(key).cloned().collect();
        allocs.sort_by(|a, b| a.id.cmp(&b.id));
        for alloc in allocs.iter().filter(|alloc| alloc.job.as_ref().is_some_and(|copy| copy.create_index == created)) {
            let mut row = Alloc::clone(alloc);
            row.transition.no_shutdown_delay = Some(true);
            row.alloc_modify_index = self.index;
            self.write_alloc(row);
        }
    }

    /// Deletes a job with its versions and its summary, which has its counts of children. The children stay.
    fn delete_job(&mut self, key: &JobKey) -> TxnResult {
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
            self.bump_index(table);
        }
        self.remove_job_from_plugins(&job)?;
        self.delete_scaling(key);
        self.delete_row(TableName::JobSubmissions, key);
        self.delete_volume_claims_of(key);
        if self.switch(|rules| rules.purge_cleans_up) {
            self.clean_up_purged(key);
        }
        if self.state.summary(key).is_some() {
            self.state.put_summary(key, None);
        }
        Ok(())
    }

    /// Deletes a purged job's deployments and allocations, and completes its pending evaluations. The rows are written
    /// in the order of their IDs, because the history lists them in the order of the writes.
    fn clean_up_purged(&mut self, key: &JobKey) {
        let deployments: BTreeSet<_> = self.state.deployments_of(key).map(|deployment| deployment.id.clone()).collect();
        for id in &deployments {
            self.state.put_deployment(id, None);
            self.bump_index("deployment");
        }
        let is_prefix_of_other_jobs = || self.state.names_by_prefix(key).any(|name| name != key);
        let names: Vec<JobKey> = if self.switch_and(Rules::finds_evals_by_prefix, is_prefix_of_other_jobs) {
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
            // This bypasses `write_eval`, because the ModifyIndex stays.
            self.state.put_eval(&eval.id, Some(Arc::new(row)));
            self.bump_index("evals");
        }
        let allocs: BTreeSet<_> = self.state.allocs_of(key).map(|alloc| alloc.id.clone()).collect();
        for id in &allocs {
            self.state.put_alloc(id, None);
        }
        if self.rules.purge_moves_allocs || !allocs.is_empty() {
            self.bump_index("allocs");
        }
    }

    /// Marks a version as stable or not, and returns true if that changed it. Nomad then makes that version the job's
    /// row, even if a newer one exists. It also ignores the case of the job ID here.
    pub(super) fn set_stability(&mut self, key: &JobKey, version: u64, stable: bool) -> TxnResult<bool> {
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

/// Copies the counts of groups and the resources of tasks from the existing job, if the request asks for that (since
/// 1.11.0).
fn preserve(job: &mut Job, existing: Arc<Job>, request: &JobRegister<'_>) {
    if request.preserve_counts {
        for group in Arc::make_mut(&mut job.groups) {
            if let Some(old) = existing.groups.iter().find(|old| old.name == group.name) {
                group.count = old.count;
            }
        }
    }
    if request.preserve_resources {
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
