//! Reads the evidence of one server, and reduces each entry of its log to a fingerprint that can be compared.

use std::collections::BTreeMap;
use std::ops::ControlFlow;
use std::sync::Arc;

use jiff::Timestamp;
use sha2::{Digest, Sha256};

use super::Configuration;
use super::voters::ConfigurationHistory;
use crate::cluster::acts::servers;
use crate::entry::body::cluster::ClusterMetadata;
use crate::entry::message::Message;
use crate::entry::message_type::numbers::{AUTOPILOT, CLUSTER_METADATA, SCHEDULER_CONFIG};
use crate::entry::wire::Wire;
use crate::evidence::configuration::Server;
use crate::evidence::msgpack::Reader;
use crate::evidence::snapshot::SnapshotInfo;
use crate::evidence::window::StoreKind;
use crate::evidence::{DamageKind, Evidence, EvidenceError, LogType, Record, Scanned, last_entry_of};
use crate::replay::committed;
use crate::types::{Index, Term};

/// Every new cluster of one version writes the same defaults in the messages of these types.
const DEFAULT_SETTINGS: [u8; 2] = [AUTOPILOT, SCHEDULER_CONFIG];

/// The type of the snapshot record that has the cluster's ID (docs/nomad/storage.md 6.3).
const CLUSTER_RECORD: u8 = 14;

pub struct ServerLog {
    /// The path as it was typed.
    pub name: Arc<str>,
    pub evidence: Evidence,
}

impl ServerLog {
    /// Returns the snapshots whose metadata has no problems.
    fn snapshots(&self) -> impl Iterator<Item = &SnapshotInfo> {
        self.evidence.snapshots.iter().map(|snapshot| snapshot.info()).filter(|info| info.problems.is_empty())
    }

    /// Returns the newest snapshot whose metadata has no problems.
    pub(super) fn snapshot(&self) -> Option<&SnapshotInfo> {
        self.snapshots().max_by_key(|info| info.index)
    }

    /// Returns what decides an election: the term and index of the server's last entry, or of its newest snapshot if
    /// that reaches further (docs/nomad/storage.md 7, 4).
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

/// The parts of an entry that are compared.
#[derive(Clone, Debug)]
pub struct Fingerprint {
    pub term: Term,
    /// This is `None` if the entry is missing, and only a snapshot shows its term.
    pub content: Option<Content>,
}

impl Fingerprint {
    /// The time by the leader's clock, which it sends along with the entry. Entries before Nomad 1.3 have none.
    pub fn appended_at(&self) -> Option<Timestamp> {
        self.content.as_ref()?.appended_at
    }

    /// True if the terms are equal, and so are the payloads as far as they are known.
    pub fn is_same(&self, other: &Fingerprint) -> bool {
        self.term == other.term && self.content.as_ref().zip(other.content.as_ref()).is_none_or(|(a, b)| a.is_same(b))
    }

    /// True if one leader sent this entry to both servers, as opposed to two leaders that happened to write the same.
    pub fn is_copy_of(&self, other: &Fingerprint) -> bool {
        let Some((a, b)) = self.content.as_ref().zip(other.content.as_ref()) else { return false };
        let is_distinctive = || {
            let is_default = a.message.is_some_and(|message| DEFAULT_SETTINGS.contains(&message));
            a.bytes > 0 && a.sha256.is_some() && b.sha256.is_some() && !is_default
        };
        if !self.is_same(other) {
            return false;
        }
        match (a.appended_at, b.appended_at) {
            (Some(time), Some(other_time)) => time == other_time,
            _ => is_distinctive(),
        }
    }
}

#[derive(Clone, Debug)]
pub struct Content {
    pub kind: LogType,
    /// The number of a command's message type, without the ignore flag.
    message: Option<u8>,
    pub bytes: usize,
    /// The hash of the payload. It is `None` if the store does not keep the payload as the server wrote it.
    pub sha256: Option<[u8; 32]>,
    appended_at: Option<Timestamp>,
}

impl Content {
    fn of(record: &Record<'_>, store: StoreKind) -> Self {
        let message = if record.kind == LogType::Command { record.data.first().map(|kind| kind & 0x7f) } else { None };
        // The JSON of `raft logs` has lost all bytes that are not text, so raftscope had to rebuild its payload.
        let sha256 = (store != StoreKind::Json).then(|| Sha256::digest(record.data).into());
        Content { kind: record.kind, message, bytes: record.data.len(), sha256, appended_at: record.appended_at }
    }

    /// True if both entries have the same time, which shows that one leader wrote them.
    pub fn was_appended_with(&self, other: &Content) -> bool {
        self.appended_at.is_some() && self.appended_at == other.appended_at
    }

