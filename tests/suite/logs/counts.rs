//! The table of a parent's entries shows its counts, and marks the first negative one.

use std::collections::BTreeMap;

use crate::cli::terminal::shown;
use crate::follow::recordings::Playback;
use crate::support::commands::{fixture, run_to};
use crate::support::run::Output;
use crate::support::synth::server::{Backend, StandInServer};
use crate::support::transcript::snapshot;
use crate::support::typed_log::{RULES, TypedLog, launch_as_running, parent};

/// The parents etl and tick are purged and registered again while their children run. Entry 48 takes a count of etl
/// below zero, and entry 49 one of tick.
const PURGED: &str = "reports/status-behind-a-negative-count/raft.tar.xz";

/// The parent mail exists in two namespaces, and the log has a reconcile.
const NAMESAKES: &str = "reports/job-filters/whole.tar.xz";

fn answer_on(line: &str, path: &str) -> Output {
    run_to(0, &line.split(' ').chain([path]).collect::<Vec<_>>())
}

/// Returns the numbers that each row has from the heading `first` to the heading `last`.
fn numbers(table: &str, first: &str, last: &str) -> Vec<Vec<i64>> {
    let (start, end) = (table.find(first).unwrap(), table.find(last).unwrap() + last.len());
    let cells = table.lines().skip(1).map(|row| String::from_iter(row.chars().take(end).skip(start)));
    cells.map(|cells| cells.split_whitespace().map(|cell| cell.parse().unwrap()).collect()).collect()
}

fn indexes(table: &str) -> Vec<i64> {
    numbers(table, "Index", "Index").concat()
}

fn counts(table: &str) -> BTreeMap<i64, Vec<i64>> {
    indexes(table).into_iter().zip(numbers(table, "Pending", "Dead")).filter(|(_, counts)| !counts.is_empty()).collect()
}

fn marked(table: &str) -> Vec<i64> {
    let rows = indexes(table).into_iter().zip(table.lines().skip(1));
    rows.filter(|(_, row)| row.contains('✗')).map(|(index, _)| index).collect()
}

#[test]
#[ignore = "runs in CI"]
fn the_counts_are_those_of_the_timeline() {
    for (job, name) in [("etl", PURGED), ("shop/mail", NAMESAKES), ("invoice_mailer", "oracles/healed_by_reconcile")] {
        let log = fixture(name);
        let mut changes = Vec::from_iter(counts(&answer_on(&format!("timeline --filter job={job}"), &log).stdout));
        changes.dedup_by(|later, earlier| later.1 == earlier.1);
        assert!(changes.len() > 2, "{name}");
        assert_eq!(Vec::from_iter(counts(&answer_on(&format!("logs {job}"), &log).stdout)), changes, "{name}");
    }
}

#[test]
fn each_parent_has_one_mark() {
    let log = fixture(PURGED);
    assert_eq!(marked(&answer_on("logs --filter parent=*", &log).stdout), [48, 49]);
    let children = answer_on("logs --filter parent=etl", &log);
    assert_eq!(marked(&children.stdout), [48]);
    // The purge and the registration of the parent are rows of context.
    snapshot!(children);
}

#[test]
fn a_narrower_selection_does_not_move_the_mark() {
    let mut notes = String::new();
    for options in ["--since 49", "--filter index!=48", "--since 50 --limit 1"] {
        let listed = answer_on(&format!("logs --filter parent=etl {options}"), &fixture(PURGED));
        assert_eq!(counts(&listed.stdout)[&50], [0, -3, 3]);
        assert!(marked(&listed.stdout).is_empty(), "{options}");
        notes += &listed.messages().to_string();
    }
    snapshot!(notes);
}

#[test]
fn a_count_that_was_negative_before_the_log_leaves_no_mark() {
    let dir = tempfile::tempdir().unwrap();
    let mut server = StandInServer::new(dir.path(), Backend::Bolt);
    Playback::of(&["oracles/compacted_mismatch"]).play(usize::MAX, &mut server, 30);
    let listed = answer_on("logs --filter parent=stock_sync", dir.path().to_str().unwrap());
    snapshot!(listed.stderr);
    assert!(marked(&listed.stdout).is_empty());
    assert!(*counts(&listed.stdout).keys().next().unwrap() < 90);
}

#[test]
fn following_shows_the_same_table() {
    let log = fixture("oracles/healed_by_reconcile");
    let line = "logs --filter parent=invoice_mailer --since 19 --limit 3";
    let followed = answer_on(&format!("{line} --follow"), &log).stdout;
    assert_eq!(marked(&followed), [19]);
    assert_eq!(followed, answer_on(line, &log).stdout);
}

#[test]
fn other_formats_and_other_jobs_have_no_counts() {
    let log = fixture(NAMESAKES);
    let heading = |line: &str| answer_on(line, &log).stdout.lines().next().unwrap().to_owned();
    assert_eq!(heading("logs --format csv shop/mail"), heading("logs --format csv --limit 1"));
    assert!(!heading("logs shop/web").contains("Pending"));
}

#[test]
#[ignore = "runs in CI"]
fn a_namespace_chooses_between_namesakes() {
    let table = |line: &str| answer_on(line, &fixture(NAMESAKES)).stdout;
    assert_eq!(table("logs --namespace shop mail"), table("logs shop/mail"));
    assert_eq!(table("logs --namespace shop --filter parent=mail"), table("logs --filter parent=shop/mail"));
    assert_eq!(table("logs --namespace shop"), table("logs --filter namespace=shop"));
    assert_eq!(table("logs --namespace *"), table("logs"));
}

#[test]
fn filters_on_the_status_and_the_sender_do_not_miss_a_row_silently() {
    let log = fixture(PURGED);
    snapshot!(answer_on("logs --filter status=dead", &log).messages());
    assert!(indexes(&answer_on("logs --filter by=client", &log).stdout).contains(&48));
    assert!(!indexes(&answer_on("logs --filter by!=client", &log).stdout).contains(&48));
}

#[test]
fn rules_apply_to_the_table_of_a_named_job() {
    let log = TypedLog::new([parent("cron"), launch_as_running("cron", 2)]);
    assert_eq!(counts(&log.run_line(0, "logs cron").stdout), BTreeMap::from([(1, vec![0, 0, 0]), (2, vec![1, -1, 0])]));
}

#[test]
fn rules_that_cannot_apply_are_refused_with_advice_that_works() {
    let log = TypedLog::new([parent("cron")]);
    snapshot!(["logs", "logs --salvage cron"].map(|line| log.run_line(2, line).to_string()).concat());
}

#[test]
fn the_notes_name_five_parents_and_count_the_others() {
    let names = ["a", "b", "c", "d", "e", "f", "g"];
    let log = TypedLog::new(names.into_iter().flat_map(|name| [parent(name), launch_as_running(name, 1)]));
    let listed = log.run_line(0, "logs --filter parent=*");
    assert_eq!(marked(&listed.stdout), [2, 4, 6, 8, 10, 12, 14]);
    snapshot!(listed.messages());
}

#[test]
#[ignore = "runs in CI; needs script from util-linux"]
fn a_terminal_gets_the_first_negative_count_as_a_heading_and_short_names_of_children() {
    let log = TypedLog::new([parent("cron"), launch_as_running("cron", 2)]);
    snapshot!(shown(80, 24, &[("NO_COLOR", "1")], &["logs", RULES, "cron", &log.path]));
}
