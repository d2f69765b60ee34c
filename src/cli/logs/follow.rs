//! `logs --follow`: each entry as the server appends it.

use std::path::Path;

use raftscope::error::Error;
use raftscope::feed;
use raftscope::follow::NewEntries;
use raftscope::render::Format;
use raftscope::types::Index;

use super::{LogsCommand, Pass, row};
use crate::cli::exit::Exit;
use crate::cli::follow::{self, Following};
use crate::cli::terminal::Reporter;

pub(super) fn print(mut command: LogsCommand, path: &Path, reporter: &Reporter) -> Result<Exit, Error> {
    follow::check_format(&command.output, "entries")?;
    if command.output.style.format == Format::Table {
        // Columns that are fitted to the first few rows would wrap all later ones.
        command.output.style.width = None;
    }
    let plan = command.replay_flags().follow_plan(command.range.get(), &command.rows.types)?;
    let mut following = Following::open(path, plan, reporter)?;
    let reporter = &reporter.immediate();
    let mut pass = Pass::new(&command, Index(0), command.output.rows(row::FIELDS), reporter);
    while let Some(NewEntries { evidence, range, overwritten }) = following.entries()? {
        let (from, to) = range.into_inner();
        if pass.last == Index(0) {
            command.rows.filter.check(&evidence)?;
            evidence.window.notes.iter().for_each(|note| reporter.note(note));
            if let Some(first) = evidence.window.first_index.filter(|first| Index(0) < from && from < *first) {
                reporter.warn(format!("the log begins at entry {first}, after {from}"));
            }
        }
        if let Some(first) = overwritten {
            reporter.warn(feed::overwritten(first));
        }
        pass.last = to;
        pass.scan(&evidence, from, to)?;
        if pass.is_done() {
            return pass.end();
        }
        if pass.printed > 0 {
            pass.out.finish()?;
        }
    }
    pass.end().map(|_| following.exit())
}
