//! Defines the settings of a restart, and parses their values. The record keeps the settings, so that any machine can
//! continue with them.

use std::collections::BTreeSet;
use std::fmt;
use std::str::FromStr;
use std::time::Duration;

use clap::Args;
use jiff::SignedDuration;

use crate::model::{Alloc, Group, Job};

/// A longer period is cut to this one, so that sums of periods cannot overflow.
const MAX_PERIOD: Duration = Duration::from_secs(1 << 40);

// The settings that the command line gives.
#[derive(Args, Clone, Debug, Default, PartialEq)]
pub struct Options {
    /// Restart this many allocations of a group at a time; a percentage is rounded down, but never to 0 [default: 1]
    #[arg(long, value_name = "N|P%")]
    pub batch_size: Option<Amount>,
    /// Wait between batches, or ask before each [default: 0s]
    #[arg(long, value_name = "TIME|ask")]
    batch_wait: Option<BatchWait>,
    /// Never leave fewer healthy allocations in a group, whatever else is down [default: all but one batch]
    #[arg(long, value_name = "N|P%")]
    min_running: Option<Amount>,
    /// How long an allocation must stay healthy to count as up; its checks then have to confirm that [default: 10s]
    #[arg(long, value_name = "TIME")]
    min_healthy_time: Option<Period>,
    /// Stop if an allocation is not healthy after this time, or another wait makes no progress [default: 5m]
    #[arg(long, value_name = "TIME")]
    healthy_deadline: Option<Period>,
    /// When an allocation does not come back: stop, or ask whether to go on with the others [default: fail]
    #[arg(long, value_name = "fail|ask")]
    pub on_error: Option<OnError>,
    #[command(flatten)]
    pub scope: Scope,
}

impl Options {
    /// Returns `base` with these options applied. Of its scope, only `no_shutdown_delay` can change.
    pub fn applied_to(&self, base: &Settings) -> Settings {
        let no_shutdown_delay = self.scope.no_shutdown_delay || base.scope.no_shutdown_delay;
        Settings {
            batch_size: self.batch_size.unwrap_or(base.batch_size),
            batch_wait: self.batch_wait.unwrap_or(base.batch_wait),
            min_running: self.min_running.or(base.min_running),
            min_healthy_time: self.min_healthy_time.unwrap_or(base.min_healthy_time),
            healthy_deadline: self.healthy_deadline.unwrap_or(base.healthy_deadline),
            on_error: self.on_error.unwrap_or(base.on_error),
            scope: Scope { no_shutdown_delay, ..base.scope.clone() },
        }
    }
}

// The scope says which allocations and tasks are restarted, and by which kind of request.
#[derive(Args, Clone, Debug, Default, PartialEq)]
pub struct Scope {
    /// Restart only this group; can be repeated
    #[arg(long = "group", value_name = "NAME")]
    pub groups: Vec<String>,
    /// Restart only this task; can be repeated
    #[arg(long = "task", value_name = "NAME", conflicts_with_all = ["all_tasks", "replace"])]
    pub tasks: Vec<String>,
    /// Also run finished tasks again, such as prestart tasks
    #[arg(long)]
    pub all_tasks: bool,
    /// Stop allocations and let the scheduler place new ones, perhaps on other nodes
    #[arg(long, visible_alias = "reschedule")]
    pub replace: bool,
    /// With --replace, skip the shutdown_delay of groups and tasks
    #[arg(long)]
    pub no_shutdown_delay: bool,
}

impl Scope {
    pub fn has_group(&self, name: &str) -> bool {
        self.groups.is_empty() || self.groups.iter().any(|group| group == name)
    }

    pub fn names_task(&self, name: &str) -> bool {
        self.tasks.iter().any(|task| task == name)
    }

    pub fn covers(&self, alloc: &Alloc) -> bool {
        self.has_group(&alloc.task_group)
            && (self.tasks.is_empty() || alloc.tasks().any(|(name, _)| self.names_task(name)))
    }

    pub fn covers_group(&self, group: &Group) -> bool {
        self.has_group(&group.name) && (self.tasks.is_empty() || self.tasks.iter().any(|task| group.has_task(task)))
    }

    /// Returns true if the restart stops allocations that only an evaluation replaces.
    pub fn requires_evaluation(&self, job: &Job) -> bool {
        self.replace && job.is_system()
    }

    /// Returns false if Nomad could not restart the allocation now. It restarts in place only what is running.
    pub fn can_restart(&self, alloc: &Alloc) -> bool {
        let mut named = alloc.tasks().filter(|(name, _)| self.names_task(name));
        self.replace || (alloc.client_status == "running" && named.all(|(_, task)| task.is_running()))
    }

    /// Returns the first option of this scope that contradicts the scope of a restart under way.
    pub fn conflict(&self, begun: &Scope) -> Option<&'static str> {
        let differs = |new: &[String], old: &[String]| {
            !new.is_empty() && new.iter().collect::<BTreeSet<_>>() != old.iter().collect::<BTreeSet<_>>()
        };
        let options = [
            ("--group", differs(&self.groups, &begun.groups)),
            ("--task", differs(&self.tasks, &begun.tasks)),
            ("--all-tasks", self.all_tasks && !begun.all_tasks),
            ("--replace", self.replace && !begun.replace),
        ];
        options.into_iter().find(|(_, conflicts)| *conflicts).map(|(option, _)| option)
    }
}

