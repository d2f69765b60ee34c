//! The voters of the raft configuration, and those that have left it without a replacement.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::evidence::configuration::{self, Server};
use crate::evidence::snapshot::SnapshotInfo;
use crate::evidence::{LogType, Record};
use crate::health::Mark;
use crate::types::Index;

/// With this many voters or fewer, the loss of one more stops the cluster.
pub const WITHOUT_RESERVE: usize = 2;

#[derive(Default, Serialize, Deserialize)]
pub struct TrackedVoters {
    /// The address of each voter, by its ID.
    voters: BTreeMap<String, String>,
    /// The entry that wrote this configuration.
    written: Index,
    pub loss: Option<VoterLoss>,
}

#[derive(Serialize, Deserialize)]
pub struct VoterLoss {
    pub since: Mark,
    pub addresses: Vec<String>,
    /// How many voters there were before the first of these left.
    before: usize,
}

impl TrackedVoters {
    pub fn count(&self) -> usize {
        self.voters.len()
    }

    /// Returns whether the entry is a new configuration.
    pub(super) fn read(&mut self, record: &Record<'_>, now: Mark) -> bool {
        let is_new = record.kind == LogType::Configuration && record.index > self.written;
        let Some(servers) = is_new.then(|| configuration::servers(record.data).ok()).flatten() else { return false };
        self.configure(&servers, now);
        true
    }

    /// Takes the configuration of a snapshot, unless a later entry has replaced it.
    pub fn load(&mut self, snapshot: &SnapshotInfo) {
        if snapshot.servers.is_empty() {
            return;
        }
        if snapshot.configuration_index > self.written {
            self.configure(&snapshot.servers, Mark::at(snapshot.configuration_index, 0).at_the_latest());
        } else if snapshot.index >= self.written {
            // A snapshot of another cluster can have other voters, although its configuration has a lower index.
            self.voters = voters_among(&snapshot.servers);
        }
    }

    fn configure(&mut self, servers: &[Server], at: Mark) {
        let old = std::mem::replace(&mut self.voters, voters_among(servers));
        self.written = at.index;
        let (before, count) = (old.len(), self.count());
        if count < before {
            let gone = old.into_iter().filter(|(id, _)| !self.voters.contains_key(id)).map(|(_, address)| address);
            self.loss.get_or_insert(VoterLoss { since: at, addresses: Vec::new(), before }).addresses.extend(gone);
        }
        // An odd number is what a cluster has after it was made smaller on purpose, or after a server was replaced.
        self.loss.take_if(|loss| count >= loss.before || (count >= 3 && count % 2 == 1));
    }
}

fn voters_among(servers: &[Server]) -> BTreeMap<String, String> {
    let voters = servers.iter().filter(|server| server.suffrage == "Voter");
    voters.map(|server| (server.id.clone(), server.address.clone())).collect()
}
