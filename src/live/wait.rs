//! Reads one job again and again, until the gate has a verdict on its deploy.

use std::time::{Duration, Instant};

use jiff::SignedDuration;

use super::failure::LiveError;
use super::{LivePurpose, LiveRequest, ReadMode, read_in_mode};
use crate::acts::job_name;
use crate::doctor::{DeployMoment, Doctor, GateClock, GateMemory, GateVerdict, judge_deploy};
use crate::error::Error;
use crate::fsm::table::TableName;
use crate::replay::notes::Notes;
use crate::replay::{Purpose, ReplayPlan, ReplaySource};
use crate::rows::LogBodies;
use crate::types::{Index, JobKey};

/// The pause between two readings is four times as long as a reading, within these bounds.
const SHORTEST_PAUSE: Duration = Duration::from_secs(2);
const LONGEST_PAUSE: Duration = Duration::from_secs(10);

/// Once the cluster has been reached or has been down, any error may last this long. A server that has just started
/// refuses every token, and a proxy without a server can answer anything.
const TIME_TO_RECOVER: Duration = Duration::from_secs(30);

pub struct DeployRequest<'r> {
    /// The whole name of a job.
    pub name: &'r str,
    pub namespace: Option<&'r str>,
    pub limit: Duration,
}

struct JobReading {
    job: JobKey,
    moment: DeployMoment,
}

/// Notes each change of state once. It fails if the job cannot be read, and never decides from a stale read.
pub fn wait_for_deploy(request: &DeployRequest<'_>, mut notes: impl Notes) -> Result<GateVerdict, Error> {
    let signed = |time: Duration| SignedDuration::try_from(time).unwrap_or(SignedDuration::MAX);
    let (start, mut memory, mut last_line) = (Instant::now(), GateMemory::default(), None);
    let mut name = request.name.to_owned();
    let mut recovery_start: Option<Instant> = None;
    loop {
        let elapsed = start.elapsed();
        let line = match read_job(&name, request.namespace) {
            Ok(JobReading { job, moment }) => {
                (name, recovery_start) = (format!("job:{job}"), Some(Instant::now()));
                let clock = GateClock { elapsed: signed(elapsed), limit: signed(request.limit) };
                let step = judge_deploy(&moment, memory, clock);
                if let Some(verdict) = step.verdict(&job_name(&job), moment.symptom.as_deref()) {
                    return Ok(verdict);
                }
                let line = step.progress(&job_name(&job));
                memory = step.memory;
                line
            }
            Err(error) => {
                let cause = if let Error::Room(cause) = &error { cause.downcast_ref::<LiveError>() } else { None };
                if cause.is_some_and(LiveError::may_pass) {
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
        if let Some(line) = line.filter(|line| last_line.as_ref() != Some(line)) {
            notes.note(&*last_line.insert(line));
        }
        let took = start.elapsed().saturating_sub(elapsed);
        std::thread::sleep(took.saturating_mul(4).clamp(SHORTEST_PAUSE, LONGEST_PAUSE));
    }
}

fn read_job(name: &str, namespace: Option<&str>) -> Result<JobReading, Error> {
    let request = LiveRequest { purpose: LivePurpose::Diagnosis, name: Some(name), namespace };
    let (evidence, cluster) = read_in_mode(&request, ReadMode::Polling, Box::new(|_| {}), ())?;
    let lack = evidence.coverage().and_then(|coverage| coverage.of(TableName::Allocs).missing_right.clone());
    if let Some(right) = lack {
        return Err(Error::Usage(format!("the token may not read the job `{name}`; it needs the right \"{right}\"")));
    }
    let source = ReplaySource { evidence, proven: Index(0), altered: Vec::new() };
    let plan = ReplayPlan { purpose: Purpose::History, ..ReplayPlan::default() };
    let (job, mut replay) = cluster.job.zip(source.replay(&plan, ())?).ok_or(LiveError::JobChanged)?;
    let evidence = replay.evidence.clone();
    let bodies = LogBodies::of(&evidence);
    let mut doctor = Doctor::new(&replay, &bodies);
    doctor.know_checks(Some(cluster.checks));
    replay.run(&mut [&mut doctor])?;
    let moment = doctor.deploy_moment(&job, replay.state()).ok_or(LiveError::JobChanged)?;
    Ok(JobReading { job, moment })
}
