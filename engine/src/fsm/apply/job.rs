//! Applies the messages about jobs: registration, deregistration, stability and version tags (docs/nomad/fsm.md 2.7).
//! `upsert_job` writes the rows.

use super::*;
use crate::entry::body::deployment::DeploymentBody;
use crate::entry::body::eval::EvalBody;
use crate::entry::body::job::{JobApplyTag, JobBatchDeregister, JobDeregister, JobRegister, JobStability};
use crate::entry::body::restart::JobRestart;
use crate::entry::content::Digest;
use crate::types::ChildId;

impl Txn<'_> {
    pub(super) fn job_register(&mut self, request: &JobRegister<'_>) -> ApplyResult {
        let Some(body) = &request.job else { refuse!("the request has no job") };
        let job = self.job_row(body, true);
        if let Some(earlier_job) = self.earlier_dispatch(&job, &request.idempotency_token) {
            return Ok(Outcome::NoEffect(format!("the dispatch made {earlier_job} already (same idempotency token)")));
        }
        let job = self.atomically(|txn| txn.upsert_job(job, false, Some(request)))?;
        self.state.note_reschedule_policies(&job, body);
        let namespace = &*request.namespace;
        if job.is_periodic_active() {
            self.note_first_launch(namespace, &job);
        }
        if let Some(outcome) = self.note_child_launch(namespace, &job)? {
            return Ok(outcome);
        }
        let mut deployment_id = None;
        if let Some(deployment) = &request.deployment
            && self.switch(|rules| rules.deployment_in_register)
        {
            self.register_deployment(deployment, &job)?;
            deployment_id = Some(Id::new(&deployment.id));
        }
        if let Some(eval) = &request.eval {
            self.write_carried_eval(eval, deployment_id)?;
        }
        Ok(Outcome::Applied)
    }

    /// Returns the job that an earlier dispatch of the same parent created with this idempotency token (#27353).
    fn earlier_dispatch(&self, job: &Job, token: &str) -> Option<JobKey> {
        if token.is_empty() || !self.switch(|rules| rules.idempotency_in_fsm) {
            return None;
        }
        let keys = self.state.jobs_of_tokens.get(&Digest::of_text(token))?;
        let with_token = keys.iter().filter_map(|key| self.state.job(key));
        let siblings = with_token
            .filter(|earlier| earlier.parent_id == job.parent_id && earlier.key.namespace == job.key.namespace);
        siblings.map(|sibling| sibling.key.clone()).min()
    }

    /// Gives a periodic job its row of launches unless it has one. The time comes from the server's clock, so it is
    /// unknown.
    fn note_first_launch(&mut self, namespace: &str, job: &Job) {
        let key = JobKey::new(namespace, job.key.id.clone());
        if self.state.row(TableName::PeriodicLaunches, &key).is_none() {
            self.put_row(TableName::PeriodicLaunches, &key, self.new_row(None, Detail::Launch(None)));
            self.bump_index("periodic_launch");
        }
    }

    /// Sets a periodic parent's last launch to the time in the child's ID. Nomad looks up the parent in the namespace
    /// of the request, and not in that of the job. If this returns an outcome, Nomad drops the rest of the entry.
    fn note_child_launch(&mut self, namespace: &str, job: &Job) -> TxnResult<Option<Outcome>> {
        if job.parent_id.is_empty() {
            return Ok(None);
        }
        let key = JobKey::new(namespace, job.parent_id.clone());
        let Some(parent) = self.state.job(&key) else {
            if self.may_lack_rows {
                return Ok(None);
            }
            let cause = if namespace.is_empty() {
                "the key Body.Namespace is missing".to_owned()
            } else {
                format!("the parent {key} does not exist")
            };
            let why = format!("{cause}, so what the entry carries beside the job is dropped");
            return Ok(Some(Outcome::AppliedWithout(why)));
        };
        if !parent.is_periodic() || parent.is_parameterized() {
            return Ok(None);
        }
        let Some(launch) = ChildId::parse(&job.key.id).and_then(ChildId::scheduled_second) else {
            refuse!("couldn't parse launch time from eval: {}", job.key.id);
        };
        let launch = Detail::Launch(Some(GoTime::from_unix_seconds(launch)));
        self.upsert_row(TableName::PeriodicLaunches, &key, self.new_row(None, launch));
        self.bump_index("periodic_launch");
        Ok(None)
    }

    /// Writes the deployment that a registration carries, and cancels the job's latest one if that is active
    /// (docs/nomad/state-rows.md 4.10).
    fn register_deployment(&mut self, body: &DeploymentBody<'_>, job: &Job) -> TxnResult {
        let deployments = self.state.deployments_of(&job.key);
        let latest = deployments.max_by_key(|deployment| (deployment.indexes.create, deployment.id.clone())).cloned();
        if let Some(latest) = latest
            && latest.is_active()
        {
            let mut row = Deployment::clone(&latest);
            row.status = Word::new("cancelled");
            row.description = "Cancelled due to newer version of job".into();
            self.atomically(|txn| txn.upsert_deployment(row))?;
        }
        let mut row = self.deployment_row(body);
        row.job_create_index = job.indexes.create.0;
        row.job_modify_index = job.indexes.modify.0;
        row.job_spec_modify_index = job.job_modify_index.0;
        row.job_version = job.version;
        self.atomically(|txn| txn.upsert_deployment(row))
    }

    /// Writes the evaluation that a registration or a deregistration carries, in a transaction of its own.
    fn write_carried_eval(&mut self, body: &EvalBody<'_>, deployment: Option<Id>) -> TxnResult {
        if !self.switch(|rules| rules.eval_in_register) {
            return Ok(());
        }
        let mut row = self.eval_row(body);
        row.job_modify_index = Some(self.index);
        if let Some(id) = deployment {
            row.deployment_id = id;
        }
        self.atomically(|txn| {
            let status_update = StatusUpdate::recompute(&row.job);
            txn.store_eval(row, body);
            txn.set_job_statuses(vec![status_update], false)
        })
    }

    /// Applies JobDeregister (5). The evaluation is written even if the rest is refused.
    pub(super) fn job_deregister(&mut self, request: &JobDeregister<'_>) -> ApplyResult {
        let key = JobKey::new(&*request.namespace, &*request.job_id);
        let result =
            self.atomically(|txn| txn.deregister(&key, request.purge, request.submit_time, request.no_shutdown_delay));
        if let Some(eval) = &request.eval {
            self.write_carried_eval(eval, None)?;
        }
        result.map(|()| Outcome::Applied)
    }

    pub(super) fn job_batch_deregister(&mut self, request: &JobBatchDeregister<'_>) -> ApplyResult {
        self.atomically(|txn| {
            for (name, options) in request.jobs.iter() {
                let key = JobKey::new(&*name.namespace, &*name.id);
                txn.deregister(&key, options.purge, request.submit_time, false)?;
            }
            if !request.evals.is_empty() && !txn.switch(|rules| rules.batch_deregister_without_evals) {
                txn.upsert_evals(&request.evals)?;
            }
            Ok(Outcome::applied_if(!request.jobs.is_empty(), "it names no job"))
        })
    }

    pub(super) fn job_stability(&mut self, request: &JobStability<'_>) -> ApplyResult {
        let key = JobKey::new(&*request.namespace, &*request.job_id);
        let changed = self.atomically(|txn| txn.set_stability(&key, request.job_version, request.stable))?;
        Ok(Outcome::applied_if(changed || self.doubt.is_some(), "the version does not exist or is as asked already"))
    }

    /// Sets a tag on a version of a job, or removes one.
    pub(super) fn job_version_tag(&mut self, request: &JobApplyTag<'_>) -> ApplyResult {
        let key = JobKey::new(or_default(&request.namespace), &*request.job_id);
        let mut version = request.version;
        if version == 0 && request.latest && self.switch(|rules| rules.tag_latest_version) {
            let Some(job) = self.state.job(&key) else {
                return self.crash(format!("job {key} has no latest version to tag"));
            };
            version = job.version;
        }
        let version = self.version_to_tag(&key, request, version)?;
        if self.may_have_kept(&key, version) {
            self.state.pruning.note(&key, version, request.tag.as_ref().map(|tag| (*tag.name).into()));
            return self.in_doubt(ReplayDoubt::TagOfPrunedVersion { job: key, version });
        }
        let Some(row) = self.state.version(&fold(&key), version).filter(|row| row.key.id == key.id) else {
            refuse!("job {:?} version {version} not found", key.id);
        };
        let mut row = Job::clone(row);
        // Nomad refuses the tag if a version that it has kept has the same one.
        if let Some(tag) = &request.tag
            && let Some(version) = self.state.pruning.tagged(&key, &tag.name)
        {
            self.doubt = Some(ReplayDoubt::TagOfPrunedVersion { job: key.clone(), version });
        }
        row.tag = request.tag.as_ref().map(|tag| Tag { name: (*tag.name).into(), origin: self.origin(tag.at) });
        row.indexes.modify = self.index;
        let row = Arc::new(row);
        // The version's row keeps the status that it was stored with, which can be older than the job's status.
        if self.state.job(&key).is_some_and(|job| job.version == row.version) {
            if row.node_pool.is_empty() {
                refuse!("missing value for index 'pool' (version {} of {key} is older than Nomad 1.6)", row.version);
            }
            self.state.put_job(&key, Some(row.clone()));
        }
        self.put_version(&row);
        Ok(Outcome::Applied)
    }

    /// Applies an entry of the early design of `nomad job restart`. It had a table of its own, whose IDs must be UUIDs,
    /// in upper or lower case.
    pub(super) fn job_restart(&mut self, request: &JobRestart<'_>) -> ApplyResult {
        if request.id.is_empty() {
            refuse!("the restart has no ID");
        }
        let id = request.id.to_ascii_lowercase();
        if !matches!(Id::new(&id), Id::Uuid(_)) {
            refuse!("the restart's ID {:?} is no UUID", request.id);
        }
        self.upsert_row(TableName::JobRestarts, &global(&id), self.new_row(request.at, Detail::Nothing));
        self.applied_to("restart")
    }

    /// Returns the version whose tag the request sets or removes. `version` is the one that the request names.
    fn version_to_tag(&self, key: &JobKey, request: &JobApplyTag<'_>, version: u64) -> TxnResult<u64> {
        let folded = fold(key);
        let mut rows = self.state.versions(&folded).iter().filter(|row| row.key.id == key.id);
        let has_tag = |row: &Job, name: &str| row.tag.as_ref().is_some_and(|tag| *tag.name == *name);
        let Some(tag) = &request.tag else {
            // The request removes a tag, so the tag's name selects the version.
            let stored = rows.rfind(|row| has_tag(row, &request.name)).map(|row| row.version);
            return match stored.or(self.state.pruning.tagged(key, &request.name)) {
                Some(version) => Ok(version),
                None => refuse!("tag {:?} not found on job {:?}", request.name, key.id),
            };
        };
        if let Some(tagged) = rows.find(|row| row.version != version && has_tag(row, &tag.name)) {
            let tag = &tag.name;
            let job = &key.id;
            let version = tagged.version;
            refuse!("tag {tag:?} already exists on a different version of job {job:?} (version {version})");
        }
        Ok(version)
    }
}
