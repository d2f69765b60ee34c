//! Output that is longer than the terminal goes through a pager; nothing else does.
//!
//! On a terminal, output is held back until the command is done, and messages wait behind it. The program has one
//! standard output, so this state is global.

use std::io::{self, Write};
use std::process::{Command, ExitStatus, Stdio};
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use super::streams;
use super::terminal::{self, Reporter};

const DEFAULT_PAGER: &str = "less";

#[derive(Default)]
struct Page {
    /// `None` if output goes straight to standard output.
    text: Option<Vec<u8>>,
    /// Messages that wait.
    said: Vec<String>,
    /// Some output has left the program.
    has_printed: bool,
}

static PAGE: Mutex<Page> = Mutex::new(Page { text: None, said: Vec::new(), has_printed: false });

fn page() -> MutexGuard<'static, Page> {
    PAGE.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Lets output that is longer than the screen go through a pager, where standard output is a terminal.
pub fn allow() {
    if terminal::height().is_some() && program().is_some() {
        page().text.get_or_insert_default();
    }
}

/// For output that goes on for as long as somebody looks.
pub fn never() {
    page().text = None;
}

/// Discards the output that is held back. False if some was printed already.
pub fn take_back() -> bool {
    let mut page = page();
    if let Some(text) = &mut page.text {
        text.clear();
    }
    !page.has_printed
}

/// The pager that the user wants: `RAFTSCOPE_PAGER`, `PAGER`, else `less`; none where the first of these that is set
/// is empty or `cat`.
fn program() -> Option<String> {
    if cfg!(windows) {
        return None;
    }
    let wanted = ["RAFTSCOPE_PAGER", "PAGER"].into_iter().find_map(|name| std::env::var(name).ok());
    let wanted = wanted.unwrap_or_else(|| DEFAULT_PAGER.to_owned());
    Some(wanted).filter(|program| !matches!(program.trim(), "" | "cat"))
}

/// Shows a text in the pager until the user leaves it.
fn show(program: &str, text: &[u8]) -> io::Result<()> {
    // Without a shell in between, a missing `less` fails quietly.
    let mut command = Command::new(if program == DEFAULT_PAGER { program } else { "sh" });
    if program != DEFAULT_PAGER {
        command.args(["-c", program]);
    }
    command.stdin(Stdio::piped());
    // Leave at once what fits, keep colours, and leave the text on the screen.
    if std::env::var_os("LESS").is_none() {
        command.env("LESS", "FRX");
    }
    let mut child = command.spawn()?;
    // Ctrl-C is the pager's, which goes on.
    let _ = signal_hook::flag::register(signal_hook::consts::SIGINT, Arc::new(AtomicBool::new(false)));
    // Whoever has seen enough closes the pipe.
    let _ = child.stdin.take().map(|mut pipe| pipe.write_all(text));
    let status = child.wait()?;
    if status.success() || was_interrupted(status) { Ok(()) } else { Err(io::Error::other(status.to_string())) }
}

/// Whether the user left the pager with Ctrl-C.
fn was_interrupted(status: ExitStatus) -> bool {
    const SIGINT: i32 = 2;
    #[cfg(unix)]
    if std::os::unix::process::ExitStatusExt::signal(&status) == Some(SIGINT) {
        return true;
    }
    status.code() == Some(128 + SIGINT)
}

/// Prints the text directly if the pager is missing or fails.
fn show_or_print(program: &str, text: &[u8]) -> io::Result<()> {
    let Err(error) = show(program, text) else { return Ok(()) };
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

/// Standard output, or the page that is held back.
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

/// Keeps a line for standard error until what was written before it is seen; false where it can be said at once.
pub fn keeps(line: &str) -> bool {
    let mut page = page();
    let is_later = page.text.as_ref().is_some_and(|text| !text.is_empty());
    if is_later {
        page.said.push(line.to_owned());
    }
    is_later
}

/// Prints what is held back, or waits for the pager to be left; then says what was kept.
pub fn finish() -> io::Result<()> {
    let Page { text, said, .. } = std::mem::take(&mut *page());
    let text = text.unwrap_or_default();
    let is_long = terminal::height().is_some_and(|height| text.iter().filter(|byte| **byte == b'\n').count() >= height);
    let written = match program().filter(|_| is_long) {
        Some(program) => show_or_print(&program, &text),
        None => print(&text),
    };
    for line in said {
        streams::write_stderr_line(&line);
    }
    written
}
