//! Lays out the help. The overview lists the commands by importance, and a command's help shows the options that
//! matter for it. `raftscope help COMMAND` and the manual pages describe every option.

use std::fmt::Display;

use clap::builder::PossibleValue;
use clap::{Arg, ArgAction, Command};

use super::arguments::Arguments;

/// The first group fits on the first screen of a terminal of 80 by 24.
const GROUPS: [(&str, &[&str]); 3] = [
    ("Start with these commands", &["audit", "state", "logs", "doctor", "history", "spec"]),
    (
        "More commands",
        &["report", "ui", "why", "record", "at", "diff", "restarts", "timeline", "find", "info", "compare", "export"],
    ),
    ("Reference and setup", &["rules", "man", "completions"]),
];

/// The long names of the options that `COMMAND --help` describes, in order. A command that is not listed here describes
/// all its options.
const MAIN_OPTIONS: &[(&str, &str)] = &[
    ("doctor", "all by since until follow live task-logs wait namespace backup tz format json quiet"),
    ("history", "all by since until follow live namespace tz format json"),
    ("spec", "version until live json hcl namespace all output"),
    ("report", "output format by since until live namespace backup tz"),
    ("ui", "until port backup tz unsafe-show-secrets"),
    ("state", "until last-index live tables claims namespace filter backup ignore-gaps tz format jq"),
    ("logs", "since until namespace filter limit follow resolve ignore-gaps tz format json jq"),
    (
        "audit",
        "all prove fail-on exit-zero allow-incomplete until rules follow live namespace baseline write-baseline \
         db format",
    ),
    ("why", "live namespace backup ignore-gaps tz format"),
    ("record", "keep-specs retention metrics-listen backup"),
    ("at", "tcp backup tz unsafe-show-secrets"),
    ("diff", "tables filter limit rules tz format"),
    ("restarts", "id min-running single since until follow namespace tz format"),
    ("timeline", "since until filter limit ignore-gaps tz format"),
    ("find", "changes since until filter limit ignore-gaps tz format"),
    ("info", "types salvage tz format"),
    ("compare", "rules allow-incomplete format"),
    ("export", "output cluster server until"),
];

/// The help is never wider than this many columns.
pub const WIDEST: usize = 110;

/// The parts that clap does not wrap fit a terminal of this many columns.
const NARROW: usize = 80;

/// How much a command's help says about the options that are rarely needed.
#[derive(Clone, Copy, PartialEq, Eq)]
enum RareOptions {
    /// `COMMAND --help` only says where to find them.
    Omitted,
    /// `help COMMAND` describes them.
    Described,
}

/// Returns the help that the arguments ask for.
pub fn text(arguments: &Arguments, program: &Command) -> String {
    if arguments.asks_help_command() {
        return in_full(program.clone(), arguments.line.operands.get(1).map(String::as_str));
    }
    match arguments.command(program) {
        Some(command) => rendered(arranged(command.clone(), program, RareOptions::Omitted)),
        None => overview(program.clone()),
    }
}

/// Prints the examples as they are written. clap would wrap them, and a wrapped command cannot be copied.
fn rendered(command: Command) -> String {
    let examples = command.get_before_help().map(|examples| format!("{examples}\n\n")).unwrap_or_default();
    format!("{examples}{}", command.before_help(None::<&str>).render_help())
}

/// The answer to `raftscope` without arguments, where there is no log. It fits a terminal of 80 by 24.
pub fn introduction(command: &Command) -> String {
    let [(_, first), ..] = GROUPS;
    format!(
        "{}{}Usage: raftscope COMMAND [OPTIONS] [NAME] [PATH | --live]\n\
         `raftscope --help` lists all commands, and `raftscope help COMMAND` has details.\n",
        opening(command),
        command_group(command, "Main commands", first)
    )
}

/// Says what the program is, and gives its examples.
fn opening(command: &Command) -> String {
    let about = textwrap::fill(&command.get_about().map(sentence).unwrap_or_default(), NARROW);
    format!("{about}\n\n{}\n\n", command.get_before_help().map(ToString::to_string).unwrap_or_default())
}

