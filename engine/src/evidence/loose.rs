//! Recognises and opens the loose files of a folder, which are those outside of any raft store: compressed logs, JSON
//! logs, backups, printed states and archives. All other files are ignored.
//!
//! A folder can hold years of backups, so a file is recognised from its beginning alone. That does not show whether an
//! archive holds a log, so archives are opened to find out, within limits.

use std::cmp::Reverse;
use std::io::ErrorKind;
use std::path::PathBuf;
use std::sync::Arc;

use super::bolt::meta;
use super::clusters::{self, ClusterCopy};
use super::describe::first_paths;
use super::file::File;
use super::json::TypeNumber;
use super::listed::print;
use super::locate::{LocateFailure, LocateResult, Located, in_file};
use super::parcel::{self, Packing};
use super::place::{Dir, PlacedFile};
use super::product::Product;
use super::snapshot::{self, Snapshot};
use super::{EvidenceError, Remarks, json};

/// This many bytes are enough for the `meta.json` of a backup and the start of its state.
const HEAD: usize = 16 << 10;

/// The most files of one kind that are opened to see what they hold. The limit is lower inside an archive, because it
/// multiplies with each level of nesting.
const MAX_OPENED: usize = 32;
const MAX_OPENED_IN_ARCHIVE: usize = 3;

/// The most bytes that the opened files of one kind may have together, apart from the largest file.
const MAX_EXTRA_BYTES: u64 = 64 << 20;

/// A file that the search found outside of any raft store, with the directory that contains it.
pub(super) struct LooseFile {
    pub file: PlacedFile,
    pub dir: Dir,
}

/// What the beginning of a file shows, in ascending order of preference.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum FileKind {
    /// A backup of Vault or Consul.
    ForeignBackup,
    Archive,
    Print,
    Backup,
    JsonLog,
    CompressedBolt,
}

/// A loose file that may be evidence.
pub(super) struct Candidate {
    pub kind: FileKind,
    loose: LooseFile,
    /// This is set for a backup of Nomad. It has only the beginning of the state.
    pub backup: Option<Snapshot>,
}

impl Candidate {
    fn recognise(loose: LooseFile) -> Option<Self> {
        let file = loose.file.open().ok()?;
        let head = parcel::peek(&file, HEAD).ok()?;
        let kind = match parcel::packing(&head) {
            Some(_) => match backup_in(head) {
                Some(backup) if Product::of_snapshot(&backup).is_some_and(Product::is_foreign) => {
                    FileKind::ForeignBackup
                }
                Some(backup) => return Some(Candidate { kind: FileKind::Backup, loose, backup: Some(backup) }),
                None => FileKind::Archive,
            },
            None if meta::has_magic(&head) => FileKind::CompressedBolt,
            None if print::start_in(&head).is_some() => FileKind::Print,
            None if json::begins_with_entries(&head) => FileKind::JsonLog,
            // A compressed file that is damaged near its beginning shows nothing, and may be an archive.
            None if head.is_empty() && parcel::packing(&file.read_up_to(0, HEAD).ok()?).is_some() => FileKind::Archive,
            None => return None,
        };
        Some(Candidate { kind, loose, backup: None })
    }

    pub fn path(&self) -> PathBuf {
        self.loose.file.path()
    }
}

/// Returns the files that may be evidence. The preferred kinds come first, and among backups the highest index does.
pub(super) fn recognise(files: Vec<LooseFile>) -> Vec<Candidate> {
    let mut candidates: Vec<_> = files.into_iter().filter_map(Candidate::recognise).collect();
    candidates.sort_by_key(|file| Reverse((file.kind, file.backup.as_ref().map(|backup| backup.info().index))));
    candidates
}

/// Removes the backups that do not belong to the preferred cluster, and returns them. If an archive and a backup lie
/// directly in `root`, they are what the folder is about, so that backup's cluster is preferred to those in subfolders.
pub(super) fn remove_other_clusters(candidates: &mut Vec<Candidate>, root: &Dir) -> Vec<Candidate> {
    let root = root.path();
    let is_in_root = |candidate: &Candidate| candidate.loose.dir.path() == root;
    let has_archive = candidates.iter().any(|candidate| candidate.kind == FileKind::Archive && is_in_root(candidate));
    clusters::remove_other_clusters(candidates, |candidate| {
        let copy = ClusterCopy::from(candidate.backup.as_ref()?);
        Some(ClusterCopy { is_preferred: has_archive && is_in_root(candidate), ..copy })
    })
}

