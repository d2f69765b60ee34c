//! Every time that raftscope prints can be given back to it, and so can the times of the programs around it.

use std::collections::BTreeMap;

use regex_lite::Regex;
use serde_json::json;
use tempfile::NamedTempFile;

use crate::support::commands::{fixture, run, run_to};
use crate::support::transcript::snapshot;

const BERLIN: &str = "Europe/Berlin";

/// Writes a log with one entry at each of these times.
fn log_at(times: &[&str]) -> NamedTempFile {
    let entry = |(time, index): (&&str, u64)| {
        json!({"Index": index, "Term": 1, "LogType": "LogNoop", "AppendedAt": time}).to_string() + "\n"
    };
    let file = NamedTempFile::new().unwrap();
    std::fs::write(&file, String::from_iter(times.iter().zip(1..).map(entry))).unwrap();
    file
}

/// The last entry by `moment`, which must lie within the log.
#[track_caller]
fn entry_at(moment: &str, zone: &str, log: &NamedTempFile) -> u64 {
    let output = run_to(0, &["logs", "--tz", zone, "--until", moment, "--jq", ".[-1].Index", path(log)]);
    assert!(!output.stderr.contains("warning: "), "{moment}: {}", output.stderr);
    output.json().as_u64().unwrap()
}

fn path(log: &NamedTempFile) -> &str {
    log.path().to_str().unwrap()
}

/// Collects one example of each format of time in the answers about a recording.
fn printed_times(recording: &str, zone: &str) -> Vec<String> {
    let time = Regex::new(concat!(
        r"(about )?\b((\d{4}-)?\d\d-\d\d[ T])?\d\d:\d\d(:\d\d(\.\d+)?)?",
        r"(Z| ?[+-]\d\d(:?\d\d)?\b| (UTC|[A-Z]{2,3}T)\b)?(, entry \d+( or earlier)?)?",
    ));
    let (time, mut examples) = (time.unwrap(), BTreeMap::new());
    for line in [
        "report --format html -o -",
        "report --format markdown",
        "doctor --all",
        "doctor --json",
        "history --format csv",
        "history",
        "logs",
        "info",
    ] {
        let printed = run(&Vec::from_iter(line.split(' ').chain(["--tz", zone, recording])));
        // The sentences inside JSON and CSV are in UTC, so only their times with a zone stand alone.
        let is_data = line.contains("json") || line.contains("csv");
        assert!(time.is_match(&printed.stdout), "{line}: {}", printed.stderr);
        for text in time.find_iter(&printed.stdout).map(|found| found.as_str()) {
            // Go's zero time means that a field is not set.
            if !text.starts_with("0001-") && (!is_data || text.ends_with('Z')) {
                examples.entry(text.replace(char::is_numeric, "0")).or_insert_with(|| text.to_owned());
            }
        }
    }
    examples.into_values().collect()
}

#[test]
#[ignore = "slow"]
fn printed_times_lead_back_to_their_entries() {
    let recording = fixture("post-mortem/acl.tar.xz");
    let times = run_to(0, &["logs", "-r", "--jq", ".[1:][].AppendedAt", &recording]).stdout;
    // The copy begins earlier and ends later, so that it includes the ends of a chart's axis and predicted times.
    let times =
        Vec::from_iter(["2026-12-25T18:00:00Z"].into_iter().chain(times.lines()).chain(["2026-12-26T06:00:00Z"]));
    let (log, clock) = (log_at(&times), Regex::new(r"\d\d:\d\d(:\d\d(\.\d+)?)?").unwrap());
    let zones = [BERLIN, "Asia/Kathmandu", "UTC", "America/Sao_Paulo", "Asia/Jerusalem", "Pacific/Auckland"];
    for zone in zones.into_iter().take(if crate::support::full() { usize::MAX } else { 1 }) {
        let examples = printed_times(&recording, zone);
        assert!(examples.len() >= 6, "{examples:?}");
        for text in examples {
            let expected = if let Some((_, entry)) = text.split_once("entry ") {
                entry.trim_end_matches(" or earlier").parse().unwrap()
            } else {
                let mut shown = clock.find(&text).unwrap().as_str().to_owned();
                if shown.len() == "15:30".len() {
                    shown += ":00";
                }
                let zone = if text.ends_with('Z') || text.ends_with("UTC") { "UTC" } else { zone };
                let local = |time: &str| time.parse::<jiff::Timestamp>().unwrap().in_tz(zone).unwrap();
                let clocks = Vec::from_iter(times.iter().map(|time| local(time).strftime("%T%.9f").to_string()));
                // A time of day before that of the first entry is after midnight.
                let place = |clock: &str| (*clock < clocks[0][..shown.len()], clock[..shown.len()].to_owned());
                clocks.iter().take_while(|clock| place(clock) <= place(&shown)).count() as u64
            };
            assert_eq!(entry_at(&text, zone, &log), expected, "{text} in {zone}");
        }
    }
}

