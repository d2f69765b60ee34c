//! Words a *stop* for a report. That is a time in which a job was stopped, purged or scaled to 0.

use super::length;
use super::outline::ReportClock;
use crate::cluster::acts::job_name;
use crate::cluster::acts::operations::StopMethod;
use crate::cluster::words::first_of;
use crate::doctor::{JobStop, Length, Mark, Period};
use crate::types::JobKey;

/// A stop that the doctor saw in a state, or that only an entry shows.
#[derive(Clone, Debug)]
pub(super) struct ReportStop {
    pub job: JobKey,
    pub method: StopMethod,
    /// The groups that were scaled to 0, unless the evidence shows that the job has no others.
    pub groups: Vec<String>,
    pub at: Mark,
    /// The name of the sender, if the evidence has it.
    pub by: Option<String>,
    /// False if the request may have had no effect.
    pub is_certain: bool,
    /// How many allocations the job had wanted, if the evidence shows that.
    pub wanted: Option<i64>,
    pub end: StopEnd,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum StopEnd {
    /// The job was started again at this moment.
    Started(Mark),
    /// The job is still stopped at the end of the evidence.
    Open,
    /// The evidence does not show whether or when the job was started again.
    Unknown,
}

pub(super) fn participle_of(method: StopMethod) -> &'static str {
    match method {
        StopMethod::Stopped => "stopped",
        StopMethod::Purged => "purged",
        StopMethod::ScaledToZero => "scaled to 0",
    }
}

impl From<JobStop> for ReportStop {
    fn from(stop: JobStop) -> Self {
        ReportStop {
            job: stop.job,
            method: stop.method,
            groups: Vec::new(),
            at: stop.act.at,
            by: stop.act.by,
            is_certain: true,
            wanted: stop.wanted,
            end: stop.until.map_or(StopEnd::Open, StopEnd::Started),
        }
    }
}

impl ReportStop {
    /// Returns the last point at which the job is known to have been stopped, or `None` if it still is.
    pub fn until(&self) -> Option<Mark> {
        match self.end {
            StopEnd::Started(until) => Some(until),
            StopEnd::Open => None,
            StopEnd::Unknown => Some(self.at),
        }
    }

    fn participle(&self) -> String {
        let participle = participle_of(self.method);
        match &self.groups[..] {
            [] => participle.to_owned(),
            [group] => format!("{participle} in group {group}"),
            groups => format!("{participle} in groups {}", first_of(groups, 3)),
        }
    }

    fn length(&self, clock: ReportClock) -> Length {
        match self.end {
            StopEnd::Started(until) => Period::new(self.at, Some(until), clock.today).length(),
            StopEnd::Open => Period::new(self.at, None, clock.today).length(),
            StopEnd::Unknown => Length::Unknown,
        }
    }

    /// Returns a sentence such as `web was purged by ci, and was started again after 1 min 26 s`.
    pub fn headline(&self, clock: ReportClock) -> String {
        let verb = if self.is_certain { "was" } else { "may have been" };
        let by = self.by.as_ref().map(|by| format!(" by {by}")).unwrap_or_default();
        let rest = match self.end {
            StopEnd::Started(_) => format!("and was started again{}", length::after("after", self.length(clock))),
            StopEnd::Open => "and has not been started again".to_owned(),
            StopEnd::Unknown => "for an unknown time".to_owned(),
        };
        format!("{} {verb} {}{by}, {rest}", job_name(&self.job), self.participle())
    }

    /// Returns words such as `since 18:18:32` or `18:18:32 to 18:20:47`.
    pub fn span(&self, clock: ReportClock) -> String {
        match self.end {
            StopEnd::Started(until) => format!("{} to {}", clock.time(self.at), clock.time(until)),
            StopEnd::Open => format!("since {}", clock.time(self.at)),
            StopEnd::Unknown => format!("from {}", clock.time(self.at)),
        }
    }

    /// Returns the cells of the stop's row in the table of impact. A stop leaves two columns of an outage empty.
    pub fn impact_row(&self, clock: ReportClock) -> [String; 8] {
        let to = match self.end {
            StopEnd::Started(until) => clock.time(until),
            StopEnd::Open => "not started again".to_owned(),
            StopEnd::Unknown => "unknown".to_owned(),
        };
        [
            job_name(&self.job),
            self.wanted.map(|wanted| format!("0 of {wanted}")).unwrap_or_default(),
            length::words(self.length(clock)),
            String::new(),
            clock.time(self.at),
            to,
            format!("{}{}", if self.is_certain { "" } else { "possibly " }, self.participle()),
            String::new(),
        ]
    }
}
