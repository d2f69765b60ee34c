//! Chooses and joins the parts of answers that a snapshot shows.

use std::fmt::Display;
use std::path::Path;

use super::cases::fixtures;
use super::commands::run_to;
use super::run::{Output, raftscope_in, split};

/// Joins answers or messages, so that one snapshot has them all. Each begins on a new line.
pub fn joined(parts: impl IntoIterator<Item = impl Display>) -> String {
    let mut text = String::new();
    for part in parts {
        text += &part.to_string();
        if !text.ends_with('\n') {
            text.push('\n');
        }
    }
    text
}

/// Shows the command line and the messages, for a test that is not about standard output.
pub fn messages_of(output: Output) -> String {
    Output { stdout: if output.stdout.is_empty() { String::new() } else { "…".to_owned() }, ..output }.to_string()
}

/// Runs a command line in a folder, and requires an exit code. With relative paths, the text wraps alike everywhere.
#[track_caller]
pub fn answer_in(folder: impl AsRef<Path>, code: i32, line: &str) -> Output {
    raftscope_in(folder.as_ref(), split(line)).expect_code(code)
}

/// Runs a command line in `fixtures/`, and requires an exit code.
#[track_caller]
pub fn answer_in_fixtures(code: i32, line: &str) -> Output {
    answer_in(fixtures(), code, line)
}

/// Runs a command that must exit with 2, print nothing, and give one line of error after any notes.
#[track_caller]
pub fn refusal(arguments: &[&str]) -> Output {
    let output = run_to(2, arguments);
    let messages: Vec<&str> = output.stderr.lines().skip_while(|line| line.starts_with("note: ")).collect();
    let is_one_error = matches!(messages[..], [error] if error.starts_with("error: "));
    assert!(output.stdout.is_empty() && is_one_error, "{output}");
    output
}
