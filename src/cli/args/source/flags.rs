//! The options that say how to open, alter and replay the evidence.

use clap::Args;
use raftscope::error::Error;
use raftscope::replay::range::LogMoment;
use raftscope::replay::rules::RulesName;
use raftscope::replay::whatif::Alterations;
use raftscope::replay::{Purpose, ReplayPlan};
use raftscope::run::input::InputOptions;
use raftscope::support::jq::Expression;

use crate::cli::args::invocation::{Invocation, OptionId};
use crate::cli::args::selection::Selection;
use crate::cli::args::source::backup::BackupFlag;
use crate::cli::legacy::append::AppendFlag;
use crate::cli::output::terminal;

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

/// Parses `--patch` into its moment and its expression. A time has colons too, so this splits at the last colon that
/// follows a valid moment.
fn patch(text: &str) -> Result<(LogMoment, String), String> {
    for (colon, _) in text.rmatch_indices(':') {
        let (moment, rest) = text.split_at(colon);
        if let (Ok(moment), Some(code)) = (moment.parse(), rest.strip_prefix(':')) {
            return Ok((moment, code.trim().to_owned()));
        }
    }
    let expected = "an entry, a colon and a jq expression, as in '1609: .Job.Status = \"\"'";
    Err(format!("{text:?} has to be {expected}"))
}

impl ReplayFlags {
    /// Returns the one value of `--rules`.
    pub(super) fn single_rules(&self) -> Result<RulesName, Error> {
        match self.rules.as_slice() {
            [] => Ok(RulesName::Auto),
            [rules] => Ok(*rules),
            _ => Err(Error::Usage("--rules is given twice; only `diff` compares two".into())),
        }
    }

    pub fn plan(&self, selection: &Selection, purpose: Purpose) -> Result<ReplayPlan, Error> {
        Ok(self.plan_with_rules(selection, purpose, self.single_rules()?))
    }

    pub fn plan_with_rules(&self, selection: &Selection, purpose: Purpose, rules: RulesName) -> ReplayPlan {
        let types = selection.types.clone();
        ReplayPlan { purpose, range: selection.range, rules, from_nothing: self.allow_incomplete, types }
    }

    /// Returns the options for the library. It fails if the expression of a patch does not compile.
    pub(super) fn input_options(&self, invocation: &Invocation) -> Result<InputOptions, Error> {
        let mut patch = Vec::new();
        for (at, code) in &self.patch {
            let expression = Expression::compile(code, terminal::plain)
                .map_err(|error| Error::Usage(format!("--patch {at}: {error}")))?;
            patch.push((*at, expression));
        }
        Ok(InputOptions {
            salvage: self.salvage,
            backups: self.backups.paths.clone(),
            committed_only: self.committed_only,
            append: self.appended.append.clone(),
            ignore_gaps: invocation.has(OptionId::IgnoreGaps),
            answer_states_assumptions: invocation.command.states_assumptions,
            alterations: Alterations { skip: self.skip.clone(), patch },
        })
    }
}
