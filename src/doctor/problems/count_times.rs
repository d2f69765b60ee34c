//! For how long a problem has had the count of working allocations in its headline. Readers take the problem's period
//! for that time, so a count that has held for less says so.
//!
//! A *measure* has the lowest count of a job or a group during the problem, and the time at each count. It is *partial*
//! if the evidence lacks some of that time.

use super::problem::Problem;
use super::record::ProblemRecord;
use crate::cluster::health::Mark;
use crate::cluster::health::thresholds::FIRST_ATTEMPT;
use crate::cluster::health::timeline::{OutageMeasure, WorkingCount};
use crate::cluster::words::time_span;
use crate::doctor::checks::CheckFamily;
use crate::doctor::types::period::{Length, Period, SECOND};
use crate::doctor::types::wording::Wording;

/// Returns true if the difference is more than the seconds between a job's first lack of an allocation and the failure
/// that makes a problem of it.
fn is_clearly_shorter(nanos: i64, than: i64) -> bool {
    than.saturating_sub(nanos) / SECOND > FIRST_ATTEMPT.as_secs()
}

impl ProblemRecord {
    /// Returns the measure of one group, or that of the whole job for `None`.
    pub(crate) fn lowest(&self, group: Option<&str>) -> Option<OutageMeasure> {
        self.links.lowest.as_ref()?.part(group)
    }
}

impl Problem {
    fn nanos(&self) -> Option<i64> {
        Some(self.seconds?.saturating_mul(SECOND))
    }

    /// Returns the end of the problem, or the moment up to which an open one was measured.
    fn measured_until(&self) -> Option<Mark> {
        self.until.or_else(|| Some(Mark::at(self.since.index, self.since.nanos()?.saturating_add(self.nanos()?))))
    }

    /// Returns the length of an open problem that has had this count from its start.
    pub(super) fn unbroken_time_at(&self, working_count: &WorkingCount) -> Option<String> {
        let start = self.record.lowest(None)?.start_of_count(working_count.capacity())?;
        let end = self.measured_until()?;
        let is_from_start = !is_clearly_shorter(end.since(start)?, self.nanos()?);
        if !self.open || working_count.group.is_some() || !is_from_start {
            return None;
        }
        match Period::new(self.since, None, end).length() {
            length @ Length::Exact(SECOND..) => Some(length.to_string()),
            // A lower bound of a few seconds would make a long outage look short.
            length @ Length::AtLeast(nanos) if nanos >= 60 * SECOND => Some(length.to_string()),
            _ => None,
        }
    }

    /// Returns `since 12:32:31` or `for 12 s`, if the count has held for only a part of the problem.
    pub(super) fn time_of_count(&self, working_count: &WorkingCount, wording: Wording) -> Option<String> {
        let measure = self.record.lowest(working_count.group.as_deref())?;
        let is_lowest = measure.capacity.is_same_count(working_count.capacity());
        if !self.open {
            return if is_lowest { self.time_at_lowest(measure) } else { None };
        }
        let start = measure.start_of_count(working_count.capacity())?;
        let end = self.measured_until()?;
        let lasted = end.since(start)?;
        let may_be_older = start.or_earlier || (measure.is_partial && measure.short_nanos_by(start) == 0);
        // In a crash loop, the start of the latest interval would read as the start of the outage.
        let keeps_returning = is_lowest && lasted.max(self.nanos()? / 2) < measure.most_nanos_by(end);
        if may_be_older || keeps_returning || !is_clearly_shorter(lasted, self.nanos()?) {
            return None;
        }
        let bound =
            if working_count.running <= measure.capacity.working && self.may_overcount() { " or earlier" } else { "" };
        Some(format!("since {}{bound}", wording.time(start.time?)))
    }

