//! The review in a report on a ledger.

use std::collections::BTreeMap;
use std::fs::{self, File};

use jiff::Timestamp;
use serde_json::Value;

use super::{TestLedger, copy};
use crate::report::markdown::{rows, section};
use crate::support::commands::fixture;
use crate::support::sampled_shares::{ServiceSample, disagreements, review_cells, seconds_in};
use crate::support::transcript::snapshot;

const HEADING: &str = "Review of the period";
const LONG_DAY: &str = "incidents/long-day/raft.tar.xz";

fn long_day() -> TestLedger {
    TestLedger::of_fixture(&fixture(LONG_DAY))
}

fn report(ledger: &TestLedger, args: &[&str]) -> String {
    ledger.answer(0, &[&["report", "--format", "markdown", "--allow-incomplete"], args].concat()).stdout
}

fn review(ledger: &TestLedger, args: &[&str]) -> String {
    section(&report(ledger, args), HEADING).to_owned()
}

/// Returns the review's first paragraph, which says how much of the period the ledger covers.
fn coverage(report: &str) -> &str {
    section(report, HEADING).lines().find(|line| !line.is_empty()).unwrap()
}

#[track_caller]
fn cells<'m>(report: &'m str, job: &str) -> Vec<&'m str> {
    review_cells(report, job).unwrap_or_else(|| panic!("{job}: {report}"))
}

fn second(row: &Value) -> f64 {
    row["time"].as_str().unwrap().parse::<Timestamp>().unwrap().as_second() as f64
}

/// The samples lack the wanted counts. A job wants what worked after its first start, until it is scaled or stopped.
/// The system job wants one allocation fewer while a node is drained or gone.
fn samples_of(job: &str, changes: &[Value], acts: &[Value]) -> Vec<ServiceSample> {
    let working = |row: &Value| u32::try_from(row["working"].as_u64().unwrap()).unwrap();
    let started = changes.iter().rfind(|row| second(row) < second(&changes[0]) + 10.0).unwrap();
    let mut samples = Vec::new();
    for row in changes {
        let mut wanted = working(started);
        for act in acts.iter().filter(|act| second(act) <= second(row)) {
            let name = act["name"].as_str().unwrap();
            match (job, name) {
                ("prod/log-agent", "app-2.drain" | "spot-1.vanish") => wanted -= 1,
                ("prod/log-agent", "app-2.eligible" | "spot-2.boot") => wanted += 1,
                _ => {}
            }
            let step = name.strip_prefix(job).unwrap_or_default();
            if step == ".stop" {
                wanted = 0;
            } else if let Some(count) = step.strip_prefix(".scale-") {
                wanted = count.parse().unwrap();
            }
        }
        samples.push(ServiceSample { second: second(row), working: working(row), wanted });
    }
    samples.push(ServiceSample { second: second(acts.last().unwrap()), working: 0, wanted: 0 });
    samples
}

