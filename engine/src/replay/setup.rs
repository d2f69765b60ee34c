//! Turns a plan into a replay. It chooses the range, the base and the rules, and explains those choices in the notes.

use std::sync::{Arc, OnceLock};

use super::base::{Base, Holdings};
use super::infer::trial::{PlannedReplay, infer_lazily};
use super::infer::{LogSurvey, infer};
use super::notes::Notes;
use super::range::EntryBounds;
use super::rules::{Chosen, RulesFrom, RulesName};
use super::submissions::SubmissionTrail;
use super::{
    EntryPreview, Lookback, Purpose, Reached, Replay, ReplayPlan, ReplaySource, StartOptions, UnusedEntries, backups,
    committed, start,
};
use crate::entry::body::restart;
use crate::error::{Error, RoomError};
use crate::evidence::snapshot::Integrity;
use crate::evidence::{self, Damage, Evidence, EvidenceError, LogType, Scanned};
use crate::types::Index;

/// The error for a log in JSON that no snapshot precedes. Such a log can also be an excerpt, so a caller may know a better
/// remedy than [`JsonLogWithoutBase::ADVICE`].
#[doc(hidden)]
#[derive(Debug, thiserror::Error)]
#[error("{reason}; {}", Self::ADVICE)]
pub struct JsonLogWithoutBase {
    pub reason: String,
}

impl RoomError for JsonLogWithoutBase {}

impl JsonLogWithoutBase {
    pub const ADVICE: &str = "if a server has compacted this log, give its snapshots folder or a backup with --backup, \
                              or start from nothing with --allow-incomplete";

    /// Turns this error into [`Error::OutOfEvidence`], which the public API promises. Any other error stays as it is.
    pub(super) fn into_public(error: Error) -> Error {
        match error {
            Error::Room(cause) if cause.is::<Self>() => Error::OutOfEvidence(cause.to_string()),
            error => error,
        }
    }
}

impl ReplaySource {
    /// Brings a replay to its base. Returns `None` for an empty range, which the notes explain.
    #[doc(hidden)]
    pub fn start(
        self,
        plan: &ReplayPlan,
        options: StartOptions<'_>,
        mut notes: impl Notes,
    ) -> Result<Option<Replay>, Error> {
        let StartOptions { lookback, infers_lazily, preview } = options;
        let ReplaySource { mut evidence, proven, altered } = self;
        let mut snapshots = start::decode_ahead(&evidence, plan);
        let proven = proven.max(committed::by_snapshots(&evidence));
        let (holdings, survey) = first_pass(&mut evidence, plan, preview, &mut notes)?;
        let Some(last) = holdings.last() else {
            explain_empty(&evidence, notes)?;
            return Ok(None);
        };
        // The last state starts from the newest snapshot. Older ones then only serve to infer the version.
        if plan.purpose == Purpose::State && plan.range.until.is_none() {
            snapshots.first_needed = holdings.snapshots.last().copied().unwrap_or_default();
        }
        let named_rules = plan.rules.rules(&mut notes);

        let request = RangeRequest { evidence: &evidence, holdings: &holdings, plan, lookback, last };
        let Some(ResolvedRange { base, range, missing_at_end }) = request.resolve(&mut notes)? else {
            return Ok(None);
        };

        let (first, end) = range;
        let planned = PlannedReplay { purpose: plan.purpose, base, last: end };
        let (mut chosen, trial) = match named_rules {
            Some(rules) => (Chosen::new(rules, RulesFrom::Flag), None),
            None if infers_lazily => infer_lazily(&evidence, &holdings, survey, &mut snapshots, planned)?,
            None => (infer(&evidence, &holdings, survey, &mut snapshots)?, None),
        };
        chosen.rules.restart_type = plan.types.lookup(restart::NAME);
        chosen.keep_dissents_in(base.index().next()..=end);
        chosen.explain(&mut notes);
        let required_base = match holdings.required_base(&evidence, end) {
            Some(required) if required.index() <= end => required.index(),
            _ => Index(0),
        };
        request.explain_base(base, first, &mut notes);
        if base.index() < required_base {
            notes.note(format!(
                "after a restore or a gap, the replay goes on from the snapshot at index {required_base}"
            ));
        }

        snapshots.forget_before(base.index());
        let (fsm, (index, term)) = start::under(&chosen, &evidence, base, &mut snapshots, &mut notes)?;
        let mut replay = Replay {
            submissions: SubmissionTrail::at_base(fsm.state(), index),
            unused: UnusedEntries::new(evidence.log.facts().json.is_some(), !matches!(base, Base::Nothing(_))),
            fsm,
            reached: Reached {
                index,
                term,
                passed: missing_at_end.clone().into_iter().collect(),
                ..Reached::default()
            },
            evidence: Arc::new(evidence),
            proven,
            altered,
            suggests_salvage: true,
            chosen,
            trial: trial.map(Box::new),
            continues_trial: false,
            holdings,
            base,
            required_base,
            range,
            asked: plan.range,
            missing_at_end,
            lookback,
            snapshots,
            base_state: None,
            mismatches: Vec::new(),
            reconstruction: OnceLock::new(),
            warned_up_to: Index(0),
            doubts_stated_up_to: Index(0),
        };
        replay.note_damaged_snapshots();
        replay.check_backup(notes)?;
        Ok(Some(replay))
    }
}

