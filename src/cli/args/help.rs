//! Lays out the help. `-h` has the commands or options that matter most, and fits a screen or two. `--help`,
//! `raftscope help COMMAND` and the manual pages describe every option, in groups.

use std::fmt::Display;

use clap::builder::PossibleValue;
use clap::{Arg, ArgAction, Command};

use super::arguments::Arguments;
use super::line::declared;

const USAGE: &str = "Usage: raftscope COMMAND [OPTIONS] [NAME] [PATH | --live]";

/// The first group fits on the first screen of a terminal of 80 by 24.
const GROUPS: [(&str, &[&str]); 3] = [
    ("Start with these commands", &["audit", "state", "logs", "doctor", "history", "spec"]),
    (
        "More commands",
        &["report", "ui", "why", "record", "at", "diff", "restarts", "timeline", "find", "info", "compare", "export"],
    ),
    ("Reference and setup", &["rules", "man", "completions"]),
];

/// The long names of the options that `COMMAND -h` describes, in order. A command that is not listed here describes
/// its own options, and not those that every command has.
const MAIN_OPTIONS: &[(&str, &str)] = &[
    ("doctor", "all by since until follow live task-logs wait namespace json quiet"),
    ("history", "all by since until follow live namespace tz format json"),
    ("spec", "version until live json hcl namespace all output"),
    ("report", "output format by since until live namespace backup tz"),
    ("ui", "until port backup tz unsafe-show-secrets"),
    ("state", "until last-index live tables claims namespace filter format jq"),
    ("logs", "since until namespace filter limit follow resolve format json jq"),
    ("audit", "all fail-on allow-incomplete until follow live namespace db format json"),
    ("why", "live namespace backup ignore-gaps tz format"),
    ("record", "keep-specs retention metrics-listen backup"),
    ("at", "tcp backup tz unsafe-show-secrets"),
    ("diff", "tables filter limit rules tz format"),
    ("restarts", "id min-running single since until follow namespace format"),
    ("timeline", "since until filter limit ignore-gaps tz format"),
    ("find", "changes since until filter limit ignore-gaps tz format"),
    ("info", "types salvage tz format"),
    ("compare", "rules allow-incomplete format"),
    ("export", "output cluster server until"),
    ("watch", "interval filter baseline format"),
    ("blame", "until filter format"),
];

/// The headings of the options that commands share, each with their long names in order. Any other option belongs to
/// its command, and comes first.
const OPTION_GROUPS: [(&str, &str); 8] = [
    ("Selection", "since until last-index from-index namespace by filter limit"),
    ("Evidence", "live address region follow backup ignore-gaps allow-incomplete committed-only salvage"),
    ("Replay", "rules skip patch append message-type"),
    ("Ledger", "db keep-specs retention"),
    ("Metrics", "metrics-listen metrics-limit"),
    ("Output", "format json jq raw-output pretty unsafe-show-secrets no-pager"),
    ("Times and colours", "tz color"),
    ("Messages", "quiet verbose progress"),
];

/// The help is never wider than this many columns.
pub const WIDEST: usize = 110;

/// The parts that clap does not wrap fit a terminal of this many columns.
const NARROW: usize = 80;

/// `-h` has this many examples, each of which takes two lines.
const SHORT_EXAMPLES: usize = 3;

/// Returns the help that the arguments ask for.
pub fn text(arguments: &Arguments, program: &Command) -> String {
    if arguments.asks_help_command() {
        return in_full(program, arguments.line.operands.get(1).map(String::as_str));
    }
    if arguments.line.has("help") {
        return in_full(program, arguments.line.command.as_deref());
    }
    match arguments.command(program) {
        Some(command) => short_help(command, program),
        None => short_overview(program),
    }
}

/// Describes every option of a command, or gives the overview if `name` is not a command.
pub fn in_full(program: &Command, name: Option<&str>) -> String {
    match name.and_then(|name| program.find_subcommand(name)) {
        Some(command) => long_help(command, program),
        None => overview(program),
    }
}

/// The answer to `raftscope` without arguments, where there is no log. It fits a terminal of 80 by 24.
pub fn introduction(program: &Command) -> String {
    let [(_, first), ..] = GROUPS;
    format!(
        "{}{}{USAGE}\n`raftscope --help` lists all commands, and `raftscope help COMMAND` has details.\n",
        opening(program),
        command_group(program, "Main commands", first)
    )
}

fn short_overview(program: &Command) -> String {
    format!(
        "{}{USAGE}\n\n{}`raftscope COMMAND -h` explains a command, and --help has all options.\n",
        opening(program),
        command_groups(program)
    )
}

fn overview(program: &Command) -> String {
    let groups = command_groups(program);
    let template =
        format!("{{usage-heading}} {{usage}}\n\n{groups}Options of every command:\n{{options}}{{after-help}}");
    let version = Arg::new("version").short('V').long("version").action(ArgAction::Version);
    let mut command = program
        .clone()
        .mut_args(with_whole_description)
        .disable_help_flag(true)
        .disable_version_flag(true)
        .args([help_flag(), version.help("Print the version.")])
        .help_template(template);
    opening(program) + &command.render_help().to_string()
}

