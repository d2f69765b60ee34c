//! Unpacks a zip archive within the same limits as a compressed tar.

use std::io::{self, BufReader};
use std::path::Path;

use zip::result::ZipError;
use zip::{CompressionMethod, ZipArchive};

use super::{
    EvidenceError, File, MAX_FILES, Parcel, Remarks, Spill, counts_when_empty, relative_path, unpacking_failure,
};

const SUPPORTED_METHODS: [CompressionMethod; 3] =
    [CompressionMethod::STORE, CompressionMethod::DEFLATE, CompressionMethod::BZIP2];

pub(in crate::evidence) fn open_zip(file: &File, remarks: &mut Remarks) -> Result<Parcel, EvidenceError> {
    unpack(file, remarks).map_err(|error| EvidenceError::Unreadable {
        path: file.path().into(),
        detail: match error {
            ZipError::Io(error) if error.kind() == io::ErrorKind::FileTooLarge => error.to_string(),
            ZipError::Io(error) => unpacking_failure(&error),
            ZipError::InvalidArchive(why) => format!("this zip archive is cut off or damaged ({why}); copy it again"),
            ZipError::UnsupportedArchive(why) => format!("{why}; unpack it first"),
            other => format!("{other}; unpack it first"),
        },
    })
}

fn unpack(file: &File, remarks: &mut Remarks) -> Result<Parcel, ZipError> {
    let mut archive = ZipArchive::new(BufReader::new(file.reader()))?;
    if archive.len() > MAX_FILES {
        remarks.doubts.push(format!("{} holds more than {MAX_FILES} files; the rest is ignored", file.path()));
    }
    // All members share one temporary file, so the limit applies to their sum.
    let mut spill = Spill::new();
    let mut members = Vec::new();
    let mut dirs = Vec::new();
    let mut stored = 0_u64;
    let mut damage = None;
    for number in 0..archive.len().min(MAX_FILES) {
        let mut member = archive.by_index(number)?;
        // Windows PowerShell writes backslashes.
        let name = String::from_utf8_lossy(member.name_raw()).replace('\\', "/");
        let Some(path) = relative_path(Path::new(&name)) else { continue };
        if member.is_dir() && counts_when_empty(&path) {
            dirs.push(path);
            continue;
        }
        if !member.is_file() {
            continue;
        }
        if !SUPPORTED_METHODS.contains(&member.compression()) {
            return Err(ZipError::UnsupportedArchive(
                "this zip archive uses a compression other than deflate or bzip2",
            ));
        }
        stored = stored.saturating_add(member.compressed_size());
        if stored > file.len() {
            return Err(ZipError::InvalidArchive("its files overlap".into()));
        }
        let start = spill.len;
        if let Err(error) = spill.fill(&mut member, file.len())? {
            remarks.doubts.push(format!("{}/{path} is damaged: {error}", file.path()));
            damage.get_or_insert(error);
        }
        members.push((path, start..spill.len));
    }
    // If nothing could be unpacked, the members would be mistaken for empty files.
    if let Some(error) = damage
        && spill.len == 0
    {
        return Err(error.into());
    }
    let unpacked = spill.finish(file.path())?;
    let files = members.into_iter().map(|(path, bytes)| {
        let part = unpacked.part(&format!("{}/{path}", file.path()), bytes.start, bytes.end - bytes.start);
        (path, part)
    });
    Ok(Parcel { name: file.path().into(), files: files.collect() }.with_dirs(dirs))
}
