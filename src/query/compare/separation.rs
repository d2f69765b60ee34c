//! Recognises servers that ran as separate clusters (docs/nomad/storage.md 7, 4).
//!
//! Raft guarantees that an index and a term identify an entry, but only within one cluster. Servers that bootstrap
//! alone all begin in the same term. If one of them later joins another, it keeps its own entries wherever the terms
//! match, and the logs differ although no file is damaged.

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;

use super::server::{ClusterId, ComparedServer, Fingerprint};
use super::{Difference, DifferenceKind, Holders};
use crate::cluster::acts::short;
use crate::cluster::words::times;
use crate::evidence::configuration::Server;
use crate::types::{Index, Term};

/// A server with its entries.
#[derive(Clone, Copy)]
pub struct Side<'s> {
    pub server: &'s ComparedServer<'s>,
    pub entries: &'s BTreeMap<Index, Fingerprint>,
}

/// The evidence that two servers were not always of one cluster, and the entries that this explains.
pub struct Separation {
    proof: SeparationProof,
    /// The first and last index at which the logs differ before `joined`.
    differing: Option<(Index, Index)>,
    /// The first later entry that one leader sent to both servers.
    joined: Option<Index>,
}

/// Each variant has one value for each of the two servers.
enum SeparationProof {
    ClusterIds([ClusterId; 2]),
    /// The servers that entry 1 lists. No server is in both lists.
    Bootstraps([Vec<Server>; 2]),
    /// Two leaders wrote different entries under one index and term, at these times.
    Leaders {
        index: Index,
        term: Term,
        times: [Timestamp; 2],
    },
}

/// What two servers hold at one index.
type SharedEntry<'p> = (Index, &'p Fingerprint, &'p Fingerprint);

impl Separation {
    /// Returns `None` unless the evidence proves a separation that left a trace in the logs or the cluster IDs.
    pub fn between(a: Side<'_>, b: Side<'_>) -> Option<Self> {
        let shared = || a.entries.iter().filter_map(|(index, entry)| Some((*index, entry, b.entries.get(index)?)));
        let rivals: Vec<SharedEntry<'_>> = shared().filter(|(_, x, y)| rival_times(x, y).is_some()).collect();
        let proof = cluster_ids(a, b).or_else(|| bootstraps(a.server, b.server)).or_else(|| leaders(&rivals))?;
        let first = match proof {
            SeparationProof::Leaders { index, .. } => index,
            _ => Index(2),
        };
        let last_rival = rivals.last().map_or(first.prev(), |(index, ..)| *index);
        let joined = shared().find(|(index, x, y)| *index > last_rival && x.is_copy_of(y)).map(|(index, ..)| index);
        let apart = shared().filter(|(index, ..)| *index >= first && joined.is_none_or(|joined| *index < joined));
        let mut indexes = apart.filter(|(_, x, y)| !x.is_same(y)).map(|(index, ..)| index);
        let differing = indexes.next().map(|first| (first, indexes.next_back().unwrap_or(first)));
        let has_trace = differing.is_some() || matches!(proof, SeparationProof::ClusterIds(_));
        has_trace.then_some(Separation { proof, differing, joined })
    }

    /// True if the separation accounts for a difference between the two logs at this index.
    pub fn explains(&self, index: Index) -> bool {
        let is_bootstrap = index == Index(1) && self.is_from_start();
        is_bootstrap || self.differing.is_some_and(|(first, last)| (first..=last).contains(&index))
    }

    /// True if the servers began as different clusters, and every command that they both hold is from that time.
    pub fn lasts(&self) -> bool {
        self.is_from_start() && self.joined.is_none() && self.differing.is_some()
    }

    /// True if one leader later sent an entry to both servers.
    pub fn has_ended(&self) -> bool {
        self.joined.is_some()
    }

    fn is_from_start(&self) -> bool {
        !matches!(self.proof, SeparationProof::Leaders { .. })
    }

    /// The evidence about the first or the second server, worded to follow its name.
    fn evidence(&self, is_first: bool) -> String {
        fn pick<T>([first, second]: &[T; 2], is_first: bool) -> &T {
            if is_first { first } else { second }
        }
        match &self.proof {
            SeparationProof::ClusterIds(ids) => {
                let ClusterId { id, index, is_in_snapshot } = pick(ids, is_first);
                let source = if *is_in_snapshot { "the snapshot at entry" } else { "entry" };
                format!("has the cluster ID {id}, from {source} {index}")
            }
            SeparationProof::Bootstraps(servers) => {
                let name = |server: &Server| {
                    if server.id == server.address {
                        server.address.clone()
                    } else {
                        format!("{} (ID {})", server.address, short(&server.id))
                    }
                };
                let names: Vec<String> = pick(servers, is_first).iter().map(name).collect();
                format!("was bootstrapped with {} in entry 1", names.join(", "))
            }
            SeparationProof::Leaders { index, term, times } => {
                let time = times::rfc3339(*pick(times, is_first), Some(3));
                format!("has an entry {index} of term {term} that its leader wrote at {time}")
            }
        }
    }
}

