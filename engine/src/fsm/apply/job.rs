//! Job registration, deregistration, stability and version tags (docs/nomad/fsm.md 2.7).

use super::*;
use crate::entry::body::deployment::DeploymentBody;
use crate::entry::body::eval::EvalBody;
use crate::entry::body::job::{JobApplyTag, JobBatchDeregister, JobDeregister, JobRegister, JobStability};
use crate::entry::body::restart::JobRestart;
use crate::entry::content::Digest;
use crate::types::ChildId;

impl Txn<'_> {
    pub(super) fn job_register(&mut self, request: &JobRegister<'_>) -> Applied {
        let Some(body) = &request.job else { refuse!("the request has no job") };
        let job = self.job_row(body, true);
        if let Some(twin) = self.same_dispatch(&job, &request.idempotency_token) {
            return Ok(Outcome::NoEffect(format!("the dispatch made {twin} already (same idempotency token)")));
        }
        let job = self.atomically(|t| t.upsert_job(job, false, Some(request)))?;
        self.state.note_reschedule_policies(&job, body);
        let namespace = &*request.namespace;
        if job.is_periodic_active() {
            self.note_first_launch(namespace, &job);
        }
        if let Some(end) = self.note_child_launch(namespace, &job)? {
            return Ok(end);
        }
        let deployment = request.deployment.as_ref().filter(|_| self.switch(|r| r.deployment_in_register));
        if let Some(body) = deployment {
            self.register_deployment(body, &job)?;
        }
        if let Some(eval) = &request.eval {
            let deployment = deployment.map(|d| Id::new(&d.id));
            self.embedded_eval(eval, deployment)?;
        }
        Ok(Outcome::Applied)
    }

    /// The job that an earlier dispatch with the same token created (#27353).
    fn same_dispatch(&self, job: &Job, token: &str) -> Option<JobKey> {
        if token.is_empty() || !self.switch(|r| r.idempotency_in_fsm) {
            return None;
        }
        let others =
            self.state.jobs_of_tokens.get(&Digest::of_text(token))?.iter().filter_map(|key| self.state.job(key));
        let twins = others.filter(|other| other.parent_id == job.parent_id && other.key.namespace == job.key.namespace);
        twins.map(|twin| twin.key.clone()).min()
    }

    /// The launch time is the server's clock.
    fn note_first_launch(&mut self, namespace: &str, job: &Job) {
        let key = JobKey::new(namespace, job.key.id.clone());
        if self.state.row(TableName::PeriodicLaunches, &key).is_none() {
            self.put_row(TableName::PeriodicLaunches, &key, self.made(None, Detail::Launch(None)));
            self.bump("periodic_launch");
        }
    }

    /// Sets a periodic parent's last launch to the time in the child's ID. Nomad looks up the parent in the namespace
    /// of the request, not of the job. If it returns an outcome, Nomad drops the rest of the entry.
    fn note_child_launch(&mut self, namespace: &str, job: &Job) -> Done<Option<Outcome>> {
        if job.parent_id.is_empty() {
            return Ok(None);
        }
        let key = JobKey::new(namespace, job.parent_id.clone());
        let Some(parent) = self.state.job(&key) else {
            let lack = if namespace.is_empty() {
                "the key Body.Namespace is missing".to_owned()
            } else {
                format!("the parent {key} does not exist")
            };
            let why = format!("{lack}, so what the entry carries beside the job is dropped");
            return Ok((!self.blind).then_some(Outcome::AppliedWithout(why)));
        };
        if !parent.is_periodic() || parent.is_parameterized() {
            return Ok(None);
        }
        let Some(launch) = ChildId::parse(&job.key.id).and_then(ChildId::scheduled_second) else {
            refuse!("couldn't parse launch time from eval: {}", job.key.id);
        };
        let launch = Detail::Launch(Some(GoTime::from_unix_seconds(launch)));
        self.upsert_row(TableName::PeriodicLaunches, &key, self.made(None, launch));
        self.bump("periodic_launch");
        Ok(None)
    }

    /// The deployment of a register replaces the job's latest one (docs/nomad/state-rows.md 4.10).
    fn register_deployment(&mut self, body: &DeploymentBody<'_>, job: &Job) -> Done {
        let latest = self.state.deployments_of(&job.key).max_by_key(|d| (d.indexes.create, d.id.clone())).cloned();
        if let Some(latest) = latest.filter(|d| d.is_active()) {
            let mut row = Deployment::clone(&latest);
            row.status = Word::new("cancelled");
            row.description = "Cancelled due to newer version of job".into();
            self.atomically(|t| t.upsert_deployment(row))?;
        }
        let mut row = self.deployment_row(body);
        row.job_create_index = job.indexes.create.0;
        row.job_modify_index = job.indexes.modify.0;
        row.job_spec_modify_index = job.job_modify_index.0;
        row.job_version = job.version;
        self.atomically(|t| t.upsert_deployment(row))
    }

    /// Writes the evaluation that a register or deregister carries, in a transaction of its own.
    fn embedded_eval(&mut self, body: &EvalBody<'_>, deployment: Option<Id>) -> Done {
        if !self.switch(|r| r.eval_in_register) {
            return Ok(());
        }
        let mut row = self.eval_row(body);
        row.job_modify_index = Some(self.index);
        if let Some(id) = deployment {
            row.deployment_id = id;
        }
        self.atomically(|t| {
            let due = vec![(row.job.clone(), None)];
            t.nest_eval(row, body);
            t.set_job_statuses(due, false)
        })
    }

    /// JobDeregister (5). The evaluation is written even if the rest is refused.
    pub(super) fn job_deregister(&mut self, request: &JobDeregister<'_>) -> Applied {
        let key = JobKey::new(&*request.namespace, &*request.job_id);
        let result =
            self.atomically(|t| t.deregister(&key, request.purge, request.submit_time, request.no_shutdown_delay));
        if let Some(eval) = &request.eval {
            self.embedded_eval(eval, None)?;
        }
        result.map(|()| Outcome::Applied)
    }

    pub(super) fn job_batch_deregister(&mut self, request: &JobBatchDeregister<'_>) -> Applied {
        self.atomically(|t| {
            for (name, options) in &request.jobs.0 {
                let key = JobKey::new(&*name.namespace, &*name.id);
                t.deregister(&key, options.purge, request.submit_time, false)?;
            }
            if !request.evals.is_empty() && !t.switch(|r| r.batch_deregister_without_evals) {
                t.upsert_evals(&request.evals)?;
            }
            Ok(Outcome::applied_if(!request.jobs.0.is_empty(), "it names no job"))
        })
    }

    pub(super) fn job_stability(&mut self, request: &JobStability<'_>) -> Applied {
        let key = JobKey::new(&*request.namespace, &*request.job_id);
        let changed = self.atomically(|t| t.set_stability(&key, request.job_version, request.stable))?;
        Ok(Outcome::applied_if(changed || self.doubt.is_some(), "the version does not exist or is as asked already"))
    }

    pub(super) fn job_version_tag(&mut self, request: &JobApplyTag<'_>) -> Applied {
        let key = JobKey::new(or_default(&request.namespace), &*request.job_id);
        let mut version = request.version;
        if version == 0 && request.latest && self.switch(|r| r.tag_latest_version) {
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
        if let Some(version) = request.tag.as_ref().and_then(|tag| self.state.pruning.tagged(&key, &tag.name)) {
            self.doubt = Some(ReplayDoubt::TagOfPrunedVersion { job: key.clone(), version });
        }
        row.tag = request.tag.as_ref().map(|t| Tag { name: (*t.name).into(), origin: self.origin(t.at) });
        row.indexes.modify = self.index;
        let row = Arc::new(row);
        // The row keeps the status it was stored with, which can be an older one than the job's.
        if self.state.job(&key).is_some_and(|job| job.version == row.version) {
            if row.node_pool.is_empty() {
                refuse!("missing value for index 'pool' (version {} of {key} is older than Nomad 1.6)", row.version);
            }
            self.state.put_job(&key, Some(row.clone()));
        }
        self.put_version(&row);
        Ok(Outcome::Applied)
    }

    /// The early design of `nomad job restart` had a table of its own, which takes only UUIDs, of either case.
    pub(super) fn job_restart(&mut self, request: &JobRestart<'_>) -> Applied {
        if request.id.is_empty() {
            refuse!("the restart has no ID");
        }
        let id = request.id.to_ascii_lowercase();
        if !matches!(Id::new(&id), Id::Uuid(_)) {
            refuse!("the restart's ID {:?} is no UUID", request.id);
        }
        self.upsert_row(TableName::JobRestarts, &global(&id), self.made(request.at, Detail::Nothing));
        self.applied("restart")
    }

    fn version_to_tag(&self, key: &JobKey, request: &JobApplyTag<'_>, version: u64) -> Done<u64> {
        let folded = fold(key);
        let rows = || self.state.versions(&folded).iter().filter(|j| j.key.id == key.id);
        let has = |j: &Job, name: &str| j.tag.as_ref().is_some_and(|t| *t.name == *name);
        let Some(tag) = &request.tag else {
            let stored = rows().rfind(|j| has(j, &request.name)).map(|row| row.version);
            return match stored.or(self.state.pruning.tagged(key, &request.name)) {
                Some(version) => Ok(version),
                None => refuse!("tag {:?} not found on job {:?}", request.name, key.id),
            };
        };
        if let Some(other) = rows().find(|j| j.version != version && has(j, &tag.name)) {
            let tag = &tag.name;
            let job = &key.id;
            let version = other.version;
            refuse!("tag {tag:?} already exists on a different version of job {job:?} (version {version})");
        }
        Ok(version)
    }
}
