//! The server's next start will not recover the cluster with its `peers.json` (docs/nomad/storage.md 9.1).

use std::collections::HashSet;

use super::*;
use crate::evidence::server_files::{Peer, PeersFile};
use crate::fsm::id::Id;

/// The first raft protocol in which a server has an ID that is not its address.
const PROTOCOL_WITH_IDS: u32 = 3;

/// A note shows at most this many characters of an address.
const MAX_ADDRESS_CHARS: usize = 80;

/// Servers are numbered by their position in the file, from 1.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum PeersJsonUnusable {
    NoPeersInfo,
    Directory,
    Blank,
    ByteOrderMark,
    /// The number is that of a line.
    InvalidJson(usize),
    /// The number is that of a line.
    WrongType(usize),
    OnlyAddresses,
    NoId(usize),
    NoAddress(usize),
    RepeatedId(usize),
    RepeatedAddress(usize),
    NoVoter,
    /// The file lacks this ID, which is the server's own.
    NotListed(String),
}

impl PeersJsonUnusable {
    fn find(files: &ServerFiles) -> Option<Self> {
        let peers = files.peers.as_ref()?;
        if !files.has_peers_info {
            return is_whole_copy(files).then_some(Self::NoPeersInfo);
        }
        match peers {
            PeersFile::Directory => Some(Self::Directory),
            PeersFile::Blank => Some(Self::Blank),
            PeersFile::ByteOrderMark => Some(Self::ByteOrderMark),
            PeersFile::InvalidJson { line } => Some(Self::InvalidJson(*line)),
            PeersFile::WrongType { line } => Some(Self::WrongType(*line)),
            // A server cannot go back to an older protocol.
            PeersFile::Addresses(_) if uses_ids(files) => Some(Self::OnlyAddresses),
            PeersFile::Addresses(addresses) => Self::in_list(&voters_at(addresses)),
            PeersFile::Servers(servers) => Self::in_list(servers).or_else(|| Self::unlisted(servers, files)),
            PeersFile::Unread => None,
        }
    }

    fn in_list(servers: &[Peer]) -> Option<Self> {
        let mut ids = HashSet::new();
        let mut addresses = HashSet::new();
        for (number, server) in (1..).zip(servers) {
            if server.address.is_empty() {
                return Some(Self::NoAddress(number));
            }
            if server.id.is_empty() {
                return Some(Self::NoId(number));
            }
            if !addresses.insert(&server.address) {
                return Some(Self::RepeatedAddress(number));
            }
            if !ids.insert(&server.id) {
                return Some(Self::RepeatedId(number));
            }
        }
        servers.iter().all(|server| server.is_non_voter).then_some(Self::NoVoter)
    }

    fn unlisted(servers: &[Peer], files: &ServerFiles) -> Option<Self> {
        let id = node_id(files)?;
        servers.iter().all(|server| server.id != id).then(|| Self::NotListed(id.to_owned()))
    }
}

/// Returns true if the copy has a file that Nomad itself keeps beside the log. A file that such a copy lacks is taken
/// to be missing on the server too.
fn is_whole_copy(files: &ServerFiles) -> bool {
    files.has_peers_info || files.raft_protocol.is_some()
}

fn uses_ids(files: &ServerFiles) -> bool {
    files.raft_protocol.is_some_and(|protocol| protocol >= PROTOCOL_WITH_IDS)
}

/// Returns the server's ID, if the file `node-id` has one in the form that Nomad writes.
fn node_id(files: &ServerFiles) -> Option<&str> {
    let id = files.node_id.as_deref()?;
    matches!(Id::new(id), Id::Uuid(_)).then_some(id)
}

/// With raft protocol 2, every server is a voter, and its ID is its address.
fn voters_at(addresses: &[String]) -> Vec<Peer> {
    addresses
        .iter()
        .map(|address| Peer { id: address.clone(), address: address.clone(), is_non_voter: false })
        .collect()
}

/// Says what a recovery with these servers does.
fn recovery_words(servers: &[Peer]) -> String {
    let voters: Vec<_> = servers.iter().filter(|server| !server.is_non_voter).collect();
    let shown = |server: &&Peer| server.address.escape_debug().take(MAX_ADDRESS_CHARS).collect::<String>();
    let addresses = NameList::of(voters.iter().map(shown));
    let change = match voters.len() {
        1 => format!("make {addresses} the only voter"),
        count => format!("make {addresses} the voters, {} of which must run to elect a leader", count / 2 + 1),
    };
    format!("the server's next start will apply its whole log, even uncommitted entries, delete the file, and {change}")
}

