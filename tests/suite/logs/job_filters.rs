//! A filter by parent, job or namespace finds each entry that changes a row of its jobs.
//!
//! The oracle shares no code with the filter. It prints the rows that each entry changed, as `state` would, and reads
//! their jobs from the printed fields.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;

use raftscope::fsm::table::TableName;
use raftscope::replay::{ReplayPlan, ReplaySource, Replayed, Subscriber};
use raftscope::rows::{self, LogBodies, Row};
use raftscope::types::JobKey;
use serde_json::Value;

use crate::follow::program::Following;
use crate::follow::recordings::Playback;
use crate::support::commands::{fixture, run, run_to};
use crate::support::dice::{Dice, seed};
use crate::support::memo::Memo;
use crate::support::synth::dispatches::Dispatches;
use crate::support::synth::server::{Backend, StandInServer};
use crate::support::{cases, full};

/// Nomad 1.9.7 with two namespaces, children, a lost node, a reconcile and a garbage collection.
const WHOLE: &str = "reports/job-filters/whole.tar.xz";

/// This is the log of [`WHOLE`] after a compaction. Its oldest snapshot comes after the last entry of that copy.
const COMPACTED: &str = "reports/job-filters/compacted.tar.xz";

const RECORDINGS: [&str; 8] = [
    WHOLE,
    "horizontal_hey",
    "night-1/server.tar.gz",
    "servers/production/run-4.tar.xz",
    "reports/stale-service/raft.tar.gz",
    "replay/tables/eval-filter/raft.tar.xz",
    "replay/tables/live-1.11.3/raft.tar.xz",
    "replay/tables/simulated-1.9.7/raft.tar.xz",
];

/// For each filter, the entries that it has to find.
type Expected = BTreeMap<String, BTreeSet<u64>>;

struct Oracle<'e> {
    bodies: LogBodies<'e>,
    parents: BTreeMap<JobKey, String>,
    expected: Expected,
}

impl Oracle<'_> {
    fn add(&mut self, table: TableName, row: &Row, entry: &Replayed<'_>) {
        let (row, field) = match table {
            TableName::Jobs | TableName::JobVersions | TableName::PeriodicLaunches => (row, "ID"),
            TableName::ScalingPolicies => (&row["Target"], "Job"),
            _ => (row, "JobID"),
        };
        let namespace = row.text("Namespace");
        let id = row.text(field);
        if namespace.is_empty() {
            return;
        }
        let mut filters = vec![format!("namespace={namespace}")];
        // The evaluations of the garbage collector have a job ID, but there is no such job.
        if !id.is_empty() && namespace != "-" {
            let job = JobKey::new(namespace, id);
            if let Some(stored) = entry.state.job(&job) {
                self.parents.insert(job.clone(), stored.parent_id.to_string());
            } else if table == TableName::Jobs {
                self.parents.insert(job.clone(), row.text("ParentID").to_owned());
            }
            let parent = self.parents.get(&job).filter(|parent| !parent.is_empty());
            filters.extend(parent.map(|parent| format!("parent={namespace}/{parent}")));
            filters.push(format!("job={namespace}/{id}"));
        }
        for filter in filters {
            self.expected.entry(filter).or_default().insert(entry.record.index.0);
        }
    }
}

impl Subscriber for Oracle<'_> {
    fn entry(&mut self, entry: Replayed<'_>) {
        for changed in rows::touched(TableName::ALL, entry.step, entry.state) {
            let table = changed.id().unwrap().table;
            let (before, after) = changed.build(&self.bodies).unwrap();
            if before != after {
                for row in before.iter().chain(&after) {
                    self.add(table, row, &entry);
                }
            }
        }
    }
}

fn expected(name: &str) -> Expected {
    static ANSWERS: Memo<Expected> = Memo::new();
    ANSWERS.get(name, || ask_oracle(name))
}

fn ask_oracle(name: &str) -> Expected {
    let source = ReplaySource::open(&cases::fixture(name), ()).unwrap();
    let mut replay = source.replay(&ReplayPlan::default(), ()).unwrap().unwrap();
    let evidence = replay.evidence.clone();
    let mut oracle = Oracle { bodies: LogBodies::of(&evidence), parents: BTreeMap::new(), expected: Expected::new() };
    replay.run(&mut [&mut oracle]).unwrap();
    oracle.expected
}

/// Picks `count` filters of each key, or all of them in a full run.
fn sample<'e>(expected: &'e Expected, count: usize, dice: &mut Dice) -> Vec<&'e str> {
    let mut picked = Vec::new();
    for key in ["job=", "parent=", "namespace="] {
        let mut filters: Vec<&str> = expected.keys().map(String::as_str).filter(|text| text.starts_with(key)).collect();
        while !full() && filters.len() > count {
            filters.swap_remove(dice.below(filters.len()));
        }
        picked.extend(filters);
    }
    picked
}

