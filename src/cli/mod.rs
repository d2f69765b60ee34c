//! Implements the command line: it parses the arguments, runs one command and returns an exit code.
//!
//! ```text
//! arguments → clap → typed options → the evidence → the library's answer → output → exit code
//! ```
//!
//! `program.rs` declares the commands, `args/` parses and corrects what was typed, `commands/` asks the library, and
//! `output/` prints. `legacy/` keeps the commands and options of the first release working.
//!
//! Only this module prints, parses arguments with clap and decides exit codes.

use std::ffi::OsString;
use std::io::Write;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::thread;

use clap::CommandFactory;

mod args;
mod commands;
mod error;
mod legacy;
mod output;
mod program;

use args::arguments::Arguments;
use args::guess;
use args::parse::{self, ParsedLine, Request};
use args::source::retry;
use error::CommandError;
pub use output::exit::Exit;
use output::terminal::Reporter;
use output::{json_out, pager, streams};
use program::Cli;

/// The size in bytes of the stack for a command with a jq expression. jaq keeps its calls on the stack, and an
/// expression can recurse to any depth. Only the part that is used costs memory.
const JQ_STACK: usize = 256 << 20;

/// The part of the main thread's stack that a jq expression can count on, in bytes.
const MAIN_STACK: usize = if cfg!(windows) { 1 << 20 } else { 6 << 20 };

/// Runs the program with its arguments, of which the first is its own name.
pub fn main(args: impl IntoIterator<Item = OsString>) -> Exit {
    let args: Vec<OsString> = args.into_iter().collect();
    let is_jq = |arg: &str| arg == "find" || arg.starts_with("--jq") || arg.starts_with("--patch");
    // On any thread but the main one, the C library gets memory from the kernel page by page, which takes time.
    if !args.iter().any(|arg| arg.to_str().is_some_and(is_jq)) {
        return run_catching_panics(args);
    }
    let args_for_fallback = args.clone();
    let run = |args, stack| {
        raftscope::support::jq::limit_stack(stack);
        run_catching_panics(args)
    };
    match thread::Builder::new().name("raftscope".into()).stack_size(JQ_STACK).spawn(move || run(args, JQ_STACK)) {
        Ok(running) => running.join().unwrap_or(Exit::Failure),
        // If that much address space is not available, the main thread's stack must do.
        Err(_) => run(args_for_fallback, MAIN_STACK),
    }
}

fn run_catching_panics(args: Vec<OsString>) -> Exit {
    match catch_unwind(AssertUnwindSafe(|| parse_and_run(args))) {
        Ok(exit) => exit,
        Err(_) => report_end(&Reporter::without_options(), Err(CommandError::internal("see the message above"))),
    }
}

fn parse_and_run(args: Vec<OsString>) -> Exit {
    let program = Cli::command();
    let mut arguments = Arguments::split(args, &program);
    let result = match parse::request(&mut arguments, &program) {
        Ok(Request::Command(parsed)) => return run(*parsed, &arguments, &program),
        Ok(Request::Help(text)) if arguments.line.has("no-pager") => print(text.as_bytes()),
        Ok(Request::Help(text)) => print_paged(text.as_bytes()),
        Ok(Request::Introduction(text)) => {
            streams::write_stderr_line(text.trim_end());
            Ok(Exit::Failure)
        }
        Err(error) => Err(error),
    };
    report_end(&Reporter::without_options(), result)
}

fn run(mut parsed: ParsedLine, arguments: &Arguments, program: &clap::Command) -> Exit {
    let invocation = parsed.invocation.clone();
    let mut reporter = Reporter::new(&parsed.messages);
    if !invocation.command.shows_job_status {
        reporter = reporter.without_job_status();
    }
    if invocation.command.is_listing || invocation.follows() {
        streams::stop_at_closed_pipe();
    }
    parsed.cluster.select();

    let result = retry::past_compactions(&reporter, || parsed.take_command()?.run(&invocation, &reporter));
    let result = result.map_err(|error| guess::explain_failure(error, arguments, program));
    if result.is_ok() && invocation.command.suggests_commands {
        parsed.cluster.explain_suggestions(&reporter);
    }
    finish(&reporter, result)
}

/// Writes what the pager still holds, and returns the exit code of a command that has run.
fn finish(reporter: &Reporter, result: Result<Exit, CommandError>) -> Exit {
    let result = result.and_then(|exit| {
        pager::finish().map_err(CommandError::output)?;
        Ok(exit)
    });
    let exit = report_end(reporter, result);
    if let Some(note) = json_out::note() {
        reporter.note(note);
    }
    exit
}

/// Returns the exit code for a result. Unless the run succeeded, it prints the held messages and any error.
fn report_end(reporter: &Reporter, result: Result<Exit, CommandError>) -> Exit {
    // The output must come before the error.
    let _ = pager::finish();
    let exit = match &result {
        Ok(exit) => *exit,
        Err(error) => Exit::from(error),
    };
    if exit != Exit::Success {
        reporter.release();
    }
    if let Err(error) = &result {
        reporter.error(error);
    }
    exit
}

/// Writes a complete text to stdout.
fn print(text: &[u8]) -> Result<Exit, CommandError> {
    pager::print(text).map_err(CommandError::output)?;
    Ok(Exit::Success)
}

/// Writes `text` to stdout, or to the pager if it is longer than the terminal.
fn print_paged(text: &[u8]) -> Result<Exit, CommandError> {
    pager::allow();
    pager::Out.write_all(text).and_then(|()| pager::finish()).map_err(CommandError::output)?;
    Ok(Exit::Success)
}
