//! Declares the program's commands for clap.

use clap::{Parser, Subcommand};
use raftscope::query::filter::StatusOwner;

use super::args::flags::MessageFlags;
use super::args::help;
use super::args::invocation::Invocation;
use super::args::selection::filter_of;
use super::args::traits::{self, CommandTraits};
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

/// Declares the enum of commands, the list of their traits, and a `run` that calls the `run` of each.
macro_rules! commands {
    ($($(#[$attribute:meta])? $name:ident($command:ty) => $traits:expr,)*) => {
        #[derive(Debug, Subcommand)]
        pub enum Commands {
            $($(#[$attribute])? $name($command),)*
        }

        impl Commands {
            /// The traits of all commands, and of the front page.
            pub const TRAITS: &[CommandTraits] = &[$($traits,)*];

            pub fn run(self, invocation: &Invocation, reporter: &Reporter) -> Result<Exit, CommandError> {
                match self {
                    $(Commands::$name(command) => command.run(invocation, reporter),)*
                }
            }
        }
    };
}

commands! {
    Doctor(commands::doctor::DoctorCommand) => traits::DOCTOR,
    Audit(commands::audit::AuditCommand) => traits::AUDIT,
    Record(commands::record::RecordCommand) => traits::RECORD,
    History(commands::history::HistoryCommand) => traits::HISTORY,
    Why(commands::why::WhyCommand) => traits::WHY,
    Spec(commands::spec::SpecCommand) => traits::SPEC,
    #[command(alias = "_state")]
    State(commands::state::StateCommand) => traits::STATE,
    At(commands::at::AtCommand) => traits::AT,
    Ui(commands::ui::UiCommand) => traits::UI,
    #[command(alias = "_logs")]
    Logs(commands::logs::LogsCommand) => traits::LOGS,
    Timeline(commands::timeline::TimelineCommand) => traits::TIMELINE,
    Diff(commands::diff::DiffCommand) => traits::DIFF,
    Find(commands::find::FindCommand) => traits::FIND,
    #[command(mut_arg("filter", |arg| arg.value_parser(filter_of(StatusOwner::Restart))))]
    Restarts(commands::restarts::RestartsCommand) => traits::RESTARTS,
    Compare(commands::compare::CompareCommand) => traits::COMPARE,
    Report(commands::report::ReportCommand) => traits::REPORT,
    Export(commands::export::ExportCommand) => traits::EXPORT,
    Info(commands::info::InfoCommand) => traits::INFO,
    Rules(commands::rules::RulesCommand) => traits::RULES,
    Completions(commands::completions::CompletionsCommand) => traits::COMPLETIONS,
    Man(commands::man::ManCommand) => traits::MAN,
    #[command(hide = true)]
    Watch(legacy::audit::WatchCommand) => traits::WATCH,
    #[command(hide = true)]
    Blame(legacy::blame::BlameCommand) => traits::BLAME,
    #[command(skip)]
    FrontPage(commands::front::FrontPage) => traits::FRONT_PAGE,
}
