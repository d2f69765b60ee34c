//! The `rules` command lists the switches of the state machine in which Nomad versions differ.

use clap::Args;
use raftscope::fsm::rules::{self, RuleRow};
use raftscope::render::{Cell, Field, Tone};
use raftscope::replay::rules::RulesName;
use raftscope::types::Version;

use crate::cli::args::invocation::Invocation;
use crate::cli::error::CommandError;
use crate::cli::output::exit::Exit;
use crate::cli::output::format::Output;
use crate::cli::output::terminal::Reporter;

const SWITCH: Field<RuleRow> = Field::text("Switch", "switch");
const SINCE: Field<RuleRow> = Field::text("Since", "since").shown(|row| row.since.join(", ").into());
const PULL_REQUESTS: Field<RuleRow> =
    Field::text("Pull requests", "pull_requests").spare().shown(|row| row.pull_requests.join(", ").into());
const WHAT: Field<RuleRow> = Field::text("What", "summary");

static NO_VERSION: &[Field<RuleRow>] = &[SWITCH, SINCE, PULL_REQUESTS, WHAT];
static ONE_VERSION: &[Field<RuleRow>] =
    &[SWITCH, Field::text("On", "a").shown(|row| yes_or_no(row.a)), SINCE, PULL_REQUESTS, WHAT];
static TWO_VERSIONS: &[Field<RuleRow>] = &[
    SWITCH,
    Field::text("A", "a").shown(|row| yes_or_no(row.a)),
    Field::text("B", "b").shown(|row| yes_or_no(row.b)),
    SINCE,
    PULL_REQUESTS,
    WHAT,
];

fn yes_or_no(is_on: Option<bool>) -> Cell {
    if is_on == Some(true) { "yes".into() } else { Cell::toned("no", Tone::Dim) }
}

/// List the rules in which versions of Nomad differ, with their pull requests.
#[derive(Args, Debug)]
#[command(
    override_usage = "raftscope rules [OPTIONS] [A [B]]",
    before_help = "Examples:
  # List every rule.
  raftscope rules
  # Show what changed between two versions.
  raftscope rules 1.0.3 1.0.4
  # Print the pull requests behind the changes.
  raftscope rules 1.9.5 2.0.5 --jq '.[].pull_requests[]' -r"
)]
pub struct RulesCommand {
    /// Give one version to see which rules it has, or two to see where they differ. `reset-child-status` counts as a version.
    #[arg(value_name = "VERSION", num_args = 0..=2)]
    versions: Vec<RulesName>,
    #[command(flatten)]
    output: Output,
}

impl RulesCommand {
    pub fn run(self, _: &Invocation, reporter: &Reporter) -> Result<Exit, CommandError> {
        let versions: Option<Vec<_>> = self.versions.iter().map(|name| name.rules(reporter)).collect();
        let Some(versions) = versions else {
            return Err(CommandError::usage(format!(
                "`auto` needs a log; name a version, such as {}",
                Version::NEWEST
            )));
        };
        let rows = rules::compare(&versions);
        if versions.len() > 1 && rows.is_empty() {
            reporter.note(format!("{} and {} replay every log alike", versions[0].name(), versions[1].name()));
        }
        let fields = match versions.len() {
            0 => NO_VERSION,
            1 => ONE_VERSION,
            _ => TWO_VERSIONS,
        };
        self.output.rows(fields).write_all(&rows)?;
        Ok(Exit::Success)
    }
}
