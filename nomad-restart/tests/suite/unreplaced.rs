//! These tests restart jobs with failed allocations on the stand-in server.

use serde_json::json;

use crate::options::run;
use crate::program::{has, lacks};
use crate::stand_in::{Cluster, State, Stop};

/// Returns a cluster with two nodes and one allocation on each. `failed` is the number of failed allocations.
fn with_failed(kind: &'static str, failed: usize) -> Cluster {
    let cluster = Cluster::new(kind, 2);
    cluster.state().allocs[1].node = "n2";
    for alloc in &mut cluster.state().allocs[..failed] {
        alloc.has_failed = true;
    }
    cluster
}

/// Restarts a job whose allocations have all failed, and returns the output.
#[track_caller]
fn with_all_failed(kind: &'static str, code: i32, change: impl FnOnce(&mut State)) -> String {
    let cluster = with_failed(kind, 2);
    change(&mut cluster.state());
    run(&cluster, "--yes web").exits(code)
}

#[test]
fn a_restart_that_needs_the_failed_allocations_does_not_begin() {
    for (failed, args) in [(1, "web"), (1, "--detach web"), (2, "web"), (2, "--replace web")] {
        let cluster = with_failed("system", failed);
        let text = run(&cluster, &format!("--yes {args}")).exits(1);
        has(&text, "00000000 on n1");
        has(&text, "`nomad job eval web`");
        lacks(&text, "--min-running");
        assert!(cluster.state().variables.is_empty());
    }
}

#[test]
fn a_wide_budget_restarts_the_others_and_repeats_the_command() {
    let cluster = with_failed("service", 1);
    let text = run(&cluster, "--yes --min-running=0 --min-healthy-time=0 --region=eu --namespace=shop web").exits(0);
    assert_eq!(text.matches("`nomad job eval -force-reschedule --region eu --namespace shop web`").count(), 2);
    assert_eq!(cluster.state().calls.len(), 1);
}

#[test]
fn a_failure_during_the_restart_is_not_waited_for() {
    // The first allocation is in the batch, and the second is not.
    for failing in [0, 1] {
        let cluster = Cluster::new("service", 3);
        cluster.state().fails_at_restart = Some(failing);
        let driver = run(&cluster, "--yes --min-healthy-time=0 web");
        for text in [driver.exits(1), run(&cluster, "--attach web").exits(1), run(&cluster, "--resume web").exits(1)] {
            has(&text, &format!("0000000{failing} on n1 has failed, and Nomad will not replace it"));
            lacks(&text, "gave up");
            lacks(&text, "no replacement yet");
        }
    }
}

#[test]
fn some_failures_need_a_new_version() {
    let forbidden = with_all_failed("service", 1, |state| state.reschedule_policy = json!({ "Attempts": 0 }));
    let given_up = with_all_failed("service", 1, |state| {
        state.deployment = Some("failed");
        state.evaluations = vec![json!({ "ID": "e1", "Status": "pending" })];
    });
    for text in [forbidden, given_up] {
        has(&text, "nomad job run -json");
    }
    has(&with_all_failed("system", 1, |state| state.deployment = Some("failed")), "`nomad job eval web`");
}

#[test]
fn a_failed_deployment_holds_back_only_its_own_allocations() {
    let cluster = with_failed("service", 1);
    cluster.state().deployment = Some("failed");
    cluster.state().allocs[0].is_in_deployment = false;
    has(&run(&cluster, "--yes web").exits(1), "-force-reschedule");

    cluster.state().evaluations = vec![json!({ "ID": "e1", "Status": "pending" })];
    let driver = run(&cluster, "--yes --min-healthy-time=0 web").until("1 not placed");
    cluster.state().stop(0, Stop::Update);
    lacks(&driver.exits(0), "will not replace");
}

#[test]
fn jobs_that_need_no_repair_keep_exit_code_0() {
    for text in [
        with_all_failed("batch", 0, |_| {}),
        with_all_failed("sysbatch", 0, |_| {}),
        with_all_failed("system", 0, |state| state.is_job_stopped = true),
        with_all_failed("system", 0, |state| state.count = Some(0)),
        with_all_failed("service", 0, |state| state.count = Some(0)),
        with_all_failed("service", 0, |state| state.evaluations = vec![json!({ "ID": "e1", "Status": "pending" })]),
        with_all_failed("service", 0, |state| state.evaluations = vec![json!({ "ID": "e1", "Status": "blocked" })]),
        with_all_failed("service", 0, |state| {
            state.deployment = Some("running");
            state.reschedule_policy = json!({ "Unlimited": true });
        }),
    ] {
        has(&text, "nothing to restart");
        lacks(&text, "will not replace");
    }
}
