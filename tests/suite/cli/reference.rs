//! Makes `docs/commands.md` from the help of each command. `BLESS=1` rewrites the page.

use std::fmt::Write;
use std::path::Path;

use crate::support::commands::run_to;
use crate::support::declared;
use crate::support::printed::one_line;

const INTRODUCTION: &str = "\
<!-- A test makes this page from the program's help, so do not edit it by hand. -->

# Commands

For all options of a command, with examples, run `raftscope COMMAND --help` or `raftscope man COMMAND | man -l -`. \
`-h` has only the main ones.

| command | what it does |
| --- | --- |
";

const CONCLUSION: &str = "
`_state` and `_logs` stand for `state` and `logs --json`, as in old releases of Nomad. The older commands `watch` and \
`blame` still work.

The reference explains [names](reference.md#names), [moments](reference.md#moments) and \
[exit codes](reference.md#exit-codes).
";

fn help_of(command: &str) -> String {
    run_to(0, &["help", command]).stdout
}

/// Lists the commands of the program's help, in the same order.
fn page() -> String {
    let overview = run_to(0, &["--help"]).stdout;
    let mut listed = Vec::new();
    for command in declared::commands() {
        if let Some(place) = overview.find(&format!("\n  {}  ", command.name)) {
            listed.push((place, command.name));
        }
    }
    listed.sort();

    let mut page = INTRODUCTION.to_owned();
    for (_, name) in listed {
        let summary = one_line(help_of(&name).split("\n\n").next().unwrap());
        writeln!(page, "| `{name}` | {summary} |").unwrap();
    }
    page + CONCLUSION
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

/// Returns the long name of the option that this line of a help begins to describe.
fn described_option(line: &str) -> Option<&str> {
    // clap aligns the long names, whether or not a short name comes before them.
    line.get(6..)?.strip_prefix("--")?.split(' ').next()
}

/// The manual lists no options, so the help must have them all.
#[test]
fn the_help_describes_every_option() {
    for command in declared::commands() {
        let help = help_of(&command.name);
        let described: Vec<_> = help.lines().filter_map(described_option).collect();
        for option in command.options.iter().filter(|option| option.name != "help") {
            assert!(described.contains(&option.name.as_str()), "{} lacks --{}", command.name, option.name);
        }
    }
}
