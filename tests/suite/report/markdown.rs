//! `report --format markdown`, as a Markdown parser reads it.

use std::fs;

use pulldown_cmark::{Event, Options, Parser, Tag, TagEnd};
use raftscope::doctor::{DoctorReport, Problem};
use raftscope::report::markdown::{ReportSource, post_mortem};
use raftscope::report::postmortem::PostMortem;

use crate::report::page::log_sent_by;
use crate::support::commands::{fixture, run, run_line, run_to};
use crate::support::transcript::{refusals, snapshot};

const DRAIN: &str = "post-mortem/acl.tar.xz";

#[track_caller]
pub fn markdown(args: &[&str]) -> String {
    run_to(0, &[&["report", "--format", "markdown"], args].concat()).stdout
}

/// The text under a heading, up to the next of its level.
#[track_caller]
pub fn section<'m>(markdown: &'m str, heading: &str) -> &'m str {
    let (_, rest) = markdown.split_once(&format!("\n## {heading}\n")).unwrap_or_else(|| panic!("{markdown}"));
    rest.split("\n## ").next().unwrap()
}

/// The cells of a table's rows.
pub fn rows(markdown: &str) -> Vec<Vec<String>> {
    let mut rows = Vec::new();
    let mut row = Vec::new();
    let mut cell = String::new();
    for event in Parser::new_ext(markdown, Options::ENABLE_TABLES) {
        match event {
            Event::Text(text) | Event::Code(text) => cell += &text,
            Event::Start(Tag::TableRow) => row.clear(),
            Event::End(TagEnd::TableCell) => row.push(std::mem::take(&mut cell)),
            Event::End(TagEnd::TableRow) => rows.push(row.clone()),
            _ => {}
        }
    }
    rows
}

#[test]
#[ignore = "runs in CI"]
fn it_has_a_summary_the_impact_the_causes_a_timeline_and_what_is_unknown() {
    snapshot!(markdown(&["--tz", "Europe/Berlin", &fixture(DRAIN)]));
}

/// The report's figures against the state after each entry.
#[test]
#[ignore = "slow"]
fn the_time_at_the_fewest_is_that_of_the_states() {
    let path = fixture(DRAIN);
    let jq = r#"([.Allocs[] | select(.JobID == "checkout" and .ClientStatus == "running" and .DesiredStatus == "run")] | length)
        as $running | .Jobs[] | select(.ID == "checkout") | "\($running) of \(.TaskGroups[0].Count)""#;
    let times =
        run_to(0, &["logs", "--format", "ndjson", "--since", "171", "--until", "287", "--jq", ".AppendedAt", &path]);
    let times: Vec<_> =
        times.ndjson().iter().map(|time| time.as_str().unwrap().parse::<jiff::Timestamp>().unwrap()).collect();
    let lengths = (171..).zip(times.windows(2)).map(|(index, ends): (u64, _)| (index, ends[1].duration_since(ends[0])));
    // The states that lasted for a tenth of a second or more are enough.
    let at_one = lengths.filter(|(_, length)| length.as_millis() >= 100).filter(|(index, _)| {
        run_to(0, &["state", "--last-index", &index.to_string(), "--jq", jq, &path]).json() == "1 of 3"
    });
    let expected: f64 = at_one.map(|(_, length)| length.as_secs_f64()).sum();
    let row = &rows(section(&markdown(&["checkout", &path]), "Impact by job"))[0];
    assert_eq!(row[..2], ["shop/checkout", "1 of 3"]);
    let seconds = crate::support::sampled_shares::seconds_in(&row[2]);
    assert!((seconds - expected).abs() <= 1.5, "{seconds} s, not {expected}");
}

/// While the server is frozen, `slow` seems to recover. Its crashes before and after still add up.
#[test]
#[ignore = "runs in CI"]
fn a_problem_that_resumes_keeps_its_impact_and_a_deadline_hides_no_prestart_task() {
    let report = markdown(&[&fixture("incidents/frozen-server/raft.tar.xz")]);
    let slow = rows(section(&report, "Impact by job")).into_iter().find(|row| row[0] == "slow").unwrap();
    assert_eq!(slow[1..3], ["0 of 1", "1 min 10 s"]);
    snapshot!(report.lines().filter(|line| line.contains("wait-db")).collect::<Vec<_>>().join("\n"));
}

#[test]
#[ignore = "slow"]
fn no_job_is_short_for_longer_than_its_problem_lasted() {
    let report = markdown(&["payments/invoices", &fixture("vault-night/server.tar.gz")]);
    assert_eq!(rows(section(&report, "Impact by job"))[0][1..4], ["0 of 1", "1 min 35 s", "1 min 35 s"]);
}

