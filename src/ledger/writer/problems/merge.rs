//! Replaces the ledger's problems within the range of a run, and joins those that cross an end of the range.
//!
//! ```text
//! ledger   ──────┤ replaced by the run ├──────
//!              start                  end
//! ```
//!
//! The stored problems and the run's are grouped by key into chains, and each chain is joined by itself:
//!
//! 1. A stored problem that is open at the start goes on in one of the run's, or ends there (`chain.rs`).
//! 2. There is an end only if the ledger has later states. If the ledger has an open problem there, the run's last
//!    problem goes on in that one (`chain.rs`).
//! 3. If the ledger has none, the later runs may have been unable to see it. The run's problem then stays open until
//!    the ledger has evidence of its end (`unseen.rs`).
//!
//! Only the rows that have changed are written.

use std::collections::{HashMap, HashSet};

use rusqlite::{Connection, Result as Sqlite};

use super::chain::{LaterRows, MergeBoundary, ProblemChain};
use super::unseen::{ProblemForecast, UnseenProblems};
use crate::doctor::{Mark, ProblemKey, ProblemRecord};
use crate::ledger::store::problem::ProblemRow;
use crate::ledger::store::{self, NEVER};
use crate::ledger::unrecorded::Unrecorded;
use crate::ledger::writer::run::Run;
use crate::types::Index;

/// The objects whose problems a commit writes. The rows of all other objects stay as they are.
pub(super) enum MergedObjects {
    All,
    Only(HashSet<String>),
}

impl MergedObjects {
    fn contains(&self, object: &str) -> bool {
        match self {
            MergedObjects::All => true,
            MergedObjects::Only(objects) => objects.contains(object),
        }
    }
}

/// Replaces the problems after the entry `from`, up to the run's end.
pub(super) fn merge(
    run: &Run<'_>,
    problems: &[ProblemRecord],
    from: Index,
    objects: &MergedObjects,
    forecast: ProblemForecast<'_>,
) -> Sqlite<()> {
    if matches!(objects, MergedObjects::Only(objects) if objects.is_empty()) {
        return Ok(());
    }
    let conn = run.conn();
    let start = boundary(conn, from)?;
    let end = run.ledger_resumes()?.map(|idx| boundary(conn, idx)).transpose()?;
    let stored =
        store::problem::open_between(conn, from, end.map_or(NEVER, |end| end.idx), |object| objects.contains(object))?;
    let mut chains = chains(stored, problems, from, objects);

    let mut unseen = UnseenProblems::new(run, forecast);
    for chain in &mut chains {
        let Some(end) = end else {
            chain.join_start(start);
            continue;
        };
        // This run knows nothing of a problem that began after it, and does not cross the boundary.
        chain.stored.retain(|row| row.found <= run.ranges.end || row.holds_at(end.idx));
        chain.join_start(start);
        if !chain.stored.iter().any(|row| row.holds_at(end.idx)) {
            unseen.follow(chain, end)?;
        } else if chain.join_end(start, end) == LaterRows::Refuted {
            // A later checkpoint would bring the problem back.
            store::checkpoint::delete_from(conn, end.idx)?;
        }
    }
    write_changes(conn, &chains)?;
    Unrecorded::Problems.mark_recorded(conn, from, run.ranges.end)
}

/// A problem that does not cross a boundary ends with the next entry, if both states are known. At a snapshot after a
/// gap, it ends there at the latest.
fn boundary(conn: &Connection, idx: Index) -> Sqlite<MergeBoundary> {
    let was_replayed = store::states::is_replayed(conn, idx)?;
    let gap_after = if was_replayed { None } else { Some(store::states::before(conn, idx)?) };
    let end = if was_replayed && store::states::is_known(conn, idx.next())? { idx.next() } else { idx };
    Ok(MergeBoundary { idx, gap_after, end: Mark { or_earlier: true, ..store::times::mark(conn, end)? } })
}

/// Groups the stored rows and the run's problems by key.
fn chains(
    stored: Vec<ProblemRow>,
    problems: &[ProblemRecord],
    from: Index,
    objects: &MergedObjects,
) -> Vec<ProblemChain> {
    let mut chains: HashMap<ProblemKey, ProblemChain> = HashMap::new();
    for row in stored {
        chains.entry(current_key(&row.problem, problems)).or_default().stored.push(row);
    }
    for problem in problems.iter().filter(|problem| objects.contains(&problem.object)) {
        let row = ProblemRow { id: None, found: problem.since.index.max(from), problem: problem.clone() };
        chains.entry(problem.key()).or_default().due.push(row);
    }
    chains.into_values().collect()
}

/// What an older schema stored as a problem of its own can now be a stage of an outage, which has another key.
fn current_key(stored: &ProblemRecord, found: &[ProblemRecord]) -> ProblemKey {
    if stored.links.facts.is_some() {
        return stored.key();
    }
    let id = stored.clone().identified().id;
    found.iter().find(|problem| problem.id == id).unwrap_or(stored).key()
}

fn write_changes(conn: &Connection, chains: &[ProblemChain]) -> Sqlite<()> {
    let mut changed = Vec::new();
    for ProblemChain { stored, due } in chains {
        for row in stored.iter().filter(|row| !due.contains(row)) {
            store::problem::delete(conn, row)?;
        }
        changed.extend(due.iter().filter(|row| !stored.contains(row)));
    }
    // A new row must not take the ID of one that is yet to be written back.
    changed.sort_by_cached_key(|row| (row.id.is_none(), row.found, row.problem.key()));
    changed.into_iter().try_for_each(|row| store::problem::insert(conn, row))
}
