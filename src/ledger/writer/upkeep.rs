//! Does the work of a commit that concerns the whole file: its indexes, its retention, and the news about its gaps.

use std::collections::HashSet;

use rusqlite::{Connection, Result as Sqlite};

use crate::cluster::words::abridged;
use crate::ledger::ranges::EntryRanges;
use crate::ledger::retention::Pruner;
use crate::ledger::store::indexes::PostponedIndexes;
use crate::ledger::{CountGap, LedgerGap, RangeCoverage, store};
use crate::replay::notes::Notes;

pub(super) struct Upkeep {
    /// A new ledger gets its largest indexes at its first commit.
    pub indexes: PostponedIndexes,
    /// This is `None` without `--retention`.
    pub pruner: Option<Pruner>,
    /// The missing entries at the last commit.
    pub gaps: Vec<LedgerGap>,
}

impl Upkeep {
    pub fn new(conn: &Connection, is_new_ledger: bool) -> Sqlite<Self> {
        let indexes = if is_new_ledger { PostponedIndexes::remove(conn)? } else { PostponedIndexes::default() };
        Ok(Upkeep { indexes, pruner: None, gaps: store::states::gaps(conn)? })
    }

    /// Says which gaps have been filled since the last commit, and warns of the new ones.
    pub fn report_gaps(&mut self, conn: &Connection, mut notes: impl Notes) -> Sqlite<()> {
        let gaps = store::states::gaps(conn)?;
        for note in abridged(self.notes_on_filled(conn, &gaps)?, |count| {
            format!("{count} more notes on filled gaps are left out")
        }) {
            notes.note(note);
        }
        let earlier: HashSet<_> = self.gaps.iter().map(|old| (old.first_index, old.last_index)).collect();
        let new = gaps.iter().filter(|gap| !earlier.contains(&(gap.first_index, gap.last_index)));
        let warnings =
            new.map(|gap| format!("the ledger lacks {gap}; add an older copy or another server's log to fill the gap"));
        for warning in abridged(warnings.collect(), |count| format!("the ledger has {count} more new gaps")) {
            notes.warn(warning);
        }
        self.gaps = gaps;
        Ok(())
    }

    /// `gaps` are those that the ledger has now.
    fn notes_on_filled(&self, conn: &Connection, gaps: &[LedgerGap]) -> Sqlite<Vec<String>> {
        // A gap before this index was not filled, but removed by the retention.
        let first = store::source::first_index(conn)?.unwrap_or_default();
        let missing: EntryRanges = gaps.iter().map(|gap| gap.first_index..=gap.last_index).collect();
        let is_filled =
            |old: &&LedgerGap| old.first_index >= first && !missing.touches(old.first_index, old.last_index);
        let filled: Vec<_> = self.gaps.iter().filter(is_filled).collect();
        let count_gaps = if filled.is_empty() { Vec::new() } else { store::states::count_gaps(conn)? };
        let mut news = Vec::new();
        for old in filled {
            news.push(format!("filled the ledger's gap, {old}"));
            for rest in CountGap::touching(&count_gaps, old.first_index, old.last_index.next()) {
                if rest.coverage == RangeCoverage::EntriesOnly {
                    news.push(format!(
                        "{} could not be replayed; a copy with an older snapshot adds all counts",
                        rest.entries()
                    ));
                }
            }
        }
        Ok(news)
    }
}
