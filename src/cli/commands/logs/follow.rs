//! Implements `logs --follow`, which prints each entry as the server appends it.

use std::path::Path;

use raftscope::evidence::Evidence;
use raftscope::render::Format;
use raftscope::replay::follow::{FollowPlan, NewEntries, StartCause};
use raftscope::run::feed;
use raftscope::types::Index;

use super::replayed::Listing;
use super::{LogsCommand, Pass, columns};
use crate::cli::commands::follow::{self, Following};
use crate::cli::error::CommandError;
use crate::cli::output::exit::Exit;
use crate::cli::output::terminal::Reporter;

pub(super) fn print(mut command: LogsCommand, path: &Path, reporter: &Reporter) -> Result<Exit, CommandError> {
    follow::check_format(&command.output, "entries")?;
    if command.output.style.format == Format::Table {
        // Columns that are fitted to the first few rows would wrap all later ones.
        command.output.style.width = None;
    }
    let plan = command.replay_flags().follow_plan(&command.selection)?;
    let mut following =
        command.replay_flags().follow(path, FollowPlan { whole_log: command.needs_replay(), ..plan }, reporter)?;
    let reporter = &reporter.immediate();
    let mut pass = Pass::new(&command, Index(0), command.output.rows(columns::ENTRIES), reporter);
    if command.needs_replay() {
        follow_replay(&mut following, &mut pass)?;
    } else {
        follow_entries(&mut following, &mut pass)?;
    }
    let is_done = pass.is_done();
    let exit = pass.end()?;
    Ok(if is_done { exit } else { following.exit() })
}

fn follow_entries(following: &mut Following, pass: &mut Pass<'_>) -> Result<(), CommandError> {
    while let Some(NewEntries { evidence, range, overwritten }) = following.entries()? {
        let (from, to) = range.into_inner();
        if pass.last == Index(0) {
            check_start(pass, &evidence, from)?;
            for note in &evidence.window.notes {
                pass.reporter.note(note);
            }
        }
        if let Some(first) = overwritten {
            pass.reporter.warn(feed::overwritten(first));
        }
        pass.last = to;
        pass.scan(&evidence, from, to)?;
        if pass.is_done() {
            break;
        }
        flush(pass)?;
    }
    Ok(())
}

/// Follows the log along a replay. A replay that starts over delivers old entries again, but only those that a new
/// leader has replaced are printed again.
fn follow_replay(following: &mut Following, pass: &mut Pass<'_>) -> Result<(), CommandError> {
    let mut next = Index(0);
    while let Some(mut replay) = following.start()? {
        let since = replay.since().unwrap_or_default();
        match following.cause() {
            StartCause::First => check_start(pass, &replay.evidence, since)?,
            StartCause::Overwritten(first) => next = next.min(first),
            StartCause::Replaced => next = Index(0),
            StartCause::Reinterpreted => {}
        }
        pass.last = replay.last();
        if let Some(counts) = &mut pass.counts {
            counts.forget_from(next);
        }
        let mut listing = Listing::new(pass, &replay, None, next.max(since))?;
        while following.advance(&mut replay, &mut [&mut listing])? {
            listing.finish(&replay, replay.range.1)?;
            if listing.pass.is_done() {
                return Ok(());
            }
            flush(listing.pass)?;
        }
        next = listing.next;
    }
    Ok(())
}

fn check_start(pass: &Pass<'_>, evidence: &Evidence, from: Index) -> Result<(), CommandError> {
    pass.command.selection.filter.check(evidence)?;
    if let Some(first) = evidence.window.first_index
        && Index(0) < from
        && from < first
    {
        pass.reporter.warn(format!("the log begins at entry {first}, after {from}"));
    }
    Ok(())
}

fn flush(pass: &mut Pass<'_>) -> Result<(), CommandError> {
    if pass.first_printed.is_some() {
        pass.out.finish()?;
    }
    pass.report();
    Ok(())
}
