//! Notices that a server has the state of another cluster, or an ID that its cluster does not know.

use std::fmt;
use std::ops::ControlFlow;

use crate::cluster::acts::servers;
use crate::cluster::words::first_few;
use crate::evidence::configuration::{self, Server};
use crate::evidence::snapshot::Snapshot;
use crate::evidence::window::{KnownServers, StoreKind};
use crate::evidence::{Evidence, EvidenceError, LogType, Scanned};
use crate::fsm::id::Id;
use crate::types::Index;

/// Two successive snapshots of one log have different cluster IDs, and the log shows no restore between them.
pub struct ClusterChange {
    older: SnapshotCluster,
    newer: SnapshotCluster,
    /// The log lacks entries that could have shown a restore.
    has_gap: bool,
}

#[derive(Clone)]
struct SnapshotCluster {
    index: Index,
    id: String,
}

impl ClusterChange {
    pub fn find_all(evidence: &Evidence) -> Result<Vec<Self>, EvidenceError> {
        let mut changes = Vec::new();
        // Snapshots without a log store need not come from one server.
        if evidence.window.store == StoreKind::Snapshot || server_snapshots(evidence).count() < 2 {
            return Ok(changes);
        }
        let with_ids: Vec<_> =
            server_snapshots(evidence).filter_map(|snapshot| Some((snapshot, snapshot.cluster_id()?))).collect();
        if with_ids.iter().zip(with_ids.iter().skip(1)).all(|((_, older), (_, newer))| older == newer) {
            return Ok(changes);
        }
        // A damaged byte can change an ID too.
        let intact = with_ids.into_iter().filter(|(snapshot, _)| snapshot.is_usable());
        let clusters: Vec<_> =
            intact.map(|(snapshot, id)| SnapshotCluster { index: snapshot.info().index, id }).collect();
        for (older, newer) in clusters.iter().zip(clusters.iter().skip(1)) {
            if older.id == newer.id {
                continue;
            }
            let gap_ends = gap_ends(evidence, older.index.next(), newer.index)?;
            if !gap_ends.iter().any(|end| evidence.restored_at(*end)) {
                changes.push(ClusterChange {
                    older: older.clone(),
                    newer: newer.clone(),
                    has_gap: !gap_ends.is_empty(),
                });
            }
        }
        Ok(changes)
    }
}

impl fmt::Display for ClusterChange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let ClusterChange { older, newer, has_gap } = self;
        write!(
            f,
            "the state of another cluster has replaced this server's: the cluster ID is {} in the snapshot at index {}, \
             and {} in the one at index {}; the log shows no restore",
            older.id, older.index, newer.id, newer.index
        )?;
        if *has_gap {
            f.write_str(", but a gap between the two could hide one")?;
        }
        Ok(())
    }
}

/// Returns the server's own snapshots, without backups and without those whose metadata has problems.
fn server_snapshots(evidence: &Evidence) -> impl DoubleEndedIterator<Item = &Snapshot> {
    evidence
        .snapshots
        .iter()
        .filter(|snapshot| snapshot.backup_source().is_none() && snapshot.info().problems.is_empty())
}

/// Returns the last index of each run of entries that the log lacks from `first` to `last`.
fn gap_ends(evidence: &Evidence, first: Index, last: Index) -> Result<Vec<Index>, EvidenceError> {
    let mut ends = Vec::new();
    let mut expected = first;
    if first <= last {
        evidence.log.entries(first..=last, &mut |record| {
            if record.index != expected {
                ends.push(record.index.prev());
            }
            expected = record.index.next();
        })?;
    }
    if expected <= last {
        ends.push(last);
    }
    Ok(ends)
}

/// The newest raft configuration lacks the ID in the data directory's file `node-id`.
pub struct UnlistedServer {
    node_id: Id,
    configuration: KnownServers,
    /// This is `None` unless an earlier configuration has the ID.
    departure: Option<Departure>,
}

/// How a server has left the raft configuration.
enum Departure {
    RemovedBy(Index),
    /// The server was still listed at this entry, and the log does not show its removal.
    After(Index),
}

