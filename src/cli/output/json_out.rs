//! Writes JSON to standard output, and escapes the control characters that a terminal would obey.
//!
//! It also notices markers such as `[Env#3]`, which replace secrets. A job that is copied from such output does not
//! run, so the program ends with a note about them.

use std::io::{self, Write};
use std::sync::atomic::{AtomicBool, Ordering};

use super::pager::Out;

/// The program has one standard output, so this is global.
static HAS_MARKER: AtomicBool = AtomicBool::new(false);

/// The beginnings of the markers for values that a job needs in order to run. A `#` follows each.
const MARKER_PREFIXES: &[&[u8]] = &[b"\"[Env", b"\"[Config", b"\"[args", b"\"[EmbeddedTmpl"];

/// Each write must consist of whole UTF-8 characters.
#[derive(Debug)]
pub struct JsonOut {
    pub is_terminal: bool,
}

impl Write for JsonOut {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if !HAS_MARKER.load(Ordering::Relaxed) && has_marker(bytes) {
            HAS_MARKER.store(true, Ordering::Relaxed);
        }
        if !self.is_terminal {
            Out.write_all(bytes)?;
            return Ok(bytes.len());
        }
        let mut from = 0;
        // JSON allows U+0080 to U+009F as they are, but a terminal may obey them: U+009B means the same as ESC and `[`.
        // In UTF-8 they are 0xc2 and their own number.
        for at in memchr::memchr_iter(0xc2, bytes) {
            if let Some(control @ 0x80..=0x9f) = bytes.get(at + 1) {
                Out.write_all(&bytes[from..at])?;
                write!(Out, "\\u{control:04x}")?;
                from = at + 2;
            }
        }
        Out.write_all(&bytes[from..])?;
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Out.flush()
    }
}

fn has_marker(bytes: &[u8]) -> bool {
    memchr::memchr_iter(b'#', bytes).any(|at| MARKER_PREFIXES.iter().any(|prefix| bytes[..at].ends_with(prefix)))
}

/// Returns the note about markers, if any were printed.
pub fn note() -> Option<&'static str> {
    let text = "secrets are replaced by markers; to get a job that you can submit again, use `raftscope spec JOB`";
    HAS_MARKER.load(Ordering::Relaxed).then_some(text)
}
