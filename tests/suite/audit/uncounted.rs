//! The cases in which raftscope must not count entries or children.

use raftscope::follow::{FollowPlan, FollowStep, Follower};
use raftscope::replay::ReplayPlan;
use raftscope::replay::counts::{Balance, ChildCounts, CountEvent};
use raftscope::types::Index;
use serde_json::{Value, json};

use crate::support::commands::run_to;
use crate::support::synth::dispatches::Dispatches;
use crate::support::synth::server::{Backend, StandInServer};

#[test]
fn the_entries_after_damage_in_an_excerpt_are_not_taken_for_an_unbroken_run() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("log.ndjson");
    let body = json!({"Namespace": "default", "Job": {"ID": "etl", "Type": "batch", "Periodic": {"Enabled": true}}});
    let line = |index| json!({"Index": index, "CommandType": "JobRegisterRequestType", "Body": body}).to_string();
    std::fs::write(&path, [json!(10), json!("twenty"), json!(30), json!(40)].map(line).join("\n")).unwrap();
    let audit = run_to(3, &["audit", "--ignore-gaps", "--json", path.to_str().unwrap()]).json();
    assert_eq!(audit["entries"]["replayed"], 1);
    assert_eq!(audit["reconstructed"], Value::Null);
}

#[test]
fn a_follower_without_a_state_keeps_its_counts_at_a_new_hole() {
    let folder = tempfile::tempdir().unwrap();
    let mut server = StandInServer::new(folder.path(), Backend::Bolt);
    let mut log = Dispatches::new(100);
    server.append(&log.take(9)[5..]);
    let plan = ReplayPlan { from_nothing: true, rules: "1.11.3".parse().unwrap(), ..ReplayPlan::default() };
    let mut follower = Follower::new(folder.path(), FollowPlan { replay: plan, ..FollowPlan::default() });
    let mut replay = follower.start(()).unwrap().unwrap();
    assert!(replay.reconstruction().covers(Index(8)));
    follower.advance(&mut replay, &mut [], ()).unwrap();

    server.append(&log.take(4)[2..]);
    for step in [FollowStep::Idle, FollowStep::Grew] {
        assert_eq!(follower.advance(&mut replay, &mut [], ()).unwrap(), step);
    }
    assert!(replay.reconstruction().covers(Index(8)));
}

#[test]
fn the_children_of_an_absent_parent_change_no_stored_count() {
    let balance = Balance::new(None, ChildCounts::NOT_NEGATIVE).after(&CountEvent::UnknownMoves);
    assert_eq!(balance.stored, ChildCounts::ZERO);
}
