//! One outage is one problem, from the first lost task to the recovery.

use serde_json::Value;

use super::{
    CHECKS_B, FLEET_60, LONG_NIGHT, NIGHT_1, NIGHT_2, OUTAGES_AFTER_5M, OUTAGES_AFTER_12M, OUTAGES_AFTER_40S,
    VAULT_NIGHT, VERDICTS, all_of, all_problems, names, printed, problem, problems, problems_at, sentences,
};
use crate::support::transcript::snapshot;

fn stages(problem: &Value) -> Vec<&str> {
    problem["stages"].as_array().unwrap().iter().map(|stage| stage["check"].as_str().unwrap()).collect()
}

#[test]
fn the_id_and_the_start_outlast_every_symptom_and_the_repair() {
    let [ended] = &all_of("morph", all_problems(VERDICTS))[..] else { panic!("morph has had one outage") };
    assert_eq!([&ended["since"]["index"], &ended["until"]["index"]], [121, 293]);
    assert!(stages(ended).starts_with(&["task_failed", "crash_loop"]) && stages(ended).contains(&"unplaceable"));
    for entry in [125, 180, 230, 290] {
        let [open] = &all_of("morph", problems_at(VERDICTS, entry))[..] else { panic!("at {entry}") };
        assert_eq!([&open["id"], &open["since"]], [&ended["id"], &ended["since"]], "at {entry}");
        assert_eq!(open["open"], true, "at {entry}");
    }
}

#[test]
#[ignore = "slow"]
fn an_outage_begins_with_the_kill_of_the_running_task() {
    let all = all_problems(VAULT_NIGHT);
    for (job, since, minutes) in [("card-api", 894, 6), ("checkout", 926, 6), ("geo", 1344, 3)] {
        let [own] = all.iter().filter(|problem| problem["object"] == job).collect::<Vec<_>>()[..] else {
            panic!("{job}")
        };
        assert_eq!([&own["since"]["index"], &own["shortfall"]["working"]], [since, 0], "{job}");
        assert_eq!(own["shortfall"]["seconds"].as_i64().unwrap() / 60, minutes, "{job}");
    }
    for problem in all.iter().filter(|problem| problem["shortfall"].is_object()) {
        assert!(problem["shortfall"]["seconds"].as_i64() <= problem["seconds"].as_i64(), "{problem}");
    }
}

#[test]
#[ignore = "runs in CI"]
fn a_deployment_that_fails_in_an_outage_and_its_rollback_are_stages() {
    let [ended] = &all_of("reverted", all_problems(VERDICTS))[..] else { panic!("reverted has had one outage") };
    assert!(stages(ended).contains(&"deployment_reverted"), "{ended}");
    assert_eq!([&ended["since"]["index"], &ended["until"]["index"]], [115, 195]);
    // The task runs again, and the rollback waits for its health check.
    assert_eq!(all_of("reverted", problems_at(VERDICTS, 215)).len(), 1);
    assert_eq!(names(&all_of("checkout", all_problems(NIGHT_1))), ["deployment_failed checkout"]);
}

#[test]
fn the_restarts_of_a_crash_loop_are_no_second_problem() {
    for job in ["auth", "feed"] {
        assert_eq!(names(&all_of(job, all_problems("incidents/night-3/server.tar.gz"))), [format!("crash_loop {job}")]);
    }
}

#[test]
fn a_deployment_that_failed_on_checks_is_an_error_while_nothing_is_known_to_work() {
    let failed = problem("reports/unhealthy-but-running/raft.tar.gz", "deployment_failed invoices");
    assert_eq!(failed["severity"], "error");
    snapshot!(sentences(&failed));
}

#[test]
#[ignore = "slow"]
fn a_dead_node_is_a_warning_and_the_job_that_fits_nowhere_else_is_an_error() {
    let severities = |evidence, node| {
        let all = all_problems(evidence);
        let own = all.iter().filter(|problem| problem["check"] == "node_down" && problem["object"] == node);
        own.map(|problem| problem["severity"].clone()).collect::<Vec<_>>()
    };
    assert_eq!(severities(NIGHT_2, "birch"), ["warning"; 3]);
    assert_eq!(severities(NIGHT_2, "cedar"), ["warning"]);
    assert_eq!(problem(NIGHT_2, "unplaceable redis")["severity"], "error");
    assert_eq!(severities(VERDICTS, "b"), ["warning"], "it was half of its pool");
    assert_eq!(severities(FLEET_60, "worker-0002"), ["warning"], "others failed with it");
}

#[test]
fn a_task_that_runs_has_not_failed_whatever_its_last_events_say() {
    let all = problems("reports/full-event-list/backup.snap", &[]);
    assert!(all.iter().all(|problem| problem["object"] != "proxy" && problem["object"] != "edge"), "{:?}", names(&all));
}

#[test]
fn a_reason_is_old_once_the_missing_volume_is_registered() {
    let blocked = problem("reports/csi-blocked-after-register/raft.tar.gz", "unplaceable wiki");
    snapshot!(sentences(&blocked));
    assert_eq!(blocked["repair"]["command"], "nomad job eval wiki");
}

#[test]
fn an_outage_keeps_its_start_and_its_cause_after_its_first_events_are_lost() {
    let early = problems(OUTAGES_AFTER_40S, &[]);
    assert_eq!(early.len(), 6);
    for later in [OUTAGES_AFTER_5M, OUTAGES_AFTER_12M].map(|backup| problems(backup, &[])) {
        for first in &early {
            let same = later.iter().find(|one| one["object"] == first["object"]).unwrap();
            let start =
                |problem: &Value| problem["since"]["time"].as_str().unwrap().parse::<jiff::Timestamp>().unwrap();
            assert!(start(same).duration_since(start(first)).abs().as_secs() < 5, "{first}\n{same}");
            assert_eq!(same["cause"]["index"], first["cause"]["index"], "{same}");
        }
    }
}

#[test]
fn an_outage_has_one_duration() {
    snapshot!(printed("doctor billing", OUTAGES_AFTER_12M));
}

#[test]
fn lost_restarts_do_not_date_an_outage_before_its_cause() {
    for (backup, job, cause) in [("night-1/backup.snap", "payments", 206), ("post-mortem/during.snap", "cart", 171)] {
        assert_eq!(problems(backup, &[job])[0]["cause"]["index"], cause, "{job}");
    }
}

#[test]
#[ignore = "slow"]
fn an_outage_with_two_errors_has_both_with_their_times() {
    snapshot!(printed("doctor --until 675 wiki", CHECKS_B));
}

#[test]
#[ignore = "slow"]
fn collected_predecessors_make_a_start_uncertain() {
    assert_eq!(problem(LONG_NIGHT, "crash_loop indexer")["since"]["or_earlier"], true);
}
