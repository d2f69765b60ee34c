//! The `completions` command prints the completion script of a shell.

use clap::{Args, CommandFactory};
use clap_complete::Shell;

use crate::cli::args::invocation::Invocation;
use crate::cli::error::CommandError;
use crate::cli::output::exit::Exit;
use crate::cli::output::terminal::Reporter;

/// Print the completion script of a shell.
#[derive(Args, Debug)]
#[command(before_help = "Examples:
  # Install the completions for bash.
  raftscope completions bash > ~/.local/share/bash-completion/completions/raftscope
  # Install them for zsh.
  raftscope completions zsh > ~/.zfunc/_raftscope
  # Install them for fish.
  raftscope completions fish > ~/.config/fish/completions/raftscope.fish")]
pub struct CompletionsCommand {
    /// Print the script for this shell.
    #[arg(value_name = "SHELL")]
    shell: Shell,
}

impl CompletionsCommand {
    pub fn run(self, _: &Invocation, _: &Reporter) -> Result<Exit, CommandError> {
        let mut script = Vec::new();
        clap_complete::generate(self.shell, &mut crate::cli::Cli::command(), "raftscope", &mut script);
        crate::cli::print(&script)
    }
}
