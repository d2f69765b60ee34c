//! Decides whether a log is of the ledger's cluster. The proof can come at any entry, so the decision waits for the
//! commit.

use std::collections::BTreeSet;
use std::sync::Arc;

use rusqlite::{Connection, Result as Sqlite};

use super::Written;
use super::run::Run;
use crate::fsm::state::State;
use crate::ledger::store::meta::MetaKey;
use crate::ledger::{LedgerProblem, owner, store};
use crate::types::{Index, Term};

#[derive(Default)]
pub(super) struct ClusterProof {
    /// True if the ledger and the log have an entry, a snapshot or a child job in common.
    pub is_likely: bool,
    /// True if they have the cluster's ID in common, or an entry with its time to the nanosecond.
    pub is_certain: bool,
    /// The log's IDs (Nomad 0.12 and newer), in order. The backup of another cluster brings its ID along.
    ids: Vec<ClusterId>,
    /// The ledger has this many of the `ids`.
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

    /// Looks for a proof in the replay's first state. A new ledger needs none.
    pub fn recognise_base(&mut self, run: &Run<'_>, state: &State, term: Term) -> Sqlite<()> {
        self.is_certain = run.ranges.ledger_last.is_none();
        self.note_id(run, state)?;
        self.is_likely = !self.is_certain
            && (ends_with_base(run, state, term)? || (run.ledger.is_migrating && knows_a_child(run.conn(), state)?));
        Ok(())
    }

    /// Notes the cluster's ID in the replay's latest state.
    pub fn note_id(&mut self, run: &Run<'_>, state: &State) -> Sqlite<()> {
        let Some(id) = state.cluster_id() else { return Ok(()) };
        // Later IDs prove nothing: any cluster can restore this one's backup.
        if self.ids.is_empty() {
            self.shares_id = store::meta::knows_cluster_id(run.conn(), id)?;
            self.is_certain |= self.shares_id;
        }
        self.ids.pop_if(|last| last.id == *id);
        self.ids.push(ClusterId { id: id.clone(), last: run.ranges.end });
        Ok(())
    }

    pub fn doubt_entry(&mut self, entry: Index) {
        self.doubted_entry.get_or_insert(entry);
    }

    /// Refuses a log whose entry has other bytes, unless its state has an ID that the ledger knows. Different clusters
    /// can have the same first entries, but not the same ID. If either ID is missing so far, the decision waits for the
    /// commit.
    pub fn check_variant(&mut self, run: &Run<'_>, state: &State, entry: Index) -> Written {
        let Some(id) = state.cluster_id() else { return Ok(()) };
        if store::meta::knows_cluster_id(run.conn(), id)? {
            self.shares_id = true;
        } else if stored_id(run)?.is_some() {
            return self.refuse_entry(run, entry);
        }
        Ok(())
    }

    /// Refuses a log whose entry at this index cannot be part of the ledger's history.
    pub fn refuse_entry<T>(&self, run: &Run<'_>, entry: Index) -> Result<T, LedgerProblem> {
        self.check_id(run)?;
        other_cluster(format!("entry {entry} has other content"))
    }

    /// Refuses a log whose ID differs from the ledger's, unless their entries link them.
    fn check_id(&self, run: &Run<'_>) -> Written {
        match (stored_id(run)?, self.ids.first()) {
            _ if self.is_certain => Ok(()),
            (Some(stored), Some(first)) => other_cluster(format!("its ID is {stored}, this log's is {}", first.id)),
            // Without an ID, the log must not overwrite anything.
            (Some(stored), None) if run.removed.overwritten.is_some() => other_cluster(format!("its ID is {stored}")),
            _ => Ok(()),
        }
    }

    /// Refuses a log that would change the ledger without a proof. `state` is the replay's latest.
    pub fn check(&mut self, run: &Run<'_>, state: &State) -> Written {
        self.note_id(run, state)?;
        self.check_id(run)?;
        if let Some(entry) = self.doubted_entry
            && !self.shares_id
        {
            return self.refuse_entry(run, entry);
        }
        // A refusal describes the file, in which nothing that this run has removed is gone.
        let Some(last) = run.ranges.ledger_last_at_start else { return Ok(()) };
        if self.holds() || !run.has_changes() {
            return Ok(());
        }
        let reason = if run.ranges.base > last {
            format!("it ends at entry {last}, and this log begins after that")
        } else {
            "no entry is in both".to_owned()
        };
        match owner::cluster_id(state) {
            Some(id) if run.ledger.is_migrating => Err(LedgerProblem::Io(std::io::Error::other(format!(
                "the ledger's cluster was not recorded, {reason}; if both are of one cluster, run \
             `sqlite3 FILE \"INSERT INTO meta VALUES ('cluster_id', '{id}')\"` and try again"
            )))),
            _ => other_cluster(reason),
        }
    }

    /// Saves the log's IDs. One that the log has after the ledger's end becomes the current ID, and any other is kept
    /// as an earlier one.
    pub fn save_ids(&mut self, run: &Run<'_>) -> Sqlite<()> {
        let conn = run.conn();
        for (position, ClusterId { id, last }) in self.ids.iter().enumerate().skip(self.saved_ids) {
            match stored_id(run)? {
                None => store::meta::put(conn, MetaKey::ClusterId, id)?,
                Some(stored) if *stored != **id && run.ranges.is_past_ledger(*last) => {
                    let previous = self.ids[..position].last();
                    let last_seen =
                        previous.map_or(run.ranges.ledger_last.unwrap_or_default(), |previous| previous.last);
                    store::meta::put_earlier_cluster_id(conn, &stored, last_seen)?;
                    store::meta::put(conn, MetaKey::ClusterId, id)?;
                }
                Some(_) if !store::meta::knows_cluster_id(conn, id)? => {
                    store::meta::put_earlier_cluster_id(conn, id, *last)?;
                }
                Some(_) => {}
            }
        }
        self.saved_ids = self.ids.len();
        self.is_certain = self.holds();
        Ok(())
    }
}

fn stored_id(run: &Run<'_>) -> Sqlite<Option<String>> {
    store::meta::get(run.conn(), MetaKey::ClusterId)
}

/// Returns true if the ledger ends with a snapshot that has the index, the term and the jobs of the log's base.
fn ends_with_base(run: &Run<'_>, state: &State, term: Term) -> Sqlite<bool> {
    let base = run.ranges.base;
    if run.ranges.ledger_last != Some(base) || !store::snapshot::has_position(run.conn(), base, term)? {
        return Ok(false);
    }
    let rows = store::job_row::in_range(run.conn(), &(base..=base))?;
    let jobs: BTreeSet<_> = rows.into_iter().filter(|row| row.values.is_some()).map(|row| row.job).collect();
    Ok(!jobs.is_empty() && jobs.len() == state.jobs().count() && jobs.iter().all(|job| state.job(job).is_some()))
}

/// Schema 4 has no cluster ID. A child's name holds its launch time, so together with its entry it serves as one.
fn knows_a_child(conn: &Connection, state: &State) -> Sqlite<bool> {
    store::job_row::has_child_row(conn, |row| state.job(&row.job).is_some_and(|job| job.job_modify_index == row.index))
}

fn other_cluster<T>(difference: String) -> Result<T, LedgerProblem> {
    Err(LedgerProblem::OtherCluster(difference))
}
