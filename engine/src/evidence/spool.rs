//! A spool is a private copy of log entries, which no server can compact.
//!
//! The payloads are kept in unnamed temporary files, so their secrets vanish with the process, however it ends.

use std::collections::VecDeque;
use std::fs;
use std::io::{self, Seek, SeekFrom, Write};
use std::ops::{ControlFlow, RangeInclusive};
use std::sync::{Arc, PoisonError, RwLock, RwLockReadGuard, RwLockWriteGuard};

use jiff::Timestamp;

use super::file::read_exact_at;
use super::sequence::Sequence;
use super::window::{TermSpan, extend_terms};
use super::{Damage, DamageKind, EvidenceError, Log, LogSink, LogType, Record, Scanned};
use crate::types::{Index, IndexSpan, Term};

/// The payloads are spread over several files, because disk space is freed a file at a time. A new file is started once
/// the last one has this many bytes, or an eighth of the spool if that is more.
const MIN_FILE_LEN: u64 = 1 << 20;

/// Identifies an entry. It is equal on every server of the cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct EntryMark {
    pub index: Index,
    pub term: Term,
    pub kind: LogType,
    appended_at: Option<Timestamp>,
    hash: u64,
}

impl EntryMark {
    pub fn of(record: &Record<'_>) -> Self {
        let Record { index, term, kind, appended_at, .. } = *record;
        EntryMark { index, term, kind, appended_at, hash: record.hash() }
    }

    /// Returns the mark of the entry at `index`, or `None` if the log has no readable entry there.
    pub fn at(log: &dyn Log, index: Index) -> Option<Self> {
        let mut mark = None;
        log.entries(index..=index, &mut |record| mark = Some(EntryMark::of(&record))).ok()?;
        mark
    }

    /// Returns whether this entry was appended no later than `other`, or `None` if either has no time.
    pub fn precedes(&self, other: &EntryMark) -> Option<bool> {
        Some(self.appended_at? <= other.appended_at?)
    }
}

#[derive(Clone)]
struct SpooledEntry {
    mark: EntryMark,
    file: Arc<fs::File>,
    offset: u64,
    len: usize,
    /// The unreadable entries just before this one. Each damage has both its first and its last index.
    damage: Box<[Damage]>,
}

impl SpooledEntry {
    fn read<'b>(&self, buffer: &'b mut Vec<u8>) -> Result<Record<'b>, EvidenceError> {
        buffer.resize(self.len, 0);
        read_exact_at(&self.file, self.offset, buffer).map_err(spool_error)?;
        let EntryMark { index, term, kind, appended_at, .. } = self.mark;
        Ok(Record { index, term, kind, appended_at, data: buffer })
    }
}

#[derive(Default)]
struct Content {
    entries: VecDeque<SpooledEntry>,
    /// The total length of the payloads.
    bytes: u64,
    /// The runs of entries of one term. A server that changes its store can fall back to an earlier term.
    terms: Vec<TermSpan>,
    /// The damage that follows the last entry, or whose indexes are unknown.
    doubts: Vec<Damage>,
}

impl Content {
    fn push(&mut self, record: &Record<'_>) -> io::Result<()> {
        let (file, offset) = match self.entries.back() {
            Some(last) if last.offset < MIN_FILE_LEN.max(self.bytes / 8) => {
                (last.file.clone(), last.offset + last.len as u64)
            }
            _ => (Arc::new(tempfile::tempfile()?), 0),
        };
        (&*file).seek(SeekFrom::Start(offset))?;
        (&*file).write_all(record.data)?;
        // Damage with known indexes now lies before this entry.
        let damage = self.doubts.extract_if(.., |damage| damage.first.is_some() && damage.last.is_some()).collect();
        self.entries.push_back(SpooledEntry {
            mark: EntryMark::of(record),
            file,
            offset,
            len: record.data.len(),
            damage,
        });
        self.bytes += record.data.len() as u64;
        extend_terms(&mut self.terms, record.index, record.term);
        Ok(())
    }
}

fn spool_error(source: io::Error) -> EvidenceError {
    let path = format!("the temporary copy of the log in {} (set TMPDIR to move it)", std::env::temp_dir().display());
    EvidenceError::Io { path, source }
}

#[derive(Default)]
pub(super) struct Spool(RwLock<Content>);

