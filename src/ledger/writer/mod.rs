//! The one writer: listens to a replay and inserts what is new.

mod entries;
mod events;
mod specs;

use std::collections::{BTreeMap, HashMap, HashSet};
use std::sync::Arc;

use rusqlite::{Connection, OptionalExtension, Result as Sqlite, ToSql, params};

use super::file::NewLedger;
use super::unrecorded::Unrecorded;
use super::{Ledger, LedgerError, LedgerProblem, findings, owner};
use crate::audit::Audited;
use crate::entry::message_type::MessageTypes;
use crate::evidence::{Damage, Record};
use crate::fsm::id::Word;
use crate::fsm::row::{Children, GroupSummary, Job, Summary};
use crate::fsm::state::State;
use crate::history::Event;
use crate::questions::spec::JobPasts;
use crate::replay::{Rebased, Replayed, Subscriber};
use crate::rows::Bodies;
use crate::types::{Index, IndexSpan, JobKey, Position, Term};
use entries::EntryRow;

/// Writes what a replay shows. Entries that the ledger has already are compared and not written again. From the first one
/// on that the ledger lacks, or has in another form, everything is. [`LedgerWriter::finish`] returns the first error of all
/// this, and keeps the ledger as it was if this run knows less.
pub struct LedgerWriter<'b> {
    ledger: Ledger,
    types: MessageTypes,
    /// All that decides what entries do: the Nomad version, mostly.
    rules: String,
    /// The last entry or snapshot that the ledger had before; -1 for a new one.
    last: i64,
    /// The last one that stays as it is.
    known: i64,
    /// Where the replay began, and how far it came.
    range: (Index, Index),
    /// The log has every entry between this one and the base.
    before_log: Index,
    /// The ledger and the log have an entry or the cluster's ID in common.
    is_same: bool,
    /// The ledger's last entries were replayed by others.
    has_other_rules: bool,
    has_new_section: bool,
    /// The log has lost an entry that the ledger has.
    is_damaged: bool,
    /// The first and last entry that the log has replaced since the last run.
    replaced: IndexSpan,
    /// The log's, if the ledger also keeps specifications.
    specs: Option<&'b dyn Bodies>,
    /// The specifications in entries without a state, until the next snapshot.
    pasts: JobPasts,
    /// The entries before the base wait here until the base shows whose they are; `None` after that.
    before_base: Option<Vec<EntryRow>>,
    /// Those of them that were new to the ledger.
    added_before_base: HashSet<Index>,
    error: Option<LedgerProblem>,
}

type Written = Result<(), LedgerProblem>;

impl Ledger {
    /// The writer for one replay. `rules` names all that decides what entries do.
    pub fn writer<'b>(self, rules: String, types: MessageTypes) -> Result<LedgerWriter<'b>, LedgerError> {
        let last = "SELECT max(idx) FROM (SELECT max(idx) AS idx FROM entry UNION ALL SELECT max(idx) FROM snapshot)";
        let known = self.conn.query_row(last, [], |row| row.get::<_, Option<i64>>(0));
        let before = known.and_then(|known| Ok((known, meta(&self.conn, "rules")?)));
        let (known, known_rules) = before.map_err(|error| self.failed(error.into()))?;
        // No upgrade leads to or from rules that no release has.
        let is_release = |rules: &str| rules.starts_with(|c: char| c.is_ascii_digit());
        if let Some(kept) = known_rules.as_deref().filter(|kept| is_release(kept) != is_release(&rules)) {
            let text = format!("this ledger cannot continue as {rules}; give --rules {kept}, or name another file");
            return Err(self.failed(std::io::Error::other(text).into()));
        }
        Ok(LedgerWriter {
            last: known.unwrap_or(-1),
            known: known.unwrap_or(-1),
            range: (Index(0), Index(0)),
            before_log: Index(0),
            is_same: known.is_none(),
            has_other_rules: known_rules.is_some_and(|known| known != rules),
            has_new_section: false,
            is_damaged: false,
            replaced: None,
            specs: None,
            pasts: JobPasts::default(),
            before_base: Some(Vec::new()),
            added_before_base: HashSet::new(),
            error: None,
            ledger: self,
            types,
            rules,
        })
    }
}