/// The range that a plan asks for, with the evidence that has to supply it.
struct RangeRequest<'r> {
    evidence: &'r Evidence,
    holdings: &'r Holdings,
    plan: &'r ReplayPlan,
    lookback: Lookback,
    /// The last index that the evidence knows of.
    last: Index,
}

/// A range as indexes, with the state from which its replay starts.
struct ResolvedRange {
    base: Base,
    range: (Index, Index),
    /// The gap in which the time of `--until` may lie.
    missing_at_end: Option<Damage>,
}

impl RangeRequest<'_> {
    /// Returns `None` if the range is empty.
    fn resolve(&self, mut notes: impl Notes) -> Result<Option<ResolvedRange>, Error> {
        let RangeRequest { evidence, holdings, plan, last, .. } = *self;
        let times = plan.range.times(&*evidence.log, last)?;
        let end = plan.range.until.and_then(|until| until.entry_among(&times));
        let oldest = self.oldest_base(end.unwrap_or(last), &mut notes)?;
        let earliest = self.earliest_index(oldest);
        if let Some(end) = end
            && end < earliest
            && holdings.run_start(end).is_some()
        {
            return Err(holdings.before_base(end, earliest));
        }
        let missing_at_end = match (plan.range.until, end) {
            (Some(until), Some(end)) => until.missing_after(evidence, end)?,
            _ => None,
        };
        let bounds = EntryBounds::of(&*evidence.log, earliest.max(Index(1)));
        let Some(range) = plan.range.within(&times, bounds, notes)? else {
            return match missing_at_end {
                Some(gap) => Err(Error::OutOfEvidence(gap.detail)),
                None => Ok(None),
            };
        };
        let base = match (oldest, plan.purpose) {
            (Base::Empty | Base::Snapshot(_), Purpose::State) => holdings.base_for(range.1)?,
            _ => oldest,
        };
        Ok(Some(ResolvedRange { base, range, missing_at_end }))
    }

    fn oldest_base(&self, end: Index, notes: impl Notes) -> Result<Base, Error> {
        match self.holdings.oldest_up_to(self.evidence, end) {
            Some(oldest) => Ok(oldest),
            None if self.lookback == Lookback::Entries => Ok(Base::Nothing(self.last)),
            None => base_without_state(self.evidence, self.plan, self.last, notes),
        }
    }

    /// Returns the earliest index that the range may include.
    fn earliest_index(&self, oldest: Base) -> Index {
        let first_known = self.holdings.bounds.map_or(self.last, |(first, _)| first).min(oldest.index());
        if self.lookback == Lookback::Entries {
            return first_known;
        }
        match (oldest, self.plan.purpose) {
            (Base::Nothing(index), _) => index.next(),
            (_, Purpose::State) => self.holdings.reachable().first().map_or(oldest.index(), |(first, _)| *first),
            (_, Purpose::History) if self.lookback == Lookback::Counts => first_known,
            (_, Purpose::History) => oldest.index(),
        }
    }

    /// Says which snapshot the replay starts from, and which backups it cannot use. The range begins at `first`.
    fn explain_base(&self, base: Base, first: Index, mut notes: impl Notes) {
        if let Base::Snapshot(index) = base
            && self.evidence.coverage().is_none()
        {
            let earlier = match self.lookback {
                Lookback::Entries if first < index => "; earlier entries show less detail",
                Lookback::Counts if first < index && self.plan.range.since.is_some() => {
                    "; to see all that earlier entries did, give an older backup with --backup FILE"
                }
                _ => "",
            };
            let backup = backups::backup_at(self.evidence, index);
            let name = backup.map_or("snapshot".into(), |path| format!("backup {path}"));
            notes.note(format!("the replay starts from the {name} at index {index}{earlier}"));
        }
        if self.plan.purpose == Purpose::History {
            backups::warn_of_unused(self.evidence, base.index(), &mut notes);
        }
    }
}

