//! This module opens compressed files (gzip, bzip2, zstd and xz) and archives (tar and zip).
//!
//! A tar is read in place, and `zipped` unpacks a zip. Compressed data is unpacked once: into memory while it is small,
//! and otherwise into an unnamed temporary file. That file lies outside the evidence and is removed automatically.

use std::collections::BTreeMap;
use std::io::{self, BufRead, BufReader, Read, Seek, SeekFrom, Write};
use std::path::Path;

use tempfile::{SpooledData, SpooledTempFile};

use super::EvidenceError;
use super::file::File;
use super::log::Remarks;
use super::place::Parcel;

mod zipped;

pub(super) use zipped::open_zip;

/// Unpacked bytes are kept in memory up to this size.
const IN_MEMORY: usize = 8 << 20;

const MOST_FILES: usize = 200_000;

/// A block of zeros of this size is left as a hole in the temporary file: logs are allotted far ahead.
const BLOCK: usize = 64 << 10;

/// What expands further than [`MOST_FOLD`] times is refused once it is larger than this, in bytes. Real logs compress
/// some tenfold, and the zeros that a server allots ahead of a small one stay below it.
const SUSPECT: u64 = 1 << 30;
/// See [`SUSPECT`]. A gzip can expand some thousandfold, zstd and xz any number of times.
const MOST_FOLD: u64 = 250;

/// The most memory that the xz decoder may use, in bytes. `xz -9` needs half of it, but a file can ask for gigabytes.
const MOST_MEMORY: u32 = 128 << 20;

/// The largest zstd window, as a power of two. `zstd --long=30` asks for it, and 32-bit systems allow no more. The
/// decoder only touches as much of the window as it has unpacked.
const MOST_WINDOW_LOG: u32 = 30;

/// True for a size that `stored` bytes cannot mean in a real log.
fn is_suspect(size: u64, stored: u64) -> bool {
    size > SUSPECT && size / MOST_FOLD > stored
}

