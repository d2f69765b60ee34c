//! Provides what every `--follow` shares: it waits for new entries, handles signals and prints warnings
//! (`docs/recorder.md`).
//!
//! Commands drive a `Following` in a loop, and start a new replay when it has to start over. `follow/metrics.rs`
//! declares the options for Prometheus metrics.

pub mod metrics;

use std::collections::HashSet;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use raftscope::error::Error;
use raftscope::render::Format;
use raftscope::replay::follow::{FollowPlan, FollowStep, FollowedBodies, Follower, NewEntries, StartCause};
use raftscope::replay::range::Range;
use raftscope::replay::{Purpose, Reached, Replay, Subscriber};
use raftscope::run::auditor::continuous::{GrowingLog, Turn};
use raftscope::run::feed::overwritten;
use raftscope::types::Index;
use signal_hook::consts::{SIGINT, SIGTERM};
use signal_hook::flag;

use crate::cli::args::selection::Selection;
use crate::cli::args::source::flags::ReplayFlags;
use crate::cli::args::source::pipe;
use crate::cli::error::CommandError;
use crate::cli::output::exit::Exit;
use crate::cli::output::format::Output;
use crate::cli::output::pager;
use crate::cli::output::terminal::Reporter;

/// The time between two reads of the log.
const INTERVAL: Duration = Duration::from_millis(200);

/// Time alone can change a diagnosis, so a log without new entries is diagnosed again this often.
const QUIET_INTERVAL: Duration = Duration::from_secs(1);

/// Refuses a format that cannot be printed line by line. `rows` is what the command prints, in the plural.
pub fn check_format(output: &Output, rows: &str) -> Result<(), CommandError> {
    match output.style.format {
        Format::Table | Format::Ndjson => Ok(()),
        _ => Err(CommandError::usage(format!("--follow prints {rows} as they come: use --format table or ndjson"))),
    }
}

impl ReplayFlags {
    /// Returns true if one replay can continue as the log grows. It cannot if the log is altered, or if the range
    /// has an end.
    pub fn can_continue(&self, range: Range) -> bool {
        self.skip.is_empty() && self.patch.is_empty() && self.appended.append.is_empty() && range.until.is_none()
    }

    pub fn follow_plan(&self, selection: &Selection) -> Result<FollowPlan, CommandError> {
        if !self.can_continue(selection.range) {
            let text = "--follow reads the log as it grows; leave out --until, --skip, --patch and --append";
            return Err(CommandError::usage(text));
        }
        let replay = self.plan(selection, Purpose::History)?;
        Ok(FollowPlan { replay, whole_log: false, committed_only: self.committed_only })
    }

    /// Begins to follow a log with a replay, which can start from the backups.
    pub fn follow(&self, path: &Path, plan: FollowPlan, reporter: &Reporter) -> Result<Following, CommandError> {
        let mut following = Following::open(path, plan, reporter)?;
        following.follower.use_backups(&self.backups.paths);
        Ok(following)
    }
}

/// Receives Ctrl-C and SIGTERM. A second Ctrl-C ends the program at once.
pub struct StopSignal {
    /// The number of the last signal, or 0 before the first.
    received: Arc<AtomicUsize>,
}

impl StopSignal {
    pub fn listen() -> Result<Self, CommandError> {
        let received = Arc::new(AtomicUsize::new(0));
        let is_interrupted = Arc::new(AtomicBool::new(false));
        flag::register_conditional_shutdown(SIGINT, Exit::Interrupted as i32, is_interrupted.clone())
            .and_then(|_| flag::register(SIGINT, is_interrupted))
            .and_then(|_| flag::register_usize(SIGINT, received.clone(), SIGINT as usize))
            .and_then(|_| flag::register_usize(SIGTERM, received.clone(), SIGTERM as usize))
            .map_err(|error| CommandError::internal(format!("cannot listen for signals: {error}")))?;
        Ok(StopSignal { received })
    }

    /// Sleeps for `duration`, or until a signal comes. Returns true if one has come.
    pub fn wait(&self, duration: Duration) -> bool {
        let began = Instant::now();
        while !self.has_come()
            && let Some(rest) = duration.checked_sub(began.elapsed())
        {
            thread::sleep(rest.min(INTERVAL));
        }
        self.has_come()
    }

    fn has_come(&self) -> bool {
        self.received.load(Ordering::Relaxed) != 0
    }

    /// SIGTERM is a success, because a service manager sends it and takes any code but 0 for a failure.
    pub fn exit(&self) -> Exit {
        if self.received.load(Ordering::Relaxed) == SIGINT as usize { Exit::Interrupted } else { Exit::Success }
    }
}

/// A [`Follower`] whose calls wait for entries, until a signal comes.
pub struct Following {
    pub interval: Duration,
    follower: Follower,
    reporter: Reporter,
    signal: StopSignal,
    /// True if the next read need not wait.
    is_behind: bool,
    /// True once a signal has come. The read that was waiting is then the last one.
    is_stopping: bool,
    has_waited: bool,
    warned: HashSet<String>,
}

