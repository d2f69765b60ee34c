//! The options that say how to replay the evidence, and the exit code for evidence that is incomplete.

use clap::Args;
use raftscope::cluster::coverage::{self, QuestionScope};
use raftscope::fsm::table::TableName;
use raftscope::replay::range::LogMoment;
use raftscope::replay::rules::RulesName;
use raftscope::replay::whatif::Alterations;
use raftscope::replay::{Purpose, Replay, ReplayPlan};
use raftscope::support::jq::Expression;

use crate::cli::args::selection::Selection;
use crate::cli::args::source::backup::BackupFlag;
use crate::cli::args::source::{json_log, partial};
use crate::cli::error::CommandError;
use crate::cli::legacy::append::AppendFlag;
use crate::cli::output::exit::Exit;
use crate::cli::output::terminal::{self, Reporter};

#[derive(Args, Clone, Debug, Default)]
pub struct ReplayFlags {
    #[command(flatten)]
    pub backups: BackupFlag,
    /// Replay as this version of Nomad, such as 1.0.4. The default, `auto`, infers the version from the log.
    /// `reset-child-status` tries a fix that Nomad never shipped.
    #[arg(long, value_name = "VERSION")]
    pub rules: Vec<RulesName>,
    /// Replay the log without this entry. Give an index or a time, as for --until.
    #[arg(long, value_name = "INDEX", allow_hyphen_values = true)]
    pub skip: Vec<LogMoment>,
    /// Change an entry's body with a jq expression before the replay, as in '1609: .Job.Status = ""'. The expression
    /// sees secrets.
    #[arg(long, value_name = "INDEX: JQ", allow_hyphen_values = true, value_parser = patch)]
    pub patch: Vec<(LogMoment, String)>,
    /// Use only the entries that a snapshot, a later entry or the logs of most servers prove to be committed.
    #[arg(long)]
    pub committed_only: bool,
    /// If part of the log is missing, print a warning instead of exiting with 3.
    #[arg(long)]
    pub allow_incomplete: bool,
    /// Replay a damaged log with the entries that can still be found in its files, and exit with 3.
    #[arg(long)]
    pub salvage: bool,
    #[command(flatten)]
    pub appended: AppendFlag,
}

/// The index and the expression of `--patch`. A time has colons of its own, so the longest index before one counts.
fn patch(text: &str) -> Result<(LogMoment, String), String> {
    let mut cuts = text.match_indices(':').filter_map(|(cut, _)| {
        let (index, code) = text.split_at(cut);
        Some((index.parse().ok()?, code.get(1..)?.trim().to_owned()))
    });
    let wanted = "an entry, a colon and a jq expression, as in '1609: .Job.Status = \"\"'";
    cuts.next_back().ok_or_else(|| format!("{text:?} has to be {wanted}"))
}

impl ReplayFlags {
    pub fn plan(&self, selection: &Selection, purpose: Purpose) -> Result<ReplayPlan, CommandError> {
        let rules = match self.rules.as_slice() {
            [] => RulesName::Auto,
            [rules] => *rules,
            _ => return Err(CommandError::usage("--rules is given twice; only `diff` compares two")),
        };
        Ok(self.plan_with_rules(selection, purpose, rules))
    }

    pub fn plan_with_rules(&self, selection: &Selection, purpose: Purpose, rules: RulesName) -> ReplayPlan {
        let types = selection.types.clone();
        ReplayPlan { purpose, range: selection.range, rules, from_nothing: self.allow_incomplete, types }
    }

    pub(super) fn alterations(&self) -> Result<Alterations<Expression>, CommandError> {
        let compile = |(at, code): &(LogMoment, String)| match Expression::compile(code, terminal::plain) {
            Ok(expression) => Ok((*at, expression)),
            Err(error) => Err(CommandError::usage(format!("--patch {at}: {error}"))),
        };
        let patch = self.patch.iter().map(compile).collect::<Result<_, _>>()?;
        Ok(Alterations { skip: self.skip.clone(), patch })
    }

    /// Warns of what makes the answer unsure, and decides the exit code of an answer without findings. The last that a
    /// command does with its replay: to free a large state takes longer than most answers, and the program ends now.
    pub fn judge(&self, replay: Replay, reporter: &Reporter) -> Exit {
        self.judge_needing(replay, &[TableName::Jobs, TableName::Allocs], reporter)
    }

    /// Does what [`ReplayFlags::judge`] does, for a command that has an answer if the evidence has these tables.
    pub fn judge_needing(&self, replay: Replay, needed: &[TableName], reporter: &Reporter) -> Exit {
        partial::note_missing_tables(replay.state(), reporter);
        let has_tables = coverage::has_rows(replay.state(), needed, QuestionScope::Cluster);
        self.judge_tables(replay, has_tables, reporter)
    }

    /// Does what [`ReplayFlags::judge`] does, for a command that has itself said which tables the evidence lacks.
    pub fn judge_tables(&self, replay: Replay, has_needed_tables: bool, reporter: &Reporter) -> Exit {
        json_log::note_unused(&replay, reporter);
        let reasons = replay.reached.reasons();
        std::mem::forget(replay);
        for reason in &reasons {
            reporter.warn(reason.as_str());
        }
        if (reasons.is_empty() && has_needed_tables) || self.allow_incomplete {
            Exit::Success
        } else {
            Exit::Incomplete
        }
    }
}
