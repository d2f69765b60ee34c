//! Compares the logs of several servers index by index, and keeps the counts and differences that `judge.rs` needs.
//! A server's number is its position among the given logs.

use std::collections::{BTreeMap, BTreeSet};

use super::separation::{Separation, Side};
use super::server::{ComparedServer, Content, Fingerprint};
use super::voters::Electorate;
use super::{Configuration, Difference, DifferenceKind, Holders, Shared};
use crate::evidence::LogType;
use crate::types::{Index, Term};

/// More differences than this are counted and not listed.
const MAX_LISTED: usize = 1000;

/// What two servers have in common. The server with the lower number comes first.
pub struct Pair {
    pub servers: (usize, usize),
    /// The number of indexes after 1 at which both servers hold a command or a configuration.
    pub distinctive: u64,
    /// How many of the entries counted in `distinctive` are equal on both servers.
    pub equal: u64,
    /// Set if the servers were not always of one cluster.
    pub separation: Option<Separation>,
    /// While the logs diverge, this has the index at which that began and the position of its [`Difference`].
    divergence: Option<(Index, usize)>,
}

impl Pair {
    /// True if the servers were separate clusters at this index, so that raft does not require their entries to match.
    fn is_separate_at(&self, index: Index) -> bool {
        self.separation.as_ref().is_some_and(|separation| separation.explains(index))
    }
}

/// An entry, with the numbers of the servers that hold it.
#[derive(Clone, Debug)]
pub struct HeldEntry {
    pub index: Index,
    pub term: Term,
    pub members: Vec<usize>,
}

pub struct ComparisonTally<'g> {
    pub servers: Vec<ComparedServer<'g>>,
    /// The configuration of the most up-to-date server.
    pub configuration: Option<Configuration>,
    /// The newest configuration, or the reason why no majority can be counted.
    pub voters: Result<Configuration, String>,
    pub electorate: Electorate,
    pub pairs: Vec<Pair>,
    pub shared: Option<Shared>,
    pub differences: Vec<Difference>,
    pub left_out: u64,
    /// The last entry that a majority holds.
    pub on_majority: Option<HeldEntry>,
    /// The last entry that a majority holds and that none of the given servers can supersede.
    pub safe: Option<HeldEntry>,
}

impl<'g> ComparisonTally<'g> {
    pub fn new(servers: Vec<ComparedServer<'g>>, logs: &[BTreeMap<Index, Fingerprint>]) -> Self {
        let pairs = (0..servers.len()).flat_map(|a| (a + 1..servers.len()).map(move |b| (a, b)));
        let side = |n: usize| Some(Side { server: servers.get(n)?, entries: logs.get(n)? });
        let pair = |(a, b): (usize, usize)| {
            let separation = side(a).zip(side(b)).and_then(|(a, b)| Separation::between(a, b));
            Pair { servers: (a, b), distinctive: 0, equal: 0, separation, divergence: None }
        };
        let leader = servers.iter().max_by_key(|server| server.position);
        let configuration = leader.and_then(|server| server.configuration.clone());
        let electorate = Electorate::of(&servers);
        ComparisonTally {
            pairs: pairs.map(pair).collect(),
            voters: electorate.check(&servers, configuration.clone()),
            electorate,
            configuration,
            servers,
            shared: None,
            differences: Vec::new(),
            left_out: 0,
            on_majority: None,
            safe: None,
        }
    }

    /// Takes what each server holds at an index.
    pub fn row(&mut self, index: Index, row: &[Option<Fingerprint>]) {
        let groups = groups(row);
        self.note_majority(index, &groups);
        let holders = row.iter().flatten().count();
        if holders < 2 {
            return;
        }
        for (server, _) in self.servers.iter_mut().zip(row).filter(|(_, fingerprint)| fingerprint.is_some()) {
            server.shared += 1;
        }
        let shared = self.shared.get_or_insert(Shared { first_index: index, ..Shared::default() });
        shared.last_index = index;
        shared.entries += 1;
        shared.equal += u64::from(groups.len() == 1);
        shared.on_all += u64::from(holders == row.len());
        self.compare_pairs(index, row, &groups);
        self.find_corruption(index, &groups);
    }

