//! Describes the evidence for `info`: what its log contains, which Nomad wrote it, and at which indexes a state is
//! known.

use std::collections::{BTreeMap, BTreeSet};

use serde::Serialize;

use crate::cluster::acts::servers;
use crate::entry::body::restart;
use crate::entry::json::check_body;
use crate::entry::message_type::numbers::JOB_REGISTER;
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

/// The number of largest entries, and of undecodable entries, that are listed.
const MAX_LISTED: usize = 10;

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
    /// The total size of the payloads.
    bytes: u64,
    largest: u64,
    first_index: Index,
    last_index: Index,
}

impl TypeCount {
    /// Starts the count of a type at its first entry.
    fn new(record: &Record<'_>, name: String, number: Option<u8>, names: &MessageTypes) -> Self {
        TypeCount {
            kind: record.kind,
            name,
            number,
            enterprise: is_enterprise_entry(record, names),
            entries: 0,
            bytes: 0,
            largest: 0,
            first_index: record.index,
            last_index: record.index,
        }
    }

    pub fn label(&self) -> String {
        type_label(&self.name, self.enterprise)
    }
}

/// Returns true if an entry is a message of Nomad Enterprise. Private builds use the same numbers, so this is false for
/// a type that the user has named and for a job restart.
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

/// A term, with the time of its first entry that has one.
#[derive(Clone, Copy, Debug, Serialize)]
pub struct DatedTerm {
    #[serde(flatten)]
    pub span: TermSpan,
    #[serde(flatten)]
    pub time: Option<EntryTime>,
}

/// The counts and findings of one pass over a log.
#[derive(Debug, Default)]
pub struct LogTally {
    times: BTreeMap<Term, EntryTime>,
    last_time: Option<EntryTime>,
    entries: u64,
    bytes: u64,
    types: Vec<TypeCount>,
    /// The largest entries, largest first.
    largest: Vec<LargeEntry>,
    /// The last job registration that shows which Nomad wrote it.
    register: Option<(LogWriter, Term)>,
    /// The first entry of the newest message type, and the release that introduced the type.
    newest_type: Option<(Index, Term, Version)>,
    /// The number of bodies that cannot be decoded. `undecodable_first` lists the first few.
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

    /// Counts one entry. A type number that `names` maps differently from Nomad says nothing about the writer's
    /// version.
    pub fn entry(&mut self, record: &Record<'_>, names: &MessageTypes) {
        let number = if record.kind == LogType::Command { record.data.first().map(|byte| byte & 0x7f) } else { None };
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
        let type_position =
            match self.types.iter().position(|count| count.kind == record.kind && count.number == number) {
                Some(position) => position,
                None => {
                    self.types.push(TypeCount::new(record, name(), number, names));
                    self.types.len() - 1
                }
            };
        let Some(count) = self.types.get_mut(type_position) else { return };
        count.entries += 1;
        count.bytes += bytes;
        count.largest = count.largest.max(bytes);
        count.last_index = record.index;
        let position = self.largest.partition_point(|large| large.bytes >= bytes);
        if position < MAX_LISTED {
            self.largest.insert(position, LargeEntry { index: record.index, term: record.term, entry: name(), bytes });
            self.largest.truncate(MAX_LISTED);
        }
        if check_body(record.kind, record.data).is_err() {
            self.undecodable += 1;
            if self.undecodable_first.len() < MAX_LISTED {
                self.undecodable_first.push(record.index);
            }
            return;
        }
        let Some(number) = number else { return };
        let body = record.data.get(1..).unwrap_or_default();
        if restart::is_its_shape(body) {
            // No release has a number for job restarts, so this number says nothing about the version.
            self.restarts.insert(number);
            return;
        }
        if let Some(since) = names.since(number)
            && self.newest_type.is_none_or(|(.., newest)| newest < since)
        {
            self.newest_type = Some((record.index, record.term, since));
        }
        if number == JOB_REGISTER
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
                // A correct checksum does not show that the records can be decoded.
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
            self.chosen = (chosen.from != RulesFrom::Default).then_some(chosen);
        }
        self.skipped.extend(self.damage.extract_if(.., |gap| evidence.is_restore(gap)));
        let ends = self.skipped.iter().chain(&self.damage).filter_map(|gap| gap.last);
        self.restores.extend(ends.filter(|last| evidence.restored_at(*last)));
        // A restore right before the first entry leaves no gap.
        if let Some(index) = evidence.window.first_index.map(Index::prev)
            && evidence.restored_at(index)
        {
            self.restores.insert(index);
        }
        if let Some(info) = usable().rfind(|info| !info.servers.is_empty())
            && self.servers.as_ref().is_none_or(|logged| logged.index <= info.index && logged.servers != info.servers)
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