#[test]
#[ignore = "slow"]
fn a_ledger_gives_the_same_report_as_its_log() {
    let dir = tempfile::tempdir().unwrap();
    let log = fixture(DRAIN);
    let ledger = dir.path().join("ledger.db").display().to_string();
    // In two runs, so that open problems continue from one to the other.
    run_to(0, &["audit", "--db", &ledger, "--until", "250", &log]);
    run_to(0, &["audit", "--db", &ledger, &log]);
    let report = markdown(&[&ledger]);
    let review = format!("\n## Review of the period\n{}", section(&report, "Review of the period"));
    assert_eq!(report.replace(&review, ""), markdown(&[&log]));
}

#[test]
#[ignore = "runs in CI"]
fn it_says_what_a_backup_and_a_gap_leave_unknown() {
    let backup = markdown(&[&fixture("incidents/long-night/backup.snap")]);
    // A backup gives only lower bounds for the lengths.
    snapshot!([section(&backup, "Impact by job"), section(&backup, "What is unknown")].concat());
    // Incomplete evidence must get no all-clear.
    snapshot!(run_line(3, "report --format markdown oracles/unknown_types"));
}

#[test]
#[ignore = "runs in CI"]
fn every_open_error_comes_before_anything_that_has_ended() {
    let report = markdown(&[&fixture("night-1/server.tar.gz")]);
    let summary = section(&report, "Summary");
    assert!(summary.contains("data/analytics") && summary.contains("data/db-backup"), "{summary}");
    assert!(report.rfind("(open error)") < report.find(", ended)"), "{report}");
}

#[test]
#[ignore = "slow"]
fn a_report_on_one_incident_says_each_thing_once() {
    let log = fixture("night-1/server.tar.gz");
    let page = run_to(0, &["report", "-o", "-", "payments", &log]).stdout;
    let page = crate::report::page::text(page.split_once("<body>").unwrap().1);
    for report in [markdown(&["payments", &log]), page] {
        assert_eq!(report.matches("is down: 0 of 1 running").count(), 1, "{report}");
        assert!(report.find("crash-looping").unwrap() < report.find("Fewest running").unwrap(), "{report}");
    }
}

#[test]
#[ignore = "runs in CI"]
fn symptoms_have_their_own_column() {
    let impact = rows(section(&markdown(&[&fixture("night-1/server.tar.gz")]), "Impact by job"));
    let batch = impact.iter().find(|row| row[0] == "data/import-ledger").unwrap();
    assert_eq!([&batch[1], &batch[6]], ["", "final failure, task failure"]);
}

#[test]
#[ignore = "runs in CI"]
fn a_blocked_launch_has_its_reason_and_no_unknown_cause() {
    let log = fixture("night-1/server.tar.gz");
    let page = crate::report::page::text(&run_to(0, &["report", "-o", "-", "reindex", &log]).stdout);
    for report in [section(&markdown(&["reindex", &log]), "Causes"), &page] {
        assert!(report.contains("periodic-1798159260") && !report.contains("unknown"), "{report}");
    }
}

#[test]
fn each_fault_has_its_repair_and_its_warning() {
    let report = markdown(&[&fixture("reports/status-behind-a-negative-count/raft.tar.xz")]);
    for job in ["etl", "tick"] {
        let title = format!(": {job} (open");
        let mut incidents = section(&report, "Causes").split("\n### ");
        let incident = incidents.find(|incident| incident.contains(&title)).expect(&report);
        assert!(incident.contains("**Repair:** `nomad system reconcile summaries`"), "{incident}");
        assert!(incident.contains("also lowers Dead"), "{incident}");
    }
}

#[test]
fn names_stay_text() {
    let name = "@all [x](http://a.example) <img src=x onerror=y> | `#1` *b* www.a.example\n# c";
    let sender = "a`b`c`--<img src=x> @all`";
    let (_dir, log) = log_sent_by(name, sender);
    let report = markdown(&["--rules", "1.0.4", &log]);
    let mut prose = String::new();
    let mut all = String::new();
    for event in Parser::new_ext(&report, Options::all()) {
        match event {
            Event::Text(text) => (prose, all) = (prose + &text, all + &text),
            Event::Code(text) => all += &text,
            Event::Html(_)
            | Event::InlineHtml(_)
            | Event::Start(Tag::Link { .. } | Tag::Image { .. } | Tag::Emphasis) => {
                panic!("{event:?} in {report}")
            }
            _ => {}
        }
    }
    assert!(all.contains(&name.replace('\n', "\\n")), "{report}");
    // The parser turns straight quotation marks into curly ones.
    assert!(all.replace(['“', '”'], "").contains(&format!("sent by {sender}")), "{report}");
    assert!(!["@", "http", "www.", "#", "<"].iter().any(|sign| prose.contains(sign)), "{prose}");
    assert_eq!(rows(section(&report, "Timeline")).last().unwrap()[3], name.replace('\n', "\\n") + ": wrong count");
}