impl Spool {
    fn content(&self) -> RwLockReadGuard<'_, Content> {
        self.0.read().unwrap_or_else(PoisonError::into_inner)
    }

    fn content_mut(&self) -> RwLockWriteGuard<'_, Content> {
        self.0.write().unwrap_or_else(PoisonError::into_inner)
    }

    /// Copies the entries of `log` that follow the spool's last entry, up to `last`. `lost` explains a gap before them.
    pub fn extend(&self, log: &dyn Log, last: Index, lost: Option<Damage>) -> Result<(), EvidenceError> {
        let first = self.bounds().map_or(Index(0), |(_, spooled_last)| spooled_last.next());
        if first > last {
            return Ok(());
        }
        let mut content = self.content_mut();
        let mut written = Ok(());
        content.doubts = lost.into_iter().collect();
        log.scan(first..=last, &mut |scanned| {
            match scanned {
                Scanned::Entry(record) => written = content.push(&record),
                // A plain gap need not be stored, because the indexes of the entries show it.
                Scanned::Damaged(Damage { kind: DamageKind::Gap, offset: None, last: Some(_), .. }) => {}
                Scanned::Damaged(damage) => content.doubts.push(damage),
            }
            if written.is_ok() { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
        })?;
        written.map_err(spool_error)
    }

    /// Records reasons why entries may be missing at the end. They are dropped when the spool is next extended.
    pub fn doubt(&self, reasons: Vec<String>) {
        self.content_mut().doubts.extend(reasons.into_iter().map(Damage::somewhere));
    }

    /// Drops the entries outside of `range`.
    pub fn retain(&self, range: RangeInclusive<Index>) {
        let mut content = self.content_mut();
        content.entries.retain(|entry| range.contains(&entry.mark.index));
        let Content { entries, bytes, terms, .. } = &mut *content;
        *bytes = entries.iter().map(|entry| entry.len as u64).sum();
        terms.clear();
        for entry in entries.iter() {
            extend_terms(terms, entry.mark.index, entry.mark.term);
        }
    }

    pub fn bytes(&self) -> u64 {
        self.content().bytes
    }

    fn at_or_after(&self, index: Index) -> Option<SpooledEntry> {
        let content = self.content();
        content.entries.get(content.entries.partition_point(|entry| entry.mark.index < index)).cloned()
    }

    pub fn at_or_before(&self, index: Index) -> Option<EntryMark> {
        let content = self.content();
        let after = content.entries.partition_point(|entry| entry.mark.index <= index);
        Some(content.entries.get(after.checked_sub(1)?)?.mark)
    }

    /// Scans as if no entry had come after `limit`.
    fn scan_up_to(&self, limit: Index, range: RangeInclusive<Index>, sink: LogSink<'_>) -> Result<(), EvidenceError> {
        let Some((first, last)) = self.bounds() else { return Ok(()) };
        let (start, end) = range.into_inner();
        let mut buffer = Vec::new();
        let mut sequence = Sequence::new((start > first).then_some(start), end.min(limit), sink);
        let mut next_entry = if start <= end.min(limit) { self.at_or_after(start) } else { None };
        // A sink can take any time, so each entry is looked up separately, and no lock is held while the sink runs.
        while let Some(entry) = next_entry {
            next_entry = if entry.mark.index < last { self.at_or_after(entry.mark.index.next()) } else { None };
            for damage in &entry.damage {
                if let (Some(from), Some(to)) = (damage.first, damage.last)
                    && to >= start
                    && sequence.lost(from.max(start), to, damage.clone()).is_break()
                {
                    return Ok(());
                }
            }
            if sequence.entry(entry.read(&mut buffer)?).is_break() {
                return Ok(());
            }
        }
        // The doubts concern only a scan that goes past the last entry.
        if start <= end && last < end && last <= limit {
            let doubts = self.content().doubts.clone();
            for doubt in doubts {
                if sink(Scanned::Damaged(doubt)).is_break() {
                    break;
                }
            }
        }
        Ok(())
    }

    /// Returns the runs of one term among the entries up to `last`.
    pub fn terms(&self, last: Index) -> Vec<TermSpan> {
        let content = self.content();
        let begun = content.terms.iter().take_while(|span| span.first_index <= last);
        begun.map(|span| TermSpan { last_index: span.last_index.min(last), ..*span }).collect()
    }
}

impl Log for Spool {
    fn bounds(&self) -> IndexSpan {
        let content = self.content();
        Some((content.entries.front()?.mark.index, content.entries.back()?.mark.index))
    }

    fn scan(&self, range: RangeInclusive<Index>, sink: LogSink<'_>) -> Result<(), EvidenceError> {
        self.scan_up_to(Index(u64::MAX), range, sink)
    }

    fn data(&self, index: Index) -> Result<Option<Vec<u8>>, EvidenceError> {
        let mut data = Vec::new();
        match self.at_or_after(index) {
            Some(entry) if entry.mark.index == index => entry.read(&mut data)?,
            _ => return Ok(None),
        };
        Ok(Some(data))
    }
}

/// A spool without the entries after `last`.
pub(super) struct SpoolView {
    pub spool: Arc<Spool>,
    pub last: Index,
}

impl Log for SpoolView {
    fn bounds(&self) -> IndexSpan {
        let (first, _) = self.spool.bounds()?;
        Some((first, self.spool.at_or_before(self.last)?.index))
    }

    fn scan(&self, range: RangeInclusive<Index>, sink: LogSink<'_>) -> Result<(), EvidenceError> {
        self.spool.scan_up_to(self.last, range, sink)
    }

    fn data(&self, index: Index) -> Result<Option<Vec<u8>>, EvidenceError> {
        self.spool.data(index)
    }
}
