//! Turns the verdict of a command into its exit code.
//!
//! A command decides only what it has found, and whether the evidence was enough for that. [`EvidenceSource::exit`]
//! then applies `--allow-incomplete` and the doubts that hold for any answer from that source.

pub use raftscope::audit::report::AuditVerdict as Verdict;
use raftscope::cluster::coverage::{self, QuestionScope};
use raftscope::fsm::table::TableName;
use raftscope::ledger::LedgerFile;
use raftscope::replay::Replay;
use raftscope::run::replaying;

use super::{EvidenceSource, partial};
use crate::cli::output::exit::Exit;
use crate::cli::output::terminal::Reporter;

impl EvidenceSource {
    /// Returns the exit code for a verdict on this evidence.
    pub fn exit(&self, verdict: Verdict) -> Exit {
        if self.is_doubtful && !self.flags.allow_incomplete {
            Exit::Incomplete
        } else if self.passes(verdict) {
            Exit::Success
        } else if verdict == Verdict::Findings {
            Exit::Findings
        } else {
            Exit::Incomplete
        }
    }

    /// Returns true if the verdict itself is no reason to fail. `--allow-incomplete` accepts that a part of the
    /// evidence is missing, but not that all of it is.
    pub fn passes(&self, verdict: Verdict) -> bool {
        match verdict {
            Verdict::Clean => true,
            Verdict::Findings => false,
            Verdict::Inconclusive => self.flags.allow_incomplete && !self.is_empty(),
        }
    }

    /// Returns the verdict of a listing that had no entry to read. It is `of_empty_range` unless the evidence is empty.
    pub fn verdict_without_entries(&self, of_empty_range: Verdict, reporter: &Reporter) -> Verdict {
        if !self.is_empty() {
            return of_empty_range;
        }
        reporter.warn("the answer is empty, because the evidence has neither an entry nor a state");
        Verdict::Inconclusive
    }

    fn is_empty(&self) -> bool {
        self.are_files_empty.get() || self.ledger().is_some_and(LedgerFile::is_empty)
    }
}

/// Returns the verdict of an answer without findings.
pub fn clean_if(is_sure: bool) -> Verdict {
    if is_sure { Verdict::Clean } else { Verdict::Inconclusive }
}

/// Warns of what makes the answer from a replay unsure, and returns the verdict of an answer without findings. It needs
/// the tables of jobs and allocations.
pub fn of_replay(replay: Replay, reporter: &Reporter) -> Verdict {
    needing_tables(replay, &[TableName::Jobs, TableName::Allocs], reporter)
}

/// Does what [`of_replay`] does, for a command that has an answer if the evidence has the `needed` tables.
pub fn needing_tables(replay: Replay, needed: &[TableName], reporter: &Reporter) -> Verdict {
    partial::note_missing_tables(replay.state(), reporter);
    let has_tables = coverage::has_rows(replay.state(), needed, QuestionScope::Cluster);
    with_checked_tables(replay, has_tables, reporter)
}

/// Does what [`of_replay`] does, for a command that has itself said which tables the evidence lacks.
pub fn with_checked_tables(replay: Replay, has_needed_tables: bool, reporter: &Reporter) -> Verdict {
    replaying::note_unused_entries(&replay, reporter);
    let reasons = replay.reached.reasons();
    // To free a large state takes longer than most answers, and the program ends now.
    std::mem::forget(replay);
    for reason in &reasons {
        reporter.warn(reason.as_str());
    }
    clean_if(reasons.is_empty() && has_needed_tables)
}
