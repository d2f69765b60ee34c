//! Chooses the evidence in a folder if Nomad's usual paths in it lead to no log.
//!
//! `search` lists what the folder holds. In order of preference, the result is then:
//!
//! 1. a raft store;
//! 2. the only compressed log, or the only JSON log;
//! 3. a state, which is a server's snapshot, the newest backup or the only printed state, unless an archive holds a log
//!    that includes this state;
//! 4. the only archive with a log, or else the only one with a state;
//! 5. a debug bundle.

use std::cmp::Reverse;
use std::path::{Path, PathBuf};

use super::describe::{no_log_in, no_log_in_either};
use super::json::TypeNumber;
use super::listed::bundle;
use super::locate::{LocateFailure, LocateResult, Located};
use super::log::{EvidenceError, Remarks};
use super::loose::{self, Candidate, FileContents, FileKind, FileOpener, Opened, Rejected, list};
use super::place::Dir;
use super::search::{Findings, FoundLog, MAX_DEPTH, PERMISSION_DENIED};
use super::store::Store;
use super::{clusters, log_or_state};

/// The detail of an error begins with this text if the search found evidence, but did not see the whole folder.
/// [`EvidenceError`] is a released exhaustive type, so it cannot get a variant or a field for this fact.
const CUT_SHORT: &str = "the search stopped after";

impl EvidenceError {
    /// Returns true if a folder holds evidence, but is too large for a search to choose among it.
    #[doc(hidden)]
    pub fn is_search_cut_short(&self) -> bool {
        matches!(self, EvidenceError::NotEvidence { detail, .. } if detail.starts_with(CUT_SHORT))
    }
}

/// Chooses and opens the evidence below `root`, which lies inside `layer` archives and compressions.
pub(super) fn open(root: &Dir, layer: usize, numbers: TypeNumber, remarks: Remarks) -> LocateResult {
    let mut located = Folder::search(root, layer, numbers, remarks.doubts).choose()?;
    located.remarks.notes.splice(0..0, remarks.notes);
    Ok(located)
}

/// Returns `snapshots`, which lie directly in `root`, unless a log below `root` includes the last of them.
pub(super) fn prefer_log(snapshots: Located, root: &Dir, layer: usize, numbers: TypeNumber) -> Located {
    let logs = Folder::search(root, layer, numbers, snapshots.remarks.doubts.clone()).open_all_logs();
    log_or_state::choose(Opened::of_snapshots(snapshots), logs).located
}

/// Lists the logs of Nomad below a folder, in order of path: raft stores, compressed logs, JSON logs, and archives that
/// hold a log. A damaged file that may be a log is listed too, so that its reader reports the damage.
#[doc(hidden)]
pub fn logs_in(folder: &Path, numbers: TypeNumber) -> Result<Vec<PathBuf>, EvidenceError> {
    let root = Dir::Disk(folder.to_path_buf());
    let mut folder = Folder::search(&root, 0, numbers, Vec::new());
    folder.require_whole_search()?;
    if let Some(damage) = folder.findings.refusal.take_if(|failure| is_damage(failure)) {
        return Err(damage.error);
    }
    let FileContents { logs, rejected, unopened: mut paths, .. } = folder.open_all_logs();
    paths.extend(logs.into_iter().map(|log| log.path));
    paths.extend(rejected.into_iter().filter(|file| file.may_hold_log).map(|file| file.path));
    paths.sort();
    Ok(paths)
}

fn is_damage(failure: &LocateFailure) -> bool {
    matches!(failure.error, EvidenceError::Unreadable { .. } | EvidenceError::Io { .. })
}

impl Opened {
    fn of_snapshots(located: Located) -> Self {
        let path = located.snapshots.last().map_or(located.store.path(), |snapshot| &snapshot.info().path);
        Opened { path: path.into(), located }
    }

    /// Adds the note that this evidence is read. `why` is empty, or a clause that follows the path.
    pub(super) fn with_note(mut self, why: &str, ignored: &[PathBuf]) -> Self {
        let ignoring = if ignored.is_empty() { String::new() } else { format!("; ignoring {}", list(ignored)) };
        self.located.remarks.notes.insert(0, format!("reading {}{why}{ignoring}", self.path.display()));
        self
    }
}

/// A folder that has been searched.
struct Folder<'r> {
    root: &'r Dir,
    findings: Findings,
    opener: FileOpener,
    /// The error of the first loose file that looked like evidence, but is not.
    rejection: Option<LocateFailure>,
}

