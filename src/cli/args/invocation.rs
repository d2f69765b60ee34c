//! Records which command was typed, and which options came with it.
//!
//! A command reads the values of its options from its own struct. This module serves the rules that hold for all
//! commands, such as that a running cluster cannot honour `--since`.

use std::collections::BTreeSet;
use std::fmt;

use clap::ArgMatches;
use clap::parser::ValueSource;
use raftscope::audit::report::FailOn;

use super::traits::CommandTraits;
use crate::cli::output::terminal::Reporter;

macro_rules! option_ids {
    ($($variant:ident = $name:literal,)*) => {
        /// An option that some rule is about. The variants that begin with `Filter` also stand for one of its keys.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        pub enum OptionId {
            $($variant,)*
        }

        impl OptionId {
            /// Finds an option by its long name without the dashes.
            pub fn named(name: &str) -> Option<Self> {
                match name {
                    $($name => Some(OptionId::$variant),)*
                    _ => None,
                }
            }
        }

        impl fmt::Display for OptionId {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str(match self {
                    $(OptionId::$variant => concat!("--", $name),)*
                })
            }
        }
    };
}

option_ids! {
    All = "all",
    Append = "append",
    Backup = "backup",
    By = "by",
    CommittedOnly = "committed-only",
    Db = "db",
    FailOn = "fail-on",
    Filter = "filter",
    FilterAlloc = "filter alloc=",
    FilterBy = "filter by=",
    FilterDeployment = "filter deployment=",
    FilterEval = "filter eval=",
    FilterNode = "filter node=",
    FilterStatus = "filter status=",
    FilterTerm = "filter term=",
    FilterType = "filter type=",
    Follow = "follow",
    FromIndex = "from-index",
    IgnoreGaps = "ignore-gaps",
    Job = "job",
    LastIndex = "last-index",
    Limit = "limit",
    Live = "live",
    MessageType = "message-type",
    MetricsLimit = "metrics-limit",
    MetricsListen = "metrics-listen",
    MinRunning = "min-running",
    Namespace = "namespace",
    Output = "output",
    Patch = "patch",
    PreviewReconcile = "preview-reconcile",
    Prove = "prove",
    Rules = "rules",
    Salvage = "salvage",
    Since = "since",
    Skip = "skip",
    TaskLogs = "task-logs",
    Types = "types",
    UnsafeShowSecrets = "unsafe-show-secrets",
    Until = "until",
    Verbose = "verbose",
}

#[derive(Clone, Debug)]
pub struct Invocation {
    pub command: CommandTraits,
    options: BTreeSet<OptionId>,
    /// True if `.` was typed, so that the current directory is not just the default.
    pub names_current_dir: bool,
}

impl Invocation {
    /// Collects the options that were typed. `matches` must belong to the command, and not to the whole program.
    pub fn new(command: CommandTraits, matches: &ArgMatches) -> Self {
        let mut options = BTreeSet::new();
        let mut names_current_dir = false;
        for id in matches.ids().map(clap::Id::as_str) {
            if matches.value_source(id) == Some(ValueSource::CommandLine)
                && let Some(option) = OptionId::named(&id.replace('_', "-"))
            {
                options.insert(option);
            }
            if let Ok(Some(mut values)) = matches.try_get_raw(id) {
                names_current_dir |= values.any(|value| value == ".");
            }
        }
        if let Ok(Some(filters)) = matches.try_get_many::<String>("filter") {
            options.extend(filters.filter_map(|filter| filter_key(filter)));
        }
        // Every source can honour `--fail-on now`.
        if matches.try_get_one::<FailOn>("fail_on").is_ok_and(|value| value == Some(&FailOn::default())) {
            options.remove(&OptionId::FailOn);
        }
        // A filter can use the name of a type on every source.
        if options.contains(&OptionId::FilterType) {
            options.remove(&OptionId::MessageType);
        }
        Invocation { command, options, names_current_dir }
    }

    /// Gives one form of the command a name of its own, for the errors about its operands.
    pub fn in_form(&self, name: &'static str) -> Self {
        Invocation { command: CommandTraits { name, ..self.command }, ..self.clone() }
    }

    pub fn has(&self, option: OptionId) -> bool {
        self.options.contains(&option)
    }

    /// Returns true if the command follows a running server.
    pub fn follows(&self) -> bool {
        self.command.always_follows || self.has(OptionId::Follow)
    }

    /// Warns of the options that one form of a command ignores. `circumstance` follows "has no effect".
    pub fn warn_of_unused(&self, options: &[OptionId], circumstance: &str, reporter: &Reporter) {
        for &option in options {
            if self.has(option) {
                reporter.warn(format!("{option} has no effect {circumstance}"));
            }
        }
    }
}

/// Returns the ID for the key of a filter such as `node=n1`, if some rule is about that key.
fn filter_key(filter: &str) -> Option<OptionId> {
    let (key, _) = filter.split_once(['!', '='])?;
    OptionId::named(&format!("filter {}=", key.trim().to_ascii_lowercase()))
}