struct Listed {
    indexes: BTreeSet<u64>,
    /// How many entries the note calls unattributed.
    unattributed: usize,
}

fn list(options: &[&str], path: &str) -> Listed {
    let output = run_to(0, &[&["logs", "--format", "ndjson", "--jq", ".Index"], options, &[path]].concat());
    let indexes: Vec<u64> = output.ndjson().iter().map(|index| index.as_u64().unwrap()).collect();
    assert!(indexes.is_sorted_by(|a, b| a < b), "{}", output.line);
    let note = output.stderr.lines().find(|line| line.contains("cannot be attributed"));
    let unattributed = note.map_or(0, |note| note.split(' ').nth(1).unwrap().parse().unwrap());
    Listed { indexes: indexes.into_iter().collect(), unattributed }
}

fn found(filter: &str, path: &str) -> BTreeSet<u64> {
    list(&["--filter", filter], path).indexes
}

fn indexes(rows: &[Value]) -> Vec<u64> {
    rows.iter().map(|row| row["Index"].as_u64().unwrap()).collect()
}

#[test]
#[ignore = "slow"]
fn a_filter_finds_each_entry_that_changes_a_row_of_its_jobs() {
    let mut dice = Dice(seed(53));
    for name in RECORDINGS {
        let expected = expected(name);
        assert!(expected.len() > 1, "{name}");
        for filter in sample(&expected, if name == WHOLE { usize::MAX } else { 2 }, &mut dice) {
            let missing = &expected[filter] - &found(filter, &fixture(name));
            assert!(missing.is_empty(), "{name}: {filter} misses {missing:?}");
        }
    }
}

#[test]
#[ignore = "runs in CI"]
fn a_filter_finds_no_entry_that_neither_names_nor_changes_its_job() {
    let log = fixture(WHOLE);
    let expected = expected(WHOLE);
    let entries = run_to(0, &["logs", "--format", "ndjson", &log]).ndjson();
    // Clients delete services again that ended with their allocation. Those entries change nothing.
    let is_deletion = |entry: &Value| entry["CommandType"] == "ServiceRegistrationDeleteByIDRequestType";
    for job in ["default/web", "shop/web", "shop/mail", "default/report"] {
        let filter = format!("job={job}");
        for index in &found(&filter, &log) - &expected[&filter] {
            let is_of_another = |(other, changes): (&String, &BTreeSet<u64>)| {
                other.starts_with("job=") && *other != filter && changes.contains(&index)
            };
            let entry = &entries[index as usize - 1];
            let names_job = entry["Body"].to_string().contains(&format!("ID\":\"{}\"", job.split_once('/').unwrap().1));
            let changes_no_job = !expected.iter().any(is_of_another);
            assert!(names_job || is_deletion(entry) || changes_no_job, "{filter} finds {entry}");
        }
    }
    assert!(found("job=default/web", &log).len() < found("namespace=default", &log).len());
}

#[test]
#[ignore = "slow"]
fn entries_before_the_oldest_snapshot_are_found_or_counted() {
    let log = fixture(COMPACTED);
    let first = *list(&[], &log).indexes.first().unwrap();
    let mut wanted = 0;
    let mut missed = 0;
    for (filter, expected) in expected(WHOLE) {
        let expected: BTreeSet<u64> = expected.range(first..).copied().collect();
        // Nothing in the compacted log may name a job that had ended before it begins.
        if run(&["logs", "--limit", "0", "--filter", &filter, &log]).stderr.contains("not found") {
            continue;
        }
        let listed = list(&["--filter", &filter], &log);
        let missing = &expected - &listed.indexes;
        assert!(missing.len() <= listed.unattributed, "{filter} misses {missing:?}");
        wanted += expected.len();
        missed += missing.len();
    }
    assert!(wanted > 200 && missed * 20 < wanted, "{missed} of {wanted} entries are missing");
}

#[test]
#[ignore = "slow"]
fn entries_of_a_log_without_any_state_are_found_or_counted() {
    let mut dice = Dice(seed(35));
    let dir = tempfile::tempdir().unwrap();
    let tail = dir.path().join("tail.ndjson");
    let tail = tail.to_str().unwrap();
    let mut checked = 0;
    for name in [WHOLE, "replay/tables/simulated-1.9.7/raft.tar.xz"] {
        let expected = expected(name);
        let first = 2 + dice.below(150) as u64;
        let export = ["logs", "--unsafe-show-secrets", "--format", "ndjson", "--since", &first.to_string()];
        fs::write(tail, run_to(0, &[&export[..], &[&fixture(name)]].concat()).stdout).unwrap();
        for filter in sample(&expected, 4, &mut dice) {
            if run(&["logs", "--limit", "0", "--filter", filter, tail]).stderr.contains("not found") {
                continue;
            }
            let listed = list(&["--filter", filter], tail);
            let missing: Vec<_> = expected[filter].range(first..).filter(|at| !listed.indexes.contains(at)).collect();
            assert!(missing.len() <= listed.unattributed, "{name} from {first}: {filter} misses {missing:?}");
            checked += 1;
        }
    }
    assert!(checked > 4);
}