    /// Returns true if two entries have the same payload, as far as it is known. raft's envelope is ignored, because a
    /// follower writes its own (docs/nomad/storage.md 3.1).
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
    /// The last entry that the server is known to have applied.
    pub applied: Index,
    /// The last entry that a later one in the same log shows to be committed.
    pub proven: Index,
    /// True if the log counts towards a majority. Only raft's own stores show everything that a server holds.
    pub votes: bool,
    pub entries: u64,
    /// How many indexes of its log or snapshots another server has too.
    pub shared: u64,
    /// The first and the last index of each gap between two entries.
    pub holes: Vec<(Index, Index)>,
    /// The raft configuration in force (docs/nomad/storage.md 7, 6).
    pub configuration: Option<Configuration>,
    pub configurations: ConfigurationHistory,
    /// The servers that entry 1 names. It is empty if the log lacks that entry.
    pub bootstrap: Vec<Server>,
    /// The first ID that the server had, if its log reaches back that far, or else the ID in its newest snapshot.
    pub cluster_id: Option<ClusterId>,
    /// One sentence for each damaged part of the log.
    pub damage: Vec<String>,
}

impl<'g> ComparedServer<'g> {
    /// Returns the server, and the fingerprints of its entries by index.
    pub fn read(given: &'g ServerLog) -> Result<(Self, BTreeMap<Index, Fingerprint>), EvidenceError> {
        let log = &given.evidence.log;
        let store = given.evidence.window.store;
        let snapshot = given.snapshot();
        // A snapshot shows the term of its last entry (docs/nomad/storage.md 6.1). The entry itself replaces that
        // below.
        let terms = given.snapshots().filter(|info| info.term > Term(0));
        let mut fingerprints: BTreeMap<Index, Fingerprint> =
            terms.map(|info| (info.index, Fingerprint { term: info.term, content: None })).collect();
        let mut entries = 0;
        let mut last: Option<Index> = None;
        let mut holes = Vec::new();
        let mut damage = Vec::new();
        // The newest configuration after the last hole.
        let mut logged = None;
        let mut configurations = ConfigurationHistory::default();
        let mut bootstrap = Vec::new();
        let mut cluster_id = None;
        if let Some((first, end)) = log.bounds() {
            log.scan(first..=Index(u64::MAX), &mut |scanned| {
                match scanned {
                    Scanned::Entry(record) => {
                        if let Some(last) = last
                            && record.index > last.next()
                        {
                            holes.push((last.next(), record.index.prev()));
                            configurations.add_hole(last.next());
                            logged = None;
                        }
                        last = Some(record.index);
                        if let Some(servers) = servers::set_by(&record) {
                            if record.index == Index(1) {
                                bootstrap.clone_from(&servers);
                            }
                            configurations.add_entry(record.index, &servers);
                            logged = Some((record.index, servers));
                        }
                        entries += 1;
                        let content = Content::of(&record, store);
                        // Only the first such entry takes effect, so it counts only if no earlier entry is missing.
                        if content.message == Some(CLUSTER_METADATA)
                            && cluster_id.is_none()
                            && record.index.0 == entries
                        {
                            cluster_id = ClusterId::set_by(&record);
                        }
                        fingerprints.insert(record.index, Fingerprint { term: record.term, content: Some(content) });
                    }
                    // A gap between two entries is recorded as a hole when the later entry is read.
                    Scanned::Damaged(gap) if gap.kind == DamageKind::Gap && last.is_none_or(|last| last < end) => {}
                    Scanned::Damaged(damaged) => damage.push(damaged.detail),
                }
                ControlFlow::Continue(())
            })?;
        }
        if cluster_id.is_none() {
            cluster_id = given.cluster_id_in_snapshot()?;
        }
        for info in given.snapshots() {
            configurations.add_snapshot(info, log.bounds().map(|(first, _)| first));
        }
        let stored = snapshot.filter(|info| !info.servers.is_empty());
        let stored = stored.map(|info| (info.configuration_index, info.servers.clone()));
        let server = ComparedServer {
            given,
            position: given.position(),
            applied: snapshot.map_or(Index(0), |info| info.index),
            proven: committed::proven(&given.evidence, Index(0))?,
            votes: matches!(store, StoreKind::Boltdb | StoreKind::Wal),
            entries,
            shared: 0,
            holes,
            configuration: logged.into_iter().chain(stored).max_by_key(|(index, _)| *index).map(Configuration::new),
            configurations,
            bootstrap,
            cluster_id,
            damage,
        };
        Ok((server, fingerprints))
    }
}
