//! raftscope accepts each command and option that it suggests. The suggestions come from the snapshots of its answers,
//! and from the messages in its source.

use std::collections::BTreeSet;
use std::fs;

use regex_lite::Regex;

use crate::support::declared;
use crate::support::files::repository_files;
use crate::support::run::raftscope;
use crate::support::source::read_code;

/// These name a form of the command line, and are not meant to be typed.
const GENERAL_FORMS: [&str; 5] = ["PATH", "COMMAND --help", "COMMAND -h", "help COMMAND", "audit --db"];

fn snapshots() -> Vec<String> {
    let files = repository_files(&["tests/suite"], &["snap"]);
    files.iter().map(|file| fs::read_to_string(file).unwrap()).collect()
}

/// Returns the arguments of each command that a text quotes, that follows `Next:`, or that has an indented line.
fn suggested_in(text: &str, pattern: &Regex) -> Vec<String> {
    let lines = text.lines().filter(|line| line.contains("raftscope ") && !line.starts_with("$ "));
    let found = lines.flat_map(|line| pattern.captures_iter(line));
    found.filter_map(|groups| Some(groups.get(1).or(groups.get(2))?.as_str().to_owned())).collect()
}

/// The program reads its arguments in order, so it prints the help only if all before `--help` are valid. That also
/// keeps a command with `--live` from running.
fn is_accepted(line: &str) -> bool {
    let Some(words) = shlex::split(line) else { return false };
    let mut arguments: Vec<&str> =
        words.iter().map(String::as_str).take_while(|word| !["--", ">", "|"].contains(word)).collect();
    if arguments.first() != Some(&"help") {
        arguments.push("--help");
    }
    raftscope(arguments).code == 0
}

#[test]
#[ignore = "runs in CI"]
fn each_suggested_command_is_accepted() {
    let names: Vec<String> = declared::commands().into_iter().map(|command| command.name).collect();
    let names = names.join("|");
    let in_answer = Regex::new(&format!("`raftscope ([^`]+)`|(?:^ +|Next: )raftscope ((?:{names}) [^`]*)$")).unwrap();
    let mut lines = BTreeSet::new();
    for snapshot in snapshots() {
        lines.extend(suggested_in(&snapshot, &in_answer));
    }
    // A message with a placeholder is complete only in an answer.
    let in_message = Regex::new(r"`raftscope ([^`{\\]+)`").unwrap();
    for file in repository_files(&["src", "engine/src"], &["rs"]) {
        if !file.ends_with("tests.rs") && fs::read_to_string(&file).unwrap().contains("`raftscope ") {
            let code = read_code(&file);
            lines.extend(suggested_in(code.split("\nmod tests {").next().unwrap(), &in_message));
        }
    }
    lines.retain(|line| !GENERAL_FORMS.contains(&line.as_str()));
    assert!(lines.len() > 150, "only {} suggestions were found", lines.len());
    let refused: Vec<_> = lines.iter().filter(|line| !is_accepted(line)).collect();
    assert!(refused.is_empty(), "{refused:#?}");
}

#[test]
#[ignore = "runs in CI"]
fn each_suggested_option_belongs_to_the_command_that_suggests_it() {
    let commands = declared::commands();
    let quoted = Regex::new("`raftscope [^`]*`[^;]*|`[^`]*`").unwrap();
    let advice = Regex::new(r"\b(?:add|use|see|give|write|try|nothing with) --([a-z-]+)").unwrap();
    let mut count = 0;
    let mut wrong = BTreeSet::new();
    for snapshot in snapshots() {
        let mut command = None;
        for line in snapshot.lines() {
            if let Some(typed) = line.strip_prefix("$ ") {
                let name = typed.strip_prefix("raftscope ").and_then(|rest| rest.split(' ').next());
                command = commands.iter().find(|command| Some(&*command.name) == name);
                continue;
            }
            let (Some(command), Some(message)) = (command, line.strip_prefix("[stderr] ")) else { continue };
            // A quoted command has options of its own.
            for groups in advice.captures_iter(&quoted.replace_all(message, "")) {
                count += 1;
                if !command.options.iter().any(|option| option.name == groups[1]) {
                    wrong.insert(format!("{}: {message}", command.name));
                }
            }
        }
    }
    assert!(count > 20, "only {count} suggestions were found");
    assert!(wrong.is_empty(), "{wrong:#?}");
}
