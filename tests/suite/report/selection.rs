//! A limit or a filter makes no sentence of `report`, `doctor` or the front page false, and no option is lost silently.

use std::fs;

use tempfile::TempDir;

use crate::report::markdown::markdown;
use crate::support::commands::{fixture, run, run_to};
use crate::support::run::{raftscope_in, split};
use crate::support::transcript::snapshot;

/// The jobs etl and tick are counted wrong at the end of this log.
const LOG: &str = "reports/status-behind-a-negative-count/raft.tar.xz";
const BACKUP: &str = "post-mortem/during.snap";

fn ledger_in(folder: &TempDir) -> String {
    let ledger = folder.path().join("ledger.db").to_str().unwrap().to_owned();
    run_to(1, &["audit", "--db", &ledger, &fixture(LOG)]);
    ledger
}

#[track_caller]
fn between<'t>(text: &'t str, start: &str, end: &str) -> &'t str {
    text.split_once(start).unwrap().1.split_once(end).unwrap().0
}

#[test]
#[ignore = "runs in CI"]
fn a_limit_changes_no_title_and_no_total() {
    let folder = TempDir::new().unwrap();
    for path in [fixture(LOG), ledger_in(&folder), fixture(BACKUP)] {
        let text = markdown(&[&path]);
        let page = run_to(0, &["report", "-o", "-", &path]).stdout;
        let diagnosis = run(&["doctor", &path]);
        let totals = between(diagnosis.stdout.lines().last().unwrap(), "", " at ");
        for limit in ["--limit=0", "--limit=1"] {
            let short = markdown(&[limit, &path]);
            assert_eq!(between(&short, "# ", ". "), between(&text, "# ", ". "));
            assert!(!short.contains("### Incident 2"), "{short}");
            let short = run_to(0, &["report", "-o", "-", limit, &path]).stdout;
            assert_eq!(between(&short, "<h1", "</p>"), between(&page, "<h1", "</p>"));
            let short = run(&["doctor", limit, &path]);
            assert_eq!(short.code, diagnosis.code);
            assert!(short.stdout.lines().last().unwrap().starts_with(totals), "{}", short.stdout);
        }
    }
}

#[test]
#[ignore = "runs in CI"]
fn the_front_page_narrows_its_changes_and_counts_what_a_filter_hides() {
    let folder = TempDir::new().unwrap();
    fs::copy(fixture(LOG), folder.path().join("raft.tar.xz")).unwrap();
    ledger_in(&folder);
    for path in ["raft.tar.xz", "ledger.db"] {
        let page = |code, options| raftscope_in(folder.path(), split(&format!("{path} {options}"))).expect_code(code);
        // The first page must give no all-clear. The changes on the second must lack `tick` and the purge at entry 42.
        snapshot!(format!("{}{}", page(0, "--filter index=3"), page(1, "--filter job=etl --since 43")));
        assert_eq!(page(0, "--quiet --until 10").stdout, "");
    }
}

#[test]
fn a_filter_that_matches_no_count_leaves_the_evidence_complete() {
    let report = run_to(0, &["report", "--format", "markdown", "--filter", "node=*", &fixture(LOG)]).stdout;
    // It must not call the evidence incomplete, or entries missing.
    snapshot!(report);
}

#[test]
#[ignore = "runs in CI"]
fn an_option_without_effect_is_named() {
    let folder = TempDir::new().unwrap();
    let (log, ledger, backup) = (fixture(LOG), ledger_in(&folder), fixture(BACKUP));
    let mut warnings = String::new();
    for (line, path, code) in [
        ("report --format=md --job=etl --all --prove", &log, 0),
        ("report --format=md --unsafe-show-secrets", &log, 0),
        ("report --format=md --filter=status=running", &ledger, 0),
        ("report -o - --filter=status=running", &log, 0),
        ("doctor --filter=term=2 --filter=type=JobRegister", &ledger, 0),
        ("doctor --filter=term=1", &backup, 0),
        ("doctor --metrics-limit=1", &log, 1),
        ("doctor --format=prometheus --all --unsafe-show-secrets", &log, 0),
    ] {
        warnings += &run_to(code, &line.split(' ').chain([path.as_str()]).collect::<Vec<_>>()).messages().to_string();
    }
    snapshot!(warnings + &run_to(1, &[&log, "--limit=1", "--format=csv"]).messages().to_string());
}
