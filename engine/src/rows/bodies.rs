//! Reads the bodies of rows from the evidence.
//!
//! A row's *body* is the msgpack value from which the state machine made the row. The state keeps only the body's
//! [`Origin`], which is an offset in an entry or in a snapshot.

use std::cell::RefCell;
use std::collections::VecDeque;
use std::sync::Arc;

use super::row::Row;
use super::shape;
use crate::evidence::msgpack::{DecodeError, Reader};
use crate::evidence::snapshot::{Snapshot, StatePart};
use crate::evidence::{Evidence, EvidenceError, Log};
use crate::fsm::row::{Origin, Source};
use crate::types::Index;

/// A buffer that contains a msgpack value, and the offset at which the value begins.
#[derive(Clone, Debug)]
pub struct Body {
    /// The payload of an entry, or a record of a snapshot.
    pub bytes: Arc<[u8]>,
    pub offset: usize,
}

#[derive(Debug, thiserror::Error)]
pub enum RowError {
    #[error(transparent)]
    Evidence(#[from] EvidenceError),
    #[error("{0} held a row's body and cannot be found again; if the log belongs to a running server, run on a copy")]
    Missing(String),
    #[error("the body of a row in {place} cannot be read: {error}")]
    Decode {
        /// The entry or the snapshot that contains the body.
        place: String,
        error: DecodeError,
    },
}

impl crate::error::RoomError for RowError {}

/// A source of the msgpack values that rows were made from.
pub trait Bodies {
    fn body(&self, origin: Origin) -> Result<Body, RowError>;
}

fn describe(source: Source) -> String {
    match source {
        Source::Entry(index) => format!("entry {index}"),
        Source::Snapshot(index) => format!("the snapshot at index {index}"),
    }
}

/// The number of payloads that [`LogBodies`] caches, because the next row often points into the same entry.
const CACHED_PAYLOADS: usize = 8;

/// Reads bodies on demand from a log and from the snapshots beside it.
pub struct LogBodies<'a> {
    log: &'a dyn Log,
    snapshots: &'a [Snapshot],
    recent_payloads: RefCell<VecDeque<(Index, Arc<[u8]>)>>,
    last_value: RefCell<Option<SnapshotValue>>,
}

/// The value that was last read from a snapshot. A row often asks for it again, or for a value inside it.
struct SnapshotValue {
    snapshot: Index,
    offset: u64,
    bytes: Arc<[u8]>,
}

impl SnapshotValue {
    /// Returns the body at `offset` of a snapshot, if that offset is inside this value.
    fn body_at(&self, snapshot: Index, offset: u64) -> Option<Body> {
        let offset = usize::try_from(offset.checked_sub(self.offset)?).ok()?;
        if snapshot != self.snapshot || offset >= self.bytes.len() {
            return None;
        }
        Some(Body { bytes: self.bytes.clone(), offset })
    }
}

impl<'a> LogBodies<'a> {
    pub fn of(evidence: &'a Evidence) -> Self {
        LogBodies::new(&*evidence.log).with_snapshots(&evidence.snapshots)
    }

    pub fn new(log: &'a dyn Log) -> Self {
        LogBodies { log, snapshots: &[], recent_payloads: RefCell::default(), last_value: RefCell::default() }
    }

    pub fn with_snapshots(self, snapshots: &'a [Snapshot]) -> Self {
        LogBodies { snapshots, ..self }
    }

    fn in_snapshot(&self, index: Index, offset: u64) -> Result<Body, RowError> {
        let mut last = self.last_value.borrow_mut();
        if let Some(body) = last.as_ref().and_then(|last| last.body_at(index, offset)) {
            return Ok(body);
        }
        let snapshot = self.snapshot_at(index).ok_or_else(|| RowError::Missing(describe(Source::Snapshot(index))))?;
        let StatePart { offset: start, bytes } = snapshot.part_with(offset)?;
        *last = Some(SnapshotValue { snapshot: index, offset: start, bytes: bytes.clone() });
        Ok(Body { bytes, offset: (offset - start) as usize })
    }

    /// Finds the snapshot at `index`, and prefers a usable copy. A damaged copy can still give its intact records.
    fn snapshot_at(&self, index: Index) -> Option<&'a Snapshot> {
        let copies = || self.snapshots.iter().filter(|snapshot| snapshot.info().index == index);
        copies().find(|snapshot| snapshot.is_usable()).or_else(|| copies().next())
    }

    fn payload(&self, index: Index) -> Result<Arc<[u8]>, RowError> {
        let mut recent_payloads = self.recent_payloads.borrow_mut();
        if let Some((_, payload)) = recent_payloads.iter().find(|(cached, _)| *cached == index) {
            return Ok(payload.clone());
        }
        let data = self.log.data(index)?.ok_or_else(|| RowError::Missing(describe(Source::Entry(index))))?;
        let payload: Arc<[u8]> = data.into();
        if recent_payloads.len() == CACHED_PAYLOADS {
            recent_payloads.pop_front();
        }
        recent_payloads.push_back((index, payload.clone()));
        Ok(payload)
    }
}

impl Bodies for LogBodies<'_> {
    fn body(&self, origin: Origin) -> Result<Body, RowError> {
        match origin.source {
            Source::Entry(index) => {
                Ok(Body { bytes: self.payload(index)?, offset: usize::try_from(origin.offset).unwrap_or(usize::MAX) })
            }
            Source::Snapshot(index) => self.in_snapshot(index, origin.offset),
        }
    }
}

/// Decodes the body at `origin` with `decode`. If there is no origin, it decodes a msgpack nil.
fn read<T>(
    bodies: &dyn Bodies,
    origin: Option<Origin>,
    decode: impl FnOnce(&mut Reader<'_>) -> Result<T, DecodeError>,
) -> Result<T, RowError> {
    const NIL: &[u8] = &[0xc0];
    let Some(origin) = origin else {
        return decode(&mut Reader::new(NIL)).map_err(|error| RowError::Decode { place: "no entry".into(), error });
    };
    let body = bodies.body(origin)?;
    let mut reader = Reader::at(&body.bytes, body.offset);
    decode(&mut reader).map_err(|error| RowError::Decode { place: describe(origin.source), error })
}

/// Reads the body at `origin` as the struct `name` of `types/shapes.txt`. Nomad's defaults are not filled in.
#[doc(hidden)]
pub fn object(bodies: &dyn Bodies, name: &str, origin: Option<Origin>) -> Result<Row, RowError> {
    read(bodies, origin, |reader| shape::object(name, reader))
}

/// Reads the body at `origin` as the struct `name`, but leaves the field `skipped` at its zero value.
pub(super) fn object_without(bodies: &dyn Bodies, name: &str, skipped: &str, origin: Origin) -> Result<Row, RowError> {
    read(bodies, Some(origin), |reader| shape::object_without(name, skipped, reader))
}

/// Reads one field of the struct `name` at `origin`.
pub(super) fn field(bodies: &dyn Bodies, name: &str, field: &str, origin: Option<Origin>) -> Result<Row, RowError> {
    read(bodies, origin, |reader| shape::field(name, field, reader))
}

/// Reads the body at `origin` as a list of structs of the type `name`.
pub(super) fn list(bodies: &dyn Bodies, name: &str, origin: Option<Origin>) -> Result<Row, RowError> {
    read(bodies, origin, |reader| shape::list(name, reader))
}

/// Reads the body at `origin` without knowing its struct.
pub(super) fn any(bodies: &dyn Bodies, origin: Option<Origin>) -> Result<Row, RowError> {
    read(bodies, origin, shape::any)
}
