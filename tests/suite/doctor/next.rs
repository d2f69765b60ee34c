//! `Next:` leads to output that shows the act that `doctor` names.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};

use serde_json::Value;

use crate::support::cases::fixtures;
use crate::support::commands::{fixture, run, run_to};
use crate::support::full;

/// Without `RAFTSCOPE_FULL`, so many commands of each recording are run.
const SAMPLE: usize = 3;

/// Returns every archive and backup below a folder.
fn recordings(folder: &Path) -> Vec<PathBuf> {
    let below = |path: PathBuf| {
        let name = path.file_name().unwrap().to_str().unwrap();
        match path.is_dir() {
            true => recordings(&path),
            false => Vec::from_iter((name.contains(".tar.") || name.ends_with(".snap")).then_some(path)),
        }
    };
    fs::read_dir(folder).unwrap().flat_map(|entry| below(entry.unwrap().path())).collect()
}

/// Returns each suggested command with the entries that its output must show. `text` lists the same incidents.
fn expectations<'r>(report: &'r Value, text: &'r str) -> BTreeMap<&'r str, BTreeSet<u64>> {
    let mut entries = BTreeMap::<_, BTreeSet<_>>::new();
    for problem in report["problems"].as_array().unwrap() {
        entries.entry(problem["next"].as_str().unwrap()).or_default().extend(problem["cause"]["index"].as_u64());
    }
    let open = report["incidents"].as_array().unwrap().iter().filter(|incident| incident["open"] == true);
    for (incident, paragraph) in open.zip(text.split("\n\n")) {
        let Some(cause) = incident["cause"]["index"].as_u64() else { continue };
        let next = paragraph.lines().find_map(|line| line.strip_prefix("  Next: "));
        entries.entry(next.unwrap_or_else(|| panic!("no command in {paragraph}"))).or_default().insert(cause);
    }
    entries.retain(|_, entries| !entries.is_empty());
    entries
}

/// Returns the numbers that stand alone, which leaves out those in times and names, and the index of a row of `state`.
fn entries_in(output: &str) -> BTreeSet<u64> {
    let words =
        output.split([' ', ',', '\n']).map(|word| word.trim_start_matches("\"ModifyIndex\":").trim_end_matches('.'));
    words.filter_map(|word| word.parse().ok()).collect()
}

fn output_of(command: &str) -> String {
    let words = shlex::split(command).unwrap();
    assert_eq!(words[0], "raftscope", "{command}");
    run(&Vec::from_iter(words[1..].iter().map(String::as_str))).stdout
}

#[test]
fn the_next_command_shows_the_entry_of_every_cause() {
    let (mut checked, mut misses) = (0, Vec::new());
    for recording in recordings(&fixtures()) {
        let ran = run(&["doctor", "--all", "--format", "json", recording.to_str().unwrap()]);
        // Some archives hold several servers, or are damaged on purpose.
        let Ok(report) = serde_json::from_str::<Value>(&ran.stdout) else { continue };
        let text = run(&["doctor", recording.to_str().unwrap()]).stdout;
        let all = expectations(&report, &text);
        let step = if full() { 1 } else { all.len().div_ceil(SAMPLE).max(1) };
        for (command, entries) in all.into_iter().step_by(step) {
            let output = output_of(command);
            let numbers = entries_in(&output);
            misses.extend(entries.difference(&numbers).map(|entry| format!("{command} does not show {entry}")));
            checked += entries.len();
        }
    }
    assert!(misses.is_empty(), "{}", misses.join("\n"));
    assert!(checked > 100, "only {checked} causes were checked");
}

#[test]
fn the_next_command_of_a_broken_variable_shows_its_writer() {
    let text = run_to(1, &["doctor", "payments", &fixture(super::NIGHT_1)]).stdout;
    let history = output_of(text.lines().find_map(|line| line.strip_prefix("  Next: ")).unwrap());
    let write = history.lines().find(|line| line.contains(" 206 ")).unwrap();
    assert!(write.contains("nomad/jobs/payments") && write.ends_with("contractor"), "{history}");
}