/// Says what the program is, and gives its examples.
fn opening(program: &Command) -> String {
    let about = textwrap::fill(&program.get_about().map(sentence).unwrap_or_default(), NARROW);
    format!("{about}\n\n{}", examples(program, usize::MAX))
}

fn command_groups(program: &Command) -> String {
    GROUPS.map(|(heading, names)| command_group(program, heading, names)).concat()
}

fn command_group(program: &Command, heading: &str, names: &[&str]) -> String {
    let width = names.iter().map(|name| name.len() + 1).fold(9, usize::max);
    let indent = " ".repeat(width + 3);
    let mut text = format!("{heading}:\n");
    for name in names {
        let about = program.find_subcommand(name).and_then(Command::get_about).map(sentence).unwrap_or_default();
        let line = format!("  {name:<width$} {about}");
        text += &textwrap::fill(&line, textwrap::Options::new(NARROW).subsequent_indent(&indent));
        text.push('\n');
    }
    text + "\n"
}

/// Describes the main options of a command, each in one sentence.
fn short_help(command: &Command, program: &Command) -> String {
    let name = command.get_name();
    let main_options = MAIN_OPTIONS.iter().find(|(command, _)| *command == name).map(|(_, options)| *options);
    let shown = with_shared_options(command, program)
        .mut_args(|arg| {
            let Some(long) = arg.get_long() else { return with_whole_description(arg) };
            let position = match main_options {
                Some(options) => position_in(options, long),
                None if declared(command, long).is_some() => Some(0),
                None => None,
            };
            match position {
                Some(position) => with_first_sentence(arg).display_order(position),
                None => arg.hide(true),
            }
        })
        .about(command.get_about().map(sentence).unwrap_or_default())
        .after_help(format!("`raftscope {name} --help` describes every option."));
    render(shown, SHORT_EXAMPLES)
}

fn long_help(command: &Command, program: &Command) -> String {
    let about = command.get_long_about().or(command.get_about()).map(sentence).unwrap_or_default();
    let shown = with_shared_options(command, program).mut_args(with_whole_description).about(about);
    render(in_groups(shown), usize::MAX)
}

/// Gives a command the options that every command has.
fn with_shared_options(command: &Command, program: &Command) -> Command {
    command
        .clone()
        .bin_name(format!("{} {}", program.get_name(), command.get_name()))
        .args(program.get_arguments().cloned())
}

/// Puts the shared options of a command under their headings.
pub fn in_groups(mut command: Command) -> Command {
    for (heading, options) in OPTION_GROUPS {
        for (position, long) in options.split(' ').enumerate() {
            let Some(id) = declared(&command, long).map(|arg| arg.get_id().clone()) else { continue };
            // `mut_arg` also moves the option to the end, which puts the headings in order.
            command = command.mut_arg(id, |arg| arg.help_heading(heading).display_order(position));
        }
    }
    command
}

/// Writes what a command does, then its examples, and then its usage and options. clap's long layout takes three lines
/// for each option, so every kind of help uses the short one.
fn render(command: Command, max_examples: usize) -> String {
    // clap would wrap the examples, and a wrapped command cannot be copied.
    let examples = examples(&command, max_examples);
    let command = command.max_term_width(WIDEST).disable_help_flag(true).arg(help_flag());
    let part = |template: &'static str| command.clone().help_template(template).render_help().to_string();
    format!("{}\n{examples}{}", part("{about}"), part("{usage-heading} {usage}\n\n{all-args}{after-help}"))
}

/// Returns the heading and the first examples of a command, with a blank line after them.
fn examples(command: &Command, max_examples: usize) -> String {
    const COMMENT: &str = "\n  # ";
    let Some(text) = command.get_before_help().map(ToString::to_string) else { return String::new() };
    let end = text.match_indices(COMMENT).nth(max_examples).map_or(text.len(), |(position, _)| position);
    format!("{}\n\n", text.split_at(end).0)
}

fn position_in(options: &str, long: &str) -> Option<usize> {
    options.split(' ').position(|option| option == long)
}

fn help_flag() -> Arg {
    let description = "Print the help. -h is short, and --help is complete.";
    Arg::new("help").short('h').long("help").action(ArgAction::Help).help(description)
}

fn with_whole_description(arg: Arg) -> Arg {
    let Some(description) = arg.get_long_help().or(arg.get_help()).map(sentence) else { return arg };
    with_description(arg, description)
}

fn with_first_sentence(arg: Arg) -> Arg {
    let Some(description) = arg.get_help().map(ToString::to_string) else { return arg };
    let first = description.split_once(". ").map_or(description.as_str(), |(first, _)| first);
    with_description(arg, sentence(first))
}

/// Sets the description of an option, and adds a line with its values.
fn with_description(arg: Arg, description: String) -> Arg {
    let values = arg.get_possible_values();
    let names: Vec<_> = values.iter().filter(|value| !value.is_hide_set()).map(PossibleValue::get_name).collect();
    if names.is_empty() || arg.is_hide_possible_values_set() || !arg.get_action().takes_values() {
        return arg.help(description);
    }
    let description = format!("{description}\nValues: {}", names.join(", "));
    arg.help(description).hide_possible_values(true)
}

/// Restores the full stop that clap removes from a doc comment.
fn sentence(text: impl Display) -> String {
    format!("{}.", text.to_string().trim_end_matches('.'))
}
