//! Runs a command line, and reads values from its answer.

use std::path::{Path, PathBuf};

use serde_json::Value;

use crate::support::run::{Output, run_build};

pub fn program() -> PathBuf {
    std::env::var_os("RAFTSCOPE_PROGRAM").map_or(env!("CARGO_BIN_EXE_raftscope").into(), PathBuf::from)
}

/// Runs a line that is quoted as for a shell, so that a reader can paste it from a violation.
pub fn run_line(line: &str, path: &str) -> Output {
    let line = format!("{line} {}", quoted(path));
    let output = run_build(&program(), shlex::split(&line).unwrap());
    Output { line: format!("raftscope {line}"), ..output }
}

/// Returns what a command prints for the evidence. Fails if the program refuses it.
pub fn stdout_of(arguments: &[&str], path: &Path) -> String {
    let output = run_build(&program(), arguments.iter().copied().chain(path.to_str()));
    assert!(matches!(output.code, 0 | 1 | 3), "{}: {}", output.line, output.stderr);
    output.stdout
}

pub fn quoted(word: &str) -> String {
    shlex::try_quote(word).unwrap().into_owned()
}

/// The rows of an answer in NDJSON.
pub struct Rows {
    pub line: String,
    pub values: Vec<Value>,
    /// The last message of a command that gave no answer.
    pub refusal: Option<String>,
}

impl Rows {
    pub fn of(line: &str, path: &str) -> Self {
        let output = run_line(&format!("{line} --format ndjson"), path);
        let refusal = (output.code == 2).then(|| output.stderr.lines().last().unwrap_or_default().to_owned());
        Rows { values: output.ndjson(), line: output.line, refusal }
    }
}

/// Returns the JSON document of an answer, or null if it has none.
pub fn document(output: &Output) -> Value {
    output.stdout.parse().unwrap_or_default()
}

pub fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

pub fn items(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}

/// Writes a value as CSV and filters do.
pub fn plain(value: &Value) -> String {
    match value {
        Value::Null => String::new(),
        Value::String(text) => text.clone(),
        other => other.to_string(),
    }
}

/// Returns the entry of a row. `logs` spells the key as Nomad does.
pub fn index(row: &Value) -> u64 {
    row["index"].as_u64().or(row["Index"].as_u64()).unwrap_or_default()
}

/// Returns `NAMESPACE/ID`, which is how the laws name a job.
pub fn job_name(namespace: &Value, id: &Value) -> String {
    format!("{}/{}", text(namespace), text(id))
}

/// Returns the operand JOB for such a name. The form `ID@NAMESPACE` cannot be mistaken for the ID of a child.
pub fn job_operand(name: &str) -> String {
    let (namespace, id) = name.split_once('/').unwrap();
    if id.starts_with('-') {
        // This ID would be taken for an option.
        return quoted(name);
    }
    quoted(&format!("{id}@{namespace}"))
}
