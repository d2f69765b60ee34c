//! The life of one simulated task, a second at a time.

use serde::Serialize;
use serde_json::Value;

use super::events::{self, WireTime};
use crate::fleet::plan::{Failure, JobPlan, RESTART_DELAY};

/// A client keeps only a task's latest events.
const MAX_EVENTS: usize = 10;

/// A client reports what a template lacks after this many seconds. It gives up on an error after as many more.
const TEMPLATE_WAIT: u32 = 3;

#[derive(Clone, Copy, Default, PartialEq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Phase {
    #[default]
    Pending,
    Running,
    Dead,
}

#[derive(Clone, Default, Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct TaskReport {
    pub state: Phase,
    pub failed: bool,
    restarts: u32,
    events: Vec<Value>,
    #[serde(skip_serializing_if = "Option::is_none")]
    started_at: Option<WireTime>,
    #[serde(skip_serializing_if = "Option::is_none")]
    finished_at: Option<WireTime>,
    #[serde(skip_serializing_if = "Option::is_none")]
    last_restart: Option<WireTime>,
}

#[derive(Clone, Copy)]
enum Transition {
    Prepare,
    ReportMissing,
    GiveUpTemplate,
    Start,
    /// The task fails if a fault still affects it.
    Crash,
    Succeed,
    Die,
}

#[derive(Clone, Copy)]
struct Timer {
    seconds_left: u32,
    transition: Transition,
}

pub struct Task {
    pub name: String,
    /// The task as the allocation's version of the job describes it.
    pub spec: Value,
    pub report: TaskReport,
    pub has_changed: bool,
    pub is_prestart: bool,
    /// Most tasks of services have no end.
    run_seconds: Option<u32>,
    restarts_after_success: bool,
    pull_seconds: u32,
    failures: u32,
    timer: Option<Timer>,
}

impl Task {
    pub fn new(spec: Value, job: &JobPlan) -> Self {
        let name = spec["Name"].as_str().unwrap().to_owned();
        let report = TaskReport { events: vec![events::received()], ..TaskReport::default() };
        let timer = Some(Timer { seconds_left: 1, transition: Transition::Prepare });
        let is_prestart = spec["Lifecycle"]["Hook"] == "prestart";
        let run_seconds = if is_prestart { Some(job.startup.prestart_seconds) } else { job.run_seconds };
        Task {
            name,
            spec,
            report,
            has_changed: true,
            is_prestart,
            run_seconds,
            restarts_after_success: job.is_service() && !is_prestart,
            pull_seconds: job.startup.pull_seconds,
            failures: 0,
            timer,
        }
    }

    pub fn emit(&mut self, event: Value) {
        self.report.failed |= event["FailsTask"] == true;
        if self.report.events.len() == MAX_EVENTS {
            self.report.events.remove(0);
        }
        self.report.events.push(event);
        self.has_changed = true;
    }

    /// Lets a second pass. `failure` is what the task is exposed to now. Returns true if it did harm.
    pub fn advance(&mut self, failure: Option<&Failure>) -> bool {
        let Some(timer) = &mut self.timer else { return false };
        timer.seconds_left = timer.seconds_left.saturating_sub(1);
        let Some(Timer { transition, .. }) = self.timer.take_if(|timer| timer.seconds_left == 0) else { return false };
        match (transition, failure) {
            (Transition::Prepare, Some(failure @ (Failure::Setup(_) | Failure::Template(_))))
            | (
                Transition::Start,
                Some(
                    failure @ (Failure::Pull(_)
                    | Failure::RegistryLogin
                    | Failure::DeadDocker
                    | Failure::CreateContainer(_)
                    | Failure::StartContainer(_)),
                ),
            )
            | (Transition::Crash | Transition::GiveUpTemplate, Some(failure)) => {
                self.suffer(failure);
                return true;
            }
            (Transition::Prepare, Some(Failure::Missing(_) | Failure::Unreadable { .. })) => {
                self.emit(events::task_setup());
                self.schedule(TEMPLATE_WAIT, Transition::ReportMissing);
                return true;
            }
            (
                Transition::ReportMissing,
                Some(Failure::Missing(dependency) | Failure::Unreadable { dependency, .. }),
            ) => {
                self.emit(events::template_waits(dependency));
                self.schedule(TEMPLATE_WAIT, Transition::GiveUpTemplate);
            }
            (Transition::Prepare, _) => {
                self.emit(events::task_setup());
                if !matches!(failure, Some(Failure::DeadDocker)) {
                    self.emit(events::downloading(self.image()));
                }
                self.schedule(self.pull_seconds, Transition::Start);
            }
            (Transition::Start | Transition::ReportMissing | Transition::GiveUpTemplate, _) => self.start(failure),
            (Transition::Crash, None) => {}
            (Transition::Succeed, _) if self.restarts_after_success => self.retry(events::terminated(0, false)),
            (Transition::Succeed, _) => self.end(events::terminated(0, false)),
            (Transition::Die, _) => {
                if self.report.state == Phase::Running {
                    self.emit(events::terminated(0, false));
                }
                self.end(events::killed());
            }
        }
        false
    }

