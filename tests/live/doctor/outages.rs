//! The outages of a service or a system job that the API shows beyond doubt.

use std::collections::BTreeSet;

use super::history::{Failure, History};
use super::record::{Group, JobKey};
use super::timeline::{Standard, Timeline, Window};
use super::tolerances::{GRACE, LOG_LAG, LONGEST_FIRST_START, SHORTEST_GROUP_RECOVERY, SHORTEST_RECOVERY};

pub struct Outages<'r> {
    pub timeline: Timeline,
    pub failures: Vec<Failure<'r>>,
    /// A real outage can begin earlier and end later than one of these, and can include several of them.
    pub certain: Vec<Window>,
}

impl<'r> Outages<'r> {
    pub fn new(history: History<'r>, key: &JobKey) -> Self {
        let timeline = Timeline::new(history, key, Standard::Working, None);
        let mut outages = Outages { timeline, failures: history.failures_of(key), certain: Vec::new() };
        let mut certain = Vec::<Window>::new();
        for stretch in outages.timeline.stretches.iter().filter(|stretch| stretch.is_surely_short) {
            match certain.last_mut() {
                Some(last) if outages.continues(*last, stretch.window) => last.to = stretch.window.to,
                _ => certain.push(stretch.window),
            }
        }
        outages.certain = certain;
        outages
    }

    /// An outage goes on through a short run between two failures of one task.
    fn continues(&self, outage: Window, next: Window) -> bool {
        let run = Window { from: outage.to, to: next.from };
        let fails_again = |first: &Failure<'_>| {
            self.failures.iter().any(|second| run.contains(second.time) && first.is_of_same_task(second))
        };
        let mut earlier = self.failures.iter().filter(|failure| self.led_to(failure, outage));
        run.from == run.to
            || (run.to - run.from < SHORTEST_RECOVERY - LOG_LAG
                && !self.timeline.wants_change(run)
                && earlier.any(fails_again))
    }

    fn led_to(&self, failure: &Failure<'_>, outage: Window) -> bool {
        Window { from: outage.from - LOG_LAG, ..outage }.contains(failure.time)
    }

    /// Returns true if the outage is only the time that the job took to start after its registration.
    pub fn is_first_start(&self, outage: Window) -> bool {
        let registration = self.timeline.new_wants.iter().min_by_key(|change| change.from);
        let next = self.timeline.stretches.iter().find(|stretch| stretch.window.from >= outage.to);
        registration.is_some_and(|registration| registration.meets(outage))
            && outage.to - outage.from <= LONGEST_FIRST_START
            && next.is_some_and(|next| *next.present.end() > 0)
            && !self.failures.iter().any(|failure| self.led_to(failure, outage))
    }

    /// The outage that surely began before `time` and went on after it, with this margin on each side.
    pub fn surrounding(&self, time: i64, before: i64, after: i64) -> Option<Window> {
        self.certain.iter().copied().find(|outage| outage.from < time - before && time + after < outage.to)
    }

    /// Whether a task has failed alike in most allocations of the group, one after the other, and the job has yet to
    /// work for three times as long as between those failures.
    pub fn may_recur_in(&self, group: &Group, now: i64) -> bool {
        let may_begin_outage = |failure: &&Failure<'_>| {
            self.timeline.during(Window::around(failure.time, LOG_LAG)).any(|stretch| !stretch.is_surely_short)
        };
        let mut seen = BTreeSet::new();
        let in_group = self.failures.iter().filter(|failure| failure.allocation.task_group == group.name);
        let losses: Vec<_> =
            in_group.filter(may_begin_outage).filter(|loss| seen.insert(&loss.allocation.id)).collect();
        losses.iter().any(|loss| {
            let times: Vec<_> =
                losses.iter().filter(|other| loss.is_alike_in_group(other)).map(|one| one.time).collect();
            let Some(longest_gap) = times.windows(2).map(|pair| pair[1] - pair[0]).max() else { return false };
            let wait = (3 * longest_gap).max(SHORTEST_GROUP_RECOVERY) + GRACE;
            times.len() > group.count / 2 && self.timeline.may_be_short(Window { from: now - wait, to: now })
        })
    }

    pub fn failure_near(&self, time: i64) -> Option<&Failure<'r>> {
        let near = self.failures.iter().filter(|failure| Window::around(time, LOG_LAG).contains(failure.time));
        near.min_by_key(|failure| (failure.time - time).abs())
    }
}

