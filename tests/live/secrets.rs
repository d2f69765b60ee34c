//! A secret in every place where the API accepts one reaches the log, and no output shows it.

#[path = "../suite/support/declared.rs"]
#[allow(dead_code, reason = "only the formats of each command matter here")]
mod declared;
mod plant;
#[path = "../suite/support/readable.rs"]
mod readable;

use std::collections::{BTreeMap, BTreeSet};
use std::process::{Command, Stdio};

use raftscope::fsm::table::TableName;
use rayon::prelude::*;
use serde_json::Value;

use crate::agent::{Agent, stdout_of, text};
use crate::at::nomad_folder;
use plant::{ENCRYPTED, PLANTED, Planter};
use readable::{readable, readable_files};

/// Fields in which the cluster puts secrets of its own, and whether Nomad 1.7 has them.
const MADE_BY_CLUSTER: [(&str, bool); 4] =
    [("SecretID", true), ("SignedIdentities", true), ("KeyEncryptionKey", false), ("Ciphertext", false)];

/// What `at` is asked. A word in capitals stands for each such object in turn.
const API_PATHS: &str = "jobs?meta=true job/JOB job/JOB/versions?diffs=true job/JOB/allocations job/JOB/evaluations \
                         job/stored/submission?version=0 allocations allocation/ALLOC nodes node/NODE \
                         node/NODE/allocations evaluations deployments services service/script namespaces \
                         namespace/shop vars acl/policies acl/policy/readers";

/// What `doctor` must still say about the tasks whose errors quote secrets.
const DIAGNOSES: [&str; 4] = ["/run\" could not be found", "exec format error", "invalid syntax", "connection refused"];

/// Everything that a command prints and writes. `OUT` is an empty folder.
fn output_of(line: &[String]) -> String {
    let folder = tempfile::tempdir().unwrap();
    let mut command = Command::new(env!("CARGO_BIN_EXE_raftscope"));
    command.args(line.iter().map(|word| word.replace("OUT/", &format!("{}/", folder.path().display()))));
    let output = command.stdin(Stdio::null()).output().unwrap();
    let files = readable_files(folder.path());
    let stderr = readable(&output.stderr);
    assert!(matches!(output.status.code(), Some(0 | 1)), "{line:?}: {}\n{stderr}", output.status);
    assert!(!output.stdout.is_empty() || !files.is_empty(), "{line:?} gives nothing to search\n{stderr}");
    files.into_iter().fold(readable(&output.stdout) + &stderr, |all, (_, text)| all + &text)
}

fn words(line: &str) -> Vec<String> {
    line.split(' ').map(str::to_owned).collect()
}

/// Every text below a field with this name.
fn texts_below(value: &Value, field: &str, is_below: bool, found: &mut Vec<String>) {
    match value {
        Value::String(text) if is_below && !text.is_empty() => found.push(text.clone()),
        Value::Array(items) => {
            for item in items {
                texts_below(item, field, is_below, found);
            }
        }
        Value::Object(fields) => {
            for (key, value) in fields {
                texts_below(value, field, is_below || key == field, found);
            }
        }
        _ => {}
    }
}

fn tables_with_rows(log: &str) -> Vec<String> {
    let all = TableName::ALL.iter().map(|table| table.name()).collect::<Vec<_>>().join(",");
    let state =
        stdout_of(Command::new(env!("CARGO_BIN_EXE_raftscope")).args(["state", "--json", "--tables", &all, log]));
    let state: BTreeMap<String, Vec<Value>> = serde_json::from_slice(&state).unwrap();
    state.into_iter().filter(|(_, rows)| !rows.is_empty()).map(|(table, _)| table).collect()
}

/// Writes a copy of the log in which the letter after each [`PLANTED`] is another one.
fn with_other_secrets(agent: &Agent, log: &str) -> String {
    let mut bolt = std::fs::read(format!("{log}/raft.db")).unwrap();
    for at in memchr::memmem::find_iter(&bolt, PLANTED).collect::<Vec<_>>() {
        bolt[at + PLANTED.len()] = b'x';
    }
    agent.write("altered.db", bolt);
    agent.path("altered.db")
}

