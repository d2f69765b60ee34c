//! Notices when a running replay may have the wrong version: a young log shows little of it, and servers are upgraded.
//!
//! Inferring the version costs as much as a replay, so it is repeated only when new entries give a reason.

use std::ops::RangeInclusive;
use std::time::Instant;

use crate::entry::message_type::MessageTypes;
use crate::entry::split;
use crate::entry::writer::{WriterRelease, WriterSigns};
use crate::evidence::{EvidenceError, Log, LogType};
use crate::fsm::outcome::Outcome;
use crate::replay::infer::terms::narrow_by_order;
use crate::replay::infer::witness::{Testimony, witnesses};
use crate::replay::rules::{VersionStretch, choose};
use crate::replay::{Replay, Replayed, Subscriber};
use crate::types::{Index, Term, Version};

/// The number of recent entries that are read at a start, to learn which keys the current leader writes.
const SAMPLE: u64 = 256;

/// Contradictions can recur without end, so the next inference for one waits this many times as long as the last took.
const BACKOFF_FACTOR: u32 = 100;

#[derive(Default)]
pub(super) struct VersionWatch {
    types: MessageTypes,
    term: Term,
    /// What the entries of the current term show of their writer.
    signs: WriterSigns,
    /// The rules refused an entry since the last inference.
    has_refused: bool,
    /// An entry shows that the server's state differs from the replay's.
    is_contradicted: bool,
    backoff_until: Option<Instant>,
}

impl VersionWatch {
    pub fn of(replay: &Replay, types: &MessageTypes) -> Result<Self, EvidenceError> {
        let mut watch = VersionWatch { types: types.clone(), ..VersionWatch::default() };
        let recent = Index(replay.last().0.saturating_sub(SAMPLE))..=replay.last();
        watch.read(&*replay.evidence.log, recent, None)?;
        Ok(watch)
    }

    pub fn is_due(&self) -> bool {
        self.is_contradicted && self.backoff_until.is_none_or(|end| end <= Instant::now())
    }

    /// Returns true if the replay's version also fits the `new` entries, which have not been replayed yet. It also
    /// extends the replay's ranges of versions to these entries.
    pub fn still_fits(&mut self, replay: &mut Replay, new: RangeInclusive<Index>) -> Result<bool, EvidenceError> {
        let version = replay.chosen.rules.version;
        let before = self.hints();
        self.read(&*replay.evidence.log, new, replay.chosen.stretches.last_mut())?;
        narrow_by_order(&mut replay.chosen.stretches);
        let (writer, client) = self.hints();
        let fits =
            writer.contains(version) && client.is_none_or(|client| client == version || !writer.contains(client));
        if (fits || (writer, client) == before) && !self.is_due() {
            return Ok(true);
        }
        let began = Instant::now();
        let inferred = choose(&replay.evidence, &replay.holdings, &self.types)?;
        self.backoff_until = Some(Instant::now() + began.elapsed() * BACKOFF_FACTOR);
        self.has_refused = false;
        self.is_contradicted = false;
        Ok(inferred.rules.version == version)
    }

    /// Returns the releases that the leader can run, and the version of the newest client.
    fn hints(&self) -> (WriterRelease, Option<Version>) {
        (self.signs.known(), self.signs.newest_client)
    }

    /// Reads the signs of the writer in these entries, and adds their terms to `stretch`.
    fn read(
        &mut self,
        log: &dyn Log,
        range: RangeInclusive<Index>,
        mut stretch: Option<&mut VersionStretch>,
    ) -> Result<(), EvidenceError> {
        log.entries(range, &mut |record| {
            if record.term != self.term {
                self.term = record.term;
                let ended = std::mem::take(&mut self.signs);
                if let Some(stretch) = &mut stretch {
                    stretch.narrow_last_term(&ended);
                    stretch.begin_term(record.index);
                }
            }
            if record.kind == LogType::Command
                && let Some(command) = split(record.data)
                && let Some(since) = self.types.since(command.kind)
            {
                self.signs.read_keys(command, since);
                self.signs.read_values(command);
            }
        })?;
        if let Some(stretch) = stretch {
            stretch.narrow_last_term(&self.signs);
        }
        Ok(())
    }
}

impl Subscriber for VersionWatch {
    fn entry(&mut self, entry: Replayed<'_>) {
        self.has_refused |= matches!(entry.step.outcome, Outcome::Refused(_) | Outcome::PartiallyApplied(_));
        let Some(Ok(message)) = entry.message else { return };
        witnesses(message, |witness| match witness(entry.state) {
            Testimony::Contradicts => self.is_contradicted = true,
            Testimony::Misses => self.is_contradicted |= self.has_refused,
            Testimony::Silent | Testimony::Confirms => {}
        });
    }
}