/// Describes every option of a command, or gives the overview if `name` is not a command.
pub fn in_full(command: Command, name: Option<&str>) -> String {
    match name.and_then(|name| command.find_subcommand(name)) {
        Some(subcommand) => rendered(arranged(subcommand.clone(), &command, RareOptions::Described)),
        None => overview(command),
    }
}

fn command_group(command: &Command, heading: &str, names: &[&str]) -> String {
    let width = names.iter().map(|name| name.len() + 1).fold(9, usize::max);
    let indent = " ".repeat(width + 3);
    let line = |name: &&str| {
        let text = format!("  {name:<width$} {}", sentence(command.find_subcommand(name)?.get_about()?));
        Some(textwrap::fill(&text, textwrap::Options::new(NARROW).subsequent_indent(&indent)) + "\n")
    };
    format!("{heading}:\n{}\n", names.iter().filter_map(line).collect::<String>())
}

fn overview(command: Command) -> String {
    let groups = GROUPS.map(|(heading, names)| command_group(&command, heading, names)).concat();
    let template =
        format!("{{usage-heading}} {{usage}}\n\n{groups}Options of every command:\n{{options}}{{after-help}}");
    let version = Arg::new("version").short('V').long("version").action(ArgAction::Version);
    let command = command
        .next_help_heading(None)
        .mut_args(|arg| described(arg).help_heading(None))
        .disable_help_flag(true)
        .disable_version_flag(true)
        .args([help_flag(), version.help("Print the version.")])
        .help_template(template);
    opening(&command) + &command.before_help(None::<&str>).render_help().to_string()
}

/// clap's long layout takes three lines for each option, so every kind of help uses the short one.
fn arranged(subcommand: Command, parent: &Command, rare: RareOptions) -> Command {
    let name = subcommand.get_name().to_owned();
    let main = MAIN_OPTIONS.iter().find(|(command, _)| *command == name).map(|(_, options)| *options);
    let place = |long: &str| main.map_or(Some(0), |options| options.split(' ').position(|option| option == long));
    let mut subcommand = subcommand
        .bin_name(format!("{} {name}", parent.get_name()))
        .max_term_width(WIDEST)
        .args(parent.get_arguments().cloned());
    if let Some(about) = subcommand.get_long_about().or(subcommand.get_about()).map(sentence) {
        subcommand = subcommand.about(about);
    }
    let has_others = subcommand.get_arguments().filter_map(Arg::get_long).any(|long| place(long).is_none());
    if has_others && rare == RareOptions::Omitted {
        let own = subcommand.get_after_help().map(|text| format!("{text}\n\n")).unwrap_or_default();
        subcommand = subcommand.after_help(format!("{own}`raftscope help {name}` also describes the other options."));
    }
    let subcommand = subcommand.mut_args(|arg| {
        let arg = match arg.get_long().map(place) {
            None => arg,
            Some(Some(place)) => arg.help_heading(None).display_order(place),
            Some(None) => arg.help_heading("Other options").display_order(0).hide(rare != RareOptions::Described),
        };
        described(arg)
    });
    subcommand.disable_help_flag(true).arg(help_flag())
}

fn help_flag() -> Arg {
    Arg::new("help").short('h').long("help").action(ArgAction::Help).help_heading(None).help("Print this help.")
}

/// Gives an option its whole description, and a line with its values.
fn described(arg: Arg) -> Arg {
    let Some(help) = arg.get_long_help().or(arg.get_help()).map(sentence) else {
        return arg;
    };
    let values = arg.get_possible_values();
    let names: Vec<_> = values.iter().filter(|value| !value.is_hide_set()).map(PossibleValue::get_name).collect();
    if names.is_empty() || arg.is_hide_possible_values_set() || !arg.get_action().takes_values() {
        return arg.help(help);
    }
    let help = format!("{help}\nValues: {}", names.join(", "));
    arg.help(help).hide_possible_values(true)
}

/// Restores the full stop that clap removes from a doc comment.
fn sentence(text: impl Display) -> String {
    format!("{}.", text.to_string().trim_end_matches('.'))
}
