//! The recorder's loop audits a log while it grows, and commits to the ledger after each read.
//!
//! One replay continues for as long as it can, and a new one takes over the ledger when the log starts over. Each turn
//! replays the new entries, commits them, publishes the metrics, flushes the ledger if that is due, and then reports the
//! new findings. The caller decides how to wait and when to stop, and prints the findings.

use std::path::Path;
use std::time::Duration;

use super::{AuditAnswer, AuditRequest, Auditor};
use crate::audit::finding::Finding;
use crate::doctor::IncidentWatch;
use crate::error::Error;
use crate::ledger::record::Recorder;
use crate::ledger::{self, Ledger, LedgerError, LedgerProblem, ReportedFindings};
use crate::query::filter::Filter;
use crate::render::metrics::{MetricsServer, Observation};
use crate::replay::follow::{FollowedBodies, StartCause};
use crate::replay::notes::Notes;
use crate::replay::{Replay, Subscriber};
use crate::types::Index;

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

    /// Receives an answer with the faults that have changed. It has a new finding, and can also have earlier ones.
    fn found(&mut self, answer: &AuditAnswer) -> Result<(), Error>;

    /// The log now begins with the entry `first`. Of the findings before it, only the `remembered` ones can come again.
    fn compacted(&mut self, first: Index, remembered: &[&Finding]);
}

pub struct ContinuousAudit<'a> {
    /// The path of the log, for the commands that the metrics suggest.
    pub path: &'a Path,
    pub request: AuditRequest<'a>,
    /// The server gets metrics only if the options name a ledger.
    pub metrics: Option<&'a MetricsServer>,
}

#[derive(PartialEq, Eq)]
enum ReplayEnd {
    /// The log has started over, or it is time to stop.
    LogEnded,
    /// A reader has begun a transaction during the first replay. The ledger has to be opened again.
    CommitBlocked,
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
        while let Some(mut replay) = log.start()? {
            if ledger.is_none()
                && let Some(path) = self.request.options.db
            {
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
            let end = self.follow(&mut auditor, &mut replay, &mut watch, log, listener, &mut notes)?;
            if end == ReplayEnd::CommitBlocked {
                continue;
            }
            ledger = auditor.recorder.take().map(|recorder| recorder.stop(replay.state())).transpose()?;
            // The files can be gone if the replay starts over. The next replay then replaces this error with a summary.
            summary = Some(auditor.so_far(&replay));
        }
        summary.transpose()
    }

    /// Takes turns for as long as this replay can continue.
    fn follow(
        &self,
        auditor: &mut Auditor<'_>,
        replay: &mut Replay,
        watch: &mut IncidentWatch,
        log: &mut impl GrowingLog,
        listener: &mut impl FindingListener,
        mut notes: impl Notes,
    ) -> Result<ReplayEnd, Error> {
        let mut reported = Index(0);
        let mut first_entry = replay.evidence.window.first_index;
        while let Some(turn) = log.advance_or_wait(replay, &mut auditor.subscribers(&mut []))? {
            let committed = if turn == Turn::Grew { auditor.commit(replay, &mut notes) } else { Ok(None) };
            if committed.as_ref().is_err_and(is_busy) {
                return Ok(ReplayEnd::CommitBlocked);
            }
            let news = committed?;
            if let Some(recorder) = &mut auditor.recorder {
                if let Some(server) = self.metrics {
                    let is_due = turn != Turn::Unknown && server.wants_observation();
                    let observation = if is_due { Some(observe(recorder, watch, replay)?) } else { None };
                    server.publish(observation, log.failed_reads());
                }
                recorder.flush_if_due(replay)?;
            }
            if let Some(news) = news {
                let answer = auditor.news(news, reported, replay)?;
                listener.found(&answer)?;
                reported = answer.reached;
                if let Some(recorder) = &mut auditor.recorder {
                    recorder
                        .mark_reported(&ReportedFindings { findings: answer.report.all_findings(), last: reported })?;
                }
            }
            if let Some(first) = replay.evidence.window.first_index
                && first_entry != Some(first)
            {
                first_entry = Some(first);
                listener.compacted(first, &auditor.audit.remembered_findings());
            }
        }
        Ok(ReplayEnd::LogEnded)
    }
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
