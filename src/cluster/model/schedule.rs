//! Computes when a periodic job is due. `tests/live/schedules.rs` compares the results with a real server.

mod cron;

use jiff::civil::Time;
use jiff::tz::TimeZone;
use jiff::{SignedDuration, Timestamp};

use crate::rows::Row;
use cron::Cron;

const SECOND: SignedDuration = SignedDuration::from_secs(1);

/// No change of a zone's clocks is as large as this.
const TWO_DAYS: SignedDuration = SignedDuration::from_hours(48);

/// A zone is judged by its next few changes of the clocks after the start of 2023.
const ZONES_JUDGED_FROM: Timestamp = Timestamp::constant(1_672_531_200, 0);
const CHANGES_JUDGED: usize = 20;

/// Returns the launches that Nomad makes after `start`, in order. An unreadable schedule has none.
pub fn launches_after(periodic: &Row, start: Timestamp) -> impl Iterator<Item = Timestamp> + use<> {
    PeriodicModel::of(periodic).launches_after(start)
}

/// A typed view of the `periodic` block of a job.
#[derive(Clone, Copy)]
pub struct PeriodicModel<'j> {
    row: &'j Row,
}

impl<'j> PeriodicModel<'j> {
    pub(super) fn of(row: &'j Row) -> Self {
        PeriodicModel { row }
    }

    /// Returns the cron expressions as they are written.
    pub fn specs(self) -> Vec<&'j str> {
        match self.row.text("Spec") {
            "" => self.row.list("Specs").iter().map(|spec| spec.as_text().unwrap_or_default()).collect(),
            spec => vec![spec],
        }
    }

    /// Returns `None` for UTC, which is the default.
    pub fn zone(self) -> Option<&'j str> {
        self.row["TimeZone"].as_text().filter(|zone| !["", "UTC"].contains(zone))
    }

    pub fn prohibits_overlap(self) -> bool {
        self.row["ProhibitOverlap"] == Row::Bool(true)
    }

    /// Returns false if one of the specifications or the time zone cannot be read exactly.
    pub fn is_readable(self) -> bool {
        PeriodicSchedule::of(self).is_some()
    }

    /// Returns the launches in order. An unreadable schedule has none.
    pub fn launches_after(self, start: Timestamp) -> impl Iterator<Item = Timestamp> + use<> {
        let schedule = PeriodicSchedule::of(self);
        std::iter::successors(Some(start), move |last| schedule.as_ref()?.next(*last)).skip(1)
    }

    /// Returns how long before `launched` the schedule was last due, if it was due after the `previous` launch. Returns
    /// `None` if the launch is on schedule. A forced launch can be off schedule too, so the caller must rule that out.
    pub fn late_by(self, previous: Timestamp, launched: Timestamp) -> Option<SignedDuration> {
        let schedule = PeriodicSchedule::of(self)?;
        let due_after = |second| schedule.next(Timestamp::from_second(second).ok()?).filter(|due| *due <= launched);
        // Bisect, because a long outage can miss millions of launches. Nothing is due after `end`.
        let mut due = due_after(previous.as_second())?.as_second();
        let mut end = launched.as_second();
        while due < end {
            let middle = due + (end - due) / 2;
            match due_after(middle) {
                Some(later) => due = later.as_second(),
                None => end = middle,
            }
        }
        let delay = SignedDuration::from_secs(launched.as_second() - due);
        delay.is_positive().then_some(delay)
    }
}

struct PeriodicSchedule {
    specs: Vec<Cron>,
    zone: TimeZone,
}

impl PeriodicSchedule {
    fn of(periodic: PeriodicModel<'_>) -> Option<Self> {
        let specs = periodic.specs().into_iter().map(Cron::parse).collect::<Option<Vec<_>>>()?;
        let zone = match periodic.zone() {
            None => TimeZone::UTC,
            // These mean the leader's own zone, which is not in the log.
            Some("Local" | "localtime") => return None,
            Some(name) => TimeZone::get(name).ok().filter(is_regular)?,
        };
        (!specs.is_empty()).then_some(PeriodicSchedule { specs, zone })
    }

    fn next(&self, after: Timestamp) -> Option<Timestamp> {
        // In Nomad, a specification that is never due again also cancels those that are listed before it.
        self.specs.iter().rev().map_while(|spec| self.next_of(spec, after)).min()
    }

