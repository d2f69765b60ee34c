//! Derives the result from a comparison of all entries: the verdict, the most up-to-date server, the entries that are
//! proven to be committed, and those that are refuted. A server's number is its position among the given logs.

use std::collections::BTreeSet;
use std::num::NonZero;

use super::separation;
use super::server::ComparedServer;
use super::tally::{ComparisonTally, HeldEntry};
use super::{
    CommitProof, CommitSummary, Comparison, ComparisonVerdict, Configuration, Difference, DifferenceKind, Holders,
    Missing, Newest, ServerSummary, Standing, Why,
};
use crate::cluster::words::counted;
use crate::evidence::configuration::Server;
use crate::evidence::window::StoreKind;
use crate::types::{Index, Term};

pub fn judge(mut tally: ComparisonTally<'_>) -> Comparison {
    let cluster_of = clusters(&tally);
    // Servers of two clusters count as different if they hold commands at the same index, or are proven to be separate.
    let mut across = tally.pairs.iter().filter(|pair| cluster_of.get(pair.servers.0) != cluster_of.get(pair.servers.1));
    let are_different_clusters = across.any(|pair| pair.distinctive > 0 || pair.separation.is_some());
    let separated = tally.pairs.iter().filter_map(|pair| Some((pair.servers, pair.separation.as_ref()?)));
    let separation = separation::difference(&tally.servers, &separated.collect::<Vec<_>>());
    let (committed, proof) = if are_different_clusters { Default::default() } else { committed(&tally) };
    if are_different_clusters {
        let foreign_clusters = foreign_clusters(&tally, &cluster_of);
        let has_same_groups = |proven: &Difference| {
            proven
                .groups
                .iter()
                .map(|group| &group.members)
                .eq(foreign_clusters.groups.iter().map(|group| &group.members))
        };
        let detail =
            separation.filter(has_same_groups).map_or_else(|| foreign_clusters.detail.clone(), |proven| proven.detail);
        tally.differences = vec![Difference { detail, ..foreign_clusters }];
        tally.left_out = 0;
    } else if let Some(separation) = separation {
        let position = tally.differences.partition_point(|other| other.first_index < separation.first_index);
        tally.differences.insert(position, separation);
    }
    for difference in &mut tally.differences {
        mark_sides(difference, &tally.servers, proof.as_ref());
    }
    let servers = summaries(&tally.servers);
    let has_unshared_log = servers.iter().any(|server| server.shared_entries == 0);
    let has_damage = servers.iter().any(|s| !s.damage.is_empty() || s.missing.iter().any(|m| m.why == Why::Hole));
    let verdict = if are_different_clusters {
        ComparisonVerdict::DifferentClusters
    } else if tally.left_out > 0 || tally.differences.iter().any(|difference| difference.kind.counts()) {
        ComparisonVerdict::Differ
    } else if tally.shared.is_none() {
        ComparisonVerdict::NotComparable
    } else {
        ComparisonVerdict::Same
    };
    Comparison {
        schema_version: 1,
        verdict,
        complete: !has_unshared_log && !has_damage,
        servers,
        shared: tally.shared,
        most_up_to_date: newest(&tally.servers),
        configuration: tally.configuration,
        committed,
        differences: tally.differences,
        differences_left_out: NonZero::new(tally.left_out),
    }
}

