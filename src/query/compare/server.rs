//! One server: its evidence, and its log as far as it is compared.

use std::collections::BTreeMap;
use std::ops::ControlFlow;
use std::sync::Arc;

use jiff::Timestamp;
use sha2::{Digest, Sha256};

use super::Configuration;
use crate::cluster::acts::servers;
use crate::entry::body::cluster::ClusterMetadata;
use crate::entry::message::Message;
use crate::entry::wire::Wire;
use crate::evidence::configuration::Server;
use crate::evidence::msgpack::Reader;
use crate::evidence::snapshot::SnapshotInfo;
use crate::evidence::window::StoreKind;
use crate::evidence::{DamageKind, Evidence, EvidenceError, LogType, Record, Scanned, last_entry_of};
use crate::replay::committed;
use crate::types::{Index, Term};

/// The message types Autopilot and SchedulerConfig. Every new cluster of one version writes the same defaults.
const DEFAULT_SETTINGS: [u8; 2] = [24, 30];

/// The message type ClusterMetadata, and the type of its record in a snapshot (docs/nomad/storage.md 6.3).
const CLUSTER_MESSAGE: u8 = 32;
const CLUSTER_RECORD: u8 = 14;

pub struct ServerLog {
    /// The path as it was typed.
    pub name: Arc<str>,
    pub evidence: Evidence,
}

impl ServerLog {
    /// The snapshots whose description can be believed.
    fn snapshots(&self) -> impl Iterator<Item = &SnapshotInfo> {
        self.evidence.snapshots.iter().map(|snapshot| snapshot.info()).filter(|info| info.problems.is_empty())
    }

    /// The newest of them.
    pub(super) fn snapshot(&self) -> Option<&SnapshotInfo> {
        self.snapshots().max_by_key(|info| info.index)
    }

    /// Where the server stands in an election: the term and index of its last entry, or of its newest
    /// snapshot where that reaches further (docs/nomad/storage.md 7, 4).
    pub fn position(&self) -> Option<(Term, Index)> {
        let log = last_entry_of(&*self.evidence.log);
        let snapshot = self.snapshot().map(|info| (info.index, info.term));
        log.into_iter().chain(snapshot).max_by_key(|(index, _)| *index).map(|(index, term)| (term, index))
    }

    /// Reads the cluster ID from the newest snapshot that is intact.
    fn cluster_id_in_snapshot(&self) -> Result<Option<ClusterId>, EvidenceError> {
        let Some(snapshot) = self.evidence.snapshots.iter().rfind(|snapshot| snapshot.is_usable()) else {
            return Ok(None);
        };
        let mut id = None;
        snapshot.records(&mut |record| {
            if record.kind != CLUSTER_RECORD {
                return ControlFlow::Continue(());
            }
            id = ClusterMetadata::read(&mut Reader::new(record.value)).ok().map(|body| body.cluster_id.to_string());
            ControlFlow::Break(())
        })?;
        Ok(id.map(|id| ClusterId { id, index: snapshot.info().index, is_in_snapshot: true }))
    }
}

/// The ID that a cluster gave itself, and the entry or snapshot that shows it.
#[derive(Clone, Debug)]
pub struct ClusterId {
    pub id: String,
    pub index: Index,
    pub is_in_snapshot: bool,
}

impl ClusterId {
    fn set_by(record: &Record<'_>) -> Option<Self> {
        let Some(Ok(Message::ClusterMetadata(body))) = Message::read(record.data) else { return None };
        Some(ClusterId { id: body.cluster_id.to_string(), index: record.index, is_in_snapshot: false })
    }
}

/// An entry as far as it is compared.
#[derive(Clone, Debug)]
pub struct Print {
    pub term: Term,
    /// `None` where only a snapshot tells the term of the index.
    pub content: Option<Content>,
}

impl Print {
    /// The time by the leader's clock, which it sends along with the entry. Entries before Nomad 1.3 have none.
    pub fn appended_at(&self) -> Option<Timestamp> {
        self.content.as_ref()?.appended_at
    }

    /// True if the terms are equal, and so are the payloads as far as they are known.
    pub fn is_same(&self, other: &Print) -> bool {
        self.term == other.term && self.content.as_ref().zip(other.content.as_ref()).is_none_or(|(a, b)| a.is_same(b))
    }

    /// True if one leader sent this entry to both servers, as opposed to two leaders that happened to write the same.
    pub fn is_copy_of(&self, other: &Print) -> bool {
        let Some((a, b)) = self.content.as_ref().zip(other.content.as_ref()) else { return false };
        let is_distinctive = || {
            let is_default = a.message.is_some_and(|message| DEFAULT_SETTINGS.contains(&message));
            a.bytes > 0 && a.sha256.is_some() && b.sha256.is_some() && !is_default
        };
        self.is_same(other) && a.appended_at.zip(b.appended_at).map_or_else(is_distinctive, |(a, b)| a == b)
    }
}

#[derive(Clone, Debug)]
pub struct Content {
    pub kind: LogType,
    /// The number of a command's message type, without the ignore flag.
    message: Option<u8>,
    pub bytes: usize,
    /// Of the payload; `None` where the store does not keep it as the server wrote it.
    pub sha256: Option<[u8; 32]>,
    appended_at: Option<Timestamp>,
}