#[test]
#[ignore = "slow"]
fn the_figures_agree_with_the_api_with_the_story_and_with_doctor() {
    let read = |name: &str| fs::read_to_string(fixture(&format!("incidents/long-day/{name}"))).unwrap();
    let answers: Value = serde_json::from_str(&read("answers.json")).unwrap();
    let acts = answers["acts"].as_array().unwrap();
    let mut changes = BTreeMap::<String, Vec<Value>>::new();
    for row in read("working.ndjson").lines().map(|line| serde_json::from_str::<Value>(line).unwrap()) {
        changes.entry(row["object"].as_str().unwrap().to_owned()).or_default().push(row);
    }
    assert_eq!(changes.len(), 13);

    let ledger = long_day();
    let report = report(&ledger, &["--since", "7d"]);
    let query = r#".problems[] | select(.shortfall) | {job: (.namespace + "/" + .object)}"#;
    let outages = ledger.answer(1, &["doctor", "--all", "--jq", query]).ndjson();
    let count = |cell: &str| cell.split(' ').next().unwrap().parse::<usize>().unwrap();
    let mut wrong = Vec::new();
    for (job, changes) in &changes {
        let cells = cells(&report, job);
        wrong.extend(disagreements(job, &cells, &samples_of(job, changes, acts), 3.0));
        assert_eq!(count(cells[4]), outages.iter().filter(|outage| outage["job"] == **job).count(), "{job}");
        let steps = acts.iter().filter_map(|act| act["name"].as_str()?.strip_prefix(job.as_str()));
        let deploys =
            steps.filter(|step| [".register", ".deploy", ".revert"].iter().any(|kind| step.starts_with(kind)));
        assert_eq!(count(cells[5]), deploys.count(), "{job}");
    }
    assert!(wrong.is_empty(), "{wrong:#?}");

    snapshot!(coverage(&report));
    assert_eq!(rows(section(&report, HEADING))[0][0], "prod/consumer");
    assert_eq!(cells(&report, "thumbnails")[5], "3 (1 reverted)");
    assert_eq!(cells(&report, "review-102")[3], "43 min 18 s");
    assert_eq!(cells(&report, "backup")[..2], ["15 (1 under way)", "2"]);
}

#[test]
#[ignore = "slow"]
fn the_review_comes_first_and_agrees_with_the_impact() {
    let ledger = long_day();
    let report = report(&ledger, &[]);
    assert_eq!(report.lines().find(|line| line.starts_with("## ")), Some("## Review of the period"));
    assert_eq!(cells(&report, "web")[1], "none", "its first start is not downtime");
    let impact = rows(section(&report, "Impact by job"));
    let at_zero = &impact.iter().find(|row| row[0] == "prod/thumbnails").unwrap()[2];
    assert_eq!(cells(&report, "thumbnails")[4], format!("1 with {at_zero} down"));

    let page = ledger.answer(0, &["report", "-o", "-"]).stdout;
    let parts =
        ["Review of 2026-12-28</h1>", "id=\"review\"", "id=\"incidents\"", "id=\"impact\"", "made from a ledger"];
    assert!(parts.map(|part| page.find(part).unwrap()).is_sorted());
}

#[test]
#[ignore = "slow"]
fn it_is_about_the_period_and_the_jobs_that_were_asked_for() {
    let ledger = long_day();
    // The job is down from 01:48:20 to 01:50:01 UTC.
    let inside = report(&ledger, &["--tz", "Europe/Berlin", "--since", "02:48:30", "--until", "02:49:30"]);
    assert_eq!(cells(&inside, "search")[..6], ["0% of 1 min", "1 min", "none", "none", "1 (1 open)", "0"]);
    assert_eq!(cells(&inside, "web")[0], "100% of 1 min");
    assert!(cells(&inside, "backup")[2].starts_with("2026-12-28 02:45:"), "{inside}");
    assert_eq!(review_cells(&inside, "review-102"), None);
    assert_eq!(
        cells(&report(&ledger, &["--since", "01:49:30", "--limit", "1"]), "search")[1..5],
        ["31 s", "under 1 s", "none", "1"]
    );

    let names = |args: &[&str]| rows(&review(&ledger, args)).into_iter().map(|row| row[0].clone()).collect::<Vec<_>>();
    assert_eq!(names(&["search"]), ["prod/search"]);
    assert_eq!(names(&["backup"]), ["prod/backup"]);
    assert_eq!(names(&["--namespace", "ci"]), ["ci/build"]);
    assert!(!report(&ledger, &["--by", "on-call"]).contains(HEADING));
    let page = ledger.answer(0, &["report", "-o", "-", "log-agent"]).stdout;
    assert!(page.split_once("id=\"review\"").unwrap().1.contains("<td>prod/log-agent</td>"));
}

