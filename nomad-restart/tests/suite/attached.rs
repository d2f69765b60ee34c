//! `--attach` prints what the driver prints, during a restart and after it.

use serde_json::Value;

use crate::options::{run, start};
use crate::program::{Detached, has, lacks};
use crate::scenarios::command;
use crate::stand_in::{Cluster, Stop};

/// Returns the lines that a driver and a follower have in common.
fn story(output: &str) -> Vec<&str> {
    let is_own = |line: &str| line.ends_with("times are UTC") || line.contains("  restart ") && line.contains(": ");
    output.lines().filter(|line| !is_own(line)).collect()
}

/// The restart's ID is left out, because a driver prints its plan before there is one.
fn events(output: &str) -> Vec<Value> {
    let mut events: Vec<Value> = output.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
    for event in &mut events {
        event["restart"].take();
    }
    events
}

#[test]
fn a_detached_failure_has_its_reason_and_advice_but_no_secret() {
    let cluster = Cluster::new("service", 2);
    cluster.state().allocs[0].crash = Some("Exit Code: 9, Exit Message: no answer from db://me:hunter2@host");
    Detached::new(command(&cluster, &["--detach", "--yes", "--healthy-deadline=2s", "web"]));
    for args in ["--attach web", "--attach web", "--attach --json web"] {
        let text = run(&cluster, args).exits(1);
        has(&text, "Exit Code: 9");
        has(&text, "waits out a restart delay");
        lacks(&text, "on this machine");
    }
    for secret in ["hunter2", "secret-token"] {
        lacks(&format!("{:?}", cluster.record()), secret);
    }
}

#[test]
fn a_follower_gets_the_same_json_as_the_driver() {
    let cluster = Cluster::new("service", 2);
    cluster.hold(0);
    let driver = start(&cluster, "--json").until("restarting");
    let follower = run(&cluster, "--attach --json web").until("attached");
    cluster.state().stop(1, Stop::Update);
    let driver = driver.until("overlap");
    cluster.release(0);
    let told = driver.exits(0);
    has(&told, "1 ended or replaced by others");
    for (follower, status) in [(follower, "running"), (run(&cluster, "--attach --json web"), "complete")] {
        let followed = events(&follower.exits(0));
        assert_eq!(followed[0]["status"], status);
        assert_eq!(followed[1..], events(&told));
    }
}

#[test]
fn the_text_is_the_same_after_a_pause_and_goes_on_with_the_next_driver() {
    let cluster = Cluster::new("service", 1);
    cluster.hold(0);
    let driver = start(&cluster, "--batch-size=1").until("restarting");
    run(&cluster, "--pause web").exits(0);
    let first = driver.exits(4);
    assert_eq!(story(&run(&cluster, "--attach web").exits(4)), story(&first));
    cluster.release(0);
    lacks(&run(&cluster, "--resume web").exits(0), "paused from elsewhere");
    let whole = run(&cluster, "--attach web").exits(0);
    for part in ["paused from elsewhere", "going on", "done: 1 of 1"] {
        assert_eq!(whole.matches(part).count(), 1, "{part}");
    }

    let mut items = cluster.record();
    items.insert("events".into(), items["events"].lines().skip(2).collect::<Vec<_>>().join("\n"));
    cluster.state().put("nomad-restart/web", items);
    has(&run(&cluster, "--attach web").exits(0), "the record omits 2 lines here");
}