impl<'b> LedgerWriter<'b> {
    /// Also keeps each submitted specification. `bodies` are those of the log. From now on only the file's owner can read
    /// it, since specifications hold secrets.
    pub fn keep_specs(&mut self, bodies: &'b dyn Bodies) {
        self.specs = Some(bodies);
        self.attempt(|writer| Ok(writer.ledger.make_private()?));
    }

    /// Marks what an audit of the same replay found and the ledger knew before.
    pub fn mark_known(&mut self, audited: &mut Audited) {
        self.attempt(|writer| Ok(findings::mark_known(&writer.ledger.conn, audited, writer.last)?));
    }

    /// Saves what people did.
    pub fn write_events(&mut self, events: &[Event]) {
        self.attempt(|writer| writer.replace_events(events));
    }

    /// Why [`LedgerWriter::finish`] will leave the ledger as it was, after a replay without an error.
    pub fn unsaved(&self) -> Option<String> {
        let (end, last) = (int(self.range.1.0), self.last);
        match self.replaced {
            _ if self.error.is_some() => None,
            _ if self.is_damaged => Some("this log has lost entries that the ledger has".into()),
            None if end < last => Some(format!("this run ends at entry {end}, and the ledger at {last}")),
            None if self.is_question() && !self.ledger.is_migrating && self.specs.is_none() => {
                Some("it has these entries under other rules".into())
            }
            _ => None,
        }
    }

    /// Other rules without a new entry are only somebody's question, which changes no finding.
    fn is_question(&self) -> bool {
        self.has_other_rules && self.replaced.is_none() && int(self.range.1.0) == self.last
    }

    /// Saves what an audit of the same replay found, adds to it what only the ledger knows, and ends the transaction.
    /// `state` is where the replay ended. Also returns the first and last entry that the log has replaced since the last run.
    pub fn finish(mut self, state: &State, audited: &mut Audited) -> Result<(Ledger, IndexSpan), LedgerError> {
        self.attempt(|writer| writer.end(state, audited));
        match self.error {
            Some(problem) => Err(self.ledger.failed(problem)),
            None => Ok((self.ledger, self.replaced)),
        }
    }

    fn attempt(&mut self, write: impl FnOnce(&mut Self) -> Written) {
        if self.error.is_none() {
            self.error = write(self).err();
        }
    }

    fn end(&mut self, state: &State, audited: &mut Audited) -> Written {
        self.compare_cluster(state)?;
        self.write_past_specs()?;
        let conn = &self.ledger.conn;
        findings::recall(conn, &mut audited.faults)?;
        if self.unsaved().is_some() {
            conn.execute_batch("ROLLBACK")?;
            self.replaced = None;
        } else {
            findings::complete(conn, &audited.faults)?;
            // Older entries were audited when their rules were in force.
            let section = "SELECT max(idx) FROM snapshot WHERE role = 'rules'";
            let section = conn.query_row(section, [], |row| row.get::<_, Option<i64>>(0))?.unwrap_or_default();
            if !self.is_question() || self.known < self.last {
                findings::replace(conn, audited, self.range.0.max(Index(section.unsigned_abs())))?;
            }
            if self.specs.is_some() {
                Unrecorded::Specs.filled_after(conn, self.before_log)?;
            }
            put_meta(conn, "raftscope", env!("CARGO_PKG_VERSION"))?;
            conn.execute_batch(
                "INSERT OR REPLACE INTO meta SELECT 'first_idx', min(idx) FROM entry;
                 INSERT OR REPLACE INTO meta SELECT 'last_idx', max(idx) FROM entry;
                 INSERT OR IGNORE INTO meta
                 SELECT 'base_kind', iif(idx = 0, 'empty', 'snapshot') FROM snapshot WHERE role = 'base'
                 UNION ALL SELECT 'base_idx', idx FROM snapshot WHERE role = 'base'
                 UNION ALL SELECT 'base_term', term FROM snapshot WHERE role = 'base';
                 COMMIT",
            )?;
            self.ledger.new.take().map_or(Ok(()), NewLedger::finish)?;
        }
        Ok(())
    }

    /// Every cluster has an ID, which its first leader writes (Nomad 0.12 and newer).
    fn compare_cluster(&mut self, state: &State) -> Written {
        let here = state.cluster_id().map(|id| &**id);
        let known: Option<String> = meta(&self.ledger.conn, "cluster_id")?;
        match (known, here) {
            (Some(known), Some(here)) if known == here || self.had_cluster_id(here)? => self.is_same = true,
            (Some(known), Some(here)) => return other(format!("its ID is {known}, this log's is {here}")),
            (Some(known), None) if self.replaced.is_some() => return other(format!("its ID is {known}")),
            (None, Some(here)) => put_meta(&self.ledger.conn, "cluster_id", here)?,
            _ => {}
        }
        Ok(())
    }

