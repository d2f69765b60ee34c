//! Finds the evidence that a path means.
//!
//! What a file holds decides, not its name. A directory is first read as Nomad reads it (storage.md 1); where that
//! finds nothing, everything below it is looked through, within bounds and always in the same order.

use std::io;
use std::path::Path;
use std::sync::Arc;

use super::describe::{GIVE, describe};
use super::file::File;
use super::json::{self, JsonLog, TypeNumber};
use super::log::{EvidenceError, Remarks};
use super::loose::LooseFile;
use super::parcel::{self, Packing};
use super::place::Dir;
use super::product::Product;
use super::search::{CLOSED, SearchResult, search};
use super::snapshot::{self, Snapshot, stream};
use super::store::{Store, is_bolt, log_of_raft_dir, open_raft_db, open_wal};
use super::{pipe, wal};

/// A backup in a compressed tar in a zip is as deep as anybody packs.
const MOST_LAYERS: usize = 5;

/// How many bytes of a file decide what it is.
const HEAD: usize = 4096;

#[derive(Debug)]
pub struct Located {
    pub store: Store,
    /// By index.
    pub snapshots: Vec<Snapshot>,
    pub remarks: Remarks,
}

impl Located {
    /// Refuses the files of Vault and Consul.
    pub fn only_nomads(self) -> Result<Self, EvidenceError> {
        let refusal = match self.store.product() {
            Some(product) => product.refusal("raft log"),
            None => {
                self.snapshots.iter().find_map(Product::of_snapshot).and_then(|product| product.refusal("snapshot"))
            }
        };
        match refusal {
            Some(detail) => Err(EvidenceError::NotEvidence { path: self.store.path().into(), detail }),
            None => Ok(self),
        }
    }

    /// A running server may have taken that snapshot after its log was opened; a second look then finds the entries.
    pub(super) fn has_snapshot_after_log(&self) -> bool {
        let bounds = self.store.log().and_then(|log| log.bounds());
        bounds.zip(self.snapshots.last()).is_some_and(|((_, last), snapshot)| snapshot.info().index > last)
    }

    /// A follower that installs a snapshot keeps its old entries in raft.db, but empties a write-ahead log. So only a
    /// write-ahead log that ends before a snapshot must have lost entries (storage.md 5.4).
    pub fn check_log_reaches_snapshots(&mut self) {
        let Some((_, last)) = self.store.log().and_then(|log| log.bounds()) else { return };
        let later = self.snapshots.iter().rfind(|snapshot| snapshot.info().index > last && snapshot.is_usable());
        let Some(index) = later.map(|snapshot| snapshot.info().index) else { return };
        let text = format!("the log ends at entry {last}, before its snapshot at {index}");
        if matches!(self.store, Store::Wal(_)) {
            let (first, count) = (last.next(), index.0 - last.0);
            self.remarks
                .doubts
                .push(format!("{text}: entries {first} to {index} ({count}) and any later ones are lost"));
        } else {
            self.remarks.notes.push(text);
        }
    }
}

/// Why no log can be read, and the file that may still be carved.
#[derive(Debug)]
pub struct LocateFailure {
    pub error: EvidenceError,
    pub file: Option<File>,
}

pub type LocateResult = Result<Located, LocateFailure>;

impl From<EvidenceError> for LocateFailure {
    fn from(error: EvidenceError) -> Self {
        LocateFailure { error, file: None }
    }
}

impl From<LocateFailure> for EvidenceError {
    fn from(refusal: LocateFailure) -> Self {
        refusal.error
    }
}

/// Finds the evidence that `path` means; `-` is standard input.
pub fn locate(path: &Path, numbers: TypeNumber) -> LocateResult {
    if pipe::is_pipe(path) {
        return in_open_file(pipe::open(path)?, numbers);
    }
    if path.is_dir() {
        let located = in_dir(&Dir::Disk(path.to_path_buf()), 0, numbers, Remarks::default());
        return located.map_err(|failure| LocateFailure { error: refused(failure.error), ..failure });
    }
    let file = File::open(path).map_err(refused)?;
    // The parent of a bare name is the current directory.
    let parent = path.parent().map(|parent| if parent.as_os_str().is_empty() { Path::new(".") } else { parent });
    in_file(file, parent.map(|parent| Dir::Disk(parent.to_path_buf())), 0, numbers, Remarks::default())
}

/// A sentence for a path that the system refuses.
fn refused(error: EvidenceError) -> EvidenceError {
    let EvidenceError::Io { path, source } = error else { return error };
    match source.kind() {
        io::ErrorKind::NotFound => {
            EvidenceError::NotEvidence { path, detail: format!("no such file or directory; {GIVE}") }
        }
        io::ErrorKind::PermissionDenied => EvidenceError::NotEvidence { path, detail: CLOSED.into() },
        _ => EvidenceError::Io { path, source },
    }
}

