//! Implements the command line: it parses the arguments, runs one command and returns an exit code.
//!
//! `args/` turns the arguments into a source and a selection, `commands/` asks the library, and `output/` prints.
//! `legacy/` keeps the commands and options of the first release working.
//!
//! Only this module prints, parses arguments with clap and decides exit codes.

use std::ffi::OsString;
use std::io::Write;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::PathBuf;
use std::thread;

use clap::{CommandFactory, FromArgMatches, Parser, Subcommand};
use raftscope::error::Error;
use raftscope::query::filter::StatusOwner;

mod args;
mod commands;
mod legacy;
mod output;

use args::flags::MessageFlags;
use args::selection::filter_of;
use args::source::options::CommandLine;
use args::source::{is_log_or_ledger, live, options, retry};
use args::{guess, help, operands, usage, zone};
use commands::front::FrontPage;
pub use output::exit::Exit;
use output::terminal::Reporter;
use output::{json_out, pager, streams};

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
struct Cli {
    #[command(flatten)]
    messages: MessageFlags,
    #[command(subcommand)]
    command: Commands,
}

macro_rules! commands {
    ($($(#[$attribute:meta])? $name:ident($command:ty),)*) => {
        #[derive(Debug, Subcommand)]
        enum Commands {
            $($(#[$attribute])? $name($command),)*
        }

        impl Commands {
            fn run(self, line: &CommandLine, reporter: &Reporter) -> Result<Exit, Error> {
                match self {
                    $(Commands::$name(command) => command.run(line, reporter),)*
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
    State(commands::state::StateCommand),
    At(commands::at::AtCommand),
    Ui(commands::ui::UiCommand),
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
}

impl Commands {
    /// Returns true if the command has no verdict, and its output can be long or endless.
    fn is_listing(&self, line: &CommandLine) -> bool {
        use Commands::{History, Logs, Record, State, Timeline, Watch};
        matches!(self, History(_) | Logs(_) | Record(_) | State(_) | Timeline(_) | Watch(_)) || line.has("follow")
    }

    /// The other commands judge a job by its allocations and its acts.
    fn shows_job_status(&self) -> bool {
        use Commands::{Doctor, History, Report, Restarts, Spec};
        !matches!(self, Doctor(_) | History(_) | Report(_) | Restarts(_) | Spec(_))
    }
}

/// How deep a jq expression may call itself is up to its author, and jaq keeps its calls on the stack. Of this much, in
/// bytes, only what is used costs memory.
const STACK: usize = 256 << 20;

/// The part of the main thread's stack that a jq expression can count on, in bytes.
const MAIN_STACK: usize = if cfg!(windows) { 1 << 20 } else { 6 << 20 };

/// Runs the program with its arguments, of which the first is its own name.
pub fn main(args: impl IntoIterator<Item = OsString>) -> Exit {
    let args: Vec<OsString> = args.into_iter().collect();
    let is_jq = |arg: &str| arg == "find" || arg.starts_with("--jq") || arg.starts_with("--patch");
    // On a thread of its own, the C library gets memory from the kernel page by page, which takes time.
    if !args.iter().any(|arg| arg.to_str().is_some_and(is_jq)) {
        return guarded(args);
    }
    let again = args.clone();
    let run = |args, stack| {
        raftscope::support::jq::limit_stack(stack);
        guarded(args)
    };
    match thread::Builder::new().name("raftscope".into()).stack_size(STACK).spawn(move || run(args, STACK)) {
        Ok(running) => running.join().unwrap_or(Exit::Failure),
        // Where so much address space is not to be had, the stack that there is must do.
        Err(_) => run(again, MAIN_STACK),
    }
}

fn guarded(args: Vec<OsString>) -> Exit {
    match catch_unwind(AssertUnwindSafe(|| parse_and_run(args))) {
        Ok(exit) => exit,
        Err(_) => ended(&Reporter::without_options(), Err(Error::Internal("see the message above".into()))),
    }
}

fn parse_and_run(args: Vec<OsString>) -> Exit {
    let command = Cli::command();
    // The words after `--` can be another program's.
    let (own, rest) = args.split_at(args.iter().take_while(|arg| *arg != "--").count());
    let mut args: Vec<OsString> = own.iter().cloned().map(with_two_dashes).collect();
    let reporter = Reporter::without_options();
    if let Err(error) = guess::refuse_credentials(&args, &command).and_then(|()| zone::set(&args)) {
        return ended(&reporter, Err(error));
    }
    args = guess::in_usual_order(args, &command);
    operands::undash_durations(&mut args, &command);
    args.extend_from_slice(rest);
    let matches = command.clone().try_get_matches_from(&args).and_then(options::check_line);
    let target = matches.as_ref().map(live::ClusterTarget::of).unwrap_or_default();
    let line = matches.as_ref().map(CommandLine::new).unwrap_or_default();
    let parsed = matches.and_then(|m| Cli::from_arg_matches(&m));
    match parsed {
        Ok(cli) => {
            let mut reporter = Reporter::new(&cli.messages);
            if !cli.command.shows_job_status() {
                reporter = reporter.without_job_status();
            }
            if cli.command.is_listing(&line) {
                streams::stop_at_closed_pipe();
            }
            target.select();
            let suggests_commands = !matches!(cli.command, Commands::Spec(_) | Commands::State(_));
            let mut first = Some(cli);
            let result = retry::past_compactions(&reporter, || {
                first.take().map_or_else(|| parse_again(&args), Ok)?.command.run(&line, &reporter)
            });
            let result = result.map_err(|error| guess::correct_name(error, &args, &command));
            let result = result.map_err(|error| match usage::unquoted_time(&args) {
                Some(text) if matches!(error, Error::Usage(_) | Error::Room(_)) => Error::Usage(text),
                _ => guess::suggest_cluster(guess::files::correct_operand(error, &args, &command), &args, &command),
            });
            if result.is_ok() && suggests_commands {
                target.explain_suggestions(&reporter);
            }
            finished(&reporter, result)
        }
        Err(e) if front_page_path(&e, &args).is_some_and(|path| is_log_or_ledger(&path)) => {
            let matches = FrontPage::command().try_get_matches_from(&args);
            let line = matches.as_ref().map(CommandLine::new).unwrap_or_default();
            match matches.and_then(|matches| FrontPage::from_arg_matches(&matches)) {
                Ok(page) => {
                    let reporter = Reporter::new(&page.messages);
                    let run = || parse_again::<FrontPage>(&args)?.run(&line, &reporter);
                    finished(&reporter, retry::past_compactions(&reporter, run))
                }
                Err(e) => ended(&reporter, Err(Error::Usage(usage::message(&e, &command, &args)))),
            }
        }
        Err(e) if !e.use_stderr() => {
            let text = help::text(&e, command, &args);
            let is_unpaged = args.iter().any(|arg| arg == "--no-pager");
            ended(&reporter, if is_unpaged { print(text.as_bytes()) } else { print_paged(&text) })
        }
        Err(e) if e.kind() == clap::error::ErrorKind::DisplayHelpOnMissingArgumentOrSubcommand => {
            streams::write_stderr_line(help::introduction(&command).trim_end());
            Exit::Failure
        }
        Err(e) => {
            let plain = || guess::suggest_cluster(Error::Usage(usage::message(&e, &command, &args)), &args, &command);
            ended(&reporter, Err(guess::correct_usage(&args, &command).unwrap_or_else(plain)))
        }
    }
}

/// The PATH of `raftscope PATH`. Before `record` became a command, that word could name a log. It still does if it is
/// the only operand, because the command needs two more.
fn front_page_path(error: &clap::Error, args: &[OsString]) -> Option<PathBuf> {
    usage::lone_path(error).or_else(|| {
        let path = FrontPage::try_parse_from(args).ok()?.path().ok()?;
        (path.as_os_str() == "record").then_some(path)
    })
}

/// A run consumes its command.
fn parse_again<P: Parser>(args: &[OsString]) -> Result<P, Error> {
    P::try_parse_from(args).map_err(|error| Error::Usage(error.to_string()))
}

/// Nomad's options have one dash: `-last-index=5`, `-json`. No group of short options is as long; only `-o` has a value
/// behind it.
fn with_two_dashes(arg: OsString) -> OsString {
    let name = arg.to_str().and_then(|text| text.strip_prefix('-')).unwrap_or_default();
    let is_word = name.bytes().take(4).all(|c| c.is_ascii_lowercase() || c == b'-');
    let is_long = name.len() > 3 && is_word && !name.starts_with(['-', 'o']);
    let is_listed = name.split('=').next().is_some_and(|name| legacy::ONE_DASH.contains(&name));
    if is_long || is_listed { format!("--{name}").into() } else { arg }
}

fn finished(reporter: &Reporter, result: Result<Exit, Error>) -> Exit {
    let is_answer = |exit| matches!(exit, Exit::Success | Exit::Findings);
    let result = result.map(|exit| if reporter.is_unsure() && is_answer(exit) { Exit::Incomplete } else { exit });
    let exit = ended(reporter, result.and_then(|exit| pager::finish().map_err(Error::Output).map(|()| exit)));
    if let Some(note) = json_out::note() {
        reporter.note(note);
    }
    exit
}

/// Reports what ended a run, if anything is to be said.
fn ended(reporter: &Reporter, result: Result<Exit, Error>) -> Exit {
    // What was printed before an error stands before it.
    let _ = pager::finish();
    let exit = result.as_ref().map_or_else(Exit::from, |exit| *exit);
    if exit != Exit::Success {
        reporter.release();
    }
    if let Err(error) = &result {
        reporter.error(error);
    }
    exit
}

/// Writes `text` to stdout; used for what is made in one piece.
fn print(text: &[u8]) -> Result<Exit, Error> {
    pager::print(text).map_err(Error::Output)?;
    Ok(Exit::Success)
}

/// Writes `text` to stdout, or to the pager if it is longer than the terminal.
fn print_paged(text: &str) -> Result<Exit, Error> {
    pager::allow();
    pager::Out.write_all(text.as_bytes()).and_then(|()| pager::finish()).map_err(Error::Output)?;
    Ok(Exit::Success)
}
