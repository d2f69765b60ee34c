//! Reads a file, or a part of one, by offset.
//!
//! The file is never mapped into memory, because the process would be killed if the server truncated it
//! (storage.md 2.7). It is opened for reading only, and no lock is taken (storage.md 2.8).

use std::fs;
use std::io;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use super::EvidenceError;
use super::reserved::open_unreserved;

/// A file on disk or in memory, or a range of the bytes of such a file.
#[derive(Clone, Debug)]
pub struct File {
    path: Arc<str>,
    inner: Inner,
    /// The offset in `inner` at which this file begins.
    start: u64,
    len: u64,
    is_part: bool,
    is_cut: bool,
}

#[derive(Clone, Debug)]
enum Inner {
    Disk(Arc<fs::File>),
    Memory(Arc<Vec<u8>>),
}

impl File {
    pub fn open(path: &Path) -> Result<Self, EvidenceError> {
        let name = path.display().to_string();
        let io = |source| EvidenceError::Io { path: name.clone(), source };
        // Check the type before opening it. Opening a pipe waits for its writer, and reading a device may never end.
        if !fs::metadata(path).map_err(io)?.is_file() {
            let detail = "is neither a file nor a directory; copy the evidence to a file first".into();
            return Err(EvidenceError::NotEvidence { path: name, detail });
        }
        Self::from_open(&name, open_unreserved(path).map_err(io)?).map_err(io)
    }

    /// Wraps a file that is already open, such as a temporary one. Messages call it `name`.
    pub fn from_open(name: &str, file: fs::File) -> io::Result<Self> {
        let len = file.metadata()?.len();
        Ok(Self::whole(name, Inner::Disk(Arc::new(file)), len))
    }

    pub fn from_memory(name: &str, bytes: Vec<u8>) -> Self {
        let len = bytes.len() as u64;
        Self::whole(name, Inner::Memory(Arc::new(bytes)), len)
    }

    fn whole(name: &str, inner: Inner, len: u64) -> Self {
        File { path: name.into(), inner, start: 0, len, is_part: false, is_cut: false }
    }

    /// Returns the `len` bytes from `start` as a file called `name`. The part ends early if this file does.
    pub fn part(&self, name: &str, start: u64, len: u64) -> Self {
        let start = start.min(self.len);
        File {
            path: name.into(),
            inner: self.inner.clone(),
            start: self.start.saturating_add(start),
            len: len.min(self.len - start),
            is_part: true,
            is_cut: len > self.len - start,
        }
    }

    /// Returns true if this is a part that ends early, because the file that contains it does.
    pub fn is_cut(&self) -> bool {
        self.is_cut
    }

    /// Returns a handle to this file with its current length. A handle to a part of a file keeps its length.
    pub fn again(&self) -> Self {
        let mut refreshed = self.clone();
        if let Inner::Disk(file) = &self.inner
            && let Ok(metadata) = file.metadata()
            && !self.is_part
        {
            refreshed.len = metadata.len();
        }
        refreshed
    }

    /// Returns the time since the file last changed, or `None` for a part of a file.
    pub(super) fn age(&self) -> Option<Duration> {
        match &self.inner {
            Inner::Disk(file) if !self.is_part => file.metadata().ok()?.modified().ok()?.elapsed().ok(),
            _ => None,
        }
    }

    /// Returns true if Linux lists an exclusive lock on the file, such as a running server holds. Trying to take the
    /// lock would disturb that server.
    pub(super) fn is_locked(&self) -> bool {
        #[cfg(target_os = "linux")]
        if let Inner::Disk(file) = &self.inner
            && let (Ok(metadata), Ok(locks)) = (file.metadata(), fs::read_to_string("/proc/locks"))
        {
            // Layered file systems list a different device there than in the metadata, so only the inode is compared.
            let inode = format!(":{} ", std::os::unix::fs::MetadataExt::ino(&metadata));
            return locks.lines().any(|lock| lock.contains("WRITE") && lock.contains(&inode));
        }
        false
    }

    pub fn path(&self) -> &str {
        &self.path
    }

    /// Returns the length in bytes that the file had when it was opened.
    pub fn len(&self) -> u64 {
        self.len
    }

    pub fn is_empty(&self) -> bool {
        self.len == 0
    }

