//! The settings of a task group that decide what Nomad does when its allocations fail, move, change or stop.
//!
//! The servers fill in their defaults before they write a job to the log, so a row has the values that apply.

use jiff::SignedDuration;

use super::GroupModel;
use super::statuses::{HasJobType, JobType};
use crate::entry::body::details::JobDetails;
use crate::entry::wire::Wire;
use crate::evidence::msgpack::Reader;
use crate::rows::Row;

/// The time that Nomad gives a new allocation to become healthy, unless its job says otherwise.
pub const DEFAULT_HEALTHY_DEADLINE: SignedDuration = SignedDuration::from_mins(5);

/// The part of a job that has a setting.
#[derive(Clone, Copy, PartialEq, Eq)]
enum SettingOwner {
    Job,
    Group,
    Task,
    /// The `check_restart` block of the group's health checks.
    CheckRestart,
}

#[derive(Clone, Copy)]
enum ValueKind {
    Number,
    Duration,
    /// A duration that is not set if it is 0.
    Timer,
    Flag,
    /// A flag that is not set if it is false.
    Switch,
    Word,
}

#[derive(Clone, Debug, PartialEq)]
enum SettingValue {
    Number(i64),
    Duration(SignedDuration),
    Flag(bool),
    Word(String),
}

struct SettingField {
    name: &'static str,
    owner: SettingOwner,
    path: &'static [&'static str],
    kind: ValueKind,
}

/// Declares [`JobSetting`], each with its name in a job file and its place in the job's row.
macro_rules! settings {
    ($($setting:ident: $name:literal, $owner:ident $path:tt, $kind:ident;)*) => {
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum JobSetting {
            $($setting,)*
        }

        const FIELDS: &[SettingField] =
            &[$(SettingField { name: $name, owner: SettingOwner::$owner, path: &$path, kind: ValueKind::$kind },)*];
    };
}

settings! {
    Type: "type", Job ["Type"], Word;
    Count: "count", Group ["Count"], Number;
    RestartAttempts: "restart.attempts", Task ["RestartPolicy", "Attempts"], Number;
    RestartInterval: "restart.interval", Task ["RestartPolicy", "Interval"], Duration;
    RestartDelay: "restart.delay", Task ["RestartPolicy", "Delay"], Duration;
    RestartMode: "restart.mode", Task ["RestartPolicy", "Mode"], Word;
    RescheduleAttempts: "reschedule.attempts", Group ["ReschedulePolicy", "Attempts"], Number;
    RescheduleInterval: "reschedule.interval", Group ["ReschedulePolicy", "Interval"], Duration;
    RescheduleDelay: "reschedule.delay", Group ["ReschedulePolicy", "Delay"], Duration;
    DelayFunction: "reschedule.delay_function", Group ["ReschedulePolicy", "DelayFunction"], Word;
    MaxDelay: "reschedule.max_delay", Group ["ReschedulePolicy", "MaxDelay"], Timer;
    Unlimited: "reschedule.unlimited", Group ["ReschedulePolicy", "Unlimited"], Flag;
    UpdateParallel: "update.max_parallel", Group ["Update", "MaxParallel"], Number;
    Canary: "update.canary", Group ["Update", "Canary"], Number;
    AutoRevert: "update.auto_revert", Group ["Update", "AutoRevert"], Flag;
    AutoPromote: "update.auto_promote", Group ["Update", "AutoPromote"], Flag;
    HealthCheck: "update.health_check", Group ["Update", "HealthCheck"], Word;
    MinHealthyTime: "update.min_healthy_time", Group ["Update", "MinHealthyTime"], Duration;
    HealthyDeadline: "update.healthy_deadline", Group ["Update", "HealthyDeadline"], Timer;
    ProgressDeadline: "update.progress_deadline", Group ["Update", "ProgressDeadline"], Duration;
    Stagger: "update.stagger", Job ["Update", "Stagger"], Timer;
    MigrateParallel: "migrate.max_parallel", Group ["Migrate", "MaxParallel"], Number;
    MigrateHealthyTime: "migrate.min_healthy_time", Group ["Migrate", "MinHealthyTime"], Duration;
    LostAfter: "disconnect.lost_after", Group ["Disconnect", "LostAfter"], Timer;
    Replace: "disconnect.replace", Group ["Disconnect", "Replace"], Flag;
    Reconcile: "disconnect.reconcile", Group ["Disconnect", "Reconcile"], Word;
    StopOnClientAfter: "disconnect.stop_on_client_after", Group ["Disconnect", "StopOnClientAfter"], Timer;
    MaxClientDisconnect: "max_client_disconnect", Group ["MaxClientDisconnect"], Timer;
    PreventReschedule: "prevent_reschedule_on_lost", Group ["PreventRescheduleOnLost"], Switch;
    StopAfterDisconnect: "stop_after_client_disconnect", Group ["StopAfterClientDisconnect"], Timer;
    GroupShutdownDelay: "the group's shutdown_delay", Group ["ShutdownDelay"], Timer;
    ShutdownDelay: "shutdown_delay", Task ["ShutdownDelay"], Timer;
    CheckLimit: "check_restart.limit", CheckRestart ["Limit"], Number;
    CheckGrace: "check_restart.grace", CheckRestart ["Grace"], Duration;
    KillTimeout: "kill_timeout", Task ["KillTimeout"], Timer;
}

