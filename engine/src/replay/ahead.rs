//! Reads and decodes a log on a thread of its own, ahead of the replay that applies it.
//!
//! Entries travel in batches, in order, each with what was decoded of it. Few batches wait at a time, so that a log of
//! any length takes little memory.
//!
//! The replay itself stays on one thread, because each entry depends on all earlier ones.

use std::ops::{ControlFlow, Range, RangeInclusive};
use std::sync::mpsc::{channel, sync_channel};
use std::{mem, panic, thread};

use jiff::Timestamp;
use self_cell::self_cell;

use crate::entry::message::Message;
use crate::evidence::msgpack::Result as Decoded;
use crate::evidence::{Damage, DamageKind, EvidenceError, Log, LogType, Record, Scanned};
use crate::fsm::rules::Rules;
use crate::types::{Index, Term};

/// A batch is full when it has this many entries.
const BATCH_ENTRIES: usize = 256;
/// A batch is also full when its payloads have this many bytes.
const BATCH_BYTES: usize = 1 << 19;

/// At most this many batches wait to be applied.
const IN_FLIGHT: usize = 2;

/// An entry, with its payload as a part of the batch's bytes.
struct Head {
    index: Index,
    term: Term,
    kind: LogType,
    appended_at: Option<Timestamp>,
    data: Range<usize>,
}

/// Entries that follow each other, and the damage after them if there is any.
struct Batch {
    heads: Vec<Head>,
    bytes: Vec<u8>,
    damage: Option<Damage>,
}

impl Batch {
    /// Allocates the capacity of a full batch, so that nothing is copied as the batch grows.
    fn new() -> Self {
        Batch {
            heads: Vec::with_capacity(BATCH_ENTRIES),
            bytes: Vec::with_capacity(BATCH_BYTES + BATCH_BYTES / 8),
            damage: None,
        }
    }

    fn push(&mut self, scanned: Scanned<'_>) {
        match scanned {
            Scanned::Entry(Record { index, term, kind, appended_at, data }) => {
                let start = self.bytes.len();
                self.bytes.extend_from_slice(data);
                self.heads.push(Head { index, term, kind, appended_at, data: start..self.bytes.len() });
            }
            Scanned::Damaged(damage) => self.damage = Some(damage),
        }
    }

    fn is_full(&self) -> bool {
        self.heads.len() >= BATCH_ENTRIES || self.bytes.len() >= BATCH_BYTES || self.damage.is_some()
    }

    fn record(&self, head: &Head) -> Record<'_> {
        let data = self.bytes.get(head.data.clone()).unwrap_or_default();
        Record { index: head.index, term: head.term, kind: head.kind, data, appended_at: head.appended_at }
    }

    fn decoded(self, rules: &Rules) -> DecodedBatch {
        DecodedBatch::new(self, |batch| batch.heads.iter().map(|head| rules.decode(&batch.record(head))).collect())
    }
}

/// What was decoded of each entry of a batch.
type Messages<'a> = Vec<Option<Decoded<Message<'a>>>>;

self_cell!(
    /// A batch with the messages that borrow from it.
    struct DecodedBatch {
        owner: Batch,
        #[covariant]
        dependent: Messages,
    }
);

/// Receives damage, or an entry with its decoded message. The message is `None` unless the entry is a command.
pub(super) type AheadSink<'s> =
    dyn for<'a, 'm> FnMut(Scanned<'a>, Option<&'m Decoded<Message<'a>>>) -> ControlFlow<()> + 's;

/// Scans a log like [`Log::scan`], but reads and decodes it on another thread. The scan ends at the first hole.
pub(super) fn scan(
    log: &dyn Log,
    range: RangeInclusive<Index>,
    rules: &Rules,
    sink: &mut AheadSink<'_>,
) -> Result<(), EvidenceError> {
    let (to_replay, batches) = sync_channel(IN_FLIGHT);
    // Applied batches go back to the reader, which frees them, because the replay's thread has more to do.
    let (to_reader, applied_batches) = channel();
    thread::scope(|scope| {
        let reader = scope.spawn(move || {
            let mut batch = Batch::new();
            let result = log.scan(range, &mut |scanned| {
                batch.push(scanned);
                if !batch.is_full() {
                    return ControlFlow::Continue(());
                }
                applied_batches.try_iter().for_each(drop);
                let is_hole = batch.damage.as_ref().is_some_and(|damage| damage.kind != DamageKind::UndecodableEntry);
                // Sending fails if the replay has ended.
                let is_sent = to_replay.send(mem::replace(&mut batch, Batch::new()).decoded(rules)).is_ok();
                if is_sent && !is_hole { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
            });
            let _ = to_replay.send(batch.decoded(rules));
            result
        });
        let flow = batches.iter().try_for_each(|batch| {
            let flow = deliver(&batch, sink);
            // Sending fails if the reader has ended, and the batch is then freed here.
            let _ = to_reader.send(batch);
            flow
        });
        // Closing the channel ends a reader that is still waiting to send a batch.
        drop(batches);
        match reader.join() {
            // What comes after the last entry that was asked for does not matter.
            Ok(_) if flow.is_break() => Ok(()),
            Ok(result) => result,
            Err(cause) => panic::resume_unwind(cause),
        }
    })
}

fn deliver(batch: &DecodedBatch, sink: &mut AheadSink<'_>) -> ControlFlow<()> {
    batch.with_dependent(|batch, messages| {
        for (head, message) in batch.heads.iter().zip(messages) {
            sink(Scanned::Entry(batch.record(head)), message.as_ref())?;
        }
        match &batch.damage {
            Some(damage) => sink(Scanned::Damaged(damage.clone()), None),
            None => ControlFlow::Continue(()),
        }
    })
}
