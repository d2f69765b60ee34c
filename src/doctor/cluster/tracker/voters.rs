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

    /// Takes the configuration of a snapshot, if the entry that wrote it has not been seen.
    pub fn load(&mut self, snapshot: &SnapshotInfo) {
        if snapshot.configuration_index > self.written && !snapshot.servers.is_empty() {
            self.configure(&snapshot.servers, Mark::at(snapshot.configuration_index, 0).at_the_latest());
        }
    }

    fn configure(&mut self, servers: &[Server], at: Mark) {
        let voters = servers.iter().filter(|server| server.suffrage == "Voter");
        let voters = voters.map(|server| (server.id.clone(), server.address.clone())).collect();
        let old = std::mem::replace(&mut self.voters, voters);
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