/// Reads the description of a backup from the beginning of a file. The snapshot that it returns lacks most of its
/// state.
pub(super) fn peek_backup(file: &PlacedFile) -> Option<Snapshot> {
    backup_in(parcel::peek(&file.open().ok()?, HEAD).ok()?)
}

fn backup_in(head: Vec<u8>) -> Option<Snapshot> {
    if parcel::packing(&head) != Some(Packing::Tar) {
        return None;
    }
    let tar = parcel::open_tar(&File::from_memory("", head), &mut Remarks::default()).ok()?;
    snapshot::in_searched_dir(&Dir::Parcel(Arc::new(tar), String::new()))
}

/// Evidence that is open, with the path that a user would give to read it.
pub(super) struct Opened {
    pub path: PathBuf,
    pub located: Located,
}

/// A file that turned out to be unreadable, or to hold no evidence of Nomad.
pub(super) struct Rejected {
    pub path: PathBuf,
    pub failure: LocateFailure,
    /// True unless the file is known to hold no log of Nomad.
    pub may_hold_log: bool,
}

/// Files that have been sorted by what they hold.
#[derive(Default)]
pub(super) struct FileContents {
    pub logs: Vec<Opened>,
    /// The files with a state but no log: backups, printed states and debug bundles.
    pub states: Vec<Opened>,
    pub rejected: Vec<Rejected>,
    /// The files that were too many or too large to open.
    pub unopened: Vec<PathBuf>,
}

/// Opens the loose files of one folder.
pub(super) struct FileOpener {
    /// The number of archives and compressions around the folder.
    pub layer: usize,
    pub numbers: TypeNumber,
    /// The doubts about the archives around the folder, which apply to every file in it.
    pub doubts: Vec<String>,
}

impl FileOpener {
    pub fn remarks(&self) -> Remarks {
        Remarks { notes: Vec::new(), doubts: self.doubts.clone() }
    }

    pub fn open(&self, candidate: &Candidate) -> LocateResult {
        let LooseFile { file, dir } = &candidate.loose;
        let mut located = in_file(file.open()?, None, self.layer, self.numbers, self.remarks())?;
        if located.snapshots.is_empty() {
            located.snapshots = snapshot::beside(dir);
        }
        Ok(located)
    }

    /// Opens the candidates of one kind, and adds them to `contents`.
    pub fn open_all(&self, candidates: &[Candidate], kind: FileKind, contents: &mut FileContents) {
        let files: Vec<_> = candidates.iter().filter(|candidate| candidate.kind == kind).collect();
        if !self.is_within_limits(&files) {
            contents.unopened.extend(files.iter().map(|file| file.path()));
            return;
        }
        for file in files {
            let path = file.path();
            match self.open(file).map(Located::refuse_other_products) {
                Ok(Ok(located)) if located.store.log().is_some() => contents.logs.push(Opened { path, located }),
                Ok(Ok(located)) => contents.states.push(Opened { path, located }),
                Ok(Err(other_product)) => {
                    contents.rejected.push(Rejected { path, failure: other_product.into(), may_hold_log: false });
                }
                Err(failure) => {
                    let may_hold_log = match &failure.error {
                        EvidenceError::NotEvidence { .. } => kind == FileKind::Archive && !failure.has_no_log,
                        // The reader of JSON fails like this if the file has the keys of entries, but not one entry.
                        EvidenceError::Io { source, .. } if kind == FileKind::JsonLog => {
                            source.kind() != ErrorKind::InvalidData
                        }
                        EvidenceError::Io { .. } | EvidenceError::Unreadable { .. } => true,
                    };
                    contents.rejected.push(Rejected { path, failure, may_hold_log });
                }
            }
        }
    }

    fn is_within_limits(&self, files: &[&Candidate]) -> bool {
        let max_files = if self.layer == 0 { MAX_OPENED } else { MAX_OPENED_IN_ARCHIVE };
        let mut sizes: Vec<u64> = files.iter().map(|candidate| candidate.loose.file.size()).collect();
        sizes.sort_unstable();
        sizes.pop();
        files.len() <= max_files && sizes.into_iter().fold(0, u64::saturating_add) <= MAX_EXTRA_BYTES
    }
}

/// Lists the first few paths, and counts the others.
pub(super) fn list(paths: &[PathBuf]) -> String {
    first_paths(paths.iter().map(|path| path.display()))
}
