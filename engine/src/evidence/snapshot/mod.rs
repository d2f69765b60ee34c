//! This module reads raft snapshots (docs/nomad/storage.md 6).
//!
//! A snapshot is a `meta.json` and a `state.bin` in a directory or an archive, or a `state.bin` alone. `files` finds
//! these files and reads the metadata, and `stream` splits `state.bin` into records. `Snapshot` combines the two, and
//! verifies the state with `checksum`. `cluster_id` finds the cluster that it belongs to.

mod checksum;
mod cluster_id;
mod files;
pub mod stream;

use std::io::{self, Read};
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};

use super::EvidenceError;
use super::coverage::StateCoverage;
use super::file::File;
use crate::evidence::configuration::Server;
use crate::evidence::msgpack::Reader;
use crate::types::{Index, Term};
use checksum::Checksums;
use stream::{RecordDamage, RecordMeasure, StateRecord};

pub(super) use files::{Meta, converted};
pub use files::{bare, beside, in_dir, list};

/// What is known of a snapshot without reading its state.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SnapshotInfo {
    pub path: String,
    /// `<term>-<index>-<milliseconds>`; absent for a `state.bin` alone.
    pub id: Option<String>,
    /// The last entry whose effect it holds; of a `state.bin` alone, the highest that its tables name.
    pub index: Index,
    /// The term of that entry; 0 where it is not known.
    pub term: Term,
    /// The entry that its configuration comes from; 0 where it is not known.
    pub configuration_index: Index,
    pub servers: Vec<Server>,
    pub size: u64,
    /// What is wrong with it as far as its description tells, a sentence each; empty for a good one.
    pub problems: Vec<String>,
}

impl SnapshotInfo {
    /// Returns the time at the end of the snapshot's ID (docs/nomad/storage.md 6.1).
    pub(crate) fn taken_at(&self) -> Option<jiff::Timestamp> {
        jiff::Timestamp::from_millisecond(self.id.as_ref()?.rsplit('-').next()?.parse().ok()?).ok()
    }
}

/// What the description promises of the state.
#[derive(Clone, Debug, Default)]
struct Promise {
    size: Option<u64>,
    crc: Option<u64>,
    sha256: Option<String>,
}

#[derive(Clone, Debug)]
pub struct Snapshot {
    info: SnapshotInfo,
    state: File,
    promise: Promise,
    /// Its server was still writing it, or removing it.
    is_leftover: bool,
    verdict: OnceLock<Integrity>,
    /// The offsets of the values of all records, once the whole state has been decoded.
    record_offsets: OnceLock<Arc<[u64]>>,
    backup_source: Option<PathBuf>,
    coverage: Option<Arc<StateCoverage>>,
}

/// A run of bytes from a snapshot's state.
pub(crate) struct StatePart {
    pub offset: u64,
    pub bytes: Arc<[u8]>,
}

/// What comparing the state with its checksum came to.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Integrity {
    Good,
    NoChecksum,
    Bad(String),
}

impl Snapshot {
    pub fn info(&self) -> &SnapshotInfo {
        &self.info
    }

    /// The file or folder in which the user gave this snapshot as a backup. It is `None` for the server's own
    /// snapshots.
    #[doc(hidden)]
    pub fn backup_source(&self) -> Option<&Path> {
        self.backup_source.as_deref()
    }

    /// What a print or a debug bundle says that it holds. It is `None` for a snapshot that a server wrote. A state that
    /// was restored from it can turn out to hold less.
    #[doc(hidden)]
    pub fn coverage(&self) -> Option<&Arc<StateCoverage>> {
        self.coverage.as_ref()
    }

    pub(crate) fn into_backup(self, source: &Path) -> Self {
        Snapshot { backup_source: Some(source.to_path_buf()), ..self }
    }

    pub(super) fn is_leftover(&self) -> bool {
        self.is_leftover
    }

    /// The last entry that changed a table; in a restored backup, far below its own index. 0 if it cannot be read.
    pub(super) fn last_write(&self) -> Index {
        Index(highest_index(&self.state).unwrap_or_default())
    }

    /// The first bytes of the state; empty if they cannot be read.
    pub(super) fn head(&self) -> Vec<u8> {
        self.state.read_up_to(0, 4096).unwrap_or_default()
    }

    /// Compares the state with its size and checksum, once; reads all of it.
    pub fn verify(&self) -> &Integrity {
        self.verdict.get_or_init(|| match self.evident_problem() {
            Some(problem) => Integrity::Bad(problem),
            None => self.check().unwrap_or_else(|error| Integrity::Bad(format!("{}: {error}", self.state.path()))),
        })
    }

    /// Returns true if [`Snapshot::verify`] would have to read the state.
    pub(crate) fn is_unverified(&self) -> bool {
        self.verdict.get().is_none() && self.evident_problem().is_none()
    }

    /// Returns the first problem that shows without reading the state.
    fn evident_problem(&self) -> Option<String> {
        if let Some(problem) = self.info.problems.first() {
            return Some(problem.clone());
        }
        let size = self.promise.size.filter(|size| *size != self.state.len())?;
        Some(format!("{}: {} bytes where meta.json tells of {size}", self.state.path(), self.state.len()))
    }