fn newest(all: &[ComparedServer<'_>]) -> Option<Newest> {
    let best = all.iter().filter_map(|server| server.position).max()?;
    let have = all.iter().filter(|server| server.position == Some(best));
    let servers = have.map(|server| server.given.name.clone()).collect();
    Some(Newest { servers, last_term: best.0, last_index: best.1 })
}

impl Configuration {
    pub(super) fn new((index, servers): (Index, Vec<Server>)) -> Self {
        let voters = servers.iter().filter(|server| server.suffrage == "Voter").count();
        Configuration { index, voters, majority: voters / 2 + 1, servers }
    }
}

/// Returns the cluster of each server, as the lowest server number in that cluster. Two servers are in one cluster if
/// their configurations have a server in common, or if their logs share enough commands.
fn clusters(tally: &ComparisonTally<'_>) -> Vec<usize> {
    let ids = |n: usize| -> BTreeSet<&str> {
        let configuration = tally.servers.get(n).and_then(|server| server.configuration.as_ref());
        configuration.iter().flat_map(|c| &c.servers).map(|server| server.id.as_str()).collect()
    };
    let mut cluster_of: Vec<usize> = (0..tally.servers.len()).collect();
    for pair in &tally.pairs {
        let (a, b) = pair.servers;
        let x = ids(a);
        let y = ids(b);
        // Any two clusters of one version may begin with the same few commands. So if both configurations are known,
        // at least half of the commands must be equal.
        let enough = if x.is_empty() || y.is_empty() { 1 } else { pair.distinctive.div_ceil(2).max(1) };
        let is_one_cluster = match &pair.separation {
            Some(separation) if separation.lasts() => false,
            Some(separation) if separation.has_ended() => true,
            _ => pair.equal >= enough || !x.is_disjoint(&y),
        };
        if is_one_cluster && let (Some(&x), Some(&y)) = (cluster_of.get(a), cluster_of.get(b)) {
            for part in cluster_of.iter_mut().filter(|part| **part == x.max(y)) {
                *part = x.min(y);
            }
        }
    }
    cluster_of
}

fn foreign_clusters(tally: &ComparisonTally<'_>, cluster_of: &[usize]) -> Difference {
    let heads: BTreeSet<usize> = cluster_of.iter().copied().collect();
    let groups = heads.into_iter().map(|head| {
        let members = (0..cluster_of.len()).filter(|n| cluster_of.get(*n) == Some(&head)).collect();
        let position = tally.servers.get(head).and_then(|server| server.position);
        Holders::of(&tally.servers, members, position.map_or(Term(0), |(term, _)| term))
    });
    Difference {
        kind: DifferenceKind::DifferentClusters,
        first_index: tally.shared.map_or(Index(0), |shared| shared.first_index),
        last_index: tally.shared.map_or(Index(0), |shared| shared.last_index),
        groups: groups.collect(),
        detail: "most of their commands differ, and no entry shows that they were ever one cluster".into(),
    }
}

impl Holders {
    /// Groups the servers with these numbers, which hold the same entry.
    pub(super) fn of(servers: &[ComparedServer<'_>], members: Vec<usize>, term: Term) -> Self {
        let servers = members.iter().filter_map(|n| Some(servers.get(*n)?.given.name.clone())).collect();
        Holders { servers, members, term, ..Holders::default() }
    }
}

/// Finds out how far entries are proven to be committed. If a majority is the proof, this also returns the entry that
/// it holds (docs/nomad/storage.md 7, 3 and 4).
fn committed(tally: &ComparisonTally<'_>) -> (CommitSummary, Option<HeldEntry>) {
    let snapshot = tally.servers.iter().map(|server| server.applied).max().unwrap_or_default();
    let proof = proof(tally);
    let by_majority = proof.as_ref().ok().map(|entry| entry.index).filter(|index| *index >= snapshot);
    let by_snapshot = (snapshot > Index(0)).then_some(CommitProof::Snapshot);
    let by_entries = tally.servers.iter().map(|server| server.proven).max().unwrap_or_default();
    let committed = CommitSummary {
        proven_to: by_majority.unwrap_or(if by_snapshot.is_some() { snapshot } else { by_entries }),
        by: by_majority.map(|_| CommitProof::Majority).or(by_snapshot),
        majority_to: tally.on_majority.as_ref().map(|entry| entry.index),
        detail: proof.as_ref().err().cloned(),
    };
    (committed, proof.ok())
}

/// The last entry that a majority proves to be committed, or why it proves none.
fn proof(tally: &ComparisonTally<'_>) -> Result<HeldEntry, String> {
    let Configuration { voters, majority, .. } = tally.voters.as_ref().map_err(String::clone)?;
    let Some(HeldEntry { index, term, .. }) = &tally.on_majority else {
        let voters = counted(voters, "voter");
        return Err(format!("the logs show no entry on a majority, which is {majority} of {voters}"));
    };
    // Any later leader needed a vote from one of this majority, and that server remembers the later term.
    let seen = |n: &usize| tally.servers.get(*n).and_then(|server| server.given.evidence.window.stable.current_term);
    let nobody_later = |entry: &HeldEntry| entry.members.iter().all(|n| seen(n).is_some_and(|term| term <= entry.term));
    let has_all_logs = |index| tally.electorate.has_all_logs(&tally.servers, index);
    let rival = if has_all_logs(*index) {
        "a server without it has a later term and may win an election"
    } else {
        "a server whose log you did not give may have been elected later"
    };
    let proof = tally.safe.clone().filter(|entry| has_all_logs(entry.index) || nobody_later(entry));
    proof.ok_or_else(|| format!("a majority holds entry {index} of term {term}, but {rival}"))
}

/// Marks each side of a divergence as proven, refuted or unknown.
fn mark_sides(difference: &mut Difference, servers: &[ComparedServer<'_>], proof: Option<&HeldEntry>) {
    if difference.kind != DifferenceKind::Divergence {
        return;
    }
    let first = difference.first_index;
    let proves = |n: &usize| {
        let Some(server) = servers.get(*n) else { return false };
        let is_in_majority = proof.is_some_and(|entry| entry.index >= first && entry.members.contains(n));
        let has_later_hole = server.holes.iter().any(|(hole_start, _)| *hole_start > first);
        !has_later_hole && (server.applied.max(server.proven) >= first || is_in_majority)
    };
    let proven: Vec<bool> = difference.groups.iter().map(|group| group.members.iter().any(proves)).collect();
    let settled = proven.iter().filter(|proven| **proven).count() == 1;
    for (group, proven) in difference.groups.iter_mut().zip(proven) {
        group.standing = Some(match (settled, proven) {
            (false, _) => Standing::Unknown,
            (true, true) => Standing::Proven,
            (true, false) => Standing::Refuted,
        });
    }
}

fn summaries(servers: &[ComparedServer<'_>]) -> Vec<ServerSummary> {
    let bounds = |server: &ComparedServer<'_>| server.given.evidence.log.bounds();
    let first = servers.iter().filter_map(bounds).map(|(first, _)| first).min();
    let last = servers.iter().filter_map(bounds).map(|(_, last)| last).max();
    let summary = |server: &ComparedServer<'_>| {
        let window = &server.given.evidence.window;
        ServerSummary {
            path: server.given.name.clone(),
            store: window.store,
            first_index: bounds(server).map(|(first, _)| first),
            last_index: bounds(server).map(|(_, last)| last),
            last_term: server.position.map(|(term, _)| term),
            entries: server.entries,
            shared_entries: server.shared,
            snapshot_index: server.given.snapshot().map(|info| info.index),
            current_term: window.stable.current_term,
            content_compared: window.store != StoreKind::Json,
            missing: first.zip(last).map(|all| missing(server, all)).unwrap_or_default(),
            damage: server.damage.clone(),
        }
    };
    servers.iter().map(summary).collect()
}

/// Lists the indexes from `first` to `last` that a server lacks.
fn missing(server: &ComparedServer<'_>, (first, last): (Index, Index)) -> Vec<Missing> {
    let run = |first_index, last_index, why| Missing { first_index, last_index, why };
    // A server without a log continues after its snapshot.
    let (log_first, log_last) = server.given.evidence.log.bounds().unwrap_or((server.applied.next(), server.applied));
    let mut runs = Vec::new();
    if log_first > first {
        runs.push(run(first, log_first.prev().min(last), Why::Compacted));
    }
    for &(hole_first, hole_last) in &server.holes {
        // A restore skips an index, whether or not its snapshot was copied.
        let is_covered = server.applied >= hole_last || server.given.evidence.restored_at(hole_last);
        runs.push(run(hole_first, hole_last, if is_covered { Why::Snapshot } else { Why::Hole }));
    }
    if log_last < last {
        runs.push(run(log_last.next().max(first), last, Why::Behind));
    }
    runs
}
