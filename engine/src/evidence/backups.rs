//! Finds the backups in a file or folder that is given beside a log (storage.md 6.2).
//!
//! A folder can hold years of backups. The search reads only the beginning of each file, which has its index, so that
//! the caller can choose which ones to unpack.

use std::collections::VecDeque;
use std::io::ErrorKind;
use std::path::Path;
use std::sync::Arc;

use super::file::File;
use super::listed::{bundle, print};
use super::locate::MAX_LAYERS;
use super::loose;
use super::parcel::{self, Packing};
use super::place::{Dir, DirEntry, PlacedFile};
use super::product::Product;
use super::search::{MAX_DEPTH, MAX_ENTRIES, PERMISSION_DENIED};
use super::snapshot::{self, Integrity, Snapshot};
use super::{EvidenceError, Remarks};
use crate::types::Index;

const ADVICE: &str = "give a file from `nomad operator snapshot save`, or a folder of such files";

/// A backup that has been neither unpacked nor checked.
pub(crate) struct BackupFile {
    /// The index in its description, or `None` if the description cannot be read.
    pub index: Option<Index>,
    content: Content,
}

enum Content {
    Packed(PlacedFile),
    Unpacked(Box<Snapshot>),
}

impl BackupFile {
    /// Unpacks the backup and verifies its checksum. The error names the file, and says what is wrong with it.
    pub fn open(self) -> Result<Snapshot, String> {
        let snapshot = match self.content {
            Content::Unpacked(snapshot) => *snapshot,
            Content::Packed(file) => unpack(&file, MAX_LAYERS)?,
        };
        let path = &snapshot.info().path;
        if let Some(refusal) = Product::of_snapshot(&snapshot).and_then(|product| product.refusal("snapshot")) {
            return Err(format!("{path}: {refusal}"));
        }
        if let Integrity::Bad(why) = snapshot.verify() {
            return Err(why.clone());
        }
        if snapshot.info().id.is_none() {
            return Err(format!("{path}: it has no meta.json, so its index and term are unknown"));
        }
        Ok(snapshot)
    }
}

/// The result of searching one file or folder for backups.
#[derive(Default)]
pub(crate) struct BackupSearch {
    /// A successful search finds at least one backup.
    pub backups: Vec<BackupFile>,
    /// The names of the files that are not backups, and of the folders that could not be searched.
    pub ignored: Vec<String>,
    has_bundle: bool,
}

impl BackupSearch {
    /// Searches a backup, a snapshot directory, or a folder or an archive that holds those.
    pub fn of(path: &Path) -> Result<Self, EvidenceError> {
        let refuse = |detail: String| EvidenceError::NotEvidence { path: path.display().to_string(), detail };
        let root = if path.is_dir() {
            Dir::Disk(path.to_path_buf())
        } else {
            let file = File::open(path).map_err(|error| match error {
                EvidenceError::Io { source, .. } if source.kind() == ErrorKind::NotFound => {
                    refuse(format!("no such file or directory; {ADVICE}"))
                }
                error => error,
            })?;
            if parcel::peek(&file, print::HEAD).is_ok_and(|head| print::start_in(&head).is_some()) {
                return Err(refuse(format!(
                    "this is a printed state, which lacks tables that a replay needs; {ADVICE}"
                )));
            }
            open_archive(file)?.ok_or_else(|| refuse(format!("this is not a backup; {ADVICE}")))?
        };
        if root.is_closed() {
            return Err(refuse(PERMISSION_DENIED.into()));
        }
        let search = Self::below(root);
        if search.backups.is_empty() {
            let what = if search.has_bundle { "a debug bundle is not a backup" } else { "there is no backup in it" };
            return Err(refuse(format!("{what}; {ADVICE}")));
        }
        Ok(search)
    }

