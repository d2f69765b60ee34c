//! This part of the driver ends a restart. It reports the result and repeats the warnings. It writes the record last,
//! so that the record has all of those events.

use std::time::{Duration, Instant};

use super::{Driver, End, Halt};
use crate::event::EventKind;
use crate::http::Error;
use crate::reading::Reading;
use crate::record::{Record, Status};

/// A driver that has ended waits this long for the answers to its open requests.
const LAST_ANSWERS_TIMEOUT: Duration = Duration::from_secs(3);
const PURGED: &str = "somebody purged the job";

impl Driver<'_> {
    pub(super) fn end(mut self, halt: Halt) -> Result<End, Error> {
        self.repeat_warnings();
        let end = match halt {
            Halt::Closed => Ok(self.release()),
            Halt::Ended(end) => Ok(end),
            Halt::Error(error) => {
                self.record_error(&error);
                Err(error)
            }
        };
        if !self.lease.was_held() {
            return end;
        }
        self.requests.wait_for_answers(Instant::now() + LAST_ANSWERS_TIMEOUT);
        if matches!(end, Ok(End::Paused | End::Failed) | Err(_)) && !self.decider.record.is_over() {
            self.reporter.how_to_go_on();
        }
        self.reporter.how_to_look_back();
        end
    }

    fn record_error(&mut self, error: &Error) {
        if !self.lease.was_held() {
            return;
        }
        if self.decider.record.status == Status::Running {
            // Unlike a paused record, a failed one does not block the next start.
            self.close(if error.is_transient() { Status::Paused } else { Status::Failed }, &error.to_string());
        }
        self.reporter.note_for_followers(&format!("error: {error}"));
        self.release();
    }

    /// Writes the record for the last time, without a driver.
    fn release(&mut self) -> End {
        self.decider.record.events.append(self.reporter.take_unrecorded());
        if let Err(e) = self.lease.release(&mut self.decider.record) {
            self.reporter.report_locally(
                EventKind::Trouble,
                &[],
                &format!("could not write the record, so it will look abandoned after 45 s: {e}"),
            );
        }
        self.decider.record.status.into()
    }

    pub(super) fn end_with_purge(&mut self) -> Halt {
        for slot in std::mem::take(&mut self.decider.record.restarting) {
            self.report_gone(&slot.alloc, PURGED);
        }
        self.close(Status::Cancelled, PURGED);
        Error::Other(format!("{PURGED}; the restart has ended")).into()
    }

    pub(super) fn complete(&mut self, reading: &Reading, warnings: Vec<String>) -> Halt {
        self.warn_of_unreplaced(reading);
        self.warnings.extend(warnings);
        let others = match self.decider.record.total.saturating_sub(self.decider.record.restarted.len()) {
            0 => String::new(),
            others => format!("; {others} ended or replaced by others in between"),
        };
        self.repeat_warnings();
        self.reporter.report(EventKind::Complete, &[], &format!("done: {}{others}", self.decider.record.progress()));
        self.close(Status::Complete, "")
    }

    pub(super) fn fail(&mut self, reading: &Reading, why: &str) -> Halt {
        self.reporter.report(EventKind::Failed, &[], why);
        self.stop(reading, why)
    }

    /// Closes the record as failed, and says what the user can do.
    pub(super) fn stop(&mut self, reading: &Reading, note: &str) -> Halt {
        self.warn_of_unreplaced(reading);
        self.repeat_warnings();
        let Record { total, restarted, restarting, skipped, .. } = &self.decider.record;
        let untouched = total.saturating_sub(restarted.len() + restarting.len() + skipped.len() + self.gone);
        self.reporter.report(
            EventKind::Stopped,
            &[],
            &format!("stopped: {}, {untouched} untouched", self.decider.record.progress()),
        );
        self.reporter.how_to_keep_versions(reading);
        self.reporter.how_to_settle(&self.decider.record, reading);
        self.close(Status::Failed, note)
    }

    /// Gives the record its last status. The note also gets the warnings, for `--resume` and for earlier releases.
    pub(super) fn close(&mut self, status: Status, note: &str) -> Halt {
        self.decider.withdraw_unsent();
        let notes = [note].into_iter().chain(self.warnings.iter().map(String::as_str));
        self.decider.record.note = notes.filter(|note| !note.is_empty()).collect::<Vec<_>>().join("; ");
        self.decider.record.status = status;
        Halt::Closed
    }

    /// Adds a warning for each group with failed allocations that Nomad will not replace. These warnings come first,
    /// because the note of the record is cut if it is too long.
    fn warn_of_unreplaced(&mut self, reading: &Reading) {
        self.warnings
            .splice(..0, reading.unreplaced.iter().map(|failed| failed.text(&reading.state.job, self.reporter)));
    }

    fn repeat_warnings(&mut self) {
        if self.has_repeated_warnings {
            return;
        }
        self.has_repeated_warnings = true;
        for text in &self.warnings {
            self.reporter.report(EventKind::Warning, &[], &format!("warning: {text}"));
        }
    }
}
