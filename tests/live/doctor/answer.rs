//! Runs `doctor`, and relates its answer to the jobs and the times of a record.

use std::path::Path;
use std::process::Command;

use super::record::JobKey;
use super::timeline::Window;
use crate::doctor_json::{Answer, Moment, Problem};
use crate::seeds::judged_program;

/// Diagnoses one job, or the whole cluster.
pub fn diagnose(raft: &Path, index: u64, job: Option<&JobKey>) -> Result<Answer, String> {
    let mut command = Command::new(judged_program());
    command.args(["doctor", "--all", "--format", "json", "--until", &index.to_string()]);
    let output = command.args(job.map(JobKey::to_string)).arg(raft).output().unwrap();
    if !matches!(output.status.code(), Some(0 | 1)) {
        return Err(format!("{}: {}", output.status, String::from_utf8_lossy(&output.stderr)));
    }
    let answer: Answer = serde_json::from_slice(&output.stdout).map_err(|error| error.to_string())?;
    require_times(&answer)?;
    if answer.at.index == index { Ok(answer) } else { Err(format!("the answer is for entry {}", answer.at.index)) }
}

/// Every entry of these logs has a time, so every moment must have a time, and every shortfall a length.
fn require_times(answer: &Answer) -> Result<(), String> {
    let mut moments = vec![answer.at];
    moments.extend(answer.healthy_since);
    for problem in &answer.problems {
        if problem.shortfall.is_some_and(|shortfall| shortfall.seconds.is_none()) {
            return Err(format!("the shortfall of {} has no length", problem.label()));
        }
        moments.push(problem.lead.since);
        moments.extend(problem.symptoms().filter_map(|stage| stage.until));
    }
    match moments.iter().find(|moment| moment.time.is_none()) {
        Some(moment) => Err(format!("{moment} has no time")),
        None => Ok(()),
    }
}

impl Answer {
    pub fn problems_of_job(&self, job: &JobKey) -> Vec<&Problem> {
        self.problems.iter().filter(|problem| problem.job().as_ref() == Some(job)).collect()
    }

    pub fn open_problems_of(&self, job: &JobKey) -> Vec<&Problem> {
        self.open_problems().filter(|problem| problem.job().as_ref() == Some(job)).collect()
    }
}

impl Problem {
    pub fn first_check(&self) -> &str {
        &self.stages.first().unwrap_or(&self.lead).check
    }

    pub fn span(&self, now: i64) -> Window {
        Window { from: self.lead.since.nanos(), to: self.lead.until.map_or(now, Moment::nanos) }
    }

    pub fn job(&self) -> Option<JobKey> {
        if self.subject.object_kind != "job" {
            return None;
        }
        Some(JobKey { namespace: self.subject.namespace.clone()?, id: self.subject.object.clone() })
    }

    /// Names the problem in a verdict, by its object and its check.
    pub fn label(&self) -> String {
        let name = self.job().map_or_else(|| self.subject.object.clone(), |job| job.to_string());
        format!("{} {name} ({})", self.subject.object_kind, self.lead.check)
    }
}
