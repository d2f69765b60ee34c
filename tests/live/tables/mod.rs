//! The replay against a real server: each table against its backups, and each outcome against its replies.
//!
//! A run records two servers. A busy one gets seeded acts on every kind of object, and a quiet one gets the scenes
//! that chance would seldom produce. `docs/internals/judges.md` has the commands.

mod evals;
mod jobs;
mod judge;
mod nodes;
mod objects;
mod operator;
mod outcomes;
mod races;
mod record;
mod scenes;

use std::panic::{self, AssertUnwindSafe};
use std::path::{Path, PathBuf};
use std::time::Duration;
use std::{env, fs, thread};

use raftscope::fsm::table::TableName;
use raftscope::types::Version;

use crate::agent::Agent;
use crate::dice::{Dice, seed};
use crate::table_judge::saved_tables;
use judge::{Verdict, judge};
use nodes::Client;
use operator::{Manner, Operator};

const ROUNDS_PER_CLIENT: usize = 5;
const ACTS_PER_ROUND: usize = 45;
const ATTEMPTS: usize = 3;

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

fn act(operator: &mut Operator<'_>) {
    match operator.dice.below(21) {
        0..=7 => operator.job_act(),
        8..=17 => operator.object_act(),
        18 | 19 => operator.node_act(),
        _ => operator.race_act(),
    }
    // The pause leaves the clients and the scheduler time to react.
    thread::sleep(Duration::from_millis(40));
}

/// Nomad 1.11.3 can crash if a job is purged while its plan waits. Only a crash of the server allows another attempt.
fn record_acts(version: &str, seed: u64, dir: &Path) {
    for _ in 0..ATTEMPTS {
        let agent = Agent::start_with(version, SETTINGS);
        match panic::catch_unwind(AssertUnwindSafe(|| perform_acts(Operator::new(&agent, Dice(seed), dir)))) {
            Ok(()) => return,
            Err(_) if operator::has_crashed(&agent) => {
                println!("Nomad {version} has crashed, so the acts start again");
                if dir.exists() {
                    fs::remove_dir_all(dir).unwrap();
                }
            }
            Err(failure) => panic::resume_unwind(failure),
        }
    }
    panic!("Nomad {version} has crashed {ATTEMPTS} times");
}

fn perform_acts(mut operator: Operator<'_>) {
    let clients = [0, 1].map(|number| Client::start(number, &mut operator));
    operator.one_of_everything();
    operator.manner = Manner::Erratic;
    for client in &clients {
        for round in 0..ROUNDS_PER_CLIENT {
            client.disturb(round, &mut operator);
            for _ in 0..ACTS_PER_ROUND {
                act(&mut operator);
            }
            operator.save_backup();
        }
    }
    drop(clients);
    operator.finish();
}

/// Fails if the seeded acts left too little to compare.
fn check_coverage(acts: &Verdict, version: Version) {
    // Only clients with Vault or Consul make accessors, and Nomad 1.7 has no host volumes.
    let may_be_empty = |table: &TableName| match table {
        TableName::SiTokenAccessors | TableName::VaultAccessors => true,
        TableName::HostVolumes => !operator::has_host_volumes(version),
        _ => false,
    };
    let mut empty = saved_tables(version);
    empty.retain(|table| !acts.filled_tables.contains(table) && !may_be_empty(table));
    assert_eq!(empty, []);
    assert!(acts.has_lost_node && acts.has_purged_node);
    assert!(acts.compared_replies >= 200);
}

fn replay_agrees(version: &str, usual_seed: u64) {
    let mut scratch = tempfile::tempdir().unwrap();
    let recordings = env::var_os("RAFTSCOPE_RECORDINGS");
    let chosen = recordings.clone().or(env::var_os("RAFTSCOPE_KEEP"));
    let root = chosen.map_or(scratch.path().to_owned(), PathBuf::from);
    let [acts, scenes] = ["acts", "scenes"].map(|name| root.join(format!("{name}-{version}")));
    scratch.disable_cleanup(root == scratch.path());
    if recordings.is_none() {
        thread::scope(|scope| {
            scope.spawn(|| scenes::record(version, Dice(seed(usual_seed)), &scenes));
            record_acts(version, seed(usual_seed), &acts);
        });
    }
    let version = version.parse().unwrap();
    let [acts, scenes] = [acts, scenes].map(|dir| {
        let verdict = judge(&dir, version);
        println!("{}: {verdict}", dir.display());
        verdict
    });
    assert!(acts.differences.is_empty() && scenes.differences.is_empty(), "the replay differs from the server");
    check_coverage(&acts, version);
    assert!(scenes.compared_errors >= 3);
    scratch.disable_cleanup(false);
}

#[test]
#[ignore = "needs Nomad 1.7.7 and openssl"]
fn nomad_1_7_7() {
    replay_agrees("1.7.7", 0x7ab1_e177);
}

#[test]
#[ignore = "needs Nomad 1.11.3 and openssl"]
fn nomad_1_11_3() {
    replay_agrees("1.11.3", 0x7ab1_e113);
}
