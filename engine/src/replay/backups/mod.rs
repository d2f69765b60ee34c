//! Adds backups to the snapshots of a log (`docs/internals/evidence.md`, "Backups").
//!
//! A server keeps only its two newest snapshots, so most of its log can lack a state. A backup is a snapshot too. Once
//! [`fit`] has shown that it belongs to the log, a replay starts from it and is checked against it like any other.

mod fit;

use std::path::{Path, PathBuf};

use super::notes::Notes;
use super::{Replay, ReplaySource, committed, start};
use crate::error::Error;
use crate::evidence::backups::{BackupFile, BackupSearch};
use crate::evidence::snapshot::Snapshot;
use crate::evidence::{Evidence, EvidenceError};
use crate::types::Index;
use fit::{BackupFit, LogOutline};

impl ReplaySource {
    /// Adds the backups in these files and folders. Call it before the log is altered.
    #[doc(hidden)]
    pub fn add_backups(&mut self, paths: &[PathBuf], notes: impl Notes) -> Result<(), Error> {
        if paths.is_empty() {
            return Ok(());
        }
        if let Some(coverage) = self.evidence.coverage() {
            let path = &self.evidence.window.path;
            let source = coverage.source;
            return Err(Error::Usage(format!("--backup needs a log to replay, and {path} is a {source}")));
        }
        let backups = fitting(&self.evidence, paths, notes)?;
        self.evidence.snapshots.extend(backups);
        self.evidence.snapshots.sort_by_key(|snapshot| snapshot.info().index);
        self.proven = self.proven.max(committed::by_snapshots(&self.evidence));
        Ok(())
    }

    /// Adds the older entries and snapshots of other servers or copies, as far as they are of the same history. The
    /// newest evidence must come first.
    #[doc(hidden)]
    pub fn add_older_evidence(&mut self, others: Vec<Evidence>, mut notes: impl Notes) -> Result<(), Error> {
        let mut candidates = Vec::new();
        for Evidence { log, snapshots, window } in others.into_iter().filter(|other| other.coverage().is_none()) {
            for note in self.evidence.fill_gaps_from(log, &window.path) {
                notes.note(note);
            }
            candidates.extend(snapshots.into_iter().map(|snapshot| snapshot.into_backup(Path::new(&window.path))));
        }
        // The state of another server can differ, so it only serves where this log has no state of its own.
        let base = start::holdings(&self.evidence, ())?.oldest_in(&self.evidence);
        candidates.retain(|snapshot| base.is_none_or(|base| snapshot.info().index < base.index()));
        candidates.sort_by_key(|snapshot| snapshot.info().index);
        if candidates.is_empty() {
            return Ok(());
        }
        let outline = LogOutline::read(&self.evidence)?;
        for snapshot in candidates.into_iter().filter(Snapshot::is_usable) {
            if let BackupFit::Fits = outline.judge(&snapshot)? {
                self.evidence.snapshots.push(snapshot);
                self.evidence.snapshots.sort_by_key(|snapshot| snapshot.info().index);
                break;
            }
        }
        Ok(())
    }
}

impl Replay {
    /// Replays from a backup to the next snapshot if the range ends before that, and warns if the two disagree.
    pub(super) fn check_backup(&self, notes: impl Notes) -> Result<(), EvidenceError> {
        let base = self.base.index();
        let (_, end) = self.range;
        let next_snapshot = self.holdings.snapshots.iter().copied().find(|snapshot| *snapshot > base);
        if let Some(next) = next_snapshot
            && (base..next).contains(&end)
            && self.holdings.reaches(self.base, next)
            && backup_at(&self.evidence, base).is_some()
        {
            let mut fork = self.fork();
            fork.run_to(next, &mut [])?;
            // The replay itself states the doubts of its range.
            fork.doubts_stated_up_to = next;
            fork.warn_of_mismatches(notes);
        }
        Ok(())
    }
}

/// The path of the backup that supplies the state at `index`, or `None` if no backup does.
pub(super) fn backup_at(evidence: &Evidence, index: Index) -> Option<&str> {
    let mut backups = evidence.snapshots.iter().filter(|snapshot| snapshot.backup_source().is_some());
    backups.find(|backup| backup.info().index == index).map(|backup| backup.info().path.as_str())
}

