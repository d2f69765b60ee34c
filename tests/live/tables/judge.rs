//! Compares the replay of one recording with the server's replies and backups, and collects every difference.

use std::collections::BTreeSet;
use std::path::Path;
use std::process::Command;
use std::{fmt, fs};

use raftscope::fsm::table::TableName;
use raftscope::types::Version;
use serde_json::{Value, json};

use super::outcomes::{LoggedWrite, ReplayedEntry, logged_writes};
use super::record::{BARE_LOG, Backup, Exchange, RAFT_DIRECTORY, Record, Reply};
use crate::agent::text;
use crate::seeds::judged_program;
use crate::table_judge::{differences, saved_tables};

const CLAIMS: TableName = TableName::TaskGroupHostVolumeClaims;

#[derive(Default)]
pub struct Verdict {
    pub differences: Vec<String>,
    /// A stated doubt or the server's `job_tracked_versions` explains these differences.
    excused: Vec<String>,
    pub compared_replies: usize,
    pub compared_errors: usize,
    /// No entry was found for any request of these acts.
    uncompared_acts: BTreeSet<String>,
    pub filled_tables: BTreeSet<TableName>,
    pub has_lost_node: bool,
    pub has_purged_node: bool,
}

impl Verdict {
    fn add(&mut self, difference: String, is_excused: bool) {
        let list = if is_excused { &mut self.excused } else { &mut self.differences };
        list.push(difference);
    }
}

impl fmt::Display for Verdict {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} differences, {} excused, ", self.differences.len(), self.excused.len())?;
        writeln!(f, "{} replies compared, {} of them errors", self.compared_replies, self.compared_errors)?;
        self.differences.iter().try_for_each(|line| writeln!(f, "  differs: {line}"))?;
        self.excused.iter().try_for_each(|line| writeln!(f, "  excused: {line}"))?;
        write!(f, "  no reply compared: {:?}", self.uncompared_acts)
    }
}

#[track_caller]
fn raftscope(dir: &Path, arguments: &[&str], source: &str) -> Value {
    let output = Command::new(judged_program()).args(arguments).arg("--json").arg(dir.join(source)).output().unwrap();
    let stderr = String::from_utf8_lossy(&output.stderr);
    assert!(matches!(output.status.code(), Some(0 | 1)), "{arguments:?} in {}\n{stderr}", dir.display());
    serde_json::from_slice(&output.stdout).unwrap()
}

/// Returns the commands of the log. Their outcomes come from a ledger, which needs only one replay for all of them.
fn replayed_entries(dir: &Path) -> Vec<ReplayedEntry> {
    let scratch = tempfile::tempdir().unwrap();
    let ledger = scratch.path().join("ledger.db");
    raftscope(dir, &["audit", "--db", ledger.to_str().unwrap()], BARE_LOG);
    let ledger = rusqlite::Connection::open(ledger).unwrap();
    let mut outcomes = ledger.prepare("SELECT outcome, coalesce(detail, '') FROM entry WHERE idx = ?").unwrap();
    let mut printed = raftscope(dir, &["logs", "--unsafe-show-secrets"], BARE_LOG);
    let mut entries = Vec::new();
    for entry in printed.as_array_mut().unwrap().iter_mut().filter(|entry| entry["LogType"] == "LogCommand") {
        let (outcome, detail) = outcomes.query_row([entry["Index"].as_i64()], |row| row.try_into()).unwrap();
        entries.push(ReplayedEntry {
            index: entry["Index"].as_u64().unwrap(),
            message_type: text(entry, "CommandType").to_owned(),
            appended: text(entry, "AppendedAt").parse().unwrap(),
            body: entry["Body"].take(),
            outcome,
            detail,
        });
    }
    entries
}

/// Each server gives a claim a random ID, which is not in the log.
fn claims_without_ids(claims: &Value) -> Value {
    let mut claims = claims.clone();
    for claim in claims.as_array_mut().into_iter().flatten() {
        claim["ID"] = Value::Null;
    }
    json!({CLAIMS.name(): claims})
}

fn is_about(difference: &str, row: &str) -> bool {
    difference.strip_prefix(row).is_some_and(|rest| rest.starts_with([':', '.']))
}

/// An entry explains the index of a table only while it is the table's last write, in the replay or on the server.
fn can_explain(entry: &ReplayedEntry, difference: &str) -> bool {
    !difference.starts_with("Indexes ") || difference.contains(&format!(" {} ", entry.index))
}

struct Trial<'a> {
    dir: &'a Path,
    version: Version,
    record: &'a Record,
    writes: &'a [LoggedWrite<'a>],
    /// A difference often lasts, and is reported only for the first backup that shows it.
    seen: BTreeSet<String>,
    verdict: Verdict,
}

