//! What evidence is this: what one pass over a log counts, who wrote it, and of which indexes the state can be had.

use std::collections::{BTreeMap, BTreeSet};

use serde::Serialize;

use crate::cluster::acts::servers;
use crate::entry::body::restart;
use crate::entry::json::check_body;
use crate::entry::message_type::{MessageTypes, is_enterprise_command};
use crate::entry::writer::{self, WriterRelease};
use crate::evidence::bolt::facts::{BoltFacts, Stable};
use crate::evidence::salvage::Carved;
use crate::evidence::snapshot::{Integrity, Snapshot};
use crate::evidence::window::{KnownServers, StoreKind, TermSpan, Window};
use crate::evidence::{Damage, DamageKind, Evidence, EvidenceError, Log, LogType, Record};
use crate::query::questions::busiest::BusyName;
use crate::query::questions::contents::SnapshotContents;
use crate::replay::base::{Base, Holdings, Hole};
use crate::replay::clock::EntryTime;
use crate::replay::rules::{self, Chosen, RulesFrom, VersionStretch};
use crate::replay::snapshots::SnapshotCache;
use crate::types::{Index, Term, Version};

/// How many of the largest, and of the undecodable entries are kept.
const LISTED: usize = 10;

const REGISTER: u8 = 4;

#[derive(Clone, Debug, Serialize)]
pub struct TypeCount {
    #[serde(skip)]
    kind: LogType,
    #[serde(rename = "type")]
    name: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    number: Option<u8>,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    enterprise: bool,
    entries: u64,
    /// Of the payloads.
    bytes: u64,
    largest: u64,
    first_index: Index,
    last_index: Index,
}

impl TypeCount {
    pub fn label(&self) -> String {
        type_label(&self.name, self.enterprise)
    }
}

/// Whether an entry is a message of Nomad Enterprise. Private builds use the same numbers, so this is false for a type
/// that the user has named and for a job restart.
pub fn is_enterprise_entry(record: &Record<'_>, names: &MessageTypes) -> bool {
    is_enterprise_command(record)
        && crate::entry::split(record.data).is_some_and(|command| names.name(command.kind) == command.kind.to_string())
}

/// The name of a message type in tables.
pub fn type_label(name: &str, enterprise: bool) -> String {
    if enterprise { format!("{name} (Enterprise)") } else { name.to_owned() }
}

#[derive(Clone, Debug, Serialize)]
pub struct LargeEntry {
    index: Index,
    term: Term,
    entry: String,
    bytes: u64,
}

/// A term and the time of its first entry that has one.
#[derive(Clone, Copy, Debug, Serialize)]
pub struct DatedTerm {
    #[serde(flatten)]
    pub span: TermSpan,
    #[serde(flatten)]
    pub time: Option<EntryTime>,
}

/// What one pass over a log counts.
#[derive(Debug, Default)]
pub struct LogTally {
    times: BTreeMap<Term, EntryTime>,
    last_time: Option<EntryTime>,
    entries: u64,
    bytes: u64,
    types: Vec<TypeCount>,
    /// Largest first.
    largest: Vec<LargeEntry>,
    /// The last register that shows its writer.
    register: Option<(LogWriter, Term)>,
    /// The entry of the newest message type, and the release that brought the type.
    newest_type: Option<(Index, Term, Version)>,
    /// How many bodies cannot be decoded, and the first of them.
    undecodable: u64,
    undecodable_first: Vec<Index>,
    /// Message types of which a body has exactly the shape of a job restart.
    restarts: BTreeSet<u8>,
    pub damage: Vec<Damage>,
    /// The indexes at which a backup was restored.
    restores: BTreeSet<Index>,
    /// The indexes that restores skipped.
    skipped: Vec<Damage>,
    servers: Option<KnownServers>,
    /// The snapshot that `servers` come from, if no entry has them.
    servers_snapshot: Option<Index>,
    base: Option<Base>,
    chosen: Option<Chosen>,
}

impl LogTally {
    pub fn is_damaged(&self) -> bool {
        !self.damage.is_empty() || self.undecodable > 0
    }

