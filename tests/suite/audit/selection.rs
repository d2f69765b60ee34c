//! A limit, a filter or a baseline makes no sentence of `audit` false.

use std::fs;

use tempfile::{TempDir, tempdir};

use crate::support::commands::{fixture, run_line, run_to};
use crate::support::transcript::{refusals, snapshot};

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
    // The legend follows the totals only if a table is shown.
    let totals =
        |options: &[&str]| audit(options).stdout.lines().last().unwrap().replace(" A * marks a wrong count.", "");
    for limit in ["0", "1"] {
        assert_eq!(totals(&["--limit", limit]), totals(&[]));
        assert!(audit(&["--limit", limit, "--format", "junit"]).stdout.contains("<failure message=\"tick"));
        let sarif = audit(&["--limit", limit, "--format", "sarif"]).json();
        assert_eq!(sarif["runs"][0]["results"][0]["baselineState"], "new");
    }
    let rows = audit(&["--limit", "1", "--format", "ndjson"]).ndjson();
    assert_eq!(rows.iter().map(|row| &row["parent"]).collect::<Vec<_>>(), ["tick"]);
    snapshot!(audit(&["--limit", "1"]).messages());
}

#[test]
fn a_baseline_names_the_new_count_and_does_not_list_its_job() {
    let log = fixture(ETL);
    let (_dir, file) = baseline_of(&["etl", &log]);
    snapshot!(run_to(1, &["audit", "--baseline", &file, &log]));
}

/// Only the first two audits may have a note about the baseline.
#[test]
#[ignore = "runs in CI"]
fn a_line_is_stale_only_if_the_audit_has_checked_it() {
    let log = fixture(HEALED);
    let (_dir, file) = baseline_of(&[&log]);
    let notes =
        |options: &str| run_line(0, &format!("audit --baseline {file} {options} {HEALED}")).messages().to_string();
    snapshot!(
        ["--fail-on now", "prod/etl", "--until 100", "--namespace default", "--filter term=2", "--fail-on ever"]
            .map(notes)
            .concat()
    );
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
    snapshot!(audit(0, "default"));
    snapshot!(refusals(&[&format!("audit --namespace prd {HEALED}")]));
}

#[test]
fn a_note_says_what_a_status_has_matched() {
    snapshot!(run_line(0, &format!("audit --filter status=running {ETL}")));
}

#[test]
fn a_quiet_audit_that_fails_names_an_ignored_option() {
    snapshot!(run_line(1, "audit -q --prove reports/purged-parents/backup.snap").messages());
}
