//! A report gives no all-clear for a time without a state, and lists what the entries of that time show.

use std::fs;
use std::ops::RangeInclusive;

use jiff::ToSpan;
use tempfile::TempDir;

use super::markdown::{markdown, rows, section};
use super::page::{headline, page, passages_with};
use super::subjects::title;
use crate::support::commands::{fixture, run, run_to};
use crate::support::parts::RecordedLog;
use crate::support::story::{Story, service};
use crate::support::transcript::snapshot;

/// The job api crashes from entry 39 to 61. The log begins at entry 28, and its oldest snapshot is at 77.
const OUTAGE: &str = "reports/outage-before-snapshot/raft.tar.xz";
const WHOLE_OUTAGE: &str = "reports/outage-before-snapshot/whole.tar.xz";
/// The job basket is stopped at entry 44, and started at 52. The oldest snapshot is at 89.
const STOP: &str = "reports/stop-before-snapshot/raft.tar.xz";
const LIST: &str = "In the time that was not examined";

fn path(folder: &TempDir) -> &str {
    folder.path().to_str().unwrap()
}

/// Returns the entries that the summary says were not examined.
fn unexamined(report: &str) -> Vec<RangeInclusive<u64>> {
    let claims = section(report, "Summary").split("**").skip(1).step_by(2);
    let spans = claims.filter(|claim| claim.contains("not examined")).flat_map(|claim| claim.split("entries ").skip(1));
    let range = |span: &str| {
        let mut numbers = span.split(|c: char| !c.is_ascii_digit()).filter_map(|word| word.parse().ok());
        numbers.next().unwrap()..=numbers.next().unwrap()
    };
    spans.map(range).collect()
}

#[track_caller]
fn assert_lists_the_crashes(report: &str) {
    assert!(
        rows(section(report, LIST))
            .iter()
            .any(|row| row[..2] == ["20:27:22", "39"] && row[2].contains("prod/api") && row[2].contains("64")),
        "{report}"
    );
    assert!(!report.contains("## Impact by job"), "{report}");
}

#[test]
fn an_outage_before_the_snapshot_gets_no_all_clear_and_no_figures() {
    let report = markdown(&["api", &fixture(OUTAGE)]);
    assert_eq!(unexamined(&report), [28..=77]);
    assert_lists_the_crashes(&report);
    snapshot!(report);
}

#[test]
fn the_page_has_the_warning_and_the_failures() {
    let page = page(0, &fixture(OUTAGE), &[]);
    snapshot!([headline(&page), passages_with(&page, "28 to 77"), passages_with(&page, "code 64")].join("\n"));
}

/// Returns the report on a story whose log begins at `first`, and ends just after a snapshot without jobs.
fn report_after_compaction(story: &mut Story, first: u64) -> String {
    let snapshot = story.wait(1.minute()).snapshot(&[]);
    story.wait(1.second()).ask_compacted(first, &snapshot, &["report", "--format=markdown"]).stdout
}

#[test]
fn a_wait_for_a_template_is_not_called_a_failure() {
    let mut story = Story::new();
    let first = story.next_index();
    let alloc = story.submit(&service("web")).place("web", "ash");
    story.wait_for_variable(alloc, "nomad/jobs/web").wait(5.seconds()).start(alloc);
    let report = report_after_compaction(&mut story, first);
    snapshot!(report);
}

#[test]
fn only_the_list_mentions_a_job_whose_name_is_unknown() {
    let mut story = Story::new();
    let old = story.start_job(&service("old"));
    let first = story.next_index();
    let report = report_after_compaction(story.wait(1.second()).crash_and_restart(old), first);
    snapshot!(title(&report));

    let new = story.start_job(&service("new"));
    let report = report_after_compaction(story.crash_and_restart(new), first);
    snapshot!([title(&report), section(&report, LIST)].join("\n"));
}

#[test]
fn a_period_after_the_snapshot_is_examined_in_full() {
    let report = markdown(&["api", "--since", "78", &fixture(OUTAGE)]);
    snapshot!(report);
}

#[test]
fn a_backup_has_no_period_to_clear() {
    let log = RecordedLog::open(OUTAGE);
    let report = markdown(&["api", log.snapshots[&79].to_str().unwrap()]);
    snapshot!(title(&report));
}

#[test]
fn a_stop_before_the_snapshot_has_its_length_but_no_count() {
    let report = markdown(&["basket", &fixture(STOP)]);
    snapshot!([title(&report), section(&report, "Impact by job")].join("\n"));
}

#[test]
fn a_stop_whose_end_can_be_in_a_hole_has_no_length() {
    let log = RecordedLog::open(STOP).part(|index| index != 48, &[89, 90]);
    let report = markdown(&["--allow-incomplete", "basket", path(&log)]);
    snapshot!(title(&report));
    assert!(!report.contains("1 min 40 s"), "{report}");
}

/// The title must not say that no problem is open.
#[test]
fn a_mass_purge_before_the_snapshot_comes_before_the_timeline() {
    let report = markdown(&[&fixture("reports/mass-purge-before-snapshot/raft.tar.xz")]);
    snapshot!(report.split_once("## Timeline").unwrap().0);
}