    /// Notes whether a majority of the voters hold the same entry at this index.
    fn note_majority(&mut self, index: Index, groups: &[EntryGroup<'_>]) {
        for group in groups {
            // A term with two contents is damaged on one side or the other.
            if groups.iter().any(|other| other.term == group.term && other.members != group.members) {
                continue;
            }
            let (holders, others): (Vec<_>, Vec<_>) =
                self.servers.iter().enumerate().partition(|(n, _)| group.members.contains(n));
            let members: Vec<usize> = holders.iter().filter(|(_, server)| server.votes).map(|(n, _)| *n).collect();
            if self.voters.is_ok() && self.electorate.is_majority(&self.servers, &members, index) {
                let entry = HeldEntry { index, term: group.term, members };
                let is_rival = |server: &ComparedServer<'_>| {
                    server.applied < index && server.position.is_some_and(|(last, _)| last > group.term)
                };
                if !others.iter().any(|(_, server)| is_rival(server)) {
                    self.safe = Some(entry.clone());
                }
                self.on_majority = Some(entry);
            }
        }
    }

    /// Notes what each pair of logs has in common, where it diverges, and where it agrees again against raft's rules.
    fn compare_pairs(&mut self, index: Index, row: &[Option<Fingerprint>], groups: &[EntryGroup<'_>]) {
        let mut has_diverged = false;
        let mut converging = Vec::new();
        for pair in &mut self.pairs {
            let (a, b) = pair.servers;
            let (Some(Some(left)), Some(Some(right))) = (row.get(a), row.get(b)) else { continue };
            // Neither a new leader's empty entry nor the bootstrap entry shows which cluster a log is from.
            let distinctive = |c: &Content| c.bytes > 0 && matches!(c.kind, LogType::Command | LogType::Configuration);
            if let (Some(x), Some(y)) = (&left.content, &right.content)
                && (index > Index(1) && distinctive(x) && distinctive(y))
            {
                pair.distinctive += 1;
                pair.equal += u64::from(left.term == right.term && x.is_same(y));
            }
            match pair.divergence {
                _ if pair.is_separate_at(index) => {}
                None if left.term != right.term => {
                    pair.divergence = Some((index, self.differences.len()));
                    has_diverged = true;
                }
                Some((_, position)) if left.term != right.term => {
                    if let Some(difference) = self.differences.get_mut(position) {
                        difference.last_index = index;
                    }
                }
                Some((since, _)) => {
                    // Entries before a hole may be stale and prove nothing (docs/nomad/storage.md 7, 2).
                    let has_hole = |n| {
                        let server: Option<&ComparedServer<'_>> = self.servers.get(n);
                        server.is_some_and(|s| s.holes.iter().any(|(_, last)| (since..index).contains(last)))
                    };
                    if !has_hole(a) && !has_hole(b) {
                        converging.extend([a, b]);
                    }
                    pair.divergence = None;
                }
                None => {}
            }
        }
        if has_diverged {
            let terms: Vec<String> =
                groups.iter().map(|g| format!("term {} on {}", g.term, self.server_names(g))).collect();
            let detail = format!("the logs diverge at index {index}: {}", terms.join("; "));
            self.add(DifferenceKind::Divergence, index, groups, detail);
        }
        if !converging.is_empty() {
            let together: Vec<EntryGroup<'_>> =
                groups.iter().filter(|g| g.members.iter().any(|m| converging.contains(m))).cloned().collect();
            let detail = format!(
                "index {index} has the same term again after the logs diverged, which raft rules out within one \
                 cluster: either an earlier entry was altered, or the servers ran as separate clusters"
            );
            self.add(DifferenceKind::LogMatching, index, &together, detail);
        }
    }

    /// Notes entries that have the same term but different contents.
    fn find_corruption(&mut self, index: Index, groups: &[EntryGroup<'_>]) {
        for term in groups.iter().map(|group| group.term).collect::<BTreeSet<_>>() {
            let same_term: Vec<EntryGroup<'_>> = groups.iter().filter(|group| group.term == term).cloned().collect();
            let conflicts =
                |a: &EntryGroup<'_>, b: &EntryGroup<'_>| a.members != b.members && !self.are_separate(a, b, index);
            let has_conflict = |group: &&EntryGroup<'_>| same_term.iter().any(|other| conflicts(group, other));
            let same_term: Vec<EntryGroup<'_>> = same_term.iter().filter(has_conflict).cloned().collect();
            if same_term.len() < 2 {
                continue;
            }
            let is_configuration = |group: &EntryGroup<'_>| {
                group.content.is_some_and(|c| matches!(c.kind, LogType::Configuration | LogType::AddPeerDeprecated))
            };
            if index == Index(1) && same_term.iter().all(is_configuration) {
                let detail = "each server writes its own entry 1, the bootstrap configuration, so it may differ";
                self.add(DifferenceKind::Bootstrap, index, &same_term, detail.into());
            } else {
                let who: Vec<String> = same_term.iter().map(|g| self.server_names(g)).collect();
                let contents: Vec<&Content> = same_term.iter().filter_map(|group| group.content).collect();
                let reason = match contents.split_first() {
                    Some((first, others)) if others.iter().all(|other| first.was_appended_with(other)) => {
                        "although one leader wrote it: one of the copies is corrupted"
                    }
                    _ => {
                        "which raft rules out within one cluster: either a copy is damaged, or the servers ran as \
                         separate clusters"
                    }
                };
                let detail = format!("entry {index} of term {term} differs between {}, {reason}", who.join(" and "));
                self.add(DifferenceKind::Corruption, index, &same_term, detail);
            }
        }
    }

    /// True if some holders of the two entries were in separate clusters at this index.
    fn are_separate(&self, x: &EntryGroup<'_>, y: &EntryGroup<'_>, index: Index) -> bool {
        let spans = |a: &usize, b: &usize| x.members.contains(a) && y.members.contains(b);
        let mut separate = self.pairs.iter().filter(|pair| pair.is_separate_at(index)).map(|pair| &pair.servers);
        separate.any(|(a, b)| spans(a, b) || spans(b, a))
    }

    fn server_names(&self, group: &EntryGroup<'_>) -> String {
        Holders::of(&self.servers, group.members.clone(), group.term).servers.join(", ")
    }

    fn add(&mut self, kind: DifferenceKind, index: Index, groups: &[EntryGroup<'_>], detail: String) {
        if self.differences.len() >= MAX_LISTED {
            self.left_out += 1;
            return;
        }
        let groups = groups.iter().map(|group| Holders {
            log_type: group.content.map(|c| c.kind.name()),
            bytes: group.content.filter(|c| c.sha256.is_some()).map(|c| c.bytes),
            sha256: group.content.and_then(|c| c.sha256).map(|sum| sum.iter().map(|b| format!("{b:02x}")).collect()),
            ..Holders::of(&self.servers, group.members.clone(), group.term)
        });
        let groups = groups.collect();
        self.differences.push(Difference { kind, first_index: index, last_index: index, groups, detail });
    }
}

/// Servers that hold the same entry at one index.
#[derive(Clone, Debug)]
struct EntryGroup<'p> {
    term: Term,
    content: Option<&'p Content>,
    members: Vec<usize>,
}

/// Groups the servers that hold the same entry. Fully known entries are placed first, so that an entry of which only
/// the term or type is known joins the first group that it fits.
fn groups(row: &[Option<Fingerprint>]) -> Vec<EntryGroup<'_>> {
    let mut ordered: Vec<(usize, &Fingerprint)> =
        row.iter().enumerate().filter_map(|(n, p)| Some((n, p.as_ref()?))).collect();
    ordered.sort_by_key(|(_, fingerprint)| match &fingerprint.content {
        Some(content) if content.sha256.is_some() => 0,
        Some(_) => 1,
        None => 2,
    });
    let mut groups: Vec<EntryGroup<'_>> = Vec::new();
    for (n, fingerprint) in ordered {
        let content = fingerprint.content.as_ref();
        let fits = |group: &&mut EntryGroup<'_>| {
            group.term == fingerprint.term && group.content.zip(content).is_none_or(|(a, b)| a.is_same(b))
        };
        match groups.iter_mut().find(fits) {
            Some(group) => group.members.push(n),
            None => groups.push(EntryGroup { term: fingerprint.term, content, members: vec![n] }),
        }
    }
    for group in &mut groups {
        group.members.sort();
    }
    groups.sort_by(|a, b| a.members.cmp(&b.members));
    groups
}
