//! Decides whether some of the given logs are a majority of the voters of one moment (docs/nomad/storage.md 7, 4).
//!
//! Each entry is judged by the configuration that was in force when it was appended. A log with a `node-id` beside it
//! is known to be a voter's or not. Any other log may come from a server that has the entry but no vote on it: a
//! non-voter, a server that joined later, or the server that this very entry removed.

use std::collections::{BTreeMap, BTreeSet};

use super::Configuration;
use super::server::ComparedServer;
use crate::cluster::words::counted;
use crate::evidence::configuration::Server;
use crate::evidence::snapshot::SnapshotInfo;
use crate::types::Index;

/// The configurations that one server's evidence shows, by the first index at which each is known to be in force.
/// After a hole, the configuration is unknown.
#[derive(Default)]
pub struct ConfigurationHistory(BTreeMap<Index, Option<Members>>);

/// The IDs in one configuration.
struct Members {
    voters: BTreeSet<String>,
    non_voters: Vec<String>,
}

impl Members {
    fn of(servers: &[Server]) -> Self {
        let (voters, non_voters): (Vec<_>, Vec<_>) = servers.iter().partition(|server| server.suffrage == "Voter");
        Members {
            voters: voters.iter().map(|server| server.id.clone()).collect(),
            non_voters: non_voters.iter().map(|server| server.id.clone()).collect(),
        }
    }
}

impl ConfigurationHistory {
    pub fn add_entry(&mut self, index: Index, servers: &[Server]) {
        self.0.insert(index, Some(Members::of(servers)));
    }

    pub fn add_hole(&mut self, first: Index) {
        self.0.insert(first, None);
    }

    /// Adds what a snapshot shows and the entries do not, so the entries must have been added.
    pub fn add_snapshot(&mut self, snapshot: &SnapshotInfo, first_entry: Option<Index>) {
        if snapshot.servers.is_empty() {
            return;
        }
        // After a recovery, the index of the configuration is false, but the log has no entry before the snapshot.
        let earliest = first_entry.unwrap_or(snapshot.index).min(snapshot.index).max(snapshot.configuration_index);
        for index in [earliest, snapshot.index] {
            self.0.entry(index).or_default().get_or_insert_with(|| Members::of(&snapshot.servers));
        }
    }

    fn at(&self, index: Index) -> Option<&Members> {
        let (_, members) = self.0.range(..=index).next_back()?;
        members.as_ref()
    }
}

/// What the given logs show of the cluster's servers. A server's number is its position among those logs.
pub struct Electorate {
    /// For each server that a configuration lists, the last entry that it can have received. The list is sorted.
    last_entries: Vec<Index>,
    /// The server that each log is known to come from.
    identities: Vec<Option<Identity>>,
}

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
struct Identity {
    id: String,
    last_entry: Index,
}

impl Electorate {
    pub fn of(servers: &[ComparedServer<'_>]) -> Self {
        let mut last_entry_by_id: BTreeMap<&str, Index> = BTreeMap::new();
        for server in servers {
            let (_, log_end) = server.position.unwrap_or_default();
            let history = &server.configurations.0;
            let ends = history.keys().skip(1).copied().chain([log_end]);
            for (members, end) in history.values().zip(ends) {
                for id in members.iter().flat_map(|members| members.voters.iter().chain(&members.non_voters)) {
                    let last_entry = last_entry_by_id.entry(id).or_default();
                    *last_entry = end.max(*last_entry);
                }
            }
        }
        // An ID that no configuration lists identifies nothing. It may be new, or the cluster may use raft protocol 2.
        let identity = |server: &ComparedServer<'_>| {
            let id = server.given.evidence.log.facts().node_id?.to_ascii_lowercase();
            Some(Identity { last_entry: *last_entry_by_id.get(id.as_str())?, id })
        };
        let identities = servers.iter().map(identity).collect();
        let mut last_entries: Vec<Index> = last_entry_by_id.into_values().collect();
        last_entries.sort();
        Electorate { last_entries, identities }
    }

