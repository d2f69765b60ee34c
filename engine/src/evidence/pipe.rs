//! Reads evidence from standard input, or from a pipe that a shell passes as `<(command)`.

use std::collections::BTreeMap;
use std::fs;
use std::io::{self, IsTerminal, Read};
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};

use super::describe::describe;
use super::file::File;
use super::listed::print;
use super::snapshot::stream;
use super::store::is_bolt;
use super::{EvidenceError, json, parcel};

/// This many bytes are examined before the rest of a stream is read. They cover the first pages of a bolt file.
const HEAD: u64 = 256 << 10;

/// The content of each pipe that has been read. A process can read a pipe only once, but some commands open their
/// evidence several times.
static KEPT: Mutex<BTreeMap<PathBuf, Result<File, String>>> = Mutex::new(BTreeMap::new());

/// Returns true for `-`, and for a descriptor that is neither a file nor a directory. Named pipes do not count, because
/// opening one blocks until it has a writer.
pub(super) fn is_pipe(path: &Path) -> bool {
    let is_descriptor = ["/dev/stdin", "/dev/fd", "/proc/self/fd"].iter().any(|prefix| path.starts_with(prefix));
    path.as_os_str() == "-" || (is_descriptor && !path.is_file() && !path.is_dir())
}

pub(super) fn open(path: &Path) -> Result<File, EvidenceError> {
    let is_stdin = path.as_os_str() == "-";
    let name = if is_stdin { "standard input".to_owned() } else { path.display().to_string() };
    let read = || {
        if !is_stdin {
            keep(&name, fs::File::open(path)?)
        } else if io::stdin().is_terminal() {
            Err(io::Error::other("it is a terminal; pipe a file in, or give a path"))
        } else {
            keep(&name, io::stdin().lock())
        }
    };
    let mut kept = KEPT.lock().unwrap_or_else(PoisonError::into_inner);
    let file = kept.entry(path.to_path_buf()).or_insert_with(|| read().map_err(|error| error.to_string()));
    file.clone().map_err(|detail| EvidenceError::NotEvidence { path: name, detail })
}

/// Reads a stream into a file. A stream may never end, so it is refused early unless it begins like evidence.
fn keep(name: &str, mut source: impl Read) -> io::Result<File> {
    let mut head = Vec::new();
    source.by_ref().take(HEAD).read_to_end(&mut head)?;
    let is_evidence = parcel::packing(&head).is_some()
        || stream::looks_like(&head)
        || json::looks_like(&head)
        || print::start_in(&head).is_some()
        || is_bolt(&File::from_memory(name, head.clone()));
    if head.len() as u64 == HEAD && !is_evidence {
        return Err(io::Error::other(describe(&head, None)));
    }
    parcel::keep(name, head.as_slice().chain(source))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_endless_stream_is_refused_by_its_beginning() {
        for (byte, words) in [(0, "begins with zeros"), (b'x', "a text file"), (0xff, "no file that raftscope reads")] {
            let error = keep("standard input", io::repeat(byte)).unwrap_err().to_string();
            assert!(error.contains(words), "{error}");
        }
    }
}
