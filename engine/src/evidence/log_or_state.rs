//! Decides between a log and a state, such as a backup, that lie in the same folder.
//!
//! Only a log can show a cause, so it replaces a state that its replay includes. Wherever the evidence that is not read
//! could give another answer, a warning names it.

use std::path::PathBuf;

use super::clusters::{self, ClusterCopy};
use super::locate::Located;
use super::loose::{self, FileContents, LooseFile, Opened, list};
use super::place::{Dir, DirEntry};
use super::snapshot::Snapshot;
use crate::types::Index;

/// How a log relates to a state.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Relation {
    /// The log is of the state's cluster, reaches at least as far, and can be replayed.
    Includes,
    OtherCluster,
    EndsEarlier,
    /// The log lacks its first entries, and has no snapshot to start from.
    LacksBase,
}

impl Relation {
    fn between(located: &Located, state: &Snapshot) -> Self {
        let Some(log) = located.store.log() else { return Relation::EndsEarlier };
        let Some((first, _)) = log.bounds() else { return Relation::EndsEarlier };
        if !(ClusterCopy { log, snapshots: &located.snapshots, is_preferred: false }).is_cluster_of(state) {
            Relation::OtherCluster
        } else if last_index(located) < state.info().index {
            Relation::EndsEarlier
        } else if first > Index(1) && located.snapshots.is_empty() {
            Relation::LacksBase
        } else {
            Relation::Includes
        }
    }
}

/// Returns the highest index of a log and its snapshots.
fn last_index(located: &Located) -> Index {
    let of_log = located.store.last_entry().map_or(Index(0), |(index, _)| index);
    located.snapshots.iter().map(|snapshot| snapshot.info().index).fold(of_log, Index::max)
}

/// Returns the most up-to-date of the logs in `others` that include `state`. If there is no such log, it returns the
/// state, with warnings that name the logs.
pub(super) fn choose(state: Opened, mut others: FileContents) -> Opened {
    let Some(snapshot) = state.located.snapshots.last() else { return state };
    let mut including = Vec::new();
    let mut of_other_clusters = Vec::new();
    let mut ending_earlier = Vec::new();
    let mut lacking_base = Vec::new();
    for log in std::mem::take(&mut others.logs) {
        match Relation::between(&log.located, snapshot) {
            Relation::Includes => including.push(log),
            Relation::OtherCluster => of_other_clusters.push(log.path),
            Relation::EndsEarlier => ending_earlier.push(log.path),
            Relation::LacksBase => lacking_base.push(log.path),
        }
    }
    including
        .sort_by_cached_key(|log| std::cmp::Reverse(log.located.store.last_entry().map(|(index, term)| (term, index))));
    let mut chosen = if including.is_empty() {
        with_unread_logs(state, &ending_earlier, &lacking_base)
    } else {
        let log = including.remove(0);
        let ignored = including.into_iter().map(|log| log.path).chain(ending_earlier).chain(lacking_base);
        let why = format!(", whose log reaches at least as far as {}", snapshot.info().path);
        log.with_note(&why, &ignored.collect::<Vec<_>>())
    };
    if !of_other_clusters.is_empty() {
        let warning = clusters::warning(&chosen.path.display().to_string(), &list(&of_other_clusters));
        chosen.located.warnings.push(warning);
    }
    warn_of_possible_logs(&mut chosen, &others);
    chosen
}

/// Adds the warnings that name the logs of a state's own cluster, and say why they are not read.
fn with_unread_logs(mut state: Opened, ending_earlier: &[PathBuf], lacking_base: &[PathBuf]) -> Opened {
    for (logs, reason) in [(ending_earlier, "ends earlier"), (lacking_base, "lacks the snapshot that it starts from")] {
        if !logs.is_empty() {
            state.located.warnings.push(format!(
                "reading {}, because the log in {} {reason}; to read that log, give its path",
                state.path.display(),
                list(logs)
            ));
        }
    }
    state
}

/// Warns of the files that may hold a log, but were not opened or cannot be read.
pub(super) fn warn_of_possible_logs(chosen: &mut Opened, others: &FileContents) {
    let unreadable = others.rejected.iter().filter(|file| file.may_hold_log).map(|file| file.path.clone());
    let unread: Vec<_> = unreadable.chain(others.unopened.iter().cloned()).collect();
    if !unread.is_empty() {
        chosen.located.warnings.push(format!(
            "reading {}, but there may be a log in {}; to find out, give its path",
            chosen.path.display(),
            list(&unread)
        ));
    }
}

/// Warns if the newest backup that lies directly in `dir` is newer than the log that is read, or of another cluster.
pub(super) fn warn_of_backup(located: &mut Located, dir: &Dir) {
    let mut files = Vec::new();
    for (name, entry) in dir.list() {
        if let DirEntry::File(file) = entry
            && !name.starts_with('.')
        {
            files.push(LooseFile { file, dir: dir.clone() });
        }
    }
    let mut candidates = loose::recognise(files);
    loose::remove_other_clusters(&mut candidates, dir);
    let newest = candidates.iter().find_map(|file| Some((file.path(), file.backup.as_ref()?)));
    let Some((path, backup)) = newest else { return };
    let log = located.store.path();
    let backup_path = path.display().to_string();
    let warning = match Relation::between(located, backup) {
        Relation::OtherCluster => clusters::warning(log, &backup_path),
        Relation::EndsEarlier => {
            format!("reading {log}, but the backup {backup_path} is newer; to read that backup, give its path")
        }
        Relation::Includes | Relation::LacksBase => return,
    };
    located.warnings.push(warning);
}
