//! `doctor` tells at least what Nomad's own status commands would, and its repairs come in an order that works.

use serde_json::Value;

use super::{CHECKS_A, CHECKS_B, open_of, problems_at, says};
use crate::support::commands::{fixture, run};

/// Asserts that the answer has each of the `parts`, and returns it.
#[track_caller]
fn tells(arguments: &str, evidence: &str, parts: &[&str]) -> String {
    let path = fixture(evidence);
    let text = run(&Vec::from_iter(arguments.split(' ').chain([&*path]))).stdout;
    for part in parts {
        assert!(text.contains(part), "no {part:?} in\n{text}");
    }
    text
}

#[test]
fn an_unplaced_canary_is_named_and_its_wait_is_not_blamed_on_a_client() {
    let parts = ["for a canary of version 1", "ci updated exporter", "Setting: update.canary = 1"];
    tells("doctor exporter", "reports/canary-without-a-node/raft.tar.xz", &parts);
    let later = tells("doctor --all exporter", "reports/canary-without-a-node/after.tar.xz", &["node cedar joined"]);
    assert!(!later.contains("had not reported"), "{later}");
}

#[test]
fn only_the_volume_that_is_missing_or_read_only_is_named() {
    tells(
        "doctor",
        "reports/which-host-volume/raft.tar.xz",
        &["the host volume cache_data, only cache-data", "the host volume certs is read-only on alder"],
    );
}

#[test]
fn two_drains_that_took_one_allocation_each_are_both_causes() {
    let parts = ["Cause: ops started a drain of node alder", "Cause: ops started a drain of node birch"];
    tells("doctor --all web", "reports/two-drains-at-once/raft.tar.xz", &parts);
}

#[test]
fn a_prestart_task_does_not_withhold_a_revert() {
    let evidence = "reports/prestart-room/raft.tar.xz";
    tells("doctor --until 76 web", evidence, &["etl held 1500 MB", "Repair: nomad job revert web 0"]);
    tells("doctor --until 37 big", evidence, &["birch had 2420 MB free"]);
}

#[test]
fn four_jobs_that_got_one_wrong_password_do_not_clear_each_other() {
    tells("doctor --all billing", "reports/wrong-password-in-four-jobs/raft.tar.xz", &["before: ci updated billing"]);
}

#[test]
fn jobs_whose_checks_have_one_name_do_not_fail_alike() {
    let parts = ["before: dev-shop updated prod/search", "Repair: nomad job revert -namespace=prod search 0"];
    assert!(!tells("doctor --until 666 search", CHECKS_A, &parts).contains("Part of an incident"));
}

#[test]
fn the_change_of_a_user_comes_before_the_constraints_that_nomad_derived() {
    tells("doctor --until 666 reports", CHECKS_A, &["to version 1: network mode host → bridge"]);
}

#[test]
fn a_stopped_job_that_is_the_cause_gets_a_hint_and_a_row_in_the_post_mortem() {
    let hint = "dev-data stopped prod/postgres. If that was a mistake, `nomad job revert -namespace=prod postgres 0`";
    tells("doctor --until 666 orders", CHECKS_A, &[hint]);
    tells("report --format markdown", CHECKS_A, &["\n| prod/postgres | 0 of 1 | "]);
}

#[test]
fn an_outage_with_two_errors_has_both_with_their_times() {
    tells("doctor --until 675 wiki", CHECKS_B, &["exit code 1 (from 07:59:46), and then", "(from 08:02:31)"]);
}

#[test]
fn an_outage_of_the_registry_does_not_hide_the_bad_deploy_before_it() {
    let text = tells("doctor upload-gateway", "repairs/overlap.tar.xz", &["nomad job revert upload-gateway 0"]);
    assert!(!text.contains("job scale"), "{text}");
}

#[test]
fn a_failed_deployment_quotes_the_crash_that_followed_an_outside_fault() {
    let parts = ["web: task app ended with exit code 3", "before: web was updated", "Repair: nomad job revert web 0"];
    assert!(!tells("doctor web", "repairs/hidden-crash.tar.xz", &parts).contains("job scale"));
}

#[test]
fn a_repair_waits_for_the_registry_and_a_job_that_was_given_up_gets_one_afterwards() {
    let during = tells("doctor --until 675 accounts", CHECKS_B, &["registry 127.0.0.1:5000 must work again first"]);
    assert!(!during.contains("Repair:"), "{during}");
    // These reverts keep the image, which the nodes already have.
    for job in ["api", "cleanup"] {
        let problem = open_of(job, problems_at(CHECKS_B, 675)).remove(0);
        assert_eq!(problem["repair"]["command"], format!("nomad job revert -namespace=prod {job} 0"));
    }
    let media = Value::from(open_of("media", problems_at(CHECKS_B, 675)));
    says(&media[0], "failed to find plugin");
    assert!(!media.to_string().contains("job revert"), "{media}");
    let later = open_of("accounts", problems_at(CHECKS_B, 1321)).remove(0);
    let command = later["repair"]["command"].as_str().unwrap();
    assert!(command.starts_with("nomad job scale -detach -namespace=prod accounts"), "{command}");
}
