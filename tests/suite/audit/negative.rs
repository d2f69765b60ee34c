//! A negative count names its children on every output, and a purge that does no harm raises no alarm.
//! `fixtures/README.md` describes the recordings.

use std::fs;

use rusqlite::Connection;
use serde_json::{Value, json};
use tempfile::{TempDir, tempdir};

use super::production::report;
use crate::ledger::file::released;
use crate::ledger::queries::rows;
use crate::report::page::passages_with;
use crate::support::cases;
use crate::support::commands::{check_schema, fixture, run, run_line, run_to};
use crate::support::findings::all;
use crate::support::transcript::{snapshot, transcript_to};

const ETL: &str = "reports/status-behind-a-negative-count/raft.tar.xz";
const SUMMARIES: &str = "reports/status-behind-a-negative-count/summaries.json";
const PARENTS: &str = "reports/purged-parents/raft.tar.xz";
const BACKUP: &str = "reports/purged-parents/backup.snap";

fn ledger_of(log: &str, dir: &TempDir) -> String {
    let db = dir.path().join("ledger.db").display().to_string();
    run_to(0, &["audit", "--exit-zero", "--db", &db, &fixture(log)]);
    db
}

fn saved(print: &Value, dir: &TempDir) -> String {
    let path = dir.path().join("print.json");
    fs::write(&path, print.to_string()).unwrap();
    path.display().to_string()
}

fn negative_of(job: &str, log: &str) -> Value {
    all(&report(1, &[job, &fixture(log)])).into_iter().find(|finding| finding["kind"] == "negative").unwrap()
}

#[test]
#[ignore = "runs in CI"]
fn every_output_names_the_child_and_both_statuses() {
    let dir = tempdir().unwrap();
    let log = fixture(ETL);
    let db = ledger_of(ETL, &dir);
    let outputs = [
        run_to(1, &["audit", &log]).paragraphs(3),
        run_to(1, &["doctor", "etl", &log]).grep("c0c9ab41"),
        run_to(1, &["doctor", "etl", &db]).grep("c0c9ab41"),
        run_to(0, &["report", "--format", "markdown", &log]).grep("c0c9ab41"),
        run_to(0, &["logs", "--filter", "parent=etl", "--filter", "index=48", &log]),
    ];
    snapshot!(outputs.map(|output| output.to_string()).concat());
    snapshot!(passages_with(&run_to(0, &["report", "-o", "-", &log]).stdout, "c0c9ab41"));
    let sql = "SELECT idx, term, substr(child, -8), status_before, status_after FROM v_negative WHERE parent = 'etl'";
    assert_eq!(rows(&Connection::open(db).unwrap(), sql), "48|2|c0c9ab41|running|dead\n");
}

#[test]
fn children_can_end_together_be_stopped_while_pending_or_be_purged() {
    for (job, expected) in [
        ("together", vec![json!(["running", "dead"]); 3]),
        ("queued", vec![json!(["pending", "dead"])]),
        ("culled", vec![json!(["running", null])]),
    ] {
        let finding = negative_of(job, PARENTS);
        let children = finding["children"].as_array().unwrap().iter();
        let statuses = children.map(|child| json!([child["status_before"], child["status_after"]]));
        assert_eq!(statuses.into_iter().collect::<Vec<_>>(), expected, "{job}");
    }
}

#[test]
#[ignore = "runs in CI"]
fn a_ledger_keeps_the_children_and_the_senders_when_a_later_copy_lacks_their_entries() {
    let dir = tempdir().unwrap();
    let db = ledger_of(PARENTS, &dir);
    snapshot!(run_to(1, &["audit", "--db", &db, "culled", &fixture(BACKUP)]).paragraphs(3));
    snapshot!(run_to(1, &["doctor", "culled", &db]));
}

#[test]
#[ignore = "runs in CI"]
fn a_ledger_of_an_earlier_release_gets_the_new_explanation_as_it_grows() {
    let (_dir, db) = released(13, "real-2.0.5-s1-until-180");
    run_to(1, &["audit", "--until", "200", "--db", &db, &fixture("oracles/real-2.0.5/s1")]);
    snapshot!(run_to(1, &["doctor", "etl", &db]));
}

#[test]
#[ignore = "runs in CI"]
fn all_adds_the_entries_that_took_a_counter_below_zero_again() {
    snapshot!(run_line(1, "audit --all --until 1620 horizontal_hey").tail(6));
}

#[test]
fn a_count_below_zero_is_wrong_without_a_recount() {
    let mut answers =
        transcript_to(1, &[&format!("audit {SUMMARIES} | grep etl"), &format!("doctor {SUMMARIES} | grep etl")]);
    let dir = tempdir().unwrap();
    for counter in ["Queued", "Running", "Failed"] {
        let mut print: Value = serde_json::from_slice(&fs::read(fixture(SUMMARIES)).unwrap()).unwrap();
        print["JobSummaries"][0]["Summary"]["api"][counter] = json!(-1);
        answers += &run_to(1, &["audit", "billing-api", &saved(&print, &dir)]).head(1).stdout;
    }
    snapshot!(answers);
}

