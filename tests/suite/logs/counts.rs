//! The table of a parent's entries shows its counts, and marks the first negative one.

use std::collections::BTreeMap;

use crate::cli::terminal::shown;
use crate::follow::recordings::Playback;
use crate::support::commands::{fixture, run_to};
use crate::support::printed::assert_has;
use crate::support::run::Output;
use crate::support::synth::server::{Backend, StandInServer};
use crate::support::typed_log::{RULES, TypedLog, launch_as_running, parent};

/// The parents etl and tick are purged and registered again while their children run. Entry 48 takes a count of etl
/// below zero, and entry 49 one of tick.
const PURGED: &str = "reports/status-behind-a-negative-count/raft.tar.xz";

/// The parent mail exists in two namespaces, and the log has a reconcile.
const NAMESAKES: &str = "reports/job-filters/whole.tar.xz";

fn run(line: &str, path: &str) -> Output {
    run_to(0, &Vec::from_iter(line.split(' ').chain([path])))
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
        let mut changes = Vec::from_iter(counts(&run(&format!("timeline --filter job={job}"), &log).stdout));
        changes.dedup_by(|later, earlier| later.1 == earlier.1);
        assert!(changes.len() > 2, "{name}");
        assert_eq!(Vec::from_iter(counts(&run(&format!("logs {job}"), &log).stdout)), changes, "{name}");
    }
}

#[test]
fn each_parent_has_one_mark() {
    let log = fixture(PURGED);
    assert_eq!(marked(&run("logs --filter parent=*", &log).stdout), [48, 49]);
    let children = run("logs --filter parent=etl", &log);
    assert_eq!(marked(&children.stdout), [48]);
    assert_eq!(children.stdout.matches("(context)").count(), 2, "{}", children.stdout);
}

#[test]
fn a_narrower_selection_does_not_move_the_mark() {
    for options in ["--since 49", "--filter index!=48", "--since 50 --limit 1"] {
        let listed = run(&format!("logs --filter parent=etl {options}"), &fixture(PURGED));
        assert_eq!(counts(&listed.stdout)[&50], [0, -3, 3]);
        assert!(marked(&listed.stdout).is_empty(), "{options}");
        assert!(listed.stderr.contains("went negative at entry 48 (term 2)"), "{}", listed.stderr);
    }
}

#[test]
fn a_count_that_was_negative_before_the_log_leaves_no_mark() {
    let dir = tempfile::tempdir().unwrap();
    let mut server = StandInServer::new(dir.path(), Backend::Bolt);
    Playback::of(&["oracles/compacted_mismatch"]).play(usize::MAX, &mut server, 30);
    let listed = run("logs --filter parent=stock_sync", dir.path().to_str().unwrap());
    assert!(listed.stderr.contains("already negative at index 60"), "{}", listed.stderr);
    assert!(marked(&listed.stdout).is_empty());
    assert!(*counts(&listed.stdout).keys().next().unwrap() < 90);
}

#[test]
fn following_shows_the_same_table() {
    let log = fixture("oracles/healed_by_reconcile");
    let line = "logs --filter parent=invoice_mailer --since 19 --limit 3";
    let followed = run(&format!("{line} --follow"), &log).stdout;
    assert_eq!(marked(&followed), [19]);
    assert_eq!(followed, run(line, &log).stdout);
}

#[test]
fn other_formats_and_other_jobs_have_no_counts() {
    let log = fixture(NAMESAKES);
    let heading = |line: &str| run(line, &log).stdout.lines().next().unwrap().to_owned();
    assert_eq!(heading("logs --format csv shop/mail"), heading("logs --format csv --limit 1"));
    assert!(!heading("logs shop/web").contains("Pending"));
}

#[test]
#[ignore = "runs in CI"]
fn a_namespace_chooses_between_namesakes() {
    let table = |line: &str| run(line, &fixture(NAMESAKES)).stdout;
    assert_eq!(table("logs --namespace shop mail"), table("logs shop/mail"));
    assert_eq!(table("logs --namespace shop --filter parent=mail"), table("logs --filter parent=shop/mail"));
    assert_eq!(table("logs --namespace shop"), table("logs --filter namespace=shop"));
    assert_eq!(table("logs --namespace *"), table("logs"));
}

#[test]
fn filters_on_the_status_and_the_sender_do_not_miss_a_row_silently() {
    let log = fixture(PURGED);
    assert!(run("logs --filter status=dead", &log).stderr.contains("only the status that an entry carries"));
    assert!(indexes(&run("logs --filter by=client", &log).stdout).contains(&48));
    assert!(!indexes(&run("logs --filter by!=client", &log).stdout).contains(&48));
}

#[test]
fn rules_apply_to_the_table_of_a_named_job() {
    let log = TypedLog::new([parent("cron"), launch_as_running("cron", 2)]);
    assert_eq!(counts(&log.run(0, "logs cron").stdout), BTreeMap::from([(1, vec![0, 0, 0]), (2, vec![1, -1, 0])]));
}

#[test]
fn rules_that_cannot_apply_are_refused_with_advice_that_works() {
    let log = TypedLog::new([parent("cron")]);
    assert_eq!(log.run(2, "logs").stderr, "error: --rules needs a replay; name a job, or add --resolve\n");
    assert_eq!(
        log.run(2, "logs --salvage cron").stderr,
        "error: --rules does not work with --salvage; leave one of them out\n"
    );
}

#[test]
fn the_notes_name_five_parents_and_count_the_others() {
    let names = ["a", "b", "c", "d", "e", "f", "g"];
    let log = TypedLog::new(names.into_iter().flat_map(|name| [parent(name), launch_as_running(name, 1)]));
    let listed = log.run(0, "logs --filter parent=*");
    assert_eq!(marked(&listed.stdout), [2, 4, 6, 8, 10, 12, 14]);
    assert_has(
        &listed.stderr,
        "note: ✗ marks the first negative count of e, at entry 10 \
         note: 2 more parents had a negative count; see `raftscope audit --all`",
    );
}

#[test]
#[ignore = "runs in CI; needs script from util-linux"]
fn a_terminal_gets_the_first_negative_count_as_a_heading_and_short_names_of_children() {
    let log = TypedLog::new([parent("cron"), launch_as_running("cron", 2)]);
    let text = shown(80, 24, &[("NO_COLOR", "1")], &["logs", RULES, "cron", &log.path]);
    assert_eq!(text.lines().next(), Some("A count of cron goes negative at entry 2, marked ✗."));
    assert_has(&text, "2 JobRegister periodic-2 \"running\" 1 -1 0 ✗");
}