impl Check for PeersJsonUnusable {
    const INFO: CheckInfo = CheckInfo {
        noun: Some("unusable peers.json"),
        has_answer_in_reason: true,
        has_only_reason_in_history: true,
        ..CheckInfo::new("peers_json_unusable")
    };
    const GATE: GateRole = GateRole::NotAboutJobs;
    const CONTINUITY: Continuity = Continuity {
        hiding_time: HidingTime::Never,
        end_in_gap: EndInGap::Within,
        ending: Ending::WithSymptom,
        reload: None,
    };

    fn server_files<'e>(files: &'e ServerFiles, cluster: &'e ClusterView<'e>) -> Option<LazyDiagnosis<'e>> {
        let symptom = Self::find(files)?;
        found(move || Diagnosis::new(cluster.now.as_upper_bound(), symptom).effect(SymptomEffect::Stuck))
    }

    fn can_judge_files(files: &ServerFiles) -> bool {
        is_whole_copy(files) && files.peers != Some(PeersFile::Unread)
    }

    fn note_on_files(files: &ServerFiles) -> Option<String> {
        if Self::find(files).is_some() {
            return None;
        }
        let (condition, servers) = match files.peers.as_ref()? {
            _ if !is_whole_copy(files) => {
                let note = "this copy has peers.json, but neither peers.info nor version; if the server lacks \
                            peers.info too, its next start will delete peers.json unread";
                return Some(note.to_owned());
            }
            PeersFile::Servers(servers) if uses_ids(files) => ("", servers.clone()),
            PeersFile::Servers(servers) => (" if the server uses raft protocol 3", servers.clone()),
            PeersFile::Addresses(addresses) => {
                (" only if the server uses raft protocol 2, which Nomad 1.4 has dropped", voters_at(addresses))
            }
            _ => return Some("peers.json could not be checked, and the server's next start will read it".to_owned()),
        };
        let doubt = match (&files.peers, node_id(files)) {
            (Some(PeersFile::Servers(_)), None) => {
                "; without node-id, it is unknown whether the file lists this server"
            }
            _ => "",
        };
        Some(format!("peers.json is ready{condition}: {}{doubt}", recovery_words(&servers)))
    }

    fn words(&self, tense: Tense) -> String {
        match self {
            Self::NoPeersInfo => {
                tense.pick("will delete its peers.json unread", "had a peers.json that it would not read")
            }
            Self::NotListed(_) => {
                tense.pick("is missing from its own peers.json", "was missing from its own peers.json")
            }
            _ => tense.pick("cannot start with its peers.json", "could not start with its peers.json"),
        }
        .to_owned()
    }

    fn reason(&self, Wording { tense, .. }: Wording) -> Option<String> {
        let is = tense.is();
        let has = tense.pick("has", "had");
        let fault = match self {
            Self::NoPeersInfo => format!("peers.info {is} missing"),
            Self::Directory => format!("peers.json {is} a directory"),
            Self::Blank => format!("the file {is} empty"),
            Self::ByteOrderMark => format!("the file {has} a byte order mark"),
            Self::InvalidJson(line) => format!("line {line} {is} not valid JSON"),
            Self::WrongType(line) => format!("line {line} {has} a value of the wrong type"),
            Self::OnlyAddresses => format!("the file {has} only addresses, which is the form of raft protocol 2"),
            Self::NoId(number) => format!("server {number} in the list {has} no \"id\""),
            Self::NoAddress(number) => format!("server {number} in the list {has} no \"address\""),
            Self::RepeatedId(number) => format!("server {number} in the list {has} the ID of an earlier one"),
            Self::RepeatedAddress(number) => format!("server {number} in the list {has} the address of an earlier one"),
            Self::NoVoter => format!("the file {has} no voter"),
            Self::NotListed(id) => format!("no server in the list {has} its node-id {id}"),
        };
        let advice = match self {
            Self::NoPeersInfo => {
                ", so the next start will keep the old voters; to recover, create an empty peers.info first"
            }
            Self::ByteOrderMark => "; save it as UTF-8 without one",
            Self::WrongType(_) | Self::OnlyAddresses => "; peers.info shows the right form",
            Self::NotListed(_) => ", so after its next start it cannot become the leader",
            _ => "",
        };
        Some(fault + tense.pick(advice, ""))
    }
}
