//! Decides whether the log is of the ledger's cluster. The proof can come at any entry, so the verdict waits for the commit.

use std::sync::Arc;

use rusqlite::Result as Sqlite;

use super::{LedgerWriter, Written};
use crate::fsm::state::State;
use crate::ledger::sql::{CachedQueries, int};
use crate::ledger::{LedgerProblem, owner};
use crate::types::{JobKey, Term};

#[derive(Default)]
pub(super) struct ClusterProof {
    /// The ledger and the log have an entry, a snapshot or a child job in common.
    pub is_likely: bool,
    /// They have the cluster's ID in common, or an entry with its time to the nanosecond.
    pub is_certain: bool,
    /// The log's IDs (Nomad 0.12 and newer), in order. The backup of another cluster brings its ID along.
    ids: Vec<ClusterId>,
    saved_ids: usize,
}

struct ClusterId {
    id: Arc<str>,
    /// The last index at which it was seen.
    last: i64,
}

impl ClusterProof {
    pub fn holds(&self) -> bool {
        self.is_likely || self.is_certain
    }
}

impl LedgerWriter<'_> {
    pub(super) fn recognise_base(&mut self, state: &State, term: Term) -> Sqlite<()> {
        self.cluster.is_certain = self.last < 0;
        self.note_cluster_id(state)?;
        self.cluster.is_likely = !self.cluster.is_certain
            && (self.ends_with_base(state, term)? || (self.ledger.is_migrating && self.knows_a_child(state)?));
        Ok(())
    }

    pub(super) fn note_cluster_id(&mut self, state: &State) -> Sqlite<()> {
        let Some(id) = state.cluster_id() else { return Ok(()) };
        // Later IDs prove nothing: any cluster can restore this one's backup.
        if self.cluster.ids.is_empty() {
            self.cluster.is_certain |= self.knows_id(id)?;
        }
        self.cluster.ids.pop_if(|known| known.id == *id);
        self.cluster.ids.push(ClusterId { id: id.clone(), last: self.end });
        Ok(())
    }

    pub(super) fn knows_id(&self, id: &str) -> Sqlite<bool> {
        self.ledger.conn.has("SELECT 1 FROM meta WHERE key GLOB 'cluster_id*' AND value = ?", [id])
    }

    /// Returns true if the ledger ends with a snapshot that has the index, the term and the jobs of the log's base.
    fn ends_with_base(&self, state: &State, term: Term) -> Sqlite<bool> {
        if self.base != self.last {
            return Ok(false);
        }
        let sql = "SELECT DISTINCT namespace, job FROM job_row JOIN snapshot USING (idx)
                    WHERE idx = ? AND snapshot.term = ? AND status NOT NULL";
        let jobs: Vec<(String, String)> = self.ledger.conn.rows(sql, [self.base, int(term.0)], |row| row.try_into())?;
        Ok(!jobs.is_empty()
            && jobs.len() == state.jobs().count()
            && jobs.into_iter().all(|(namespace, id)| state.job(&JobKey::new(namespace, id)).is_some()))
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

    /// Refuses a log whose ID differs from the ledger's, unless their entries link them.
    pub(super) fn check_cluster_id(&self) -> Written {
        match (self.ledger.conn.meta("cluster_id")?, self.cluster.ids.first()) {
            _ if self.cluster.is_certain => Ok(()),
            (Some(known), Some(here)) => other(format!("its ID is {known}, this log's is {}", here.id)),
            (Some(known), None) if self.replaced.is_some() => other(format!("its ID is {known}")),
            _ => Ok(()),
        }
    }

    /// `state` is the replay's latest.
    pub(super) fn check_cluster(&mut self, state: &State) -> Written {
        self.note_cluster_id(state)?;
        self.check_cluster_id()?;
        if self.cluster.holds() || self.last < 0 || !self.has_changes() {
            return Ok(());
        }
        let reason = match self.base > self.last {
            true => format!("it ends at entry {}, and this log begins after that", self.last),
            false => "no entry is in both".to_owned(),
        };
        let Some(id) = owner::cluster_id(state).filter(|_| self.ledger.is_migrating) else { return other(reason) };
        Err(LedgerProblem::Io(std::io::Error::other(format!(
            "the ledger's cluster was not recorded, {reason}; if both are of one cluster, run \
             `sqlite3 FILE \"INSERT INTO meta VALUES ('cluster_id', '{id}')\"` and try again"
        ))))
    }

    pub(super) fn save_cluster_ids(&mut self) -> Sqlite<()> {
        let (conn, ids) = (&self.ledger.conn, &self.cluster.ids);
        let before = |last: i64| format!("cluster_id_before_{}", last.saturating_add(1));
        for (at, ClusterId { id, last }) in ids.iter().enumerate().skip(self.cluster.saved_ids) {
            match conn.meta("cluster_id")? {
                None => conn.put_meta("cluster_id", id)?,
                Some(known) if *known != **id && *last > self.last => {
                    conn.put_meta(&before(ids.iter().take(at).next_back().map_or(self.last, |id| id.last)), &known)?;
                    conn.put_meta("cluster_id", id)?;
                }
                Some(_) if !self.knows_id(id)? => conn.put_meta(&before(*last), id)?,
                Some(_) => {}
            }
        }
        self.cluster.saved_ids = ids.len();
        self.cluster.is_certain = self.cluster.holds();
        Ok(())
    }
}

pub(super) fn other<T>(differs: String) -> Result<T, LedgerProblem> {
    Err(LedgerProblem::OtherCluster(differs))
}
