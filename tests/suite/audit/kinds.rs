//! The text of `audit` for each kind of finding and each mechanism behind a fault.
//!
//! A real server wrote each log, unless a comment says otherwise.

use std::fs;
use std::path::Path;

use raftscope::audit::finding::{FindingKind, Rule};
use serde_json::{Value, json};
use tempfile::tempdir;

use crate::compare::separations::entries_of;
use crate::support::cases;
use crate::support::commands::{fixture, run_line};
use crate::support::findings::all;
use crate::support::run::{Output, raftscope_in, split};
use crate::support::synth::bolt::{Db, Layout, Transaction};
use crate::support::synth::history::Entry;
use crate::support::synth::server::{Backend, StandInServer};
use crate::support::synth::{envelope, put, write_entries};
use crate::support::transcript::snapshot;

/// Nothing is wrong in the first 30 entries of this log. Entries 17 and 20 each register a child of `etl`.
const ETL: &str = "reports/status-behind-a-negative-count/raft.tar.xz";

/// Declares a test for each kind, which takes a snapshot of an audit that finds it.
macro_rules! kinds {
    ($($kind:ident: $answer:expr,)*) => {
        const COVERED: &[&str] = &[$(stringify!($kind)),*];

        $(
            #[test]
            #[ignore = "runs in CI"]
            fn $kind() {
                snapshot!($answer.text_with(stringify!($kind)));
            }
        )*
    };
}

kinds! {
    negative: Audit::of("compacted/purge/raft.tar.xz"),
    drift: Audit::of("--filter parent=latent reports/purged-parents/raft.tar.xz"),
    group_drift: Audit::of("reports/purge-keeps-allocation/service.tar.gz"),
    rejected_entry: Audit::of("--all reports/server-error-text/raft.tar.gz"),
    restart_below_threshold: Audit::of("--min-running 3 --until 110 oracles/real-2.0.5/s1"),
    orphan: Audit::of("--all --until 61 compacted/purge/night-1.tar.xz"),

    register_with_status: Audit::of("--until 30 oracles/real-1.0.4/s2"),
    parent_recreated: Audit::of("--until 200 oracles/real-2.0.5/s1"),
    status_without_count: Audit::of("--until 1776 --filter parent=default/both compacted/parts/random.tar.xz"),
    reconcile_merged_namespaces: Audit::of("reports/error-changes-its-sign/raft.tar.xz"),
    lost_parent: Audit::of("--prove --filter parent=sweep reports/parent-collected/raft.tar.xz"),
    collected_while_counted: Audit::of("--until 1200 replay/tables/live-1.7.7/raft.tar.xz"),
    survived_purge: Audit::of("reports/purge-keeps-allocation/raft.tar.gz"),
    base: Audit::of("reports/count-dated-by-the-read/backup.snap"),

    // No recorded server ran the version with this bug, so a log of the next version is replayed under its rules.
    double_pending: Audit::of("--rules 1.0.3 --until 100 oracles/real-1.0.4/s2"),

    // These logs were built entry by entry.
    snapshot_mismatch: Audit::of("--all --rules 2.0.5 oracles/compacted_old_rules"),
    undecodable_entry: Audit::of("oracles/secrets"),
    child_reregistered: Audit::of("oracles/child_comes_back"),

    // The rest are real recordings that were damaged or edited.
    unknown_type: Audit::of("reports/ledger-forgets-unknown-entry/raft.tar.xz"),
    gap: Audit::of("servers/production/wal-zeroed-tail.tar.xz"),
    term_regression: Audit::of_written(write_falling_term),
    key_mismatch: Audit::of_written(write_wrong_key),
    checksum: Audit::of_written(write_flipped_bit),
    status_mismatch: Audit::of_edited_state(|state| row_of(state, "Jobs", "ID")["Status"] = json!("dead")),
    summary_shape: Audit::of_edited_state(|state| row_of(state, "JobSummaries", "JobID")["Children"] = Value::Null),
    unexplained: Audit::of(&format!(
        r#"--until 20 --patch '17: .Job.ParentID = ""' --patch '20: .Job.ID = "etl/dispatch-1798566584-c0c9ab41"' {ETL}"#
    )),
}