#[test]
fn the_time_after_a_hole_is_not_examined_up_to_the_next_snapshot() {
    let compacted = RecordedLog::open(OUTAGE);
    let mut whole = RecordedLog::open(WHOLE_OUTAGE);
    whole.snapshots.clone_from(&compacted.snapshots);
    for (snapshots, last) in [(&[77][..], 77), (&[], 80)] {
        let log = whole.part(|index| index != 29, snapshots);
        let report = markdown(&["--allow-incomplete", "api", path(&log)]);
        assert_eq!(unexamined(&report), [29..=last], "{report}");
        assert_lists_the_crashes(&report);
    }
}

#[test]
#[ignore = "runs in CI"]
fn a_ledger_says_the_same_as_its_compacted_log() {
    for (job, log) in [("api", OUTAGE), ("basket", STOP)] {
        let folder = TempDir::new().unwrap();
        let ledger = format!("{}/ledger.db", path(&folder));
        run_to(0, &["audit", "--db", &ledger, &fixture(log)]);
        let [of_ledger, of_log] = [ledger, fixture(log)].map(|evidence| markdown(&[job, &evidence]));
        assert_eq!(title(&of_ledger), title(&of_log));
        assert_eq!(unexamined(&of_ledger), unexamined(&of_log));
        assert_eq!(section(&of_ledger, LIST), section(&of_log, LIST));
    }
}

#[test]
#[ignore = "runs in CI"]
fn a_gap_of_a_ledger_is_not_examined_until_a_log_fills_it() {
    let folder = TempDir::new().unwrap();
    let ledger = format!("{}/ledger.db", path(&folder));
    run_to(0, &["audit", "--db", &ledger, "--until", "25", &fixture(WHOLE_OUTAGE)]);
    run_to(0, &["audit", "--allow-incomplete", "--db", &ledger, &fixture(OUTAGE)]);
    let report = markdown(&["--allow-incomplete", "api", &ledger]);
    assert_eq!(unexamined(&report), [26..=77], "{report}");
    assert_lists_the_crashes(&report);
    snapshot!(passages_with(&page(3, &ledger, &[]), "26 to 77"));

    run_to(0, &["audit", "--db", &ledger, &fixture(WHOLE_OUTAGE)]);
    snapshot!(title(&markdown(&["api", &ledger])));
}

#[test]
#[ignore = "runs in CI"]
fn a_table_of_impact_with_some_stops_says_that_it_lacks_others() {
    let impact = |args: &[&str]| section(&markdown(args), "Impact by job").to_owned();
    let log = fixture("reports/stop-before-snapshot/whole.tar.xz");
    // Only the first table lacks stops.
    snapshot!(impact(&["--filter", "job=bask*", &log]) + &impact(&["basket", &log]));
}

/// Returns each `whole.tar.xz` of the fixtures with each other log in its folder.
fn whole_and_compacted_logs() -> Vec<[String; 2]> {
    let names_in = |folder: &str| {
        let entries = fs::read_dir(fixture(folder)).into_iter().flatten();
        entries.map(|entry| format!("{folder}/{}", entry.unwrap().file_name().to_str().unwrap())).collect::<Vec<_>>()
    };
    let mut pairs = Vec::new();
    for case in names_in(".").iter().flat_map(|group| names_in(group)) {
        let files = names_in(&case);
        let whole = format!("{case}/whole.tar.xz");
        if files.contains(&whole) {
            let others = files.into_iter().filter(|file| file.ends_with(".tar.xz") && *file != whole);
            pairs.extend(others.map(|compacted| [whole.clone(), compacted]));
        }
    }
    pairs
}

#[test]
#[ignore = "runs in CI"]
fn a_compacted_log_has_each_incident_of_the_whole_one_or_says_that_it_did_not_look() {
    let pairs = whole_and_compacted_logs();
    assert!(pairs.len() >= 8, "{pairs:?}");
    let mut compared = 0;
    for [whole, compacted] in pairs {
        let log = RecordedLog::open(&compacted);
        let entries = log.entries[0].index..=log.entries.last().unwrap().index;
        let report = markdown(&[&fixture(&compacted)]);
        let unexamined = unexamined(&report);
        for problem in run(&["doctor", "--all", "--json", &fixture(&whole)]).json()["problems"].as_array().unwrap() {
            let since = problem["since"]["index"].as_u64().unwrap().max(*entries.start());
            let until = problem["until"]["index"].as_u64().unwrap_or(u64::MAX).min(*entries.end());
            if since > until {
                continue;
            }
            compared += 1;
            let object = problem["object"].as_str().unwrap();
            let is_listed = report.contains("\n## Causes\n") && section(&report, "Causes").contains(object);
            let is_excused = unexamined.iter().any(|range| range.contains(&since));
            assert!(is_listed || is_excused, "{compacted} lacks {problem}: {report}");
        }
    }
    assert!(compared >= 10, "{compared}");
}