#[test]
#[ignore = "runs in CI"]
fn times_from_sentences_and_other_programs_are_read() {
    let log = log_at(&[
        "2026-12-25T18:19:29Z",
        "2026-12-25T18:19:30.0012Z",
        "2026-12-25T18:19:31Z",
        "2026-12-25T18:34:30.5Z",
    ]);
    for text in [
        "Dec 25, '26 18:19:30 +0000",
        "Dec 25 19:19:30",
        "Dec 25 13:19:30 -0500",
        "25 December 2026 19:19:30",
        "12-25 19:19:30",
        "Fri 2026-12-25 18:19:30 UTC",
        "Fri Dec 25 19:19:30 CET 2026",
        "Fri, 25 Dec 2026 18:19:30 GMT",
        "since about 2026-12-25\u{a0}19:19:30 CET.",
        "\"2026-12-25T18:19:30.001Z\"",
        "now-15m",
        "15 min",
        "@1798222770000",
        "@1798222770.5",
        "@1798222770001200000",
        "entry 2",
        "index 2",
        "23:49:30 IST, entry 2 or earlier",
        "entry 2 (term 1, LogNoop)",
        "entry 2, 2026-12-25 19:19:30 CET",
    ] {
        assert_eq!(entry_at(text, BERLIN, &log), 2, "{text}");
    }
    let invalid = ["Dec 32 19:19", "12-25", "entry 2 to 3", "no entry 2", "now+15m", "now-1M", "19:19 to 19:20"];
    snapshot!(invalid.map(|text| run(&["logs", "--until", text, path(&log)]).expect_refusal().stderr).concat());
}

#[test]
fn an_abbreviation_has_the_meaning_of_the_chosen_zone() {
    let log = log_at(&["2026-07-01T06:30:00Z", "2026-07-01T10:00:00Z", "2026-07-01T11:00:00Z"]);
    for (zone, entry) in [("Asia/Kolkata", 1), ("Asia/Jerusalem", 2), ("Europe/Dublin", 3)] {
        assert_eq!(entry_at("2026-07-01 12:00:00 IST", zone, &log), entry, "{zone}");
    }
    let error = |zone| run(&["logs", "--tz", zone, "--until", "12:00 IST", path(&log)]).expect_refusal().to_string();
    snapshot!(["UTC", BERLIN].map(error).concat());
}

#[test]
#[ignore = "runs in CI"]
fn a_time_in_the_repeated_hour_is_refused_only_if_the_log_has_it_twice() {
    let times = ["2026-10-25T00:30:00Z", "2026-10-25T01:00:00Z", "2026-10-25T01:30:00Z", "2026-10-25T02:00:00Z"];
    let (both, winter) = (log_at(&times), log_at(&times[1..]));
    let mut errors = String::new();
    for time in ["02:30", "2026-10-25 02:30:00", "Oct 25 02:30", "today 2:30"] {
        assert_eq!(entry_at(&format!("{time} CEST"), BERLIN, &both), 1, "{time}");
        assert_eq!(entry_at(&format!("{time} CET"), BERLIN, &both), 3, "{time}");
        assert_eq!(entry_at(time, BERLIN, &winter), 2, "{time}");
        errors += &run(&["logs", "--tz", BERLIN, "--until", time, path(&both)]).expect_refusal().stderr;
    }
    snapshot!(errors);
}

#[test]
fn the_log_supplies_a_missing_year_or_date() {
    let log = log_at(&["2020-12-31T22:30:00Z", "2020-12-31T23:00:00Z", "2021-01-01T02:30:00Z", "2021-01-01T04:00:00Z"]);
    for (text, entry) in [("Dec 31 23:30", 1), ("23:30:00 CET", 1), ("2021-01-01 CET", 2), ("Jan  1 03:30:00", 3)] {
        assert_eq!(entry_at(text, BERLIN, &log), entry, "{text}");
    }
}