impl UnlistedServer {
    pub fn find(evidence: &Evidence) -> Result<Option<Self>, EvidenceError> {
        let Some(node_id) = evidence.log.facts().node_id.and_then(as_uuid) else { return Ok(None) };
        let Some(configuration) = newest_configuration(evidence)? else { return Ok(None) };
        for server in &configuration.servers {
            // With raft protocol 2, a server's ID is its address, which can be this server's.
            if as_uuid(&server.id).is_none_or(|id| id == node_id) {
                return Ok(None);
            }
        }
        let departure = Departure::find(evidence, &node_id)?;
        Ok(Some(UnlistedServer { node_id, configuration, departure }))
    }
}

impl Departure {
    /// Finds the last departure of a server that the newest configuration lacks.
    fn find(evidence: &Evidence, node_id: &Id) -> Result<Option<Self>, EvidenceError> {
        let lists_server =
            |servers: &[Server]| servers.iter().any(|server| as_uuid(&server.id).as_ref() == Some(node_id));
        let snapshot = server_snapshots(evidence).map(Snapshot::info).rfind(|info| lists_server(&info.servers));
        let mut departure = snapshot.map(|info| Departure::After(info.index));
        let first = snapshot.map_or(Index(0), |info| info.index.next());
        evidence.log.entries(first..=Index(u64::MAX), &mut |record| {
            let was_listed = matches!(departure, Some(Departure::After(entry)) if entry.next() == record.index);
            match servers::set_by(&record) {
                Some(servers) if lists_server(&servers) => departure = Some(Departure::After(record.index)),
                Some(_) if was_listed => departure = Some(Departure::RemovedBy(record.index)),
                None if was_listed => departure = Some(Departure::After(record.index)),
                _ => {}
            }
        })?;
        Ok(departure)
    }
}

impl fmt::Display for UnlistedServer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let KnownServers { index, servers, .. } = &self.configuration;
        let servers: Vec<_> = servers.iter().map(|server| format!("{} at {}", server.id, server.address)).collect();
        let servers = first_few(&servers);
        let node_id = &self.node_id;
        let departure = match self.departure {
            Some(Departure::RemovedBy(entry)) => format!("entry {entry} removed it from the raft configuration"),
            Some(Departure::After(entry)) => format!("it left the raft configuration after entry {entry}"),
            None => {
                return write!(
                    f,
                    "this server is not a voter: its node-id is {node_id}, but the newest raft configuration (entry \
                     {index}) lists only {servers}; unless the server has left or is just joining, check whether its \
                     file node-id was replaced"
                );
            }
        };
        write!(
            f,
            "this server is not a voter: {departure}, and only a leader can add it again; its node-id is {node_id}, \
             and the newest configuration lists only {servers}"
        )
    }
}

fn as_uuid(text: &str) -> Option<Id> {
    let id = Id::new(&text.to_ascii_lowercase());
    matches!(id, Id::Uuid(_)).then_some(id)
}

/// Returns the configuration in force (docs/nomad/storage.md 7, 6), or `None` if a missing entry can have changed it.
fn newest_configuration(evidence: &Evidence) -> Result<Option<KnownServers>, EvidenceError> {
    let snapshot = server_snapshots(evidence).next_back().map(Snapshot::info);
    let mut expected = snapshot.map_or(Index(1), |info| info.index.next());
    let mut in_force = snapshot.map(|info| KnownServers {
        index: info.configuration_index,
        newest: true,
        servers: info.servers.clone(),
    });
    evidence.log.scan(expected..=Index(u64::MAX), &mut |scanned| {
        let Scanned::Entry(record) = scanned else {
            in_force = None;
            return ControlFlow::Continue(());
        };
        if record.kind == LogType::Configuration {
            let servers = configuration::servers(record.data).ok();
            in_force = servers.map(|servers| KnownServers { index: record.index, newest: true, servers });
        } else if record.index != expected {
            in_force = None;
        }
        expected = record.index.next();
        ControlFlow::Continue(())
    })?;
    Ok(in_force.filter(|in_force| !in_force.servers.is_empty()))
}
