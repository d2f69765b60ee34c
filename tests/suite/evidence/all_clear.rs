//! Foreign or incomplete evidence never gets an all-clear.

use std::fs;

use tempfile::{TempDir, tempdir};

use super::input::{bytes, info, put};
use crate::support::archives::unpack_into;
use crate::support::commands::{fixture, refused, run_to};
use crate::support::shown::{answer_in, refusal};
use crate::support::synth::bolt::{Db, Transaction};
use crate::support::transcript::snapshot;

fn unpack(name: &str) -> TempDir {
    let dir = tempdir().unwrap();
    unpack_into(fixture(&format!("reports/not-nomad/{name}")), &dir);
    dir
}

#[test]
#[ignore = "slow"]
fn every_command_names_vault_and_consul() {
    let lines = [
        "",
        "audit",
        "doctor",
        "history",
        "why 5",
        "spec web",
        "state",
        "logs",
        "logs --salvage",
        "timeline",
        "diff 4 5",
        "find true",
        "restarts",
        "report -o -",
        "info",
    ];
    for (product, file) in [("Vault", "vault"), ("Consul", "consul")] {
        let [log, backup] = ["-raft.tar.gz", ".snap"].map(|ending| format!("{file}{ending}"));
        let compacted = unpack(&log);
        let unpacked = unpack(&backup);
        let mut transaction = Transaction::default();
        for index in 1..=6_u64 {
            transaction.delete("logs", &index.to_be_bytes());
        }
        Db::open(&compacted.path().join("raft/raft.db")).unwrap().commit(transaction).unwrap();
        let recorded = [log, backup].map(|name| fixture(&format!("reports/not-nomad/{name}")));
        let made = [compacted.path(), &unpacked.path().join("state.bin")].map(|path| path.display().to_string());
        for path in recorded.iter().chain(&made) {
            for line in lines {
                let words: Vec<&str> = line.split_whitespace().chain([path.as_str()]).collect();
                refused(&words, &[&format!("this is {product}'s"), "not Nomad's"]);
            }
        }
    }
}

#[test]
fn nomads_log_wins_over_a_longer_one_of_vault() {
    let dir = tempdir().unwrap();
    put(&dir, "vault/raft/raft.db", &fs::read(unpack("vault-raft.tar.gz").path().join("raft/raft.db")).unwrap());
    let nomad = put(&dir, "nomad/server/raft/raft.db", &bytes("oracles/healthy/raft.db"));
    assert_eq!(info(&dir)["path"], nomad);
}

#[test]
fn logs_and_info_name_enterprise_entries() {
    let path = fixture("reports/enterprise-entry/logs.ndjson");
    assert_eq!(info(&path)["enterprise_entries"], 1);
    assert!(run_to(0, &["info", "--types", &path]).stdout.contains("71 (Enterprise)"));
    assert!(run_to(0, &["logs", &path]).stdout.contains("71 (Enterprise)"));
    assert_eq!(run_to(0, &["logs", "--json", &path]).json()[2]["CommandType"], "71");
    assert!(!run_to(0, &["logs", "--message-type", "71=Mine", &path]).stdout.contains("Enterprise"));
}

#[test]
#[ignore = "runs in CI"]
fn a_write_ahead_log_that_ends_before_its_snapshot_is_incomplete() {
    let path = fixture("servers/production/wal-zeroed-tail.tar.xz");
    for command in ["audit", "info", "logs", "state"] {
        let ran = run_to(3, &[command, &path]);
        assert!(
            (ran.stdout + &ran.stderr).contains("the log ends at entry 79, before its snapshot at 290"),
            "{command}"
        );
    }
}

#[test]
fn a_compacted_consul_log_with_only_coordinates_is_named() {
    snapshot!(refusal(&["audit", &fixture("reports/not-nomad/consul-idle.tar.gz")]));
}

#[test]
fn info_calls_a_snapshot_with_an_undecodable_record_incomplete() {
    let dir = tempdir().unwrap();
    // The index of a table, then a job whose ID is a boolean.
    put(&dir, "state.bin", b"\x80\x02\x82\xa3Key\xa4jobs\xa5Value\x05\x01\x81\xa2ID\xc3");
    snapshot!(answer_in(&dir, 3, "info state.bin"));
}
