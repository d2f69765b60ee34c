//! The setting that explains what Nomad does, and the room that the scheduler counts, on real servers.

use serde_json::Value;

use super::{all_problems, printed, problem, problems, sentences};
use crate::support::commands::{fixture, run};
use crate::support::transcript::{snapshot, transcript};

const SLOW_STARTS: &str = "settings/slow-starts.tar.xz";

/// Each of these jobs was written to meet one rule. The drain of `n2` waits for a batch job.
const RULES: &[(&str, &str)] = &[
    ("all-at-once", "update_of_all"),
    ("backoff", "long_reschedule_delay"),
    ("canary-room", "room_for_canary"),
    ("deadline", "deadline_without_rollback"),
    ("delay-mode", "restarts_after_interval"),
    ("exit-zero", "service_keeps_running"),
    ("forbidden", "reschedules_forbidden"),
    ("group-delay", "slow_stop"),
    ("in-place", "old_restart_policy"),
    ("in-place-up", "old_restart_policy"),
    ("keep", "no_replacement_while_away"),
    ("kill-timeout", "slow_stop"),
    ("long-restart", "long_restart_delay"),
    ("manual", "manual_health"),
    ("migrate-one", "migration_of_all"),
    ("n2", "batch_finishes_first"),
    ("never-spent", "attempts_never_spent"),
    ("no-deadline", "no_progress_deadline"),
    ("no-restart", "no_restart"),
    ("no-stable", "nothing_to_revert_to"),
    ("promote", "manual_promotion"),
    ("replace", "replacement_while_away"),
    ("rollback", "automatic_rollback"),
    ("slow-start", "unhealthy_at_deadline"),
    ("spent", "reschedules_spent"),
    ("stop-after", "replacement_after_stop"),
    ("system-fails", "system_job_stays_failed"),
];

#[test]
#[ignore = "slow"]
fn each_job_gets_the_rule_that_it_was_written_for() {
    for version in ["1.7.7", "1.11.3"] {
        let all = all_problems(&format!("settings/rules-{version}.tar.xz"));
        for (object, rule) in RULES {
            let own = all.iter().filter(|problem| problem["object"] == *object);
            let rules: Vec<_> = own.filter_map(|problem| problem["setting"]["rule"].as_str()).collect();
            assert_eq!(rules, [*rule], "{object} on {version}");
        }
    }
}

#[test]
fn a_setting_is_named_with_its_value() {
    let attempts = "reports/restart-rules/attempts-0.tar.xz";
    snapshot!(
        [
            sentences(&problem(attempts, "task_failed once")),
            sentences(&problem(attempts, "task_failed worker")),
            sentences(&problem("reports/two-drains-at-once/raft.tar.xz", "interrupted web")),
        ]
        .concat()
    );
}

#[test]
#[ignore = "slow"]
fn a_slow_start_keeps_the_setting_and_the_drain_that_made_it_an_outage() {
    let billing = problem(SLOW_STARTS, "too_few_running billing");
    assert_eq!(billing["setting"]["rule"], "update_without_deployment");
    let courier = problem(SLOW_STARTS, "too_few_running courier");
    assert_eq!(courier["setting"]["rule"], "drain_beyond_limit");
    snapshot!(sentences(&courier));
}

#[test]
#[ignore = "slow"]
fn a_long_wait_for_health_and_a_canary_in_a_full_node_are_explained() {
    snapshot!(printed("doctor --until 684 search", SLOW_STARTS) + &printed("doctor --until 684 gateway", SLOW_STARTS));
}

#[test]
fn a_failed_sysbatch_job_needs_a_new_version() {
    for version in ["1.7.7", "1.11.3"] {
        let sweep = problem(&format!("settings/copies-{version}.tar.xz"), "task_failed sweep");
        assert_eq!(sweep["setting"]["rule"], "sysbatch_job_runs_once");
        let hint = sweep["hints"][0].as_str().unwrap();
        assert!(hint.contains("nomad job run -json") && !hint.contains("job eval"), "{hint}");
    }
}

#[test]
fn an_update_that_has_reached_every_node_does_not_wait_for_its_stagger() {
    snapshot!(transcript(&["doctor shipper settings/finished-early.tar.xz"]));
}

/// The second answer must not name the stagger, and the fourth must not mention a lost contact.
#[test]
#[ignore = "runs in CI"]
fn a_verdict_names_the_stagger_and_a_replaced_allocation_that_may_still_run() {
    snapshot!(transcript(&[
        "doctor stagger settings/copies-1.7.7.tar.xz",
        "doctor stagger settings/copies-1.11.3.tar.xz",
        "doctor --until 80 keep-replacement settings/copies-1.11.3.tar.xz",
        "doctor keep-replacement settings/copies-1.11.3.tar.xz",
    ]));
}

/// Each job `mix-N` has other lifecycle tasks, and asks for more allocations than its node can hold.
#[test]
#[ignore = "runs in CI"]
fn room_is_counted_as_the_scheduler_counts_it() {
    for (version, jobs) in [("1.7.7", 9), ("1.11.3", 10)] {
        let path = format!("settings/room-{version}.tar.xz");
        let all = problems(&path, &[]);
        let mixed: Vec<_> = all.iter().filter(|one| one["object"].as_str().unwrap().starts_with("mix-")).collect();
        assert_eq!(mixed.len(), jobs, "{version}");
        let state = run(&["state", "--json", &fixture(&path)]).json();
        for problem in mixed {
            let is_own = |alloc: &&Value| alloc["JobID"] == problem["object"];
            let placed = state["Allocs"].as_array().unwrap().iter().filter(is_own).count() as i64;
            let [capacity, free] = ["capacity", "free"].map(|key| problem["room"][key].as_i64().unwrap());
            let each = (capacity - free) / placed;
            assert!((0..each).contains(&free), "{placed} were placed: {problem}");
            assert!(problem["text"].as_str().unwrap().contains(&format!(" {each} ")), "each needs {each}: {problem}");
        }
        let waiting = all.iter().find(|problem| problem["object"] == "waiting").unwrap();
        assert_eq!(
            waiting["room"]["holders"][0]["job"], "leaving",
            "an allocation keeps its room until it has stopped"
        );
    }
}