    /// Counts one entry. A number that `names` gives to another table says nothing about the writer.
    pub fn entry(&mut self, record: &Record<'_>, names: &MessageTypes) {
        let number = record.data.first().filter(|_| record.kind == LogType::Command).map(|byte| byte & 0x7f);
        let name = || match (record.kind, number) {
            (LogType::Command, Some(number)) => names.name(number).into_owned(),
            (LogType::Command, None) => "empty command".to_owned(),
            (kind, _) => kind.name(),
        };
        let bytes = record.data.len() as u64;
        if let Some(time) = EntryTime::of_record(record) {
            self.times.entry(record.term).or_insert(time);
            self.last_time = Some(time);
        }
        if let Some(servers) = servers::set_by(record) {
            self.servers = Some(KnownServers { index: record.index, newest: true, servers });
        }
        self.entries += 1;
        self.bytes += bytes;
        let known = self.types.iter().position(|count| (count.kind, count.number) == (record.kind, number));
        let known = known.unwrap_or_else(|| {
            let name = name();
            let first_index = record.index;
            let last_index = record.index;
            let (entries, bytes, largest) = Default::default();
            let kind = record.kind;
            let enterprise = is_enterprise_entry(record, names);
            self.types.push(TypeCount {
                kind,
                name,
                number,
                enterprise,
                entries,
                bytes,
                largest,
                first_index,
                last_index,
            });
            self.types.len() - 1
        });
        let Some(count) = self.types.get_mut(known) else { return };
        count.entries += 1;
        count.bytes += bytes;
        count.largest = count.largest.max(bytes);
        count.last_index = record.index;
        let place = self.largest.partition_point(|large| large.bytes >= bytes);
        if place < LISTED {
            self.largest.insert(place, LargeEntry { index: record.index, term: record.term, entry: name(), bytes });
            self.largest.truncate(LISTED);
        }
        if check_body(record.kind, record.data).is_err() {
            self.undecodable += 1;
            if self.undecodable_first.len() < LISTED {
                self.undecodable_first.push(record.index);
            }
            return;
        }
        let Some(number) = number else { return };
        let body = record.data.get(1..).unwrap_or_default();
        if restart::is_its_shape(body) {
            // Its number says nothing about the version: no release gave it one.
            self.restarts.insert(number);
            return;
        }
        if let Some(since) = names.since(number)
            && self.newest_type.is_none_or(|(.., known)| known < since)
        {
            self.newest_type = Some((record.index, record.term, since));
        }
        if number == REGISTER
            && let Some(release) = writer::of_register(body)
        {
            self.register = Some((LogWriter { release, index: record.index }, record.term));
        }
    }

    /// Ends the pass: separates restores from damage, infers the version, and adds what only the snapshots know.
    pub fn finish(&mut self, evidence: &Evidence, names: &MessageTypes) -> Result<(), EvidenceError> {
        let usable = || evidence.snapshots.iter().filter(|snapshot| snapshot.is_usable()).map(Snapshot::info);
        let holdings = self.holdings(&*evidence.log, usable().map(|info| info.index).collect());
        self.base = holdings.oldest_in(evidence);
        if holdings.last().is_some() {
            let chosen = rules::choose(evidence, &holdings, names)?;
            for index in holdings.snapshots {
                // A fitting checksum does not show that the records can be decoded.
                let mut cache = SnapshotCache::default();
                cache.state(evidence, Base::Snapshot(index), &chosen.rules_at(index))?;
                self.damage.extend(cache.damage().cloned().map(Damage::somewhere));
            }
            if chosen.is_guess()
                && let Some((register, _)) = &mut self.register
            {
                let data = evidence.log.data(register.index)?.unwrap_or_default();
                register.release = data.get(1..).and_then(writer::of_abridged_register).unwrap_or_default();
            }
            self.chosen = Some(chosen).filter(|chosen| chosen.from != RulesFrom::Default);
        }
        self.skipped.extend(self.damage.extract_if(.., |gap| evidence.is_restore(gap)));
        let ends = self.skipped.iter().chain(&self.damage).filter_map(|gap| gap.last);
        self.restores.extend(ends.filter(|last| evidence.restored_at(*last)));
        // A restore right before the first entry leaves no gap.
        self.restores.extend(evidence.window.first_index.map(Index::prev).filter(|index| evidence.restored_at(*index)));
        if let Some(info) = usable().rfind(|info| !info.servers.is_empty())
            && self.servers.as_ref().is_none_or(|known| known.index <= info.index && known.servers != info.servers)
        {
            let servers = info.servers.clone();
            self.servers = Some(KnownServers { index: info.configuration_index, newest: true, servers });
            self.servers_snapshot = Some(info.index);
        }
        Ok(())
    }