    fn had_cluster_id(&self, id: &str) -> Sqlite<bool> {
        let sql = "SELECT EXISTS (SELECT 1 FROM meta WHERE key GLOB 'cluster_id_before_*' AND value = ?)";
        self.ledger.conn.query_row(sql, [id], |row| row.get(0))
    }

    /// The backup of another cluster brings its ID along.
    fn follow_cluster_id(&mut self, restored: Rebased<'_>) -> Written {
        let (Some(before), Some(after)) = (restored.before.cluster_id(), restored.state.cluster_id()) else {
            return Ok(());
        };
        let conn = &self.ledger.conn;
        if before != after && meta(conn, "cluster_id")?.is_none_or(|known| *known == **before) {
            put_meta(conn, &format!("cluster_id_before_{}", restored.index), before)?;
            put_meta(conn, "cluster_id", after)?;
        }
        Ok(())
    }

    fn begin(&mut self, state: &State, index: Index, term: Term) -> Written {
        self.range = (index, index);
        let idx = int(index.0);
        self.compare_cluster(state)?;
        let before_base = self.before_base.take().unwrap_or_default();
        let step_back = |before: Index, row: &EntryRow| if row.index == before { before.prev() } else { before };
        self.before_log = before_base.iter().rev().fold(index, step_back);
        self.is_same = self.is_same || (self.ledger.is_migrating && self.knows_a_child(state)?);
        self.write_before_base(&before_base)?;
        if idx <= self.known && !(self.is_same && self.is_unsure(idx)?) {
            return Ok(());
        }
        if !self.is_same {
            return Err(self.unrelated(state));
        }
        self.forget_after(index)?;
        self.write_state(if self.last < 0 { "base" } else { "gap" }, (index, term), state, None)
    }