impl JobSetting {
    /// Returns the name of the setting in a job file, such as `restart.attempts`.
    pub fn name(self) -> &'static str {
        FIELDS.get(self as usize).map_or("", |field| field.name)
    }
}

impl SettingField {
    fn read(&self, owner: &Row) -> Option<SettingValue> {
        let value = self.path.iter().fold(owner, |row, key| &row[*key]);
        let duration = value.as_int().map(SignedDuration::from_nanos);
        match (self.kind, value) {
            (ValueKind::Number, _) => value.as_int().map(SettingValue::Number),
            (ValueKind::Duration, _) => duration.map(SettingValue::Duration),
            (ValueKind::Timer, _) => duration.filter(SignedDuration::is_positive).map(SettingValue::Duration),
            (ValueKind::Flag, &Row::Bool(flag)) | (ValueKind::Switch, &Row::Bool(flag @ true)) => {
                Some(SettingValue::Flag(flag))
            }
            (ValueKind::Flag | ValueKind::Switch, _) => None,
            (ValueKind::Word, _) => {
                Some(SettingValue::Word(value.as_text().filter(|word| !word.is_empty())?.to_owned()))
            }
        }
    }
}

/// The value of each setting for one task, with those of its group and its job.
#[derive(Debug)]
pub struct TaskSettings {
    pub task: String,
    /// The values are in the order of `FIELDS`, which is that of [`JobSetting`].
    values: Vec<Option<SettingValue>>,
}

#[derive(Debug)]
pub struct GroupSettings {
    /// The list is not empty.
    tasks: Vec<TaskSettings>,
}

impl GroupSettings {
    /// Returns `None` unless the group has a task.
    pub fn of(group: GroupModel<'_>) -> Option<Self> {
        let check_restart = check_restart(group);
        let mut tasks = Vec::new();
        for task in group.tasks() {
            let values = FIELDS.iter().map(|field| match field.owner {
                SettingOwner::Job => field.read(group.job().row()),
                SettingOwner::Group => field.read(group.row()),
                SettingOwner::CheckRestart => field.read(check_restart.as_ref()?),
                // Only the fields of the restart policy have such a path. A task that lacks one has its group's.
                SettingOwner::Task if field.path.len() > 1 => {
                    field.read(task.row()).or_else(|| field.read(group.row()))
                }
                SettingOwner::Task => field.read(task.row()),
            });
            tasks.push(TaskSettings { task: task.name().to_owned(), values: values.collect() });
        }
        (!tasks.is_empty()).then_some(GroupSettings { tasks })
    }

    pub fn tasks(&self) -> &[TaskSettings] {
        &self.tasks
    }

    pub fn of_task(&self, name: &str) -> Option<&TaskSettings> {
        self.tasks.iter().find(|settings| settings.task == name)
    }

    /// Returns a setting of the group or of its job.
    pub fn number(&self, setting: JobSetting) -> i64 {
        self.tasks.first().map_or(0, |task| task.number(setting))
    }

    fn is_on(&self, setting: JobSetting) -> bool {
        self.tasks.first().is_some_and(|task| task.flag(setting) == Some(true))
    }

    /// Returns true if Nomad rolls the job back when its deployment fails.
    pub fn reverts_automatically(&self) -> bool {
        self.is_on(JobSetting::AutoRevert)
    }

    /// Returns true if an update begins with canaries that only a person can promote.
    pub fn needs_promotion(&self) -> bool {
        self.number(JobSetting::Canary) > 0 && !self.is_on(JobSetting::AutoPromote)
    }

