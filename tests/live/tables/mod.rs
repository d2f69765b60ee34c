//! Every table of the replay against the server's own snapshots, after seeded acts on every kind of object.

mod jobs;
mod nodes;
mod objects;

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::process::Command;
use std::time::Duration;

use raftscope::fsm::table::TableName;
use raftscope::types::Version;
use serde_json::Value;

use crate::agent::{Agent, stdout_of, text};
use crate::dice::{Dice, seed};
use crate::table_judge::{differences, saved_tables};
use nodes::Client;

const ROUNDS_PER_CLIENT: usize = 5;
const ACTS_PER_ROUND: usize = 55;

/// The log stays whole, and a frozen client counts as down within seconds.
const SETTINGS: &str = r#"server {
  raft_snapshot_threshold = 100000
  raft_trailing_logs      = 100000
  min_heartbeat_ttl       = "1s"
  heartbeat_grace         = "2s"
}
acl {
  token_min_expiration_ttl = "1s"
}"#;

/// Sends requests, whether or not they make sense: what the server refuses is part of the test.
struct Operator<'a> {
    agent: &'a Agent,
    version: Version,
    dice: Dice,
    /// For each kind of act that has not succeeded yet, the last error.
    failures: BTreeMap<&'static str, String>,
    successes: BTreeSet<&'static str>,
    backups: Vec<String>,
}

impl Operator<'_> {
    fn send(&mut self, act: &'static str, method: &str, path: &str, body: Value) -> Value {
        match self.agent.send(method, path, &body) {
            Ok(answer) => {
                self.successes.insert(act);
                self.failures.remove(act);
                answer
            }
            Err(error) => {
                if !self.successes.contains(act) {
                    self.failures.insert(act, error);
                }
                Value::Null
            }
        }
    }

    fn act(&mut self) {
        match self.dice.below(10) {
            0..=3 => self.job_act(),
            4..=8 => self.object_act(),
            _ => self.node_act(),
        }
        // Leaves the clients and the scheduler time to react.
        std::thread::sleep(Duration::from_millis(40));
    }

    fn save_backup(&mut self) {
        let backup = self.agent.save_backup(&format!("{}.snap", self.backups.len()));
        self.backups.push(backup);
    }

    fn pick<T: Copy>(&mut self, choices: &[T]) -> T {
        choices[self.dice.below(choices.len())]
    }

    fn one_in(&mut self, n: usize) -> bool {
        self.dice.below(n) == 0
    }

    /// Any row of a listing that `fits`; null without one.
    fn any(&mut self, listing: &str, fits: impl Fn(&Value) -> bool) -> Value {
        let rows = self.agent.get(listing);
        let rows: Vec<&Value> = rows.as_array().into_iter().flatten().filter(|row| fits(row)).collect();
        if rows.is_empty() { Value::Null } else { self.pick(&rows).clone() }
    }

    fn namespace(&mut self) -> &'static str {
        self.pick(&["default", "default", "shop"])
    }

    fn has_host_volumes(&self) -> bool {
        self.version >= Version::new(1, 10, 0)
    }
}

/// Its standard output. Snapshots that disagree with the replay would be named on standard error.
#[track_caller]
fn raftscope(arguments: &[&str]) -> Value {
    let output = Command::new(env!("CARGO_BIN_EXE_raftscope")).args(arguments).arg("--json").output().unwrap();
    let stderr = String::from_utf8_lossy(&output.stderr);
    assert!(matches!(output.status.code(), Some(0 | 1)) && !stderr.contains("disagrees"), "{arguments:?}\n{stderr}");
    serde_json::from_slice(&output.stdout).unwrap()
}

/// Replays `log` from its first entry up to each backup, and compares. Returns the tables that had rows.
fn judge(agent: &Agent, log: &str, backups: &[String]) -> BTreeSet<TableName> {
    let version: Version = agent.version.parse().unwrap();
    let tables = saved_tables(version);
    let names = tables.iter().map(|table| table.name()).collect::<Vec<_>>().join(",");
    let state = |more: &[&str]| raftscope(&[&["state", "--unsafe-show-secrets", "--tables", &names], more].concat());
    let (mut found, mut filled) = (BTreeSet::new(), BTreeSet::new());
    for backup in backups {
        let printed = stdout_of(&mut agent.nomad("", &format!("operator snapshot state {backup}")));
        let printed: Value = serde_json::from_slice(&printed).unwrap();
        let replayed = state(&["--until", &printed["SnapshotMeta"][0]["Index"].to_string(), log]);
        // Nomad prints only some tables. The others come from the records of the same backup.
        let (shown, others): (Vec<_>, Vec<_>) = tables.iter().partition(|table| printed.get(table.name()).is_some());
        assert!(shown.len() >= 15, "{shown:?}");
        found.extend(differences(&replayed, &printed, &shown, version));
        found.extend(differences(&replayed, &state(&[backup]), &others, version));
        filled.extend(tables.iter().filter(|table| replayed[table.name()][0].is_object()));
    }
    assert!(found.is_empty(), "{}", Vec::from_iter(found).join("\n"));
    filled
}

fn every_table_agrees(version: &str, usual_seed: u64) {
    let agent = Agent::start_with(version, SETTINGS);
    let (dice, (failures, successes, backups)) = (Dice(seed(usual_seed)), Default::default());
    let mut operator =
        Operator { agent: &agent, version: version.parse().unwrap(), dice, failures, successes, backups };
    let clients = [0, 1].map(|number| Client::start(number, &mut operator));
    operator.one_of_everything();
    for client in &clients {
        for round in 0..ROUNDS_PER_CLIENT {
            client.disturb(round, &mut operator);
            (0..ACTS_PER_ROUND).for_each(|_| operator.act());
            operator.save_backup();
        }
    }
    println!("never accepted: {:#?}", operator.failures);
    drop(clients);

    let log = agent.copy_raft("log");
    fs::rename(format!("{log}/snapshots"), agent.path("snapshots")).unwrap();
    let entries = raftscope(&["logs", &log]);
    let entries = entries.as_array().unwrap();
    assert!(entries.iter().any(|entry| ["down", "disconnected"].contains(&text(&entry["Body"], "Status"))));
    assert!(entries.iter().any(|entry| {
        ["NodeDeregisterRequestType", "NodeBatchDeregisterRequestType"].contains(&text(entry, "CommandType"))
    }));
    let filled = judge(&agent, &log, &operator.backups);
    // Only clients with Vault or Consul make accessors, and Nomad 1.7 has no host volumes.
    let may_be_empty = |table: &TableName| match table {
        TableName::SiTokenAccessors | TableName::VaultAccessors => true,
        TableName::HostVolumes => !operator.has_host_volumes(),
        _ => false,
    };
    let mut empty = saved_tables(operator.version);
    empty.retain(|table| !filled.contains(table) && !may_be_empty(table));
    assert_eq!(empty, []);

    // As a user has it: with the server's last two snapshots.
    fs::rename(agent.path("snapshots"), format!("{log}/snapshots")).unwrap();
    let findings = raftscope(&["audit", "--all", &log]);
    let mut kinds = findings["findings"].as_array().unwrap().iter().map(|finding| text(finding, "kind"));
    assert!(kinds.all(|kind| kind != "snapshot_mismatch"));
}

#[test]
#[ignore = "needs Nomad 1.7.7 and openssl"]
fn nomad_1_7_7() {
    every_table_agrees("1.7.7", 0x7ab1_e177);
}

#[test]
#[ignore = "needs Nomad 1.11.3 and openssl"]
fn nomad_1_11_3() {
    every_table_agrees("1.11.3", 0x7ab1_e113);
}