impl Trial<'_> {
    fn is_doubted(&self, entry: &ReplayedEntry) -> bool {
        entry.is_accepted() && raftscope(self.dir, &["why", &entry.index.to_string()], BARE_LOG)["doubt"].is_string()
    }

    fn compare_reply(&mut self, write: &LoggedWrite<'_>) {
        let Exchange { act, mark, request, reply, rows_at_stake, .. } = write.exchange;
        self.verdict.uncompared_acts.remove(act);
        self.verdict.compared_replies += usize::from(!matches!(reply, Reply::Missing));
        self.verdict.compared_errors += usize::from(matches!(reply, Reply::Error(_)));
        let Some(entry) = write.contradiction() else { return };
        let ReplayedEntry { index, message_type, outcome, detail, .. } = entry;
        let reply = format!("{reply:?}");
        let line = format!("entry {index}, {message_type}: {outcome} ({detail}), but {mark}, {request}: {reply:.200}");
        self.verdict.add(line, !rows_at_stake.is_empty() && self.is_doubted(entry));
    }

    fn is_excused(&self, difference: &str, backup_index: u64) -> bool {
        if self.record.surplus_rows.iter().any(|row| difference == format!("{row}: only the server has it")) {
            return true;
        }
        self.writes
            .iter()
            .filter(|write| write.exchange.rows_at_stake.iter().any(|row| is_about(difference, row)))
            .flat_map(|write| &write.entries)
            .any(|entry| entry.index <= backup_index && can_explain(entry, difference) && self.is_doubted(entry))
    }

    fn state(&self, tables: &[TableName], options: &[&str], source: &str) -> Value {
        let names = tables.iter().map(|table| table.name()).collect::<Vec<_>>().join(",");
        raftscope(self.dir, &[&["state", "--unsafe-show-secrets", "--tables", &names], options].concat(), source)
    }

    fn compare_backup(&mut self, backup: &Backup) {
        let tables = saved_tables(self.version);
        let printed: Value = serde_json::from_slice(&fs::read(self.dir.join(&backup.printed_file)).unwrap()).unwrap();
        let index = printed["SnapshotMeta"][0]["Index"].as_u64().unwrap();
        let replayed = self.state(&[&tables[..], &[CLAIMS]].concat(), &["--until", &index.to_string()], BARE_LOG);
        self.verdict.filled_tables.extend(tables.iter().filter(|table| replayed[table.name()][0].is_object()));

        // Nomad prints only some tables. The others come from the records of the same backup.
        let (shown, others): (Vec<_>, Vec<_>) = tables.iter().partition(|table| printed.get(table.name()).is_some());
        assert!(shown.len() >= 15, "{shown:?}");
        let mut found = differences(&replayed, &printed, &shown, self.version);
        found.extend(differences(&replayed, &self.state(&others, &[], &backup.file), &others, self.version));
        if let Some(claims) = &backup.claims {
            let [ours, theirs] = [&replayed[CLAIMS.name()], claims].map(claims_without_ids);
            found.extend(differences(&ours, &theirs, &[CLAIMS], self.version));
        }
        for line in found {
            if self.seen.insert(line.clone()) {
                self.verdict.add(format!("{} at {index}: {line}", backup.file), self.is_excused(&line, index));
            }
        }
    }

    /// If all tables agree, `audit` must not claim that a snapshot disagrees with the replay.
    fn check_audit(&mut self) {
        if !self.seen.is_empty() {
            return;
        }
        let audit = raftscope(self.dir, &["audit", "--all"], RAFT_DIRECTORY);
        let mismatches = audit["findings"].as_array().unwrap().iter().filter(|row| row["kind"] == "snapshot_mismatch");
        self.verdict.differences.extend(mismatches.map(Value::to_string));
    }
}

pub fn judge(dir: &Path, version: Version) -> Verdict {
    let record = &Record::load(dir);
    let entries = replayed_entries(dir);
    let writes = &logged_writes(&record.exchanges, &entries);
    let purges = ["NodeDeregisterRequestType", "NodeBatchDeregisterRequestType"];
    let verdict = Verdict {
        uncompared_acts: record.exchanges.iter().map(|exchange| exchange.act.clone()).collect(),
        has_lost_node: entries.iter().any(|entry| ["down", "disconnected"].contains(&text(&entry.body, "Status"))),
        has_purged_node: entries.iter().any(|entry| purges.contains(&entry.message_type.as_str())),
        ..Verdict::default()
    };
    let mut trial = Trial { dir, version, record, writes, seen: BTreeSet::new(), verdict };
    for write in writes {
        trial.compare_reply(write);
    }
    for backup in &record.backups {
        trial.compare_backup(backup);
    }
    trial.check_audit();
    trial.verdict
}
