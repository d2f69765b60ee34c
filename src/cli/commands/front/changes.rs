//! Prints the "Last changes" of the front page: the last acts that the filter and the range select.

use std::collections::VecDeque;

use raftscope::error::Error;
use raftscope::ledger::{LedgerFile, LedgerSpan};
use raftscope::query::filter::{EntryType, carried};
use raftscope::query::history::{Act, ActHistory, Wanted};
use raftscope::render::card::Card;
use raftscope::replay::Replay;
use raftscope::replay::range::{LogMoment, Range};
use raftscope::types::Index;

use super::FrontPage;
use crate::cli::commands::history::EventLines;

const MAX_ACTS: usize = 5;
/// The page looks for the acts of a ledger in this many entries before the end of the range.
const LAST_ENTRIES: u64 = 100_000;

impl FrontPage {
    fn print_heading(&self) -> Result<(), Error> {
        self.output.cards(&[Card::blank_line(), Card::new("Last changes:")])
    }

    /// The replay of the history must have finished.
    pub(super) fn print_changes_of_log(&self, mut history: ActHistory<'_>, replay: &Replay) -> Result<(), Error> {
        let filter = &self.selection.filter;
        let first = replay.since().unwrap_or_default();
        let mut acts = VecDeque::new();
        for act in history.finish().into_iter().rev() {
            if acts.len() == MAX_ACTS || act.index() < first {
                break;
            }
            let kind = if filter.needs_type() { entry_type(act.index(), replay)? } else { EntryType::Snapshot };
            if filter.matches_act(&act, kind, replay.last()) {
                acts.push_front(act);
            }
        }
        if acts.is_empty() {
            return Ok(());
        }
        self.print_heading()?;
        let mut lines = EventLines::new(Wanted::default(), &self.output);
        // The first line of the page has the date and zone of the last entry.
        lines.shown_time = history.time().map(|at| at.time);
        lines.print(acts.into(), history.namesakes())?;
        lines.finish()?;
        Ok(())
    }

    pub(super) fn print_changes_of_ledger(&self, ledger: &LedgerFile, asked: &LedgerSpan) -> Result<(), Error> {
        let Some((first, last)) = asked.entries else { return Ok(()) };
        // The acts of a ledger lack the types of their entries.
        if self.selection.filter.needs_type() {
            return Ok(());
        }
        let since = match last.0.checked_sub(LAST_ENTRIES) {
            Some(recent) if recent > first.0 => Some(LogMoment::At(recent)),
            _ => self.selection.range.since,
        };
        let span = ledger.event_span(&Range { since, ..self.selection.range }, ())?;
        let wanted = Wanted::default();
        let filter = &self.selection.filter;
        // With --committed-only, `last` can be before the end of the range.
        let is_selected = |act: &Act| act.index() <= last && filter.matches_act(act, EntryType::Snapshot, last);
        let mut acts = VecDeque::new();
        ledger.acts(&wanted, &span, &mut |page| {
            acts.extend(page.into_iter().filter(|act| wanted.takes_act(act) && is_selected(act)));
            acts.drain(..acts.len().saturating_sub(MAX_ACTS));
            Ok(())
        })?;
        if acts.is_empty() {
            return Ok(());
        }
        self.print_heading()?;
        let mut lines = EventLines::new(wanted, &self.output);
        lines.print(acts.into(), &ledger.namesakes(&span)?)?;
        lines.finish()?;
        Ok(())
    }
}

/// Returns the type of an entry, or `Snapshot` if it is older than the log.
fn entry_type(index: Index, replay: &Replay) -> Result<EntryType, Error> {
    let log = &replay.evidence.log;
    let mut kind = EntryType::Snapshot;
    if log.bounds().is_some_and(|(first, _)| first <= index) {
        log.entries(index..=index, &mut |record| kind = carried::entry_type(&record))?;
    }
    Ok(kind)
}
