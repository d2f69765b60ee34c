//! Defines the result of a comparison of servers, in the shape of `docs/schema/compare.schema.json`.

use std::num::NonZero;
use std::sync::Arc;

use serde::Serialize;

use crate::evidence::configuration::Server;
use crate::evidence::window::StoreKind;
use crate::types::{Index, Term};

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum ComparisonVerdict {
    Same,
    /// The logs diverge, an entry differs, or the servers would load different states.
    Differ,
    /// The logs have indexes in common, but come from different clusters.
    DifferentClusters,
    NotComparable,
}

#[derive(Clone, Debug, Serialize)]
pub struct Comparison {
    pub schema_version: u32,
    pub verdict: ComparisonVerdict,
    /// False if a difference could hide in a part that is damaged, or that no other server has.
    pub complete: bool,
    pub servers: Vec<ServerSummary>,
    /// The indexes that at least two servers hold. This is `None` if there are none.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub shared: Option<Shared>,
    /// The servers that would win an election.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub most_up_to_date: Option<Newest>,
    /// The cluster as the most up-to-date server knows it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub configuration: Option<Configuration>,
    pub committed: CommitSummary,
    /// The differences in order of index. Each is listed once.
    pub differences: Vec<Difference>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub differences_left_out: Option<NonZero<u64>>,
}

impl Comparison {
    /// Returns true if the logs are the same, even if the states differ.
    pub fn logs_agree(&self) -> bool {
        let is_of_log = |d: &Difference| d.kind.counts() && d.kind != DifferenceKind::State;
        self.differences_left_out.is_none() && !self.differences.iter().any(is_of_log)
    }

    /// Returns the last entry of one server's log that is proven to be committed (docs/nomad/storage.md 7, 4). `server`
    /// is the position of the log among those given.
    pub fn proven_of(&self, server: usize) -> Index {
        if self.servers.get(server).is_none_or(|summary| summary.shared_entries == 0) {
            return Index::default();
        }
        let is_open = |difference: &&Difference| {
            let group = difference.groups.iter().find(|group| group.members.contains(&server));
            difference.kind == DifferenceKind::Divergence
                && group.is_some_and(|g| g.standing == Some(Standing::Unknown))
        };
        let open = self.differences.iter().filter(is_open).map(|difference| difference.first_index.prev());
        open.fold(self.committed.proven_to, Index::min)
    }
}

#[derive(Clone, Debug, Serialize)]
pub struct ServerSummary {
    pub path: Arc<str>,
    pub store: StoreKind,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub first_index: Option<Index>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_index: Option<Index>,
    /// The term of the last entry, or of the newest snapshot if that reaches further.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_term: Option<Term>,
    pub entries: u64,
    /// How many indexes of its log or snapshots another server has too.
    pub shared_entries: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub snapshot_index: Option<Index>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub current_term: Option<Term>,
    /// False where the store does not keep the payload, so that only term and type of entries are compared.
    pub content_compared: bool,
    pub missing: Vec<Missing>,
    pub damage: Vec<String>,
}

/// Indexes that a server does not hold and another does, or may.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct Missing {
    pub first_index: Index,
    pub last_index: Index,
    pub why: Why,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Why {
    /// The log begins later, because the entries were removed after a snapshot or were never sent.
    Compacted,
    Behind,
    /// The server received a snapshot instead. Its earlier entries may be stale (docs/nomad/storage.md 7, 2).
    Snapshot,
    /// No snapshot covers the missing entries.
    Hole,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Shared {
    pub first_index: Index,
    pub last_index: Index,
    pub entries: u64,
    /// The number of indexes at which all servers that have an entry agree.
    pub equal: u64,
    /// The number of indexes that every server holds.
    pub on_all: u64,
}

/// The servers with the highest last term and, among those, the highest last index.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Newest {
    pub servers: Vec<Arc<str>>,
    pub last_term: Term,
    pub last_index: Index,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Configuration {
    /// The entry that lists the servers, or 0 if it is unknown.
    pub index: Index,
    pub voters: usize,
    pub majority: usize,
    pub servers: Vec<Server>,
}

/// How far entries are known to be committed.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct CommitSummary {
    /// All entries up to this one are proven to be committed. It is 0 if none is.
    pub proven_to: Index,
    /// This is `None` if nothing is proven, or if the proof is a later entry of the same log.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub by: Option<CommitProof>,
    /// The last index at which a majority of the voters hold the same entry.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub majority_to: Option<Index>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub detail: Option<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum CommitProof {
    /// A majority holds the entry, and no server without it can be elected.
    Majority,
    Snapshot,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum DifferenceKind {
    /// The logs have different terms from this index on. This is not damage: raft will overwrite all tails but one.
    Divergence,
    /// Two entries have the same index and term but a different type or payload, which raft rules out.
    Corruption,
    /// Two logs have an entry with the same index and term after they diverged, which raft rules out.
    LogMatching,
    /// Entry 1, the bootstrap configuration, differs, which is allowed.
    Bootstrap,
    /// The logs are the same here, but the servers would load different forms of a job at their next start.
    State,
    /// The servers are of different clusters or, with the verdict [`ComparisonVerdict::Differ`], were so for a time.
    DifferentClusters,
}

impl DifferenceKind {
    /// Returns true if such a difference makes the servers count as different.
    pub fn counts(self) -> bool {
        self != DifferenceKind::Bootstrap
    }
}

#[derive(Clone, Debug, Serialize)]
pub struct Difference {
    pub kind: DifferenceKind,
    pub first_index: Index,
    pub last_index: Index,
    /// The servers, grouped by the entry that they hold at the first index.
    pub groups: Vec<Holders>,
    pub detail: String,
}

/// A group of servers that hold the same entry.
#[derive(Clone, Debug, Default, Serialize)]
pub struct Holders {
    pub servers: Vec<Arc<str>>,
    /// The numbers of the servers in `servers`, counted from 0.
    #[serde(skip)]
    pub members: Vec<usize>,
    pub term: Term,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub log_type: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub bytes: Option<usize>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub sha256: Option<String>,
    /// For a divergence, this says whether the tail of these servers is committed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub standing: Option<Standing>,
}

/// What is known of one side of a divergence.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Standing {
    /// Its first entry is proven to be committed.
    Proven,
    /// Another entry is proven to be committed in its place: it never took effect.
    Refuted,
    Unknown,
}
