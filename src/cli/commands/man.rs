//! The `man` command prints a manual page as roff. A terminal gets the same descriptions as plain text.

use clap::{Args, CommandFactory};
use raftscope::types::suggest;

use crate::cli::args::help;
use crate::cli::args::invocation::Invocation;
use crate::cli::error::CommandError;
use crate::cli::output::exit::Exit;
use crate::cli::output::terminal::{self, Reporter};

/// Print the manual page, of raftscope or of one command.
#[derive(Args, Debug)]
#[command(before_help = "Examples:
  # Read the main page.
  raftscope man | man -l -
  # Read the page of one command.
  raftscope man logs | man -l -
  # Save that page.
  raftscope man logs > raftscope-logs.1")]
pub struct ManCommand {
    /// COMMAND is the command to describe. Without it, `man` prints the main page.
    #[arg(value_name = "COMMAND")]
    command: Option<String>,
}

impl ManCommand {
    pub fn run(self, _: &Invocation, _: &Reporter) -> Result<Exit, CommandError> {
        let mut page = crate::cli::Cli::command();
        page.build();
        if let Some(name) = &self.command {
            let hint = suggest::hint(name, page.get_subcommands().map(clap::Command::get_name));
            let subcommand = page.find_subcommand(name).cloned();
            page = subcommand.ok_or_else(|| CommandError::usage(format!("man: there is no command `{name}`{hint}")))?;
        }
        if terminal::width().is_some() {
            return crate::cli::print_paged(
                help::in_full(&crate::cli::Cli::command(), self.command.as_deref()).as_bytes(),
            );
        }
        let examples = page.get_before_help().map(examples).unwrap_or_default();
        let mut roff = Vec::new();
        clap_mangen::Man::new(help::in_groups(page)).render(&mut roff).map_err(CommandError::output)?;
        roff.extend_from_slice(examples.as_bytes());
        crate::cli::print(&roff)
    }
}

/// Writes the examples of `--help` as a section of roff, because clap_mangen leaves them out.
fn examples(help: &clap::builder::StyledStr) -> String {
    let mut section = ".SH EXAMPLES\n.nf\n".to_owned();
    // Its first line is the heading.
    for line in help.to_string().lines().skip(1) {
        // `\&` keeps a line from being taken for a request.
        section += "\\&";
        section +=
            &line.strip_prefix("  ").unwrap_or(line).replace('\\', "\\e").replace('-', "\\-").replace('\'', "\\(aq");
        section.push('\n');
    }
    section + ".fi\n"
}
