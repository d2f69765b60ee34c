//! Gathers what each index shows.

use std::collections::{BTreeMap, BTreeSet};

use super::separation::Separation;
use super::server::{ComparedServer, Content, Print};
use super::{Configuration, Difference, DifferenceKind, Holders, Shared};
use crate::evidence::LogType;
use crate::types::{Index, Term};

/// More differences than this are counted and not listed.
const MOST_LISTED: usize = 1000;

/// What two servers have in common; the lower number comes first.
pub struct Pair {
    pub servers: (usize, usize),
    /// Commands and configurations above entry 1 that both hold, by index.
    pub distinctive: u64,
    /// How many of the entries counted in `distinctive` are equal on both servers.
    pub equal: u64,
    /// Set if the servers were not always of one cluster.
    pub separation: Option<Separation>,
    /// Since when they are apart, and the place of that divergence in the list.
    parted: Option<(Index, usize)>,
}

impl Pair {
    /// True if the servers were separate clusters at this index, so that raft does not require their entries to match.
    fn is_separate_at(&self, index: Index) -> bool {
        self.separation.as_ref().is_some_and(|separation| separation.explains(index))
    }
}

/// An entry that some servers hold, by their numbers.
#[derive(Clone, Debug)]
pub struct HeldEntry {
    pub index: Index,
    pub term: Term,
    pub members: Vec<usize>,
}

pub struct ComparisonTally<'g> {
    pub servers: Vec<ComparedServer<'g>>,
    /// That of the most up-to-date server.
    pub configuration: Option<Configuration>,
    /// The configuration that is used to count majorities, or the reason why none can be counted.
    pub voters: Result<Configuration, String>,
    pub pairs: Vec<Pair>,
    pub shared: Option<Shared>,
    pub differences: Vec<Difference>,
    pub left_out: u64,
    /// The last entry that a majority holds.
    pub held: Option<HeldEntry>,
    /// The last of those that nobody without them can supersede, as far as the given servers go.
    pub safe: Option<HeldEntry>,
}

impl<'g> ComparisonTally<'g> {
    pub fn new(servers: Vec<ComparedServer<'g>>, prints: &[BTreeMap<Index, Print>]) -> Self {
        let pairs = (0..servers.len()).flat_map(|a| (a + 1..servers.len()).map(move |b| (a, b)));
        let side = |n: usize| servers.get(n).zip(prints.get(n));
        let pair = |(a, b): (usize, usize)| {
            let separation = side(a).zip(side(b)).and_then(|(a, b)| Separation::between(a, b));
            Pair { servers: (a, b), distinctive: 0, equal: 0, separation, parted: None }
        };
        let leader = servers.iter().max_by_key(|server| server.position);
        let configuration = leader.and_then(|server| server.configuration.clone());
        ComparisonTally {
            pairs: pairs.map(pair).collect(),
            voters: Configuration::voting(configuration.clone(), servers.iter().filter(|server| server.votes).count()),
            configuration,
            servers,
            shared: None,
            differences: Vec::new(),
            left_out: 0,
            held: None,
            safe: None,
        }
    }