/// Warns of the oldest backup that a replay from `base` leaves out, although the user gave it to see more of the past.
pub(super) fn warn_of_unused(evidence: &Evidence, base: Index, mut notes: impl Notes) {
    let mut backups = evidence.snapshots.iter().filter(|snapshot| snapshot.backup_source().is_some());
    if let Some(info) = backups.next().map(Snapshot::info).filter(|info| info.index < base) {
        notes.warn(format!(
            "the backup {} is not used: a restore or a gap separates it from the snapshot at index {base}, where the \
             replay starts",
            info.path
        ));
    }
}

/// Returns the backups that belong to this log, apart from those whose index already has a usable snapshot.
pub(super) fn fitting(evidence: &Evidence, paths: &[PathBuf], mut notes: impl Notes) -> Result<Vec<Snapshot>, Error> {
    let mut backups: Vec<Snapshot> = Vec::new();
    if paths.is_empty() {
        return Ok(backups);
    }
    let outline = LogOutline::read(evidence)?;
    for path in paths {
        for backup in fitting_in(path, &outline, &mut notes)? {
            let mut snapshots = evidence.snapshots.iter().chain(&backups);
            // Rows refer to a snapshot by its index, so each index can have only one.
            if !snapshots.any(|snapshot| snapshot.info().index == backup.info().index && snapshot.is_usable()) {
                backups.push(backup.into_backup(path));
            }
        }
    }
    Ok(backups)
}

/// Judges the backups in one file or folder. A refusal is an error, unless the folder also has a backup that fits.
fn fitting_in(path: &Path, outline: &LogOutline<'_>, mut notes: impl Notes) -> Result<Vec<Snapshot>, Error> {
    let refuse = |why: String| Error::Usage(format!("--backup {why}"));
    let BackupSearch { backups, ignored, .. } = BackupSearch::of(path).map_err(|error| refuse(error.to_string()))?;
    if !ignored.is_empty() {
        notes.note(format!("--backup {}: ignoring {}", path.display(), listed(&ignored)));
    }
    let distance = |file: &BackupFile| file.index.map_or(0, |index| outline.distance(index));
    let (mut near, mut far): (Vec<_>, Vec<_>) = backups.into_iter().partition(|file| distance(file) == 0);
    if near.is_empty() {
        // The nearest backup shows best why none of them helps.
        far.sort_by_key(|file| std::cmp::Reverse(distance(file)));
        if let Some(nearest) = far.pop() {
            near.push(nearest);
        }
    }
    if !far.is_empty() {
        let count = if far.len() == 1 { "1 backup".to_owned() } else { format!("{} backups", far.len()) };
        notes.note(format!(
            "--backup {}: skipping {count} that the log does not reach; raftscope doctor can read a backup alone",
            path.display()
        ));
    }
    let mut fitting = Vec::new();
    let mut refusals = Vec::new();
    for file in near {
        let backup = match file.open() {
            Ok(backup) => backup,
            Err(why) => {
                refusals.push(why);
                continue;
            }
        };
        let name = backup.info().path.clone();
        match outline.judge(&backup)? {
            BackupFit::Fits => fitting.push(backup),
            BackupFit::Unconnected(why) => notes
                .warn(format!("the backup {name} is not used: {why}; raftscope doctor can still read {name} alone")),
            BackupFit::Foreign(why) => refusals.push(format!("{name}: {why}")),
        }
    }
    let fatal = if fitting.is_empty() { refusals.pop() } else { None };
    for why in refusals {
        notes.warn(format!("a backup is left out: {why}"));
    }
    match fatal {
        Some(why) => Err(refuse(why)),
        None => Ok(fitting),
    }
}

fn listed(names: &[String]) -> String {
    const SHOWN: usize = 3;
    match names.split_at_checked(SHOWN) {
        Some((shown, more @ [_, ..])) => format!("{} and {} more", shown.join(", "), more.len()),
        _ => names.join(", "),
    }
}
