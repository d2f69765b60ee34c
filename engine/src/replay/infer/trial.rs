//! Lets one pass over the log serve both the inference and the answer.
//!
//! The lead branch of a probe applies the likeliest rules, just as a replay would. A *trial* passes its entries to the
//! replay's subscribers. It ends before the next snapshot, because a probe and a replay continue differently from one
//! that disagrees. The probe then finishes alone. If it confirms the rules, the replay continues from the state that the
//! lead branch had. Otherwise it starts again.

use std::ops::ControlFlow;
use std::sync::OnceLock;

use super::Inference;
use super::early::WantedState;
use super::run::{ProbeRun, ProbedEntry};
use super::survey::{LogSurvey, Survey};
use crate::evidence::{Evidence, EvidenceError};
use crate::fsm::Fsm;
use crate::fsm::rules::Rules;
use crate::fsm::state::State;
use crate::replay::backups::backup_at;
use crate::replay::base::{Base, Holdings};
use crate::replay::notes::Notes;
use crate::replay::rules::{Chosen, RulesFrom};
use crate::replay::snapshots::SnapshotCache;
use crate::replay::{Purpose, Replay, Subscriber, start, steps};
use crate::types::Index;

/// An inference whose probe waits at the base of a replay.
pub(in crate::replay) struct Trial {
    survey: Survey,
    run: ProbeRun,
}

/// Receives the entries of a trial, and can forget them. It must not print or store anything until the rules are
/// confirmed.
pub trait TrialReader {
    type Error: From<EvidenceError>;

    /// Returns the subscribers of the trial. The run after the trial needs the same ones, because it continues where
    /// the trial has ended.
    fn trial_subscribers(&mut self) -> Vec<&mut dyn Subscriber>;

    /// Learns that the entries so far were applied with the right rules.
    fn confirm(&mut self) -> Result<(), Self::Error> {
        Ok(())
    }

    /// Forgets the entries so far, because their rules were wrong. The replay is at its base again, with the right
    /// rules.
    fn start_over(&mut self, replay: &Replay) -> Result<(), Self::Error>;
}

/// A caller that wants only the state has nothing to forget.
impl TrialReader for () {
    type Error = EvidenceError;

    fn trial_subscribers(&mut self) -> Vec<&mut dyn Subscriber> {
        Vec::new()
    }

    fn start_over(&mut self, _: &Replay) -> Result<(), EvidenceError> {
        Ok(())
    }
}

/// Says whether the entries that subscribers received in a trial were applied with the right rules.
enum TrialOutcome {
    Confirmed,
    Refuted,
}

/// The part of the log that a replay is going to apply.
#[derive(Clone, Copy)]
pub(in crate::replay) struct PlannedReplay {
    pub purpose: Purpose,
    pub base: Base,
    pub last: Index,
}

/// Infers no more than a replay needs in order to start. If this returns a trial, the rules are only the likeliest.
pub(in crate::replay) fn infer_lazily(
    evidence: &Evidence,
    holdings: &Holdings,
    log: LogSurvey<'_>,
    snapshots: &mut SnapshotCache,
    planned: PlannedReplay,
) -> Result<(Chosen, Option<Trial>), EvidenceError> {
    let survey = Survey::of(evidence, log)?;
    let mut inference = Inference { evidence, holdings, survey: &survey, snapshots };
    // A trial needs entries with consecutive indexes.
    let era = if evidence.log.facts().excerpt.is_some() { None } else { survey.only_intact_era() };
    let Some(era) = era else { return Ok((inference.finish(None)?, None)) };
    let mut run = inference.begin(era, era.first..=holdings.last().unwrap_or_default())?;
    // A backup is checked against later entries before the replay starts, and that needs the final rules.
    if backup_at(evidence, planned.base.index()).is_none() {
        let wanted = WantedState { base: planned.base, index: planned.last };
        if planned.purpose == Purpose::State && wanted.is_early_in(&run) {
            inference.probe_for(era, &mut run, wanted)?;
        } else if can_lead_replay(&run, planned.base) {
            return Ok((Chosen::new(run.rules.clone(), RulesFrom::Writer), Some(Trial { survey, run })));
        }
    }
    Ok((inference.finish(Some(run))?, None))
}

