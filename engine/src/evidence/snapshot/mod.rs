//! This module reads raft snapshots (docs/nomad/storage.md 6).
//!
//! A snapshot is a `meta.json`, its description, and a `state.bin`, its state. They are in a directory or an archive,
//! or the `state.bin` is alone. `files` finds these files and reads the description, and `stream` splits the state into
//! records. `Snapshot` combines the two, and verifies the state with `checksum`. `cluster_id` finds the cluster that a
//! snapshot belongs to, and `folder` reads the name of its folder.

mod checksum;
mod cluster_id;
mod files;
mod folder;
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

pub(super) use files::{Meta, converted, in_searched_dir, in_searched_subdirs};
pub use files::{bare, beside, in_dir, list};
#[doc(hidden)]
pub use folder::{FailedSnapshots, SnapshotFolder};
pub(super) use folder::{SNAPSHOTS, UNFINISHED};

/// What is known about a snapshot without reading its state.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SnapshotInfo {
    pub path: String,
    /// The ID has the form `<term>-<index>-<milliseconds>`. A `state.bin` alone has none.
    pub id: Option<String>,
    /// The last entry whose effect the state includes. For a `state.bin` alone, it is the highest index of its tables.
    pub index: Index,
    /// The term of the entry at `index`, or 0 if it is unknown.
    pub term: Term,
    /// The entry that the list of `servers` comes from, or 0 if it is unknown.
    pub configuration_index: Index,
    pub servers: Vec<Server>,
    /// The size of the state in bytes.
    pub size: u64,
    /// A sentence for each problem that the description shows. It is empty for a good snapshot.
    pub problems: Vec<String>,
}

impl SnapshotInfo {
    /// Returns what the folder's name says, if the server never finished the snapshot. Its description may be empty.
    #[doc(hidden)]
    pub fn unfinished_folder(&self) -> Option<SnapshotFolder> {
        let folder = SnapshotFolder::parse(Path::new(&self.path).file_name()?.to_str()?)?;
        (!folder.is_finished).then_some(folder)
    }

    /// Returns the time at the end of the snapshot's ID (docs/nomad/storage.md 6.1).
    pub(crate) fn taken_at(&self) -> Option<jiff::Timestamp> {
        let milliseconds = self.id.as_ref()?.rsplit('-').next()?;
        jiff::Timestamp::from_millisecond(milliseconds.parse().ok()?).ok()
    }
}

/// The size and the checksums that the state should have, according to the description.
#[derive(Clone, Debug, Default)]
struct ExpectedState {
    size: Option<u64>,
    crc: Option<u64>,
    sha256: Option<String>,
}

#[derive(Clone, Debug)]
pub struct Snapshot {
    info: SnapshotInfo,
    state: File,
    expected: ExpectedState,
    /// True if the server was still writing this snapshot, or was already removing it.
    is_leftover: bool,
    /// The result of [`Snapshot::verify`], once it is known.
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

/// The result of comparing a snapshot's state with its checksum.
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

    /// Returns how much of each table a printed state or a debug bundle holds. It is `None` for a snapshot that a
    /// server wrote. The restored state can turn out to hold less.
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

    /// Returns the last index that changed a table, or 0 if that cannot be read. In a restored backup, it is far below
    /// the snapshot's own index.
    pub(super) fn last_write(&self) -> Index {
        Index(highest_index(&self.state).unwrap_or_default())
    }

    /// Returns the first bytes of the state, or none if they cannot be read.
    pub(super) fn head(&self) -> Vec<u8> {
        self.state.read_up_to(0, 4096).unwrap_or_default()
    }

    /// Compares the state with its expected size and checksum. The first call reads the whole state.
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
        let size = self.expected.size.filter(|size| *size != self.state.len())?;
        Some(format!("{}: {} bytes where meta.json tells of {size}", self.state.path(), self.state.len()))
    }

    /// Returns true if a replay may start from this snapshot.
    pub fn is_usable(&self) -> bool {
        !matches!(self.verify(), Integrity::Bad(_))
    }

    /// Returns the reason why the snapshot cannot be used, unless its server was merely writing or removing it.
    pub fn damage(&self) -> Option<&str> {
        match self.verify() {
            Integrity::Bad(why) if !self.is_leftover => Some(why),
            _ => None,
        }
    }

    fn check(&self) -> io::Result<Integrity> {
        let path = self.state.path();
        if self.expected.crc.is_none() && self.expected.sha256.is_none() {
            // Without a checksum, only a walk to the end can show whether the state is cut off.
            return Ok(match stream::walk(&self.state, &mut |_| ControlFlow::Continue(()))? {
                Some(problem) => Integrity::Bad(format!("{path}: {}", problem.detail)),
                None => Integrity::NoChecksum,
            });
        }
        let mut sums = Checksums::new(&self.expected);
        let mut reader = self.state.reader();
        let mut buf = vec![0; 1 << 18];
        loop {
            let len = reader.read(&mut buf)?;
            if len == 0 {
                break;
            }
            sums.add(buf.get(..len).unwrap_or_default());
        }
        Ok(sums.verdict(path))
    }

    /// Passes every record to `decode`. This also verifies the snapshot, unless a record is damaged.
    pub(crate) fn decode(&self, decode: &mut RecordMeasure<'_>) -> Result<Option<RecordDamage>, EvidenceError> {
        let mut sums = self.is_unverified().then(|| Checksums::new(&self.expected));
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

    /// Calls `sink` for each record of the state in order, until it returns `Break`. The walk also ends at the first
    /// damaged record, and then returns that damage.
    pub fn records(
        &self,
        sink: &mut dyn FnMut(StateRecord<'_>) -> ControlFlow<()>,
    ) -> Result<Option<RecordDamage>, EvidenceError> {
        stream::walk(&self.state, sink).map_err(|source| self.io_error(source))
    }

    /// Returns the value of the record that has this [`StateRecord::offset`].
    pub fn value_at(&self, offset: u64) -> Result<Vec<u8>, EvidenceError> {
        let value = stream::value_at(&self.state, offset).map_err(|source| self.io_error(source))?;
        value.ok_or_else(|| EvidenceError::Unreadable {
            path: self.state.path().into(),
            detail: format!("no whole record begins at byte {offset}"),
        })
    }

    /// Returns bytes that include the value at `offset`. If the state has been decoded, they are the whole record that
    /// contains that value.
    pub(crate) fn part_with(&self, offset: u64) -> Result<StatePart, EvidenceError> {
        let offsets = self.record_offsets.get().map_or(&[][..], |offsets| offsets);
        let (earlier, later) = offsets.split_at(offsets.partition_point(|start| *start <= offset));
        // The next record's type byte comes just before its value.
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

/// Returns the highest index in the `Index` records at the start of a state (storage.md 6.3).
fn highest_index(state: &File) -> io::Result<u64> {
    const INDEX: u8 = 2;
    const TIME_TABLE: u8 = 5;
    let mut highest = 0;
    stream::walk(state, &mut |record| {
        if record.kind == INDEX {
            // A record of another shape is ignored.
            let _ = Reader::new(record.value).fields(|key, value| {
                if key != b"Value" {
                    return value.skip();
                }
                highest = highest.max(value.uint()?);
                Ok(())
            });
        }
        if matches!(record.kind, INDEX | TIME_TABLE) { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
    })?;
    Ok(highest)
}