    /// Infers which Nomad wrote the log, from the keys of the last job registration and from the newest message type.
    fn writer(&self) -> Option<LogWriter> {
        let (index, type_term, since) = self.newest_type?;
        let at_least = Some(since);
        let allows_type = |writer: &LogWriter| writer.release.before.is_none_or(|before| since < before);
        Some(match self.register {
            Some((writer, _)) if writer.release.at_least.is_some_and(|version| version >= since) => writer,
            // The server can have been upgraded between a register and a type that first appears in a later term.
            Some((writer, term)) if term >= type_term && allows_type(&writer) => {
                LogWriter { release: WriterRelease { at_least, ..writer.release }, ..writer }
            }
            Some((writer, _)) if writer.index > index => writer,
            _ => LogWriter { release: WriterRelease { at_least, before: None }, index },
        })
    }
}

/// The Nomad that wrote the newest job registration; see [`crate::entry::writer`].
#[derive(Clone, Copy, Debug, Serialize)]
pub struct LogWriter {
    #[serde(flatten)]
    pub release: WriterRelease,
    /// The entry that shows the release.
    pub index: Index,
}

/// A run of indexes, both ends inclusive.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct IndexRun {
    pub first: Index,
    pub last: Index,
}

/// The counts of the entries that `--salvage` recovers, which are not part of the log.
#[derive(Clone, Copy, Debug, Default, Serialize)]
pub struct SalvageCount {
    /// The size of a page in bytes, from a meta page or inferred from other pages. A write-ahead log has none.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub page_size: Option<u32>,
    pub entries: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub first_index: Option<Index>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_index: Option<Index>,
    /// The number of entries at whose index the log has another term.
    pub superseded: u64,
    /// The number of entries at whose index the log has the same term, but other content.
    pub other_content: u64,
    /// The number of entries at whose index the log has nothing.
    pub not_in_log: u64,
}

impl SalvageCount {
    /// Counts an entry. The entries must come in order of index.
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
    /// The size of the snapshot's state in bytes.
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
        let unfinished = info.unfinished_folder();
        SnapshotCheck {
            path: info.path.clone(),
            index: unfinished.map_or(info.index, |folder| folder.index),
            term: unfinished.map_or(info.term, |folder| folder.term),
            size: info.size,
            checksum,
            problem,
        }
    }
}

#[derive(Debug, Serialize)]
pub struct ReplayReach {
    /// The start of the longest replay. It is `None` if there is no state to start from.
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
        let holdings = tally.holdings(log, snapshots.iter().filter(|s| s.checksum != "bad").map(|s| s.index).collect());
        ReplayReach {
            base: tally
                .base
                .or_else(|| holdings.oldest())
                .map(|base| ReplayStart { kind: base.name(), index: base.index() }),
            states: holdings.reachable().into_iter().map(|(first, last)| IndexRun { first, last }).collect(),
        }
    }
}

/// The document of `docs/schema/info.schema.json`, which leaves out the members that are `None`.
#[derive(Debug, Serialize)]
pub struct EvidenceInfo<'a> {
    schema_version: u32,
    pub path: &'a str,
    pub store: StoreKind,
    /// The size of the files in bytes.
    pub size: Option<u64>,
    pub first_index: Option<Index>,
    pub last_index: Option<Index>,
    pub entries: u64,
    /// The total size of the payloads.
    bytes: u64,
    /// This is always true, because the whole log is read.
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
    /// The snapshots beside the log, in order of index.
    pub snapshots: Vec<SnapshotCheck>,
    pub window: ReplayReach,
    pub salvaged: Option<SalvageCount>,
    /// The counts of each entry type, most bytes first.
    pub types: Option<Vec<TypeCount>>,
    pub largest: Option<&'a [LargeEntry]>,
    pub busiest: Option<Vec<BusyName>>,
    /// The contents of the newest usable snapshot.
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
        // Damage after the last entry has no known end, so it is not listed as a gap.
        let gap = |damage: &Damage| {
            if damage.kind != DamageKind::Gap {
                return None;
            }
            Some(IndexRun { first: damage.first?, last: damage.last? })
        };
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
