//! The evidence that clears an innocent act, and how `doctor` shows its reasoning.

use std::collections::BTreeSet;

use serde_json::{Value, json};

use crate::doctor::{
    CHECKS_A, CLIENT_UPGRADE, all_problems, answer, lines_about, open_of, paragraphs_about, printed, problem, problems,
    sentences,
};
use crate::support::cases::{self, read_text};
use crate::support::commands::{fixture, run};
use crate::support::transcript::snapshot;

const INNOCENT_ACTS: &str = "incidents/innocent-acts/raft.tar.xz";
const LATE_ARRIVAL: &str = "incidents/late-arrival/raft.tar.xz";

fn open_error(evidence: &str, job: &str) -> Value {
    open_of(job, problems(evidence, &["-v"])).into_iter().find(|problem| problem["severity"] == "error").expect(job)
}

#[test]
#[ignore = "slow"]
fn guilty_acts_are_named_and_no_innocent_act_is_proven() {
    let answers = read_text(&cases::fixture("incidents/innocent-acts").join("answers.json"));
    let answers: Value = serde_json::from_str(&answers).unwrap();
    let entry = |act: &Value| &answers["acts"][act.as_str().unwrap()]["index"];
    for file in ["raft.tar.xz", "backup.snap", "after-gc.snap"] {
        let all = all_problems(&format!("incidents/innocent-acts/{file}"));
        for (job, answer) in answers["jobs"].as_object().unwrap() {
            let own = all.iter().filter(|problem| problem["object"] == *job);
            let causes: Vec<_> =
                own.flat_map(|problem| problem["stages"].as_array().unwrap()).map(|stage| &stage["cause"]).collect();
            let is_named =
                |act, basis: &str| causes.iter().any(|cause| cause["index"] == *entry(act) && cause["basis"] == basis);
            for act in answer["innocent"].as_array().unwrap() {
                assert!(!is_named(act, "proven"), "{file}: {job}: {act}");
            }
            if file == "raft.tar.xz" && !answer["true_act"].is_null() {
                let basis = if answer["log_can_prove"] == true { "proven" } else { "suspected" };
                assert!(is_named(&answer["true_act"], basis), "{job}: {causes:?}");
            }
        }
    }
}

#[test]
#[ignore = "slow"]
fn the_reasoning_says_what_cleared_a_deploy() {
    let cleared = [
        // The error message points to the node.
        (INNOCENT_ACTS, "resizer"),
        // The error names another system.
        (INNOCENT_ACTS, "invoices"),
        // The deploy was undone.
        (INNOCENT_ACTS, "quotes"),
        // The task has worked since the deploy.
        (INNOCENT_ACTS, "reports"),
        // The job was already failing.
        ("incidents/late-arrival/after-gc.snap", "sms-sender"),
    ];
    let mut text = String::new();
    for (evidence, job) in cleared {
        assert_eq!(open_error(evidence, job)["cause"], Value::Null, "{job}");
        text += &printed(&format!("doctor -v {job}"), evidence);
    }
    snapshot!(text);
}

#[test]
#[ignore = "slow"]
fn a_cleared_deploy_is_left_out_without_verbose() {
    snapshot!(
        printed("doctor resizer", INNOCENT_ACTS)
            + &printed("doctor sms-sender", "incidents/late-arrival/after-gc.snap")
    );
}

#[test]
#[ignore = "slow"]
fn a_drain_that_only_moved_a_job_is_named_without_its_sender() {
    snapshot!(sentences(&open_error(INNOCENT_ACTS, "reports")));
}

#[test]
fn a_constraint_is_proven_only_for_the_version_that_added_it() {
    for (job, entry) in [("export", 55), ("alpha", 71), ("beta", 73), ("web", 75)] {
        let cause = &open_error("incidents/unchecked-proofs/raft.tar.xz", job)["cause"];
        assert_eq!(json!([cause["index"], cause["basis"]]), json!([entry, "proven"]), "{job}");
    }
    assert_eq!(open_error("incidents/unchecked-proofs/backup.snap", "web")["cause"], Value::Null);
}

