//! A headline says what is down, the reason follows it, and every output has the same counts and times.

use serde_json::Value;

use super::{
    FLEET_OPERATIONS, VAULT_NIGHT, all_problems, doctor_text, lines_about, paragraphs_about, problem, sentences,
    still_open,
};
use crate::support::commands::{fixture, run};
use crate::support::transcript::snapshot;

/// The lines of the incident whose headline begins with these words, without the sign and the indentation.
#[track_caller]
fn incident<'t>(text: &'t str, start: &str) -> Vec<&'t str> {
    let paragraphs = text.split("\n\n").filter_map(|paragraph| paragraph.split_once(' '));
    let mut found = paragraphs.map(|(_, rest)| rest).filter(|rest| rest.starts_with(start));
    found.next().unwrap_or_else(|| panic!("no {start:?} in {text}")).lines().map(str::trim).collect()
}

#[test]
#[ignore = "slow"]
fn headlines_are_short_and_say_how_badly_a_job_is_affected() {
    let text = doctor_text(1, &["--all"], VAULT_NIGHT);
    for line in text.lines().filter(|line| line.starts_with(['✗', '!', '-'])) {
        assert!(line.chars().count() <= 120, "{line}");
    }
    let jobs = [
        "payments/card-api",
        "shop/storefront",
        "shop/pricing",
        // It had 2 running only in the first seconds of its problem.
        "platform/sentinel",
        // Nomad calls the allocation running, but its sidecar waits for a restart.
        "shop/cart",
        "payments/invoices",
    ];
    snapshot!(jobs.map(|job| incident(text, job)[0]).join("\n"));
}

/// The reason must lack the start of the error, which is about a shim task.
#[test]
#[ignore = "slow"]
fn the_reason_has_the_end_of_a_long_error_and_json_has_all_of_it() {
    let text = doctor_text(1, &[], FLEET_OPERATIONS);
    snapshot!(paragraphs_about("kernel.version = 6.14.0-1012-aws", text));
    let whole = Value::from(still_open(all_problems(FLEET_OPERATIONS))).to_string();
    assert!(whole.contains("failed to create shim task") && whole.contains("operation not permitted: unknown"));
}

#[test]
#[ignore = "runs in CI"]
fn the_url_of_a_failed_request_is_no_secret() {
    snapshot!(sentences(&problem(VAULT_NIGHT, "cannot_start geo")));
}

/// No time may be in UTC, in which the next attempt is at 11:26:06.
#[test]
#[ignore = "slow"]
fn times_in_a_reason_are_in_the_zone_of_the_reader() {
    snapshot!(doctor_text(1, &["--tz", "Asia/Tokyo", "payments/card-api"], VAULT_NIGHT));
}

/// The incident must list its ten nodes, and no cause.
#[test]
#[ignore = "slow"]
fn a_dead_node_is_not_given_as_its_own_cause() {
    let text = doctor_text(1, &["--all"], "incidents/fleet-100/raft.tar.zst");
    // The second paragraph has the problems of the incident that have ended.
    snapshot!(paragraphs_about("meta.rack = r7", text).split("\n\n").next().unwrap());
}

#[test]
#[ignore = "slow"]
fn every_output_has_the_same_headline_counts_and_times() {
    let path = fixture(VAULT_NIGHT);
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("report.html");
    run(&["report", "-o", file.to_str().unwrap(), &path]);
    let html = std::fs::read_to_string(file).unwrap().replace("</strong>", "");
    let markdown = run(&["report", "--format", "markdown", &path]).stdout;
    let text = doctor_text(1, &[], VAULT_NIGHT);
    let totals = text.split("\n\n").last().unwrap().lines().next().unwrap();
    let open = totals.split_once(" at ").unwrap().0;
    let ended = totals.rsplit_once(". ").unwrap().1.split_once(';').unwrap().0;
    let extent = markdown.split_once("This report ").unwrap().1.split_once(". ").unwrap().0;
    let lines = incident(text, "shop/orders");
    assert!(lines[1].starts_with("Since: 11:20:33, entry "), "{lines:?}");
    let reason = format!("shop/orders {}", lines[2].strip_prefix("Reason: it ").unwrap());
    for words in [open, ended, extent, lines[0], &reason, " 11:20:33, entry "] {
        assert!(markdown.contains(words) && html.contains(words), "{words}");
    }
    let row = lines_about(&["| shop/orders |"], &markdown);
    let cells: Vec<_> = row.trim_start_matches("| ").split(" | ").take(5).collect();
    assert!(html.contains(&format!("<td>{}</td>", cells.join("</td><td>"))), "{row}");
    let metrics = run(&["doctor", "--format", "prometheus", &path]).stdout;
    assert!(metrics.contains(&format!("reason=\"{reason}\"")), "{metrics}");
    snapshot!(row + &lines_about(&["headline=\"shop/orders "], &metrics));
}
