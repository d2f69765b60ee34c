//! `history --follow` prints a line for each act as it happens, and another if a new leader takes the act back.

use std::path::{Path, PathBuf};

use clap::{Arg, ArgAction, ArgMatches, Command};
use raftscope::cluster::words::times::TimeStyle;
use raftscope::evidence;
use raftscope::query::history::ActHistory;
use raftscope::render::Format;
use raftscope::render::table::StreamedRow;
use raftscope::replay::follow::FollowPlan;
use raftscope::replay::range::LogMoment;
use raftscope::run::feed::{ActFeed, FeedLine, LineId};

use super::HistoryCommand;
use crate::cli::args::operands::OperandForm;
use crate::cli::commands::follow;
use crate::cli::error::CommandError;
use crate::cli::legacy;
use crate::cli::output::exit::Exit;
use crate::cli::output::terminal::Reporter;

/// Holds `--follow`, and the ID of a line if `--since` gave one. clap's traits are implemented by hand, because they
/// read the text of `--since`, which another struct declares.
#[derive(Debug)]
pub struct FollowFlag {
    pub is_set: bool,
    /// The stream resumes after the line with this ID.
    after: Option<LineId>,
    /// True if `--since` is empty. A script passes that when its file of earlier lines has no whole line with an ID.
    lacks_id: bool,
}

/// Parses `--since`, which also takes the ID of a line.
pub fn since(text: &str) -> Result<LogMoment, String> {
    match text.parse::<LineId>() {
        Ok(id) => Ok(LogMoment::At(id.event.index.0)),
        Err(_) if text.is_empty() => Ok(LogMoment::At(1)),
        Err(_) => legacy::range::since(text),
    }
}

impl clap::Args for FollowFlag {
    fn augment_args(command: Command) -> Command {
        let help = "Keep printing acts as a running server logs them. In NDJSON, each has an ID, and \
                    --since ID resumes after it";
        command.arg(Arg::new("follow").long("follow").action(ArgAction::SetTrue).help(help))
    }

    fn augment_args_for_update(command: Command) -> Command {
        Self::augment_args(command)
    }
}

impl clap::FromArgMatches for FollowFlag {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        let since = matches.get_raw("since").and_then(|mut values| values.next()?.to_str());
        let after = since.and_then(|text| text.parse().ok());
        let lacks_id = since == Some("");
        let is_set = matches.get_flag("follow");
        if lacks_id && !is_set {
            let text = "--since is empty; give an index, a time such as 15:30, or a duration such as 10m";
            return Err(clap::Error::raw(clap::error::ErrorKind::ValueValidation, text));
        }
        Ok(FollowFlag { is_set, after, lacks_id })
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        *self = Self::from_arg_matches(matches)?;
        Ok(())
    }
}

impl FollowFlag {
    /// A directory that has no log yet would pass for the name of a job, but `--follow` waits for its log.
    pub(super) fn operand_form(&self, operands: &[PathBuf]) -> OperandForm {
        let [only] = operands else { return OperandForm::Name };
        if self.is_set && only.is_dir() && evidence::last_entry(Path::new(".")).is_err() {
            OperandForm::Path
        } else {
            OperandForm::Name
        }
    }
}

impl HistoryCommand {
    pub(super) fn follow(&mut self, path: &Path, reporter: &Reporter) -> Result<Exit, CommandError> {
        follow::check_format(&self.output, "acts")?;
        if self.follow.lacks_id {
            reporter.immediate().warn("--since is empty; printing the whole log, which can repeat earlier lines");
            self.selection.range.since = None;
        }
        let plan = FollowPlan { whole_log: true, ..self.replay.follow_plan(&self.selection)? };
        let mut following = self.replay.follow(path, plan, reporter)?;
        let bodies = following.bodies();
        let Some(mut replay) = following.start()? else { return Ok(following.exit()) };
        if self.selection.filter.needs_type() {
            return Err(CommandError::usage(
                "--filter type= does not work with --follow; try `raftscope logs --follow`",
            ));
        }
        self.selection.filter.check(&replay.evidence)?;
        let wanted = self.wanted_in_log(&replay)?;
        let namespace = self.namespace_of_acts(&wanted);
        let scope = wanted.scope();
        let reporter = reporter.immediate();
        let mut feed = ActFeed::new(wanted, namespace, replay.since().unwrap_or_default(), self.follow.after);
        feed.filter = self.selection.filter.clone();
        if let Some(gap) = feed.missed(&replay) {
            reporter.warn(format!("{}; the server has compacted them", gap.event.text));
            self.write_line(&gap, "")?;
        }
        // Each round is one replay. A new one begins when the log has to be replayed from the start.
        loop {
            let mut history = ActHistory::of_log(&replay, &bodies, scope);
            history.set_secret_values(self.output.secret_values());
            while following.advance(&mut replay, &mut [&mut history])? {
                let news = feed.news(history.news(replay.state()), &replay);
                if let Some(id) = news.foreign {
                    reporter.warn(format!("{id} is not in this log, as after a rebuild; printing the whole log"));
                }
                for line in &news.lines {
                    self.write_line(line, &history.namesakes().distinct(&line.event.by, &line.event.accessor))?;
                }
            }
            drop((history, replay));
            let Some(next) = following.start()? else { return Ok(following.exit()) };
            replay = next;
            for line in &feed.start_over(following.cause()) {
                self.write_line(line, &line.event.by)?;
            }
        }
    }

    fn write_line(&self, line: &FeedLine, sender: &str) -> Result<(), CommandError> {
        if self.output.style.format != Format::Table {
            return Ok(self.output.document(line)?);
        }
        let event = &line.event;
        let time = event.time.map(|at| TimeStyle::Full.of(at.time)).unwrap_or_default();
        let row = StreamedRow::new(&self.output.style).text(&time, 23).number(event.index.0, 7).text(sender, 16);
        Ok(self.output.streamed_row(row, &event.sentence())?)
    }
}