    /// Searches `root` and the folders below it, breadth first.
    fn below(root: Dir) -> Self {
        let mut search = BackupSearch::default();
        let mut queue = VecDeque::from([(root, 0)]);
        let mut entries = 0;
        while let Some((dir, depth)) = queue.pop_front() {
            if depth > MAX_DEPTH || entries > MAX_ENTRIES || dir.is_closed() {
                search.ignored.push(dir.shown());
            } else if let Some(snapshot) = snapshot::in_dir(&dir) {
                search.add_snapshot(snapshot);
            } else if bundle::is_bundle(&dir) {
                search.has_bundle = true;
                search.ignored.push(dir.shown());
            } else {
                for (name, entry) in dir.list().into_iter().filter(|(name, _)| !name.starts_with('.')) {
                    entries += 1;
                    match entry {
                        DirEntry::Dir(inner) => queue.push_back((inner, depth + 1)),
                        DirEntry::File(file) => search.add_file(&name, file),
                    }
                }
            }
        }
        search
    }

    fn add_snapshot(&mut self, snapshot: Snapshot) {
        if snapshot.is_leftover() {
            self.ignored.push(snapshot.info().path.clone());
        } else {
            let index = described_index(&snapshot);
            self.backups.push(BackupFile { index, content: Content::Unpacked(Box::new(snapshot)) });
        }
    }

    fn add_file(&mut self, name: &str, file: PlacedFile) {
        match loose::peek_backup(&file) {
            Some(head) => {
                self.backups.push(BackupFile { index: described_index(&head), content: Content::Packed(file) });
            }
            // Only its name shows that a file with a damaged beginning was meant to be a backup.
            None if has_backup_name(name) => {
                self.backups.push(BackupFile { index: None, content: Content::Packed(file) });
            }
            None => self.ignored.push(file.shown()),
        }
    }
}

/// Reads the snapshot in an archive, or in the only file of that archive, through at most `layers` archives.
fn unpack(file: &PlacedFile, layers: usize) -> Result<Snapshot, String> {
    let archive = file.open().and_then(open_archive).map_err(|error| error.to_string())?;
    if let Some(snapshot) = archive.as_ref().and_then(snapshot::in_dir) {
        return Ok(snapshot);
    }
    match archive.map(|archive| archive.list()).as_deref() {
        Some([(_, DirEntry::File(only))]) if layers > 1 => unpack(only, layers - 1),
        _ => Err(format!("{}: it is damaged, or it is not a backup", file.shown())),
    }
}

/// Decompresses a file until it is a tar or a zip. Returns `None` if it is neither.
fn open_archive(mut file: File) -> Result<Option<Dir>, EvidenceError> {
    const TAR_HEADER: usize = 512;
    // The checksum of each backup decides whether damage to the archive matters.
    let remarks = &mut Remarks::default();
    for _ in 0..MAX_LAYERS {
        let io = |source| EvidenceError::Io { path: file.path().into(), source };
        let parcel = match parcel::packing(&file.read_up_to(0, TAR_HEADER).map_err(io)?) {
            None => break,
            Some(Packing::Tar) => parcel::open_tar(&file, remarks).map_err(io)?,
            Some(Packing::Zip) => parcel::open_zip(&file, remarks)?,
            Some(packing) => {
                file = parcel::unpack(&file, packing, remarks)?;
                continue;
            }
        };
        return Ok(Some(Dir::Parcel(Arc::new(parcel), String::new())));
    }
    Ok(None)
}

/// Returns the index in the snapshot's `meta.json`, or `None` if that file is missing or cannot be read.
fn described_index(snapshot: &Snapshot) -> Option<Index> {
    let info = snapshot.info();
    info.id.as_ref().filter(|id| !id.is_empty()).map(|_| info.index)
}

/// Returns true for a name such as `noon.snap`, also if the extension of a compressed file or an archive follows it.
fn has_backup_name(name: &str) -> bool {
    const PACKED: [&str; 6] = ["gz", "bz2", "xz", "zst", "zip", "tar"];
    let name = name.to_ascii_lowercase();
    name.split('.').skip(1).filter(|ending| !PACKED.contains(ending)).last() == Some("snap")
}