#[test]
#[ignore = "slow"]
fn routine_acts_fold_and_a_large_report_fits_a_comment() {
    let night = markdown(&[&fixture("incidents/long-night/server.tar.gz")]);
    assert_eq!(night.matches("data/thumbnail dispatched").count(), 1, "{night}");
    let fleet = markdown(&[&fixture("incidents/fleet-100/raft.tar.zst")]);
    assert_eq!(fleet.matches("\n### Incident ").count(), 5);
    assert!(rows(section(&fleet, "Timeline")).len() < 120, "{fleet}");
    let busy = run(&["report", "--format", "markdown", &fixture("history/real-1.10.5/raft.db.xz")]).stdout;
    assert!(busy.len() < 65_536, "{}", busy.len());
}

#[test]
#[ignore = "runs in CI"]
fn a_report_that_cuts_its_lists_says_so() {
    let real = &run_to(1, &["doctor", "--json", "search", &fixture(DRAIN)]).json()["problems"][0];
    let problems: Vec<_> = (0..300)
        .map(|number| {
            let mut problem: Problem = serde_json::from_value(real.clone()).unwrap();
            problem.object = format!("job-{number}");
            problem.id = String::new();
            problem.never_worked = false;
            problem.text = format!("shop/job-{number} cannot be placed: {}", "no node fits, ".repeat(100));
            problem
        })
        .collect();
    let at = problems[0].since;
    let mortem = PostMortem::new(DoctorReport::new(problems, &[], at, true, "log".as_ref()), 0, Vec::new(), None);
    let report = post_mortem(&mortem, &ReportSource { doubts: Vec::new(), is_filtered: false });
    assert!(report.len() < 65_536, "{}", report.len());
    // The lists are too long for a snapshot, so it has only the text around them.
    let around_lists: Vec<&str> = report
        .lines()
        .filter(|line| !line.is_empty() && !line.contains("job-") && !line.starts_with(['-', '|']))
        .collect();
    snapshot!(around_lists.join("\n"));
}

#[test]
#[ignore = "slow"]
fn the_report_on_a_fleet_is_short_and_has_every_incident() {
    let report = markdown(&[&fixture("incidents/fleet-operations/raft.tar.zst")]);
    assert!(report.lines().count() <= 171, "{} lines: {report}", report.lines().count());
    let summary = section(&report, "Summary");
    let causes = section(&report, "Causes");
    let headings: Vec<&str> = causes.lines().filter(|line| line.starts_with("### ")).collect();
    snapshot!(format!("{summary}\n{}", headings.join("\n")));
    for subject in ["autoscaler", "edge", "prod/reco-ranker", "otel", "12 jobs", "upload-hook"] {
        assert!(summary.contains(subject) && causes.contains(subject), "{subject}: {report}");
    }
    assert_eq!(causes.matches("\n### Incident ").count(), 6, "{causes}");
    assert!(causes.contains("\n- **Incident 6: dev/old-demo (open error):**") && !causes.contains("gen-005"));
    assert!(section(&report, "Impact by job").contains("| prod/waf | 0 of 6 | 39 s |"), "{report}");
    let timeline = rows(section(&report, "Timeline"));
    let count = |sender: &str, verb: &str| {
        timeline.iter().filter(|row| row[3].starts_with(sender) && row[3].contains(verb)).count()
    };
    assert_eq!([count("gitlab-ci", " registered"), count("autoscaler", " scaled")], [1, 1], "{timeline:#?}");
    // The log does not link this update to the jobs in pool edge, but a reader can.
    assert_eq!(count("secops", "edr-agent updated"), 1, "{timeline:#?}");
}

#[test]
#[ignore = "slow"]
fn neither_format_has_a_local_path_or_a_second_zone() {
    let log = fixture("vault-night/server.tar.gz");
    for format in ["markdown", "html"] {
        let report = run_to(0, &["report", "--format", format, "-o", "-", "--tz", "Asia/Tokyo", &log]).stdout;
        assert!(report.contains("raftscope why 7341b326 PATH") && report.contains("next attempt is at 20:26:06"));
        for unwanted in ["vault-night", "server.tar.gz", " UTC", " 11:2"] {
            assert!(!report.contains(unwanted), "{format}: {:?}", report.split(unwanted).nth(1).unwrap().get(..80));
        }
    }
    let report = markdown(&[
        "--backup",
        &fixture("incidents/long-night/backup.snap"),
        &fixture("incidents/long-night/server.tar.gz"),
    ]);
    assert!(report.contains(" PATH`") && !report.contains("backup.snap"), "{report}");
}

#[test]
fn only_an_earlier_report_is_overwritten() {
    let dir = tempfile::tempdir().unwrap();
    let log = fixture("oracles/healthy");
    let file = dir.path().join("report.md").display().to_string();
    for _ in 0..2 {
        assert_eq!(markdown(&["-o", &file, &log]), "");
    }
    assert_eq!(fs::read_to_string(&file).unwrap(), markdown(&[&log]));
    fs::write(&file, "# Our post-mortem\n").unwrap();
    snapshot!(refusals(&[
        &format!("report --format markdown -o {file} oracles/healthy"),
        "report --format html oracles/healthy",
        "report oracles/healthy"
    ]));
}