    fn holdings(&self, log: &dyn Log, snapshots: BTreeSet<Index>) -> Holdings {
        let mut holes: Vec<Hole> = self.damage.iter().chain(&self.skipped).filter_map(Hole::of).collect();
        holes.sort_by_key(|hole| hole.first);
        Holdings { bounds: log.bounds(), holes, snapshots: snapshots.into_iter().collect() }
    }

    /// The newer of two signs: the keys of the last register, and the newest type in the log.
    fn writer(&self) -> Option<LogWriter> {
        let (index, type_term, since) = self.newest_type?;
        let at_least = Some(since);
        let allows_type = |writer: &LogWriter| writer.release.before.is_none_or(|before| since < before);
        Some(match self.register {
            Some((writer, _)) if writer.release.at_least >= at_least => writer,
            // The server can have been upgraded between a register and a type that first appears in a later term.
            Some((writer, term)) if term >= type_term && allows_type(&writer) => {
                LogWriter { release: WriterRelease { at_least, ..writer.release }, ..writer }
            }
            Some((writer, _)) if writer.index > index => writer,
            _ => LogWriter { release: WriterRelease { at_least, before: None }, index },
        })
    }
}

/// The Nomad that wrote the newest register; see [`crate::entry::writer`].
#[derive(Clone, Copy, Debug, Serialize)]
pub struct LogWriter {
    #[serde(flatten)]
    pub release: WriterRelease,
    /// The entry that shows it.
    pub index: Index,
}

/// A run of indexes, both ends inclusive.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct IndexRun {
    pub first: Index,
    pub last: Index,
}

/// What `--salvage` carves: entries that are no part of the log.
#[derive(Clone, Copy, Debug, Default, Serialize)]
pub struct SalvageCount {
    /// Bytes of a page, from a meta page or made out from the pages themselves; absent for a write-ahead log.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub page_size: Option<u32>,
    pub entries: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub first_index: Option<Index>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_index: Option<Index>,
    /// The log has another term at their index.
    pub superseded: u64,
    /// The log has other content of the same term at their index.
    pub other_content: u64,
    /// The log has nothing at their index.
    pub not_in_log: u64,
}

impl SalvageCount {
    /// Counts an entry; entries come in order of index.
    pub fn add(&mut self, carved: &Carved<'_>) {
        self.entries += 1;
        self.first_index.get_or_insert(carved.record.index);
        self.last_index = Some(carved.record.index);
        match carved.live_term {
            None => self.not_in_log += 1,
            Some(term) if term == carved.record.term => self.other_content += 1,
            Some(_) => self.superseded += 1,
        }
    }
}

#[derive(Debug, Serialize)]
pub struct SnapshotCheck {
    pub path: String,
    pub index: Index,
    pub term: Term,
    /// Bytes of its state.
    pub size: u64,
    /// `good`, `none` if there is no checksum, or `bad`.
    pub checksum: &'static str,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub problem: Option<String>,
}

impl SnapshotCheck {
    pub fn of(snapshot: &Snapshot) -> Self {
        let info = snapshot.info();
        let (checksum, problem) = match snapshot.verify() {
            Integrity::Good => ("good", None),
            Integrity::NoChecksum => ("none", None),
            Integrity::Bad(why) => ("bad", Some(why.clone())),
        };
        let path = info.path.clone();
        let index = info.index;
        let term = info.term;
        let size = info.size;
        SnapshotCheck { path, index, term, size, checksum, problem }
    }
}

#[derive(Debug, Serialize)]
pub struct ReplayReach {
    /// Where the longest replay starts; absent if there is no state to start from.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub base: Option<ReplayStart>,
    pub states: Vec<IndexRun>,
}

#[derive(Debug, Serialize)]
pub struct ReplayStart {
    /// `empty` or `snapshot`.
    pub kind: &'static str,
    pub index: Index,
}

impl ReplayReach {
    fn of(log: &dyn Log, tally: &LogTally, snapshots: &[SnapshotCheck]) -> Self {
        let held = tally.holdings(log, snapshots.iter().filter(|s| s.checksum != "bad").map(|s| s.index).collect());
        ReplayReach {
            base: tally
                .base
                .or_else(|| held.oldest())
                .map(|base| ReplayStart { kind: base.name(), index: base.index() }),
            states: held.reachable().into_iter().map(|(first, last)| IndexRun { first, last }).collect(),
        }
    }
}