    /// Fills `buf` with the bytes at `offset`, or fails if the file ends before `buf` is full.
    pub fn read_at(&self, offset: u64, buf: &mut [u8]) -> io::Result<()> {
        if offset.checked_add(buf.len() as u64).is_none_or(|end| end > self.len) {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        let at = self.start.checked_add(offset).ok_or(io::ErrorKind::UnexpectedEof)?;
        match &self.inner {
            Inner::Disk(file) => read_exact_at(file, at, buf),
            Inner::Memory(bytes) => {
                let source = usize::try_from(at).ok().and_then(|at| bytes.get(at..)?.get(..buf.len()));
                buf.copy_from_slice(source.ok_or(io::ErrorKind::UnexpectedEof)?);
                Ok(())
            }
        }
    }

    pub fn reader(&self) -> FileStream {
        FileStream { file: self.clone(), at: 0 }
    }

    /// Reads `len` bytes from `offset`, or fewer if the file ends before that.
    pub fn read_up_to(&self, offset: u64, len: usize) -> io::Result<Vec<u8>> {
        let available = self.len.saturating_sub(offset).min(len as u64);
        let mut buf = vec![0; available as usize];
        self.read_at(offset, &mut buf)?;
        Ok(buf)
    }
}

/// Reads a [`File`] from start to end. It has no buffer, so wrap it in a `BufReader` for many small reads.
#[derive(Clone, Debug)]
pub struct FileStream {
    file: File,
    at: u64,
}

impl io::Read for FileStream {
    fn read(&mut self, buf: &mut [u8]) -> io::Result<usize> {
        let n = self.file.len().saturating_sub(self.at).min(buf.len() as u64) as usize;
        self.file.read_at(self.at, &mut buf[..n])?;
        self.at += n as u64;
        Ok(n)
    }
}

impl io::Seek for FileStream {
    fn seek(&mut self, to: io::SeekFrom) -> io::Result<u64> {
        let at = match to {
            io::SeekFrom::Start(at) => Some(at),
            io::SeekFrom::End(by) => self.file.len().checked_add_signed(by),
            io::SeekFrom::Current(by) => self.at.checked_add_signed(by),
        };
        self.at = at.ok_or(io::ErrorKind::InvalidInput)?;
        Ok(self.at)
    }
}

#[cfg(unix)]
pub(super) fn read_exact_at(file: &fs::File, offset: u64, buf: &mut [u8]) -> io::Result<()> {
    std::os::unix::fs::FileExt::read_exact_at(file, buf, offset)
}

#[cfg(windows)]
pub(super) fn read_exact_at(file: &fs::File, mut offset: u64, mut buf: &mut [u8]) -> io::Result<()> {
    while !buf.is_empty() {
        match std::os::windows::fs::FileExt::seek_read(file, buf, offset) {
            Ok(0) => return Err(io::ErrorKind::UnexpectedEof.into()),
            Ok(n) => {
                buf = &mut buf[n..];
                offset += n as u64;
            }
            Err(e) if e.kind() == io::ErrorKind::Interrupted => {}
            Err(e) => return Err(e),
        }
    }
    Ok(())
}

/// The number of bytes that [`Pieces`] reads at once.
const PIECE: u64 = 32 << 10;

/// A buffered reader for a file that is read mostly in order. It keeps the piece that it read last.
#[derive(Debug)]
pub struct Pieces {
    file: File,
    /// The offset of `buffer` in the file.
    start: u64,
    buffer: Vec<u8>,
}

impl Pieces {
    pub fn new(file: File) -> Self {
        Pieces { file, start: 0, buffer: Vec::new() }
    }

    pub fn file(&self) -> &File {
        &self.file
    }

    /// Returns the bytes from `offset` on: at least `min_len` of them, or all of them if the file ends before that.
    pub fn ahead(&mut self, offset: u64, min_len: usize) -> io::Result<&[u8]> {
        let remaining = self.file.len().saturating_sub(offset);
        let needed = remaining.min(min_len as u64);
        let is_buffered =
            offset >= self.start && (offset - self.start).saturating_add(needed) <= self.buffer.len() as u64;
        if !is_buffered {
            let len = remaining.min(needed.max(PIECE));
            self.start = offset;
            self.buffer.resize(len as usize, 0);
            if let Err(error) = self.file.read_at(offset, &mut self.buffer) {
                self.buffer.clear();
                return Err(error);
            }
        }
        Ok(self.buffer.get((offset - self.start) as usize..).unwrap_or_default())
    }

    /// Returns exactly `len` bytes from `offset`. If the file ends before that, the error is `UnexpectedEof`, and no
    /// more memory is allocated than the rest of the file takes.
    pub fn read(&mut self, offset: u64, len: usize) -> io::Result<&[u8]> {
        self.ahead(offset, len)?.get(..len).ok_or_else(|| io::ErrorKind::UnexpectedEof.into())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pieces_equal_the_file() {
        let bytes: Vec<u8> = (0..3 * PIECE as usize).map(|i| (i * 7 % 251) as u8).collect();
        let file = File::from_memory("bytes", bytes.clone());
        let mut pieces = Pieces::new(file);
        let end = bytes.len();
        let piece = PIECE as usize;
        for (offset, len) in [(0, 10), (piece - 5, 10), (0, end), (end - 1, 1), (5, 0), (end, 0), (7, 2 * piece)] {
            assert_eq!(pieces.read(offset as u64, len).unwrap(), &bytes[offset..offset + len], "{offset} {len}");
        }
        for (offset, len) in [(end as u64 - 1, 2), (u64::MAX, 1)] {
            assert_eq!(pieces.read(offset, len).unwrap_err().kind(), io::ErrorKind::UnexpectedEof);
        }
    }

    #[test]
    fn a_part_is_read_by_its_own_offsets_and_ends_at_its_own_end() {
        let bytes: Vec<u8> = (0..100).collect();
        let file = File::from_memory("bytes", bytes.clone());
        let part = file.part("inner", 10, 20);
        assert_eq!(part.read_up_to(5, 100).unwrap(), &bytes[15..30]);
        assert!(part.read_at(15, &mut [0; 6]).is_err());
        assert_eq!(file.part("clipped", 90, 20).len(), 10);
    }
}