#[test]
#[ignore = "slow"]
fn a_ledger_that_was_written_in_several_runs_has_the_same_review() {
    let ledger = TestLedger::new();
    // The runs end during an outage and during a failing run.
    for until in ["1050", "1340", "1556"] {
        ledger.add(&["--until", until, &fixture(LONG_DAY)]);
    }
    assert_eq!(review(&ledger, &[]), review(&long_day(), &[]));
}

#[test]
#[ignore = "slow"]
fn an_outage_does_not_last_through_a_gap() {
    let ledger = TestLedger::new();
    ledger.add(&["--until", "1050", &fixture(LONG_DAY)]);
    let before = report(&ledger, &[]);
    ledger.add(&[&fixture("incidents/long-day/backup.snap")]);
    let after = report(&ledger, &[]);
    assert_eq!(cells(&after, "consumer")[..4], cells(&before, "consumer")[..4]);
    assert_eq!(cells(&after, "review-104")[0], "unknown");
    snapshot!(coverage(&after));
}

#[test]
#[ignore = "slow"]
fn a_gap_is_unknown_until_a_copy_fills_it() {
    let ledger = TestLedger::of(&["run-1", "run-3"]);
    let with_gap = report(&ledger, &[]);
    ledger.add(&[&copy("run-2-missed")]);
    let filled = report(&ledger, &[]);
    snapshot!(format!("With the gap:\n{}\n\nWithout it:\n{}", coverage(&with_gap), coverage(&filled)));
    assert_eq!(section(&filled, HEADING), review(&TestLedger::of(&["run-1", "run-2-missed", "run-3"]), &[]));
}

#[test]
#[ignore = "slow"]
fn the_time_that_retention_removed_is_unknown() {
    let ledger = TestLedger::new();
    ledger.add(&["--retention", "20min", &fixture(LONG_DAY)]);
    let report = report(&ledger, &["--since", "1h"]);
    snapshot!(coverage(&report));
    let covered = seconds_in(cells(&report, "consumer")[0].strip_prefix("100% of ").unwrap());
    assert!((1140.0..=1200.0).contains(&covered), "{report}");
    assert_eq!(cells(&report, "search")[1], "1 min 41 s");
    assert!(!report.contains("review-101 | unknown"), "this job was stopped before the removed time ended: {report}");
}

#[test]
fn a_released_ledger_without_a_record_of_health_says_unknown() {
    for name in ["4-real-2.0.5-s1", "8-run-1-and-4", "9-horizontal_hey", "10-night-1"] {
        let ledger = TestLedger::new();
        let packed = File::open(fixture(&format!("ledgers/schema-{name}.db.xz"))).unwrap();
        std::io::copy(&mut lzma_rust2::XzReader::new(packed, true), &mut File::create(&ledger.path).unwrap()).unwrap();
        let review = review(&ledger, &[]);
        let rows = rows(&review);
        assert!(!rows.is_empty() && rows.iter().flat_map(|row| &row[1..]).all(|cell| cell == "unknown"), "{review}");
        assert!(review.contains("did not record the health of jobs"), "{review}");
    }
}

#[test]
#[ignore = "runs in CI"]
fn a_job_with_health_checks_is_marked() {
    for (log, job, mark) in [
        ("reports/node-stays-dead/raft.tar.xz", "cache", "checks not seen"),
        ("post-mortem/acl.tar.xz", "orders-db", "none"),
    ] {
        let ledger = TestLedger::of_fixture(&fixture(log));
        let report = report(&ledger, &["--since", "2min"]);
        assert!(report.contains("| Job | Ran |") && cells(&report, job)[6] == mark, "{report}");
    }
}

#[test]
#[ignore = "runs in CI"]
fn retention_keeps_the_name_of_a_job_that_runs_quietly() {
    let ledger = TestLedger::new();
    ledger.add(&["--retention", "1min", &fixture("post-mortem/acl.tar.xz")]);
    assert!(ledger.answer(0, &["doctor", "shop/orders-db"]).stdout.contains("1 of 1"));
}
