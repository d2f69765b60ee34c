//! Decides whether the log is of the ledger's cluster. The proof can come at any entry, so the decision waits for the
//! commit.

use std::sync::Arc;

use rusqlite::{Connection, Result as Sqlite};

use super::Written;
use super::run::Run;
use crate::fsm::state::State;
use crate::ledger::sql::{CachedQueries, int, stored};
use crate::ledger::{LedgerProblem, owner};
use crate::types::{Index, JobKey, Term};

#[derive(Default)]
pub(super) struct ClusterProof {
    /// The ledger and the log have an entry, a snapshot or a child job in common.
    pub is_likely: bool,
    /// They have the cluster's ID in common, or an entry with its time to the nanosecond.
    pub is_certain: bool,
    /// The log's IDs (Nomad 0.12 and newer), in order. The backup of another cluster brings its ID along.
    ids: Vec<ClusterId>,
    saved_ids: usize,
    /// True if the ledger knows the log's first ID.
    shares_id: bool,
    /// The first entry whose content contradicts the ledger's. Only a common ID shows that the cluster is the same.
    doubted_entry: Option<Index>,
}

struct ClusterId {
    id: Arc<str>,
    /// The last index at which it was seen.
    last: Index,
}

impl ClusterProof {
    pub fn holds(&self) -> bool {
        self.is_likely || self.is_certain
    }

    pub fn recognise_base(&mut self, run: &Run<'_>, state: &State, term: Term) -> Sqlite<()> {
        self.is_certain = run.ranges.ledger_last.is_none();
        self.note_id(run, state)?;
        self.is_likely = !self.is_certain
            && (ends_with_base(run, state, term)? || (run.ledger.is_migrating && knows_a_child(run.conn(), state)?));
        Ok(())
    }

    pub fn note_id(&mut self, run: &Run<'_>, state: &State) -> Sqlite<()> {
        let Some(id) = state.cluster_id() else { return Ok(()) };
        // Later IDs prove nothing: any cluster can restore this one's backup.
        if self.ids.is_empty() {
            self.shares_id = knows_id(run.conn(), id)?;
            self.is_certain |= self.shares_id;
        }
        self.ids.pop_if(|known| known.id == *id);
        self.ids.push(ClusterId { id: id.clone(), last: run.ranges.end });
        Ok(())
    }

    pub fn doubt_entry(&mut self, entry: Index) {
        self.doubted_entry.get_or_insert(entry);
    }

    /// Refuses a log whose entry has other bytes, unless its state has an ID that the ledger knows. Different clusters can
    /// have the same first entries, but not the same ID. If either ID is missing so far, the decision waits for the
    /// commit.
    pub fn check_variant(&mut self, run: &Run<'_>, state: &State, entry: Index) -> Written {
        let Some(id) = state.cluster_id() else { return Ok(()) };
        if knows_id(run.conn(), id)? {
            self.shares_id = true;
        } else if run.conn().meta("cluster_id")?.is_some() {
            return self.refuse_entry(run, entry);
        }
        Ok(())
    }

    /// Refuses a log whose entry at this index cannot be part of the ledger's history.
    pub fn refuse_entry<T>(&self, run: &Run<'_>, entry: Index) -> Result<T, LedgerProblem> {
        self.check_id(run)?;
        other(format!("entry {entry} has other content"))
    }

    /// Refuses a log whose ID differs from the ledger's, unless their entries link them.
    fn check_id(&self, run: &Run<'_>) -> Written {
        match (run.conn().meta("cluster_id")?, self.ids.first()) {
            _ if self.is_certain => Ok(()),
            (Some(known), Some(here)) => other(format!("its ID is {known}, this log's is {}", here.id)),
            (Some(known), None) if run.removed.overwritten.is_some() => other(format!("its ID is {known}")),
            _ => Ok(()),
        }
    }

