//! Finds the evidence that a path means.
//!
//! What a file holds decides, not its name. A directory is first read as Nomad reads it (storage.md 1); where that
//! finds nothing, everything below it is looked through, within bounds and always in the same order.

use std::io;
use std::path::Path;
use std::sync::Arc;

use super::backend::{self, RAFT_DB, RaftStores, stores_of};
use super::describe::{GIVE, describe};
use super::file::File;
use super::joined::{GapFill, GapFills};
use super::json::{self, JsonLog, TypeNumber};
use super::layer::{LayeredLog, LogLayer};
use super::listed::print;
use super::log::{EvidenceError, Log, LogFacts, NoLog, Remarks};
use super::loose::LooseFile;
use super::parcel::{self, Packing};
use super::place::Dir;
use super::product::Product;
use super::search::{CLOSED, SearchResult, search};
use super::snapshot::{self, Snapshot, stream};
use super::store::{Store, is_bolt, open_raft_db, open_wal};
use super::window::{self, Window};
use super::{clusters, node_id, pipe, wal};

/// A backup in a compressed tar in a zip is as deep as anybody packs.
pub(super) const MOST_LAYERS: usize = 5;

/// How many bytes of a file decide what it is.
const HEAD: usize = 4096;

#[derive(Debug)]
pub struct Located {
    pub store: Store,
    /// The store beside it that the server no longer uses.
    pub retired: Option<Store>,
    /// By index.
    pub snapshots: Vec<Snapshot>,
    pub remarks: Remarks,
    pub(super) node_id: Option<String>,
    /// These warnings say why the user may have meant other evidence in the same folder.
    pub(super) warnings: Vec<String>,
}

/// What was found beside a log.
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
        Located { store: live, retired, snapshots, remarks, node_id: None, warnings: Vec::new() }
    }

    /// Adds the ID of the server to which the directory `raft` belongs.
    pub(super) fn with_node_id(self, raft: &Dir) -> Self {
        Located { node_id: node_id::beside(raft), ..self }
    }

    /// What the retired store adds to the log.
    pub(super) fn fills(&self) -> Vec<GapFill> {
        let logs = self.store.log().zip(self.retired.as_ref().and_then(Store::log));
        logs.map(|(live, retired)| GapFill::all(live, retired, &self.snapshots)).unwrap_or_default()
    }

    pub(super) fn joined(&self, fills: Vec<GapFill>) -> impl Log {
        let log = self.store.log().unwrap_or(&NoLog);
        let retired = self.retired.as_ref().and_then(Store::log).unwrap_or(&NoLog);
        LayeredLog { log, layer: GapFills::new(log, retired, fills) }
    }

    /// As [`window::of`], for the log with these fills.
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

/// Why no log can be read, and the file that may still be carved.
#[derive(Debug)]
pub struct LocateFailure {
    pub error: EvidenceError,
    pub file: Option<File>,
}

impl LocateFailure {
    /// Puts the damage of the archive at `path` first, because a new copy helps more than salvaging this one.
    fn in_cut_file(self, path: &str) -> Self {
        let detail = format!("the file is cut off or damaged, so copy it again ({})", self.error);
        LocateFailure { error: EvidenceError::Unreadable { path: path.into(), detail }, ..self }
    }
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
    in_file(file, Dir::Disk(path.to_path_buf()).parent(), 0, numbers, Remarks::default())
}