#[test]
fn extreme_counts_do_not_overflow() {
    let dir = tempdir().unwrap();
    let mut print = run_to(0, &["state", "--json", "--until", "45", &fixture(ETL)]).json();
    for extreme in [i64::MIN, i64::MAX] {
        for summary in print["JobSummaries"].as_array_mut().unwrap() {
            summary["Children"] = json!({"Pending": extreme, "Running": extreme, "Dead": extreme});
            for group in summary["Summary"].as_object_mut().unwrap().values_mut() {
                for count in group.as_object_mut().unwrap().values_mut() {
                    *count = json!(extreme);
                }
            }
        }
        let path = saved(&print, &dir);
        for command in [&["audit", "etl"][..], &["doctor"], &["report", "-o", "-"]] {
            let output = run(&[command, &[&path]].concat());
            assert!(output.stdout.contains(&extreme.to_string()), "{}: {}", output.line, output.stderr);
        }
    }
}

#[test]
#[ignore = "runs in CI"]
fn a_total_that_is_low_after_a_purge_is_harmless_on_any_evidence() {
    let dir = tempdir().unwrap();
    for path in [fixture(PARENTS), fixture(BACKUP)] {
        for when in ["now", "ever", "error"] {
            let audit = report(0, &["--fail-on", when, "done", &path]);
            assert_eq!(json!([audit["wrong_now"], audit["faults"][0]["findings"][0]["kind"]]), json!([1, "drift"]));
        }
        // It must not warn that Nomad subtracts a child later.
        snapshot!(run_to(0, &["audit", "done", &path]).paragraphs(3));
        // This job is not below zero either, but it will be when its old child ends.
        report(1, &["latent", &path]);
    }
    for path in [fixture(PARENTS), fixture(BACKUP), ledger_of(PARENTS, &dir)] {
        let problem = &run_to(0, &["doctor", "--json", "done", &path]).json()["problems"][0];
        assert_eq!(json!([problem["severity"], problem["repair"]]), json!(["warning", null]));
    }
}

#[test]
#[ignore = "runs in CI"]
fn doctor_gives_each_act_its_sender_and_has_the_repair_of_the_audit() {
    let dir = tempdir().unwrap();
    let fault = &report(1, &[&fixture(ETL)])["faults"][0];
    let [of_log, of_ledger] = [fixture(ETL), ledger_of(ETL, &dir)].map(|path| {
        let answer = run_to(1, &["doctor", "--json", "etl", &path]).json();
        check_schema("doctor", &answer);
        assert_eq!(answer["problems"][0]["repair"]["command"], fault["remedy"]["command"]);
        answer["problems"][0]["cause"]["text"].as_str().unwrap().to_owned()
    });
    assert_eq!(of_ledger, of_log);
    snapshot!(format!("audit: {}\ndoctor: {of_log}", fault["causes"][0]["explanation"].as_str().unwrap()));
}

#[test]
fn without_a_log_doctor_has_the_likely_reason_of_the_audit() {
    let fault = &report(1, &["culled", &fixture(BACKUP)])["faults"][0];
    let problem = &run_to(1, &["doctor", "--json", "culled", &fixture(BACKUP)]).json()["problems"][0];
    assert_eq!(problem["explanation"], fault["causes"][0]["explanation"]);
    snapshot!(run_line(1, &format!("doctor together {BACKUP}")));
}

/// Neither answer may say that its cause was perhaps never committed.
#[test]
fn the_only_voter_and_the_entries_after_the_range_leave_no_doubt_of_a_commit() {
    snapshot!(transcript_to(1, &[&format!("audit {ETL}"), "audit --until 162 oracles/real-2.0.5/s1"]));
}

#[test]
#[ignore = "runs in CI"]
fn a_verdict_counts_the_runs_after_a_dispatch_and_after_a_purge() {
    let mut verdicts = String::new();
    for (log, job) in [("reports/runs-under-way/raft.tar.xz", "resize"), (PARENTS, "busy")] {
        let dir = tempdir().unwrap();
        for path in [fixture(log), ledger_of(log, &dir)] {
            verdicts += &run_to(0, &["doctor", job, &path]).to_string();
        }
    }
    snapshot!(verdicts);
}

/// In this history, the purge at entry 48 leaves Pending too low. Entry 123 counts a child twice, which only raises it.
#[test]
#[ignore = "runs in CI"]
fn a_negative_count_is_blamed_on_the_entry_that_made_it_too_low() {
    let histories = cases::random();
    let log = histories.path().join("0078");
    let audit = run_to(1, &["audit", "--all", "--json", "--rules", "1.0.3", log.to_str().unwrap()]).json();
    let negative = all(&audit).into_iter().find(|one| one["kind"] == "negative" && one["index"] == 130).unwrap();
    assert_eq!(negative["cause"]["index"], 48, "{negative}");
}