    /// True when a replay may begin from it.
    pub fn is_usable(&self) -> bool {
        !matches!(self.verify(), Integrity::Bad(_))
    }

    /// Why it cannot be used, though its server had finished it.
    pub fn damage(&self) -> Option<&str> {
        match self.verify() {
            Integrity::Bad(why) if !self.is_leftover => Some(why),
            _ => None,
        }
    }

    fn check(&self) -> io::Result<Integrity> {
        let path = self.state.path();
        if self.promise.crc.is_none() && self.promise.sha256.is_none() {
            // Without a sum, only walking to the end can tell a whole state from a cut one.
            return Ok(match stream::walk(&self.state, &mut |_| ControlFlow::Continue(()))? {
                Some(problem) => Integrity::Bad(format!("{path}: {}", problem.detail)),
                None => Integrity::NoChecksum,
            });
        }
        let mut sums = Checksums::new(&self.promise);
        let mut reader = self.state.reader();
        let mut buf = vec![0; 1 << 18];
        loop {
            let n = reader.read(&mut buf)?;
            let Some(piece) = buf.get(..n).filter(|piece| !piece.is_empty()) else { break };
            sums.add(piece);
        }
        Ok(sums.verdict(path))
    }

    /// Passes every record to `decode`. This also verifies the snapshot, unless a record is damaged.
    pub(crate) fn decode(&self, decode: &mut RecordMeasure<'_>) -> Result<Option<RecordDamage>, EvidenceError> {
        let mut sums = self.is_unverified().then(|| Checksums::new(&self.promise));
        if let Some(sums) = &mut sums {
            let header = stream::value_at(&self.state, 0).map_err(|source| self.io_error(source))?;
            sums.add(&header.unwrap_or_default());
        }
        let mut offsets = Vec::new();
        let walked = stream::walk_with(&self.state, decode, &mut |record| {
            offsets.push(record.offset);
            if let Some(sums) = &mut sums {
                sums.add(&[record.kind]);
                sums.add(record.value);
            }
            ControlFlow::Continue(())
        });
        let damage = walked.map_err(|source| self.io_error(source))?;
        if damage.is_none() {
            self.record_offsets.get_or_init(|| offsets.into());
            if let Some(sums) = sums {
                self.verdict.get_or_init(|| sums.verdict(self.state.path()));
            }
        }
        Ok(damage)
    }

    /// Calls `sink` for each record of the state in order, until it breaks off. What follows damage is
    /// not read: the result tells whether there was any.
    pub fn records(
        &self,
        sink: &mut dyn FnMut(StateRecord<'_>) -> ControlFlow<()>,
    ) -> Result<Option<RecordDamage>, EvidenceError> {
        stream::walk(&self.state, sink).map_err(|source| self.io_error(source))
    }

    /// The value of a record, by the offset that [`StateRecord::offset`] told.
    pub fn value_at(&self, offset: u64) -> Result<Vec<u8>, EvidenceError> {
        let value = stream::value_at(&self.state, offset).map_err(|source| self.io_error(source))?;
        value.ok_or_else(|| EvidenceError::Unreadable {
            path: self.state.path().into(),
            detail: format!("no whole record begins at byte {offset}"),
        })
    }

    /// Returns bytes that include the value at `offset`. They are its whole record if the state has been decoded.
    pub(crate) fn part_with(&self, offset: u64) -> Result<StatePart, EvidenceError> {
        let offsets = self.record_offsets.get().map_or(&[][..], |offsets| offsets);
        let (earlier, later) = offsets.split_at(offsets.partition_point(|start| *start <= offset));
        // A type byte comes before the next value.
        let end = later.first().map_or(self.state.len(), |next| next - 1);
        match earlier.last() {
            Some(&start) if offset < end => {
                let bytes = self.state.read_up_to(start, (end - start) as usize);
                Ok(StatePart { offset: start, bytes: bytes.map_err(|source| self.io_error(source))?.into() })
            }
            _ => Ok(StatePart { offset, bytes: self.value_at(offset)?.into() }),
        }
    }

    fn io_error(&self, source: io::Error) -> EvidenceError {
        EvidenceError::Io { path: self.state.path().into(), source }
    }
}

fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}

/// The highest index that the `Index` records at the front of a stream name (storage.md 6.3).
fn highest_index(state: &File) -> io::Result<u64> {
    const INDEX: u8 = 2;
    const TIME_TABLE: u8 = 5;
    let mut highest = 0;
    stream::walk(state, &mut |record| {
        if record.kind == INDEX {
            // A record of another shape tells no index.
            let _ = Reader::new(record.value).fields(|key, r| match key {
                b"Value" => r.uint().map(|value| highest = highest.max(value)),
                _ => r.skip(),
            });
        }
        if matches!(record.kind, INDEX | TIME_TABLE) { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
    })?;
    Ok(highest)
}
