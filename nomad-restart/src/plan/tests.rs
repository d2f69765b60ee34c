//! Tests the choice of a batch, with examples and with random states of a group.

use std::time::{Duration, Instant};

use jiff::Timestamp;
use proptest::prelude::*;
use proptest::sample::select;
use proptest::test_runner::RngSeed;
use serde_json::{from_value, json};

use super::*;
use crate::checks::{self, CheckKeys};
use crate::consul::AllocHealth;
use crate::health::Contact;
use crate::reading::JobState;
use crate::registration::Registration;
use crate::settings::tests::settings;
use crate::source::Moment;
use crate::versions::Rollout;

/// An allocation as Nomad and Consul report it. A check's status can also be `stale` or `missing`.
#[derive(Clone, Copy, Debug)]
struct Report {
    client: &'static str,
    main: &'static str,
    sidecar: &'static str,
    alive: &'static str,
    ready: &'static str,
    consul: &'static str,
    is_drained: bool,
}

const UP: Report = Report {
    client: "running",
    main: "running",
    sidecar: "running",
    alive: "success",
    ready: "success",
    consul: "passing",
    is_drained: false,
};
const DOWN: Report = Report { alive: "failure", ready: "failure", consul: "critical", ..UP };

impl Report {
    fn observe(&self, number: usize) -> Observation {
        let started = Timestamp::from_second(1000).ok();
        let task = |state: &str| json!({ "State": state, "StartedAt": started, "Failed": state == "dead" });
        let alloc = json!({
            "ID": number.to_string(), "Name": format!("web.front[{number}]"), "ClientStatus": self.client,
            "TaskGroup": "front", "DesiredStatus": "run", "DesiredTransition": { "Migrate": self.is_drained },
            "TaskStates": { "srv": task(self.main), "logs": task(self.sidecar) },
        });
        let services = json!([
            { "Provider": "nomad", "Checks": [{ "Name": "healthiness" }, { "Name": "readiness" }] },
            { "Provider": "consul", "Name": "web", "Checks": [{ "Name": "alive" }] },
        ]);
        let tasks =
            json!([{ "Name": "srv", "Services": services }, { "Name": "logs", "Lifecycle": { "Sidecar": true } }]);
        let group = from_value(json!({ "Tasks": tasks })).unwrap();
        let nomad = [("healthiness", self.alive), ("readiness", self.ready)].into_iter();
        let nomad = nomad.filter(|(_, status)| *status != "missing").map(|(mode, status)| {
            let (status, time) = if status == "stale" { ("success", 999) } else { (status, 1060) };
            let check = json!({ "Check": mode, "Mode": mode, "Task": "srv", "Status": status, "Timestamp": time });
            from_value(check).unwrap()
        });
        let (status, age) = if self.consul == "stale" { ("passing", 0) } else { (self.consul, 60) };
        let consul = json!({ "CheckID": "_nomad-check-c", "Node": "oak", "ServiceID": "web", "ServiceName": "web",
                             "Name": "alive", "Status": status });
        let consul = (status != "missing").then(|| from_value(consul).unwrap());
        let age = Duration::from_secs(age);
        let mut checks = checks::of_nomad(&group, &nomad.collect::<Vec<_>>(), started);
        let health = AllocHealth::of(&group.consul_services(), consul.as_slice());
        checks.extend(checks::of_consul(&group, &health, age, &[].into()));
        Observation {
            alloc: from_value(alloc).unwrap(),
            group,
            checks,
            passed: CheckKeys::new(),
            has_unseen_checks: false,
            contact: Contact::Steady,
            registration: Registration::InOrder,
            age,
            failing_for: age,
        }
    }

    fn surely_serves(&self) -> bool {
        self.client != "unknown"
            && !self.is_drained
            && [self.main, self.sidecar] == ["running"; 2]
            && [self.alive, self.ready, self.consul] == ["success", "success", "passing"]
    }

    fn may_serve(&self) -> bool {
        let all_fail = [self.alive, self.ready, self.consul] == ["failure", "failure", "critical"];
        self.client == "unknown" || ([self.main, self.sidecar].contains(&"running") && !all_fail)
    }
}