    /// Returns the first time after `after` at which one specification is due. A job is due whenever the wall clock
    /// matches: never in a skipped hour, and twice in a repeated one. So this searches each period between two changes
    /// of the clocks separately.
    fn next_of(&self, spec: &Cron, after: Timestamp) -> Option<Timestamp> {
        let mut start = Timestamp::from_second(after.as_second()).ok()?.checked_add(SECOND).ok()?;
        loop {
            let offset = self.zone.to_offset(start);
            let due = spec.first_from(offset.to_datetime(start)).and_then(|due| offset.to_timestamp(due).ok());
            let Some(change) = self.zone.following(start).next().map(|change| change.timestamp()) else { return due };
            if due.is_some_and(|due| due < change) {
                return due;
            }
            // Only a change that comes soon can repeat a time that the search has not covered.
            let is_soon = change.duration_since(start) < TWO_DAYS;
            start = if is_soon { change } else { change.max(due?.checked_sub(TWO_DAYS).ok()?) };
        }
    }
}

/// Returns true if Nomad's launches in this zone can be predicted. Nomad can miss or add a launch if clocks change by
/// part of an hour or in the middle of one, or if they skip or repeat midnight in a zone that is not behind UTC.
fn is_regular(zone: &TimeZone) -> bool {
    zone.following(ZONES_JUDGED_FROM).take(CHANGES_JUDGED).all(|change| {
        let at = change.timestamp();
        let old = zone.to_offset(at.checked_sub(SECOND).unwrap_or(at));
        let new = change.offset();
        let shift = new.seconds() - old.seconds();
        // The skipped or repeated period begins at this time.
        let start = old.min(new).to_datetime(at).time();
        let moves_midnight = start == Time::midnight() && !old.min(new).is_negative();
        // The zone database also lists changes that leave the clocks alone.
        shift == 0 || (shift % 3600 == 0 && start.minute() == 0 && !moves_midnight)
    })
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn time(text: &str) -> Timestamp {
        text.parse().unwrap()
    }

    #[test]
    fn the_next_launch_is_the_one_that_nomad_planned() {
        let recorded = include_str!("../../../fixtures/schedules.ndjson");
        for line in recorded.lines() {
            let plan: Value = serde_json::from_str(line).unwrap();
            let periodic = Row::from(plan["periodic"].clone());
            let next = launches_after(&periodic, time(plan["now"].as_str().unwrap())).next();
            assert!(PeriodicModel::of(&periodic).is_readable(), "{line}");
            assert_eq!(next, plan["next"].as_str().map(time), "{line}");
        }
        assert!(recorded.lines().count() > 100);
    }

    #[test]
    fn a_repeated_hour_has_two_launches() {
        let periodic = Row::from(json!({"Spec": "30 2 31 10 * 2027", "TimeZone": "Europe/Berlin"}));
        let launches: Vec<_> = launches_after(&periodic, time("2027-01-01T00:00Z")).collect();
        assert_eq!(launches, [time("2027-10-31T02:30+02:00"), time("2027-10-31T02:30+01:00")]);
    }

    #[test]
    fn a_zone_whose_clocks_never_change_is_readable() {
        assert!(PeriodicModel::of(&Row::from(json!({"Spec": "@daily", "TimeZone": "Asia/Kathmandu"}))).is_readable());
    }

    #[test]
    fn an_unreadable_schedule_has_no_launches() {
        for periodic in [
            json!({}),
            json!({"Spec": "never"}),
            json!({"Spec": "*/0 * * * *"}),
            json!({"Specs": ["@daily", "0 0 1 NOV-FEB *"]}),
            json!({"Spec": "@daily", "TimeZone": "Local"}),
            json!({"Spec": "@daily", "TimeZone": "Mars/Olympus"}),
            json!({"Spec": "@daily", "TimeZone": "Australia/Lord_Howe"}),
            json!({"Spec": "@daily", "TimeZone": "Pacific/Chatham"}),
            json!({"Spec": "@daily", "TimeZone": "Africa/Cairo"}),
        ] {
            let periodic = Row::from(periodic);
            assert!(!PeriodicModel::of(&periodic).is_readable(), "{periodic:?}");
            assert_eq!(launches_after(&periodic, Timestamp::UNIX_EPOCH).next(), None);
        }
    }

    #[test]
    fn lateness_counts_from_the_last_missed_launch() {
        let periodic = Row::from(json!({"Spec": "*/15 * * * * * *"}));
        let late = |previous, launched| {
            let [previous, launched] = [previous, launched].map(|second| Timestamp::from_second(second).unwrap());
            PeriodicModel::of(&periodic).late_by(previous, launched).map(|late| late.as_secs())
        };
        assert_eq!(late(15, 84), Some(9));
        assert_eq!(late(15, 1_500_000_001), Some(1));
        assert_eq!(late(75, 84), None);
        assert_eq!(late(15, 90), None);
    }
}
