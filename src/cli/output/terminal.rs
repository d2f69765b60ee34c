//! What the terminal can show, and what is said on stderr.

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

/// The width of the terminal that stdout is; `None` when it is none.
pub fn width() -> Option<usize> {
    let out = io::stdout();
    if !out.is_terminal() {
        return None;
    }
    let columns = env::var("COLUMNS").ok().and_then(|c| c.parse().ok()).filter(|c| *c > 0);
    columns.or_else(|| terminal_size::terminal_size_of(out).map(|(w, _)| usize::from(w.0))).or(Some(80))
}

/// The number of lines that the terminal shows; `None` if stdout is none.
pub fn height() -> Option<usize> {
    let out = io::stdout();
    let size = if out.is_terminal() { terminal_size::terminal_size_of(out) } else { None };
    size.map(|(_, height)| usize::from(height.0)).filter(|height| *height > 0)
}

/// Whether a stream gets colours. The option wins over the environment, and NO_COLOR over the other variables.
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
    /// The least level that is shown; `None` for silence.
    least: Option<Level>,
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

/// A command fails this early or not at all, and `--follow` must not collect messages for ever.
const REMEMBERED_MESSAGES: usize = 100;

impl Reporter {
    pub fn new(flags: &MessageFlags) -> Self {
        let least = if flags.quiet { Level::Warning } else { Level::Note };
        let progress = if flags.quiet { ProgressWhen::Never } else { flags.progress.unwrap_or_default() };
        let color = use_color(flags.color.unwrap_or_default(), io::stderr().is_terminal());
        Reporter {
            least: Some(least),
            verbose: flags.verbose,
            shows_job_status: true,
            states_version: false,
            color,
            progress,
            held: flags.quiet.then(Rc::default),
            attempts: Rc::default(),
        }
    }

    /// For what goes wrong before the options are known.
    pub fn without_options() -> Self {
        Reporter {
            least: Some(Level::Note),
            verbose: false,
            shows_job_status: true,
            states_version: false,
            color: false,
            progress: ProgressWhen::Never,
            held: None,
            attempts: Rc::default(),
        }
    }

    /// A copy of this reporter that prints warnings and errors, but no notes or progress.
    pub fn quieter(&self) -> Self {
        Reporter { least: self.least.map(|_| Level::Warning), progress: ProgressWhen::Never, ..self.clone() }
    }

    /// A copy of this reporter that prints notes about the stored status of jobs only with `--verbose`.
    pub fn without_job_status(&self) -> Self {
        Reporter { shows_job_status: false, ..self.clone() }
    }

    /// A copy of this reporter that prints notes about the inferred version only with `--verbose`.
    pub fn without_version(&self) -> Self {
        Reporter { states_version: true, ..self.without_job_status() }
    }

    /// For a command without an end: no warning waits for one, and there is no progress.
    pub fn immediate(&self) -> Self {
        Reporter { held: None, progress: ProgressWhen::Never, ..self.clone() }
    }

    /// For a run that writes a ledger. Its answer does not say what happened to that file, so even a quiet run warns.
    pub fn for_ledger(&self) -> Self {
        if self.is_quiet() { self.immediate() } else { self.clone() }
    }

    /// The command runs again.
    pub fn begin_again(&self) {
        let Attempts { earlier, current } = &mut *self.attempts.borrow_mut();
        earlier.append(current);
    }

    /// Only warnings and errors are wanted.
    pub fn is_quiet(&self) -> bool {
        self.least.is_none_or(|least| least >= Level::Warning)
    }

    /// One that says nothing, for a second run over the same evidence.
    pub fn muted(&self) -> Self {
        Reporter { least: None, progress: ProgressWhen::Never, ..self.clone() }
    }

    /// The progress of a pass over the entries from `first` to `last`; `what` is a verb.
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

    /// Printed only with `--verbose`.
    pub fn detail(&self, text: &str) {
        if self.verbose && !self.is_quiet() {
            self.line_of("detail", "2", text);
        }
    }

    pub fn note(&self, text: impl Into<String>) {
        self.say(Level::Note, &text.into());
    }

    pub fn warn(&self, text: impl Into<String>) {
        self.say(Level::Warning, &text.into());
    }

    /// Warns once, even if `--quiet` is given and the command succeeds.
    pub fn warn_always(&self, text: &str) {
        if !self.attempts.borrow().current.iter().any(|said| said == text) {
            self.immediate().warn(text);
        }
    }

    fn say(&self, level: Level, text: &str) {
        let color = if level == Level::Note { "36" } else { "33" };
        let Attempts { earlier, current } = &mut *self.attempts.borrow_mut();
        if self.least.is_none_or(|least| level < least) || earlier.iter().any(|said| said == text) {
            return;
        }
        if current.len() < REMEMBERED_MESSAGES {
            current.push(text.to_owned());
        }
        match &self.held {
            Some(held) => held.borrow_mut().push(text.to_owned()),
            None => self.line_of(level.word(), color, text),
        }
    }

    /// Prints the warnings that `--quiet` held back: the command did not succeed.
    pub fn release(&self) {
        let held = self.held.as_ref().map(|held| held.take());
        for text in held.into_iter().flatten() {
            self.line_of(Level::Warning.word(), "33", &text);
        }
    }

    /// Prints the error that ends the run, unless it is one that needs no words.
    pub fn error(&self, error: &CommandError) {
        if Exit::from(error) != Exit::Success {
            self.line_of("error", "1;31", &error.to_string());
        }
    }

    fn line_of(&self, word: &str, color: &str, text: &str) {
        let width = terminal_size::terminal_size_of(io::stderr()).map(|(width, _)| usize::from(width.0));
        let text = hanging(&format!("{word}: {}", visible(text)), width.filter(|width| *width > 0)).join("\n");
        let painted = || text.replacen(word, &format!("\x1b[{color}m{word}\x1b[0m"), 1);
        say(&if self.color { painted() } else { text });
    }
}

impl Notes for &Reporter {
    fn add(&mut self, level: Level, text: String) {
        self.say(level, &text);
    }

    fn wants_details(&self) -> bool {
        self.verbose
    }

    fn note_on_version(&mut self, text: String) {
        if !self.states_version || self.verbose {
            self.say(Level::Note, &text);
        }
    }

    fn warn_of_version(&mut self, text: String) {
        if !self.states_version || self.verbose {
            self.say(Level::Warning, &text);
        }
    }

    fn note_on_job_status(&mut self, text: String) {
        if self.shows_job_status || self.verbose {
            self.say(Level::Note, &text);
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

/// Prints a line of other people's making on stderr, harmless but else as it is.
pub fn plain(text: &str) {
    say(&visible(text));
}

/// Writes a line on stderr, after the output if a pager holds that back.
fn say(line: &str) {
    if !pager::keeps(line) {
        streams::write_stderr_line(line);
    }
}
