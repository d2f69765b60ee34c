//! Released command lines keep their exit codes, JSON keys, CSV columns and metrics.
//! `fixtures/released/README.md` describes the table.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io::{BufRead, BufReader};
use std::net::TcpListener;
use std::path::Path;
use std::process::Stdio;
use std::sync::Mutex;
use std::thread;

use regex_lite::Regex;
use serde_json::Value;

use crate::support::commands::{Output, fixture, run_to};
use crate::support::run::{interrupt, isolated_command};
use crate::support::scrape::scrape_until;

const REFUSED: i32 = 2;

/// How many names a recorded key has at most.
const DEPTH: usize = 4;

type Keys = BTreeSet<String>;

struct Promise {
    line: String,
    exit: i32,
    newest_exit: i32,
    keys: Keys,
    /// The keys of every release but the first. Only a wrong answer excuses their loss.
    standing: Keys,
    /// Beginnings of the keys that a deviation gives up.
    given_up: Vec<String>,
}

fn read(name: &str) -> String {
    fs::read_to_string(fixture(&format!("released/{name}"))).unwrap()
}

fn rows<const N: usize>(table: &str) -> impl Iterator<Item = [&str; N]> {
    table.lines().skip(1).map(|row| row.split('\t').collect::<Vec<_>>().try_into().expect(row))
}

fn promises() -> Vec<Promise> {
    let key_sets: BTreeMap<String, Keys> = serde_json::from_str(&read("keys.json")).unwrap();
    let mut promises = Vec::new();
    for row in read("commands.tsv").lines().skip(1) {
        let (line, answers) = row.split_once('\t').expect(row);
        let answers: Vec<&str> = answers.split('\t').collect();
        let exits: Vec<i32> = answers.iter().step_by(2).filter_map(|exit| exit.parse().ok()).collect();
        let keys = |releases_to_skip: usize| {
            answers.chunks(2).skip(releases_to_skip).flat_map(|answer| key_sets[answer[1]].clone()).collect()
        };
        promises.push(Promise {
            line: line.into(),
            exit: exits.iter().copied().rfind(|exit| *exit != REFUSED).unwrap_or(REFUSED),
            newest_exit: *exits.last().expect(row),
            keys: keys(0),
            standing: keys(1),
            given_up: Vec::new(),
        });
    }
    for [line, change, reason] in rows(&read("deviations.tsv")) {
        let was_wrong = reason.starts_with("the old answer was wrong: ");
        assert!(was_wrong || reason.starts_with("db9b751 stands: "), "{line}");
        let promise = promises.iter_mut().find(|promise| promise.line == line).expect(line);
        if was_wrong {
            promise.standing.clear();
        }
        match change.split_once(' ') {
            Some(("exit", exit)) if exit != promise.exit.to_string() => {
                promise.exit = exit.parse().unwrap();
                assert!(was_wrong || promise.exit == promise.newest_exit, "{line}: no release exits with {exit}");
            }
            Some(("lacks", keys)) => promise.given_up.extend(keys.split(' ').map(String::from)),
            _ => panic!("{line}: `{change}` is not a deviation"),
        }
    }
    promises
}

/// Runs a command from the project's root, with `scratch` as `$OUT`. One that waits for new entries gets Ctrl-C.
/// If it serves metrics on `$PORT`, a scrape takes the place of its output.
pub fn run_released_line(line: &str, scratch: &Path) -> Output {
    let address = line.contains("$PORT").then(|| TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap());
    let port = address.map(|address| address.port().to_string()).unwrap_or_default();
    let words = shlex::split(&line.replace("$PORT", &port)).unwrap();
    let stdout = scratch.join("stdout");
    let mut child = isolated_command(env!("CARGO_BIN_EXE_raftscope"))
        .args(words[1..].iter().map(|word| word.replace("$OUT", scratch.to_str().unwrap())))
        .current_dir(env!("CARGO_MANIFEST_DIR"))
        .env("NO_COLOR", "1")
        .stdout(File::create(&stdout).unwrap())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    let mut stderr = String::new();
    let mut metrics = None;
    for note in BufReader::new(child.stderr.take().unwrap()).lines().map(Result::unwrap) {
        if note.contains("waiting for new entries") {
            metrics = address.map(|address| scrape_until(address, |text| text.contains("raftscope_last_index")));
            interrupt(&child);
        }
        stderr += &(note + "\n");
    }
    let code = child.wait().unwrap().code().unwrap_or(-1);
    assert!(!stderr.contains("panicked at"), "{line}\n{stderr}");
    let stdout = metrics.unwrap_or_else(|| fs::read_to_string(stdout).unwrap());
    Output { line: line.into(), code, stdout, stderr }
}

