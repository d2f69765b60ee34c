//! Defines how commands share options, and declares `--message-type` and the options that every command has.
//!
//! A command flattens groups of options into its own struct. A value that needs only its own text has a `FromStr`, which clap
//! calls. Options that depend on each other are declared in a `…Flags` struct and checked together: commands see only
//! the finished value, such as [`TypeNames`].

use clap::{ArgMatches, Args, ValueEnum};
use raftscope::entry::message_type::MessageTypes;

use crate::cli::output::progress::ProgressWhen;

/// Lets commands flatten `$group`. clap parses `$flags`, and `$group::from_flags` checks them and builds the value.
macro_rules! group {
    ($flags:ident => $group:ident) => {
        impl clap::Args for $group {
            fn augment_args(command: clap::Command) -> clap::Command {
                $flags::augment_args(command)
            }

            fn augment_args_for_update(command: clap::Command) -> clap::Command {
                $flags::augment_args_for_update(command)
            }
        }

        impl clap::FromArgMatches for $group {
            fn from_arg_matches(matches: &clap::ArgMatches) -> Result<Self, clap::Error> {
                let group = $group::from_flags($flags::from_arg_matches(matches)?, matches);
                group.map_err(|text| clap::Error::raw(clap::error::ErrorKind::ValueValidation, text))
            }

            fn update_from_arg_matches(&mut self, matches: &clap::ArgMatches) -> Result<(), clap::Error> {
                *self = Self::from_arg_matches(matches)?;
                Ok(())
            }
        }
    };
}

pub(crate) use group;

#[derive(Args)]
struct TypeFlags {
    /// Give a message type this name, as in 78=QuotaUsage.
    #[arg(long, value_name = "NUMBER=NAME")]
    message_type: Vec<String>,
}

/// The names of the message types, including those from `--message-type`.
#[derive(Clone, Debug)]
pub struct TypeNames(pub MessageTypes);

group!(TypeFlags => TypeNames);

impl TypeNames {
    fn from_flags(flags: TypeFlags, _: &ArgMatches) -> Result<Self, String> {
        let mut types = MessageTypes::new();
        for argument in &flags.message_type {
            types.parse_override(argument).map_err(|error| format!("--message-type: {error}"))?;
        }
        Ok(TypeNames(types))
    }
}

/// What to say on stderr, and in which colours. Every command has these.
#[derive(Args, Debug)]
pub struct MessageFlags {
    /// Choose when to use colours.
    #[arg(long, global = true, value_name = "WHEN")]
    pub color: Option<ColorWhen>,
    /// Read and print times in this zone, such as Europe/Berlin, UTC+1 or `local`. The default is $RAFTSCOPE_TZ, or
    /// else UTC. JSON and CSV are always in UTC.
    #[arg(long = "tz", global = true, value_name = "ZONE", allow_hyphen_values = true)]
    _zone: Option<String>,
    /// Choose when to show progress.
    #[arg(long, global = true, value_name = "WHEN")]
    pub progress: Option<ProgressWhen>,
    /// Print no notes and no progress. `doctor`, `audit` and `compare` also print no text if they exit with 0, so
    /// `doctor` is silent about warnings and about problems that ended.
    #[arg(short = 'q', long, global = true)]
    pub quiet: bool,
    /// Also say how far each replay went, and how `doctor` chose its causes.
    #[arg(short = 'v', long, global = true, conflicts_with = "quiet")]
    pub verbose: bool,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum)]
pub enum ColorWhen {
    /// On a terminal, unless NO_COLOR is set; CLICOLOR_FORCE forces them.
    #[default]
    Auto,
    Always,
    Never,
}