fn can_lead_replay(run: &ProbeRun, base: Base) -> bool {
    // The counts before a snapshot are reconstructed first. They depend on whether the fitting versions agree on
    // `new_job_status_kept`.
    let counts_alike = |version| Rules::for_version(version).new_job_status_kept == run.rules.new_job_status_kept;
    let can_reconstruct = base == Base::Empty || run.probe.fitting().into_iter().all(counts_alike);
    run.base == Some(base) && !run.is_finished() && can_reconstruct
}

impl Replay {
    /// Returns true while the rules are only the likeliest ones.
    #[doc(hidden)]
    pub fn is_on_trial(&self) -> bool {
        self.trial.is_some()
    }

    /// Finishes the inference, and passes the reader some of the entries up to `to` on the way. If their rules turn out
    /// to be wrong, both the replay and the reader start over. If the rules are final already, this does nothing.
    #[doc(hidden)]
    pub fn settle_rules<R: TrialReader>(
        &mut self,
        to: Index,
        reader: &mut R,
        notes: impl Notes,
    ) -> Result<(), R::Error> {
        let Some(trial) = self.trial.take() else { return Ok(()) };
        let mut progress = notes.replay_progress(self.reached.index.next(), to);
        let outcome =
            self.run_trial(trial, to, &mut steps::preceded_by(&mut *progress, &mut reader.trial_subscribers()))?;
        drop(progress);
        // A replay on trial has left out the notes about the version at its start.
        match outcome {
            TrialOutcome::Confirmed => {
                reader.confirm()?;
                self.chosen.explain(notes);
            }
            TrialOutcome::Refuted => {
                self.chosen.explain(notes);
                reader.start_over(self)?;
            }
        }
        Ok(())
    }

    /// Leaves the replay after the entries of a confirmed trial, and at its base after a refuted one.
    fn run_trial(
        &mut self,
        mut trial: Box<Trial>,
        to: Index,
        subscribers: &mut [&mut dyn Subscriber],
    ) -> Result<TrialOutcome, EvidenceError> {
        self.begin_run(to, subscribers)?;
        let state = self.follow_probe(&mut trial, to, subscribers)?;

        let Trial { survey, run } = *trial;
        let tried = run.rules.version;
        let mut inference = Inference {
            evidence: &self.evidence,
            holdings: &self.holdings,
            survey: &survey,
            snapshots: &mut self.snapshots,
        };
        self.chosen = inference.finish(Some(run))?;
        self.chosen.rules.restart_type = survey.restart_type;
        self.chosen.keep_dissents_in(self.base.index().next()..=self.range.1);

        if let (Some(state), [only]) = (state, self.chosen.stretches.as_slice())
            && only.version == tried
        {
            self.fsm = start::with_state(&self.chosen, self.base, state, self.reached.index);
            self.continues_trial = true;
            return Ok(TrialOutcome::Confirmed);
        }
        self.reconstruction = OnceLock::new();
        self.unused.clear();
        self.rewind()?;
        self.note_damaged_snapshots();
        Ok(TrialOutcome::Refuted)
    }

    /// Passes the entries of the probe's lead branch to the subscribers, and returns the state after the last of them.
    /// Returns `None` if that branch was ruled out, or has skipped an entry.
    fn follow_probe(
        &mut self,
        Trial { survey, run }: &mut Trial,
        to: Index,
        subscribers: &mut [&mut dyn Subscriber],
    ) -> Result<Option<State>, EvidenceError> {
        // The probe has its own copy of the state, and this one would keep all replaced rows in memory.
        self.fsm = Fsm::new(run.rules.clone());
        let inference =
            Inference { evidence: &self.evidence, holdings: &self.holdings, survey, snapshots: &mut self.snapshots };
        let before_snapshot = inference.snapshot_after(run.position).map_or(to, Index::prev);
        let tried = run.rules.version;
        let mut subscribers = steps::preceded_by(&mut self.submissions, subscribers);
        subscribers.push(&mut self.unused);
        inference.feed(
            run,
            to.min(run.end).min(before_snapshot),
            &mut |ProbedEntry { record, message, step, fsm }| {
                if fsm.rules().version != tried || record.index != self.reached.index.next() {
                    return ControlFlow::Break(());
                }
                steps::publish(fsm, record, message, step, &mut subscribers);
                self.reached.add_entry(record, &step.outcome);
                steps::stop_if_done(&subscribers)
            },
        )?;
        if run.position != self.reached.index {
            return Ok(None);
        }
        let is_finished = run.is_finished();
        Ok(run.probe.lead().map(|fsm| if is_finished { fsm.take_state() } else { fsm.state().clone() }))
    }
}
