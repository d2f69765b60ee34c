//! Finds the size and the colours of the terminal, and prints messages on stderr through the `Reporter`.

use std::cell::RefCell;
use std::env;
use std::io::{self, IsTerminal};
use std::rc::Rc;

use raftscope::render::text::{hanging, visible};
use raftscope::replay::Subscriber;
use raftscope::replay::notes::{Level, Notes};
use raftscope::types::Index;

use super::exit::Exit;
use super::progress::{Progress, ProgressWhen};
use super::{pager, streams};
use crate::cli::args::flags::{ColorWhen, MessageFlags};
use crate::cli::error::CommandError;

// These are the terminal's codes for the colour of the word that begins a message.
const DIM: &str = "2";
const CYAN: &str = "36";
const YELLOW: &str = "33";
const BOLD_RED: &str = "1;31";

/// Returns the width of the terminal, or `None` if stdout is not a terminal.
pub fn width() -> Option<usize> {
    let out = io::stdout();
    if !out.is_terminal() {
        return None;
    }
    if let Ok(text) = env::var("COLUMNS")
        && let Ok(columns @ 1..) = text.parse::<usize>()
    {
        return Some(columns);
    }
    Some(terminal_size::terminal_size_of(out).map_or(80, |(width, _)| usize::from(width.0)))
}

/// Returns the number of lines that the terminal shows, or `None` if stdout is not a terminal.
pub fn height() -> Option<usize> {
    let out = io::stdout();
    let size = if out.is_terminal() { terminal_size::terminal_size_of(out) } else { None };
    size.map(|(_, height)| usize::from(height.0)).filter(|height| *height > 0)
}

/// Returns true if a stream gets colours. The option wins over the environment, and NO_COLOR over the other variables.
pub fn use_color(when: ColorWhen, terminal: bool) -> bool {
    match when {
        ColorWhen::Always => true,
        ColorWhen::Never => false,
        ColorWhen::Auto if env::var_os("NO_COLOR").is_some_and(|v| !v.is_empty()) => false,
        ColorWhen::Auto if env::var_os("CLICOLOR_FORCE").is_some_and(|v| !v.is_empty() && v != "0") => true,
        ColorWhen::Auto => {
            let dumb = env::var_os("TERM").is_some_and(|t| t == "dumb");
            let off = env::var_os("CLICOLOR").is_some_and(|v| v == "0");
            terminal && !dumb && !off
        }
    }
}

/// Prints notes, warnings, errors and progress on stderr.
#[derive(Clone, Debug)]
pub struct Reporter {
    /// The lowest level that is shown, or `None` if no note or warning is.
    min_level: Option<Level>,
    verbose: bool,
    /// False if the answer does not show the status that Nomad stored for a job.
    shows_job_status: bool,
    /// True if the answer itself says that other versions of Nomad would give another one.
    states_version: bool,
    color: bool,
    progress: ProgressWhen,
    /// With `--quiet`, warnings wait here until it is known whether the command succeeds.
    held: Option<Rc<RefCell<Vec<String>>>>,
    attempts: Rc<RefCell<Attempts>>,
}

/// Keeps a command that runs again from repeating its messages.
#[derive(Debug, Default)]
struct Attempts {
    earlier: Vec<String>,
    current: Vec<String>,
}

/// A command that has to run again fails within this many messages, and `--follow` must not collect them for ever.
const REMEMBERED_MESSAGES: usize = 100;

impl Reporter {
    pub fn new(flags: &MessageFlags) -> Self {
        let min_level = if flags.quiet { Level::Warning } else { Level::Note };
        let progress = if flags.quiet { ProgressWhen::Never } else { flags.progress.unwrap_or_default() };
        let color = use_color(flags.color.unwrap_or_default(), io::stderr().is_terminal());
        Reporter {
            min_level: Some(min_level),
            verbose: flags.verbose,
            shows_job_status: true,
            states_version: false,
            color,
            progress,
            held: flags.quiet.then(Rc::default),
            attempts: Rc::default(),
        }
    }

    /// Returns a reporter for what goes wrong before the options are known.
    pub fn without_options() -> Self {
        Reporter {
            min_level: Some(Level::Note),
            verbose: false,
            shows_job_status: true,
            states_version: false,
            color: false,
            progress: ProgressWhen::Never,
            held: None,
            attempts: Rc::default(),
        }
    }

    /// Returns a copy that prints warnings and errors, but no notes or progress.
    pub fn quieter(&self) -> Self {
        Reporter { min_level: self.min_level.map(|_| Level::Warning), progress: ProgressWhen::Never, ..self.clone() }
    }

    /// Returns a copy that prints notes about the stored status of jobs only with `--verbose`.
    pub fn without_job_status(&self) -> Self {
        Reporter { shows_job_status: false, ..self.clone() }
    }

    /// Returns a copy that prints notes about the inferred version, and about job status, only with `--verbose`.
    pub fn without_version(&self) -> Self {
        Reporter { states_version: true, ..self.without_job_status() }
    }

