//! Shorthands for the tests of the command line: running a command on a fixture, and checking what it printed.

use std::path::Path;

use serde_json::Value;

use crate::support::cases;
pub use crate::support::run::Output;
use crate::support::run::raftscope;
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

/// Exit code 2, nothing on stdout, and on stderr, after notes if any, one line that holds `words`.
pub fn refused(args: &[&str], words: &[&str]) {
    let ran = run_to(2, args);
    assert_eq!(ran.stdout, "", "{args:?}");
    let mut told = ran.stderr.lines().skip_while(|line| line.starts_with("note: "));
    let error = told.next().unwrap_or_default();
    assert!(error.starts_with("error: ") && told.next().is_none(), "{args:?}: {:?}", ran.stderr);
    for word in words {
        assert!(error.contains(word), "{args:?}: {word:?} is not in {:?}", ran.stderr);
    }
}

/// Every secret that was put into the case `secrets`.
pub fn planted_secrets() -> Vec<String> {
    fn collect(value: &Value, texts: &mut Vec<String>) {
        match value {
            Value::String(text) => texts.push(text.clone()),
            Value::Array(values) => values.iter().for_each(|value| collect(value, texts)),
            Value::Object(map) => map.values().for_each(|value| collect(value, texts)),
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
        match entry.file_type().unwrap().is_dir() {
            true => copy_tree(&entry.path(), &target),
            false => _ = std::fs::copy(entry.path(), target).unwrap(),
        }
    }
}
