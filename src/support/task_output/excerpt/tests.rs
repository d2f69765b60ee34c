//! Tests which lines of a task's output are chosen for its excerpt.

use serde_json::{Value, json};

use super::*;
use crate::rows::Row;
use crate::support::task_output::{LONGEST_LINE, OutputHider, decode_log};

fn excerpt_of(stderr: &[u8], stdout: &[u8], run: Option<RunPeriod>) -> BothStreams<StreamExcerpt> {
    let args = ["-h", "127.0.0.1", "-c", "/local/nginx.conf", "-f", "/local/haproxy.cfg"];
    let job = Row::from(json!({"TaskGroups": [{"Tasks": [{"Config": {"args": args}}]}]}));
    let logs = BothStreams { stderr: decode_log(stderr, false), stdout: decode_log(stdout, false) };
    choose_excerpt(OutputHider::for_job(&job).hide_in_both(logs.as_strs()).as_strs(), run)
}

/// Returns the chosen lines of both streams, with the best first.
fn best_first(stderr: &str, stdout: &str, run: Option<RunPeriod>) -> Vec<String> {
    let excerpt = excerpt_of(stderr.as_bytes(), stdout.as_bytes(), run);
    let mut lines = [excerpt.stderr.lines, excerpt.stdout.lines].concat();
    lines.sort_by_key(|line| line.rank);
    lines.into_iter().map(|line| line.text.trim().to_owned()).collect()
}

#[test]
fn the_short_form_has_the_reason_of_each_real_failure() {
    let further_words = [
        ("flask-database-down", "/app/api.py\", line 12"),
        ("gunicorn-shutdown-noise", "/app/api.py\", line 4"),
        ("sqlalchemy-login", "/app/rate.py\", line 6"),
        ("go-panic", "main.go:6"),
        ("java-caused-by", "App.java:5"),
        ("java-error-on-stdout", "App.java:6"),
        ("node-missing-module", "/app/index.js:2"),
        ("puma-yaml", "/app/config.ru:2"),
        ("rust-panic", "m.rs:1"),
        ("pg-dump", "127.0.0.1"),
        ("nginx-unknown-host", "/local/nginx.conf:9"),
        ("haproxy-config", "/local/haproxy.cfg:13"),
    ];
    let file = std::fs::read(concat!(env!("CARGO_MANIFEST_DIR"), "/fixtures/task-output/failures.json")).unwrap();
    let cases: Vec<Value> = serde_json::from_slice(&file).unwrap();
    assert!(further_words.iter().all(|(name, _)| cases.iter().any(|case| case["name"] == *name)));
    for case in cases {
        let text = |key: &str| case[key].as_str().unwrap();
        let excerpt = excerpt_of(text("stderr").as_bytes(), text("stdout").as_bytes(), None);
        let stream = if text("stream") == "stderr" { &excerpt.stderr } else { &excerpt.stdout };
        let further = further_words.iter().filter(|(name, _)| *name == text("name")).map(|(_, words)| *words);
        for words in further.chain([text("words")]) {
            let is_shown = stream.lines.iter().any(|line| line.rank < SHORT_LINES && line.text.contains(words));
            assert!(is_shown, "{} lacks {words}: {:#?}", text("name"), stream.lines);
        }
    }
}

#[test]
fn a_warning_on_stderr_does_not_hide_an_error_on_stdout() {
    let excerpt = excerpt_of(b"WARNING: cache not found\n", b"ERROR tenant acme has two owners\nINFO bye\n", None);
    assert!(excerpt.stdout.has_reason && !excerpt.stderr.has_reason && excerpt.stderr.lines.is_empty());
    assert_eq!(excerpt.stderr.last_lines, ["WARNING: cache not found"]);
}

#[test]
fn a_structured_line_begins_with_its_level_message_and_error() {
    let long = "x".repeat(400);
    let json = json!({"a": long, "pin": 1234, "err": "disk is full", "msg": "no backup", "level": "error"});
    let logfmt = format!("a={long} pin=1234 err=\"disk is full\" msg=\"no backup\" level=error");
    for line in [json.to_string(), logfmt] {
        assert_eq!(
            best_first("", &line, None),
            [r#"level=error msg="no backup" err="disk is full" pin=[Credential#1]"#]
        );
    }
}

#[test]
fn the_last_lines_are_quoted_if_nothing_stands_out() {
    let log: String = (1..30).map(|second| format!("{second} polling\r\n\n{second} idle\n")).collect();
    assert_eq!(best_first("", &log, None), ["29 idle", "29 polling"]);
    assert!(!excerpt_of(b"", log.as_bytes(), None).stdout.has_reason);
}

#[test]
fn an_earlier_run_is_left_out() {
    for log in [
        "starting\nFATAL: disk is full\nstarting\nerror: unknown tenant\nstarting\n",
        "shop 1.2\nFATAL: disk is full\nshop 1.2\nerror: unknown tenant\n",
        "panic: disk is full\n\nmain.main()\n\t/src/main.go:3\nerror: unknown tenant\n",
        "2026-01-05 10:00:00 FATAL disk is full\n2026-01-05 10:00:20 ERROR unknown tenant\n",
    ] {
        let lines = best_first(log, "", None);
        assert!(lines.len() == 1 && lines[0].ends_with("unknown tenant"), "{lines:?}");
    }
}

#[test]
fn the_times_of_a_run_choose_its_lines_if_the_clocks_agree() {
    let log = "1970-01-01T00:00:01Z FATAL bad disk\n1970-01-01T00:00:03Z ERROR bad tenant\n\
               1970-01-01T00:00:05Z FATAL bad request\n";
    let run = RunPeriod { start: 2, end: Some(4) };
    assert_eq!(best_first(log, "", Some(run)), ["1970-01-01T00:00:03Z ERROR bad tenant"]);
    let in_other_zone = RunPeriod { start: 3602, end: Some(3604) };
    assert_eq!(best_first(log, "", Some(in_other_zone)), best_first(log, "", None));
}

#[test]
fn the_innermost_of_listed_causes_is_best() {
    let log = "Error: cannot load tenants\n\nCaused by:\n    0: reading tenants.db\n    1: page 7 is torn\n";
    assert_eq!(best_first(log, "", None)[..2], ["1: page 7 is torn", "Error: cannot load tenants"]);
}

#[test]
fn a_long_line_keeps_its_fault() {
    let words = "step ".repeat(100);
    for line in [format!("error: {words}permission denied"), format!("error: {words}permission denied {words}")] {
        let best = best_first(&line, "", None).remove(0);
        assert!(best.contains("permission denied") && best.chars().count() <= LONGEST_LINE, "{best}");
    }
}

#[test]
fn binary_output_and_a_huge_line_are_only_noted() {
    assert_eq!(best_first(&"\0\x01\x02\x7f".repeat(100), "", None), ["[binary data]"]);
    assert_eq!(best_first(&"a=b ".repeat(1 << 18), "", None), ["[a very long line]"]);
    assert_eq!(best_first("\x1b[31mring\x1b[0m \x07\u{202e}", "", None), [r"ring \u{7}\u{202e}"]);
}