impl<'r> Folder<'r> {
    fn search(root: &'r Dir, layer: usize, numbers: TypeNumber, doubts: Vec<String>) -> Self {
        Folder { root, findings: Findings::below(root), opener: FileOpener { layer, numbers, doubts }, rejection: None }
    }

    fn choose(mut self) -> LocateResult {
        self.require_whole_search()?;
        if !self.findings.logs.is_empty() {
            let mut located = self.choose_store();
            log_or_state::warn_of_backup(&mut located, self.root);
            return Ok(located);
        }
        let mut located = self.choose_without_store()?;
        if let Some(warning) = self.depth_warning() {
            located.warnings.push(warning);
        }
        Ok(located)
    }

    /// Fails if the search was cut short, because the evidence that the user means may be in the rest of the folder.
    fn require_whole_search(&mut self) -> Result<(), LocateFailure> {
        let Some(limit) = self.findings.reached_limit else { return Ok(()) };
        let (archives, files): (Vec<_>, Vec<_>) =
            self.findings.take_candidates().into_iter().partition(|candidate| candidate.kind == FileKind::Archive);
        let mut paths: Vec<_> = self.findings.logs.iter().map(|log| log.path.clone()).collect();
        if paths.is_empty() {
            paths.extend(files.iter().map(Candidate::path));
            paths.extend(self.findings.snapshots.iter().map(|snapshot| PathBuf::from(&snapshot.info().path)));
        }
        if paths.is_empty() {
            let root = self.root.shown();
            let mut reason = format!("the search stops after {limit}, and {root} has more; give the log's own folder");
            if !archives.is_empty() {
                let archives: Vec<_> = archives.iter().map(Candidate::path).collect();
                reason += &format!(", or one of its archives: {}", list(&archives));
            }
            return Err(self.nothing_found(Some(reason)));
        }
        let give = if matches!(self.root, Dir::Disk(_)) { "give" } else { "unpack it, and give" };
        Err(self.refuse(format!(
            "{CUT_SHORT} {limit}, so nothing was chosen; {give} the path of one log, such as {}",
            list(&paths)
        )))
    }

    /// Chooses a raft store. The search must have found at least one. Among those of one cluster, it is the one
    /// with the highest last term, then the one with the highest last index, and then the one that was found first.
    fn choose_store(&mut self) -> Located {
        let store_paths =
            |logs: &[FoundLog]| list(&logs.iter().map(|log| PathBuf::from(log.stores.live.path())).collect::<Vec<_>>());
        let mut logs = std::mem::take(&mut self.findings.logs);
        let other_clusters = clusters::remove_other_clusters(&mut logs, FoundLog::as_copy);
        logs.sort_by_cached_key(|log| Reverse(log.stores.live.last_entry().map(|(index, term)| (term, index))));
        let mut located = logs.remove(0).open(self.opener.remarks()).located;
        if !other_clusters.is_empty() {
            located.warnings.push(clusters::warning(located.store.path(), &store_paths(&other_clusters)));
        }
        if !logs.is_empty() {
            located.remarks.notes.push(format!(
                "{} logs were found; reading {}, which has the newest entry, and ignoring {}",
                logs.len() + 1,
                located.store.path(),
                store_paths(&logs)
            ));
        }
        located
    }

    fn choose_without_store(&mut self) -> LocateResult {
        // If the log is damaged, an old backup must not be read in its place.
        let has_damaged_store = self.findings.refusal.as_ref().is_some_and(is_damage);
        if !has_damaged_store && let Some(Opened { mut located, .. }) = self.choose_file()? {
            if let Some(refusal) = &self.findings.refusal {
                located.remarks.notes.push(format!("ignoring {}", refusal.error));
            }
            if let Some(closed) = &self.findings.closed {
                located.remarks.notes.push(format!("ignoring {closed}: {PERMISSION_DENIED}"));
            }
            return Ok(located);
        }
        // The caller refuses a log of Vault or Consul, and says which product wrote it.
        if let Some(log) = self.findings.logs_of_other_products.pop() {
            return Ok(log.open(self.opener.remarks()).located);
        }
        if let Some(snapshots) = self.take_snapshots() {
            return Ok(snapshots.located);
        }
        self.open_bundle()
    }

