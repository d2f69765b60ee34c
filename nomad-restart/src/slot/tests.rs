//! Tests which allocation holds a slot after its first allocation has gone.

use std::time::{Duration, Instant};

use serde_json::{from_value, json};

use super::*;
use crate::source::Moment;

/// Builds an allocation from `ID/NUMBER` or `ID/NUMBER/STATE`. The ID is also its create index. The number is its node
/// and, except in a system job, the index in its name. Allocation 0 has an earlier version of the job.
fn alloc(text: &str, kind: &str) -> Alloc {
    let parts: Vec<_> = text.split('/').collect();
    let state = parts.get(2).copied().unwrap_or("running");
    from_value(json!({
        "ID": parts[0], "CreateIndex": parts[0].parse::<u64>().unwrap(), "TaskGroup": "g", "NodeID": parts[1],
        "Name": format!("web.g[{}]", if kind == "system" { "0" } else { parts[1] }),
        "JobVersion": if parts[0] == "0" { 0 } else { 1 },
        "DesiredStatus": "run", "ClientStatus": if state == "canary" { "running" } else { state },
        "DeploymentStatus": { "Canary": state == "canary" },
    }))
    .unwrap()
}

fn job(kind: &str, count: usize, allocs: &str) -> JobState {
    JobState {
        job: from_value(json!({ "Type": kind, "Version": 1, "TaskGroups": [{ "Name": "g", "Count": count }] }))
            .unwrap(),
        allocs: allocs.split_whitespace().map(|text| alloc(text, kind)).collect(),
        time: Moment { instant: Instant::now(), wall: Timestamp::UNIX_EPOCH },
        watched_for: Duration::ZERO,
    }
}

/// Notes the slot of allocation 1 at index 9 among the allocations `before`, and says who holds it among those `after`.
fn occupancy(kind: &str, before: &str, count: usize, after: &str) -> String {
    let note = SlotNote {
        position: SlotPosition::Unknown { groups: Vec::new(), total: 2 },
        index: 9,
        time: Timestamp::UNIX_EPOCH,
        passed: CheckKeys::new(),
        is_excused: false,
    };
    let mut slot = Slot { alloc: "1".into(), started: None, unready: CheckKeys::new(), note };
    slot.locate(&job(kind, count, before));
    let state = job(kind, count, after);
    let occupancy = slot.occupancy(&state);
    let mut words = vec![match occupancy {
        Occupancy::HeldBy(_) => "held by",
        Occupancy::HeldByOneOf(_) => "one of",
        Occupancy::Vacant(_) => "vacant",
        Occupancy::Unwanted(_) => "unwanted",
    }];
    words.extend(occupancy.holders().iter().map(|alloc| &*alloc.id));
    words.join(" ")
}

#[test]
fn a_slot_outlives_its_allocation() {
    for (kind, count, after, expected) in [
        ("service", 2, "2/1", "vacant"),
        ("service", 2, "2/1 10/0", "held by 10"),
        ("service", 2, "2/1 10/0/canary", "vacant"),
        ("service", 2, "2/1 10/0/complete", "vacant"),
        ("service", 1, "2/1", "unwanted"),
        ("service", 0, "2/1 10/0", "unwanted"),
        ("batch", 2, "2/1", "vacant"),
        ("batch", 2, "0/0/complete 2/1", "vacant"),
        ("batch", 2, "2/1 10/0/complete", "held by 10"),
        ("system", 1, "2/1 10/2", "vacant"),
        ("system", 1, "2/1 10/0", "held by 10"),
    ] {
        assert_eq!(occupancy(kind, "1/0 2/1", count, after), expected, "{kind} of {count}: {after}");
    }
}

#[test]
fn a_repeated_name_proves_nothing() {
    for (before, count, after, expected) in [
        ("1/0 2/0", 2, "10/0", "vacant 10"),
        ("1/0 2/0", 2, "2/0 10/1", "one of 2 10"),
        ("1/0 2/1 3/0", 2, "2/1 3/0", "one of 3"),
        ("1/0 2/1 3/1", 2, "2/1 3/1", "one of 2 3"),
    ] {
        assert_eq!(occupancy("service", before, count, after), expected, "{before}, then {after}");
    }
}

#[test]
fn an_unknown_position_needs_the_whole_count() {
    for kind in ["service", "system"] {
        assert_eq!(occupancy(kind, "", 2, "2/1"), "vacant");
        assert_eq!(occupancy(kind, "", 2, "2/1 10/0"), "one of 10");
    }
}
