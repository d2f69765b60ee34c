//! Uses clap to turn the arguments into a command with typed options.

use std::ffi::OsStr;

use clap::error::ErrorKind;
use clap::{ArgMatches, Command, CommandFactory, FromArgMatches};

use super::arguments::Arguments;
use super::flags::MessageFlags;
use super::invocation::Invocation;
use super::source::live::ClusterTarget;
use super::source::options;
use super::traits;
use super::{guess, help, usage, zone};
use crate::cli::error::CommandError;
use crate::cli::program::{Cli, Commands, FrontPageCli};

/// What the arguments ask for.
pub enum Request {
    Command(Box<ParsedLine>),
    /// The text is a help or the version.
    Help(String),
    /// There are no arguments, and the current directory has no log.
    Introduction(String),
}

pub struct ParsedLine {
    pub invocation: Invocation,
    pub messages: MessageFlags,
    pub cluster: ClusterTarget,
    command: Option<Commands>,
    matches: ArgMatches,
}

enum ParseError {
    /// clap also answers `--help` with an error.
    Clap(clap::Error),
    Conflict(CommandError),
}

/// Parses the arguments. If they are refused, the error gives the command line that was probably meant.
pub fn request(arguments: &mut Arguments, program: &Command) -> Result<Request, CommandError> {
    guess::refuse_credentials(&arguments.line, program)?;
    zone::set(arguments.zone.as_deref())?;
    arguments.complete_guesses(program);

    let grammar = if arguments.asks_front_page() { FrontPageCli::command() } else { program.clone() };
    let error = match ParsedLine::parse(&arguments.words, grammar) {
        Ok(parsed) => return Ok(Request::Command(Box::new(parsed))),
        Err(ParseError::Clap(error)) => match error.kind() {
            ErrorKind::DisplayVersion => return Ok(Request::Help(error.render().to_string())),
            ErrorKind::DisplayHelp => return Ok(Request::Help(help::text(arguments, program))),
            ErrorKind::DisplayHelpOnMissingArgumentOrSubcommand => {
                return Ok(Request::Introduction(help::introduction(program)));
            }
            _ => CommandError::usage(usage::message(&error, program, arguments)),
        },
        Err(ParseError::Conflict(error)) => error,
    };
    Err(guess::explain_refusal(error, arguments, program))
}

/// Returns true if raftscope can parse this command line, which begins with the program's name.
pub fn is_accepted(words: &[String], program: &Command) -> bool {
    ParsedLine::parse(words, program.clone()).is_ok()
}

impl ParsedLine {
    fn parse(words: &[impl AsRef<OsStr>], grammar: Command) -> Result<Self, ParseError> {
        let matches = grammar.try_get_matches_from(words).map_err(ParseError::Clap)?;
        let (name, command_matches) = matches.subcommand().unwrap_or((traits::FRONT_PAGE.name, &matches));
        let Some(command_traits) = Commands::TRAITS.iter().find(|command| command.name == name) else {
            return Err(ParseError::Conflict(CommandError::internal(format!("the command `{name}` has no traits"))));
        };
        let invocation = Invocation::new(*command_traits, command_matches);
        options::check_line(&invocation, command_matches).map_err(ParseError::Conflict)?;
        let cluster = ClusterTarget::of(command_matches);
        let Cli { messages, command } = typed_options(&matches).map_err(ParseError::Clap)?;
        Ok(ParsedLine { invocation, messages, cluster, command: Some(command), matches })
    }

    /// A run consumes its command, so each further attempt gets a new one.
    pub fn take_command(&mut self) -> Result<Commands, CommandError> {
        if let Some(command) = self.command.take() {
            return Ok(command);
        }
        let cli = typed_options(&self.matches).map_err(|error| CommandError::usage(error.to_string()))?;
        Ok(cli.command)
    }
}

fn typed_options(matches: &ArgMatches) -> Result<Cli, clap::Error> {
    if matches.subcommand().is_some() {
        Cli::from_arg_matches(matches)
    } else {
        FrontPageCli::from_arg_matches(matches).map(Cli::from)
    }
}