#[test]
fn every_kind_of_finding_and_every_mechanism_has_a_snapshot() {
    let schema = fs::read_to_string(Path::new(env!("CARGO_MANIFEST_DIR")).join("docs/schema/audit.schema.json"));
    let schema: Value = schema.unwrap().parse().unwrap();
    let mut names: Vec<&str> = FindingKind::ALL.iter().map(|kind| kind.name()).collect();
    names.extend(Rule::ALL.iter().map(|rule| rule.name()));
    // Only the schema lists the mechanisms that are newer than `Rule`.
    names.extend(schema["$defs"]["rule"]["enum"].as_array().unwrap().iter().map(|name| name.as_str().unwrap()));
    names.retain(|name| !COVERED.contains(name));
    assert!(names.is_empty(), "add {names:?} to the list in this file");
}

/// The answer of one audit in both formats.
struct Audit {
    text: Output,
    json: Value,
}

impl Audit {
    fn of(arguments: &str) -> Self {
        Audit::in_folder(&cases::fixtures(), arguments)
    }

    fn in_folder(folder: &Path, arguments: &str) -> Self {
        Audit {
            text: raftscope_in(folder, split(&format!("audit {arguments}"))),
            json: raftscope_in(folder, split(&format!("audit --json {arguments}"))).json(),
        }
    }

    /// Audits the directory into which `write` puts the first entries of [`ETL`].
    fn of_written(write: fn(&Path, &mut [Entry])) -> Self {
        let folder = tempdir().unwrap();
        let raft = folder.path().join("raft");
        fs::create_dir(&raft).unwrap();
        write(&raft, &mut entries_of(&fixture(ETL))[..30]);
        Audit::in_folder(folder.path(), "raft")
    }

    /// Audits a printed state of [`ETL`].
    fn of_edited_state(edit: fn(&mut Value)) -> Self {
        let folder = tempdir().unwrap();
        let mut state = run_line(0, &format!("state --json --until 30 {ETL}")).json();
        edit(&mut state);
        fs::write(folder.path().join("state.json"), state.to_string()).unwrap();
        Audit::in_folder(folder.path(), "state.json")
    }

    /// Returns the text, and fails unless the audit found this kind or mechanism.
    #[track_caller]
    fn text_with(self, name: &str) -> Output {
        let faults = self.json["faults"].as_array().unwrap();
        let is_mechanism =
            faults.iter().flat_map(|fault| fault["causes"].as_array().unwrap()).any(|cause| cause["rule"] == name);
        let is_kind = all(&self.json).iter().any(|finding| finding["kind"] == name);
        assert!(is_kind || is_mechanism, "{name} is not in {}", self.json);
        self.text
    }
}

/// Returns the row of the parent `etl` in a table of a printed state.
fn row_of<'s>(state: &'s mut Value, table: &str, id_key: &str) -> &'s mut Value {
    state[table].as_array_mut().unwrap().iter_mut().find(|row| row[id_key] == "etl").unwrap()
}

fn write_falling_term(raft: &Path, entries: &mut [Entry]) {
    for entry in &mut entries[25..] {
        entry.term = 1;
    }
    write_entries(&raft.join("raft.db"), Layout::default(), entries, 2).unwrap();
}

fn write_wrong_key(raft: &Path, entries: &mut [Entry]) {
    let mut transaction = Transaction::default();
    for entry in entries {
        if entry.index == 26 {
            transaction.put("logs", &entry.index.to_be_bytes(), envelope(&Entry { index: 999, ..entry.clone() }));
        } else {
            put(&mut transaction, entry);
        }
    }
    Db::create(&raft.join("raft.db"), Layout::default()).unwrap().commit(transaction).unwrap();
}

/// Only the WAL store has checksums.
fn write_flipped_bit(raft: &Path, entries: &mut [Entry]) {
    let mut server = StandInServer::new(raft, Backend::Wal { segment_bytes: 1 << 20 });
    for batch in entries.chunks(5) {
        server.append(batch);
    }
    let mut files = fs::read_dir(raft.join("wal")).unwrap().map(|file| file.unwrap().path());
    let segment = files.find(|path| path.extension().is_some_and(|extension| extension == "wal")).unwrap();
    let mut bytes = fs::read(&segment).unwrap();
    let data = &entries[16].data;
    let start = bytes.windows(data.len()).position(|window| window == data).unwrap();
    bytes[start + data.len() / 2] ^= 1;
    fs::write(segment, bytes).unwrap();
}