    /// Returns the newest configuration if the logs can be counted as servers. Otherwise returns the reason why they
    /// cannot.
    pub fn check(
        &self,
        servers: &[ComparedServer<'_>],
        newest: Option<Configuration>,
    ) -> Result<Configuration, String> {
        let configuration = newest
            .filter(|configuration| configuration.voters > 0)
            .ok_or("the evidence does not show which servers are voters")?;
        if servers.iter().any(|server| was_recovered_apart(server, servers)) {
            return Err(
                "the logs show different voters for one entry, as they do after a recovery with peers.json".into()
            );
        }
        let logs = voting_logs(servers);
        let known_servers = self.last_entries.len();
        if self.identified(&logs).len() + self.unidentified(&logs) > known_servers {
            return Err(format!(
                "you gave {} logs for {}, so some are copies or come from another time",
                logs.len(),
                counted(known_servers, "server")
            ));
        }
        Ok(configuration)
    }

    /// Returns true if the `holders` of the entry at `index` certainly include a majority of its voters.
    pub fn is_majority(&self, servers: &[ComparedServer<'_>], holders: &[usize], index: Index) -> bool {
        let Some(members) = holders.iter().find_map(|n| servers.get(*n)?.configurations.at(index)) else {
            return false;
        };
        let identified = self.identified(holders);
        let unidentified = self.unidentified(holders);
        let present = identified.iter().filter(|identity| identity.last_entry >= index).count();
        // More holders than servers mean that some of the logs are copies.
        if present + unidentified > self.servers_at(index) {
            return false;
        }
        let known_voters = identified.iter().filter(|identity| members.voters.contains(&identity.id)).count();
        let all_logs = self.identified(&voting_logs(servers));
        let known_others =
            all_logs.iter().filter(|identity| identity.last_entry >= index && !members.voters.contains(&identity.id));
        let unknown_others = self.servers_at(index).saturating_sub(members.voters.len() + known_others.count());
        known_voters + unidentified.saturating_sub(unknown_others) > members.voters.len() / 2
    }

    /// Returns true if a log was given for every server that can have the entry at `index`.
    pub fn has_all_logs(&self, servers: &[ComparedServer<'_>], index: Index) -> bool {
        let logs = voting_logs(servers);
        let identified = self.identified(&logs);
        let present = identified.iter().filter(|identity| identity.last_entry >= index).count();
        // An unidentified log may come from a server that had already left, unless that server's log is identified.
        let departed = self.last_entries.len() - self.servers_at(index);
        let departed_without_log = departed.saturating_sub(identified.len() - present);
        present + self.unidentified(&logs).saturating_sub(departed_without_log) >= self.servers_at(index)
    }

    /// Returns the number of servers that can have received the entry at `index`.
    fn servers_at(&self, index: Index) -> usize {
        self.last_entries.len() - self.last_entries.partition_point(|last_entry| *last_entry < index)
    }

    /// Returns the servers that these logs are known to come from. Copies of one log count once.
    fn identified(&self, logs: &[usize]) -> BTreeSet<&Identity> {
        logs.iter().filter_map(|n| self.identities.get(*n)?.as_ref()).collect()
    }

    fn unidentified(&self, logs: &[usize]) -> usize {
        logs.iter().filter(|n| matches!(self.identities.get(**n), Some(None))).count()
    }
}

/// Returns true if a recovery has given this server other voters than another log has. Each side can then commit
/// entries of its own (docs/nomad/storage.md 7, 7).
fn was_recovered_apart(server: &ComparedServer<'_>, all: &[ComparedServer<'_>]) -> bool {
    let is_recovery = server.given.snapshot().is_some_and(|snapshot| snapshot.configuration_index == Index(1));
    let Some(members) = server.configurations.at(server.applied) else { return false };
    let mut others = all.iter().filter_map(|other| other.configurations.at(server.applied));
    is_recovery && others.any(|other| other.voters != members.voters)
}

/// Returns the numbers of the logs that count towards a majority.
fn voting_logs(servers: &[ComparedServer<'_>]) -> Vec<usize> {
    servers.iter().enumerate().filter(|(_, server)| server.votes).map(|(n, _)| n).collect()
}