/// Proves a separation by different cluster IDs, unless a restore, an uncommitted entry or a damaged byte explains
/// them.
fn cluster_ids(a: Side<'_>, b: Side<'_>) -> Option<SeparationProof> {
    let x = a.server.cluster_id.as_ref()?;
    let y = b.server.cluster_id.as_ref()?;
    // One damaged byte changes only one character.
    if x.id.chars().zip(y.id.chars()).filter(|(x, y)| x != y).count() < 2 {
        return None;
    }
    // A restore replaces the ID, and leaves a hole. Logs that overlap show every hole between the two IDs.
    let older = x.index.min(y.index);
    let newer = x.index.max(y.index);
    let has_hole = a.server.holes.iter().chain(&b.server.holes).any(|(first, last)| *last > older && *first <= newer);
    let overlap =
        a.entries.iter().any(|(index, entry)| b.entries.get(index).is_some_and(|other| other.term == entry.term));
    if (x.is_in_snapshot || y.is_in_snapshot) && (has_hole || !overlap) {
        return None;
    }
    let can_be_of_one_cluster = |id: &ClusterId| {
        if id.is_in_snapshot {
            return false;
        }
        let (Some(x), Some(y)) = (a.entries.get(&id.index), b.entries.get(&id.index)) else { return false };
        x.term != y.term || x.content.as_ref().zip(y.content.as_ref()).is_some_and(|(x, y)| x.was_appended_with(y))
    };
    let is_doubtful =
        (can_be_of_one_cluster(x) || can_be_of_one_cluster(y)) && bootstraps(a.server, b.server).is_none();
    (!is_doubtful).then(|| SeparationProof::ClusterIds([x.clone(), y.clone()]))
}

/// Proves a separation by bootstrap configurations that have no server in common.
fn bootstraps(a: &ComparedServer<'_>, b: &ComparedServer<'_>) -> Option<SeparationProof> {
    let is_shared = a.bootstrap.iter().any(|server| b.bootstrap.iter().any(|other| other.id == server.id));
    let are_disjoint = !a.bootstrap.is_empty() && !b.bootstrap.is_empty() && !is_shared;
    are_disjoint.then(|| SeparationProof::Bootstraps([a.bootstrap.clone(), b.bootstrap.clone()]))
}

/// Proves a separation by entries that two leaders wrote under one index and term. Damage could change both the time
/// and the payload of one entry, so the proof needs at least two entries.
fn leaders(rivals: &[SharedEntry<'_>]) -> Option<SeparationProof> {
    let [(index, x, y), _, ..] = rivals else { return None };
    Some(SeparationProof::Leaders { index: *index, term: x.term, times: rival_times(x, y)? })
}

/// The times of two entries that have the same term, but neither the same payload nor the same time.
fn rival_times(x: &Fingerprint, y: &Fingerprint) -> Option<[Timestamp; 2]> {
    let times = [x.appended_at()?, y.appended_at()?];
    (x.term == y.term && !x.is_same(y) && times[0] != times[1]).then_some(times)
}

/// A separation, with the positions of its two servers among those given.
pub type SeparatedPair<'s> = ((usize, usize), &'s Separation);

/// Sums up the separations of all pairs as one difference, whose groups are the clusters. Returns `None` if there are
/// none.
pub fn difference(servers: &[ComparedServer<'_>], pairs: &[SeparatedPair<'_>]) -> Option<Difference> {
    let are_apart = |a: usize, b: usize| pairs.iter().any(|(pair, _)| *pair == (a.min(b), a.max(b)));
    let mut clusters: Vec<Vec<usize>> = Vec::new();
    for server in pairs.iter().flat_map(|((a, b), _)| [*a, *b]).collect::<BTreeSet<_>>() {
        match clusters.iter_mut().find(|members| members.iter().all(|member| !are_apart(*member, server))) {
            Some(members) => members.push(server),
            None => clusters.push(vec![server]),
        }
    }
    let holders = |members: Vec<usize>| {
        let position = members.first().and_then(|first| servers.get(*first)?.position);
        Holders::of(servers, members, position.map_or(Term(0), |(term, _)| term))
    };
    let groups: Vec<Holders> = clusters.into_iter().map(holders).collect();
    let separations = || pairs.iter().map(|(_, separation)| *separation);
    let differing = || separations().filter_map(|separation| separation.differing);
    let span = differing().map(|(first, _)| first).min().zip(differing().map(|(_, last)| last).max());
    let joined = separations().map(|separation| separation.joined).collect::<Option<Vec<_>>>();
    let joined = joined.and_then(|indexes| indexes.into_iter().max());

    let verb = if separations().all(Separation::is_from_start) { "began" } else { "ran" };
    let number = match groups.len() {
        0 => return None,
        2 => "two".to_owned(),
        more => more.to_string(),
    };
    let evidence: Vec<String> = groups.iter().filter_map(|group| evidence(group, pairs)).collect();
    let mut detail = format!("the servers {verb} as {number} clusters: {}", evidence.join("; "));
    match span {
        Some((first, last)) if first == last => detail += &format!(". That is why their entry {first} differs"),
        Some((first, last)) => detail += &format!(". That is why their logs differ from entry {first} to {last}"),
        None => {}
    }
    if let Some(joined) = joined {
        detail += &format!(". They were joined later, and got entry {joined} from the same leader");
    }
    let snapshot = servers.iter().map(|server| server.applied).max().unwrap_or_default();
    let (first_index, last_index) = span.unwrap_or((snapshot, snapshot));
    Some(Difference { kind: DifferenceKind::DifferentClusters, first_index, last_index, groups, detail })
}

/// The evidence about the first server of a cluster, and the names of the others.
fn evidence(cluster: &Holders, pairs: &[SeparatedPair<'_>]) -> Option<String> {
    let first = cluster.members.first()?;
    let (name, others) = cluster.servers.split_first()?;
    let ((a, _), separation) = pairs.iter().find(|((a, b), _)| a == first || b == first)?;
    let others = if others.is_empty() { String::new() } else { format!(" (with {})", others.join(", ")) };
    Some(format!("{name}{others} {}", separation.evidence(a == first)))
}