    /// Returns `for 12 s`, if all periods at the lowest count make up only a part of the problem.
    pub(super) fn time_at_lowest(&self, measure: OutageMeasure) -> Option<String> {
        let end = self.measured_until()?;
        let whole = self.nanos()?;
        let most = measure.most_nanos_by(end);
        if !is_clearly_shorter(most, whole) || time_span(most) == time_span(whole) {
            return None;
        }
        let length = match measure.nanos_by(end) {
            ..SECOND if measure.is_partial => return None,
            least if measure.is_partial => Length::AtLeast(least),
            least if time_span(least) == time_span(most) => self.measured_time(least),
            least => Length::Between { least, most },
        };
        Some(format!("for {length}"))
    }

    /// Returns true if the timeline may have counted an allocation that did no work, so that its times are lower
    /// bounds. It counts a task between two crashes, and the tasks of a dead node until Nomad calls that node down.
    fn may_overcount(&self) -> bool {
        self.record.stage_facts().any(|stage| stage.symptom.check().info().hides_downtime)
    }

    fn measured_time(&self, nanos: i64) -> Length {
        Length::measured(nanos, self.may_overcount() && nanos >= SECOND)
    }

    /// Returns true if an open crash loop has only just risen to this count, so that nothing shows that it will last.
    pub(super) fn is_between_crashes(&self, working_count: &WorkingCount) -> bool {
        let (Some(measure), Some(now)) = (self.record.lowest(working_count.group.as_deref()), self.measured_until())
        else {
            return false;
        };
        self.open
            && self.record.check.is_of(CheckFamily::CrashLoop)
            && measure.capacity.working < working_count.running
            && measure.start_of_count(working_count.capacity()).is_some_and(|start| now.is_within(FIRST_ATTEMPT, start))
    }

    /// Returns a clause for the whole shortfall of an ended problem, if its lowest count held only for a moment.
    pub(super) fn longer_shortfall(&self, working_count: &WorkingCount) -> Option<String> {
        let measure = self.record.lowest(working_count.group.as_deref())?;
        let end = self.until?;
        let lowest = measure.most_nanos_by(end);
        let short = measure.short_nanos_by(end).min(self.nanos()?);
        (!measure.is_partial && lowest / SECOND < FIRST_ATTEMPT.as_secs() && is_clearly_shorter(lowest, short))
            .then(|| format!("; it lacked allocations for {}", self.measured_time(short)))
    }

    /// Returns true if the problem has ended, and the job lacked nothing for most of it.
    pub(super) fn was_mostly_whole(&self) -> bool {
        let (Some(measure), Some(end), Some(whole)) = (self.record.lowest(None), self.until, self.nanos()) else {
            return false;
        };
        !measure.is_partial && measure.times_by(end).is_some() && measure.short_nanos_by(end) < whole / 2
    }

    /// Returns a clause for the group that was down longest, if the worst count of an ended problem would hide that.
    pub(super) fn longer_downtime(&self, working_count: &WorkingCount) -> Option<String> {
        let end = self.until?;
        let groups = &self.record.links.lowest.as_ref()?.groups;
        let (name, longest) = groups.iter().max_by_key(|(_, measure)| measure.downtime_by(end))?;
        let downtime = Length::measured(longest.downtime_by(end), longest.is_partial);
        is_clearly_shorter(self.record.lowest(working_count.group.as_deref())?.nanos_by(end), longest.downtime_by(end))
            .then(|| format!("; group {name} was down for {downtime}"))
    }

    /// Returns a clause for the time in which the job's state was unknown. A problem that has ended is known by its
    /// worst moment, which must not stand for that time.
    pub(super) fn unknown_time(&self, working_count: &WorkingCount) -> Option<String> {
        let times =
            self.record.lowest(working_count.group.as_deref()).or(self.record.lowest(None))?.times_by(self.until?)?;
        let whole = self.nanos()?;
        let [down, unknown] = [times.down, times.unknown].map(|nanos| time_span(nanos.min(whole)));
        (self.outage && times.unknown >= SECOND).then(|| format!("; down for {down}, and unknown for {unknown}"))
    }
}
