//! Lets the checks look at the files beside the log, which describe only the server's last entry.
//!
//! The doctor examines them when the replay hands them over. At every other entry they are unknown, so a problem of
//! these files neither begins nor ends there.

use super::checks::CheckId;
use super::cluster::targets::CheckTarget;
use super::cluster::tracker::ListedFiles;
use super::cluster::view::{ChangeSource, CheckedObject, ClusterView};
use super::episodes::schedule::Agenda;
use super::{Doctor, DoctorReport};
use crate::evidence::server_files::ServerFiles;
use crate::fsm::state::State;

impl Doctor<'_> {
    pub(super) fn examine_files(&mut self, files: &ServerFiles, state: &State) {
        let entry = self.now.index;
        let previous = self.tracker.server_files.take();
        // A ledger takes no revision for an entry that it already has, so a change is noted again with a later entry.
        if previous.as_ref().is_some_and(|previous| previous.has_changed && previous.entry < entry) {
            self.episodes.repeat_revisions(&CheckTarget::ServerFiles);
        }
        let has_changed = previous
            .is_none_or(|previous| previous.files != *files || (previous.has_changed && previous.entry == entry));
        self.tracker.server_files = Some(ListedFiles { entry, files: files.clone(), has_changed });

        // Healthy files leave the doctor as it is, so that its memory does not depend on when the log was read.
        if self.episodes.has_problem(&CheckTarget::ServerFiles) || self.has_symptom_in(files, state) {
            let agenda = Agenda { due: vec![CheckTarget::ServerFiles], postponed: Vec::new() };
            self.examine(agenda, state, ChangeSource::Snapshot);
        }
    }

    fn has_symptom_in(&self, files: &ServerFiles, state: &State) -> bool {
        let cluster = ClusterView::new(
            state,
            &self.tracker,
            &self.stored,
            &self.reader.senders,
            self.now,
            ChangeSource::Snapshot,
        );
        CheckId::ALL.iter().any(|check| check.run(CheckedObject::ServerFiles(files), &cluster).is_some())
    }

    /// Returns what the checks have to say about files that are not a problem.
    pub(crate) fn notes_on_files(&self) -> Vec<String> {
        let Some(listed) = &self.tracker.server_files else { return Vec::new() };
        CheckId::ALL.iter().filter_map(|check| check.note_on_files(&listed.files)).collect()
    }
}

impl DoctorReport {
    /// Returns true if a problem tells of the unfinished snapshots, which then need no warning.
    #[doc(hidden)]
    pub fn has_failing_snapshots(&self) -> bool {
        self.problems.iter().any(|problem| problem.record.check == CheckId::SnapshotsFailing)
    }
}