/// Returns the numbers of the allocations in the next batch, or the reason why there is none. The first `done`
/// allocations have already been restarted.
fn next(reports: &[Report], wanted_count: usize, settings: &Settings, done: usize) -> Result<Vec<usize>, String> {
    let observations: Vec<_> = reports.iter().enumerate().map(|(number, report)| report.observe(number)).collect();
    let state = JobState {
        job: from_value(json!({ "Type": "service", "TaskGroups": [{ "Name": "front", "Count": wanted_count }] }))
            .unwrap(),
        allocs: observations.iter().map(|observation| observation.alloc.clone()).collect(),
        time: Moment { instant: Instant::now(), wall: Timestamp::UNIX_EPOCH },
        watched_for: Duration::ZERO,
    };
    let mut record = Record::begin(&state, settings.clone(), None);
    record.restarted = (0..done).map(|number| number.to_string()).collect();
    let observations =
        observations.into_iter().map(|observation| (observation.alloc.id.clone(), observation)).collect();
    let reading = Reading {
        state,
        observations,
        deployment: None,
        evaluations: Vec::new(),
        nodes: None,
        unreplaced: Vec::new(),
        rollout: Rollout::Stable,
    };
    match Budget::new(&reading.state.job.task_groups[0], &reading, &record, &BTreeSet::new()).next() {
        NextBatch::Restart(batch) => Ok(batch.iter().map(|observation| name_index(&observation.alloc.name)).collect()),
        NextBatch::Wait(why) | NextBatch::Stop(why) => Err(why),
    }
}

#[test]
fn allocations_are_restarted_in_the_order_of_their_names() {
    assert_eq!(next(&[UP; 11], 11, &settings("3", None), 0), Ok(vec![0, 1, 2]));
    assert_eq!(next(&[UP; 6], 6, &settings("3", Some("5")), 0), Ok(vec![0]));
}

#[test]
fn a_missing_allocation_uses_up_the_budget() {
    let why = "front: 5 of 6 are healthy, and 5 must stay so (1 not placed)";
    assert_eq!(next(&[UP; 5], 6, &settings("1", None), 0), Err(why.into()));
    assert_eq!(next(&[UP; 5], 6, &settings("2", None), 0), Ok(vec![0]));
}

#[test]
fn allocations_that_are_down_come_first() {
    assert_eq!(next(&[UP, UP, DOWN], 3, &settings("2", None), 0), Ok(vec![2, 0]));
    assert_eq!(next(&[DOWN; 3], 3, &settings("1", None), 0), Ok(vec![0]));
}

#[test]
fn an_allocation_that_may_serve_needs_enough_healthy_others() {
    let degraded = Report { sidecar: "pending", ..UP };
    let settings = settings("3", Some("2"));
    assert_eq!(next(&[UP, UP, degraded], 3, &settings, 0), Ok(vec![2]));
    assert!(next(&[UP, degraded, degraded], 3, &settings, 0).unwrap_err().contains("task logs is pending"));
}

/// Generates reports that mostly equal `base`, because a single difference is the hardest case.
fn near(base: Report) -> impl Strategy<Value = Report> {
    let mostly = |usual, all: &'static [&'static str]| prop_oneof![3 => Just(usual), 1 => select(all)];
    let task = |usual| mostly(usual, &["pending", "dead"]);
    let check = |usual| mostly(usual, &["success", "failure", "pending", "stale", "missing"]);
    let consul = mostly(base.consul, &["passing", "warning", "critical", "stale", "missing"]);
    let client = mostly(base.client, &["running", "pending", "unknown"]);
    (
        client,
        task(base.main),
        task(base.sidecar),
        check(base.alive),
        check(base.ready),
        consul,
        prop::bool::weighted(0.1),
    )
        .prop_map(|(client, main, sidecar, alive, ready, consul, is_drained)| Report {
            client,
            main,
            sidecar,
            alive,
            ready,
            consul,
            is_drained,
        })
}

proptest! {
    #![proptest_config(ProptestConfig {
        cases: 2000,
        rng_seed: RngSeed::Fixed(1),
        failure_persistence: None,
        ..ProptestConfig::default()
    })]

    #[test]
    fn no_batch_breaks_the_budget(
        reports in prop::collection::vec(prop_oneof![Just(UP), near(UP), near(DOWN)], 1..8),
        wanted_count in 1..8_usize,
        size in 1..5_usize,
        min in prop::option::of(0..6_usize),
        done in 0..3_usize,
        replace: bool,
    ) {
        let mut settings = settings(&size.to_string(), min.map(|min| min.to_string()).as_deref());
        settings.scope.replace = replace;
        let floor = min.unwrap_or(wanted_count.saturating_sub(size));
        let batch = next(&reports, wanted_count, &settings, done).unwrap_or_default();
        let left: Vec<_> = (0..reports.len()).filter(|i| !batch.contains(i) && reports[*i].surely_serves()).collect();
        prop_assert!(batch.len() <= size && batch.iter().all(|i| *i >= done));
        prop_assert!(left.len() >= floor || !batch.iter().any(|i| reports[*i].may_serve()));
        // A batch is smaller than its limit only if the floor requires that.
        let has_room = left.len() > floor && left.iter().any(|i| *i >= done && reports[*i].client == "running");
        prop_assert!(batch.len() == size || !has_room);
    }
}
