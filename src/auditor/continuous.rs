//! The recorder's loop audits a log while it grows, and commits to the ledger after each read.
//!
//! One replay continues for as long as it can, and a new one takes over the ledger when the log starts over. Each turn
//! replays the new entries, commits them, publishes the metrics, flushes the ledger if that is due, and then reports the
//! new findings. The caller decides how to wait and when to stop, and prints the findings.

use std::collections::HashSet;
use std::path::Path;
use std::time::Duration;

use super::running::answer;
use super::{AuditAnswer, AuditRequest, Auditor, select};
use crate::audit::AuditResults;
use crate::audit::report::FailOn;
use crate::doctor::IncidentWatch;
use crate::error::Error;
use crate::filter::Filter;
use crate::follow::{FollowedBodies, StartCause};
use crate::ledger::{self, Ledger, LedgerError, LedgerProblem, ReportedFindings};
use crate::metrics::{MetricsServer, Observation};
use crate::record::Recorder;
use crate::replay::notes::Notes;
use crate::replay::{Replay, Subscriber};

/// The result of [`GrowingLog::advance_or_wait`].
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Turn {
    Grew,
    /// The server has written nothing.
    Quiet,
    /// The server may have written entries that cannot be read, or that are held back.
    Unknown,
}

/// A running server's log, whose calls wait for entries until the caller wants to stop.
pub trait GrowingLog {
    fn bodies(&self) -> FollowedBodies;

    /// Returns a replay at its base, or `None` if it is time to stop.
    fn start(&mut self) -> Result<Option<Replay>, Error>;

    /// Says why the latest replay began.
    fn cause(&self) -> StartCause;

    /// Replays the next entries, or returns after a while without any. Returns `None` if the replay cannot continue.
    fn advance_or_wait(
        &mut self,
        replay: &mut Replay,
        subscribers: &mut [&mut dyn Subscriber],
    ) -> Result<Option<Turn>, Error>;

    /// Returns how long [`GrowingLog::advance_or_wait`] waits at most.
    fn longest_turn(&self) -> Duration;

    /// Waits for a moment, and returns false if it is time to stop. New entries are kept for the next read.
    fn pause(&mut self) -> bool;

    fn failed_reads(&self) -> u64;
}

pub trait FindingListener {
    /// A new replay begins, and can repeat the findings of the previous one.
    fn start_over(&mut self, cause: StartCause);

    /// Marks the findings that the reader already knows, such as those of a baseline.
    fn mark_known(&self, answer: &mut AuditAnswer);

    /// Receives a report that has a new finding among the earlier ones.
    fn found(&mut self, answer: &AuditAnswer) -> Result<(), Error>;
}

pub struct ContinuousAudit<'a> {
    /// The path of the log, for the commands that the metrics suggest.
    pub path: &'a Path,
    pub request: AuditRequest<'a>,
    /// The server gets metrics only if the options name a ledger.
    pub metrics: Option<&'a MetricsServer>,
}

