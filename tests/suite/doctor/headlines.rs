//! A headline says what is down, the reason follows it, and every output has the same counts and times.

use serde_json::Value;

use super::{FLEET_OPERATIONS, VAULT_NIGHT, all_problems, doctor_text, problem, says, still_open};
use crate::support::commands::{fixture, run};

/// The lines of the incident whose headline begins with these words, without the sign and the indentation.
#[track_caller]
fn incident<'t>(text: &'t str, start: &str) -> Vec<&'t str> {
    let paragraphs =
        text.split("\n\n").filter_map(|paragraph| paragraph.trim_start_matches("Ended:\n").split_once(' '));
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
    for (name, headline) in [
        ("payments/card-api", "is down: 0 of 2 running for 6 min"),
        ("shop/storefront", "has a group down: 0 of 1 running in group worker"),
        ("shop/pricing", "is degraded: 1 of 3 running for 7 min"),
        // It had 2 running only in the first seconds of its problem.
        ("platform/sentinel", "is degraded: 3 of 5 running for 5 min"),
        // Nomad calls the allocation running, but its sidecar waits for a restart.
        ("shop/cart", "is down: 0 of 1 working"),
        ("payments/invoices", "was down: at worst 0 of 1 running"),
    ] {
        assert_eq!(incident(text, name)[0], format!("{name} {headline}"));
    }
}

#[test]
#[ignore = "slow"]
fn the_reason_has_the_end_of_a_long_error_and_json_has_all_of_it() {
    let text = doctor_text(1, &[], FLEET_OPERATIONS);
    let [headline, reason, ..] = incident(text, "12 jobs fail")[..] else { panic!("{text}") };
    assert!(headline.contains("only on the 8 nodes with kernel.version = 6.14.0-1012-aws"), "{headline}");
    assert!(reason.ends_with("error setting rlimit type 7: operation not permitted"), "{reason}");
    assert!(!reason.contains("shim task"), "{reason}");
    let whole = Value::from(still_open(all_problems(FLEET_OPERATIONS))).to_string();
    assert!(whole.contains("failed to create shim task") && whole.contains("operation not permitted: unknown"));
}

#[test]
#[ignore = "runs in CI"]
fn the_url_of_a_failed_request_is_no_secret() {
    says(&problem(VAULT_NIGHT, "cannot_start geo"), "Get \"http://127.0.0.1:23060/v1/kv/geo/db?stale=&wait=30000ms\"");
}

#[test]
#[ignore = "slow"]
fn times_in_a_reason_are_in_the_zone_of_the_reader() {
    let text = doctor_text(1, &["--tz", "Asia/Tokyo", "payments/card-api"], VAULT_NIGHT);
    assert!(text.contains("the next attempt is at 20:26:06") && !text.contains("UTC"), "{text}");
}

#[test]
#[ignore = "slow"]
fn a_dead_node_is_not_given_as_its_own_cause() {
    let text = doctor_text(1, &["--all"], "incidents/fleet-100/raft.tar.zst");
    let lines = incident(text, "10 nodes went down");
    assert_eq!(lines.iter().filter(|line| line.contains(" is down")).count(), 10, "{lines:#?}");
    assert!(!lines.iter().any(|line| line.to_lowercase().replace("because", "").contains("cause")), "{lines:#?}");
}

#[test]
#[ignore = "slow"]
fn every_output_has_the_same_headline_counts_and_times() {
    let (path, dir) = (fixture(VAULT_NIGHT), tempfile::tempdir().unwrap());
    let file = dir.path().join("report.html");
    run(&["report", "-o", file.to_str().unwrap(), &path]);
    let html = std::fs::read_to_string(file).unwrap().replace("</strong>", "");
    let markdown = run(&["report", "--format", "markdown", &path]).stdout;
    let text = doctor_text(1, &[], VAULT_NIGHT);
    let totals = text.lines().last().unwrap();
    let open = totals.split_once(" with ").unwrap().1.split_once(" at ").unwrap().0;
    let ended = totals.rsplit_once(". ").unwrap().1.split_once(';').unwrap().0;
    let extent = markdown.split_once("This report ").unwrap().1.split_once(". ").unwrap().0;
    let lines = incident(text, "shop/orders");
    for words in [open, ended, extent, lines[0], lines[1], "since 11:20:33, entry "] {
        assert!(markdown.contains(words) && html.contains(words), "{words}");
    }
    assert!(markdown.contains("| shop/orders | 0 of 1 | 3 min 30 s | 3 min 45 s | 11:20:33 |"), "{markdown}");
    assert!(
        html.contains("<td>shop/orders</td><td>0 of 1</td><td>3 min 30 s</td><td>3 min 45 s</td><td>11:20:33</td>")
    );
    let metrics = run(&["doctor", "--format", "prometheus", &path]).stdout;
    assert!(metrics.contains("headline=\"shop/orders is down: 0 of 1 running\""), "{metrics}");
    assert!(metrics.contains(&format!("reason=\"{}\"", lines[1])), "{metrics}");
}