    /// Chooses among the loose files. Returns `None` if none of them is better than the rest of the folder.
    fn choose_file(&mut self) -> Result<Option<Opened>, LocateFailure> {
        let mut candidates = self.findings.take_candidates();
        let other_clusters = loose::remove_other_clusters(&mut candidates, self.root);
        for kind in [FileKind::CompressedBolt, FileKind::JsonLog] {
            if let Some(mut log) = self.open_only_log(&mut candidates, kind)? {
                log_or_state::warn_of_backup(&mut log.located, self.root);
                return Ok(Some(log));
            }
        }
        if !self.findings.snapshots.is_empty() {
            let archives = self.open_kind(&candidates, FileKind::Archive);
            if archives.logs.is_empty() && archives.unopened.is_empty() && archives.rejected.is_empty() {
                return Ok(None);
            }
            return Ok(self.take_snapshots().map(|snapshots| log_or_state::choose(snapshots, archives)));
        }
        let Some(best) = candidates.first() else { return Ok(None) };
        let mut chosen = match best.kind {
            FileKind::Archive => self.choose_archive(&candidates)?,
            _ => Some(self.choose_state_or_archive(best, &candidates)?),
        };
        if let Some(chosen) = &mut chosen
            && !other_clusters.is_empty()
        {
            let backups: Vec<_> = other_clusters.iter().map(Candidate::path).collect();
            chosen.located.warnings.push(clusters::warning(&chosen.path.display().to_string(), &list(&backups)));
        }
        Ok(chosen)
    }

    /// Opens the only log among the candidates of one kind, and removes the candidates that merely look like logs.
    fn open_only_log(
        &mut self,
        candidates: &mut Vec<Candidate>,
        kind: FileKind,
    ) -> Result<Option<Opened>, LocateFailure> {
        let mut contents = self.open_kind(candidates, kind);
        for file in contents.rejected.extract_if(.., |file| !file.may_hold_log) {
            candidates.retain(|candidate| candidate.path() != file.path);
            self.rejection.get_or_insert(file.failure);
        }
        if candidates.iter().filter(|candidate| candidate.kind == kind).count() > 1 {
            return Err(self.refuse_several("logs", candidates.iter().map(Candidate::path)));
        }
        if let Some(damaged) = contents.rejected.pop() {
            return Err(damaged.failure);
        }
        Ok(contents.logs.pop().or(contents.states.pop()).map(|log| with_note_on_others(log, "", candidates)))
    }

    /// Opens `state`, which is a backup or a printed state, unless an archive holds a log that includes it.
    fn choose_state_or_archive(&self, state: &Candidate, candidates: &[Candidate]) -> Result<Opened, LocateFailure> {
        let mut archives = self.open_kind(candidates, FileKind::Archive);
        let prints = candidates.iter().filter(|candidate| candidate.kind == FileKind::Print);
        let opened = if state.kind == FileKind::Print && prints.count() > 1 {
            Err(self.refuse_several("printed states", candidates.iter().map(Candidate::path)))
        } else {
            self.opener.open(state)
        };
        let located = match opened {
            Ok(located) => located,
            // There is no one state to compare the log with, so the log is the only evidence.
            Err(_) if archives.logs.len() == 1 => {
                return Ok(with_note_on_others(archives.logs.remove(0), "", candidates));
            }
            Err(failure) => return Err(failure),
        };
        let why = match &state.backup {
            Some(backup) => format!(", the newest backup (index {})", backup.info().index),
            None => String::new(),
        };
        let state = with_note_on_others(Opened { path: state.path(), located }, &why, candidates);
        Ok(log_or_state::choose(state, archives))
    }

    /// Chooses the only archive with a log, or else the only one with a state.
    fn choose_archive(&mut self, candidates: &[Candidate]) -> Result<Option<Opened>, LocateFailure> {
        let mut archives = self.open_kind(candidates, FileKind::Archive);
        if !archives.unopened.is_empty() {
            let detail = format!("{}, or one of its archives: {}", no_log_in(self.root), list(&archives.unopened));
            return Err(self.refuse_without_log(detail));
        }
        let (what, best) =
            if archives.logs.is_empty() { ("states", &mut archives.states) } else { ("logs", &mut archives.logs) };
        if best.len() > 1 {
            return Err(self.refuse_several(what, best.iter().map(|archive| archive.path.clone())));
        }
        if let Some(archive) = best.pop() {
            let mut chosen = with_note_on_others(archive, "", candidates);
            log_or_state::warn_of_possible_logs(&mut chosen, &archives);
            return Ok(Some(chosen));
        }
        for Rejected { failure, may_hold_log, .. } in archives.rejected {
            if may_hold_log || self.findings.file_count == 1 {
                return Err(failure);
            }
            self.findings.refusal.get_or_insert(failure);
        }
        Ok(None)
    }