struct Evidence {
    log: String,
    /// The log with other secrets, for `compare` to find differences.
    altered: String,
    backup: String,
    ledger: String,
    /// Those that have rows.
    tables: Vec<String>,
    /// The first entry of each type with each set of secrets.
    entries: Vec<u64>,
    last: u64,
}

impl Evidence {
    /// The operands with which a command is tried in a format.
    fn operands(&self, command: &str, format: &str) -> Vec<String> {
        let Evidence { log, altered, backup, ledger, tables, entries, last } = self;
        match command {
            "logs" => vec![log.clone(), format!("--resolve {log}"), format!("--filter type=AllocClientUpdate {log}")],
            "state" if format == "csv" => tables.iter().map(|table| format!("--tables {table} {log}")).collect(),
            "state" => [log, backup].map(|path| format!("--tables {} {path}", tables.join(","))).into(),
            "info" | "doctor" => vec![log.clone(), backup.clone(), ledger.clone()],
            "history" => [log, backup, ledger].map(|path| format!("--all {path}")).into(),
            "audit" => vec![format!("--all --db OUT/ledger {log}")],
            "why" => entries.iter().map(|index| format!("{index} {log}")).collect(),
            "diff" => [1, entries[entries.len() / 2]].map(|from| format!("{from} {last} {log}")).into(),
            "find" => vec![
                format!("[.Jobs,.Allocs]|tostring|debug|test(\"quoted\") {backup}"),
                format!(".Jobs|length>0 {log}"),
            ],
            "timeline" => vec![log.clone()],
            "restarts" => vec![format!("--single {log}")],
            "blame" => vec![format!("stored {log}")],
            "compare" => vec![format!("{log} {altered}")],
            "report" => [log, backup].map(|path| format!("-o OUT/report.html {path}")).into(),
            "export" if format == "parquet" => vec![format!("--cluster c --server s -o OUT/export {log}")],
            "export" => vec![format!("-o OUT/export {log}")],
            // `spec` shows secrets on purpose, `at` has lines of its own, `ui` serves the same API, `watch` and
            // `record` are `audit --follow`, and the others read no evidence.
            "spec" | "at" | "ui" | "watch" | "record" | "rules" | "completions" | "man" => Vec::new(),
            other => panic!("say how `{other}` is run, so that its output is searched too"),
        }
    }

    fn command_lines(&self) -> Vec<Vec<String>> {
        let mut lines = Vec::new();
        for command in declared::commands() {
            let formats = command.options.iter().filter(|option| option.name == "format").flat_map(|o| &o.values);
            let is_plain = formats.clone().next().is_none();
            for format in formats.map(String::as_str).chain(is_plain.then_some("")) {
                let flag = if format.is_empty() { String::new() } else { format!(" --format {format}") };
                let operands = self.operands(&command.name, format).into_iter();
                lines.extend(operands.map(|operands| words(&format!("{}{flag} {operands}", command.name))));
            }
        }
        lines
    }
}

/// One run of `at`, whose shell fetches each path and fails at the first error.
fn api_line(agent: &Agent, evidence: &Evidence) -> Vec<String> {
    let mut paths: Vec<_> = API_PATHS.split_whitespace().map(str::to_owned).collect();
    for (word, list) in [("JOB", "jobs"), ("ALLOC", "allocations"), ("NODE", "nodes")] {
        let ids: Vec<_> = agent.get(list).as_array().unwrap().iter().map(|row| text(row, "ID").to_owned()).collect();
        let each = paths.iter().flat_map(|path| ids.iter().map(|id| path.replace(word, id)));
        paths = each.collect::<BTreeSet<_>>().into_iter().collect();
    }
    let urls: String = paths.iter().map(|path| format!(" 'http://at/v1/{path}'")).collect();
    let script = format!(
        "curl -qsSfg --fail-early --noproxy '*' --unix-socket \"${{NOMAD_ADDR#unix://}}\" {urls} && {}/nomad job history -p stored",
        nomad_folder(&agent.version)
    );
    [words(&format!("at {} {} -- sh -c", evidence.last, evidence.log)), vec![script]].concat()
}

