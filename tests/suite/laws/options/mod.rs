//! On each source, an option takes effect or a message names it.
//!
//! The options come from clap. For each form of a command in `forms.txt`, the law runs a line with and without each
//! sample of `samples.txt`, until the output, the files or the exit code differ. A message that names the option is such
//! a difference. `holding.txt` lists the options that already hold.
//!
//! Here `RAFTSCOPE_CASE` chooses among names such as `audit --prove on ledger`.

mod bench;
mod process;
mod tables;

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use super::support::answer::run_line;
use super::support::recording::{dice_for, is_wanted};
use super::support::tally::Tally;
use crate::support::full;
use bench::Bench;
use tables::{Form, Sample, Tables};

/// The name of `raftscope PATH` in the tables.
const FRONT_PAGE: &str = "front";
/// The cases are split into this many groups, and the sample is one of them.
const SHARES: usize = 60;

/// Returns the long options of each command. The completions have hidden commands and options too.
fn declared_options() -> BTreeMap<String, BTreeSet<String>> {
    let mut commands = BTreeMap::<String, BTreeSet<String>>::new();
    for line in run_line("completions", "fish").stdout.lines().filter(|line| line.starts_with("complete ")) {
        let declaration = line.split(" -d ").next().unwrap();
        let Some(option) = word_after(declaration, " -l ") else { continue };
        let command = word_after(declaration, "using_subcommand ").unwrap_or(FRONT_PAGE);
        commands.entry(command.to_owned()).or_default().insert(format!("--{option}"));
    }
    assert!(commands["audit"].contains("--baseline"), "the completions have a new form");
    commands
}

fn word_after<'l>(line: &'l str, mark: &str) -> Option<&'l str> {
    line.split_once(mark)?.1.split([' ', '"', ';']).next()
}

#[test]
fn every_option_has_a_sample() {
    let tables = Tables::read();
    let mut tally = Tally::default();
    for (command, options) in declared_options() {
        let forms: Vec<_> = tables.forms.iter().filter(|form| form.command() == command).collect();
        tally.require(!forms.is_empty(), "add this command to laws/options/forms.txt", &[&command]);
        for option in options {
            let has_sample = forms.iter().all(|form| !tables.samples(form, &option).is_empty());
            tally.require(has_sample, "add this option to laws/options/samples.txt", &[&format!("{command} {option}")]);
        }
    }
    tally.finish();
}

fn tries_all() -> bool {
    full() || std::env::var_os("RAFTSCOPE_CASE").is_some()
}

#[test]
#[ignore = "runs in CI"]
fn holds() {
    let tables = Tables::read();
    let options = declared_options();
    let mut bench = Bench::new();
    let mut tally = Tally::default();
    for form in &tables.forms {
        for source in &form.sources {
            for option in &options[form.command()] {
                let case = OptionCase { form, source, option };
                let name = case.name();
                let is_in_sample = dice_for(Path::new(&name)).below(SHARES) == 0;
                let is_chosen = is_wanted(&name) && (tries_all() || is_in_sample);
                // The cluster is the source that `--live` chooses.
                let is_given = source == "cluster" && option == "--live";
                if is_chosen && !is_given && !tables.already_holds(form, source, option) {
                    case.check(&tables, &mut bench, &mut tally);
                }
            }
        }
    }
    tally.finish();
}

/// A command that learns to read another kind of source must come under the law for it.
#[test]
#[ignore = "slow"]
fn the_forms_list_every_source_that_answers() {
    let bench = Bench::new();
    let mut tally = Tally::default();
    for form in Tables::read().forms.iter().filter(|form| form.line.contains("{path}")) {
        for source in ["log", "state", "ledger", "cluster"] {
            let line = bench.line(form, source, &Sample::default(), "");
            let answers = !bench.outcome_of(&line).stderr.lines().any(|message| message.starts_with("error: "));
            let is_listed = form.sources.iter().any(|listed| listed == source);
            tally.require(
                answers == is_listed,
                &format!("forms.txt is wrong about {} on {source}", form.name),
                &[&line],
            );
        }
    }
    tally.finish();
}

struct OptionCase<'c> {
    form: &'c Form,
    source: &'c str,
    option: &'c str,
}

impl OptionCase<'_> {
    fn name(&self) -> String {
        format!("{} {} on {}", self.form.name, self.option, self.source)
    }

    fn check(&self, tables: &Tables, bench: &mut Bench, tally: &mut Tally) {
        let mut tried = Vec::new();
        for sample in tables.samples(self.form, self.option) {
            let plain_line = bench.line(self.form, self.source, sample, "");
            let line = bench.line(self.form, self.source, sample, &sample.words);
            let without = bench.run_twice(&plain_line, tally);
            let with = bench.outcome_of(&line);
            // A mistake in a sample would pass for an effect.
            if with.stderr.starts_with("error: invalid value") || with.stderr.contains("No such file") {
                tried.push(format!("{line}  # {}", with.stderr.trim_end()));
                continue;
            }
            if with != without || (with.code == Some(2) && with.stderr.contains(self.option)) {
                println!("{}: {:?} {}", self.name(), with.code, with.stderr.lines().last().unwrap_or_default());
                tally.count_comparison();
                return;
            }
            tried.push(format!("{line}  # exits with {:?}", with.code));
        }
        let complaint = format!("{} changes nothing, and no message names it", self.name());
        tally.require(false, &complaint, &tried.iter().map(String::as_str).collect::<Vec<_>>());
    }
}
