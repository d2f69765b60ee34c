//! The layout of `--help`: commands by task, one line for each option, and the options for experts last.

use std::ffi::OsString;

use clap::builder::PossibleValue;
use clap::error::ErrorKind;
use clap::{Arg, ArgAction, Command};

const GROUPS: &[(&str, &[&str])] = &[
    ("Find out what is wrong", &["doctor", "audit", "report"]),
    ("Find out who did what", &["history", "why", "restarts"]),
    ("Keep the history", &["record"]),
    ("Go back in time", &["ui", "at", "spec", "state", "diff"]),
    ("Examine the log", &["info", "logs", "timeline", "find", "compare", "export"]),
];

/// In columns.
pub const WIDEST: usize = 110;

/// Options that alter a replay. They join those that `-h` hides.
const FOR_EXPERTS: &[&str] = &["rules", "skip", "patch"];
const EXPERT_HEADING: &str = "Expert options";

/// The text for a request that clap has answered with `answer`. `typed` is the command line.
pub fn text(answer: &clap::Error, command: Command, typed: &[OsString]) -> String {
    if answer.kind() == ErrorKind::DisplayVersion {
        return answer.render().to_string();
    }
    let Some(subcommand) = typed.iter().skip(1).find_map(|word| command.find_subcommand(word)) else {
        let template = format!(
            "{{before-help}}{{about}}\n\n{{usage-heading}} {{usage}}\n\n{}\n\nOptions of every command:\n{{options}}{{after-help}}",
            groups(&command)
        );
        return command
            .mut_args(|arg| arg.help_heading(None).hide_short_help(false))
            .help_template(template)
            .render_help()
            .to_string();
    };
    arranged(subcommand.clone(), &command, !typed.iter().any(|word| word == "-h")).render_help().to_string()
}

/// clap's long layout takes three lines for each option, so both `-h` and `--help` use the short one.
fn arranged(subcommand: Command, parent: &Command, with_experts: bool) -> Command {
    let name = format!("{} {}", parent.get_name(), subcommand.get_name());
    let mut subcommand = subcommand.bin_name(name).max_term_width(WIDEST).args(parent.get_arguments().cloned());
    if let Some(whole) = subcommand.get_long_about().filter(|_| with_experts).cloned() {
        subcommand = subcommand.about(whole);
    }
    let is_for_experts = |arg: &&Arg| arg.is_hide_short_help_set() || FOR_EXPERTS.contains(&arg.get_id().as_str());
    let experts = Vec::from_iter(subcommand.get_arguments().filter(is_for_experts).map(|arg| arg.get_id().clone()));
    // Changing an option moves it to the end, and its heading with it.
    for id in experts {
        subcommand = subcommand.mut_arg(id, |arg| arg.help_heading(EXPERT_HEADING).hide_short_help(!with_experts));
    }
    let subcommand = subcommand.mut_args(|arg| described(arg, with_experts));
    let help = Arg::new("help").short('h').long("help").action(ArgAction::Help).help_heading(None);
    subcommand.disable_help_flag(true).arg(help.help("Print help; -h leaves out the expert options"))
}

/// The values of an option get a line of their own.
fn described(arg: Arg, in_full: bool) -> Arg {
    let Some(help) = arg.get_long_help().filter(|_| in_full).or(arg.get_help()).map(ToString::to_string) else {
        return arg;
    };
    let values = arg.get_possible_values();
    let names = Vec::from_iter(values.iter().filter(|value| !value.is_hide_set()).map(PossibleValue::get_name));
    if names.is_empty() || arg.is_hide_possible_values_set() || !arg.get_action().takes_values() {
        return arg.help(help);
    }
    let help = format!("{help}\nValues: {}", names.join(", "));
    arg.help(help).hide_possible_values(true)
}

fn groups(command: &Command) -> String {
    let line = |name: &&str| Some(format!("  {name:<9} {}\n", command.find_subcommand(name)?.get_about()?));
    let group = |(heading, names): &(&str, &[&str])| {
        format!("{heading}:\n{}", String::from_iter(names.iter().filter_map(line)))
    };
    Vec::from_iter(GROUPS.iter().map(group)).join("\n").trim_end().to_owned()
}