#[test]
fn a_backup_shows_that_a_service_was_stopped_after_the_deploy() {
    assert_eq!(open_error("incidents/docker-deploys/backup.snap", "sessions")["cause"]["index"], 542);
}

#[test]
fn a_job_that_does_not_fit_says_what_holds_the_room() {
    snapshot!(printed("doctor agent", "reports/who-holds-the-memory/raft.tar.xz"));
}

#[test]
#[ignore = "slow"]
fn jobs_with_one_fault_are_one_incident_whatever_their_deploys() {
    for (evidence, jobs) in [
        (LATE_ARRIVAL, ["thumbnailer", "pdf-render", "ocr"]),
        ("incidents/late-arrival/early.snap", ["otp-api", "sms-sender", "reminder"]),
    ] {
        let mut own = all_problems(evidence);
        own.retain(|problem| problem["severity"] == "error" && jobs.iter().any(|job| problem["object"] == *job));
        assert_eq!(own.len(), 3, "{own:?}");
        assert_eq!(
            own.iter().map(|problem| problem["incident"].as_str()).collect::<BTreeSet<_>>().len(),
            1,
            "{evidence}"
        );
    }
}

#[test]
#[ignore = "slow"]
fn compacted_evidence_says_what_it_does_know() {
    assert!(open_error(LATE_ARRIVAL, "reminder")["since"]["time"].as_str().unwrap().starts_with("2026-12-27T11:06:52"));
    let backup = fixture("incidents/late-arrival/early.snap");
    snapshot!(
        [
            sentences(&problem(LATE_ARRIVAL, "unplaceable card-vault")),
            paragraphs_about("tariq", &printed("doctor", "incidents/late-arrival/final.snap")),
            lines_about(&[&backup], &answer(&["doctor", "--backup", &backup], LATE_ARRIVAL).stderr),
        ]
        .concat()
    );
}

#[test]
#[ignore = "slow"]
fn the_table_of_a_ledger_has_the_causes_that_doctor_prints() {
    for evidence in [INNOCENT_ACTS, CLIENT_UPGRADE] {
        let folder = tempfile::tempdir().unwrap();
        let ledger = folder.path().join("ledger.db");
        let all = all_problems(evidence);
        let printed: BTreeSet<_> = all
            .iter()
            .map(|one| json!([one["id"], one["cause"]["index"], one["cause"]["basis"]]).to_string())
            .collect();
        // Later runs must correct the rows of earlier ones.
        for until in [&["--until", "500"][..], &["--until", "800"], &[]] {
            run(&[&["audit", "--exit-zero", "--db", ledger.to_str().unwrap()], until, &[&fixture(evidence)]].concat())
                .expect_code(0);
        }
        let connection = rusqlite::Connection::open(&ledger).unwrap();
        let mut query =
            connection.prepare("SELECT json_array(json ->> 'id', cause_idx, cause_basis) FROM problem").unwrap();
        let stored: BTreeSet<String> = query.query_map([], |row| row.get(0)).unwrap().map(Result::unwrap).collect();
        assert_eq!(stored, printed, "{evidence}");
    }
}

#[test]
#[ignore = "runs in CI"]
fn a_node_that_was_purged_twice_took_its_allocations_with_the_second_purge() {
    let all = problems("replay/tables/simulated-1.9.7/raft.tar.xz", &["--until", "750", "job:plug2"]);
    let mut stages = all.iter().flat_map(|problem| problem["stages"].as_array().into_iter().flatten());
    assert_eq!(stages.find(|stage| stage["since"]["index"] == 749).unwrap()["cause"]["index"], 742);
}

#[test]
#[ignore = "runs in CI"]
fn four_jobs_that_got_one_wrong_password_do_not_clear_each_other() {
    snapshot!(printed("doctor --all billing", "reports/wrong-password-in-four-jobs/raft.tar.xz"));
}

/// The job must keep its suspect and its revert, and must not be part of a larger incident.
#[test]
#[ignore = "slow"]
fn jobs_whose_checks_have_one_name_do_not_fail_alike() {
    snapshot!(printed("doctor --until 666 search", CHECKS_A));
}
