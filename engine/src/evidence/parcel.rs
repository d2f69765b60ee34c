//! This module opens compressed files (gzip, bzip2, zstd and xz) and archives (tar and zip).
//!
//! An open archive is called a [`Parcel`]. A tar is read in place, and `zipped` unpacks a zip. Compressed data is
//! unpacked once, into a `Spill`. That keeps it in memory while it is small, and otherwise in an unnamed temporary
//! file, which lies outside the evidence and is removed automatically.

use std::collections::BTreeMap;
use std::io::{self, BufRead, BufReader, Read, Seek, SeekFrom, Write};
use std::ops::Range;
use std::path::Path;

use tempfile::{SpooledData, SpooledTempFile};

use super::EvidenceError;
use super::file::File;
use super::log::Remarks;
use super::place::Parcel;
use super::server_files::counts_when_empty;

mod zipped;

pub(super) use zipped::open_zip;

/// Unpacked bytes are kept in memory up to this size.
const MAX_IN_MEMORY: usize = 8 << 20;

const MAX_FILES: usize = 200_000;

/// The most directories of a tar that are kept although they may be empty.
const MAX_DIRS: usize = 20_000;

/// The number of bytes that are unpacked at once. A block of zeros becomes a hole in the temporary file, which saves
/// space because servers allocate their logs far ahead.
const BLOCK: usize = 64 << 10;

/// [`MAX_RATIO`] applies only to data that unpacks to more than this many bytes. The zeros that a server allocates
/// ahead of a small log compress extremely well, but stay below this size.
const RATIO_CHECKED_ABOVE: u64 = 1 << 30;

/// The maximum ratio of unpacked to packed size. Real logs compress about tenfold. A gzip can expand about a
/// thousandfold, and zstd and xz without limit.
const MAX_RATIO: u64 = 250;

/// The most memory that the xz decoder may use, in bytes. `xz -9` needs half of it, but a file can ask for gigabytes.
const MAX_XZ_MEMORY: u32 = 128 << 20;

/// The largest zstd window, as a power of two. `zstd --long=30` asks for it, and 32-bit systems allow no more. The
/// decoder only touches as much of the window as it has unpacked.
const MAX_ZSTD_WINDOW_LOG: u32 = 30;

/// Returns true if no real log would unpack from `stored` bytes to `size` bytes.
fn expands_too_much(size: u64, stored: u64) -> bool {
    size > RATIO_CHECKED_ABOVE && size / MAX_RATIO > stored
}

/// Returns the error for data that [`expands_too_much`].
fn too_large() -> io::Error {
    io::Error::new(
        io::ErrorKind::FileTooLarge,
        format!(
            "it grows to more than {MAX_RATIO} times its size, as no log does; if you trust the file, unpack it first"
        ),
    )
}

/// A compression, an archive format or a text encoding that must be undone before a file can be read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Packing {
    /// gzip, which may have several members in a row.
    Gzip,
    Zstd,
    Xz,
    Tar,
    /// Text with a byte order mark, as PowerShell writes it.
    Utf16,
    Bzip2,
    Zip,
}

/// Recognises the packing of a file that begins with `head`, or returns `None` if it is not packed. A tar is recognised
/// only from at least 512 bytes.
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

/// The oldest form of tar has no magic number, so this tests the checksum of the first header.
fn is_tar(head: &[u8]) -> bool {
    const CHECKSUM_FIELD: Range<usize> = 148..156;
    let Some(header) = head.get(..512) else { return false };
    let Some(field) = header.get(CHECKSUM_FIELD) else { return false };
    let text: String = field.iter().map(|&byte| byte as char).take_while(|c| *c != '\0').collect();
    let Ok(checksum) = u64::from_str_radix(text.trim(), 8) else { return false };
    // The checksum is the sum of the header's bytes, with spaces in place of its own field.
    let bytes = header.iter().enumerate().map(|(at, &byte)| if CHECKSUM_FIELD.contains(&at) { b' ' } else { byte });
    header.first() != Some(&0) && bytes.map(u64::from).sum::<u64>() == checksum
}

