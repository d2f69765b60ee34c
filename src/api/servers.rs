//! Answers the API's requests about the servers of the cluster.
//!
//! Raft records only their IDs and addresses. Servers exchange everything else by gossip, so no log has it.

use std::cell::OnceCell;
use std::collections::BTreeMap;

use serde_json::{Value, json};

use super::callers::Caller;
use super::reply::{ApiError, ApiReply, ApiResult};
use super::{ApiCall, jobs};
use crate::entry::redact::Secrecy;
use crate::evidence::configuration::{self, Server};
use crate::evidence::{Evidence, LogType};
use crate::rows::RowError;
use crate::types::Index;

const UNKNOWN: &str = "unknown";
const ONLY_ADDRESSES: &str =
    "a raft log holds the IDs and RPC addresses of servers, but not their names, health, versions or gossip ports";
const NO_LEADER: &str = "a raft log does not hold which server was the leader";

/// The cluster's servers at each snapshot and after each change of the raft configuration. They are read on first use,
/// because that takes a pass over the whole log.
#[derive(Default)]
pub(super) struct RaftConfigurations {
    by_index: OnceCell<BTreeMap<Index, Vec<Server>>>,
}

impl RaftConfigurations {
    fn at(&self, index: Index, evidence: &Evidence) -> ApiResult<&[Server]> {
        let by_index = match self.by_index.get() {
            Some(cached) => cached,
            None => {
                let configurations = read_configurations(evidence)?;
                self.by_index.get_or_init(|| configurations)
            }
        };
        Ok(by_index.range(..=index).next_back().map_or(&[], |(_, servers)| servers))
    }
}

fn read_configurations(evidence: &Evidence) -> Result<BTreeMap<Index, Vec<Server>>, RowError> {
    let snapshots = evidence.snapshots.iter().map(|snapshot| snapshot.info());
    let mut by_index: BTreeMap<_, _> = snapshots.map(|info| (info.index, info.servers.clone())).collect();
    evidence.log.entries(Index(1)..=Index(u64::MAX), &mut |record| {
        if record.kind == LogType::Configuration
            && let Ok(servers) = configuration::servers(record.data)
        {
            by_index.insert(record.index, servers);
        }
    })?;
    Ok(by_index)
}

fn servers<'a>(call: &ApiCall<'a>) -> ApiResult<&'a [Server]> {
    call.api.configurations.at(call.index, &call.api.replay.evidence)
}

fn is_voter(server: &Server) -> bool {
    server.suffrage == "Voter"
}

/// The log does not name the leader, so it is known only if no other server could vote.
fn only_voter(servers: &[Server]) -> Option<&Server> {
    let mut voters = servers.iter().filter(|server| is_voter(server));
    let first = voters.next()?;
    if voters.next().is_none() { Some(first) } else { None }
}

fn reply(call: &ApiCall<'_>, value: Value) -> ApiResult {
    call.reply_as(&value.into(), Secrecy::Open)
}

pub(super) fn regions(call: &ApiCall<'_>) -> ApiResult {
    reply(call, json!(jobs::region(call)?.into_iter().collect::<Vec<_>>()))
}

/// Lists the servers as members of the gossip pool. Their names are not recorded, so each gets its ID as its name.
pub(super) fn members(call: &ApiCall<'_>) -> ApiResult {
    let servers = servers(call)?;
    let region = jobs::region(call)?.unwrap_or_else(|| UNKNOWN.into());
    let member = |server: &Server| {
        let (host, port) = server.address.rsplit_once(':').unwrap_or((&server.address, ""));
        let host = host.trim_matches(['[', ']']);
        let tags = json!({
            "id": server.id, "role": "nomad", "rpc_addr": host, "port": port, "region": region,
            "dc": UNKNOWN, "build": UNKNOWN,
        });
        json!({"Name": server.id, "Addr": host, "Port": null, "Status": UNKNOWN, "Tags": tags})
    };
    let caveat =
        if servers.is_empty() { "the evidence does not list the servers of this moment" } else { ONLY_ADDRESSES };
    let members = json!({"ServerRegion": region, "Members": servers.iter().map(member).collect::<Vec<_>>()});
    Ok(ApiReply { caveat: Some(caveat), ..reply(call, members)? })
}

pub(super) fn leader(call: &ApiCall<'_>) -> ApiResult {
    match only_voter(servers(call)?) {
        Some(leader) => reply(call, json!(leader.address)),
        // After an error, the web UI would not list the servers.
        None if call.request.caller == Caller::Page => {
            Ok(ApiReply { caveat: Some(NO_LEADER), ..reply(call, json!(""))? })
        }
        None => Err(ApiError::NotRecorded("which server was the leader")),
    }
}

pub(super) fn peers(call: &ApiCall<'_>) -> ApiResult {
    reply(call, servers(call)?.iter().map(|server| &*server.address).collect())
}

pub(super) fn raft_configuration(call: &ApiCall<'_>) -> ApiResult {
    let servers = servers(call)?;
    let listed = |server: &Server| {
        json!({
            "ID": server.id, "Node": UNKNOWN, "Address": server.address, "Voter": is_voter(server),
            "Leader": only_voter(servers).map(|leader| leader == server), "RaftProtocol": UNKNOWN,
        })
    };
    reply(call, json!({"Servers": servers.iter().map(listed).collect::<Vec<_>>()}))
}
