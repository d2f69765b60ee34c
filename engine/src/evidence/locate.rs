//! Finds the evidence at a path.
//!
//! A file is recognised by its content, not by its name. A directory is first read as Nomad reads it (storage.md 1). If
//! that finds nothing, `folder` chooses among everything below it. An archive is opened as a `Parcel`, and is then
//! searched like a directory.

use std::io;
use std::path::Path;
use std::sync::Arc;

use super::backend::{self, RAFT_DB, RaftStores, stores_of};
use super::describe::{ADVICE, describe};
use super::file::File;
use super::joined::{GapFill, GapFills};
use super::json::{self, JsonLog, TypeNumber};
use super::layer::{LayeredLog, LogLayer};
use super::listed::print;
use super::log::{EvidenceError, Log, LogFacts, NoLog, Remarks};
use super::parcel::{self, Packing};
use super::place::Dir;
use super::product::Product;
use super::search::PERMISSION_DENIED;
use super::server_files::FileListing;
use super::snapshot::{self, Snapshot, stream};
use super::store::{Store, is_bolt, open_raft_db, open_wal};
use super::window::{self, Window};
use super::{clusters, folder, log_or_state, node_id, pipe, wal};

/// The maximum number of nested archives and compressions. This allows for a backup in a compressed tar in a zip.
pub(super) const MAX_LAYERS: usize = 5;

/// The number of bytes at the start of a file from which its kind is recognised.
const HEAD: usize = 4096;

/// The stores and snapshots that were found at a path, before they are joined into one `Evidence`.
#[derive(Debug)]
pub struct Located {
    pub store: Store,
    /// The store that the server used before `store`.
    pub retired: Option<Store>,
    /// The snapshots, sorted by index.
    pub snapshots: Vec<Snapshot>,
    pub remarks: Remarks,
    pub(super) node_id: Option<String>,
    /// The directory whose other files belong to `store`. It is `None` if some of them may have been lost.
    pub(super) raft: Option<Dir>,
    /// These warnings say why the user may have meant other evidence in the same folder.
    pub(super) warnings: Vec<String>,
}

/// A layer that adds what was found beside a log to that log's facts.
pub(super) struct LogSurroundings {
    pub node_id: Option<String>,
    pub warnings: Vec<String>,
}

impl LogLayer for LogSurroundings {
    fn add_facts<'l>(&'l self, facts: &mut LogFacts<'l>) {
        facts.node_id = self.node_id.as_deref();
        facts.search_warnings = &self.warnings;
    }
}

impl Located {
    pub fn new(stores: impl Into<RaftStores>, snapshots: Vec<Snapshot>, remarks: Remarks) -> Self {
        let RaftStores { live, retired } = stores.into();
        Located { store: live, retired, snapshots, remarks, node_id: None, raft: None, warnings: Vec::new() }
    }

    /// Says that the store is in a server's directory `raft`.
    pub(super) fn in_raft_dir(self, raft: &Dir) -> Self {
        // The absence of a file proves nothing in an archive that is damaged.
        let is_whole = matches!(raft, Dir::Disk(_)) || self.remarks.doubts.is_empty();
        Located { node_id: node_id::beside(raft), raft: is_whole.then(|| raft.clone()), ..self }
    }

    /// Lists the server's other files as they are now.
    pub(super) fn list_files(&self) -> Option<FileListing> {
        let (_, log_end) = self.store.log().and_then(|log| log.bounds()).unwrap_or_default();
        FileListing::read(self.raft.as_ref()?, log_end)
    }

    /// Returns the runs of entries with which the retired store fills gaps of the log.
    pub(super) fn fills(&self) -> Vec<GapFill> {
        match (self.store.log(), self.retired.as_ref().and_then(Store::log)) {
            (Some(live), Some(retired)) => GapFill::all(live, retired, &self.snapshots),
            _ => Vec::new(),
        }
    }

