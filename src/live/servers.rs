//! Finds out which regions were not read, and which servers are alive if they have no leader. This only adds to
//! messages, so the reading goes on if a request here fails.

use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};

use serde::Deserialize;

use super::api::{ApiPath, NomadApi};
use super::failure::{LiveError, none_if};
use super::traffic::together;
use crate::cluster::words::first_few;
use crate::evidence::coverage::FederatedRegions;

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Gossip {
    server_region: String,
    members: Vec<Member>,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Member {
    name: String,
    addr: IpAddr,
    status: String,
    tags: BTreeMap<String, String>,
}

impl Member {
    fn is_alive(&self) -> bool {
        self.status == "alive"
    }

    /// Returns true if this member is the raft peer. A peer has the RPC port, with the address for either gossip or
    /// RPC.
    fn is_at(&self, peer: &SocketAddr) -> bool {
        self.tags.get("port") == Some(&peer.port().to_string())
            && (self.addr == peer.ip() || self.tags.get("rpc_addr") == Some(&peer.ip().to_string()))
    }
}

fn gossip(api: &NomadApi) -> Option<Gossip> {
    api.get_optional(&ApiPath::new("agent/members"))
}

/// Returns `None` unless there are several regions. Only a temporary failure is an error, because a proxy may hide the
/// endpoint for good.
pub(super) fn regions(api: &NomadApi) -> Result<Option<FederatedRegions>, LiveError> {
    let all = none_if(api.get_promptly::<Vec<String>>(&ApiPath::new("regions")), |error| !error.is_temporary())?;
    let Some(all) = all.filter(|all| all.len() > 1) else { return Ok(None) };
    let read = api.region().map(str::to_owned).or_else(|| Some(gossip(api)?.server_region));
    Ok(Some(FederatedRegions { all, read }))
}

/// Replaces a refusal of the token with a better error if the cluster has no leader. A server that has restarted
/// without a leader knows only the tokens in its snapshot.
pub(super) fn explain_denial(api: &NomadApi, error: LiveError) -> LiveError {
    let has_no_leader = || api.get_optional::<String>(&ApiPath::new("status/leader")).is_some_and(|at| at.is_empty());
    if (error.is_denied() || error.is_refusal_with("ACL token")) && has_no_leader() {
        let servers = in_words(api).map(|words| format!("; {words}")).unwrap_or_default();
        return LiveError::UnverifiedToken { servers };
    }
    error
}

/// Describes the state of each server, and says how to regain a majority if raft lacks one.
pub(super) fn in_words(api: &NomadApi) -> Option<String> {
    let (gossip, peers) =
        together(|| gossip(api), || api.get_optional::<Vec<SocketAddr>>(&ApiPath::new("status/peers")));
    let mut peers = peers.unwrap_or_default();
    peers.sort();
    let expected =
        format!("raft expects servers at {}", first_few(&peers.iter().map(ToString::to_string).collect::<Vec<_>>()));
    let Some(Gossip { server_region, mut members }) = gossip else {
        return (!peers.is_empty()).then(|| format!("{expected}, and `nomad server members` shows which are alive"));
    };
    let region = api.region().unwrap_or(&server_region);
    members.retain(|member| member.tags.get("region").is_some_and(|member_region| member_region == region));
    members.sort_by_key(|member| (!member.is_alive(), member.name.clone()));
    let listed: Vec<_> =
        members.iter().map(|member| format!("{} at {} ({})", member.name, member.addr, member.status)).collect();
    let alive: Vec<_> = members.iter().filter(|member| member.is_alive()).collect();
    let mut words = format!("the last known states of the servers are {}", first_few(&listed));
    let present = peers.iter().filter(|peer| alive.iter().any(|member| member.is_at(peer))).count();
    if !peers.is_empty() && present <= peers.len() / 2 {
        let advice = if alive.len() > peers.len() / 2 {
            "if the alive servers are the same ones with their data, give them those addresses again, or recover with \
             a peers.json that has the new addresses"
        } else {
            "start the failed servers, or recover with a peers.json that lists only the servers that still have their data"
        };
        words += &format!("; {expected}, and needs a majority; {advice}");
    } else {
        words += "; a server that has just failed can still be listed as alive";
    }
    Some(words)
}
