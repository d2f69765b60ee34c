//! Makes `docs/commands.md` from the help of each command. `BLESS=1` rewrites the page.

use std::collections::BTreeMap;
use std::fmt::Write;
use std::path::Path;

use crate::support::commands::run_to;
use crate::support::declared;
use crate::support::printed::one_line;

const INTRODUCTION: &str = "\
# Commands

This page has the options of [`audit`](#options-of-audit), [`state`](#options-of-state) and [`logs`](#options-of-logs), \
and [those that many commands share](#shared-options). For all options of any command, with examples, run \
`raftscope COMMAND --help` or `raftscope man COMMAND | man -l -`; `-h` has only the main ones. `_state` and `_logs` \
stand for `state` and `logs --json`, as in old releases of Nomad. The older commands `watch` and `blame` still work.

A test makes this page from the program's help, so do not edit it by hand.
";

/// Each of these commands gets a section with the options that are not shared.
const MAIN_COMMANDS: [&str; 3] = ["audit", "state", "logs"];

/// An option is described under "Shared options" if this many commands describe it in the same words.
const SHARED_BY: usize = 4;

/// An option.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
struct HelpItem {
    /// `-o, --output <FILE>`
    spelling: String,
    description: String,
}

#[derive(Default)]
struct CommandHelp {
    name: String,
    summary: String,
    options: Vec<HelpItem>,
}

impl HelpItem {
    fn long_name(&self) -> &str {
        self.spelling.split(' ').find(|word| word.starts_with("--")).unwrap()
    }

    fn line(&self) -> String {
        format!("- `{}`: {}\n", self.spelling, with_code(&self.description))
    }
}

impl CommandHelp {
    fn of(name: &str) -> Self {
        let mut help = CommandHelp { name: name.to_owned(), ..CommandHelp::default() };
        for paragraph in run_to(0, &["help", name]).stdout.split("\n\n") {
            let (first, rest) = paragraph.split_once('\n').unwrap_or((paragraph, ""));
            match first {
                "Examples:" => {}
                _ if first.ends_with(':') && rest.trim_start().starts_with('-') => help.options.extend(items(rest)),
                _ if help.summary.is_empty() => help.summary = one_line(paragraph),
                _ => {}
            }
        }
        help.options.retain(|option| option.long_name() != "--help");
        help
    }
}

/// Writes options and variables as code, unless they are part of a longer piece of code.
fn with_code(text: &str) -> String {
    let word_with_code = |word: &str| {
        let core = word.trim_end_matches([',', '.', ';', ':']);
        if core.starts_with("--") || core.starts_with('$') {
            word.replacen(core, &format!("`{core}`"), 1)
        } else {
            word.to_owned()
        }
    };
    let parts = text.split('`').enumerate().map(|(place, part)| {
        if place % 2 == 1 { part.to_owned() } else { part.split(' ').map(word_with_code).collect::<Vec<_>>().join(" ") }
    });
    parts.into_iter().collect::<Vec<_>>().join("`")
}

/// Reads clap's list of two columns.
fn items(list: &str) -> Vec<HelpItem> {
    let mut items: Vec<HelpItem> = Vec::new();
    for line in list.lines() {
        let text = line.trim_start();
        if line.len() - text.len() <= 6 {
            let (spelling, description) = text.split_once("  ").unwrap_or((text, ""));
            items.push(HelpItem { spelling: spelling.to_owned(), description: one_line(description) });
        } else {
            let item = items.last_mut().unwrap();
            item.description = one_line(&format!("{} {text}", item.description));
        }
    }
    items
}

/// Returns the most common description of each option that enough commands have, in the order of the names.
fn shared_options(commands: &[CommandHelp]) -> Vec<&HelpItem> {
    let mut counts = BTreeMap::<&HelpItem, usize>::new();
    for option in commands.iter().flat_map(|command| &command.options) {
        *counts.entry(option).or_default() += 1;
    }
    let mut candidates: Vec<_> = counts.into_iter().filter(|(_, count)| *count >= SHARED_BY).collect();
    candidates.sort_by_key(|(option, count)| (option.long_name(), std::cmp::Reverse(*count)));
    candidates.dedup_by_key(|(option, _)| option.long_name());
    candidates.into_iter().map(|(option, _)| option).collect()
}

fn page() -> String {
    let overview = run_to(0, &["--help"]).stdout;
    let declared = declared::commands();
    let place = |name: &str| overview.find(&format!("\n  {name}  "));
    let mut commands: Vec<_> = declared.iter().map(|command| CommandHelp::of(&command.name)).collect();
    for (help, command) in commands.iter().zip(&declared) {
        for name in command.options.iter().map(|option| format!("--{}", option.name)).filter(|name| name != "--help") {
            assert!(help.options.iter().any(|option| option.long_name() == name), "{} lacks {name}", help.name);
        }
    }
    commands.sort_by_key(|command| place(&command.name).unwrap_or(usize::MAX));
    let shared = shared_options(&commands);

    let mut page = format!("{INTRODUCTION}\n| command | what it does |\n| --- | --- |\n");
    for CommandHelp { name, summary, .. } in commands.iter().filter(|command| place(&command.name).is_some()) {
        writeln!(page, "| `{name}` | {summary} |").unwrap();
    }
    let about_paths = overview.split("\n\n").find(|paragraph| paragraph.starts_with("PATH is ")).unwrap();
    writeln!(page, "\n{}", with_code(&one_line(about_paths))).unwrap();
    page += "\nThe reference lists [the exit codes](reference.md#exit-codes).\n";
    for name in MAIN_COMMANDS {
        let command = commands.iter().find(|command| command.name == name).unwrap();
        writeln!(page, "\n## Options of `{name}`\n").unwrap();
        page.extend(command.options.iter().filter(|option| !shared.contains(option)).map(HelpItem::line));
    }
    page +=
        "\n## Shared options\n\nEvery command also takes `--help`, and `raftscope --version` prints the version.\n\n";
    page.extend(shared.iter().map(|option| option.line()));
    page
}

#[test]
fn the_command_reference_is_made_from_the_help() {
    let file = Path::new(env!("CARGO_MANIFEST_DIR")).join("docs/commands.md");
    if std::env::var_os("BLESS").is_some() {
        std::fs::write(&file, page()).unwrap();
    } else {
        assert!(
            std::fs::read_to_string(&file).unwrap() == page(),
            "docs/commands.md is stale; run this test with BLESS=1"
        );
    }
}