    /// Returns the log with these `fills` from the retired store.
    pub(super) fn joined(&self, fills: Vec<GapFill>) -> impl Log {
        let log = self.store.log().unwrap_or(&NoLog);
        let retired = self.retired.as_ref().and_then(Store::log).unwrap_or(&NoLog);
        LayeredLog { log, layer: GapFills::new(log, retired, fills) }
    }

    /// Returns what [`window::of`] does, but for the log with these `fills`.
    pub(super) fn window(&self, fills: &[GapFill]) -> (Window, Vec<String>) {
        let (mut window, doubts) = window::of(&self.store, self.remarks.clone());
        if let Some(retired) = &self.retired {
            for fill in fills {
                fill.add_to(&mut window, retired.path());
            }
        }
        (window, doubts)
    }

    /// Refuses the files of Vault and Consul.
    pub fn refuse_other_products(self) -> Result<Self, EvidenceError> {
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

    /// Returns true if a snapshot is newer than the log's last entry. A running server may have taken that snapshot
    /// after its log was opened, and opening the log again then finds the entries.
    pub(super) fn has_snapshot_after_log(&self) -> bool {
        let Some((_, last)) = self.store.log().and_then(|log| log.bounds()) else { return false };
        self.snapshots.last().is_some_and(|snapshot| snapshot.info().index > last)
    }

    /// Adds a remark if the log ends before a snapshot. A follower that installs a snapshot keeps its old entries in
    /// raft.db, but empties a write-ahead log. So only a write-ahead log must have lost entries, and gets a doubt
    /// instead of a note (storage.md 5.4).
    pub fn check_log_reaches_snapshots(&mut self) {
        let Some((_, last)) = self.store.log().and_then(|log| log.bounds()) else { return };
        let later = self.snapshots.iter().rfind(|snapshot| snapshot.info().index > last && snapshot.is_usable());
        let Some(index) = later.map(|snapshot| snapshot.info().index) else { return };
        let text = format!("the log ends at entry {last}, before its snapshot at {index}");
        if matches!(self.store, Store::Wal(_)) {
            let first = last.next();
            let count = index.0 - last.0;
            self.remarks
                .doubts
                .push(format!("{text}: entries {first} to {index} ({count}) and any later ones are lost"));
        } else {
            self.remarks.notes.push(text);
        }
    }
}

/// The reason why no log can be read.
#[derive(Debug)]
pub struct LocateFailure {
    pub error: EvidenceError,
    /// The file from which `--salvage` may still recover entries.
    pub file: Option<File>,
    /// True if the error says that a folder or an archive has no log.
    pub(super) has_no_log: bool,
}

impl LocateFailure {
    /// Puts the damage of the archive at `path` first, because a new copy helps more than salvaging this one.
    fn in_cut_file(self, path: &str) -> Self {
        let detail = format!("the file is cut off or damaged, so copy it again ({})", self.error);
        LocateFailure {
            error: EvidenceError::Unreadable { path: path.into(), detail },
            file: self.file,
            has_no_log: false,
        }
    }
}

pub type LocateResult = Result<Located, LocateFailure>;

impl From<EvidenceError> for LocateFailure {
    fn from(error: EvidenceError) -> Self {
        LocateFailure { error, file: None, has_no_log: false }
    }
}

impl From<LocateFailure> for EvidenceError {
    fn from(refusal: LocateFailure) -> Self {
        refusal.error
    }
}

/// Finds the evidence at `path`, where `-` means standard input.
pub fn locate(path: &Path, numbers: TypeNumber) -> LocateResult {
    if pipe::is_pipe(path) {
        return in_open_file(pipe::open(path)?, numbers);
    }
    if path.is_dir() {
        let located = in_dir(&Dir::Disk(path.to_path_buf()), 0, numbers, Remarks::default());
        return located.map_err(|failure| LocateFailure { error: with_advice(failure.error), ..failure });
    }
    let file = File::open(path).map_err(with_advice)?;
    in_file(file, Dir::Disk(path.to_path_buf()).parent(), 0, numbers, Remarks::default())
}

/// Returns the directories in which Nomad would keep its stores, if `dir` is its data dir or a part of that.
pub(super) fn raft_dirs(dir: &Dir) -> impl Iterator<Item = Dir> {
    [dir.dir("server").and_then(|dir| dir.dir("raft")), dir.dir("raft"), Some(dir.clone())].into_iter().flatten()
}

/// Replaces the error for a missing or forbidden path with advice.
fn with_advice(error: EvidenceError) -> EvidenceError {
    let EvidenceError::Io { path, source } = error else { return error };
    match source.kind() {
        io::ErrorKind::NotFound => {
            EvidenceError::NotEvidence { path, detail: format!("no such file or directory; {ADVICE}") }
        }
        io::ErrorKind::PermissionDenied => EvidenceError::NotEvidence { path, detail: PERMISSION_DENIED.into() },
        _ => EvidenceError::Io { path, source },
    }
}

/// Finds the evidence in a file that is already open, without looking at any files beside it.
pub fn in_open_file(file: File, numbers: TypeNumber) -> LocateResult {
    in_file(file, None, 0, numbers, Remarks::default())
}

/// Finds the evidence in a file. `beside` is the directory that contains the file, and `layer` is the number of
/// archives and compressions around it.
pub(super) fn in_file(
    file: File,
    beside: Option<Dir>,
    layer: usize,
    numbers: TypeNumber,
    mut remarks: Remarks,
) -> LocateResult {
    let path = file.path().to_string();
    let io = |source| EvidenceError::Io { path: path.clone(), source };
    let head = file.read_up_to(0, HEAD).map_err(io)?;
    if let Some(packing) = parcel::packing(&head) {
        return in_packed_file(&file, packing, beside, layer, numbers, remarks);
    }
    if is_bolt(&file) {
        let store = open_raft_db(file.clone()).map_err(|error| LocateFailure { file: Some(file), ..error.into() })?;
        return Ok(named_store(store, beside, remarks));
    }
    if stream::looks_like(&head) {
        let snapshot = match described_snapshot(&file, beside.as_ref()) {
            Some(snapshot) => snapshot,
            None => snapshot::bare(file)?,
        };
        return Ok(Located::new(Store::None(path), vec![snapshot], remarks));
    }
    if let Some(start) = print::start_in(&file.read_up_to(0, print::HEAD).map_err(io)?) {
        let snapshot = print::read(file, start, &mut remarks)?;
        return Ok(Located::new(Store::None(path), vec![snapshot], remarks));
    }
    if json::looks_like(&head)
        && let Some(log) = JsonLog::open(file.clone(), numbers).map_err(io)?
    {
        return Ok(Located::new(Store::Json(log), Vec::new(), remarks));
    }
    let error = EvidenceError::NotEvidence { path, detail: describe(&head, Some(file.len())) };
    Err(LocateFailure { file: Some(file), ..error.into() })
}

/// Unpacks one layer of a compressed file or an archive, and finds the evidence in it.
fn in_packed_file(
    file: &File,
    packing: Packing,
    beside: Option<Dir>,
    layer: usize,
    numbers: TypeNumber,
    mut remarks: Remarks,
) -> LocateResult {
    let path = file.path();
    if layer >= MAX_LAYERS {
        let detail = format!("it is packed more than {MAX_LAYERS} times over; unpack it first");
        return Err(EvidenceError::NotEvidence { path: path.into(), detail }.into());
    }
    // Whatever a cut file holds is cut too, so only the outermost damage is reported.
    let are_outer_layers_whole = remarks.doubts.is_empty();
    let parcel = match packing {
        Packing::Tar => {
            parcel::open_tar(file, &mut remarks).map_err(|source| EvidenceError::Io { path: path.into(), source })?
        }
        Packing::Zip => parcel::open_zip(file, &mut remarks)?,
        _ => {
            let unpacked = parcel::unpack(file, packing, &mut remarks)?;
            let is_cut = are_outer_layers_whole && !remarks.doubts.is_empty();
            let located = in_file(unpacked, beside, layer + 1, numbers, remarks);
            return located.map_err(|failure| if is_cut { failure.in_cut_file(path) } else { failure });
        }
    };
    let is_cut = are_outer_layers_whole && parcel.files.values().any(File::is_cut);
    let located = in_dir(&Dir::Parcel(Arc::new(parcel), String::new()), layer + 1, numbers, remarks);
    located.map_err(|failure| if is_cut { failure.in_cut_file(path) } else { failure })
}

/// Returns the snapshot in the directory `beside`, if that has a `meta.json` which gives the size of this `state` file.
fn described_snapshot(state: &File, beside: Option<&Dir>) -> Option<Snapshot> {
    let dir = beside.filter(|dir| dir.file("meta.json").is_some())?;
    snapshot::in_dir(dir).filter(|snapshot| snapshot.info().size == state.len())
}

/// Completes a store whose own path the user gave, with the snapshots and the other files of its directory `raft`.
fn named_store(store: Store, raft: Option<Dir>, mut remarks: Remarks) -> Located {
    let Some(raft) = raft else { return Located::new(store, Vec::new(), remarks) };
    backend::note_if_retired(&store, &raft, &mut remarks);
    let is_live = backend::is_live(&store, &raft);
    let located = Located::new(store, snapshot::beside(&raft), remarks).in_raft_dir(&raft);
    if is_live { located } else { Located { raft: None, ..located } }
}

/// Finds the evidence below a directory, which may be inside an archive.
pub fn in_dir(dir: &Dir, layer: usize, numbers: TypeNumber, mut remarks: Remarks) -> LocateResult {
    for raft in raft_dirs(dir) {
        if let Some(stores) = stores_of(&raft, None, &mut remarks) {
            let snapshots = snapshot::beside(&raft);
            let stores = stores.map_err(|error| LocateFailure {
                error: with_snapshots(error, &raft, &snapshots),
                file: raft.file(RAFT_DB).and_then(|file| file.open().ok()),
                has_no_log: false,
            })?;
            let mut located = Located::new(stores, snapshots, remarks).in_raft_dir(&raft);
            log_or_state::warn_of_backup(&mut located, dir);
            return Ok(located);
        }
    }
    if wal::is_wal(dir) {
        return Ok(named_store(open_wal(dir)?, dir.parent(), remarks));
    }
    if let Some(snapshot) = snapshot::in_searched_dir(dir) {
        return Ok(Located::new(Store::None(dir.shown()), vec![snapshot], remarks));
    }
    let mut snapshots = snapshot::in_searched_subdirs(dir);
    if snapshots.is_empty() {
        return folder::open(dir, layer, numbers, remarks);
    }
    // A server's own snapshots belong to one log, even if a restore has changed the cluster's ID between them.
    if dir.name() == "snapshots" && dir.parent().is_some_and(|parent| parent.name() == "raft") {
        return Ok(Located::new(Store::None(dir.shown()), snapshots, remarks));
    }
    let warnings = clusters::keep_one_cluster(&mut snapshots).into_iter().collect();
    let located = Located { warnings, ..Located::new(Store::None(dir.shown()), snapshots, remarks) };
    Ok(folder::prefer_log(located, dir, layer, numbers))
}

/// Adds to the error of an unreadable log that its snapshots can still be read.
fn with_snapshots(error: EvidenceError, raft: &Dir, snapshots: &[Snapshot]) -> EvidenceError {
    match error {
        EvidenceError::Unreadable { path, detail } if !snapshots.is_empty() => {
            let detail = format!("{detail}; its snapshots can be read by themselves: give {}/snapshots", raft.shown());
            EvidenceError::Unreadable { path, detail }
        }
        other => other,
    }
}
