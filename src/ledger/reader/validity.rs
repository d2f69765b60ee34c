//! Finds the acts that are not certainly part of the current history. An act is *undone* if the cluster went back to an
//! earlier state. It is *unproven* if nothing shows that its entry was committed, so a new leader may have overwritten
//! it.

use std::collections::BTreeMap;

use rusqlite::{Connection, Result as Sqlite};

use super::events::PlacedAct;
use super::{LedgerFile, LedgerSpan};
use crate::cluster::acts::{Act, ActValidity};
use crate::ledger::ranges::EntryRanges;
use crate::ledger::store::undone::{UndoneReason, UndoneRow};
use crate::ledger::{LedgerError, store};
use crate::replay::range::{LogTimes, Range};
use crate::types::Index;

/// For the last entry of each copy with a proof, this has the last entry that the copies up to it have proven.
struct CommitProofs(BTreeMap<Index, Index>);

impl CommitProofs {
    fn read(conn: &Connection) -> Sqlite<Self> {
        store::source::proofs(conn).map(CommitProofs)
    }

    /// Returns the last proven entry of an unbroken range that ends at `last`. A proof does not reach across a gap.
    fn proven_up_to(&self, conn: &Connection, last: Index) -> Sqlite<Index> {
        let by_snapshot = store::states::last_server_snapshot(conn, Index(0)..=last)?.unwrap_or_default();
        let by_copy = self.0.range(..=last).next_back().map_or(Index(0), |(_, proven)| *proven);
        Ok(by_snapshot.max(by_copy))
    }
}

impl LedgerFile {
    /// Returns the last entry of the current history that is proven to be committed.
    #[doc(hidden)]
    pub fn proven(&self) -> Result<Index, LedgerError> {
        self.query(|conn| CommitProofs::read(conn)?.proven_up_to(conn, self.last))
    }

    /// Returns the unproven entries before each gap with an election in it.
    pub(super) fn unproven(&self) -> Sqlite<EntryRanges> {
        let proofs = CommitProofs::read(&self.conn)?;
        let mut before_gaps = Vec::new();
        for gap in &self.gaps {
            let last = gap.first_index.prev();
            // An older schema kept no proofs, and would put nearly everything in doubt.
            if proofs.0.contains_key(&last) && store::states::has_election_in(&self.conn, gap)? {
                before_gaps.push(proofs.proven_up_to(&self.conn, last)?.next()..=last);
            }
        }
        Ok(before_gaps.into_iter().collect())
    }

    /// Returns the undone acts of a range, in order of time.
    pub(super) fn undone_acts(&self, span: &LedgerSpan) -> Sqlite<Vec<PlacedAct>> {
        // Without entries of the current history, only a range of times can have any.
        let (from, to) = span.entries.unwrap_or((Index(u64::MAX), Index(0)));
        // An index means one of the current history, but a time can fall among the undone acts.
        let by_time = Range {
            since: span.range.since.filter(|end| end.is_time()),
            until: span.range.until.filter(|end| end.is_time()),
        };
        let mut acts = Vec::new();
        for undone in store::undone::all(&self.conn)? {
            let fits_start = by_time.since.is_some() || from <= undone.after.next();
            let fits_end = by_time.until.is_some() || undone.after < to || to == self.last;
            if !fits_start || !fits_end {
                continue;
            }
            let validity =
                if undone.reason == UndoneReason::Restore { ActValidity::Undone } else { ActValidity::Replaced };
            for act in self.acts_between_times(&undone, by_time)? {
                acts.push(PlacedAct { listed_at: undone.after, act: Act { validity, ..act } });
            }
        }
        Ok(acts)
    }

    /// Returns the acts of an undone range that lie within a range of times.
    fn acts_between_times(&self, undone: &UndoneRow, range: Range) -> Sqlite<Vec<Act>> {
        let mut acts: Vec<_> =
            store::event::search::undone(&self.conn, undone.id)?.into_iter().map(|row| row.act).collect();
        let mut times: Vec<_> = acts.iter().filter_map(|act| Some((act.at.index, act.at.time?.time))).collect();
        // A relative time counts back from the ledger's last entry, which is therefore put after the undone acts.
        let end = acts.last().map_or(undone.after, Act::index).next();
        if let Some(now) = store::entry::get(&self.conn, self.last)?.and_then(|entry| entry.appended_at) {
            times.push((end, now));
        }
        let read_times = &mut || Ok(LogTimes { times: times.clone(), last: end });
        let Ok(Some((first, last))) = range.among(read_times, Index(1), end, ()) else { return Ok(Vec::new()) };
        acts.retain(|act| (first..=last).contains(&act.at.index));
        Ok(acts)
    }
}
