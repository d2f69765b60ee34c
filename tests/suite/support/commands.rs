//! Shorthands for the tests of the command line: running a command on a fixture, and checking what it printed.

use std::path::Path;

use serde_json::Value;

use crate::support::cases;
pub use crate::support::run::Output;
use crate::support::run::{raftscope, raftscope_in, split};
pub use crate::support::schemas::{check_sarif, check_schema};

/// A path below `fixtures/`.
pub fn fixture(name: &str) -> String {
    cases::fixture(name).to_str().unwrap().to_owned()
}

/// Runs raftscope with these arguments.
#[track_caller]
pub fn run(args: &[&str]) -> Output {
    raftscope(args)
}

/// As [`run`], with exit code `code`.
pub fn run_to(code: i32, args: &[&str]) -> Output {
    let ran = run(args);
    assert_eq!(ran.code, code, "{args:?}\n{}\n{}", ran.stdout, ran.stderr);
    ran
}

/// Runs a command line in `fixtures/`, and expects exit code `code`. The line is split as a shell would split it.
#[track_caller]
pub fn run_line(code: i32, line: &str) -> Output {
    raftscope_in(&cases::fixtures(), split(line)).expect_code(code)
}

/// Exit code 2, nothing on stdout, and on stderr, after notes if any, one line that holds `words`.
pub fn refused(args: &[&str], words: &[&str]) {
    let output = run(args).expect_refusal();
    let error = output.stderr.lines().last().unwrap();
    for word in words {
        assert!(error.contains(word), "{args:?}: {word:?} is not in {:?}", output.stderr);
    }
}

/// Every secret that was put into the case `secrets`.
pub fn planted_secrets() -> Vec<String> {
    fn collect(value: &Value, texts: &mut Vec<String>) {
        match value {
            Value::String(text) => texts.push(text.clone()),
            Value::Array(values) => {
                for value in values {
                    collect(value, texts);
                }
            }
            Value::Object(map) => {
                for value in map.values() {
                    collect(value, texts);
                }
            }
            _ => {}
        }
    }
    let case: Value = serde_json::from_slice(&std::fs::read(fixture("oracles/secrets/case.json")).unwrap()).unwrap();
    let mut planted = Vec::new();
    collect(&case["expected"]["secrets"], &mut planted);
    assert!(!planted.is_empty(), "{case}");
    planted
}

/// Copies a folder with all that is in it.
pub fn copy_tree(from: &Path, to: &Path) {
    std::fs::create_dir_all(to).unwrap();
    for entry in std::fs::read_dir(from).unwrap() {
        let entry = entry.unwrap();
        let target = to.join(entry.file_name());
        if entry.file_type().unwrap().is_dir() {
            copy_tree(&entry.path(), &target);
        } else {
            _ = std::fs::copy(entry.path(), target).unwrap();
        }
    }
}
