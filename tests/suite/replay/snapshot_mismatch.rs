//! A snapshot that disagrees with the replay in any table gets a warning that names the table.

use std::collections::BTreeSet;
use std::fs;
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};

use raftscope::replay;
use serde_json::Value;
use tempfile::TempDir;

use crate::support::archives::unpack_into;
use crate::support::commands::{fixture, run, run_to};
use crate::support::synth::server::describe_state;

/// A real server's directory, with only its newest snapshot.
struct Server {
    dir: TempDir,
    snapshot: PathBuf,
    index: String,
}

impl Server {
    fn unpack() -> Self {
        let dir = tempfile::tempdir().unwrap();
        unpack_into(fixture("replay/tables/live-1.11.3/raft.tar.xz"), dir.path());
        let index = |path: &Path| -> u64 { path.to_str().unwrap().rsplit('-').nth(1).unwrap().parse().unwrap() };
        let snapshots = fs::read_dir(dir.path().join("raft/snapshots")).unwrap().map(|entry| entry.unwrap().path());
        let mut snapshots: Vec<PathBuf> = snapshots.collect();
        snapshots.sort_by_key(|path| index(path));
        let snapshot = snapshots.pop().unwrap();
        for older in &snapshots {
            fs::remove_dir_all(older).unwrap();
        }
        Server { index: index(&snapshot).to_string(), dir, snapshot }
    }

    fn path(&self) -> String {
        self.dir.path().join("raft").to_str().unwrap().to_owned()
    }

    /// Replaces the first record of each of these types; `None` leaves it out.
    fn alter(&self, kinds: &[u8], change: impl Fn(&[u8]) -> Option<Vec<u8>>) {
        let mut state = vec![0x80];
        let mut left: BTreeSet<_> = kinds.iter().copied().collect();
        let evidence = replay::open(Path::new(&self.path())).unwrap();
        let damage = evidence.snapshots[0].records(&mut |record| {
            let value = if left.remove(&record.kind) { change(record.value) } else { Some(record.value.to_vec()) };
            state.extend(value.into_iter().flat_map(|value| [vec![record.kind], value].concat()));
            ControlFlow::Continue(())
        });
        assert!(damage.unwrap().is_none() && left.is_empty(), "the snapshot has no record of type {left:?}");
        let mut meta: Value = serde_json::from_slice(&fs::read(self.snapshot.join("meta.json")).unwrap()).unwrap();
        describe_state(&mut meta, &state);
        fs::write(self.snapshot.join("state.bin"), state).unwrap();
        fs::write(self.snapshot.join("meta.json"), meta.to_string()).unwrap();
    }
}

/// The tables in the only warning.
#[track_caller]
fn named_tables(stderr: &str) -> Vec<&str> {
    let warnings: Vec<&str> = stderr.lines().filter(|line| line.contains("disagrees with the replay")).collect();
    let [warning] = warnings[..] else { panic!("{stderr}") };
    let words: Vec<&str> = warning.split(' ').collect();
    words.windows(2).filter(|pair| pair[1].starts_with('(')).map(|pair| pair[0]).collect()
}

#[test]
#[ignore = "runs in CI"]
fn missing_rows_are_named_by_table_and_the_exit_code_stays() {
    let server = Server::unpack();
    let before = run(&["audit", &server.path()]);
    assert!(!before.stderr.contains("disagrees"), "{}", before.stderr);
    server.alter(&[0, 2, 9, 11, 12, 13, 14, 22, 23, 26, 29, 30, 31], |_| None);
    let after = run_to(before.code, &["audit", &server.path()]);
    let tables = "ACLPolicies ACLTokens Indexes JobVersions Nodes RootKeys ACLAuthMethods ClusterMetadata \
                  HostVolumes JobSubmissions SchedulerConfig Variables VariablesQuotas";
    assert_eq!(named_tables(&after.stderr).join(" "), tables);
    assert!(after.stderr.contains(&format!("the snapshot at entry {} disagrees", server.index)), "{}", after.stderr);
}

#[test]
#[ignore = "runs in CI"]
fn another_index_in_a_row_is_named_by_every_command_that_passes_the_snapshot() {
    let server = Server::unpack();
    server.alter(&[11], |policy| {
        let key = memchr::memmem::find(policy, b"ModifyIndex\xcd").expect("an index of two bytes");
        let mut policy = policy.to_vec();
        policy[key + 12] += 1;
        Some(policy)
    });
    for command in [&["history"][..], &["doctor"], &["timeline"], &["why", &server.index]] {
        let output = run(&[command, &[&server.path()]].concat());
        assert!(output.code < 2, "{}", output.stderr);
        assert_eq!(named_tables(&output.stderr), ["ACLPolicies"]);
    }
}

#[test]
#[cfg(unix)]
fn a_follower_checks_each_new_snapshot() {
    let server = Server::unpack();
    server.alter(&[22], |_| None);
    let later = server.dir.path().join("later");
    fs::rename(&server.snapshot, &later).unwrap();
    let following = crate::follow::program::Following::with(&["history", "--follow"], Path::new(&server.path()));
    fs::rename(later, &server.snapshot).unwrap();
    following.waits_for("disagrees with the replay in Variables (");
}

#[test]
fn a_host_volume_outlives_its_node_unless_the_node_asks_otherwise() {
    let [log, backup] =
        ["raft.tar.gz", "backup.snap"].map(|name| fixture(&format!("replay/tables/host-volume-kept/{name}")));
    assert_eq!(run_to(0, &["state", "--jq", "[.HostVolumes[].Name]", &log]).stdout, "[\"vol-keeps\"]\n");
    run_to(0, &["diff", &log, &backup]);
    let events = run_to(0, &["history", "--json", "vol-drops", &log]).json();
    let last = events.as_array().unwrap().last().unwrap();
    assert_eq!((&last["index"], &last["kind"]), (&18.into(), &"deleted".into()));
}

#[test]
#[ignore = "runs in CI"]
fn services_stay_until_the_client_reports_their_end() {
    let count = ["state", "--until", "933", "--jq", ".ServiceRegistrations | length"];
    assert_eq!(run_to(0, &[&count[..], &[&fixture("replay/tables/stopped-service.tar.xz")]].concat()).stdout, "2\n");
    let audit = run_to(0, &["audit", "--all", "--json", &fixture("replay/tables/healthy-2.0.5-wal.tar.xz")]);
    assert!(!audit.stdout.contains("registration not found"), "{}", audit.stdout);
}