/// Unpacks a compressed file under the same name. If the file is damaged, the bytes before the damage are kept, and
/// `remarks` gets a doubt.
pub fn unpack(file: &File, packing: Packing, remarks: &mut Remarks) -> Result<File, EvidenceError> {
    try_unpack(file, packing, remarks).map_err(|error| EvidenceError::Unreadable {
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

/// Explains why unpacking failed. It advises copying the file again only if the fault can lie in the file.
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

/// Returns the decoder's memory limit in bytes, if the error is that the file asks for more.
fn exceeded_memory(error: &io::Error, packing: Packing) -> Option<u32> {
    match packing {
        Packing::Xz => (error.kind() == io::ErrorKind::OutOfMemory).then_some(MAX_XZ_MEMORY),
        // The zstd crate passes on only the text of the C library's error.
        Packing::Zstd => error.to_string().contains("too much memory").then_some(1 << MAX_ZSTD_WINDOW_LOG),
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
            decoder.window_log_max(MAX_ZSTD_WINDOW_LOG)?;
            Box::new(decoder)
        }
        Packing::Xz => Box::new(lzma_rust2::XzReader::new_mem_limit(source, true, MAX_XZ_MEMORY >> 10)),
        Packing::Utf16 => {
            let is_big_endian = file.read_up_to(0, 1)? == [0xfe];
            Box::new(Utf16 { source, is_big_endian, units: Vec::new(), text: io::Cursor::default() })
        }
        Packing::Tar | Packing::Zip => Box::new(source),
    })
}

fn try_unpack(file: &File, packing: Packing, remarks: &mut Remarks) -> io::Result<File> {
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

/// A reader that converts UTF-16 to UTF-8.
struct Utf16<R> {
    source: R,
    is_big_endian: bool,
    /// Between two reads, this holds the first half of a surrogate pair if its second half has not been read yet.
    units: Vec<u16>,
    /// The converted text that has not been returned yet.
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
            let unit = if self.is_big_endian { u16::from_be_bytes } else { u16::from_le_bytes };
            self.units.extend(raw.chunks_exact(2).filter_map(|pair| pair.first_chunk().copied()).map(unit));
            let first_half = self.units.pop_if(|unit| !raw.is_empty() && (0xd800..0xdc00).contains(unit));
            self.text = io::Cursor::new(String::from_utf16_lossy(&self.units).into_bytes());
            self.units = first_half.into_iter().collect();
        }
        self.text.read(buf)
    }
}

/// Reads a stream to its end, into memory or a temporary file as [`unpack`] does, and returns it as a file.
pub fn keep(name: &str, stream: impl Read) -> io::Result<File> {
    let mut spill = Spill::new();
    spill.fill(stream, u64::MAX)??;
    spill.finish(name)
}

/// A buffer for unpacked bytes. It is in memory while it is small, and then spills into a temporary file, in which
/// blocks of zeros are left as holes.
pub(super) struct Spill {
    file: SpooledTempFile,
    len: u64,
}

impl Spill {
    pub(super) fn new() -> Self {
        Spill { file: SpooledTempFile::new(MAX_IN_MEMORY), len: 0 }
    }