    /// `state` is the replay's latest.
    pub fn check(&mut self, run: &Run<'_>, state: &State) -> Written {
        self.note_id(run, state)?;
        self.check_id(run)?;
        if let Some(entry) = self.doubted_entry
            && !self.shares_id
        {
            return self.refuse_entry(run, entry);
        }
        let Some(last) = run.ranges.ledger_last else { return Ok(()) };
        if self.holds() || !run.has_changes() {
            return Ok(());
        }
        let reason = if run.ranges.base > last {
            format!("it ends at entry {last}, and this log begins after that")
        } else {
            "no entry is in both".to_owned()
        };
        let Some(id) = owner::cluster_id(state).filter(|_| run.ledger.is_migrating) else { return other(reason) };
        Err(LedgerProblem::Io(std::io::Error::other(format!(
            "the ledger's cluster was not recorded, {reason}; if both are of one cluster, run \
             `sqlite3 FILE \"INSERT INTO meta VALUES ('cluster_id', '{id}')\"` and try again"
        ))))
    }

    pub fn save_ids(&mut self, run: &Run<'_>) -> Sqlite<()> {
        let conn = run.conn();
        let ids = &self.ids;
        let before = |last: Index| format!("cluster_id_before_{}", last.next());
        for (at, ClusterId { id, last }) in ids.iter().enumerate().skip(self.saved_ids) {
            match conn.meta("cluster_id")? {
                None => conn.put_meta("cluster_id", id)?,
                Some(known) if *known != **id && run.ranges.is_past_ledger(*last) => {
                    conn.put_meta(
                        &before(
                            ids.iter()
                                .take(at)
                                .next_back()
                                .map_or(run.ranges.ledger_last.unwrap_or_default(), |id| id.last),
                        ),
                        &known,
                    )?;
                    conn.put_meta("cluster_id", id)?;
                }
                Some(_) if !knows_id(run.conn(), id)? => conn.put_meta(&before(*last), id)?,
                Some(_) => {}
            }
        }
        self.saved_ids = ids.len();
        self.is_certain = self.holds();
        Ok(())
    }
}

fn knows_id(conn: &Connection, id: &str) -> Sqlite<bool> {
    conn.has("SELECT 1 FROM meta WHERE key GLOB 'cluster_id*' AND value = ?", [id])
}

/// Returns true if the ledger ends with a snapshot that has the index, the term and the jobs of the log's base.
fn ends_with_base(run: &Run<'_>, state: &State, term: Term) -> Sqlite<bool> {
    if run.ranges.ledger_last != Some(run.ranges.base) {
        return Ok(false);
    }
    let sql = "SELECT DISTINCT namespace, job FROM job_row JOIN snapshot USING (idx)
                WHERE idx = ? AND snapshot.term = ? AND status NOT NULL";
    let jobs: Vec<(String, String)> =
        run.conn().rows(sql, [stored(run.ranges.base), int(term.0)], |row| row.try_into())?;
    Ok(!jobs.is_empty()
        && jobs.len() == state.jobs().count()
        && jobs.into_iter().all(|(namespace, id)| state.job(&JobKey::new(namespace, id)).is_some()))
}

/// Schema 4 has no cluster ID. A child's name holds its launch time, so together with its entry it serves as one.
fn knows_a_child(conn: &Connection, state: &State) -> Sqlite<bool> {
    let mut query = conn.prepare("SELECT namespace, job, idx FROM job_row WHERE parent IS NOT NULL")?;
    let mut rows = query.query([])?;
    while let Some(row) = rows.next()? {
        let key = JobKey::new(row.get::<_, String>(0)?, row.get::<_, String>(1)?);
        let idx = row.get::<_, i64>(2)?;
        if state.job(&key).is_some_and(|job| int(job.job_modify_index.0) == idx) {
            return Ok(true);
        }
    }
    Ok(false)
}

fn other<T>(differs: String) -> Result<T, LedgerProblem> {
    Err(LedgerProblem::OtherCluster(differs))
}
