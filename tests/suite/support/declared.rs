//! All commands and options that the program has, hidden ones too: the completions for fish name each on a line.

use std::process::Command;

pub struct DeclaredCommand {
    pub name: String,
    pub options: Vec<DeclaredOption>,
}

pub struct DeclaredOption {
    /// Without dashes.
    pub name: String,
    pub takes_value: bool,
    /// All that it accepts, if they are a fixed list.
    pub values: Vec<String>,
}

/// Every command but `help`.
pub fn commands() -> Vec<DeclaredCommand> {
    let output = Command::new(env!("CARGO_BIN_EXE_raftscope")).args(["completions", "fish"]).output().unwrap();
    let script = String::from_utf8(output.stdout).unwrap();
    let lines = || script.split("\ncomplete -c raftscope -n ").skip(1);
    let names =
        lines().filter_map(|line| line.strip_prefix("\"__fish_raftscope_needs_command\" -f -a \"")?.split('"').next());
    let commands = names.filter(|name| *name != "help").map(|name| {
        let own = format!("\"__fish_raftscope_using_subcommand {name}\" ");
        let options = lines().filter_map(|line| option(line.strip_prefix(&own)?)).collect();
        DeclaredCommand { name: name.to_owned(), options }
    });
    let commands: Vec<_> = commands.collect();
    assert!(commands.len() > 10 && commands.iter().all(|command| command.options.len() > 3));
    commands
}

/// `-s o -l output -d 'Where to' -r -f -a "table\t'Columns'\njson\t'Lines'"`
fn option(line: &str) -> Option<DeclaredOption> {
    let name = line.split("-l ").nth(1)?.split_whitespace().next()?.to_owned();
    let (about, values) = line.rsplit_once(" -a \"").unwrap_or((line, ""));
    let values: Vec<_> = values.lines().filter_map(|value| Some(value.split_once("\\t")?.0.to_owned())).collect();
    assert!(name != "format" || !values.is_empty(), "{line}");
    Some(DeclaredOption { name, takes_value: about.contains("' -r"), values })
}
