//! How sure it is that an entry was committed: what one log proves, what other servers add, and `--committed-only`.

use crate::support::cases;
use crate::support::commands::{check_schema, fixture, run_to};
use crate::support::shown::{joined, refusal};
use crate::support::synth::bolt::Layout;
use crate::support::synth::history::{Entry, History, LogType, Plot};
use crate::support::synth::write_entries;
use crate::support::transcript::snapshot;
use serde_json::Value;
use tempfile::{TempDir, tempdir};

fn audited(code: i32, args: &[&str]) -> Value {
    let document = run_to(code, &[&["audit", "--all", "--json"], args].concat()).json();
    check_schema("audit", &document);
    document
}

/// Index and commitment of each finding.
fn marks(document: &Value) -> Vec<(u64, String)> {
    let mark = |f: &Value| (f["index"].as_u64().unwrap(), f["committed"].as_str().unwrap().to_owned());
    crate::support::findings::all(document).iter().map(mark).collect()
}

/// A history with a fault near its end.
fn faulty(count: usize, at: u64) -> (Vec<Entry>, u64) {
    let fault = Some(format!("register_with_status@{at}").parse().unwrap());
    let mut history = History::new(Plot { fault, ..Plot::default() });
    let entries: Vec<Entry> = history.by_ref().take(count).collect();
    (entries, history.planted().unwrap().index)
}

fn write(dir: &TempDir, name: &str, entries: &[Entry]) -> String {
    let path = dir.path().join(name);
    let term = entries.last().unwrap().term;
    write_entries(&path, Layout::default(), entries, term).unwrap();
    path.to_str().unwrap().to_owned()
}

#[test]
#[ignore = "runs in CI"]
fn a_majority_of_servers_proves_what_one_log_leaves_open() {
    let case = cases::named("oracles/real-2.0.5");
    let (paths, _unpacked): (Vec<_>, Vec<_>) = ["s1", "s2", "s3"].iter().map(|s| case.evidence(Some(s))).unzip();
    let paths: Vec<&str> = paths.iter().map(|path| path.to_str().unwrap()).collect();
    let alone = audited(0, &paths[..1]);
    let together = audited(0, &paths);
    let reversed: Vec<&str> = paths.iter().rev().copied().collect();
    assert_eq!(together, audited(0, &reversed), "the order does not matter");
    assert!(marks(&together).iter().all(|(_, mark)| mark == "proven"), "{:?}", marks(&together));
    let places = |document: &Value| marks(document).into_iter().map(|(index, _)| index).collect::<Vec<_>>();
    assert_eq!(places(&alone), places(&together));
}

#[test]
#[ignore = "slow"]
fn the_most_up_to_date_log_is_audited_whichever_comes_first() {
    let dir = tempdir().unwrap();
    let (all, planted) = faulty(1_200, 1_100);
    let end = all.iter().position(|entry| entry.index == planted).unwrap();
    // Before the fault the others went on under a new leader, so it was never committed.
    let parted = end - 5;
    let mut others = all.clone();
    let term = all.last().unwrap().term + 1;
    for entry in &mut others[parted..] {
        entry.term = term;
        entry.kind = LogType::Noop;
        entry.data = Vec::new();
    }
    let old = write(&dir, "old.db", &all[..=end]);
    let new = write(&dir, "new.db", &others);
    assert!(marks(&audited(1, &[&old])).iter().any(|(index, mark)| *index == planted && mark == "unknown"));
    let behind = write(&dir, "behind.db", &all[..parted]);
    for (code, one, other) in [(0, &old, &new), (0, &new, &behind), (1, &old, &behind)] {
        assert_eq!(audited(code, &[one, other]), audited(code, &[other, one]), "{one} {other}");
    }
}

#[test]
#[ignore = "slow"]
fn committed_only_ends_at_the_last_entry_that_a_later_one_or_a_snapshot_proves() {
    let dir = tempdir().unwrap();
    let (all, planted) = faulty(1_200, 1_190);
    let end = all.iter().position(|entry| entry.index == planted).unwrap();
    let log = write(&dir, "tail.db", &all[..=end]);
    let whole = audited(1, &[&log]);
    assert_eq!(marks(&whole).last().unwrap(), &(planted, "unknown".to_owned()));
    let told = run_to(0, &["audit", "--json", "--committed-only", &log]);
    let entries = told.json()["evidence"]["entries"].as_u64().unwrap();
    assert!(entries < planted && entries + 64 > planted, "{entries} of {planted}");
    let next = entries + 1;
    assert!(told.stderr.contains(&format!("entries {next} to {planted}")), "{}", told.stderr);
    // Every command that replays takes it, and counts back from there.
    let at = |args: &[&str]| run_to(0, &[args, &["--committed-only", &log]].concat()).stdout;
    assert_eq!(
        at(&["state", "--last-index", "0"]),
        run_to(0, &["state", "--last-index", &entries.to_string(), &log]).stdout
    );
    let timeline: Vec<Value> = cases::parse_ndjson(&at(&["timeline", "--format", "ndjson"]));
    assert!(timeline.iter().all(|row| row["index"].as_u64() <= Some(entries)));

    // Its snapshot proves all of a compacted log up to it, whatever the entries say.
    let unpacked = cases::named("oracles/compacted_with_overlap");
    let (path, _keep) = unpacked.evidence(None);
    let document = audited(0, &["--exit-zero", "--committed-only", path.to_str().unwrap()]);
    assert!(document["evidence"]["entries"].as_u64() > Some(0));
}

#[test]
fn a_log_that_proves_nothing_gives_no_committed_state() {
    let dir = tempdir().unwrap();
    let entry = |index| Entry { index, term: 1, kind: LogType::Noop, data: Vec::new(), appended_at: None };
    let log = write(&dir, "noops.db", &(1..=20).map(entry).collect::<Vec<_>>());
    let told = run_to(3, &["state", "--committed-only", &log]);
    assert_eq!(told.stdout, "");
    snapshot!(told);
}

#[test]
fn servers_of_other_clusters_and_paths_that_are_not_there_are_no_witnesses() {
    let new = fixture("oracles/real-2.0.5/s1");
    let old = fixture("oracles/real-1.0.4/s2");
    snapshot!(joined([
        refusal(&["audit", &new, &old]),
        refusal(&["audit", &new, &new]),
        refusal(&["audit", "5", &new]),
        refusal(&["audit", "-", &new])
    ]));
}