#[test]
fn the_children_of_the_investigation_have_all_their_entries() {
    let listed = list(&["--filter", "parent=horizontal_hey"], &fixture("horizontal_hey"));
    assert_eq!((listed.indexes.len(), listed.unattributed), (146, 0));
    assert!(listed.indexes.contains(&1614), "the client update that ends the first wrong child");
}

#[test]
#[ignore = "slow"]
fn negations_patterns_ranges_and_limits_select_from_the_same_entries() {
    for log in [WHOLE, COMPACTED].map(fixture) {
        let all = list(&[], &log).indexes;
        let children = found("parent=mail", &log);
        assert_eq!(found("parent!=mail", &log), &all - &children);
        assert_eq!(found("job=mail/*", &log), children);
        let in_shop = list(&["--filter", "parent=mail", "--filter", "namespace=shop"], &log).indexes;
        assert_eq!(in_shop, found("parent=shop/mail", &log));

        let with = |options: &[&str]| list(&[&["--filter", "parent=mail"], options].concat(), &log).indexes;
        let updates = &children & &found("type=AllocClientUpdate", &log);
        assert_eq!(with(&["--filter", "type=AllocClientUpdate"]), updates);
        let from = *updates.first().unwrap();
        let to = *updates.last().unwrap();
        let between: BTreeSet<u64> = children.range(from..=to).copied().collect();
        assert_eq!(with(&["--since", &from.to_string(), "--until", &to.to_string()]), between);
        assert_eq!(with(&["--filter", &format!("index={from}..{to}")]), between);
        assert_eq!(with(&["--limit", "5"]), children.iter().copied().take(5).collect());
        assert_eq!(with(&["--resolve"]), children);
        assert!(with(&["--salvage", "--since", &all.first().unwrap().to_string()]).is_superset(&children));
        for format in ["table", "csv"] {
            let text = run_to(0, &["logs", "--filter", "parent=mail", "--format", format, &log]).stdout;
            assert_eq!(text.lines().count(), children.len() + 1, "{format}");
        }
    }
}

#[test]
#[ignore = "slow"]
fn following_finds_the_same_entries_across_compactions() {
    for name in [WHOLE, COMPACTED, "servers/production/run-4.tar.xz"] {
        let dir = tempfile::tempdir().unwrap();
        let mut server = StandInServer::new(dir.path(), Backend::Bolt);
        let mut playback = Playback::of(&[name]);
        // A copy that begins after entry 1 has no state until its first snapshot comes.
        playback.play(60, &mut server, u64::MAX);
        let following = Following::with(&["logs", "--follow", "--filter", "job=*"], dir.path());
        playback.play(usize::MAX, &mut server, u64::MAX);
        let printed = indexes(&following.terminate());
        assert!(printed.is_sorted_by(|a, b| a < b), "{name}");
        let missing = &found("job=*", &fixture(name)) - &printed.into_iter().collect();
        // Only a snapshot that came later can show the job of an entry from before the start.
        let start = list(&["--limit", "60"], &fixture(name)).indexes;
        assert!(missing.is_empty() || name != WHOLE && missing.is_subset(&start), "{name}: {missing:?}");
    }
}

#[test]
fn following_prints_the_entries_of_a_new_leader_again() {
    let dir = tempfile::tempdir().unwrap();
    let mut server = StandInServer::new(dir.path(), Backend::Bolt);
    let mut log = Dispatches::new(100);
    server.append(&log.take(3));
    let following = Following::with(&["logs", "--follow", "--since", "-2", "--filter", "parent=param"], dir.path());
    server.append(&log.clone().take(1));
    let mut rows = following.take(3);
    log.term = 3;
    server.append(&log.take(2));
    following.waits_for("a new leader overwrote entry 5 ");
    rows.extend(following.terminate());
    let places: Vec<String> = rows.iter().map(|row| format!("{}/{}", row["Index"], row["Term"])).collect();
    assert_eq!(places, ["3/2", "4/2", "5/2", "5/3", "6/3"]);
}

#[test]
#[ignore = "runs in CI"]
fn find_filters_by_the_same_jobs() {
    let query = r#".JobSummaries[] | select(.JobID == "horizontal_hey") | .Children.Dead == 13"#;
    let filter = "parent=horizontal_hey";
    let hits = run_to(0, &["find", "--format", "ndjson", "--filter", filter, query, &fixture("horizontal_hey")]);
    assert_eq!(hits.ndjson()[0]["index"], 1614);
}