    /// Schema 4 has no cluster ID. A child's name holds its launch time, so together with its entry it serves as one.
    fn knows_a_child(&self, state: &State) -> Sqlite<bool> {
        let mut query = self.ledger.conn.prepare("SELECT namespace, job, idx FROM job_row WHERE parent IS NOT NULL")?;
        let mut rows = query.query([])?;
        while let Some(row) = rows.next()? {
            let (key, idx) = (JobKey::new(row.get::<_, String>(0)?, row.get::<_, String>(1)?), row.get::<_, i64>(2)?);
            if state.job(&key).is_some_and(|job| int(job.job_modify_index.0) == idx) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// The refusal of a log that has nothing in common with the ledger.
    fn unrelated(&self, state: &State) -> LedgerProblem {
        let reason = format!("it ends at entry {}, and this log begins after that", self.last);
        let Some(id) = owner::cluster_id(state).filter(|_| self.ledger.is_migrating) else {
            return LedgerProblem::OtherCluster(reason);
        };
        LedgerProblem::Io(std::io::Error::other(format!(
            "the ledger's cluster was not recorded, {reason}; if both are of one cluster, run \
             `sqlite3 FILE \"INSERT INTO meta VALUES ('cluster_id', '{id}')\"` and try again"
        )))
    }

    /// Whether the ledger lacks the outcome of an entry between its last snapshot and this one, and so does not know the state here.
    fn is_unsure(&self, idx: i64) -> Sqlite<bool> {
        let sql = "SELECT (SELECT count(*) FROM entry WHERE idx > s.idx AND idx <= ?1 AND outcome != 'unknown')
                          < ?1 - s.idx
                     FROM (SELECT max(idx) AS idx FROM snapshot WHERE idx <= ?1) s";
        self.ledger.conn.query_row(sql, [idx], |row| Ok(row.get::<_, Option<bool>>(0)?.unwrap_or_default()))
    }

    fn write_entry(&mut self, entry: &Replayed<'_>) -> Written {
        let record = entry.record;
        self.range.1 = record.index;
        let idx = int(record.index.0);
        let row = EntryRow::of(record);
        if idx <= self.known && !self.differs(entry, &row)? {
            return Ok(());
        }
        if !self.is_same {
            return other("no entry is in both".to_owned());
        }
        self.insert_entry(&row, entry.step.outcome.word(), entry.detail())?;
        self.write_changes(idx, entry)?;
        if self.has_other_rules && !std::mem::replace(&mut self.has_new_section, true) {
            self.write_state("rules", (record.index, record.term), entry.state, None)?;
        }
        Ok(())
    }

    /// Compares an entry with the one that the ledger has at its index, and forgets what the ledger has from there on if
    /// they differ. A follower gives up the end of its log if a new leader has other entries there; the ledger does the
    /// same. If the leader is the same, one of two copies is damaged or lacks the entry.
    fn differs(&mut self, entry: &Replayed<'_>, row: &EntryRow) -> Result<bool, LedgerProblem> {
        let record = entry.record;
        let (index, term) = (record.index, int(record.term.0));
        let known = {
            let sql = "SELECT term, hash FROM entry WHERE idx = ? AND outcome != 'unknown'";
            let mut known = self.ledger.conn.prepare_cached(sql)?;
            let row = known.query_row([int(index.0)], |row| Ok((row.get::<_, i64>(0)?, row.get::<_, String>(1)?)));
            row.optional()?
        };
        match known {
            Some((known_term, known_hash)) if known_term == term && known_hash == row.hash => {
                self.is_same |= row.identifies_cluster();
                return Ok(false);
            }
            // Each server writes the first configuration by itself.
            Some(_) if index == Index(1) => return Ok(false),
            Some(_) if !self.is_same => return other(format!("entry {index} has other content")),
            Some((known_term, _)) if known_term < term => {
                self.replaced = Some((index, Index(self.last.unsigned_abs())));
            }
            None if self.begins_after(index)? => return Ok(false),
            None => {}
            // Different clusters can have the same first entries, but not the same ID.
            Some(_) => {
                let known = meta(&self.ledger.conn, "cluster_id")?;
                if known.is_none() || known.as_deref() != entry.state.cluster_id().map(|id| &**id) {
                    return other(format!("entry {index} has other content"));
                }
            }
        }
        self.forget_after(index.prev())?;
        Ok(true)
    }

    fn begins_after(&self, index: Index) -> Sqlite<bool> {
        let sql = "SELECT NOT EXISTS (SELECT 1 FROM entry WHERE idx < ? AND outcome != 'unknown')";
        self.ledger.conn.query_row(sql, [int(index.0)], |row| row.get(0))
    }

    fn forget_after(&mut self, last: Index) -> Sqlite<()> {
        self.known = int(last.0);
        for table in ["entry", "count_row", "job_row", "snapshot", "event", "spec"] {
            self.insert(&format!("DELETE FROM {table} WHERE idx > ?"), params![self.known])?;
        }
        Ok(())
    }

    /// Continues from a snapshot, which is what the server had.
    fn write_correction(&mut self, rebased: Rebased<'_>, role: &str) -> Written {
        let idx = int(rebased.index.0);
        if idx <= self.known {
            let known = "SELECT count(*) FROM snapshot WHERE idx = ? AND role IN ('differs', 'gap', 'restored')";
            let is_known: bool = self.ledger.conn.query_row(known, [idx], |row| row.get(0))?;
            if is_known || self.has_other_rules {
                return Ok(());
            }
            // The snapshot was made after the last run, which went on from a wrong state.
            self.forget_after(rebased.index)?;
        }
        let differences = Some(int(rebased.differences.len() as u64)).filter(|differences| *differences > 0);
        self.write_state(role, (rebased.index, rebased.term), rebased.state, differences)
    }

    /// Writes every job of a state from which the history continues, and ends those that are gone.
    fn write_state(&self, role: &str, (index, term): Position, state: &State, differences: Option<i64>) -> Written {
        let (conn, idx) = (&self.ledger.conn, int(index.0));
        self.insert(
            "INSERT INTO snapshot VALUES (NULL, ?, ?, ?, ?, ?)",
            params![idx, int(term.0), role, self.rules, differences],
        )?;
        put_meta(conn, "rules", &self.rules)?;
        let next = |table| conn.query_row(&format!("SELECT coalesce(max(id), 0) FROM {table}"), [], |row| row.get(0));
        let (last_job, last_count): (i64, i64) = (next("job_row")?, next("count_row")?);
        let mut keys: Vec<&JobKey> = state.jobs().map(|job| &job.key).collect();
        // A summary can outlive its job.
        keys.extend(state.summaries().map(|(key, _)| key));
        keys.sort_unstable();
        keys.dedup();
        for key in keys {
            let job = JobPair::now(key, state);
            if let Some(children) = job.counted() {
                self.insert_count(idx, key, None, Some(children))?;
            }
            if job.job.is_some() {
                self.insert_job(idx, key, &job, true)?;
            }
        }
        self.insert(
            "INSERT INTO job_row (idx, namespace, job, from_snapshot)
             SELECT ?, namespace, job, 1 FROM job_change WHERE until_idx IS NULL AND id <= ?",
            params![idx, last_job],
        )?;
        self.insert(
            "INSERT INTO count_row (idx, namespace, parent)
             SELECT ?, namespace, parent FROM count_change WHERE until_idx IS NULL AND id <= ? AND pending IS NOT NULL",
            params![idx, last_count],
        )?;
        Ok(())
    }

    fn write_changes(&self, idx: i64, entry: &Replayed<'_>) -> Sqlite<()> {
        let (net, state) = (entry.net, entry.state);
        if net.jobs.is_empty() && net.summaries.is_empty() {
            return Ok(());
        }
        let mut moved: HashMap<&JobKey, Children> = HashMap::new();
        for step in &entry.step.moves {
            self.insert_count(idx, &step.parent, Some((&step.child.id, &step.old, &step.new)), Some(step.after))?;
            moved.insert(&step.parent, step.after);
        }
        let mut before: BTreeMap<&JobKey, JobPair<'_>> = BTreeMap::new();
        for row in &net.jobs {
            before.entry(row.key).or_insert_with(|| JobPair::now(row.key, state)).job = row.before.map(|job| &**job);
        }
        for row in &net.summaries {
            let pair = before.entry(row.key).or_insert_with(|| JobPair::now(row.key, state));
            pair.summary = row.before.map(|summary| &**summary);
        }
        for (key, before) in before {
            let after = JobPair::now(key, state);
            let (known, children) = match moved.get(key) {
                Some(moved) => (Some(*moved), after.summary.and_then(|summary| summary.children)),
                None => (before.counted(), after.counted()),
            };
            if known != children {
                self.insert_count(idx, key, None, children)?;
            }
            if before.shown() != after.shown() {
                self.insert_job(idx, key, &after, false)?;
            }
        }
        Ok(())
    }

    fn insert_count(
        &self,
        idx: i64,
        parent: &JobKey,
        moved: Option<(&str, &Word, &Word)>,
        children: Option<Children>,
    ) -> Sqlite<()> {
        let [pending, running, dead] = counters(children);
        self.insert(
            "INSERT INTO count_row VALUES (NULL, ?, ?, ?, ?, ?, ?, ?, ?, ?)",
            params![
                idx,
                parent.namespace,
                parent.id,
                moved.map(|(child, ..)| child),
                moved.map(|(_, old, _)| old.as_str()).filter(|old| !old.is_empty()),
                moved.map(|(.., new)| new.as_str()),
                pending,
                running,
                dead,
            ],
        )
    }

    fn insert_job(&self, idx: i64, key: &JobKey, job: &JobPair<'_>, from_snapshot: bool) -> Sqlite<()> {
        let summary = job.summary.filter(|_| job.job.is_some());
        let [pending, running, dead] = counters(summary.and_then(|summary| summary.children));
        let job = job.job;
        self.insert(
            "INSERT INTO job_row VALUES (NULL, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?)",
            params![
                idx,
                key.namespace,
                key.id,
                job.map(|job| &*job.parent_id).filter(|parent| !parent.is_empty()),
                job.map(|job| job.kind.as_str()),
                job.map(|job| int(job.version)),
                job.map(|job| job.stop),
                job.map(|job| job.status.as_str()),
                pending,
                running,
                dead,
                summary.map(|summary| group_numbers(&summary.groups)),
                from_snapshot,
            ],
        )
    }

    fn insert(&self, sql: &str, values: &[&dyn ToSql]) -> Sqlite<()> {
        self.ledger.conn.prepare_cached(sql)?.execute(values).map(drop)
    }
}

/// A job and its summary; either can be missing.
#[derive(Clone, Copy)]
struct JobPair<'a> {
    job: Option<&'a Job>,
    summary: Option<&'a Summary>,
}

impl<'a> JobPair<'a> {
    fn now(key: &JobKey, state: &'a State) -> Self {
        JobPair { job: state.job(key).map(|job| &**job), summary: state.summary(key).map(|summary| &**summary) }
    }

