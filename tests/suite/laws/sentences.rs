//! A filter or a limit makes no sentence false, and neither a limit nor an empty baseline changes a verdict.
//!
//! A test cannot judge every sentence. This one checks the verdicts, the words "created" and "deleted" in `diff`, and the
//! sentences that deny something.

use serde_json::{Value, json};

use super::support::answer::{document, index, job_operand, quoted, run_line};
use super::support::listing::Listing;
use super::support::recording::{first_recording, more_recordings};
use super::support::trial::{Trial, run_trials};
use crate::support::commands::fixture;
use crate::support::run::Output;

law!(check);

const INCOMPLETE: i32 = 3;
const DENIALS: [&str; 5] = ["no", "none", "nothing", "never", "nobody"];
/// With one of these words, a sentence speaks only of the selected rows.
const RESERVATIONS: [&str; 6] = ["filter", "limit", "match", "select", "listed", "such"];

fn check(trial: &mut Trial<'_>) {
    let (from, to) = trial.span();
    let mut lines: Vec<_> = Listing::all(trial).iter().map(|listing| listing.command().to_owned()).collect();
    if from < to {
        lines.push(format!("diff {from} {to} --unsafe-show-secrets"));
        check_diff(trial, from, to);
    }
    // `history` and `why` have no limit.
    for line in trial.some(1, lines.iter().filter(|line| !line.starts_with("history"))) {
        check_limit(trial, line);
    }
    lines.push(format!("why {}", job_operand(&trial.jobs()[0])));
    for line in trial.some(2, lines) {
        let whole = trial.output(&format!("{line} --format table"));
        let part = trial.output(&format!("{line} --format table --filter index=1"));
        check_denials(trial, &part, &whole);
    }
    let baseline = quoted(&trial.file("baseline.json"));
    let known = job_operand(&trial.jobs()[0]);
    trial.rows(&format!("audit --write-baseline {baseline} {known}"));
    let verdicts = [format!("audit --baseline {baseline}"), "audit --fail-on ever".to_owned(), "doctor".to_owned()];
    for line in trial.some(1, verdicts) {
        check_verdict(trial, &line);
    }
}

fn check_limit(trial: &mut Trial<'_>, line: &str) {
    let whole = trial.output(&format!("{line} --format ndjson"));
    let all = whole.ndjson();
    for limit in [0, 2] {
        let part = trial.output(&format!("{line} --format ndjson --limit {limit}"));
        let rows = part.ndjson();
        let lines = [part.line.as_str(), whole.line.as_str()];
        let mut expected = whole.code;
        let stops_reading = rows.len() == limit && ["logs", "timeline"].iter().any(|name| line.starts_with(name));
        if stops_reading && whole.code == INCOMPLETE && part.code != INCOMPLETE {
            // These commands have no verdict. As released, damage after their last row does not make them incomplete.
            expected = rows.last().map_or(0, |last| trial.output(&format!("{line} --until {}", index(last))).code);
        }
        trial.tally.require_equal("the exit code", &json!(part.code), &json!(expected), &lines);
        trial.tally.require_equal("the number of rows", &json!(rows.len()), &json!(all.len().min(limit)), &lines);
        trial.tally.require_within("rows are new", &rows, &all, &lines);
    }
    let whole = trial.output(&format!("{line} --format table"));
    let part = trial.output(&format!("{line} --format table --limit 0"));
    check_denials(trial, &part, &whole);
}

fn check_verdict(trial: &mut Trial<'_>, line: &str) {
    let formats: &[&str] = if line == "doctor" { &["table", "json"] } else { &["table", "json", "junit"] };
    for format in formats {
        let whole = trial.output(&format!("{line} --format {format}"));
        for limit in trial.some(1, [0, 1]) {
            let part = trial.output(&format!("{line} --format {format} --limit {limit}"));
            trial.tally.require_equal(
                "the verdict",
                &verdict(&part, format),
                &verdict(&whole, format),
                &[&part.line, &whole.line],
            );
        }
    }
}

fn verdict(output: &Output, format: &str) -> Value {
    let said = match format {
        "json" => {
            let answer = document(output);
            ["verdict", "complete", "wrong_now", "healed"].map(|key| answer[key].clone()).into_iter().collect::<Value>()
        }
        "junit" => json!({"fails": output.stdout.contains("<failure")}),
        _ => {
            let last_paragraph = output.stdout.trim_end().rsplit("\n\n").next().unwrap().replace('\n', " ");
            json!(last_paragraph.split(". ").next().unwrap().trim_end_matches('.'))
        }
    };
    json!([output.code, said])
}