    fn open_kind(&self, candidates: &[Candidate], kind: FileKind) -> FileContents {
        let mut contents = FileContents::default();
        self.opener.open_all(candidates, kind, &mut contents);
        contents
    }

    /// Opens everything in the folder that may be a log.
    fn open_all_logs(mut self) -> FileContents {
        let candidates = self.findings.take_candidates();
        let stores = self.findings.logs.into_iter().map(|log| log.open(self.opener.remarks()));
        let mut contents = FileContents { logs: stores.collect(), ..FileContents::default() };
        for kind in [FileKind::CompressedBolt, FileKind::JsonLog, FileKind::Archive] {
            self.opener.open_all(&candidates, kind, &mut contents);
        }
        contents
    }

    /// Returns the snapshot directories of the preferred cluster as evidence, if there are any.
    fn take_snapshots(&mut self) -> Option<Opened> {
        let mut snapshots = std::mem::take(&mut self.findings.snapshots);
        if snapshots.is_empty() {
            return None;
        }
        snapshots.sort_by_key(|snapshot| (snapshot.info().index, snapshot.info().term));
        let warnings = clusters::keep_one_cluster(&mut snapshots).into_iter().collect();
        let mut remarks = self.opener.remarks();
        let store = match self.findings.without_log.take() {
            Some(raft) => {
                remarks.doubts.push(format!(
                    "the log is missing: neither raft.db nor wal/ lies beside the snapshots; to read only these, give \
                     {raft}/snapshots"
                ));
                Store::Missing(raft)
            }
            None => Store::None(self.root.shown()),
        };
        Some(Opened::of_snapshots(Located { warnings, ..Located::new(store, snapshots, remarks) }))
    }

    /// Opens the only debug bundle. It is the last choice, so this reports a folder without evidence too.
    fn open_bundle(&mut self) -> LocateResult {
        match self.findings.bundles.as_slice() {
            [] => match self.rejection.take() {
                Some(failure) => Err(failure),
                None => Err(self.nothing_found(self.depth_warning())),
            },
            [only] => {
                let mut remarks = self.opener.remarks();
                let snapshot = bundle::read(only, &mut remarks)?;
                Ok(Located::new(Store::None(only.shown()), vec![snapshot], remarks))
            }
            several => Err(self.refuse_several("debug bundles", several.iter().map(Dir::path))),
        }
    }

    fn depth_warning(&self) -> Option<String> {
        let warning = format!("the search stops {MAX_DEPTH} levels down, and there are deeper folders");
        self.findings.is_too_deep.then_some(warning)
    }

    /// Returns the error for a search that found no evidence. `limit` says which limit of the search it reached.
    fn nothing_found(&self, limit: Option<String>) -> LocateFailure {
        let limits = self.opener.doubts.iter().cloned().chain(limit).collect::<Vec<_>>().join("; ");
        if let Some(closed) = &self.findings.closed {
            if *closed == self.root.shown() {
                return self.refuse(PERMISSION_DENIED.into());
            }
            return self.refuse(format!("no raft log in what may be read here; {closed}: {PERMISSION_DENIED}"));
        }
        if self.findings.refusal.is_none() && !limits.is_empty() {
            return self.refuse(format!("the part that was read has no raft log; {limits}"));
        }
        self.refuse_without_log(match &self.findings.refusal {
            Some(LocateFailure { error: EvidenceError::NotEvidence { path, .. }, has_no_log: true, .. }) => {
                no_log_in_either(self.root, path)
            }
            Some(refusal) => format!("{} ({})", no_log_in(self.root), refusal.error),
            None => no_log_in(self.root),
        })
    }

    fn refuse_several(&self, what: &str, paths: impl Iterator<Item = PathBuf>) -> LocateFailure {
        self.refuse(format!("it holds several {what}; give one of {}", list(&paths.collect::<Vec<_>>())))
    }

    fn refuse_without_log(&self, detail: String) -> LocateFailure {
        LocateFailure { has_no_log: true, ..self.refuse(detail) }
    }

    fn refuse(&self, detail: String) -> LocateFailure {
        EvidenceError::NotEvidence { path: self.root.shown(), detail }.into()
    }
}

/// Adds the note that `chosen` is read, and that the other candidates are ignored.
fn with_note_on_others(chosen: Opened, why: &str, candidates: &[Candidate]) -> Opened {
    let others: Vec<_> = candidates.iter().map(Candidate::path).filter(|path| *path != chosen.path).collect();
    chosen.with_note(why, &others)
}
