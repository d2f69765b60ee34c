//! Declares the program's commands for clap.

use clap::{Parser, Subcommand};
use raftscope::query::filter::StatusOwner;

use super::args::flags::MessageFlags;
use super::args::help;
use super::args::invocation::Invocation;
use super::args::selection::filter_of;
use super::error::CommandError;
use super::output::exit::Exit;
use super::output::terminal::Reporter;
use super::{commands, legacy};

const EXAMPLES: &str = "\
Examples:
  # Find the log entry that made a job's count wrong.
  raftscope audit server/raft
  # Ask the cluster at NOMAD_ADDR what is wrong, since when, and why.
  raftscope doctor --live
  # Show who did what to the job web.
  raftscope history web server/raft";

const CLOSING: &str = "\
PATH is a server's data directory, a copy of its server/raft, a log in JSON, a backup, a printed state, or a ledger that `record` wrote. \
It defaults to the current directory, and `-` is standard input. With --live in its place, `doctor`, `audit`, \
`history`, `why`, `spec`, `state` and `report` read a running cluster. `raftscope COMMAND --help` explains a command.

`doctor` exits with 1 if an error is open. `audit` exits with 1 if Nomad's own state has a fault, such as a wrong \
count. `raftscope PATH` prints a summary and exits as `audit` does, so it can exit with 0 while errors are open. Code 2 \
means that there is no answer, 3 that evidence is missing, and 130 that the command was interrupted.";

/// Replay a Nomad server's raft log, or read the running cluster, to find wrong counts, what is broken and who did what.
#[derive(Debug, Parser)]
#[command(
    name = "raftscope",
    version,
    before_help = EXAMPLES,
    max_term_width = help::WIDEST,
    arg_required_else_help = true,
    override_usage = "raftscope COMMAND [OPTIONS] [NAME] [PATH | --live]\n       raftscope [PATH]",
    after_help = CLOSING
)]
pub struct Cli {
    #[command(flatten)]
    pub messages: MessageFlags,
    #[command(subcommand)]
    pub command: Commands,
}

/// The arguments of `raftscope PATH`, which has no command.
#[derive(Debug, Parser)]
#[command(name = "raftscope", version)]
pub struct FrontPageCli {
    #[command(flatten)]
    messages: MessageFlags,
    #[command(flatten)]
    page: commands::front::FrontPage,
}

impl From<FrontPageCli> for Cli {
    fn from(cli: FrontPageCli) -> Self {
        Cli { messages: cli.messages, command: Commands::FrontPage(cli.page) }
    }
}

/// Declares the enum of commands, and a `run` that calls the `run` of each.
macro_rules! commands {
    ($($(#[$attribute:meta])? $name:ident($command:ty),)*) => {
        #[derive(Debug, Subcommand)]
        pub enum Commands {
            $($(#[$attribute])? $name($command),)*
        }

        impl Commands {
            pub fn run(self, invocation: &Invocation, reporter: &Reporter) -> Result<Exit, CommandError> {
                match self {
                    $(Commands::$name(command) => command.run(invocation, reporter),)*
                }
            }
        }
    };
}

commands! {
    Doctor(commands::doctor::DoctorCommand),
    Audit(commands::audit::AuditCommand),
    Record(commands::record::RecordCommand),
    History(commands::history::HistoryCommand),
    Why(commands::why::WhyCommand),
    Spec(commands::spec::SpecCommand),
    #[command(alias = "_state")]
    State(commands::state::StateCommand),
    At(commands::at::AtCommand),
    Ui(commands::ui::UiCommand),
    #[command(alias = "_logs")]
    Logs(commands::logs::LogsCommand),
    Timeline(commands::timeline::TimelineCommand),
    Diff(commands::diff::DiffCommand),
    Find(commands::find::FindCommand),
    #[command(mut_arg("filter", |arg| arg.value_parser(filter_of(StatusOwner::Restart))))]
    Restarts(commands::restarts::RestartsCommand),
    Compare(commands::compare::CompareCommand),
    Report(commands::report::ReportCommand),
    Export(commands::export::ExportCommand),
    Info(commands::info::InfoCommand),
    Rules(commands::rules::RulesCommand),
    Completions(commands::completions::CompletionsCommand),
    Man(commands::man::ManCommand),
    #[command(hide = true)]
    Watch(legacy::audit::WatchCommand),
    #[command(hide = true)]
    Blame(legacy::blame::BlameCommand),
    #[command(skip)]
    FrontPage(commands::front::FrontPage),
}