/// The refusal of what [`is_suspect`].
fn too_large() -> io::Error {
    io::Error::new(
        io::ErrorKind::FileTooLarge,
        format!(
            "it grows to more than {MOST_FOLD} times its size, as no log does; if you trust the file, unpack it first"
        ),
    )
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Packing {
    /// gzip, several members in a row as well.
    Gzip,
    Zstd,
    Xz,
    Tar,
    /// Text with a byte order mark, as PowerShell writes it.
    Utf16,
    Bzip2,
    Zip,
}

/// How a file that begins with `head` is packed; `None` when it is not. For a tar, 512 bytes are needed.
pub fn packing(head: &[u8]) -> Option<Packing> {
    match head {
        [0x1f, 0x8b, 8, ..] => Some(Packing::Gzip),
        [0x28, 0xb5, 0x2f, 0xfd, ..] => Some(Packing::Zstd),
        [0xfd, b'7', b'z', b'X', b'Z', 0, ..] => Some(Packing::Xz),
        [0xff, 0xfe, ..] | [0xfe, 0xff, ..] => Some(Packing::Utf16),
        _ if is_tar(head) => Some(Packing::Tar),
        [b'B', b'Z', b'h', b'1'..=b'9', ..] => Some(Packing::Bzip2),
        [b'P', b'K', 3, 4, ..] | [b'P', b'K', 5, 6, ..] | [b'P', b'K', 7, 8, ..] => Some(Packing::Zip),
        _ => None,
    }
}

/// A tar has no mark of its own in its oldest form, but its first header has a sum.
fn is_tar(head: &[u8]) -> bool {
    let Some(header) = head.get(..512) else { return false };
    let Some(field) = header.get(148..156) else { return false };
    let text: String = field.iter().map(|&byte| byte as char).take_while(|c| *c != '\0').collect();
    let Ok(told) = u64::from_str_radix(text.trim(), 8) else { return false };
    let byte = |(at, byte): (usize, &u8)| if (148..156).contains(&at) { 32 } else { u64::from(*byte) };
    header.first() != Some(&0) && header.iter().enumerate().map(byte).sum::<u64>() == told
}

/// Unpacks a compressed file under the same name. What comes before damage is kept; the note says so.
pub fn unpack(file: &File, packing: Packing, remarks: &mut Remarks) -> Result<File, EvidenceError> {
    unpack_within(file, packing, remarks).map_err(|error| EvidenceError::Unreadable {
        path: file.path().into(),
        detail: match (error.kind(), exceeded_memory(&error, packing)) {
            (io::ErrorKind::FileTooLarge, _) => error.to_string(),
            (_, Some(limit)) => format!(
                "unpacking it takes more than {} MiB of memory; if you trust the file, unpack it first",
                limit >> 20
            ),
            _ => unpacking_failure(&error),
        },
    })
}

/// Advises another copy only if the fault can lie in the file.
fn unpacking_failure(error: &io::Error) -> String {
    if lacks_memory(error) {
        return "there is not enough memory to unpack it; allow raftscope more memory, or unpack it first".into();
    }
    let advice = match error.kind() {
        io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded => "set TMPDIR to a directory with more free space",
        _ => "copy it again",
    };
    format!("it cannot be unpacked: {error}; {advice}")
}

fn lacks_memory(error: &io::Error) -> bool {
    // The zstd crate passes on only the text of the C library's error.
    error.kind() == io::ErrorKind::OutOfMemory || error.to_string().contains("not enough memory")
}

/// The decoder's memory limit in bytes, if the error is that the file asks for more.
fn exceeded_memory(error: &io::Error, packing: Packing) -> Option<u32> {
    match packing {
        Packing::Xz => (error.kind() == io::ErrorKind::OutOfMemory).then_some(MOST_MEMORY),
        // The zstd crate passes on only the text of the C library's error.
        Packing::Zstd => error.to_string().contains("too much memory").then_some(1 << MOST_WINDOW_LOG),
        _ => None,
    }
}

/// Decompresses only the first `len` bytes of a file, or as many as can be read.
pub(super) fn peek(file: &File, len: usize) -> io::Result<Vec<u8>> {
    let mut head = file.read_up_to(0, len)?;
    if let Some(packing) = packing(&head) {
        head.clear();
        // Damage is reported if the file is chosen and unpacked.
        let _ = decoder(file, packing)?.take(len as u64).read_to_end(&mut head);
    }
    Ok(head)
}

fn decoder(file: &File, packing: Packing) -> io::Result<Box<dyn Read>> {
    let source = BufReader::with_capacity(256 << 10, file.reader());
    Ok(match packing {
        Packing::Bzip2 => Box::new(bzip2::bufread::MultiBzDecoder::new(source)),
        Packing::Gzip => Box::new(flate2::bufread::MultiGzDecoder::new(source)),
        Packing::Zstd => {
            let mut decoder = zstd::stream::read::Decoder::with_buffer(source)?;
            decoder.window_log_max(MOST_WINDOW_LOG)?;
            Box::new(decoder)
        }
        Packing::Xz => Box::new(lzma_rust2::XzReader::new_mem_limit(source, true, MOST_MEMORY >> 10)),
        Packing::Utf16 => {
            let big = file.read_up_to(0, 1)? == [0xfe];
            Box::new(Utf16 { source, big, units: Vec::new(), text: io::Cursor::default() })
        }
        Packing::Tar | Packing::Zip => Box::new(source),
    })
}

fn unpack_within(file: &File, packing: Packing, remarks: &mut Remarks) -> io::Result<File> {
    if matches!(packing, Packing::Tar | Packing::Zip) {
        return Ok(file.clone());
    }
    let mut spill = Spill::new();
    if let Err(error) = spill.fill(decoder(file, packing)?, file.len())? {
        if spill.len == 0 {
            return Err(error);
        }
        remarks.doubts.push(format!(
            "{} is cut off or damaged: only its first {} unpacked bytes can be read ({error})",
            file.path(),
            spill.len
        ));
    }
    spill.finish(file.path())
}

/// UTF-16, read as UTF-8.
struct Utf16<R> {
    source: R,
    big: bool,
    /// The first half of a letter, which waits for the second one.
    units: Vec<u16>,
    text: io::Cursor<Vec<u8>>,
}

impl<R: Read> Read for Utf16<R> {
    fn read(&mut self, buf: &mut [u8]) -> io::Result<usize> {
        while self.text.fill_buf()?.is_empty() {
            let mut raw = Vec::new();
            self.source.by_ref().take(BLOCK as u64).read_to_end(&mut raw)?;
            if raw.is_empty() && self.units.is_empty() {
                return Ok(0);
            }
            let unit = if self.big { u16::from_be_bytes } else { u16::from_le_bytes };
            self.units.extend(raw.chunks_exact(2).filter_map(|pair| pair.first_chunk().copied()).map(unit));
            let half = self.units.pop_if(|unit| !raw.is_empty() && (0xd800..0xdc00).contains(unit));
            self.text = io::Cursor::new(String::from_utf16_lossy(&self.units).into_bytes());
            self.units = half.into_iter().collect();
        }
        self.text.read(buf)
    }
}

/// Reads a stream to its end, as [`unpack`] keeps what it unpacks.
pub fn keep(name: &str, stream: impl Read) -> io::Result<File> {
    let mut spill = Spill::new();
    spill.fill(stream, u64::MAX)??;
    spill.finish(name)
}

/// Bytes that are unpacked: in memory while they are few, then on the disk, where blocks of zeros are left as holes.
pub(super) struct Spill {
    file: SpooledTempFile,
    len: u64,
}

impl Spill {
    pub(super) fn new() -> Self {
        Spill { file: SpooledTempFile::new(IN_MEMORY), len: 0 }
    }

    /// Takes a stream to its end, or to where it cannot be read: the inner result says why. Refuses what `stored`
    /// bytes cannot hold.
    fn fill(&mut self, mut stream: impl Read, stored: u64) -> io::Result<io::Result<()>> {
        let mut buf = vec![0; BLOCK];
        loop {
            match stream.read(&mut buf) {
                Ok(0) => return Ok(Ok(())),
                Ok(n) => self.put(buf.get(..n).unwrap_or_default())?,
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(error) => return Ok(Err(error)),
            }
            if is_suspect(self.len, stored) {
                return Err(too_large());
            }
        }
    }

    pub(super) fn put(&mut self, bytes: &[u8]) -> io::Result<()> {
        if bytes.iter().all(|&byte| byte == 0) {
            return self.hole(self.len + bytes.len() as u64);
        }
        self.len += bytes.len() as u64;
        self.file.write_all(bytes)
    }

    /// Zeros up to `end`.
    fn hole(&mut self, end: u64) -> io::Result<()> {
        self.len = end;
        self.file.seek(SeekFrom::Start(end)).map(|_| ())
    }

    /// What was put in of a file of `len` bytes.
    fn finish_of(self, name: &str, len: u64) -> io::Result<File> {
        let file = self.finish(name)?;
        Ok(if file.len() < len { file.part(name, 0, len) } else { file })
    }

    pub(super) fn finish(mut self, name: &str) -> io::Result<File> {
        self.file.set_len(self.len)?;
        match self.file.into_inner() {
            SpooledData::InMemory(bytes) => Ok(File::from_memory(name, bytes.into_inner())),
            SpooledData::OnDisk(file) => File::from_open(name, file),
        }
    }
}

/// Lists the files of a tar. Of two of one path the later counts, as for tar itself.
pub fn open_tar(file: &File, remarks: &mut Remarks) -> io::Result<Parcel> {
    let mut files = BTreeMap::new();
    let mut archive = tar::Archive::new(file.reader());
    let mut damage = None;
    let mut claimed = 0_u64;
    for entry in archive.entries_with_seek()? {
        let mut entry = match entry {
            Ok(entry) => entry,
            Err(error) => {
                damage.get_or_insert(error.to_string());
                break;
            }
        };
        let kind = entry.header().entry_type();
        if !(kind.is_file() || kind.is_contiguous() || kind.is_gnu_sparse()) {
            continue;
        }
        let holes = Holes::of(&mut entry);
        let path = match &holes {
            Some(holes) => clean(Path::new(&holes.name)),
            None => entry.path().ok().and_then(|path| clean(&path)),
        };
        let Some(path) = path else { continue };
        let name = format!("{}/{path}", file.path());
        let start = entry.raw_file_position();
        let len = entry.size();
        // Files with holes claim a size that nothing stands for; what is as large as it says is read in place.
        if holes.is_some() || kind.is_gnu_sparse() {
            claimed = holes.as_ref().map_or(len, |holes| holes.size).saturating_add(claimed);
            if is_suspect(claimed, file.len()) {
                damage = Some(format!("with the holes in {path} {}", too_large()));
                break;
            }
        }
        let inner = match holes {
            Some(holes) => holes.fill(&name, &file.part(&name, start, len))?,
            None if kind.is_gnu_sparse() => {
                let mut spill = Spill::new();
                // It may end before its claimed length.
                let _ = spill.fill(&mut entry, u64::MAX)?;
                spill.finish_of(&name, len)?
            }
            None => file.part(&name, start, len),
        };
        if inner.is_cut() {
            damage = Some(format!("it ends inside of {path}"));
        }
        files.insert(path, inner);
        if files.len() >= MOST_FILES {
            damage = Some(format!("it holds more than {MOST_FILES} files, which is the limit"));
            break;
        }
    }
    if let Some(damage) = damage {
        remarks.doubts.push(format!(
            "{} cannot be read to its end: {damage}; {} files were found",
            file.path(),
            files.len()
        ));
    }
    Ok(Parcel { name: file.path().into(), files })
}

/// A file that was stored without its holes, as bsdtar does it and GNU tar with `--format=posix`: its
/// content begins with a list of the runs that follow, in decimal lines, padded to 512 bytes.
struct Holes {
    name: String,
    size: u64,
}

impl Holes {
    fn of<R: Read>(entry: &mut tar::Entry<'_, R>) -> Option<Self> {
        let mut major = false;
        let mut name = None;
        let mut size = None;
        for field in entry.pax_extensions().ok()??.flatten() {
            match (field.key(), field.value()) {
                (Ok("GNU.sparse.major"), Ok(value)) => major = value == "1",
                (Ok("GNU.sparse.name"), Ok(value)) => name = Some(value.to_string()),
                (Ok("GNU.sparse.realsize"), Ok(value)) => size = value.parse().ok(),
                _ => {}
            }
        }
        name.zip(size).filter(|_| major).map(|(name, size)| Holes { name, size })
    }

    fn fill(&self, name: &str, stored: &File) -> io::Result<File> {
        let bad = || io::Error::new(io::ErrorKind::InvalidData, format!("{name}: the list of its runs is damaged"));
        let mut source = BufReader::new(stored.reader());
        let mut number = || {
            let mut line = String::new();
            source.by_ref().take(32).read_line(&mut line)?;
            let at = source.stream_position()?;
            line.trim().parse::<u64>().map(|n| (n, at)).map_err(|_| bad())
        };
        let (count, mut at) = number()?;
        let mut runs = Vec::new();
        for _ in 0..count {
            let offset = number()?.0;
            let (len, behind) = number()?;
            runs.push((offset, len));
            at = behind;
        }
        at = at.next_multiple_of(512);
        let mut spill = Spill::new();
        for (offset, len) in runs {
            let end = offset.checked_add(len);
            if offset < spill.len || end.is_none_or(|end| end > self.size) {
                return Err(bad());
            }
            spill.hole(offset)?;
            let run = stored.part(name, at, len);
            spill.fill(run.reader(), u64::MAX)??;
            if run.is_cut() {
                return spill.finish_of(name, self.size);
            }
            at += len;
        }
        spill.hole(self.size)?;
        spill.finish(name)
    }
}

/// A path without `.` and leading slashes; `None` for one that leads out of the archive.
fn clean(path: &Path) -> Option<String> {
    use std::path::Component;
    let mut parts = Vec::new();
    for part in path.components() {
        match part {
            Component::Normal(name) => parts.push(name.to_string_lossy()),
            Component::CurDir | Component::RootDir => {}
            Component::ParentDir | Component::Prefix(_) => return None,
        }
    }
    (!parts.is_empty()).then(|| parts.join("/"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn content_of(file: &File) -> Vec<u8> {
        file.read_up_to(0, usize::MAX).unwrap()
    }

    #[test]
    fn what_is_large_is_kept_outside_of_memory_and_equals_what_came_in() {
        let mut bytes = vec![0; IN_MEMORY + 5 * BLOCK];
        for at in (0..bytes.len()).step_by(3 * BLOCK) {
            bytes[at] = 7;
        }
        let file = keep("big", &bytes[..]).unwrap();
        assert!(content_of(&file) == bytes);
    }

    #[test]
    fn holes_that_no_log_has_are_not_made() {
        let mut builder = tar::Builder::new(Vec::new());
        let pax =
            [("GNU.sparse.major", "1"), ("GNU.sparse.name", "raft.db"), ("GNU.sparse.realsize", "9000000000000000")];
        builder.append_pax_extensions(pax.map(|(key, value)| (key, value.as_bytes()))).unwrap();
        let mut header = tar::Header::new_ustar();
        header.set_size(512);
        header.set_cksum();
        builder.append_data(&mut header, "GNUSparseFile.0/a", &[b'0'; 512][..]).unwrap();
        let mut remarks = Remarks::default();
        let file = File::from_memory("case", builder.into_inner().unwrap());
        assert!(open_tar(&file, &mut remarks).unwrap().files.is_empty());
        assert!(remarks.doubts[0].contains("with the holes in raft.db it grows to more than 250 times"), "{remarks:?}");
    }

    #[test]
    fn an_xz_that_asks_for_gigabytes_of_memory_is_refused() {
        let mut xz = lzma_rust2::XzWriter::new(Vec::new(), lzma_rust2::XzOptions::with_preset(1)).unwrap();
        xz.write_all(b"log").unwrap();
        let mut bytes = xz.finish().unwrap();
        // The first block's header: its size, flags, the filter and the size of its dictionary, then zeros and a sum.
        let end = 12 + usize::from(bytes[12]) * 4;
        let at = 12 + bytes[12..end].iter().position(|byte| *byte == 0x21).unwrap() + 2;
        bytes[at] = 39;
        let mut sum = flate2::Crc::new();
        sum.update(&bytes[12..end]);
        bytes[end..end + 4].copy_from_slice(&sum.sum().to_le_bytes());
        let error =
            unpack(&File::from_memory("case", bytes), Packing::Xz, &mut Remarks::default()).unwrap_err().to_string();
        assert!(error.contains("it takes more than 128 MiB of memory"), "{error}");
    }

    #[test]
    fn a_path_that_leads_out_of_the_tar_is_no_file_of_it() {
        assert_eq!(clean(Path::new("../x")), None);
        assert_eq!(clean(Path::new("/a/./b")).as_deref(), Some("a/b"));
    }
}