/// A denial that only the narrowed answer has must say that rows are hidden.
fn check_denials(trial: &mut Trial<'_>, part: &Output, whole: &Output) {
    let known = format!("{}{}", whole.stdout, whole.stderr);
    // A line with two spaces in a row belongs to a table or to the details of a row.
    for line in part.stdout.lines().chain(part.stderr.lines()).filter(|line| !line.contains("  ")) {
        let is_reserved = RESERVATIONS.iter().any(|word| line.contains(word));
        let denies = line.split(". ").any(|sentence| is_denial(sentence) && !known.contains(sentence));
        let complaint = format!("this denies what is only hidden: {line}");
        let holds = is_reserved || !denies || is_warning_about_evidence(trial, line);
        trial.tally.require(holds, &complaint, &[&part.line, &whole.line]);
    }
}

/// Returns true if an audit without any filter gives this warning too. `doctor` prints such a warning only if it does
/// not list the problem that says the same.
fn is_warning_about_evidence(trial: &Trial<'_>, line: &str) -> bool {
    line.starts_with("warning: ") && trial.output("audit").stderr.lines().any(|warning| warning == line)
}

fn is_denial(sentence: &str) -> bool {
    sentence.to_lowercase().split([' ', ',', '.']).any(|word| DENIALS.contains(&word))
}

fn check_diff(trial: &mut Trial<'_>, from: u64, to: u64) {
    let line = format!("diff {from} {to} --tables Jobs,JobSummaries,Allocs --format table");
    let whole = trial.output(&line);
    let conditions =
        ["status=running".to_owned(), "status=dead".to_owned(), format!("index={to}"), format!("index={from}")];
    for condition in trial.some(2, conditions) {
        let part = trial.output(&format!("{line} --filter {condition}"));
        let claims = created_and_deleted(&part);
        trial.tally.require_within(
            "changes are invented",
            &claims,
            &created_and_deleted(&whole),
            &[&part.line, &whole.line],
        );
    }
}

fn created_and_deleted(table: &Output) -> Vec<Value> {
    let rows = table.stdout.lines().filter_map(|line| line.split_once("  "));
    let changes = rows.map(|(row, rest)| (row, rest.split_whitespace().next()));
    changes.filter(|(_, change)| matches!(change, Some("created" | "deleted"))).map(|pair| json!(pair)).collect()
}

/// Returns the lines with which an empty baseline or a limit gives another exit code than `audit` has without them.
fn changed_exit_codes(audit: &str, evidence: &str) -> Vec<String> {
    let baseline = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&baseline, r#"{"schema_version": 1, "findings": []}"#).unwrap();
    let expected = run_line(audit, evidence).code;
    let with_baseline = format!("--baseline {}", quoted(baseline.path().to_str().unwrap()));
    let runs =
        [&with_baseline, "--limit 0", "--limit 1"].map(|option| run_line(&format!("{audit} {option}"), evidence));
    runs.into_iter().filter(|ran| ran.code != expected).map(|ran| ran.line).collect()
}

fn check_exit_code(trial: &mut Trial<'_>) {
    let job = job_operand(&trial.jobs()[0]);
    let (_, until) = trial.span();
    let audits = ["audit".to_owned(), "audit --fail-on ever".to_owned(), format!("audit --until {until} {job}")];
    for audit in trial.some(1, audits) {
        for evidence in [trial.recording.path.clone(), trial.ledger()] {
            let changed = changed_exit_codes(&audit, &evidence).join("\n    ");
            trial.tally.require(changed.is_empty(), "the exit code has changed", &[&changed]);
        }
    }
}

#[test]
fn an_empty_baseline_and_a_limit_keep_the_exit_code() {
    run_trials(vec![first_recording()], check_exit_code);
}

#[test]
#[ignore = "slow"]
fn an_empty_baseline_and_a_limit_keep_the_exit_code_on_more_recordings() {
    run_trials(more_recordings(), check_exit_code);
}

#[test]
fn an_empty_baseline_and_a_limit_keep_the_exit_code_of_partial_evidence() {
    let bundle = fixture("servers/prints-and-bundles/dispatching/1.7.7-2.tgz");
    let typed = fixture("hand-written/log.ndjson");
    for (audit, evidence) in [("audit", &bundle), ("audit", &typed), ("audit --ignore-gaps --until 25", &typed)] {
        assert_eq!(changed_exit_codes(audit, evidence), Vec::<String>::new());
    }
}
