//! A stored fault keeps its IDs, its times and its advice when other copies arrive, and takes nothing from copies that do
//! not fit the ledger.
//!
//! The copies are cut from one recording. In it, `prod/etl` goes wrong at entry 33, and `tick` at entry 85.

use std::ops::RangeInclusive;
use std::sync::LazyLock;

use serde_json::json;
use tempfile::TempDir;

use super::{CHILDREN, FAULTS, TestLedger};
use crate::follow::recordings::Playback;
use crate::follow::server;
use crate::support::commands::{Output, run};
use crate::support::synth::history::Entry;
use crate::support::synth::server::Backend;

/// These rules count a new child twice, and so invent faults in this recording.
const OLD_RULES: &str = "1.0.3";
const RULES: &str = "1.11.3";

static RECORDING: LazyLock<Playback> = LazyLock::new(|| Playback::of(&["compacted/parts/random.tar.xz"]));

/// A `snapshot` of 0 stands for the empty state.
fn cut(entries: RangeInclusive<u64>, snapshot: u64) -> TempDir {
    RECORDING.compacted(snapshot, snapshot + 1 - entries.start(), *entries.end())
}

/// Audits a copy into the ledger. The exit code is 1 if the copy shows a new fault.
#[track_caller]
fn add(ledger: &TestLedger, rules: &str, copy: TempDir) -> Output {
    let path = copy.path().to_str().unwrap();
    let ran = run(&["audit", "--json", "--fail-on", "new", "--rules", rules, "--db", &ledger.path, path]);
    assert!(matches!(ran.code, 0 | 1), "{}", ran.stderr);
    ran
}

/// A reconcile at entry 779 turns the error of `prod/etl` from too low to too high, without ending its fault.
#[test]
fn two_faults_that_turn_out_to_be_one_keep_the_older_ids() {
    let ledger = TestLedger::new();
    let faults = "SELECT id, idx, until_idx FROM fault WHERE namespace = 'prod' AND job = 'etl' ORDER BY id";
    let ids = r#"[.problems[] | select(.check == "wrong_count" and .namespace == "prod" and .open) | .id]"#;
    let open_problems = || ledger.answer(1, &["doctor", "--jq", ids]).json();
    add(&ledger, RULES, cut(790..=791, 790));
    let first_problems = open_problems();
    assert_eq!(first_problems.as_array().unwrap().len(), 1);
    add(&ledger, RULES, cut(757..=758, 757));
    assert_eq!(ledger.query(faults), "2|789|\n4|756|788\n");
    add(&ledger, RULES, cut(757..=791, 757));
    assert_eq!(ledger.query(faults), "2|756|\n");
    assert_eq!(open_problems(), first_problems);
}

/// The reconcile at entry 779 repairs `tick`.
#[test]
fn a_problem_that_ends_in_a_gap_has_the_time_of_the_next_state() {
    let ledger = TestLedger::new();
    add(&ledger, RULES, cut(790..=791, 790));
    add(&ledger, RULES, cut(757..=758, 757));
    assert_eq!(
        ledger.query("SELECT until_idx, until_time FROM problem WHERE check_name = 'wrong_count' AND object = 'tick'"),
        ledger.query("SELECT idx, appended_at FROM entry WHERE idx = 790")
    );
}

#[test]
fn a_fault_that_goes_on_after_a_gap_is_not_new_and_has_its_exact_start() {
    let ledger = TestLedger::new();
    let first = add(&ledger, RULES, cut(1..=40, 0)).expect_code(1).json();
    let second = add(&ledger, RULES, cut(64..=65, 64)).expect_code(0).json();
    assert_eq!(first["faults"][0]["since"]["index"], json!(33));
    assert_eq!(second["faults"][0]["since"], first["faults"][0]["since"]);
}

#[test]
fn an_older_copy_leaves_the_repair_of_an_open_problem() {
    let ledger = TestLedger::new();
    add(&ledger, RULES, cut(93..=94, 93));
    add(&ledger, RULES, cut(25..=65, 64));
    assert_eq!(
        ledger.query("SELECT idx, text, json ->> '$.repair.command' FROM problem WHERE object = 'etl'"),
        "33|prod/etl: Running is -1, should be 0|nomad system reconcile summaries\n"
    );
}

#[test]
fn older_entries_add_counts_that_end_at_the_stored_snapshot() {
    let ledger = TestLedger::new();
    add(&ledger, RULES, cut(111..=112, 111));
    let latest = "SELECT * FROM v_children WHERE until_idx IS NULL ORDER BY namespace, parent";
    let before = ledger.query(latest);
    add(&ledger, RULES, cut(25..=112, 111));
    assert_eq!(ledger.query(latest), before);
}

#[test]
fn an_older_copy_leaves_the_exact_numbers_of_an_open_problem() {
    let ledger = TestLedger::new();
    add(&ledger, RULES, cut(111..=112, 111));
    add(&ledger, RULES, cut(25..=65, 64));
    assert_eq!(
        ledger.query("SELECT idx, text FROM problem WHERE object = 'etl'"),
        "33|prod/etl: Running is 0, should be 1\n"
    );
}

#[test]
fn other_rules_add_no_fault_to_entries_that_the_ledger_has() {
    for (stored, again, snapshot) in [(1..=40, 1..=40, 0), (111..=112, 25..=112, 111)] {
        let ledger = TestLedger::new();
        add(&ledger, RULES, cut(stored, snapshot));
        let before = ledger.query(FAULTS);
        add(&ledger, OLD_RULES, cut(again, snapshot));
        assert_eq!(ledger.query(FAULTS), before);
    }
}

#[test]
fn a_state_from_other_rules_does_not_hide_a_reconstructed_cause() {
    let ledger = TestLedger::new();
    add(&ledger, OLD_RULES, cut(1..=80, 0));
    add(&ledger, RULES, cut(80..=94, 93));
    assert_eq!(ledger.query("SELECT idx, cause_rule FROM fault WHERE job = 'tick' AND lasts"), "85|lost_parent\n");
}

/// The first copy ends with another purge of `prod/etl`, which the election at entry 94 overwrites.
#[test]
fn the_state_after_an_overwritten_entry_does_not_hide_reconstructed_counts() {
    let (first_copy, mut server) = server(Backend::Bolt);
    RECORDING.install(&mut server, 93, 2, 93);
    let Entry { term, appended_at, .. } = RECORDING.entries[&93];
    server.append(&[Entry { index: 94, term, appended_at, ..RECORDING.entries[&32].clone() }]);
    let ledger = TestLedger::new();
    add(&ledger, RULES, first_copy);
    add(&ledger, RULES, cut(94..=112, 111));
    let counts = ledger.query(CHILDREN);
    assert!(counts.contains("prod|etl|1|-1|1|109|110\n"), "{counts}");
}

/// If the ledger has later entries at the same indexes, a copy is from before a rebuild.
#[test]
fn a_copy_of_an_undone_history_does_not_change_an_open_problem() {
    let ledger = TestLedger::new();
    add(&ledger, RULES, cut(64..=66, 64));
    ledger.query("UPDATE entry SET appended_at = '2028-01-01T00:00:00.000000000Z'");
    add(&ledger, RULES, cut(65..=94, 93));
    assert_eq!(ledger.query("SELECT text FROM problem"), "prod/etl: Running is 0, should be 1\n");
}
