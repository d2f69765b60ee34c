//! Polls one job until its deploy has succeeded or failed. The *gate* is the part of the doctor that gives this
//! verdict.
//!
//! A diagnosis needs more rows than the gate does. So when a poll gives a verdict, those rows are read too, and the
//! gate judges again. The verdict and the diagnosis then describe the same moment.

use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

use jiff::SignedDuration;

use super::api::{AnswerCache, NomadApi};
use super::failure::LiveError;
use super::{LiveCluster, LivePurpose, LiveRequest, ReadMode, read_in_mode, receipt};
use crate::cluster::acts::job_name;
use crate::doctor::{DeployMoment, Doctor, GateClock, GateMemory, GateVerdict, judge_deploy};
use crate::error::Error;
use crate::evidence::Evidence;
use crate::fsm::table::TableName;
use crate::replay::notes::{Level, Notes};
use crate::replay::{Purpose, Replay, ReplayPlan, ReplaySource};
use crate::rows::LogBodies;
use crate::types::{Index, JobKey};

/// The pause between two readings is four times as long as a reading, within these bounds.
const SHORTEST_PAUSE: Duration = Duration::from_secs(2);
const LONGEST_PAUSE: Duration = Duration::from_secs(10);

/// After a successful poll or a temporary error, any other error is retried for this long. A server that has just
/// started refuses every token, and a proxy without a server can answer anything.
const TIME_TO_RECOVER: Duration = Duration::from_secs(30);

pub struct DeployRequest<'r> {
    /// The whole name of a job.
    pub name: &'r str,
    pub namespace: Option<&'r str>,
    pub limit: Duration,
    /// The file with Nomad's answer to the submission.
    pub submitted: Option<&'r Path>,
}

/// A verdict, and the reading that gave it.
pub struct JudgedDeploy {
    pub verdict: GateVerdict,
    pub evidence: Evidence,
    pub cluster: LiveCluster,
}

struct JobReading {
    job: JobKey,
    moment: DeployMoment,
    evidence: Evidence,
    cluster: LiveCluster,
    notes: BufferedNotes,
}

/// The notes of a reading, which are passed on only if it is the last one.
#[derive(Default)]
struct BufferedNotes(Vec<(Level, String)>);

impl Notes for BufferedNotes {
    fn add(&mut self, level: Level, text: String) {
        self.0.push((level, text));
    }
}

struct JobReader<'r> {
    name: String,
    namespace: Option<&'r str>,
    cache: AnswerCache,
}

/// Waits for the verdict, and notes each change of state once. It fails if the job cannot be read, and never decides
/// from a stale read.
pub fn wait_for_deploy(request: &DeployRequest<'_>, mut notes: impl Notes) -> Result<JudgedDeploy, Error> {
    let signed = |time: Duration| SignedDuration::try_from(time).unwrap_or(SignedDuration::MAX);
    let mut memory = GateMemory::new(request.submitted.map(receipt::read).transpose()?);
    let mut reader =
        JobReader { name: request.name.to_owned(), namespace: request.namespace, cache: AnswerCache::default() };
    let start = Instant::now();
    let mut last_line = None;
    let mut is_introduced = false;
    let mut recovery_start: Option<Instant> = None;
    loop {
        let elapsed = start.elapsed();
        let line = match reader.read(ReadMode::Polling) {
            Ok(mut reading) => {
                reader.name = format!("job:{}", reading.job);
                recovery_start = Some(Instant::now());
                let name = job_name(&reading.job);
                let clock = GateClock { elapsed: signed(elapsed), limit: signed(request.limit) };
                let mut step = judge_deploy(&reading.moment, memory, clock);
                if !is_introduced && let Some(line) = step.introduction(&name) {
                    notes.note(line);
                    is_introduced = true;
                }
                if step.verdict(&name).is_some() {
                    match reader.read(ReadMode::Once) {
                        Ok(full_reading) => {
                            if let Some(next) = step.judged_again(&full_reading.moment, clock) {
                                step = next;
                                reading = full_reading;
                            }
                        }
                        Err(error) => notes
                            .warn(format!("cannot read more details, so the diagnosis uses the last poll: {error}")),
                    }
                }
                if let Some(verdict) = step.verdict(&name) {
                    for (level, text) in reading.notes.0 {
                        notes.add(level, text);
                    }
                    return Ok(JudgedDeploy { verdict, evidence: reading.evidence, cluster: reading.cluster });
                }
                let line = step.progress(&name);
                memory = step.memory;
                line
            }
            Err(error) => {
                // The token or the cluster may have changed.
                reader.cache = AnswerCache::default();
                let cause = if let Error::Room(cause) = &error { cause.downcast_ref::<LiveError>() } else { None };
                if cause.is_some_and(LiveError::is_temporary) {
                    recovery_start = Some(Instant::now());
                } else if recovery_start.is_none_or(|start| start.elapsed() >= TIME_TO_RECOVER) {
                    return Err(error);
                }
                if start.elapsed() >= request.limit {
                    return Err(Error::Usage(format!("the job could not be read at the time limit: {error}")));
                }
                Some(format!("trying again: {error}"))
            }
        };
        if let Some(line) = line
            && last_line.as_ref() != Some(&line)
        {
            notes.note(&line);
            last_line = Some(line);
        }
        let took = start.elapsed().saturating_sub(elapsed);
        std::thread::sleep(took.saturating_mul(4).clamp(SHORTEST_PAUSE, LONGEST_PAUSE));
    }
}

impl JobReader<'_> {
    /// `mode` decides how much is read. No reading is stale.
    fn read(&self, mode: ReadMode) -> Result<JobReading, Error> {
        let name = &*self.name;
        let request = LiveRequest { purpose: LivePurpose::Diagnosis, name: Some(name), namespace: self.namespace };
        let mut api = NomadApi::from_environment(ReadMode::Polling, Box::new(|_| {}))?;
        // Only polls use the cache. A diagnosis can read every job, and caching those would only fill the memory.
        if mode == ReadMode::Polling {
            api.reuse(&self.cache);
        }
        let mut notes = BufferedNotes::default();
        let (evidence, cluster) = read_in_mode(&request, mode, api, &mut notes)?;
        let missing_right =
            evidence.coverage().and_then(|coverage| coverage.of(TableName::Allocs).missing_right.clone());
        if let Some(right) = missing_right {
            return Err(Error::Usage(format!(
                "the token may not read the job `{name}`; it needs the right \"{right}\""
            )));
        }
        let source = ReplaySource { evidence, proven: Index(0), altered: Vec::new() };
        let plan = ReplayPlan { purpose: Purpose::History, ..ReplayPlan::default() };
        let replay = source.replay(&plan, ())?.ok_or(LiveError::JobChanged)?;
        let job = cluster.job.clone().ok_or(LiveError::JobChanged)?;
        let evidence = replay.evidence.clone();
        let moment = moment_of(&job, replay, &cluster)?;
        let evidence = Arc::into_inner(evidence).ok_or(LiveError::JobChanged)?;
        Ok(JobReading { job, moment, evidence, cluster, notes })
    }
}

fn moment_of(job: &JobKey, mut replay: Replay, cluster: &LiveCluster) -> Result<DeployMoment, Error> {
    let evidence = replay.evidence.clone();
    let bodies = LogBodies::of(&evidence);
    let mut doctor = Doctor::new(&replay, &bodies);
    doctor.know_checks(Some(cluster.checks.clone()));
    replay.run(&mut [&mut doctor])?;
    Ok(doctor.deploy_moment(job, replay.state()).ok_or(LiveError::JobChanged)?)
}
