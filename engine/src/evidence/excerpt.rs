//! Reads a log as an excerpt, whose gaps are deliberate because somebody has filtered it or written it by hand.
//!
//! An `ExcerptLayer` does not report the indexes that its log lacks, so a replay continues as if those entries changed
//! nothing. `replay/excerpt/` works out what else the replay has to assume.

use std::ops::{ControlFlow, RangeInclusive};

use serde::{Deserialize, Serialize};

use super::{DamageKind, EvidenceError, Log, LogFacts, LogLayer, LogSink, Scanned};
use crate::types::{Index, JobKey, Term};

/// No entry has this index. The rows that the replay of an excerpt only assumes to exist point to it.
pub(crate) const ASSUMED_ROWS: Index = Index(0);

/// What the replay of an excerpt assumes. The fields are keys in JSON.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Excerpt {
    pub entries: u64,
    /// The number of indexes before the last entry that have no entry.
    pub ignored_entries: u64,
    /// The parents that are older than the excerpt. Their counts begin at zero.
    pub assumed_parents: Vec<JobKey>,
    /// The entries that register a child which is older than the excerpt, in order. The replay leaves that child out.
    #[serde(skip)]
    pub updates_of_older_children: Vec<Index>,
    pub assumed_namespaces: Vec<String>,
    pub assumed_node_pools: Vec<String>,
    /// The elections that began a term whose first entry is missing, in order.
    pub elections: Vec<UnseenElection>,
    /// A checksum of the entries, which does not depend on their white space.
    pub checksum: String,
}

impl Excerpt {
    pub fn last_index(&self) -> Index {
        Index(self.entries.saturating_add(self.ignored_entries))
    }
}

/// An election that lies somewhere between two entries.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct UnseenElection {
    /// The term that the election began.
    pub term: Term,
    pub after_index: Index,
    pub before_index: Index,
}

pub(crate) struct ExcerptLayer {
    pub excerpt: Excerpt,
    /// The payload at [`ASSUMED_ROWS`].
    pub assumed_rows: Vec<u8>,
}

impl LogLayer for ExcerptLayer {
    fn scan(&self, log: &dyn Log, range: RangeInclusive<Index>, sink: LogSink<'_>) -> Result<(), EvidenceError> {
        log.scan(range, &mut |scanned| match &scanned {
            // Only deliberate gaps are dropped. Unreadable text has an offset, and a doubt about the log has no
            // indexes.
            Scanned::Damaged(gap) if gap.kind == DamageKind::Gap && gap.offset.is_none() && gap.first.is_some() => {
                ControlFlow::Continue(())
            }
            _ => sink(scanned),
        })
    }

    fn data(&self, log: &dyn Log, index: Index) -> Result<Option<Vec<u8>>, EvidenceError> {
        if index == ASSUMED_ROWS { Ok(Some(self.assumed_rows.clone())) } else { log.data(index) }
    }

    fn add_facts<'l>(&'l self, facts: &mut LogFacts<'l>) {
        facts.excerpt = Some(&self.excerpt);
    }
}
