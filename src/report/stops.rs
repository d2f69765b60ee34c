//! What a report says of the time in which a job was stopped, purged or scaled to 0.

use super::length::ReportLength;
use super::outline::ReportClock;
use crate::acts::job_name;
use crate::acts::operations::StopMethod;
use crate::doctor::JobStop;

impl JobStop {
    pub(super) fn participle(&self) -> &'static str {
        match self.method {
            StopMethod::Stopped => "stopped",
            StopMethod::Purged => "purged",
            StopMethod::ScaledToZero => "scaled to 0",
        }
    }

    fn length(&self, clock: ReportClock) -> ReportLength {
        match self.until {
            Some(until) if until.or_earlier => ReportLength { nanos: 0, is_partial: true },
            until => ReportLength::between(self.act.at, until.unwrap_or(clock.today)),
        }
    }

    /// `web was purged by ci, and was started again after 1 min 26 s`.
    pub(super) fn headline(&self, clock: ReportClock) -> String {
        let by = self.act.by.as_ref().map(|by| format!(" by {by}")).unwrap_or_default();
        let rest = match self.until {
            Some(_) => format!("was started again{}", self.length(clock).after("after")),
            None => "has not been started again".to_owned(),
        };
        format!("{} was {}{by}, and {rest}", job_name(&self.job), self.participle())
    }

    /// `since 18:18:32`, or `18:18:32 to 18:20:47`.
    pub(super) fn span(&self, clock: ReportClock) -> String {
        match self.until {
            Some(until) => format!("{} to {}", clock.time(self.act.at), clock.time(until)),
            None => format!("since {}", clock.time(self.act.at)),
        }
    }

    pub(super) fn impact_row(&self, clock: ReportClock) -> [String; 8] {
        [
            job_name(&self.job),
            self.wanted.map(|wanted| format!("0 of {wanted}")).unwrap_or_default(),
            self.length(clock).words(),
            String::new(),
            clock.time(self.act.at),
            self.until.map_or_else(|| "not started again".to_owned(), |until| clock.time(until)),
            self.participle().to_owned(),
            String::new(),
        ]
    }
}