    /// Returns `None` if the group is rescheduled without limit.
    pub fn reschedule_limit(&self) -> Option<RescheduleLimit> {
        if self.is_on(JobSetting::Unlimited) {
            return None;
        }
        let interval = self.tasks.first()?.duration(JobSetting::RescheduleInterval);
        Some(RescheduleLimit { attempts: self.number(JobSetting::RescheduleAttempts), interval })
    }
}

/// Returns the `check_restart` block that the checks of a group share, or one with the limit 0 if none of them restarts
/// a task. Returns `None` if the group has no checks, or if their blocks differ.
fn check_restart(group: GroupModel<'_>) -> Option<Row> {
    let owners = group.tasks().map(|task| task.row()).chain([group.row()]);
    let checks = owners.flat_map(|owner| owner.list("Services")).flat_map(|service| service.list("Checks"));
    let mut blocks = checks.map(|check| &check["CheckRestart"]).peekable();
    blocks.peek()?;
    let mut active = blocks.filter(|block| block.int("Limit") > 0);
    let Some(first) = active.next() else { return Some(Row::from(serde_json::json!({"Limit": 0}))) };
    active.all(|other| other == first).then(|| first.clone())
}

/// The scheduler replaces a failed allocation at most `attempts` times within `interval`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RescheduleLimit {
    pub attempts: i64,
    pub interval: SignedDuration,
}

/// Returns the groups of an encoded job that are known to be rescheduled without limit. Most groups are, and this is
/// much cheaper than reading their settings.
pub fn groups_without_reschedule_limit(mut job: Reader<'_>) -> Vec<String> {
    let Ok(job) = JobDetails::read(&mut job) else { return Vec::new() };
    job.groups.iter().filter(|group| group.reschedule.is_unlimited).map(|group| group.name.to_string()).collect()
}

impl HasJobType for TaskSettings {
    fn job_type(&self) -> JobType {
        match self.value(JobSetting::Type) {
            Some(SettingValue::Word(word)) => JobType::named(word),
            _ => JobType::Other,
        }
    }
}

/// A setting that is not set reads as 0, or as no flag or word at all.
impl TaskSettings {
    fn value(&self, setting: JobSetting) -> Option<&SettingValue> {
        self.values.get(setting as usize)?.as_ref()
    }

    pub fn has(&self, setting: JobSetting) -> bool {
        self.value(setting).is_some()
    }

    pub fn number(&self, setting: JobSetting) -> i64 {
        if let Some(SettingValue::Number(number)) = self.value(setting) { *number } else { 0 }
    }

    pub fn duration(&self, setting: JobSetting) -> SignedDuration {
        if let Some(SettingValue::Duration(time)) = self.value(setting) { *time } else { SignedDuration::ZERO }
    }

    pub fn flag(&self, setting: JobSetting) -> Option<bool> {
        if let Some(SettingValue::Flag(flag)) = self.value(setting) { Some(*flag) } else { None }
    }

    pub fn is(&self, setting: JobSetting, word: &str) -> bool {
        matches!(self.value(setting), Some(SettingValue::Word(value)) if value == word)
    }

    /// Returns the value as a job file has it, such as `30s` or `"fail"`.
    pub fn text(&self, setting: JobSetting) -> Option<String> {
        Some(match self.value(setting)? {
            SettingValue::Number(number) => number.to_string(),
            SettingValue::Duration(time) => format!("{time:#}").replace(' ', ""),
            SettingValue::Flag(flag) => flag.to_string(),
            SettingValue::Word(word) => format!("\"{word}\""),
        })
    }

    pub fn has_same_restart_policy(&self, other: &TaskSettings) -> bool {
        use JobSetting::{RestartAttempts, RestartDelay, RestartInterval, RestartMode};
        [RestartAttempts, RestartInterval, RestartDelay, RestartMode]
            .iter()
            .all(|setting| self.value(*setting) == other.value(*setting))
    }

    /// Returns true if the client restarts the task after this number of failures within one interval.
    pub fn restarts_after(&self, failures: i64) -> bool {
        self.is(JobSetting::RestartMode, "delay") || failures <= self.number(JobSetting::RestartAttempts)
    }

    /// Returns how long the client may take to stop the task.
    pub fn time_to_stop(&self) -> SignedDuration {
        let waits = [JobSetting::GroupShutdownDelay, JobSetting::ShutdownDelay, JobSetting::KillTimeout];
        waits.into_iter().map(|wait| self.duration(wait)).fold(SignedDuration::ZERO, SignedDuration::saturating_add)
    }
}