impl Content {
    fn of(record: &Record<'_>, store: StoreKind) -> Self {
        let message = record.data.first().map(|kind| kind & 0x7f).filter(|_| record.kind == LogType::Command);
        // The JSON of `raft logs` has lost what is no text, so its payload is one that we made.
        let sha256 = (store != StoreKind::Json).then(|| Sha256::digest(record.data).into());
        Content { kind: record.kind, message, bytes: record.data.len(), sha256, appended_at: record.appended_at }
    }

    /// True if both entries have the same time, which shows that one leader wrote them.
    pub fn was_appended_with(&self, other: &Content) -> bool {
        self.appended_at.is_some() && self.appended_at == other.appended_at
    }

    /// True where two entries carry the same, as far as both can be compared. raft's envelope is not looked
    /// at: a follower writes its own (docs/nomad/storage.md 3.1).
    pub fn is_same(&self, other: &Content) -> bool {
        self.kind == other.kind
            && match (self.sha256, other.sha256) {
                (Some(a), Some(b)) => a == b,
                _ => self.message.is_none() || other.message.is_none() || self.message == other.message,
            }
    }
}

/// What a comparison knows of one server besides its entries.
pub struct ComparedServer<'g> {
    pub given: &'g ServerLog,
    /// See [`ServerLog::position`].
    pub position: Option<(Term, Index)>,
    /// The last entry of which it is known that the server had applied it.
    pub applied: Index,
    /// The last entry that a later one in the same log shows to be committed.
    pub proven: Index,
    /// False for a parcel of its state or what a tool printed of its log: they do not show all that it holds.
    pub votes: bool,
    pub entries: u64,
    /// How many indexes of its log or snapshots another server has too.
    pub shared: u64,
    /// Indexes that are missing between two that are there, first and last.
    pub holes: Vec<(Index, Index)>,
    /// The one in force (docs/nomad/storage.md 7, 6).
    pub configuration: Option<Configuration>,
    /// The servers that entry 1 names. It is empty if the log lacks that entry.
    pub bootstrap: Vec<Server>,
    /// The first ID that the server had, if its log reaches back that far, or else the ID in its newest snapshot.
    pub cluster_id: Option<ClusterId>,
    /// Damaged places, a sentence each.
    pub damage: Vec<String>,
}

impl<'g> ComparedServer<'g> {
    /// The server, and what it holds by index.
    pub fn read(given: &'g ServerLog) -> Result<(Self, BTreeMap<Index, Print>), EvidenceError> {
        let log = &given.evidence.log;
        let store = given.evidence.window.store;
        let snapshot = given.snapshot();
        // A snapshot tells the term of its last entry (docs/nomad/storage.md 6.1); the entry itself, put later, tells more.
        let terms = given.snapshots().filter(|info| info.term > Term(0));
        let mut prints: BTreeMap<Index, Print> =
            terms.map(|info| (info.index, Print { term: info.term, content: None })).collect();
        let mut entries = 0;
        let mut last = None;
        let mut holes = Vec::new();
        let mut damage = Vec::new();
        // The newest configuration after the last hole.
        let mut logged = None;
        let mut bootstrap = Vec::new();
        let mut cluster_id = None;
        if let Some((first, end)) = log.bounds() {
            log.scan(first..=Index(u64::MAX), &mut |met| {
                match met {
                    Scanned::Entry(record) => {
                        if let Some(last) = last.replace(record.index).filter(|last| record.index > last.next()) {
                            holes.push((last.next(), record.index.prev()));
                            logged = None;
                        }
                        if let Some(servers) = servers::set_by(&record) {
                            if record.index == Index(1) {
                                bootstrap.clone_from(&servers);
                            }
                            logged = Some((record.index, servers));
                        }
                        entries += 1;
                        let content = Content::of(&record, store);
                        // Only the first such entry takes effect, so it counts only if no earlier entry is missing.
                        if content.message == Some(CLUSTER_MESSAGE) && cluster_id.is_none() && record.index.0 == entries
                        {
                            cluster_id = ClusterId::set_by(&record);
                        }
                        prints.insert(record.index, Print { term: record.term, content: Some(content) });
                    }
                    // A gap between two entries is a hole, and seen there.
                    Scanned::Damaged(found) if found.kind == DamageKind::Gap && last < Some(end) => {}
                    Scanned::Damaged(found) => damage.push(found.detail),
                }
                ControlFlow::Continue(())
            })?;
        }
        if cluster_id.is_none() {
            cluster_id = given.cluster_id_in_snapshot()?;
        }
        let kept = snapshot.filter(|info| !info.servers.is_empty());
        let kept = kept.map(|info| (info.configuration_index, info.servers.clone()));
        let server = ComparedServer {
            given,
            position: given.position(),
            applied: snapshot.map_or(Index(0), |info| info.index),
            proven: committed::proven(&given.evidence, Index(0))?,
            votes: matches!(store, StoreKind::Boltdb | StoreKind::Wal),
            entries,
            shared: 0,
            holes,
            configuration: logged.into_iter().chain(kept).max_by_key(|(index, _)| *index).map(Configuration::new),
            bootstrap,
            cluster_id,
            damage,
        };
        Ok((server, prints))
    }
}
