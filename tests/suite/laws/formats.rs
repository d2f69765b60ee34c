//! The table, CSV, JSON and NDJSON have the same rows. Each format is compared with NDJSON.

use std::collections::BTreeSet;

use raftscope::render::text::visible;
use serde_json::{Value, json};

use super::support::answer::{Rows, document, index, items, job_operand, plain, text};
use super::support::listing::Listing;
use super::support::trial::Trial;
use crate::support::run::Output;

law!(check);

struct Question {
    line: String,
    /// A JSON pointer to the list of rows in the document.
    list: String,
    check_table: fn(&mut Trial<'_>, &Output, &Rows),
}

fn check(trial: &mut Trial<'_>) {
    let questions = questions(trial);
    for Question { line, list, check_table } in trial.some(4, questions) {
        let mut rows = trial.rows(&line);
        if line.starts_with("state") {
            rows.values = rows.values.iter().map(|row| row["row"].clone()).collect();
        }
        let [json, csv, table] =
            ["json", "csv", "table"].map(|format| trial.output(&format!("{line} --format {format}")));
        trial.tally.require_same(
            "the JSON",
            &rows_in(&document(&json), &list),
            &rows.values,
            &[&json.line, &rows.line],
        );
        check_csv(trial, &csv, &rows);
        check_table(trial, &table, &rows);
        for other in [csv, table] {
            trial.tally.require_equal(
                "the exit code",
                &json!(other.code),
                &json!(json.code),
                &[&other.line, &json.line],
            );
        }
    }
}

/// `audit` lists the findings about counts inside their faults.
fn rows_in(document: &Value, list: &str) -> Vec<Value> {
    let nested = items(&document["faults"]).iter().map(|fault| &fault["findings"]);
    nested.chain(document.pointer(list)).flat_map(items).cloned().collect()
}

fn questions(trial: &mut Trial<'_>) -> Vec<Question> {
    let job = job_operand(&trial.jobs()[0]);
    let mut all = Vec::new();
    for listing in Listing::all(trial) {
        let operand = trial.one(["", job.as_str()]).unwrap();
        let line = format!("{} {operand}", listing.command());
        all.push(match listing {
            Listing::Audit => Question { line, list: "/findings".into(), check_table: check_names },
            Listing::Doctor => Question { line, list: "/problems".into(), check_table: check_names },
            Listing::Restarts => Question { line, list: "/restarts".into(), check_table: check_length },
            Listing::State => {
                let table = trial.one(["Jobs", "JobSummaries", "Allocs", "Evals"]).unwrap();
                let line = format!("state --tables {table} {operand}");
                Question { line, list: format!("/{table}"), check_table: check_length }
            }
            Listing::History => Question { line, list: String::new(), check_table: check_folded_indexes },
            _ => Question { line, list: String::new(), check_table: check_indexes },
        });
    }
    let (from, to) = trial.span();
    if from < to {
        let line = format!("diff {from} {to} --tables Jobs,JobSummaries,Allocs,Evals");
        all.push(Question { line, list: String::new(), check_table: check_changes });
    }
    if !trial.recording.is_snapshot(to) {
        all.push(Question { line: format!("why {to}"), list: "/changes".into(), check_table: check_changes });
    }
    all
}

fn check_csv(trial: &mut Trial<'_>, output: &Output, rows: &Rows) {
    let mut reader = csv::Reader::from_reader(output.stdout.as_bytes());
    let columns = reader.headers().unwrap().clone();
    let found: Vec<_> = reader.records().map(|record| record.unwrap().iter().map(typed).collect::<Value>()).collect();
    let cells = |row: &Value| columns.iter().map(|column| typed(&plain(&row[column]))).collect::<Value>();
    let expected: Vec<_> = rows.values.iter().map(cells).collect();
    trial.tally.require_same("the CSV", &found, &expected, &[&output.line, &rows.line]);
}

/// Parses a cell that holds JSON, which can be escaped in several ways. In any other cell, CSV escapes control
/// characters, and puts an apostrophe before a formula.
fn typed(cell: &str) -> Value {
    cell.parse().unwrap_or_else(|_| visible(cell.trim_start_matches('\'')).into())
}

/// Reads the column Index, which is aligned to the right. It skips the rows of context, which only a table has.
fn indexes_in(table: &Output) -> Vec<Value> {
    let mut end = 0;
    let mut found = Vec::new();
    for line in table.stdout.lines().filter(|line| !line.contains("  (context)")) {
        if end == 0 {
            end = line.find("Index  ").map_or(0, |start| start + "Index".len());
            continue;
        }
        let start: String = line.chars().take(end).collect();
        found.extend(start.rsplit("  ").next().unwrap().trim().parse::<u64>().ok().map(Value::from));
    }
    found
}

/// The table of `history` joins a task's end with its restart, and folds repeats into their first line.
fn check_folded_indexes(trial: &mut Trial<'_>, table: &Output, rows: &Rows) {
    let found = indexes_in(table);
    let all: Vec<_> = rows.values.iter().map(|row| json!(index(row))).collect();
    let mut seen = BTreeSet::new();
    let others = rows.values.iter().filter(|row| !text(&row["kind"]).starts_with("task"));
    let firsts = others.filter(|row| seen.insert([text(&row["kind"]), text(&row["job"])]));
    let needed: Vec<_> = firsts.map(|row| json!(index(row))).collect();
    trial.tally.require_within("the table lacks rows", &needed, &found, &[&table.line, &rows.line]);
    trial.tally.require_within("the table has other rows", &found, &all, &[&table.line, &rows.line]);
}

fn check_indexes(trial: &mut Trial<'_>, table: &Output, rows: &Rows) {
    let found = indexes_in(table);
    let expected: Vec<_> = rows.values.iter().map(|row| json!(index(row))).collect();
    trial.tally.require_same("the column Index", &found, &expected, &[&table.line, &rows.line]);
}

/// Counts the lines that have columns, apart from the headings.
fn check_length(trial: &mut Trial<'_>, table: &Output, rows: &Rows) {
    let found = table.stdout.lines().filter(|line| line.contains("  ")).skip(1).count();
    trial.tally.require_equal(
        "the number of rows",
        &json!(found),
        &json!(rows.values.len()),
        &[&table.line, &rows.line],
    );
}

/// A text groups its findings or problems, but names the object of each.
fn check_names(trial: &mut Trial<'_>, printed: &Output, rows: &Rows) {
    let objects = rows.values.iter().filter(|row| row["namespace"].is_string());
    let names = objects.filter_map(|row| ["parent", "job", "object"].iter().find_map(|key| row[*key].as_str()));
    for name in names.into_iter().collect::<BTreeSet<_>>() {
        trial.tally.require(
            printed.stdout.contains(&*visible(name)),
            &format!("the text omits {name}"),
            &[&printed.line, &rows.line],
        );
    }
}

/// A table of changes has each changed row, unless only its indexes have changed.
fn check_changes(trial: &mut Trial<'_>, table: &Output, rows: &Rows) {
    let body = table.stdout.lines().skip_while(|line| !line.starts_with("Row  ")).skip(1);
    let found = distinct(body.filter_map(|line| Some(line.split_once("  ")?.0.to_owned())));
    let needed = distinct(rows.values.iter().filter(|change| !is_of_index(change)).map(changed_row));
    let allowed = distinct(rows.values.iter().map(changed_row));
    trial.tally.require_within("the table lacks rows", &needed, &found, &[&table.line, &rows.line]);
    trial.tally.require_within("the table has other rows", &found, &allowed, &[&table.line, &rows.line]);
}

fn is_of_index(change: &Value) -> bool {
    change["table"] == "Indexes" || ["path", "field"].iter().any(|key| text(&change[*key]).ends_with("Index"))
}

fn changed_row(change: &Value) -> String {
    format!("{} {}", text(&change["table"]), visible(text(&change["row"]))).trim_end().to_owned()
}

fn distinct(names: impl Iterator<Item = String>) -> Vec<Value> {
    names.into_iter().collect::<BTreeSet<_>>().into_iter().map(Value::from).collect()
}