/// The document of `docs/schema/info.schema.json`, which leaves out the members that are `None`.
#[derive(Debug, Serialize)]
pub struct EvidenceInfo<'a> {
    schema_version: u32,
    pub path: &'a str,
    pub store: StoreKind,
    /// Bytes of the files.
    pub size: Option<u64>,
    pub first_index: Option<Index>,
    pub last_index: Option<Index>,
    pub entries: u64,
    /// Bytes of their payloads.
    bytes: u64,
    /// The whole log was read, as it always is.
    complete: bool,
    /// The time of the last entry that has one.
    #[serde(flatten)]
    pub time: Option<EntryTime>,
    pub terms: Vec<DatedTerm>,
    pub gaps: Vec<IndexRun>,
    pub damage: Vec<&'a Damage>,
    pub undecodable: u64,
    pub undecodable_first: Option<&'a [Index]>,
    /// The indexes at which `nomad operator snapshot restore` replaced the state.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub restores: Vec<Index>,
    pub enterprise_entries: Option<u64>,
    pub servers: Option<&'a KnownServers>,
    /// The snapshot that `servers` come from, if no entry has them.
    pub servers_snapshot: Option<Index>,
    pub writer: Option<LogWriter>,
    versions: Option<&'a [VersionStretch]>,
    #[serde(skip)]
    pub chosen: Option<&'a Chosen>,
    pub stable: &'a Stable,
    bolt: Option<&'a BoltFacts>,
    /// Those beside the log, by index.
    pub snapshots: Vec<SnapshotCheck>,
    pub window: ReplayReach,
    pub salvaged: Option<SalvageCount>,
    /// Most bytes first.
    pub types: Option<Vec<TypeCount>>,
    pub largest: Option<&'a [LargeEntry]>,
    pub busiest: Option<Vec<BusyName>>,
    /// Of the newest usable snapshot.
    pub contents: Option<SnapshotContents>,
    /// Options that would show more of this log.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub suggested_options: Vec<String>,
}

impl<'a> EvidenceInfo<'a> {
    pub fn new(
        log: &dyn Log,
        window: &'a Window,
        tally: &'a LogTally,
        snapshots: Vec<SnapshotCheck>,
        types: bool,
        names: &MessageTypes,
    ) -> Self {
        // What is lost after the last entry has no end that is known.
        let gap = |d: &Damage| Some(IndexRun { first: d.first?, last: d.last? }).filter(|_| d.kind == DamageKind::Gap);
        let time_of = |span: &TermSpan| tally.times.get(&span.term).copied();
        let counts = || {
            let mut counts = tally.types.clone();
            counts.sort_by(|a, b| (b.bytes, b.entries, &a.name).cmp(&(a.bytes, a.entries, &b.name)));
            counts
        };
        let enterprise: u64 = tally.types.iter().filter(|count| count.enterprise).map(|count| count.entries).sum();
        let unnamed = tally.restarts.iter().filter(|number| names.lookup(restart::NAME) != Some(**number));
        EvidenceInfo {
            schema_version: 1,
            path: &window.path,
            store: window.store,
            size: window.size,
            first_index: window.first_index,
            last_index: window.last_index,
            entries: tally.entries,
            bytes: tally.bytes,
            complete: true,
            time: tally.last_time,
            terms: window.terms.iter().map(|span| DatedTerm { span: *span, time: time_of(span) }).collect(),
            gaps: tally.damage.iter().filter_map(gap).collect(),
            damage: tally.damage.iter().filter(|d| gap(d).is_none()).collect(),
            undecodable: tally.undecodable,
            undecodable_first: (tally.undecodable > 0).then_some(&tally.undecodable_first),
            restores: tally.restores.iter().copied().collect(),
            enterprise_entries: (enterprise > 0).then_some(enterprise),
            servers: tally.servers.as_ref().or(window.servers.as_ref()),
            servers_snapshot: tally.servers_snapshot,
            writer: tally.writer(),
            versions: tally.chosen.as_ref().map(|chosen| chosen.stretches.as_slice()),
            chosen: tally.chosen.as_ref(),
            stable: &window.stable,
            bolt: window.bolt.as_ref(),
            window: ReplayReach::of(log, tally, &snapshots),
            snapshots,
            salvaged: None,
            types: types.then(counts),
            largest: types.then_some(&tally.largest),
            busiest: None,
            contents: None,
            suggested_options: unnamed.map(|number| format!("--message-type {number}={}", restart::NAME)).collect(),
        }
    }
}