#[derive(Clone, Debug, PartialEq)]
pub struct Settings {
    pub batch_size: Amount,
    pub batch_wait: BatchWait,
    pub min_running: Option<Amount>,
    pub min_healthy_time: Period,
    pub healthy_deadline: Period,
    pub on_error: OnError,
    pub scope: Scope,
}

impl Default for Settings {
    fn default() -> Settings {
        Settings {
            batch_size: Amount::Number(1),
            batch_wait: BatchWait::Fixed(Period(Duration::ZERO)),
            min_running: None,
            min_healthy_time: Period(Duration::from_secs(10)),
            healthy_deadline: Period(Duration::from_secs(300)),
            on_error: OnError::Fail,
            scope: Scope::default(),
        }
    }
}

impl Settings {
    /// Returns the size of a batch in a group of `count` allocations.
    pub fn batch(&self, count: usize) -> usize {
        match self.batch_size {
            Amount::Number(number) => number.max(1),
            Amount::Percent(percent) => (count * percent / 100).max(1),
        }
    }

    /// Returns how many of `count` allocations must stay healthy.
    pub fn floor(&self, count: usize) -> usize {
        match self.min_running {
            Some(Amount::Number(number)) => number,
            Some(Amount::Percent(percent)) => (count * percent).div_ceil(100),
            None => count.saturating_sub(self.batch(count)),
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub enum OnError {
    Fail,
    Ask,
}

impl OnError {
    pub fn name(self) -> &'static str {
        match self {
            OnError::Fail => "fail",
            OnError::Ask => "ask",
        }
    }
}

impl FromStr for OnError {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<OnError, Self::Err> {
        [OnError::Fail, OnError::Ask].into_iter().find(|choice| choice.name() == text).ok_or("try fail or ask")
    }
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub enum BatchWait {
    Fixed(Period),
    Ask,
}

impl FromStr for BatchWait {
    type Err = String;

    fn from_str(text: &str) -> Result<BatchWait, String> {
        if text == "ask" { Ok(BatchWait::Ask) } else { text.parse().map(BatchWait::Fixed) }
    }
}

impl fmt::Display for BatchWait {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        match self {
            BatchWait::Fixed(period) => period.fmt(f),
            BatchWait::Ask => f.write_str("ask"),
        }
    }
}

/// A number of allocations, or a percentage of them.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Amount {
    Number(usize),
    Percent(usize),
}

impl FromStr for Amount {
    type Err = String;

    fn from_str(text: &str) -> Result<Amount, String> {
        let amount = match text.strip_suffix('%') {
            None => text.parse().ok().filter(|number| *number <= 1_000_000).map(Amount::Number),
            Some(digits) => digits.parse().ok().filter(|percent| *percent <= 100).map(Amount::Percent),
        };
        amount.ok_or_else(|| format!("{text:?} is neither a number nor a percentage; try 2 or 25%"))
    }
}

impl fmt::Display for Amount {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        match self {
            Amount::Number(number) => write!(f, "{number}"),
            Amount::Percent(percent) => write!(f, "{percent}%"),
        }
    }
}

/// A length of time, written as `90s`, `1m30s` or `500ms`.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Period(pub Duration);

impl FromStr for Period {
    type Err = String;

    fn from_str(text: &str) -> Result<Period, String> {
        let time = if text == "0" { Some(SignedDuration::ZERO) } else { text.parse().ok() };
        time.and_then(|time| time.try_into().ok())
            .map(|time| Period(MAX_PERIOD.min(time)))
            .ok_or_else(|| format!("{text:?} is not a length of time; try 30s or 5m"))
    }
}

impl fmt::Display for Period {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        let time = SignedDuration::try_from(self.0).unwrap_or(SignedDuration::MAX);
        write!(f, "{}", format!("{time:#}").replace(' ', ""))
    }
}

#[cfg(test)]
pub mod tests {
    use super::*;

    pub fn settings(batch: &str, min: Option<&str>) -> Settings {
        Settings {
            batch_size: batch.parse().unwrap(),
            min_running: min.map(|min| min.parse().unwrap()),
            ..Settings::default()
        }
    }

    #[test]
    fn percentages_are_rounded_to_the_careful_side() {
        assert_eq!(settings("25%", None).batch(6), 1);
        assert_eq!(settings("25%", None).batch(2), 1);
        assert_eq!(settings("50%", None).batch(5), 2);
        assert_eq!(settings("1", Some("75%")).floor(6), 5);
    }

    #[test]
    fn all_but_one_batch_stay_up() {
        assert_eq!(settings("2", None).floor(6), 4);
        assert_eq!(settings("1", None).floor(1), 0);
        assert_eq!(settings("9", None).floor(6), 0);
    }

    #[test]
    fn texts_are_read_back() {
        for text in ["0s", "30s", "1m30s", "500ms", "2h"] {
            assert_eq!(text.parse::<Period>().unwrap().to_string(), text);
        }
        for text in ["1", "25%"] {
            assert_eq!(text.parse::<Amount>().unwrap().to_string(), text);
        }
        for text in ["", "-1", "-5s", "101%", "x", "99999999999999999999"] {
            assert!(text.parse::<Amount>().is_err(), "{text}");
            assert!(text.parse::<Period>().is_err(), "{text}");
        }
    }
}
