//! Notices when a running replay may have the wrong version: a young log shows little of it, and servers are upgraded.
//!
//! Inferring the version costs as much as a replay, so it is repeated only when new entries give a reason.

use std::ops::RangeInclusive;
use std::time::Instant;

use crate::entry::message_type::MessageTypes;
use crate::entry::split;
use crate::entry::writer::{WriterRelease, WriterSigns};
use crate::evidence::{EvidenceError, LogType};
use crate::fsm::outcome::Outcome;
use crate::replay::infer::witness::{Testimony, witnesses};
use crate::replay::rules::choose;
use crate::replay::{Replay, Replayed, Subscriber};
use crate::types::{Index, Term, Version};

/// The number of recent entries that are read at a start, to learn which keys the current leader writes.
const SAMPLE: u64 = 256;

/// Contradictions can come without end, so after each inference they wait this many times its duration.
const REST: u32 = 100;

#[derive(Default)]
pub(super) struct VersionWatch {
    types: MessageTypes,
    term: Term,
    /// Of that term.
    signs: WriterSigns,
    /// The rules refused an entry since the last inference.
    has_refused: bool,
    /// An entry shows that the server's state differs from the replay's.
    is_contradicted: bool,
    rests_until: Option<Instant>,
}

impl VersionWatch {
    pub fn of(replay: &Replay, types: &MessageTypes) -> Result<Self, EvidenceError> {
        let mut watch = VersionWatch { types: types.clone(), ..VersionWatch::default() };
        watch.read(replay, Index(replay.last().0.saturating_sub(SAMPLE))..=replay.last())?;
        Ok(watch)
    }

    pub fn is_due(&self) -> bool {
        self.is_contradicted && self.rests_until.is_none_or(|end| end <= Instant::now())
    }

    /// Whether the replay's version also fits the `new` entries, which are not replayed yet.
    pub fn holds(&mut self, replay: &Replay, new: RangeInclusive<Index>) -> Result<bool, EvidenceError> {
        let (version, before) = (replay.chosen.rules.version, self.hints());
        self.read(replay, new)?;
        let (writer, client) = self.hints();
        let fits =
            writer.contains(version) && client.is_none_or(|client| client == version || !writer.contains(client));
        if (fits || (writer, client) == before) && !self.is_due() {
            return Ok(true);
        }
        let began = Instant::now();
        let inferred = choose(&replay.evidence, &replay.holdings, &self.types)?;
        self.rests_until = Some(Instant::now() + began.elapsed() * REST);
        (self.has_refused, self.is_contradicted) = (false, false);
        Ok(inferred.rules.version == version)
    }

    /// The releases that the leader can have, and that of the newest client.
    fn hints(&self) -> (WriterRelease, Option<Version>) {
        (self.signs.known(), self.signs.newest_client)
    }

    fn read(&mut self, replay: &Replay, range: RangeInclusive<Index>) -> Result<(), EvidenceError> {
        replay.evidence.log.entries(range, &mut |record| {
            if std::mem::replace(&mut self.term, record.term) != record.term {
                self.signs = WriterSigns::default();
            }
            if record.kind == LogType::Command
                && let Some(command) = split(record.data)
                && let Some(since) = self.types.since(command.kind)
            {
                self.signs.read_keys(command, since);
                self.signs.read_values(command);
            }
        })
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