    /// Appends a stream until it ends or fails. The inner error is the stream's, and the bytes before it are kept. The
    /// outer error means that the buffer cannot be written, or has grown too large for `stored` packed bytes.
    fn fill(&mut self, mut stream: impl Read, stored: u64) -> io::Result<io::Result<()>> {
        let mut buf = vec![0; BLOCK];
        loop {
            match stream.read(&mut buf) {
                Ok(0) => return Ok(Ok(())),
                Ok(n) => self.put(buf.get(..n).unwrap_or_default())?,
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(error) => return Ok(Err(error)),
            }
            if expands_too_much(self.len, stored) {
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

    /// Appends zeros up to the offset `end`, without writing them.
    fn hole(&mut self, end: u64) -> io::Result<()> {
        self.len = end;
        self.file.seek(SeekFrom::Start(end)).map(|_| ())
    }

    /// Finishes a file that should have `len` bytes. If it has fewer, the result is marked as [cut](File::is_cut).
    fn finish_cut(self, name: &str, len: u64) -> io::Result<File> {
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

/// Lists the files of a tar. If two files have the same path, the later one is used, as tar itself does.
pub fn open_tar(file: &File, remarks: &mut Remarks) -> io::Result<Parcel> {
    let mut files = BTreeMap::new();
    let mut dirs = Vec::new();
    let mut archive = tar::Archive::new(file.reader());
    let mut damage = None;
    let mut sparse_bytes = 0_u64;
    for entry in archive.entries_with_seek()? {
        let mut entry = match entry {
            Ok(entry) => entry,
            Err(error) => {
                damage.get_or_insert(error.to_string());
                break;
            }
        };
        let kind = entry.header().entry_type();
        if kind.is_dir() && dirs.len() < MAX_DIRS {
            dirs.extend(entry.path().ok().and_then(|path| relative_path(&path)).filter(|path| counts_when_empty(path)));
        }
        if !(kind.is_file() || kind.is_contiguous() || kind.is_gnu_sparse()) {
            continue;
        }
        let sparse = SparseFile::of(&mut entry);
        let path = match &sparse {
            Some(sparse) => relative_path(Path::new(&sparse.name)),
            None => entry.path().ok().and_then(|path| relative_path(&path)),
        };
        let Some(path) = path else { continue };
        let name = format!("{}/{path}", file.path());
        let start = entry.raw_file_position();
        let len = entry.size();
        // A sparse file claims a size that the archive does not have to store, so the sum of those sizes is limited.
        // Other files are read in place.
        if sparse.is_some() || kind.is_gnu_sparse() {
            sparse_bytes = sparse.as_ref().map_or(len, |sparse| sparse.size).saturating_add(sparse_bytes);
            if expands_too_much(sparse_bytes, file.len()) {
                damage = Some(format!("with the holes in {path} {}", too_large()));
                break;
            }
        }
        let inner = match sparse {
            Some(sparse) => sparse.expand(&name, &file.part(&name, start, len))?,
            None if kind.is_gnu_sparse() => {
                let mut spill = Spill::new();
                // The file may end before its claimed length.
                let _ = spill.fill(&mut entry, u64::MAX)?;
                spill.finish_cut(&name, len)?
            }
            None => file.part(&name, start, len),
        };
        if inner.is_cut() {
            damage = Some(format!("it ends inside of {path}"));
        }
        files.insert(path, inner);
        if files.len() >= MAX_FILES {
            damage = Some(format!("it holds more than {MAX_FILES} files, which is the limit"));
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
    Ok(Parcel { name: file.path().into(), files }.with_dirs(dirs))
}

/// A file that was stored without its holes, as bsdtar does, and GNU tar with `--format=posix`. The stored content
/// begins with decimal lines, padded to 512 bytes: the number of runs of data, and then the offset and the length of
/// each run. The data of the runs follows.
struct SparseFile {
    name: String,
    size: u64,
}

impl SparseFile {
    /// Returns `None` unless the entry's pax header describes such a file.
    fn of<R: Read>(entry: &mut tar::Entry<'_, R>) -> Option<Self> {
        let mut is_version_1 = false;
        let mut name = None;
        let mut size = None;
        for field in entry.pax_extensions().ok()??.flatten() {
            match (field.key(), field.value()) {
                (Ok("GNU.sparse.major"), Ok(value)) => is_version_1 = value == "1",
                (Ok("GNU.sparse.name"), Ok(value)) => name = Some(value.to_string()),
                (Ok("GNU.sparse.realsize"), Ok(value)) => size = value.parse().ok(),
                _ => {}
            }
        }
        if !is_version_1 {
            return None;
        }
        Some(SparseFile { name: name?, size: size? })
    }

    /// Restores the file with its holes from the `stored` content.
    fn expand(&self, name: &str, stored: &File) -> io::Result<File> {
        let damaged = || io::Error::new(io::ErrorKind::InvalidData, format!("{name}: the list of its runs is damaged"));
        let mut source = BufReader::new(stored.reader());
        let mut next_number = || {
            let mut line = String::new();
            source.by_ref().take(32).read_line(&mut line)?;
            line.trim().parse::<u64>().map_err(|_| damaged())
        };
        let count = next_number()?;
        let mut runs = Vec::new();
        for _ in 0..count {
            let offset = next_number()?;
            let len = next_number()?;
            runs.push((offset, len));
        }
        let mut at = source.stream_position()?.next_multiple_of(512);
        let mut spill = Spill::new();
        for (offset, len) in runs {
            let end = offset.checked_add(len);
            if offset < spill.len || end.is_none_or(|end| end > self.size) {
                return Err(damaged());
            }
            spill.hole(offset)?;
            let run = stored.part(name, at, len);
            spill.fill(run.reader(), u64::MAX)??;
            if run.is_cut() {
                return spill.finish_cut(name, self.size);
            }
            at += len;
        }
        spill.hole(self.size)?;
        spill.finish(name)
    }
}

/// Removes `.` and leading slashes from a path. Returns `None` if the path is empty or leads out of the archive.
fn relative_path(path: &Path) -> Option<String> {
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
    fn a_stream_that_spills_to_disk_is_unchanged() {
        let mut bytes = vec![0; MAX_IN_MEMORY + 5 * BLOCK];
        for at in (0..bytes.len()).step_by(3 * BLOCK) {
            bytes[at] = 7;
        }
        let file = keep("big", &bytes[..]).unwrap();
        assert!(content_of(&file) == bytes);
    }

    #[test]
    fn a_huge_sparse_file_is_refused() {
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
    fn a_path_that_leads_out_of_the_tar_is_rejected() {
        assert_eq!(relative_path(Path::new("../x")), None);
        assert_eq!(relative_path(Path::new("/a/./b")).as_deref(), Some("a/b"));
    }
}