/// The evidence in a file that is open already, or in bytes, with nothing beside it.
pub fn in_open_file(file: File, numbers: TypeNumber) -> LocateResult {
    in_file(file, None, 0, numbers, Remarks::default())
}

/// The evidence in a file, which lies in `beside`.
fn in_file(file: File, beside: Option<Dir>, layer: usize, numbers: TypeNumber, mut remarks: Remarks) -> LocateResult {
    let path = file.path().to_string();
    let io = |source| EvidenceError::Io { path: path.clone(), source };
    let head = file.read_up_to(0, HEAD).map_err(io)?;
    if let Some(packing) = parcel::packing(&head) {
        let parcel = match packing {
            _ if layer >= MOST_LAYERS => {
                let detail = format!("it is packed more than {MOST_LAYERS} times over; unpack it first");
                return Err(EvidenceError::NotEvidence { path, detail }.into());
            }
            Packing::Tar => parcel::open_tar(&file, &mut remarks).map_err(io)?,
            Packing::Zip => parcel::open_zip(&file, &mut remarks)?,
            _ => return in_file(parcel::unpack(&file, packing, &mut remarks)?, beside, layer + 1, numbers, remarks),
        };
        return in_dir(&Dir::Parcel(Arc::new(parcel), String::new()), layer + 1, numbers, remarks);
    }
    if is_bolt(&file) {
        let store = open_raft_db(file.clone()).map_err(|error| LocateFailure { error, file: Some(file) })?;
        let snapshots = beside.map(|dir| snapshot::beside(&dir)).unwrap_or_default();
        return Ok(Located { store, snapshots, remarks });
    }
    if stream::looks_like(&head) {
        // In its own directory the description beside it belongs to it.
        let described = beside.filter(|dir| dir.file("meta.json").is_some()).and_then(|dir| snapshot::in_dir(&dir));
        let described = described.filter(|found| found.info().size == file.len());
        let snapshot = described.map_or_else(|| snapshot::bare(file), Ok)?;
        return Ok(Located { store: Store::None(path), snapshots: vec![snapshot], remarks });
    }
    if json::looks_like(&head)
        && let Some(log) = JsonLog::open(file.clone(), numbers).map_err(io)?
    {
        return Ok(Located { store: Store::Json(log), snapshots: Vec::new(), remarks });
    }
    let error = EvidenceError::NotEvidence { path, detail: describe(&head, Some(file.len())) };
    Err(LocateFailure { error, file: Some(file) })
}

/// The evidence below a directory, which may be one in a parcel.
pub fn in_dir(dir: &Dir, layer: usize, numbers: TypeNumber, mut remarks: Remarks) -> LocateResult {
    let raft_dirs = [dir.dir("server").and_then(|dir| dir.dir("raft")), dir.dir("raft"), Some(dir.clone())];
    for raft in raft_dirs.iter().flatten() {
        if let Some(store) = log_of_raft_dir(raft, &mut remarks) {
            let snapshots = snapshot::beside(raft);
            let store = store.map_err(|error| LocateFailure {
                error: with_snapshots(error, raft, &snapshots),
                file: raft.file("raft.db").and_then(|file| file.open().ok()),
            })?;
            return Ok(Located { store, snapshots, remarks });
        }
    }
    if wal::is_wal(dir) {
        let snapshots = dir.parent().map(|raft| snapshot::beside(&raft)).unwrap_or_default();
        return Ok(Located { store: open_wal(dir)?, snapshots, remarks });
    }
    if let Some(snapshot) = snapshot::in_dir(dir) {
        return Ok(Located { store: Store::None(dir.shown()), snapshots: vec![snapshot], remarks });
    }
    let snapshots = snapshot::list(dir);
    if !snapshots.is_empty() {
        return Ok(Located { store: Store::None(dir.shown()), snapshots, remarks });
    }
    match search(dir, remarks)? {
        SearchResult::Opened(located) => Ok(located),
        SearchResult::File(LooseFile { file, dir }, remarks) => {
            let mut located = in_file(file.open()?, None, layer, numbers, remarks)?;
            if located.snapshots.is_empty() {
                located.snapshots = snapshot::beside(&dir);
            }
            Ok(located)
        }
    }
}

/// Where the log cannot be read, the snapshots still can.
fn with_snapshots(error: EvidenceError, raft: &Dir, snapshots: &[Snapshot]) -> EvidenceError {
    match error {
        EvidenceError::Unreadable { path, detail } if !snapshots.is_empty() => {
            let detail = format!("{detail}; its snapshots can be read by themselves: give {}/snapshots", raft.shown());
            EvidenceError::Unreadable { path, detail }
        }
        other => other,
    }
}
