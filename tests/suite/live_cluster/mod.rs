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

use std::fmt::Display;
use std::sync::LazyLock;

use regex_lite::Regex;
use serde_json::Value;

use crate::support::commands::check_schema;
use crate::support::run::Output;
use crate::support::shown::joined;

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

/// Joins answers or messages for a snapshot. It hides the ports of the played clusters, and leaves out the warnings about
/// requests that the recording lacks.
fn reproducible(parts: impl IntoIterator<Item = impl Display>) -> String {
    static ADDRESS: LazyLock<Regex> = LazyLock::new(|| Regex::new(r"127\.0\.0\.1:\d+").unwrap());
    let text = joined(parts);
    let text = ADDRESS.replace_all(&text, "127.0.0.1:PORT");
    text.split_inclusive('\n').filter(|line| !line.contains("was not recorded")).collect()
}
