//! Implements `diff PATH PATH`, which compares the last states of two backups or logs.

use std::path::{Path, PathBuf};

use raftscope::cluster::coverage::tables_in_words;
use raftscope::fsm::state::State;
use raftscope::fsm::table::TableName;
use raftscope::query::questions::diff::{self, DiffSide};
use raftscope::render::Format;
use raftscope::render::card::Card;
use raftscope::replay::Replay;
use raftscope::replay::range::{LogMoment, Range};
use raftscope::rows::LogBodies;
use raftscope::run::replaying;

use super::sides::{self, ComparedState};
use super::{DiffCommand, overview};
use crate::cli::args::ask::is_spelled_as_path;
use crate::cli::args::invocation::Invocation;
use crate::cli::args::selection::Selection;
use crate::cli::args::source::verdict::{self, Verdict};
use crate::cli::args::source::{EvidenceSource, ReplayRequest};
use crate::cli::commands::at::entry_words;
use crate::cli::commands::state::tables;
use crate::cli::error::CommandError;
use crate::cli::output::exit::Exit;
use crate::cli::output::terminal::Reporter;

/// Splits the job off `JOB PATH PATH`.
pub fn job_and_rest(operands: &[PathBuf]) -> (Option<&Path>, &[PathBuf]) {
    match operands {
        [job, paths @ ..] if paths.len() == 2 && !is_moment(job) && !is_spelled_as_path(job) => (Some(job), paths),
        _ => (None, operands),
    }
}

/// Turns `JOB A B` into `A B JOB`, because the other commands take the job first.
pub fn put_moments_first(operands: &mut [PathBuf]) {
    if let Some(three) = operands.first_chunk_mut::<3>()
        && three.each_ref().map(|operand| is_moment(operand)) == [false, true, true]
    {
        three.rotate_left(1);
    }
}

fn is_moment(operand: &Path) -> bool {
    operand.to_string_lossy().parse::<LogMoment>().is_ok()
}

/// Returns the operands if they are two paths. Text that is a moment stays one, even if a file has that name.
pub fn two_paths(operands: &[PathBuf]) -> Option<[&Path; 2]> {
    let [a, b] = operands else { return None };
    if is_moment(a) || is_moment(b) {
        return None;
    }
    let is_path = |path: &Path| path.exists() || path.to_string_lossy().contains(['/', '.']);
    if is_path(a) || is_path(b) { Some([a, b]) } else { None }
}

impl DiffCommand {
    pub(super) fn compare_evidence(
        &self,
        [a, b]: [&Path; 2],
        invocation: &Invocation,
        reporter: &Reporter,
    ) -> Result<Exit, CommandError> {
        self.refuse_range()?;
        let old_source = EvidenceSource::at(invocation, &self.replay, a, reporter)?;
        let mut old = self.last_state(&old_source, reporter)?;
        let new_source = EvidenceSource::at(invocation, &self.replay, b, reporter)?;
        let mut new = self.last_state(&new_source, reporter)?;
        let selection = &self.selection;
        // A job that came or went is in only one of them.
        selection.filter.check(&old.evidence).or_else(|_| selection.filter.check(&new.evidence))?;
        selection.look_up_name(&mut new).or_else(|_| selection.look_up_name(&mut old))?;
        if let (Some(old_id), Some(new_id)) = (old.state().cluster_id(), new.state().cluster_id())
            && old_id != new_id
        {
            reporter.note(format!("{} and {} are from different clusters", a.display(), b.display()));
        }
        let mut tables = tables(&self.tables);
        // Snapshots do not hold the autopilot settings, so their absence is no change.
        if [&old, &new].iter().any(|replay| replay.state().rows(TableName::AutopilotConfig).next().is_none()) {
            tables.retain(|table| *table != TableName::AutopilotConfig);
        }
        let has_tables = [&old, &new].map(|replay| self.keep_whole(&mut tables, replay.state(), reporter));
        let mut before = ComparedState::new(&old, &tables, selection, self.output.style.format)?;
        let mut after = ComparedState::new(&new, &tables, selection, self.output.style.format)?;
        let selects_other_rows = sides::align(&mut before, &mut after);
        let changes = diff::between(
            DiffSide { tables: &before.selected, bodies: &LogBodies::of(&old.evidence) },
            DiffSide { tables: &after.selected, bodies: &LogBodies::of(&new.evidence) },
            &mut self.output.redactor_for(&[&old, &new]),
        )?;
        let are_equal = sides::are_equal(&changes, selects_other_rows, reporter);
        let mut lists_changes = true;
        if self.output.style.format == Format::Table {
            let [from, to] = [&old, &new].map(|replay| entry_words(replay, replay.reached.index));
            let mut card =
                Card::new(format!("from {}, {}, to {}, {}", a.display(), from?, b.display(), to?)).abbreviated();
            for sentence in overview::sentences(&changes, &new)?.into_iter().take(selection.max_rows()) {
                card.sentences(sentence);
            }
            let is_narrowed = !self.tables.is_empty() || !selection.filter.is_empty() || selection.limit.is_some();
            lists_changes = is_narrowed || !overview::add_counts(&mut card, &changes);
            if lists_changes {
                self.output.caption(card)?;
            } else {
                self.output.cards(&[card])?;
            }
        }
        if lists_changes {
            self.print_changes(changes, reporter)?;
        }
        let has_tables = has_tables == [true; 2];
        let old_verdict = verdict::with_checked_tables(old, has_tables, reporter);
        let new_verdict = verdict::with_checked_tables(new, has_tables, reporter);
        // Rows that are missing from damaged evidence look like changes.
        let verdict = if !old_source.passes(old_verdict) || !new_source.passes(new_verdict) {
            Verdict::Inconclusive
        } else if are_equal {
            Verdict::Clean
        } else {
            Verdict::Findings
        };
        Ok(new_source.exit(verdict))
    }

    /// Removes the tables that a printed state does not have whole, because missing rows would look like changes. It
    /// returns false if that removes the jobs, or a table that the user has named.
    fn keep_whole(&self, tables: &mut Vec<TableName>, state: &State, reporter: &Reporter) -> bool {
        let Some(coverage) = state.coverage() else { return true };
        if let Some(lack) = tables_in_words(coverage, tables) {
            reporter.warn(format!("{lack}, so they are not compared"));
        }
        let is_whole = |table: &TableName| coverage.of(*table).is_whole();
        tables.retain(is_whole);
        if self.tables.is_empty() { is_whole(&TableName::Jobs) } else { self.tables.iter().all(is_whole) }
    }

    fn last_state(&self, source: &EvidenceSource, reporter: &Reporter) -> Result<Replay, CommandError> {
        let everything = Selection::within(Range::default(), &self.selection.types);
        let replay = source.start_replay(&everything, ReplayRequest::STATE, reporter)?;
        let mut replay = replay
            .ok_or_else(|| CommandError::out_of_evidence(format!("{}: the log is empty", source.path().display())))?;
        replaying::run(&mut replay, &mut [], reporter)?;
        Ok(replay)
    }
}