/// Notes that the evidence has neither an entry nor a state. Fails if damage is the reason.
fn explain_empty(evidence: &Evidence, mut notes: impl Notes) -> Result<(), Error> {
    let path = &evidence.window.path;
    if let Some(Integrity::Bad(why)) = evidence.snapshots.last().map(|snapshot| snapshot.verify()) {
        let detail = format!("there is no log, and no snapshot that can be used: {why}");
        return Err(EvidenceError::Unreadable { path: path.clone(), detail }.into());
    }
    evidence::check_empty(&*evidence.log, path)?;
    notes.note(format!("{path}: the log is empty"));
    Ok(())
}

/// Returns the base of a log whose first entry no snapshot precedes. Fails unless the plan allows that.
fn base_without_state(
    evidence: &Evidence,
    plan: &ReplayPlan,
    last: Index,
    mut notes: impl Notes,
) -> Result<Base, Error> {
    let path = &evidence.window.path;
    let first = evidence.log.bounds().map_or(last, |(first, _)| first);
    let text = format!("{path}: the log begins at index {first}, and no snapshot has the state before that entry");
    if !plan.from_nothing {
        if evidence.log.facts().json.is_some() {
            return Err(JsonLogWithoutBase { reason: text }.into());
        }
        let advice = "copy the server's snapshots folder as well, give a backup with --backup FILE, or start from \
                      nothing with --allow-incomplete";
        return Err(Error::OutOfEvidence(format!("{text}; {advice}")));
    }
    notes.warn(format!("{text}; the replay starts from nothing, so counts and statuses may be wrong"));
    Ok(Base::Nothing(first.prev()))
}

/// Reads the log for its holes, for the signs of its version and for the caller's `preview`, as far as those are needed.
fn first_pass<'p>(
    evidence: &mut Evidence,
    plan: &'p ReplayPlan,
    mut preview: Option<EntryPreview<'_>>,
    notes: impl Notes,
) -> Result<(Holdings, LogSurvey<'p>), EvidenceError> {
    let mut survey = LogSurvey::new(&plan.types);
    // A history includes the counts after every hole, so it must know them all.
    if plan.rules != RulesName::Auto && preview.is_none() && plan.purpose == Purpose::State {
        return Ok((start::holdings(evidence, notes)?, survey));
    }
    let mut noops = Vec::new();
    let mut observe = |scanned: &Scanned<'_>| {
        if plan.rules == RulesName::Auto {
            survey.add(scanned);
        }
        let Scanned::Entry(record) = scanned else { return };
        if record.kind == LogType::Noop {
            noops.push(record.index);
        }
        if let Some(preview) = &mut preview {
            preview(record);
        }
    };
    let holdings = start::holdings_with(evidence, Some(&mut observe), notes)?;
    if !holdings.holes.is_empty() {
        evidence.remember_noops(noops);
    }
    Ok((holdings, survey))
}