mod tests {
    use serde_json::{Value, json};

    use super::super::record::{SECOND, Sample};
    use super::*;

    /// An event of a task, with its time in seconds.
    type Event = (&'static str, f64);

    fn nanos(seconds: f64) -> i64 {
        (seconds * SECOND as f64) as i64
    }

    /// Each event reaches the server half a second after it happens.
    fn allocation(number: usize, events: &[Event], now: f64) -> Value {
        let known: Vec<_> = events.iter().filter(|(_, time)| time + 0.5 <= now).collect();
        let state = if known.last().is_some_and(|(kind, _)| *kind == "Started") { "running" } else { "pending" };
        let heard = known.last().map_or(1.0, |(_, time)| time + 0.5);
        let events: Value =
            known.iter().map(|(kind, time)| json!({"Type": kind, "Time": nanos(*time), "ExitCode": 1})).collect();
        json!({
            "ID": number.to_string(), "Name": format!("web[{number}]"), "JobID": "web", "TaskGroup": "main",
            "NodeID": number.to_string(), "ClientStatus": state, "DesiredStatus": "run", "ModifyTime": nanos(heard),
            "TaskStates": {"app": {"State": state, "Events": events}},
        })
    }

    /// A minute of a service that was registered in its first second, sampled every two seconds.
    fn service(count: usize, allocations: &[&[Event]]) -> Vec<Sample> {
        let sample = |now: f64| {
            let job = json!({
                "ID": "web", "Type": "service", "SubmitTime": SECOND, "Datacenters": ["*"], "NodePool": "all",
                "TaskGroups": [{"Name": "main", "Count": count}],
            });
            let rows = allocations.iter().enumerate().map(|(number, events)| allocation(number, events, now));
            Sample {
                time: nanos(now),
                is_exact: true,
                jobs: vec![serde_json::from_value(job).unwrap()],
                allocations: serde_json::from_value(rows.collect()).unwrap(),
                ..Sample::default()
            }
        };
        (1..=30).map(|number| sample(f64::from(2 * number))).collect()
    }

    fn outages(samples: &[Sample]) -> Outages<'_> {
        Outages::new(History(samples), &JobKey { namespace: String::new(), id: "web".into() })
    }

    fn certain(samples: &[Sample]) -> Vec<(f64, f64)> {
        let seconds = |time: i64| time as f64 / SECOND as f64;
        outages(samples).certain.iter().map(|outage| (seconds(outage.from), seconds(outage.to))).collect()
    }

    const START: Event = ("Started", 3.0);

    #[test]
    fn events_date_an_outage_more_sharply_than_samples() {
        let samples = service(1, &[&[START, ("Terminated", 20.25), ("Started", 29.0)]]);
        assert_eq!(certain(&samples), [(1.0, 3.0), (20.75, 29.0)]);
    }

    #[test]
    fn only_a_short_run_between_crashes_continues_an_outage() {
        let first = [START, ("Terminated", 21.0), ("Started", 25.0)];
        let crashing_again_at = |time| service(1, &[&[&first[..], &[("Terminated", time)]].concat()]);
        assert_eq!(certain(&crashing_again_at(31.0))[1..], [(21.5, 60.0)]);
        assert_eq!(certain(&crashing_again_at(45.0))[1..], [(21.5, 25.0), (45.5, 60.0)]);
    }

    #[test]
    fn only_failures_of_most_allocations_in_turn_may_recur_for_a_minute() {
        let crash = |time| [START, ("Terminated", time), ("Started", time + 8.0)];
        let may_recur = |allocations: &[&[Event]], now| {
            let samples = service(allocations.len(), allocations);
            outages(&samples).may_recur_in(&samples[0].jobs[0].task_groups[0], nanos(now))
        };
        assert!(may_recur(&[&crash(11.0), &crash(21.0), &[START]], 90.0));
        assert!(!may_recur(&[&crash(11.0), &crash(21.0), &[START]], 105.0));
        assert!(!may_recur(&[&crash(11.0), &crash(21.0), &[START], &[START]], 60.0));
        assert!(!may_recur(&[&crash(11.0), &crash(15.0), &[START]], 60.0));
        assert!(!may_recur(&[&crash(11.0)], 60.0));
    }

