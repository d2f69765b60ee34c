//! What an answer about one object says, and what it leaves unsaid.

use std::sync::LazyLock;

use serde_json::{Value, json};

use super::server::{Answer, PlayedCluster, Token, plain, unpacked};
use super::{diagnosis, reproducible, text};
use crate::support::commands::{fixture, run_to};
use crate::support::shown::messages_of;
use crate::support::transcript::snapshot;

static RECORDING: LazyLock<Value> = LazyLock::new(|| unpacked(&fixture("servers/live-named/answers.json.xz")));

const FAILED_RUN: &str = "prices/periodic-1798727434";
const FEED_ERROR: &str = "error: the feed answered 503";

fn cluster() -> PlayedCluster {
    cluster_with(|_, _| {})
}

fn cluster_with(change: impl Fn(&str, &mut Answer) + Send + Sync + 'static) -> PlayedCluster {
    PlayedCluster::changed(Token::Recommended, move |path, answer| {
        answer.headers = vec![format!("Date: {}", text(&RECORDING["date"]))];
        let own = &RECORDING["answers"][plain(path)];
        answer.set(own["status"].as_u64().unwrap_or(501) as u16, text(&own["body"]));
        change(path, answer);
    })
}

#[test]
#[ignore = "runs in CI"]
fn a_named_answer_does_not_speak_for_the_cluster() {
    let cluster = cluster_with(|path, answer| {
        // The recording lacks the search for a job with the name of the variable.
        if answer.status == 501 && path.starts_with("jobs?") {
            answer.set(200, "[]");
        }
    });
    for (code, line) in [
        (0, "doctor good"),
        (1, "doctor bad"),
        (0, "doctor 56469e81"),
        (0, "doctor a/b"),
        (0, "audit good"),
        (0, "report -o - good"),
        (0, "report --format md --filter node=vm bad"),
    ] {
        let printed = cluster.run_line(code, line).stdout;
        for claim in ["No problem is open", "Not listed", "limit leaves out", "Every count is right."] {
            assert!(!printed.contains(claim), "{line}: {printed}");
        }
    }
    assert!(cluster.run_line(0, "doctor --filter job=go*").stdout.contains("Not listed: 2 open problems"));
}

#[test]
#[ignore = "runs in CI"]
fn the_last_line_of_the_text_names_the_cluster_and_other_formats_have_a_note() {
    let cluster = cluster();
    let origin = format!("the namespace default from {}", cluster.address);
    let table = cluster.run_line(1, "doctor");
    assert!(table.stdout.ends_with(&format!("Read {origin}.\n")), "{}", table.stdout);
    assert!(!table.stderr.contains(&origin), "{}", table.stderr);
    for (code, line) in [(1, "doctor --json"), (0, "doctor --format prometheus"), (0, "report -o -")] {
        assert_eq!(cluster.run_line(code, line).stderr.matches(&origin).count(), 1, "{line}");
    }
}

#[test]
fn unread_root_keys_do_not_make_a_report_incomplete() {
    let cluster = cluster_with(|path, answer| {
        if ["jobs?", "allocations?", "evaluations?", "deployments?"].iter().any(|list| path.starts_with(list)) {
            answer
                .edit(|rows| rows.as_array_mut().unwrap().retain(|row| row["ID"] == "good" || row["JobID"] == "good"));
        }
    });
    assert_eq!(diagnosis(&cluster.run_line(0, "doctor --json"))["coverage"]["unchecked"], json!(["root_keys"]));
    for line in ["report --format md", "report -o -"] {
        let report = cluster.run_line(0, line).stdout;
        assert!(report.contains("No problem was found"), "{report}");
        assert!(!report.contains("is incomplete") && !report.contains("could hide"), "{report}");
    }
}

#[test]
#[ignore = "runs in CI"]
fn a_history_without_a_log_is_in_the_order_of_time() {
    let cluster = cluster();
    let backup = fixture("servers/live-named/backup.snap");
    let state = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&state, run_to(0, &["state", &backup]).stdout).unwrap();
    for job in ["web", "prices"] {
        let of_files =
            [&backup, state.path().to_str().unwrap()].map(|path| run_to(0, &["history", "--json", job, path]));
        for output in of_files.into_iter().chain([cluster.run_line(0, &format!("history --json {job}"))]) {
            let events = output.json();
            let times =
                events.as_array().unwrap().iter().map(|event| text(&event["time"]).parse::<jiff::Timestamp>().unwrap());
            assert!(times.len() > 5 && times.is_sorted(), "{events}");
        }
    }
}

#[test]
#[ignore = "runs in CI"]
fn an_earlier_run_is_quoted_by_its_name_its_parent_or_its_allocation() {
    let cluster = cluster();
    for (name, alloc) in [(FAILED_RUN, "0fbb7b45"), ("prices", "0fbb7b45"), ("1989da24", "1989da24")] {
        assert!(cluster.run_line(0, &format!("doctor --task-logs {name}")).stdout.contains(FEED_ERROR), "{name}");
        let failure = &diagnosis(&cluster.run_line(0, &format!("doctor --json --task-logs {name}")))["earlier_failure"];
        assert_eq!(failure["output"][0]["excerpt"], json!([FEED_ERROR]));
        assert_eq!(failure["next"], format!("nomad alloc logs -stderr {alloc} main"));
    }
}

#[test]
#[ignore = "runs in CI"]
fn a_named_job_without_a_quotation_gets_the_reason() {
    let mut shown = Vec::new();
    for (status, name) in [(404, FAILED_RUN), (200, FAILED_RUN), (200, "good")] {
        let cluster = cluster_with(move |path, answer| {
            if path.starts_with("client/fs/logs/") {
                answer.set(status, "");
            }
        });
        shown.push(messages_of(cluster.run_line(0, &format!("doctor --task-logs {name}"))));
    }
    snapshot!(reproducible(shown));
}

#[test]
fn the_name_of_a_missing_script_is_readable() {
    let printed = cluster().run_line(1, "doctor --task-logs hello").stdout;
    assert!(printed.contains("/bin/bash: ./start.sh: No such file"), "{printed}");
}