    /// All that `job_row` has of it.
    fn shown(&self) -> impl PartialEq + use<'a> {
        let summary = self.summary.map(|summary| (summary.children, &summary.groups));
        self.job.map(|job| (&job.parent_id, &job.kind, job.version, job.stop, &job.status, summary))
    }

    /// The children of a parent. Every other job has three zeros, which say nothing.
    fn counted(&self) -> Option<Children> {
        let is_parent = self.job.is_some_and(Job::is_parent);
        self.summary?.children.filter(|children| is_parent || *children != Children::default())
    }
}

impl Subscriber for LedgerWriter<'_> {
    fn wants_unreplayed(&self) -> bool {
        true
    }

    fn unreplayed(&mut self, record: &Record<'_>) {
        if let Some(rows) = &mut self.before_base {
            rows.push(EntryRow::of(record));
        }
        if self.specs.is_some() {
            self.pasts.unreplayed(record);
        }
    }

    fn base(&mut self, state: &State, index: Index, term: Term) {
        self.attempt(|writer| {
            writer.begin(state, index, term)?;
            writer.write_snapshot_specs(state, index)
        });
    }

    fn entry(&mut self, entry: Replayed<'_>) {
        self.attempt(|writer| {
            writer.write_entry(&entry)?;
            let jobs = entry.net.jobs.iter().filter_map(|row| row.after);
            writer.write_specs(jobs.filter(|job| job.job_modify_index == entry.record.index), entry.state, None)
        });
    }

    fn rebase(&mut self, rebased: Rebased<'_>) {
        self.attempt(|writer| {
            writer.write_correction(rebased, if rebased.differences.is_empty() { "gap" } else { "differs" })?;
            writer.write_snapshot_specs(rebased.state, rebased.index)
        });
    }

    fn restore(&mut self, restored: Rebased<'_>) {
        self.attempt(|writer| {
            writer.follow_cluster_id(restored)?;
            writer.write_correction(restored, "restored")?;
            writer.write_snapshot_specs(restored.state, restored.index)
        });
    }

    fn damage(&mut self, damage: &Damage) {
        self.attempt(|writer| {
            let sql = "SELECT EXISTS (SELECT 1 FROM entry WHERE idx BETWEEN ? AND ?)";
            let Some(first) = damage.first else { return Ok(()) };
            let lost = [int(first.0), int(damage.last.unwrap_or(first).0).min(writer.last)];
            writer.is_damaged |= writer.ledger.conn.query_row(sql, lost, |row| row.get::<_, bool>(0))?;
            Ok(())
        });
    }

    fn is_done(&self) -> bool {
        self.error.is_some()
    }
}

