//! The voters of the raft configuration, and those that have left it without a replacement.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::cluster::health::Mark;
use crate::evidence::configuration::{self, Server};
use crate::evidence::snapshot::SnapshotInfo;
use crate::evidence::{LogType, Record};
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
    pub before: usize,
    /// This lacks the voters whose removal only a snapshot shows.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub removals: Vec<VoterRemoval>,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct VoterRemoval {
    pub entry: Index,
    pub address: String,
}

impl VoterLoss {
    /// An odd number is what a cluster has after it was made smaller on purpose, or after a server was replaced.
    pub fn is_over(&self, voters: usize) -> bool {
        voters >= self.before || (voters >= 3 && voters % 2 == 1)
    }
}

impl TrackedVoters {
    pub fn count(&self) -> usize {
        self.voters.len()
    }

    /// Takes a loss that an earlier replay saw, unless the cluster has made up for it.
    pub fn reload(&mut self, loss: VoterLoss) {
        if self.count() > 0 && !loss.is_over(self.count()) {
            self.loss.get_or_insert(loss);
        }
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
            self.configure(&snapshot.servers, Mark::at(snapshot.configuration_index, 0).as_upper_bound());
        } else if snapshot.index >= self.written {
            // A snapshot of another cluster can have other voters, although its configuration has a lower index.
            self.voters = voters_among(&snapshot.servers);
        }
    }

    fn configure(&mut self, servers: &[Server], at: Mark) {
        let old = std::mem::replace(&mut self.voters, voters_among(servers));
        self.written = at.index;
        let before = old.len();
        let count = self.count();
        if count < before {
            let gone = old.into_iter().filter(|(id, _)| !self.voters.contains_key(id)).map(|(_, address)| address);
            let loss =
                self.loss.get_or_insert(VoterLoss { since: at, addresses: Vec::new(), before, removals: Vec::new() });
            for address in gone {
                if !at.or_earlier {
                    loss.removals.push(VoterRemoval { entry: at.index, address: address.clone() });
                }
                loss.addresses.push(address);
            }
        }
        self.loss.take_if(|loss| loss.is_over(count));
    }
}

fn voters_among(servers: &[Server]) -> BTreeMap<String, String> {
    let voters = servers.iter().filter(|server| server.suffrage == "Voter");
    voters.map(|server| (server.id.clone(), server.address.clone())).collect()
}
