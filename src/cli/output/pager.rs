//! Sends output through a pager if it is longer than the terminal.
//!
//! On a terminal, output is held back until the command is done, and later messages wait until it has been shown. The
//! program has one standard output, so this state is global.

use std::io::{self, Write};
use std::path::Path;
use std::process::{Command, ExitStatus, Stdio};
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use super::streams;
use super::terminal::{self, Reporter};

const DEFAULT_PAGER: &str = "less";

#[derive(Default)]
struct Page {
    /// The output that is held back, or `None` if output goes straight to standard output.
    text: Option<Vec<u8>>,
    /// The lines for standard error that wait until the text has been shown.
    messages: Vec<String>,
    /// True once some output has left the program.
    has_printed: bool,
    start: Option<Start>,
}

/// Says where the pager opens: at the first line that has `mark`, among those after the first `offset` bytes.
struct Start {
    offset: usize,
    mark: &'static str,
}

impl Start {
    /// Returns the number of the line, counted from 1.
    fn line_in(&self, text: &[u8]) -> Option<usize> {
        let position = self.offset + memchr::memmem::find(text.get(self.offset..)?, self.mark.as_bytes())?;
        Some(count_lines(text.get(..position)?) + 1)
    }
}

fn count_lines(text: &[u8]) -> usize {
    memchr::memchr_iter(b'\n', text).count()
}

static PAGE: Mutex<Page> = Mutex::new(Page { text: None, messages: Vec::new(), has_printed: false, start: None });

fn page() -> MutexGuard<'static, Page> {
    PAGE.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Lets output that is longer than the screen go through a pager, where standard output is a terminal.
pub fn allow() {
    if terminal::height().is_some() && program().is_some() {
        page().text.get_or_insert_default();
    }
}

/// Opens the pager at the next line that is printed with this mark, unless that line is on the first screen.
pub fn open_at_next(mark: &'static str) {
    let mut page = page();
    page.start = page.text.as_ref().map(|text| Start { offset: text.len(), mark });
}

/// Turns the pager off, for output that has no end.
pub fn never() {
    page().text = None;
}

/// Discards the output that is held back. Returns false if some output has already been printed.
pub fn take_back() -> bool {
    let mut page = page();
    if let Some(text) = &mut page.text {
        text.clear();
    }
    page.start = None;
    !page.has_printed
}

/// Returns the first of `RAFTSCOPE_PAGER`, `PAGER` and `less` that is set, or `None` if that is empty or `cat`.
fn program() -> Option<String> {
    if cfg!(windows) {
        return None;
    }
    let wanted = ["RAFTSCOPE_PAGER", "PAGER"].into_iter().find_map(|name| std::env::var(name).ok());
    let wanted = wanted.unwrap_or_else(|| DEFAULT_PAGER.to_owned());
    if matches!(wanted.trim(), "" | "cat") { None } else { Some(wanted) }
}

/// Returns true if the pager is `less`, with or without options.
fn is_less(program: &str) -> bool {
    let mut words = program.split_whitespace();
    let is_option = |word: &str| word.starts_with('-') && !word.contains([';', '|', '&']);
    words.next().is_some_and(|path| Path::new(path).ends_with(DEFAULT_PAGER)) && words.all(is_option)
}

/// Shows a text in the pager until the user leaves it. Only `less` is told to open at `line`.
fn show(program: &str, text: &[u8], line: Option<usize>) -> io::Result<()> {
    let jump = if is_less(program) { line.map(|line| format!("+{line}g")) } else { None };
    // Without a shell in between, a missing `less` fails quietly.
    let mut command = Command::new(if program == DEFAULT_PAGER { program } else { "sh" });
    match &jump {
        _ if program == DEFAULT_PAGER => command.args(&jump),
        Some(jump) => command.args(["-c", &format!("{program} {jump}")]),
        None => command.args(["-c", program]),
    };
    command.stdin(Stdio::piped());
    // These options make `less` quit if the text fits, keep colours, and leave the text on the screen.
    if std::env::var_os("LESS").is_none() {
        // `j.5` puts the line of a jump in the middle of the screen, below the rows that led to it.
        command.env("LESS", if jump.is_some() { "FRXj.5" } else { "FRX" });
    }
    let mut child = command.spawn()?;
    // Ctrl-C is meant for the pager, so it must not end this program.
    let _ = signal_hook::flag::register(signal_hook::consts::SIGINT, Arc::new(AtomicBool::new(false)));
    if let Some(mut pipe) = child.stdin.take() {
        // The write fails if the user quits before the end of the text.
        let _ = pipe.write_all(text);
    }
    let status = child.wait()?;
    if status.success() || was_interrupted(status) { Ok(()) } else { Err(io::Error::other(status.to_string())) }
}

/// Returns true if the user left the pager with Ctrl-C.
fn was_interrupted(status: ExitStatus) -> bool {
    const SIGINT: i32 = 2;
    #[cfg(unix)]
    if std::os::unix::process::ExitStatusExt::signal(&status) == Some(SIGINT) {
        return true;
    }
    status.code() == Some(128 + SIGINT)
}

/// Prints the text directly if the pager is missing or fails.
fn show_or_print(program: &str, text: &[u8], line: Option<usize>) -> io::Result<()> {
    let Err(error) = show(program, text, line) else { return Ok(()) };
    print(text)?;
    if error.kind() != io::ErrorKind::NotFound {
        Reporter::without_options().warn(format!("the pager `{program}` failed ({error}); printed without it"));
    }
    Ok(())
}

pub fn print(text: &[u8]) -> io::Result<()> {
    page().has_printed = true;
    streams::write_stdout(text).and_then(|()| streams::flush_stdout())
}

/// Writes to standard output, or to the text that is held back for the pager.
#[derive(Debug)]
pub struct Out;

impl Write for Out {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let mut page = page();
        page.has_printed |= page.text.is_none() && !bytes.is_empty();
        match &mut page.text {
            Some(text) => text.write(bytes),
            None => streams::write_stdout(bytes).map(|()| bytes.len()),
        }
    }

    fn flush(&mut self) -> io::Result<()> {
        if page().text.is_some() { Ok(()) } else { streams::flush_stdout() }
    }
}

/// Queues a line for standard error behind the output that is held back. Returns false if there is no such output.
pub fn defer_message(line: &str) -> bool {
    let mut page = page();
    let has_held_output = page.text.as_ref().is_some_and(|text| !text.is_empty());
    if has_held_output {
        page.messages.push(line.to_owned());
    }
    has_held_output
}

/// Shows the output that is held back, through the pager if it is long, and then prints the queued messages.
pub fn finish() -> io::Result<()> {
    let Page { text, messages, start, .. } = std::mem::take(&mut *page());
    let text = text.unwrap_or_default();
    let is_beyond_screen = |lines: usize| terminal::height().is_some_and(|height| lines >= height);
    let line = start.and_then(|start| start.line_in(&text)).filter(|line| is_beyond_screen(*line));
    let written = match program() {
        Some(program) if is_beyond_screen(count_lines(&text)) => show_or_print(&program, &text, line),
        _ => print(&text),
    };
    for line in messages {
        streams::write_stderr_line(&line);
    }
    written
}