    /// Makes a running task feel a fault that began after its start.
    pub fn crash_in(&mut self, seconds: u32) {
        if self.report.state == Phase::Running && self.timer.is_none() {
            self.schedule(seconds, Transition::Crash);
        }
    }

    /// Makes a running task exit for a reason that does not last.
    pub fn crash_once(&mut self) {
        if self.report.state == Phase::Running {
            self.retry(events::terminated(2, false));
        }
    }

    pub fn restart_for_template(&mut self) {
        if self.report.state == Phase::Running && !self.report.failed {
            self.emit(events::template_changed());
            self.emit(events::terminated(0, false));
            self.restart(0, "");
        }
    }

    pub fn kill(&mut self) {
        if self.report.state != Phase::Dead && !self.report.failed {
            self.emit(events::killing());
            self.schedule(1, Transition::Die);
        }
    }

    fn image(&self) -> &str {
        self.spec["Config"]["image"].as_str().unwrap()
    }

    fn schedule(&mut self, seconds_left: u32, transition: Transition) {
        self.timer = Some(Timer { seconds_left, transition });
    }

    fn start(&mut self, failure: Option<&Failure>) {
        self.emit(events::started());
        self.report.state = Phase::Running;
        self.report.started_at = Some(WireTime::now());
        if let Some(Failure::Exit { after, .. } | Failure::OutOfMemory { after }) = failure {
            self.schedule(*after, Transition::Crash);
        } else if let Some(seconds) = self.run_seconds {
            self.schedule(seconds, Transition::Succeed);
        }
    }

    fn suffer(&mut self, failure: &Failure) {
        match failure {
            Failure::Exit { code, .. } => self.retry(events::terminated(*code, false)),
            Failure::OutOfMemory { .. } => self.retry(events::terminated(137, true)),
            Failure::Pull(error) => self.fail_pull(error),
            Failure::RegistryLogin => self.fail_pull(&events::login_error(self.image())),
            Failure::DeadDocker if self.report.state == Phase::Running => self.retry(events::docker_died()),
            Failure::DeadDocker => self.give_up(events::docker_unreachable()),
            Failure::CreateContainer(error) => self.give_up(events::create_failure(error)),
            Failure::StartContainer(error) => self.give_up(events::start_failure(error)),
            Failure::Setup(error) => self.end(events::setup_failure(error)),
            Failure::Template(error) => {
                if self.report.state != Phase::Running {
                    self.emit(events::task_setup());
                }
                self.fail_template(error);
            }
            Failure::Unreadable { dependency, error } => self.fail_template(&format!("{dependency}: {error}")),
            Failure::Missing(_) => {}
        }
    }

    /// Every attempt announces its download. The first one did so when the task was prepared.
    fn fail_pull(&mut self, error: &str) {
        if self.report.restarts > 0 {
            self.emit(events::downloading(self.image()));
        }
        self.retry(events::pull_failure(self.image(), error));
    }

    fn fail_template(&mut self, error: &str) {
        if self.report.state == Phase::Running {
            self.emit(events::template_failure(error));
            self.schedule(1, Transition::Die);
        } else {
            self.end(events::template_failure(error));
        }
    }

    fn give_up(&mut self, failure: Value) {
        self.emit(failure);
        self.end(events::unrecoverable());
    }

    fn retry(&mut self, failure: Value) {
        self.emit(failure);
        self.failures += 1;
        let attempts = self.spec["RestartPolicy"]["Attempts"].as_u64().unwrap() as u32;
        if self.failures > attempts {
            self.end(events::out_of_attempts(attempts));
        } else {
            self.restart(RESTART_DELAY, "Restart within policy");
        }
    }

    fn restart(&mut self, seconds: u32, reason: &str) {
        self.emit(events::restarting(seconds, reason));
        self.report.state = Phase::Pending;
        self.report.restarts += 1;
        self.report.last_restart = Some(WireTime::now());
        self.schedule(seconds, Transition::Start);
    }

    fn end(&mut self, event: Value) {
        self.emit(event);
        self.report.state = Phase::Dead;
        self.report.finished_at = Some(WireTime::now());
    }
}
