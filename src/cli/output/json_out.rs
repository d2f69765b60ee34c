//! JSON on its way to standard output. On a terminal it is made harmless, and everywhere it is searched for markers such
//! as `[Env#3]` in place of what a job needs: one copied out of such output does not run.

use std::io::{self, Write};
use std::sync::atomic::{AtomicBool, Ordering};

use super::pager::Out;

/// The program has one standard output, so this is global.
static HAS_MARKER: AtomicBool = AtomicBool::new(false);

const NEEDED: &[&[u8]] = &[b"\"[Env", b"\"[Config", b"\"[args", b"\"[EmbeddedTmpl"];

/// Takes whole characters in each write.
#[derive(Debug)]
pub struct JsonOut {
    pub is_terminal: bool,
}

impl Write for JsonOut {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let is_marker = |at| bytes.get(..at).is_some_and(|front| NEEDED.iter().any(|name| front.ends_with(name)));
        if !HAS_MARKER.load(Ordering::Relaxed) && memchr::memchr_iter(b'#', bytes).any(is_marker) {
            HAS_MARKER.store(true, Ordering::Relaxed);
        }
        let mut from = 0;
        // JSON allows U+0080 to U+009F as they are, but a terminal may obey them: U+009B means the same as ESC and `[`.
        // In UTF-8 they are 0xc2 and their own number.
        for at in memchr::memchr_iter(0xc2, bytes).filter(|_| self.is_terminal) {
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

/// What to tell the user of markers, if there were any.
pub fn note() -> Option<&'static str> {
    let text = "secrets are replaced by markers; to get a job that you can submit again, use `raftscope spec JOB`";
    HAS_MARKER.load(Ordering::Relaxed).then_some(text)
}
