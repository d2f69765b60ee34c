//! Moves a running replay onto the server's newest snapshot.
//!
//! Rows point into entries and snapshots. A state that is rebuilt from a new snapshot points to nothing older, so the
//! older evidence can go. Comparing it with the running state also checks the replay against the server.

use std::borrow::Cow;
use std::panic;
use std::thread::{self, JoinHandle};

use super::tail::LogTail;
use crate::evidence::EvidenceError;
use crate::evidence::snapshot::SnapshotInfo;
use crate::fsm::Fsm;
use crate::fsm::state::differences;
use crate::replay::base::Base;
use crate::replay::snapshots::SnapshotCache;
use crate::replay::{self, Checkpoints, Replay, UncomparedSnapshots, start};
use crate::types::{Index, Position};

/// Up to this many bytes, a snapshot decodes too fast to delay an entry.
const SMALL_SNAPSHOT: u64 = 2 << 20;

/// A larger snapshot waits until the log has grown by its size divided by this number. The cost for each entry then
/// does not depend on the size of the state, or on how often the server takes snapshots.
const GROWTH_DIVISOR: u64 = 8;

#[derive(Default)]
pub(super) struct Renewal {
    /// The newest snapshot that the state was compared with.
    checked: Index,
    /// The value of [`LogTail::bytes`] at the last comparison.
    bytes: u64,
    decoding: Option<JoinHandle<Result<(Fsm, Position), EvidenceError>>>,
}

impl Renewal {
    pub fn of(replay: &Replay, bytes: u64) -> Self {
        Renewal { checked: replay.holdings.snapshots.last().copied().unwrap_or_default(), bytes, decoding: None }
    }

    pub fn is_due(&self, replay: &Replay, tail: &LogTail) -> bool {
        match &self.decoding {
            Some(decoding) => decoding.is_finished(),
            None => self.snapshot_to_decode(replay, tail).is_some(),
        }
    }

    fn snapshot_to_decode(&self, replay: &Replay, tail: &LogTail) -> Option<SnapshotInfo> {
        let snapshot = tail.newest_snapshot(replay.range.1).filter(|snapshot| snapshot.index > self.checked)?;
        let affordable = SMALL_SNAPSHOT.max((tail.bytes - self.bytes) * GROWTH_DIVISOR);
        (snapshot.size <= affordable || !replay.has_current_state()).then_some(snapshot)
    }

    /// Starts to decode a new snapshot if one is due, and moves the replay onto a snapshot that has been decoded.
    /// Returns false if the replay disagrees with that snapshot.
    pub fn renew(&mut self, replay: &mut Replay, tail: &mut LogTail) -> Result<bool, EvidenceError> {
        let mut is_small = false;
        if self.decoding.is_none()
            && let Some(SnapshotInfo { index, size, .. }) = self.snapshot_to_decode(replay, tail)
        {
            tail.mirror().hold_snapshots_from(index);
            let chosen = replay.chosen.clone();
            let evidence = replay.evidence.clone();
            let decode =
                move || start::under(&chosen, &evidence, Base::Snapshot(index), &mut SnapshotCache::default(), ());
            self.decoding = Some(thread::spawn(decode));
            is_small = size <= SMALL_SNAPSHOT;
        }
        let Some(decoding) = self.decoding.take_if(|decoding| is_small || decoding.is_finished()) else {
            return Ok(true);
        };
        let (mut fsm, (index, term)) = decoding.join().unwrap_or_else(|cause| panic::resume_unwind(cause))?;
        // The previous snapshot stays, so that a replay that starts over can be compared with this one.
        let previous = std::mem::replace(&mut self.checked, index);
        let snapshots = &mut UncomparedSnapshots(&replay.evidence.snapshots);
        let reached =
            replay::replay(&*replay.evidence.log, &mut fsm, (index, term), replay.range.1, snapshots, &mut [])?;
        if reached.stopped_by.is_some() {
            // A restore or a gap has outdated the snapshot.
            return Ok(true);
        }
        self.bytes = tail.bytes;
        tail.mirror().release_before(previous);
        let agrees = replay.has_current_state() && differences(replay.state(), fsm.state()).is_empty();
        if agrees {
            let later =
                start::Later::new(index, &replay.evidence, Cow::Borrowed(&replay.chosen), SnapshotCache::default());
            if let Some(mismatch) = replay.state().mismatch(fsm.state(), index, fsm.rules())
                && !later.spans_upgrade(index)
            {
                replay.mismatches.push(mismatch);
            }
            replay.fsm = fsm;
        }
        Ok(agrees)
    }
}
