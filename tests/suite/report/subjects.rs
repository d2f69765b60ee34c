//! A report is about the job, the sender or the period that was asked for.

use super::markdown::{markdown, rows, section};
use crate::support::commands::{fixture, run_to};
use crate::support::story::{Story, service};
use crate::support::transcript::snapshot;

const WEEK: &str = "incidents/first-week/raft.tar.xz";

pub fn title(report: &str) -> &str {
    report.lines().next().unwrap().split_once(": ").unwrap().1
}

/// Returns the entry and the kind of each row.
fn timeline(report: &str) -> Vec<String> {
    rows(section(report, "Timeline")).iter().map(|row| row[1..3].join(" ")).collect()
}

#[test]
#[ignore = "runs in CI"]
fn the_report_on_a_repaired_job_has_its_outage_and_no_other_job() {
    let report = markdown(&["api", &fixture(WEEK)]);
    snapshot!(report);
    let page = run_to(0, &["report", "-o", "-", "api", &fixture(WEEK)]).stdout;
    assert!(page.contains(&format!("<title>{}</title>", title(&report))));
    for unwanted in ["cart", "leaves out", "Filtered"] {
        assert!(!report.contains(unwanted) && !page.contains(unwanted), "{unwanted}");
    }
}

#[test]
#[ignore = "slow"]
fn a_purge_belongs_to_the_story_of_its_job_in_a_log_and_in_a_ledger() {
    let dir = tempfile::tempdir().unwrap();
    let log = fixture(WEEK);
    let ledger = dir.path().join("ledger.db").display().to_string();
    run_to(0, &["audit", "--db", &ledger, &log]);
    let [of_log, of_ledger] = [&log, &ledger].map(|path| {
        let report = markdown(&["web", path]);
        assert!(timeline(&report).ends_with(&["378 act", "394 act"].map(String::from)), "{report}");
        let parts = [
            title(&report).to_owned(),
            rows(section(&report, "Impact by job"))[0].join(" | "),
            title(&markdown(&["web", "--until", "390", path])).to_owned(),
            title(&markdown(&["web", "--since", "403", path])).to_owned(),
        ];
        parts.join("\n")
    });
    assert_eq!(of_ledger, of_log);
    snapshot!(of_log);
    assert!(timeline(&markdown(&[&log])).contains(&"394 act".to_owned()));
}

/// The purge at entry 258 caused no problem.
#[test]
#[ignore = "runs in CI"]
fn the_report_on_a_sender_has_the_acts_that_caused_no_problem() {
    let report = markdown(&["--by", "contractor", &fixture("night-1/server.tar.gz")]);
    snapshot!(format!("{}\n{}", title(&report), section(&report, "Timeline")));
}

/// `doctor` names a problem after its most telling symptom, such as a deployment that failed minutes after the start.
#[test]
#[ignore = "slow"]
fn no_row_has_a_failed_deployment_before_nomad_failed_it() {
    let log = fixture("incidents/docker-deploys/later.tar.xz");
    let table = rows(section(&markdown(&["web", &log]), "Timeline"));
    let failures = table.iter().filter(|row| row[2] != "problem ended" && row[3].contains("deployment"));
    assert_eq!(failures.map(|row| &row[1]).collect::<Vec<_>>(), ["1019"], "{table:#?}");
}

/// The problem must begin only once in the timeline.
#[test]
#[ignore = "runs in CI"]
fn a_deployment_that_stalled_and_then_failed_lasts_until_its_repair() {
    let report = markdown(&["checkout", &fixture("incidents/docker-deploys/later.tar.xz")]);
    snapshot!([title(&report), section(&report, "Impact by job"), section(&report, "Timeline")].join("\n"));
}

#[test]
fn the_report_on_a_namespace_folds_the_writes_of_unrelated_variables() {
    let mut story = Story::new();
    story.add_root_key("key").submit(&service("web"));
    for number in 0..30 {
        story.put_variable(&format!("cache/{number}"), "key");
    }
    let report = story.answer_to(&["report", "--format=markdown", "--namespace=default"]).expect_code(0).stdout;
    assert_eq!(report.matches("cache/").count(), 1, "{report}");
    snapshot!(section(&report, "Timeline"));
}