fn counters(children: Option<Children>) -> [Option<i64>; 3] {
    children.map_or([None; 3], |children| children.as_array().map(Some))
}

/// The numbers of a job's task groups, as `groups` has them.
fn group_numbers(groups: &[(Arc<str>, GroupSummary)]) -> String {
    let numbers = |group: &GroupSummary| {
        let GroupSummary { queued, complete, failed, running, starting, lost, unknown } = *group;
        (queued, complete, failed, running, starting, lost, unknown)
    };
    let groups: BTreeMap<&str, _> = groups.iter().map(|(name, group)| (&**name, numbers(group))).collect();
    // Texts and numbers always become JSON.
    serde_json::to_string(&groups).unwrap_or_default()
}

fn meta(conn: &Connection, key: &str) -> Sqlite<Option<String>> {
    conn.query_row("SELECT value FROM meta WHERE key = ?", [key], |row| row.get(0)).optional()
}

fn put_meta(conn: &Connection, key: &str, value: &str) -> Sqlite<()> {
    conn.execute("INSERT OR REPLACE INTO meta VALUES (?, ?)", [key, value]).map(drop)
}

fn other<T>(differs: String) -> Result<T, LedgerProblem> {
    Err(LedgerProblem::OtherCluster(differs))
}

/// SQLite's integers are signed; no index comes near the limit.
pub(super) fn int(n: u64) -> i64 {
    i64::try_from(n).unwrap_or(i64::MAX)
}
