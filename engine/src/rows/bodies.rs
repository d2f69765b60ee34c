//! Where rows get the bodies that their origins point to.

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

/// The bytes that hold a value, and where it begins.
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
        /// The entry or the snapshot.
        place: String,
        error: DecodeError,
    },
}

impl crate::error::RoomError for RowError {}

/// Hands out the msgpack values that rows were made from.
pub trait Bodies {
    fn body(&self, origin: Origin) -> Result<Body, RowError>;
}

fn place(source: Source) -> String {
    match source {
        Source::Entry(index) => format!("entry {index}"),
        Source::Snapshot(index) => format!("the snapshot at index {index}"),
    }
}

/// Payloads remembered for the next row that points into them.
const REMEMBERED: usize = 8;

/// Bodies out of a log and the snapshots beside it, read again when they are asked for.
pub struct LogBodies<'a> {
    log: &'a dyn Log,
    snapshots: &'a [Snapshot],
    recent: RefCell<VecDeque<(Index, Arc<[u8]>)>>,
    last_value: RefCell<Option<SnapshotValue>>,
}

/// The value that was last read from a snapshot. A row often asks for it again, or for a value inside it.
struct SnapshotValue {
    snapshot: Index,
    offset: u64,
    bytes: Arc<[u8]>,
}

impl SnapshotValue {
    fn body_at(&self, snapshot: Index, offset: u64) -> Option<Body> {
        let offset = usize::try_from(offset.checked_sub(self.offset)?).ok()?;
        (snapshot == self.snapshot && offset < self.bytes.len()).then(|| Body { bytes: self.bytes.clone(), offset })
    }
}

impl<'a> LogBodies<'a> {
    pub fn of(evidence: &'a Evidence) -> Self {
        LogBodies::new(&*evidence.log).with_snapshots(&evidence.snapshots)
    }

    pub fn new(log: &'a dyn Log) -> Self {
        LogBodies { log, snapshots: &[], recent: RefCell::default(), last_value: RefCell::default() }
    }

    pub fn with_snapshots(self, snapshots: &'a [Snapshot]) -> Self {
        LogBodies { snapshots, ..self }
    }

    fn in_snapshot(&self, index: Index, offset: u64) -> Result<Body, RowError> {
        let mut last = self.last_value.borrow_mut();
        if let Some(body) = last.as_ref().and_then(|last| last.body_at(index, offset)) {
            return Ok(body);
        }
        let there = self.snapshots.iter().filter(|snapshot| snapshot.info().index == index);
        let usable = there.clone().find(|snapshot| snapshot.is_usable());
        // One that is damaged still answers for what of it is whole.
        let snapshot = usable.or_else(|| there.clone().next());
        let snapshot = snapshot.ok_or_else(|| RowError::Missing(place(Source::Snapshot(index))))?;
        let StatePart { offset: start, bytes } = snapshot.part_with(offset)?;
        *last = Some(SnapshotValue { snapshot: index, offset: start, bytes: bytes.clone() });
        Ok(Body { bytes, offset: (offset - start) as usize })
    }

    fn payload(&self, index: Index) -> Result<Arc<[u8]>, RowError> {
        let mut recent = self.recent.borrow_mut();
        if let Some((_, payload)) = recent.iter().find(|(remembered, _)| *remembered == index) {
            return Ok(payload.clone());
        }
        let data = self.log.data(index)?.ok_or_else(|| RowError::Missing(place(Source::Entry(index))))?;
        let payload: Arc<[u8]> = data.into();
        if recent.len() == REMEMBERED {
            recent.pop_front();
        }
        recent.push_back((index, payload.clone()));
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

/// Without an origin, the value is nil.
fn read<T>(
    bodies: &dyn Bodies,
    origin: Option<Origin>,
    read: impl FnOnce(&mut Reader<'_>) -> Result<T, DecodeError>,
) -> Result<T, RowError> {
    let Some(origin) = origin else {
        return read(&mut Reader::new(&[0xc0])).map_err(|error| RowError::Decode { place: "no entry".into(), error });
    };
    let body = bodies.body(origin)?;
    let mut reader = Reader::at(&body.bytes, body.offset);
    read(&mut reader).map_err(|error| RowError::Decode { place: place(origin.source), error })
}

/// The struct `name` of `types/shapes.txt`, as it was written.
#[doc(hidden)]
pub fn object(bodies: &dyn Bodies, name: &str, origin: Option<Origin>) -> Result<Row, RowError> {
    read(bodies, origin, |r| shape::object(name, r))
}

pub(super) fn object_without(bodies: &dyn Bodies, name: &str, skipped: &str, origin: Origin) -> Result<Row, RowError> {
    read(bodies, Some(origin), |r| shape::object_without(name, skipped, r))
}

pub(super) fn field(bodies: &dyn Bodies, name: &str, field: &str, origin: Option<Origin>) -> Result<Row, RowError> {
    read(bodies, origin, |r| shape::field(name, field, r))
}

pub(super) fn list(bodies: &dyn Bodies, name: &str, origin: Option<Origin>) -> Result<Row, RowError> {
    read(bodies, origin, |r| shape::list(name, r))
}

pub(super) fn any(bodies: &dyn Bodies, origin: Option<Origin>) -> Result<Row, RowError> {
    read(bodies, origin, shape::any)
}