/// The directories that Nomad would keep its stores in, if `dir` is its data dir or a part of that.
pub(super) fn raft_dirs(dir: &Dir) -> impl Iterator<Item = Dir> {
    [dir.dir("server").and_then(|dir| dir.dir("raft")), dir.dir("raft"), Some(dir.clone())].into_iter().flatten()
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
        // Whatever a cut file holds is cut too, so only the outermost damage is reported.
        let is_whole = remarks.doubts.is_empty();
        let parcel = match packing {
            _ if layer >= MOST_LAYERS => {
                let detail = format!("it is packed more than {MOST_LAYERS} times over; unpack it first");
                return Err(EvidenceError::NotEvidence { path, detail }.into());
            }
            Packing::Tar => parcel::open_tar(&file, &mut remarks).map_err(io)?,
            Packing::Zip => parcel::open_zip(&file, &mut remarks)?,
            _ => {
                let unpacked = parcel::unpack(&file, packing, &mut remarks)?;
                let is_cut = is_whole && !remarks.doubts.is_empty();
                let located = in_file(unpacked, beside, layer + 1, numbers, remarks);
                return located.map_err(|failure| if is_cut { failure.in_cut_file(&path) } else { failure });
            }
        };
        let is_cut = is_whole && parcel.files.values().any(File::is_cut);
        let located = in_dir(&Dir::Parcel(Arc::new(parcel), String::new()), layer + 1, numbers, remarks);
        return located.map_err(|failure| if is_cut { failure.in_cut_file(&path) } else { failure });
    }
    if is_bolt(&file) {
        let store = open_raft_db(file.clone()).map_err(|error| LocateFailure { error, file: Some(file) })?;
        return Ok(named_store(store, beside, remarks));
    }
    if stream::looks_like(&head) {
        // In its own directory the description beside it belongs to it.
        let described = beside.filter(|dir| dir.file("meta.json").is_some()).and_then(|dir| snapshot::in_dir(&dir));
        let described = described.filter(|found| found.info().size == file.len());
        let snapshot = described.map_or_else(|| snapshot::bare(file), Ok)?;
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
    Err(LocateFailure { error, file: Some(file) })
}

/// A store that was named by itself, and lies in `raft`.
fn named_store(store: Store, raft: Option<Dir>, mut remarks: Remarks) -> Located {
    let Some(raft) = raft else { return Located::new(store, Vec::new(), remarks) };
    backend::note_if_retired(&store, &raft, &mut remarks);
    Located::new(store, snapshot::beside(&raft), remarks).with_node_id(&raft)
}

/// The evidence below a directory, which may be one in a parcel.
pub fn in_dir(dir: &Dir, layer: usize, numbers: TypeNumber, mut remarks: Remarks) -> LocateResult {
    for raft in raft_dirs(dir) {
        if let Some(stores) = stores_of(&raft, None, &mut remarks) {
            let snapshots = snapshot::beside(&raft);
            let stores = stores.map_err(|error| LocateFailure {
                error: with_snapshots(error, &raft, &snapshots),
                file: raft.file(RAFT_DB).and_then(|file| file.open().ok()),
            })?;
            return Ok(Located::new(stores, snapshots, remarks).with_node_id(&raft));
        }
    }
    if wal::is_wal(dir) {
        return Ok(named_store(open_wal(dir)?, dir.parent(), remarks));
    }
    if let Some(snapshot) = snapshot::in_dir(dir) {
        return Ok(Located::new(Store::None(dir.shown()), vec![snapshot], remarks));
    }
    let mut snapshots = snapshot::list(dir);
    if !snapshots.is_empty() {
        // A server's own snapshots belong to one log, even if a restore has changed the cluster's ID between them.
        let is_of_one_server = dir.name() == "snapshots" && dir.parent().is_some_and(|parent| parent.name() == "raft");
        let warning = if is_of_one_server { None } else { clusters::keep_one_cluster(&mut snapshots) };
        let located = Located::new(Store::None(dir.shown()), snapshots, remarks);
        return Ok(Located { warnings: warning.into_iter().collect(), ..located });
    }
    match search(dir, remarks)? {
        SearchResult::Opened(located) => Ok(*located),
        SearchResult::File { file: LooseFile { file, dir }, remarks, warnings } => {
            let mut located = in_file(file.open()?, None, layer, numbers, remarks)?;
            located.warnings.extend(warnings);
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