    /// Returns a copy that never holds a warning back and shows no progress, as a command without an end needs.
    pub fn immediate(&self) -> Self {
        Reporter { held: None, progress: ProgressWhen::Never, ..self.clone() }
    }

    /// Returns a copy for a run that writes a ledger. The answer does not say what happened to that file, so even a
    /// quiet run warns.
    pub fn for_ledger(&self) -> Self {
        if self.is_quiet() { self.immediate() } else { self.clone() }
    }

    /// Marks the start of another attempt at the command, which does not repeat the messages of the earlier ones.
    pub fn begin_again(&self) {
        let Attempts { earlier, current } = &mut *self.attempts.borrow_mut();
        earlier.append(current);
    }

    /// Returns true if notes are not printed.
    pub fn is_quiet(&self) -> bool {
        self.min_level.is_none_or(|min_level| min_level >= Level::Warning)
    }

    /// Returns a copy that prints no notes, warnings or progress, for a second run over the same evidence.
    pub fn muted(&self) -> Self {
        Reporter { min_level: None, progress: ProgressWhen::Never, ..self.clone() }
    }

    /// Starts the progress bar of a pass over the entries from `first` to `last`. `what` is a verb.
    pub fn progress(&self, what: &'static str, first: Index, last: Index) -> Progress {
        Progress::new(self.progress, what, first, last)
    }

    #[cfg(feature = "live")]
    pub fn live_progress(&self) -> raftscope::live::ProgressListener {
        super::progress::of_cluster(self.progress)
    }

    pub fn is_verbose(&self) -> bool {
        self.verbose
    }

    /// Prints a message only with `--verbose`.
    pub fn detail(&self, text: &str) {
        if self.verbose && !self.is_quiet() {
            self.print_message("detail", DIM, text);
        }
    }

    pub fn note(&self, text: impl Into<String>) {
        self.report(Level::Note, &text.into());
    }

    pub fn warn(&self, text: impl Into<String>) {
        self.report(Level::Warning, &text.into());
    }

    /// Warns once, even if `--quiet` is given and the command succeeds.
    pub fn warn_always(&self, text: &str) {
        if !self.attempts.borrow().current.iter().any(|message| message == text) {
            self.immediate().warn(text);
        }
    }

    fn report(&self, level: Level, text: &str) {
        let color = if level == Level::Note { CYAN } else { YELLOW };
        let Attempts { earlier, current } = &mut *self.attempts.borrow_mut();
        if self.min_level.is_none_or(|min_level| level < min_level) || earlier.iter().any(|message| message == text) {
            return;
        }
        if current.len() < REMEMBERED_MESSAGES {
            current.push(text.to_owned());
        }
        match &self.held {
            Some(held) => held.borrow_mut().push(text.to_owned()),
            None => self.print_message(level.word(), color, text),
        }
    }

    /// Prints the warnings that `--quiet` has held back. Call it when the command does not succeed.
    pub fn release(&self) {
        let Some(held) = &self.held else { return };
        for text in held.take() {
            self.print_message(Level::Warning.word(), YELLOW, &text);
        }
    }

    /// Prints the error that ends the run, unless it counts as a success, as a closed pipe does.
    pub fn error(&self, error: &CommandError) {
        if Exit::from(error) != Exit::Success {
            self.print_message("error", BOLD_RED, &error.to_string());
        }
    }

    fn print_message(&self, word: &str, color: &str, text: &str) {
        let width = terminal_size::terminal_size_of(io::stderr()).map(|(width, _)| usize::from(width.0));
        let text = hanging(&format!("{word}: {}", visible(text)), width.filter(|width| *width > 0)).join("\n");
        if self.color {
            write_line(&text.replacen(word, &format!("\x1b[{color}m{word}\x1b[0m"), 1));
        } else {
            write_line(&text);
        }
    }
}

impl Notes for &Reporter {
    fn add(&mut self, level: Level, text: String) {
        self.report(level, &text);
    }

    fn wants_details(&self) -> bool {
        self.verbose
    }

    fn note_on_version(&mut self, text: String) {
        if !self.states_version || self.verbose {
            self.report(Level::Note, &text);
        }
    }

    fn warn_of_version(&mut self, text: String) {
        if !self.states_version || self.verbose {
            self.report(Level::Warning, &text);
        }
    }

    fn note_on_job_status(&mut self, text: String) {
        if self.shows_job_status || self.verbose {
            self.report(Level::Note, &text);
        }
    }

    fn warn_despite_quiet(&mut self, text: String) {
        self.warn_always(&text);
    }

    fn add_detail(&mut self, text: String) {
        self.detail(&text);
    }

    fn replay_progress(&self, first: Index, last: Index) -> Box<dyn Subscriber> {
        Box::new(self.progress("replaying", first, last))
    }
}

/// Prints a line from a jq expression on stderr, unchanged except that control characters are escaped.
pub fn plain(text: &str) {
    write_line(&visible(text));
}

/// Writes a line on stderr, after the output if a pager holds that back.
fn write_line(line: &str) {
    if !pager::defer_message(line) {
        streams::write_stderr_line(line);
    }
}
