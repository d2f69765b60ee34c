//! A limit, a filter or a baseline makes no sentence of `audit` false.

use std::fs;

use tempfile::{TempDir, tempdir};

use crate::support::commands::{fixture, refused, run_to};

/// The jobs etl and tick are counted wrong.
const ETL: &str = "reports/status-behind-a-negative-count/raft.tar.xz";

/// The job prod/etl is counted wrong at entry 200, and right at the end.
const HEALED: &str = "oracles/real-2.0.5/s1";

fn baseline_of(arguments: &[&str]) -> (TempDir, String) {
    let dir = tempdir().unwrap();
    let file = dir.path().join("baseline.json").display().to_string();
    run_to(0, &[&["audit", "--exit-zero", "--write-baseline", &file], arguments].concat());
    (dir, file)
}

#[test]
#[ignore = "runs in CI"]
fn a_limit_keeps_the_totals_and_the_failure() {
    let log = fixture(ETL);
    let (_dir, file) = baseline_of(&["etl", &log]);
    let audit = |options: &[&str]| run_to(1, &[&["audit", "--baseline", &file, &log], options].concat());
    let whole = audit(&[]).stdout;
    for limit in ["0", "1"] {
        assert_eq!(audit(&["--limit", limit]).stdout.lines().last(), whole.lines().last());
        assert!(audit(&["--limit", limit, "--format", "junit"]).stdout.contains("<failure message=\"tick"));
        let sarif = audit(&["--limit", limit, "--format", "sarif"]).json();
        assert_eq!(sarif["runs"][0]["results"][0]["baselineState"], "new");
    }
    let rows = audit(&["--limit", "1", "--format", "ndjson"]).ndjson();
    assert_eq!(Vec::from_iter(rows.iter().map(|row| &row["parent"])), ["tick"]);
    assert!(audit(&["--limit", "1"]).stderr.contains("1 fault is not listed"));
}

#[test]
fn a_baseline_names_the_new_count_and_does_not_list_its_job() {
    let log = fixture(ETL);
    let (_dir, file) = baseline_of(&["etl", &log]);
    let text = run_to(1, &["audit", "--baseline", &file, &log]).stdout;
    assert!(text.starts_with("In the baseline: etl\nNew since the baseline: Running of tick (drift)"), "{text}");
}

#[test]
#[ignore = "runs in CI"]
fn a_line_is_stale_only_if_the_audit_has_checked_it() {
    let log = fixture(HEALED);
    let (_dir, file) = baseline_of(&[&log]);
    let notes = |options: &[&str]| run_to(0, &[&["audit", "--baseline", &file], options, &[&log]].concat()).stderr;
    assert!(notes(&[]).contains("Running of prod/etl") && notes(&["prod/etl"]).contains("no longer match"));
    for options in [["--until", "100"], ["--namespace", "default"], ["--filter", "term=2"], ["--fail-on", "ever"]] {
        assert!(!notes(&options).contains("baseline"), "{options:?}");
    }
}

#[test]
fn a_baseline_can_be_in_utf16_or_have_a_byte_order_mark() {
    let log = fixture(ETL);
    let (_dir, file) = baseline_of(&[&log]);
    let text = format!("\u{feff}{}", fs::read_to_string(&file).unwrap());
    for bytes in [text.encode_utf16().flat_map(u16::to_le_bytes).collect(), text.into_bytes()] {
        fs::write(&file, bytes).unwrap();
        run_to(0, &["audit", "--baseline", &file, &log]);
    }
}

#[test]
fn a_namespace_narrows_the_verdict() {
    let log = fixture(HEALED);
    let audit = |code, namespace| run_to(code, &["audit", "--until", "200", "--namespace", namespace, &log]).stdout;
    assert_eq!(audit(1, "prod"), audit(1, "*"));
    assert!(audit(0, "default").contains("1 job outside the filter is counted wrong"));
    refused(&["audit", "--namespace", "prd", &log], &["prd"]);
}

#[test]
fn a_note_says_what_a_status_has_matched() {
    assert!(
        run_to(0, &["audit", "--filter", "status=running", &fixture(ETL)]).stderr.contains("note: status= matches")
    );
}

#[test]
fn a_quiet_audit_that_fails_names_an_ignored_option() {
    let output = run_to(1, &["audit", "-q", "--prove", &fixture("reports/purged-parents/backup.snap")]);
    assert!(output.stderr.contains("--prove has no effect"), "{}", output.stderr);
}