impl Following {
    pub fn open(path: &Path, plan: FollowPlan, reporter: &Reporter) -> Result<Self, CommandError> {
        if pipe::is_pipe(path) {
            return Err(CommandError::usage("--follow cannot watch standard input; give the server's directory"));
        }
        pager::never();
        Ok(Following {
            interval: INTERVAL,
            follower: Follower::new(path, plan).reading_ahead(INTERVAL),
            reporter: reporter.immediate(),
            signal: StopSignal::listen()?,
            is_behind: true,
            is_stopping: false,
            has_waited: false,
            warned: HashSet::new(),
        })
    }

    pub fn bodies(&self) -> FollowedBodies {
        self.follower.bodies()
    }

    pub fn cause(&self) -> StartCause {
        self.follower.cause()
    }

    pub fn exit(&self) -> Exit {
        self.signal.exit()
    }

    /// Waits until a replay can start, and returns it at its base, for new subscribers. Returns `None` after a signal.
    pub fn start(&mut self) -> Result<Option<Replay>, Error> {
        // The notes about the evidence are the same each time.
        let reporter = if self.cause() == StartCause::First { self.reporter.clone() } else { self.reporter.quieter() };
        while self.wait_for_next_read() {
            if let Some(replay) = self.follower.start(&reporter)? {
                if let Some(source) = replay.evidence.coverage().map(|coverage| coverage.source) {
                    return Err(Error::Usage(format!("--follow cannot watch a {source}; give the server's directory")));
                }
                let base = replay.base.index();
                let versions = replay.chosen.versions();
                self.reporter.detail(&format!("replaying from index {base} as Nomad {versions}"));
                self.is_behind = true;
                self.is_stopping = false;
                return Ok(Some(replay));
            }
        }
        Ok(None)
    }

    /// Replays the next entries. Returns false when the replay has to start over, and after a signal.
    pub fn advance(
        &mut self,
        replay: &mut Replay,
        subscribers: &mut [&mut dyn Subscriber],
    ) -> Result<bool, CommandError> {
        while let Some(turn) = self.advance_or_wait(replay, subscribers)? {
            if turn == Turn::Grew {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Returns the next entries without replaying them, or `None` after a signal.
    pub fn entries(&mut self) -> Result<Option<NewEntries>, CommandError> {
        while self.wait_for_next_read() {
            if let Some(entries) = self.follower.entries(&self.reporter)? {
                return Ok(Some(entries));
            }
        }
        Ok(None)
    }

    /// Waits until the log is due to be read again. Returns false if the last read is over.
    fn wait_for_next_read(&mut self) -> bool {
        if self.is_stopping {
            return false;
        }
        if self.is_behind {
            self.is_behind = false;
            return true;
        }
        if !self.has_waited {
            self.has_waited = true;
            self.reporter.note("waiting for new entries; Ctrl-C stops");
        }
        self.is_stopping = self.signal.wait(self.interval);
        true
    }

    /// Warns of each gap, and of the first entry of each kind that cannot be replayed.
    fn warn_of_news(&mut self, reached: &Reached) {
        let first = |indexes: &[Index]| indexes.iter().take(1).copied().collect::<Vec<_>>();
        let firsts = Reached {
            undecodable: first(&reached.undecodable),
            unknown_type: first(&reached.unknown_type),
            enterprise: first(&reached.enterprise),
            stopped_by: reached.stopped_by.clone(),
            passed: reached.passed.clone(),
            ..*reached
        };
        let reasons = firsts.reasons();
        for reason in reasons.iter().filter(|reason| !self.warned.contains(*reason)) {
            self.reporter.warn(reason);
        }
        self.warned = reasons.into_iter().collect();
    }
}

impl GrowingLog for Following {
    fn bodies(&self) -> FollowedBodies {
        Following::bodies(self)
    }

    fn start(&mut self) -> Result<Option<Replay>, Error> {
        Following::start(self)
    }

    fn cause(&self) -> StartCause {
        Following::cause(self)
    }

    /// Replays the next entries, or returns after a second without any. Returns `None` when the replay has to start
    /// over, and after a signal.
    fn advance_or_wait(
        &mut self,
        replay: &mut Replay,
        subscribers: &mut [&mut dyn Subscriber],
    ) -> Result<Option<Turn>, Error> {
        let began = Instant::now();
        while self.wait_for_next_read() {
            let step = self.follower.advance(replay, subscribers, &self.reporter)?;
            if step != FollowStep::StartOver {
                replay.warn_of_mismatches(&self.reporter);
            }
            match step {
                FollowStep::Idle if began.elapsed() < QUIET_INTERVAL => {}
                FollowStep::Idle => {
                    return Ok(Some(if self.follower.is_at_end() { Turn::Quiet } else { Turn::Unknown }));
                }
                FollowStep::Grew => {
                    self.warn_of_news(&replay.reached);
                    return Ok(Some(Turn::Grew));
                }
                FollowStep::StartOver => {
                    if let StartCause::Overwritten(first) = self.cause() {
                        self.reporter.warn(overwritten(first));
                    }
                    self.is_behind = true;
                    self.is_stopping = false;
                    break;
                }
            }
        }
        Ok(None)
    }

    fn longest_turn(&self) -> Duration {
        let reads = QUIET_INTERVAL.as_millis().div_ceil(self.interval.as_millis().max(1));
        self.interval.saturating_mul(reads as u32).max(QUIET_INTERVAL)
    }

    fn pause(&mut self) -> bool {
        !self.signal.wait(self.interval)
    }

    fn failed_reads(&self) -> u64 {
        self.follower.failed_reads()
    }
}
