//! `--live` against the recorded answers of a real cluster. `tests/live/reading.rs` uses real servers.

mod answers;
mod checks;
mod connections;
mod consul;
mod counts;
mod dependencies;
mod faults;
mod guesses;
mod named;
mod output;
pub mod past;
mod reach;
pub mod server;
mod storage;
mod waiting;

use serde_json::Value;

use crate::support::commands::check_schema;
use crate::support::run::Output;

fn diagnosis(output: &Output) -> Value {
    let report = output.json();
    check_schema("doctor", &report);
    report
}

fn problem<'r>(report: &'r Value, job: &str) -> &'r Value {
    let found = report["problems"].as_array().unwrap().iter().find(|problem| problem["object"] == job);
    found.unwrap_or(&Value::Null)
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}