fn no_output_shows_a_planted_secret(version: &str) {
    let agent = Agent::start(version);
    let mut secrets = Planter::plant_all(&agent);
    agent.save_backup("backup.snap");
    let log = agent.copy_raft("copy");

    let mut show = Command::new(env!("CARGO_BIN_EXE_raftscope"));
    let shown = stdout_of(show.args(["logs", "--unsafe-show-secrets", "--json", &log]));
    let entries: Vec<Value> = serde_json::from_slice(&shown).unwrap();
    let shown = readable(&shown);
    let missing: Vec<_> = secrets.iter().filter(|secret| !shown.contains(*secret)).collect();
    assert_eq!(missing, [ENCRYPTED], "these did not reach the log");
    for (field, _) in MADE_BY_CLUSTER.iter().filter(|(_, is_old)| *is_old || version != "1.7.7") {
        let mut found = Vec::new();
        for entry in &entries {
            texts_below(entry, field, false, &mut found);
        }
        assert!(!found.is_empty(), "the log has no {field}");
        secrets.extend(found);
    }

    let index = |entry: &Value| entry["Index"].as_u64().unwrap();
    let mut by_secrets = BTreeMap::new();
    for entry in &entries {
        let json = entry.to_string();
        let held: Vec<_> = secrets.iter().filter(|secret| json.contains(*secret)).collect();
        by_secrets.entry((text(entry, "CommandType"), held)).or_insert(index(entry));
    }
    by_secrets.retain(|(_, held), _| !held.is_empty());
    let evidence = Evidence {
        altered: with_other_secrets(&agent, &log),
        backup: agent.path("backup.snap"),
        ledger: agent.path("ledger.db"),
        entries: by_secrets.into_values().collect::<BTreeSet<_>>().into_iter().collect(),
        tables: tables_with_rows(&log),
        last: index(entries.last().unwrap()),
        log,
    };
    output_of(&words(&format!("audit --db {} {}", evidence.ledger, evidence.log)));

    let mut lines = evidence.command_lines();
    lines.push(api_line(&agent, &evidence));
    let (planted, made): (Vec<_>, Vec<_>) = secrets.iter().partition(|secret| secret.starts_with(PLANTED));
    let leaks_of = |line: &Vec<String>| {
        let output = output_of(line);
        // A part of a planted secret counts too.
        let parts = output.match_indices(PLANTED).map(|(at, _)| output[at..].chars().take(40).collect());
        let whole = made.iter().filter(|secret| output.contains(**secret)).map(|secret| (*secret).clone());
        let leaks: BTreeSet<String> = parts.chain(whole).collect();
        (!leaks.is_empty()).then(|| format!("{:.120}: {leaks:?}", line.join(" ")))
    };
    let leaks: Vec<_> = lines.par_iter().filter_map(leaks_of).collect();
    println!("{} planted and {} generated secrets, {} command lines", planted.len(), made.len(), lines.len());
    assert!(leaks.is_empty(), "{} command lines show secrets:\n{}", leaks.len(), leaks.join("\n"));

    let diagnosis = output_of(&words(&format!("doctor --all {}", evidence.log)));
    for words in &DIAGNOSES {
        assert!(diagnosis.contains(words), "{words} is not in\n{diagnosis}");
    }
}

#[test]
#[ignore = "needs Nomad 1.7.7 and curl"]
fn nomad_1_7_7() {
    no_output_shows_a_planted_secret("1.7.7");
}

#[test]
#[ignore = "needs Nomad 1.11.3, curl and openssl"]
fn nomad_1_11_3() {
    no_output_shows_a_planted_secret("1.11.3");
}
