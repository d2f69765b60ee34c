//! One server: its evidence, and its log as far as it is compared.

use std::collections::BTreeMap;
use std::ops::ControlFlow;
use std::sync::Arc;

use sha2::{Digest, Sha256};

use super::Configuration;
use crate::evidence::configuration::{self, Server};
use crate::evidence::msgpack::Reader;
use crate::evidence::snapshot::SnapshotInfo;
use crate::evidence::window::StoreKind;
use crate::evidence::{DamageKind, Evidence, EvidenceError, LogType, Record, Scanned, last_entry_of};
use crate::types::{Index, Term};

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
}

/// An entry as far as it is compared.
#[derive(Clone, Debug)]
pub struct Print {
    pub term: Term,
    /// `None` where only a snapshot tells the term of the index.
    pub content: Option<Content>,
}

#[derive(Clone, Debug)]
pub struct Content {
    pub kind: LogType,
    /// The number of a command's message type, without the ignore flag.
    message: Option<u8>,
    pub bytes: usize,
    /// Of the payload; `None` where the store does not keep it as the server wrote it.
    pub sha256: Option<[u8; 32]>,
}

impl Content {
    fn of(record: &Record<'_>, store: StoreKind) -> Self {
        let message = record.data.first().map(|kind| kind & 0x7f).filter(|_| record.kind == LogType::Command);
        // The JSON of `raft logs` has lost what is no text, so its payload is one that we made.
        let sha256 = (store != StoreKind::Json).then(|| Sha256::digest(record.data).into());
        Content { kind: record.kind, message, bytes: record.data.len(), sha256 }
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
    /// False for a parcel of its state or what a tool printed of its log: they do not show all that it holds.
    pub votes: bool,
    pub entries: u64,
    /// How many indexes of its log or snapshots another server has too.
    pub shared: u64,
    /// Indexes that are missing between two that are there, first and last.
    pub holes: Vec<(Index, Index)>,
    /// The one in force (docs/nomad/storage.md 7, 6).
    pub configuration: Option<Configuration>,
    /// Damaged places, a sentence each.
    pub damage: Vec<String>,
}

impl<'g> ComparedServer<'g> {
    /// The server, and what it holds by index.
    pub fn read(given: &'g ServerLog) -> Result<(Self, BTreeMap<Index, Print>), EvidenceError> {
        let (log, store) = (&given.evidence.log, given.evidence.window.store);
        let snapshot = given.snapshot();
        // A snapshot tells the term of its last entry (docs/nomad/storage.md 6.1); the entry itself, put later, tells more.
        let terms = given.snapshots().filter(|info| info.term > Term(0));
        let mut prints: BTreeMap<Index, Print> =
            terms.map(|info| (info.index, Print { term: info.term, content: None })).collect();
        let (mut entries, mut last, mut holes, mut damage) = (0, None, Vec::new(), Vec::new());
        // The newest configuration after the last hole.
        let mut logged = None;
        if let Some((first, end)) = log.bounds() {
            log.scan(first..=Index(u64::MAX), &mut |met| {
                match met {
                    Scanned::Entry(record) => {
                        if let Some(last) = last.replace(record.index).filter(|last| record.index > last.next()) {
                            holes.push((last.next(), record.index.prev()));
                            logged = None;
                        }
                        if let Some(servers) = servers(&record) {
                            logged = Some((record.index, servers));
                        }
                        entries += 1;
                        let content = Some(Content::of(&record, store));
                        prints.insert(record.index, Print { term: record.term, content });
                    }
                    // A gap between two entries is a hole, and seen there.
                    Scanned::Damaged(found) if found.kind == DamageKind::Gap && last < Some(end) => {}
                    Scanned::Damaged(found) => damage.push(found.detail),
                }
                ControlFlow::Continue(())
            })?;
        }
        let kept = snapshot.filter(|info| !info.servers.is_empty());
        let kept = kept.map(|info| (info.configuration_index, info.servers.clone()));
        let server = ComparedServer {
            given,
            position: given.position(),
            applied: snapshot.map_or(Index(0), |info| info.index),
            votes: matches!(store, StoreKind::Boltdb | StoreKind::Wal),
            entries,
            shared: 0,
            holes,
            configuration: logged.into_iter().chain(kept).max_by_key(|(index, _)| *index).map(Configuration::new),
            damage,
        };
        Ok((server, prints))
    }
}

/// The servers that an entry makes the cluster's, where it does (docs/nomad/storage.md 3.1, Type payloads).
fn servers(record: &Record<'_>) -> Option<Vec<Server>> {
    match record.kind {
        LogType::Configuration => configuration::servers(record.data).ok(),
        LogType::AddPeerDeprecated | LogType::RemovePeerDeprecated => {
            let mut servers = Vec::new();
            let read = Reader::new(record.data).items(|r| {
                let address = r.text()?.into_owned();
                servers.push(Server { suffrage: configuration::suffrage(0), id: address.clone(), address });
                Ok(())
            });
            read.ok().map(|_| servers)
        }
        _ => None,
    }
}
