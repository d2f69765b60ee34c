//! Reads the servers that raft's own entries name, and compares two lists of servers.

use super::{ClusterAction, ServerMove};
use crate::evidence::configuration::{self, Server};
use crate::evidence::msgpack::Reader;
use crate::evidence::{LogType, Record};

/// Returns the cluster's servers after an entry that sets them. Raft protocol 2 writes only the addresses of the voters
/// (`docs/nomad/storage.md` 3.1).
pub(crate) fn set_by(record: &Record<'_>) -> Option<Vec<Server>> {
    match record.kind {
        LogType::Configuration => configuration::servers(record.data).ok(),
        LogType::AddPeerDeprecated | LogType::RemovePeerDeprecated => {
            let mut servers = Vec::new();
            let read = Reader::new(record.data).items(|r| {
                let address = r.text()?.into_owned();
                servers.push(Server { suffrage: configuration::suffrage(0), id: address.clone(), address });
                Ok(())
            });
            if read.is_ok() { Some(servers) } else { None }
        }
        _ => None,
    }
}

pub(super) fn change(before: &[Server], after: &[Server]) -> ClusterAction {
    let mut promoted = Vec::new();
    let mut demoted = Vec::new();
    let mut moved = Vec::new();
    for server in after {
        let Some(old) = before.iter().find(|old| old.id == server.id) else { continue };
        match (is_voter(old), is_voter(server)) {
            (false, true) => promoted.push(server.address.clone()),
            (true, false) => demoted.push(server.address.clone()),
            _ => {}
        }
        if old.address != server.address {
            moved.push(ServerMove { from: old.address.clone(), to: server.address.clone() });
        }
    }
    let added = addresses(after, before);
    let removed = addresses(before, after);
    ClusterAction::ServersChanged { added, removed, promoted, demoted, moved }
}

fn is_voter(server: &Server) -> bool {
    server.suffrage == configuration::suffrage(0)
}

/// Returns the addresses of the servers whose IDs are not in `except`.
pub(super) fn addresses(servers: &[Server], except: &[Server]) -> Vec<String> {
    let others = servers.iter().filter(|server| except.iter().all(|other| other.id != server.id));
    others.map(|server| server.address.clone()).collect()
}