    #[test]
    fn a_requested_restart_does_not_continue_an_outage() {
        let events = [START, ("Terminated", 21.0), ("Started", 25.0), ("Restart Signaled", 31.0), ("Terminated", 31.0)];
        assert_eq!(certain(&service(1, &[&events]))[1..], [(21.5, 25.0), (31.5, 60.0)]);
    }

    #[test]
    fn a_dip_between_two_samples_is_possible_but_not_certain() {
        let samples = service(1, &[&[START, ("Terminated", 20.25), ("Started", 20.5)]]);
        assert_eq!(certain(&samples), [(1.0, 3.0)]);
        let may_be_short = |time| outages(&samples).timeline.may_be_short(Window::around(nanos(time), 0));
        assert_eq!([20.0, 20.5, 21.5].map(may_be_short), [false, true, false]);
    }

    #[test]
    fn overlapping_losses_are_one_outage_with_one_lowest_count() {
        let one = [START, ("Terminated", 21.0), ("Started", 35.0)];
        let other = [START, ("Terminated", 31.0), ("Started", 41.0)];
        let samples = service(2, &[&one, &other]);
        assert_eq!(certain(&samples)[1..], [(21.5, 41.0)]);
        let timeline = outages(&samples).timeline;
        let at = |time| timeline.during(Window::around(nanos(time), 0)).next().unwrap().present.clone();
        assert_eq!([25.0, 31.25, 33.0, 38.0, 50.0].map(at), [1..=1, 0..=1, 0..=0, 1..=1, 2..=2]);
    }

    #[test]
    fn a_first_start_follows_the_registration_and_ends_without_a_failure() {
        let first_starts = |events: &[Event]| {
            let samples = service(1, &[events]);
            let outages = outages(&samples);
            outages.certain.iter().map(|outage| outages.is_first_start(*outage)).collect::<Vec<_>>()
        };
        let restart = [("Started", 11.0), ("Restart Signaled", 31.0), ("Terminated", 31.0), ("Started", 41.0)];
        assert_eq!(first_starts(&restart), [true, false]);
        assert_eq!(first_starts(&[("Driver Failure", 3.0), ("Started", 11.0)]), [false]);
        assert_eq!(first_starts(&[]), [false]);
    }

    #[test]
    fn a_surplus_allocation_may_fail() {
        assert_eq!(certain(&service(1, &[&[START], &[START, ("Terminated", 21.0)]])), [(1.0, 3.0)]);
    }

    #[test]
    fn a_stop_ends_an_outage() {
        let mut samples = service(1, &[&[START, ("Terminated", 21.0)]]);
        for sample in samples.iter_mut().filter(|sample| sample.time >= 40 * SECOND) {
            let job = &mut sample.jobs[0];
            job.stop = true;
            job.version = 1;
            job.submit_time = 39 * SECOND;
        }
        assert_eq!(certain(&samples)[1..], [(21.5, 39.0)]);
    }

    #[test]
    fn a_system_job_wants_only_ready_nodes_and_a_missing_sample_widens_the_doubt() {
        let mut samples = service(1, &[&[START]]);
        samples.retain(|sample| !(31 * SECOND..39 * SECOND).contains(&sample.time));
        for sample in &mut samples {
            let status = if sample.time < 40 * SECOND { "down" } else { "ready" };
            let node = |id, status| json!({"ID": id, "Status": status, "SchedulingEligibility": "eligible"});
            sample.nodes = serde_json::from_value(json!([node("0", "ready"), node("1", status)])).unwrap();
            sample.jobs[0].kind = "system".into();
        }
        assert_eq!(certain(&samples)[1..], [(40.0, 60.0)]);
        assert!(outages(&samples).timeline.may_be_short(Window::around(31 * SECOND, 0)));
    }
}