impl ContinuousAudit<'_> {
    /// Runs until the log says to stop. Returns the last answer, or `None` if no replay ever began.
    pub fn run(
        &self,
        log: &mut impl GrowingLog,
        listener: &mut impl FindingListener,
        mut notes: impl Notes,
    ) -> Result<Option<AuditAnswer>, Error> {
        let bodies = log.bodies();
        let mut watch = IncidentWatch::new(self.path.to_owned());
        let mut ledger = None;
        let mut summary = None;
        'replays: while let Some(mut replay) = log.start()? {
            if let (Some(path), None) = (self.request.options.db, &ledger) {
                if !wait_for_readers(path, log, &mut notes) {
                    break;
                }
                ledger = Some(Ledger::open_to_record(path)?);
            }
            if summary.is_none() {
                self.request.plan.filter.check(&replay.evidence)?;
            }
            listener.start_over(log.cause());
            watch.start_over(log.cause(), &replay);
            let mut auditor = Auditor::start(self.request, &replay, &bodies, ledger.take())?;
            auditor.recorder = auditor.recorder.map(|recorder| recorder.deferring_flushes(log.longest_turn()));
            let mut revision = None;
            let mut reported = HashSet::new();
            while let Some(turn) = log.advance_or_wait(&mut replay, &mut auditor.subscribers(&mut []))? {
                let audit = &mut auditor.audit;
                audit.proven = audit.proven.max(replay.proven);
                let has_changed = turn == Turn::Grew && revision.replace(audit.revision()) != Some(audit.revision());
                let mut results = has_changed.then(|| audit.results_so_far(replay.state()));
                let mut audited = results.as_mut().map(|results| &mut results.audited);
                if let Some(recorder) = &mut auditor.recorder {
                    if turn == Turn::Grew {
                        if self.request.plan.fail_on == FailOn::New
                            && let Some(audited) = &mut audited
                        {
                            recorder.mark_known(audited);
                        }
                        match recorder.commit(replay.state(), audited, audit.forgotten().before, &mut notes) {
                            // A reader has begun a transaction during the first replay.
                            Err(error) if is_busy(&error) => continue 'replays,
                            committed => committed?,
                        }
                    }
                    if let Some(server) = self.metrics {
                        let is_due = turn != Turn::Unknown && server.wants_observation();
                        let observation = is_due.then(|| observe(recorder, &mut watch, &replay));
                        server.publish(observation.transpose()?, log.failed_reads());
                    }
                    recorder.flush_if_due(&replay)?;
                }
                let Some(results) = results else { continue };
                // A report tries the remedy on a copy of the state, so only a new finding is worth one.
                let found: HashSet<_> = results.audited.all_findings().iter().map(|f| (f.kind, f.at.index)).collect();
                if !found.is_subset(&reported) {
                    let answer = answer_so_far(&auditor, results, &mut replay, listener)?;
                    listener.found(&answer)?;
                    if let Some(recorder) = &mut auditor.recorder {
                        recorder.mark_reported(&ReportedFindings {
                            findings: answer.report.all_findings(),
                            last: replay.reached.index,
                        })?;
                    }
                }
                reported = found;
                auditor.audit.forget_settled(replay.state());
            }
            ledger = auditor.recorder.take().map(|recorder| recorder.stop(replay.state())).transpose()?;
            // The files can be gone if the replay starts over; the next one then brings the summary.
            let results = auditor.audit.results_so_far(replay.state());
            summary = Some(answer_so_far(&auditor, results, &mut replay, listener));
        }
        summary.transpose()
    }
}

fn answer_so_far(
    auditor: &Auditor<'_>,
    mut results: AuditResults,
    replay: &mut Replay,
    listener: &impl FindingListener,
) -> Result<AuditAnswer, Error> {
    let Auditor { request, audit, .. } = auditor;
    // The check finds new tokens. Its error is ignored, because compaction can remove a name that was valid.
    let _ = request.plan.filter.check(&replay.evidence);
    crate::audit::remedy::find(&mut results.audited.faults, replay);
    let mut answer = select(answer(results, request, replay, ()), request, replay)?;
    listener.mark_known(&mut answer);
    answer.report.complete &= !audit.forgotten().has_damage;
    if request.plan.filter.is_empty() && replay.since().is_none() {
        answer.report.healed += audit.forgotten().healed;
    }
    Ok(answer)
}

/// A recorder needs the file to itself once, to give it a write-ahead log. Returns false if it is time to stop.
fn wait_for_readers(path: &Path, log: &mut impl GrowingLog, mut notes: impl Notes) -> bool {
    let mut attempts = 0;
    while ledger::has_blocking_reader(path, attempts) {
        attempts += 1;
        if attempts == 1 {
            notes.warn(format!(
                "{}: a reader has a transaction open; the recorder is waiting until it ends",
                path.display()
            ));
        }
        if !log.pause() {
            return false;
        }
    }
    true
}

fn is_busy(error: &Error) -> bool {
    let Error::Room(cause) = error else { return false };
    matches!(cause.downcast_ref(), Some(LedgerError { problem: LedgerProblem::Busy, .. }))
}

/// Like the ledger, the metrics cover the whole cluster.
fn observe(recorder: &mut Recorder<'_>, watch: &mut IncidentWatch, replay: &Replay) -> Result<Observation, Error> {
    let report = recorder.diagnose(watch, replay)?;
    let observation = Observation::of_replay(report, recorder.doctor(), replay, &Filter::default());
    Ok(observation.with_ledger(&recorder.ledger_summary()?))
}