    /// Takes what each server holds at an index.
    pub fn row(&mut self, index: Index, row: &[Option<Print>]) {
        let groups = groups(row);
        self.hold(index, &groups);
        let holders = row.iter().flatten().count();
        if holders < 2 {
            return;
        }
        for (server, _) in self.servers.iter_mut().zip(row).filter(|(_, print)| print.is_some()) {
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

    /// Notes whether a majority holds the same.
    fn hold(&mut self, index: Index, groups: &[Same<'_>]) {
        for group in groups {
            // A term with two contents is damaged on one side or the other.
            if groups.iter().any(|other| other.term == group.term && other.members != group.members) {
                continue;
            }
            let (own, others): (Vec<_>, Vec<_>) =
                self.servers.iter().enumerate().partition(|(n, _)| group.members.contains(n));
            let members: Vec<usize> = own.iter().filter(|(_, server)| server.votes).map(|(n, _)| *n).collect();
            if self.voters.as_ref().is_ok_and(|voters| members.len() >= voters.quorum()) {
                let held = HeldEntry { index, term: group.term, members };
                let is_rival = |server: &ComparedServer<'_>| {
                    server.applied < index && server.position.is_some_and(|(last, _)| last > group.term)
                };
                if !others.iter().any(|(_, server)| is_rival(server)) {
                    self.safe = Some(held.clone());
                }
                self.held = Some(held);
            }
        }
    }

    /// Notes what pairs have in common, where they part, and where they meet again although they must not.
    fn compare_pairs(&mut self, index: Index, row: &[Option<Print>], groups: &[Same<'_>]) {
        let mut is_parting = false;
        let mut meeting = Vec::new();
        for pair in &mut self.pairs {
            let (a, b) = pair.servers;
            let (Some(Some(left)), Some(Some(right))) = (row.get(a), row.get(b)) else { continue };
            // A new leader's empty entry says nothing about whose it is, and neither does the bootstrap.
            let distinctive = |c: &Content| c.bytes > 0 && matches!(c.kind, LogType::Command | LogType::Configuration);
            if let (Some(x), Some(y)) = (&left.content, &right.content)
                && (index > Index(1) && distinctive(x) && distinctive(y))
            {
                pair.distinctive += 1;
                pair.equal += u64::from(left.term == right.term && x.is_same(y));
            }
            match pair.parted {
                _ if pair.is_separate_at(index) => {}
                None if left.term != right.term => {
                    pair.parted = Some((index, self.differences.len()));
                    is_parting = true;
                }
                Some((_, place)) if left.term != right.term => {
                    if let Some(known) = self.differences.get_mut(place) {
                        known.last_index = index;
                    }
                }
                Some((since, _)) => {
                    // What lies before a hole may be stale and proves nothing (docs/nomad/storage.md 7, 2).
                    let has_hole = |n| {
                        let server: Option<&ComparedServer<'_>> = self.servers.get(n);
                        server.is_some_and(|s| s.holes.iter().any(|(_, last)| (since..index).contains(last)))
                    };
                    if !has_hole(a) && !has_hole(b) {
                        meeting.extend([a, b]);
                    }
                    pair.parted = None;
                }
                None => {}
            }
        }
        if is_parting {
            let terms: Vec<String> = groups.iter().map(|g| format!("term {} on {}", g.term, self.list(g))).collect();
            let detail = format!("the logs diverge at index {index}: {}", terms.join("; "));
            self.add(DifferenceKind::Divergence, index, groups, detail);
        }
        if !meeting.is_empty() {
            let together: Vec<Same<'_>> =
                groups.iter().filter(|g| g.members.iter().any(|m| meeting.contains(m))).cloned().collect();
            let detail = format!(
                "index {index} has the same term again after the logs diverged, which raft rules out within one \
                 cluster: either an earlier entry was altered, or the servers ran as separate clusters"
            );
            self.add(DifferenceKind::LogMatching, index, &together, detail);
        }
    }

    /// Notes entries of one term that do not carry the same.
    fn find_corruption(&mut self, index: Index, groups: &[Same<'_>]) {
        for term in groups.iter().map(|group| group.term).collect::<BTreeSet<_>>() {
            let same_term: Vec<Same<'_>> = groups.iter().filter(|group| group.term == term).cloned().collect();
            let conflicts = |a: &Same<'_>, b: &Same<'_>| a.members != b.members && !self.are_separate(a, b, index);
            let has_conflict = |group: &&Same<'_>| same_term.iter().any(|other| conflicts(group, other));
            let same_term: Vec<Same<'_>> = same_term.iter().filter(has_conflict).cloned().collect();
            if same_term.len() < 2 {
                continue;
            }
            let is_configuration = |same: &Same<'_>| {
                same.content.is_some_and(|c| matches!(c.kind, LogType::Configuration | LogType::AddPeerDeprecated))
            };
            if index == Index(1) && same_term.iter().all(is_configuration) {
                let detail = "each server writes its own entry 1, the bootstrap configuration, so it may differ";
                self.add(DifferenceKind::Bootstrap, index, &same_term, detail.into());
            } else {
                let who: Vec<String> = same_term.iter().map(|g| self.list(g)).collect();
                let contents: Vec<&Content> = same_term.iter().filter_map(|same| same.content).collect();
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
    fn are_separate(&self, x: &Same<'_>, y: &Same<'_>, index: Index) -> bool {
        let spans = |a: &usize, b: &usize| x.members.contains(a) && y.members.contains(b);
        let mut separate = self.pairs.iter().filter(|pair| pair.is_separate_at(index)).map(|pair| &pair.servers);
        separate.any(|(a, b)| spans(a, b) || spans(b, a))
    }

    fn list(&self, same: &Same<'_>) -> String {
        Holders::of(&self.servers, same.members.clone(), same.term).servers.join(", ")
    }

    fn add(&mut self, kind: DifferenceKind, index: Index, groups: &[Same<'_>], detail: String) {
        if self.differences.len() >= MOST_LISTED {
            self.left_out += 1;
            return;
        }
        let groups = groups.iter().map(|same| Holders {
            log_type: same.content.map(|c| c.kind.name()),
            bytes: same.content.filter(|c| c.sha256.is_some()).map(|c| c.bytes),
            sha256: same.content.and_then(|c| c.sha256).map(|sum| sum.iter().map(|b| format!("{b:02x}")).collect()),
            ..Holders::of(&self.servers, same.members.clone(), same.term)
        });
        let groups = groups.collect();
        self.differences.push(Difference { kind, first_index: index, last_index: index, groups, detail });
    }
}

/// Servers that hold the same entry at one index.
#[derive(Clone, Debug)]
struct Same<'p> {
    term: Term,
    content: Option<&'p Content>,
    members: Vec<usize>,
}

/// Puts servers together that hold the same. What tells most of itself comes first, so that an entry of
/// which only the term or type is known joins the first that it can be.
fn groups(row: &[Option<Print>]) -> Vec<Same<'_>> {
    let mut ordered: Vec<(usize, &Print)> =
        row.iter().enumerate().filter_map(|(n, p)| Some((n, p.as_ref()?))).collect();
    ordered.sort_by_key(|(_, print)| match &print.content {
        Some(content) if content.sha256.is_some() => 0,
        Some(_) => 1,
        None => 2,
    });
    let mut groups: Vec<Same<'_>> = Vec::new();
    for (n, print) in ordered {
        let content = print.content.as_ref();
        let fits = |same: &&mut Same<'_>| {
            same.term == print.term && same.content.zip(content).is_none_or(|(a, b)| a.is_same(b))
        };
        match groups.iter_mut().find(fits) {
            Some(same) => same.members.push(n),
            None => groups.push(Same { term: print.term, content, members: vec![n] }),
        }
    }
    for same in &mut groups {
        same.members.sort();
    }
    groups.sort_by(|a, b| a.members.cmp(&b.members));
    groups
}