fn add_keys(value: &Value, prefix: &str, depth: usize, keys: &mut Keys) {
    match value {
        Value::Array(items) => {
            for item in items {
                add_keys(item, &format!("{prefix}[]"), depth, keys);
            }
        }
        Value::Object(fields) if depth > 0 => {
            for (name, item) in fields {
                let key = format!("{prefix}.{name}");
                add_keys(item, &key, depth - 1, keys);
                keys.insert(key);
            }
        }
        _ => {}
    }
}

fn has_metrics(line: &str) -> bool {
    line.contains("--format prometheus") || line.contains("$PORT")
}

/// The name and type of each metric, and each of its labels.
fn metric_keys(text: &str) -> Keys {
    let label = Regex::new(r#"(\w+)="(?:[^"\\]|\\.)*""#).unwrap();
    let mut keys = Keys::new();
    for line in text.lines() {
        if let Some(name_and_type) = line.strip_prefix("# TYPE ") {
            keys.insert(format!("metric:{}", name_and_type.replace(' ', ":")));
        } else if let Some((name, labels)) = line.split_once('{') {
            keys.extend(label.captures_iter(labels).map(|found| format!("label:{name}:{}", &found[1])));
        }
    }
    keys
}

fn keys_of(output: &Output) -> Keys {
    if has_metrics(&output.line) {
        return metric_keys(&output.stdout);
    }
    if output.line.contains("--format csv") {
        let header = output.stdout.lines().next().unwrap_or_default();
        return header.split(',').enumerate().map(|(n, name)| format!("csv:{n}:{name}")).collect();
    }
    let mut keys = Keys::new();
    for value in serde_json::Deserializer::from_str(&output.stdout).into_iter().map_while(Result::ok) {
        add_keys(&value, "", DEPTH, &mut keys);
    }
    keys
}

impl Promise {
    fn breach(&self) -> Option<String> {
        let scratch = tempfile::tempdir().unwrap();
        for name in ["a.ndjson", "base.json"] {
            fs::write(scratch.path().join(name), read(name)).unwrap();
        }
        let outputs: Vec<Output> = self.line.split(" ; ").map(|line| run_released_line(line, scratch.path())).collect();
        let line = &self.line;
        let output = outputs.last().unwrap();
        if output.code != self.exit {
            let message = output.stderr.lines().last().unwrap_or_default();
            return Some(format!("{line}\texit {}\tnot {}; {message}", output.code, self.exit));
        }
        let mut gone: Vec<_> = self.keys.difference(&keys_of(output)).cloned().collect();
        if let Some(stale) = self.given_up.iter().find(|start| !gone.iter().any(|key| key.starts_with(*start))) {
            return Some(format!("{line}\thas {stale}; remove the deviation"));
        }
        gone.retain(|key| self.standing.contains(key) || !self.given_up.iter().any(|start| key.starts_with(start)));
        (!gone.is_empty()).then(|| format!("{line}\tlacks {}", gone.join(" ")))
    }
}

#[test]
#[ignore = "runs in CI"]
fn released_command_lines_keep_their_exit_codes_and_keys() {
    let promises = promises();
    assert!(promises.len() >= 750);
    let waiting = Mutex::new(promises.iter());
    let next = || waiting.lock().unwrap().next();
    let work = || std::iter::from_fn(next).filter_map(Promise::breach).collect::<Vec<_>>();
    let mut breaches: Vec<String> = thread::scope(|scope| {
        let workers = [(); 4].map(|()| scope.spawn(work));
        workers.into_iter().flat_map(|worker| worker.join().unwrap()).collect()
    });
    breaches.sort();
    assert!(breaches.is_empty(), "{} command lines changed:\n{}", breaches.len(), breaches.join("\n"));
}

#[test]
fn every_released_option_and_value_is_still_offered() {
    let table = read("options.tsv");
    let mut helps = BTreeMap::new();
    for [command, option, value] in rows(&table) {
        let help = helps.entry(command).or_insert_with(|| run_to(0, &["help", command]).stdout);
        let is_heading = |line: &str| line.starts_with("  -") || line.starts_with("      --");
        let has_word = |line: &str, word| line.split([' ', ',', ':', ']']).any(|other| other == word);
        let mut lines = help.lines().skip_while(|line| !(is_heading(line) && has_word(line, option)));
        assert!(lines.next().is_some(), "{command} has lost {option}");
        let mut description = lines.take_while(|line| !is_heading(line));
        assert!(value == "-" || description.any(|line| has_word(line, value)), "{command} {option} has lost {value}");
    }
    assert!(helps.len() > 20);
}
