//! Notes the entries of a JSON log that did not do what their writer meant.
//!
//! A server's log has refused entries every day. In a log that somebody may have typed, one is more likely a mistake,
//! and an answer that ignored it would pass for good news.

use std::collections::{BTreeMap, HashSet};

use super::{Replay, Replayed, Subscriber};
use crate::entry::message::Message;
use crate::entry::miscased::{self, MiscasedKey};
use crate::evidence::{Damage, DamageKind, LogType};
use crate::fsm::outcome::Outcome;
use crate::types::{Index, JobKey};

/// The entries that had no effect, or not the intended one. Adding an entry twice, as after a rewind, is harmless.
#[derive(Clone, Debug, Default)]
pub struct UnusedEntries {
    is_enabled: bool,
    /// False if the replay starts from nothing, so that a parent can be older than the log.
    knows_parents: bool,
    /// The reason for each refusal.
    pub refused: BTreeMap<Index, String>,
    /// What is wrong with each entry that cannot be decoded.
    pub undecodable: BTreeMap<Index, String>,
    /// The first child's entry for each parent that never appears.
    pub missing_parents: BTreeMap<JobKey, Index>,
    /// The first entry with each key that differs from a known one only in case.
    pub miscased_keys: BTreeMap<MiscasedKey, Index>,
    /// The jobs that an entry has removed, apart from launched children that are not parents themselves.
    removed: HashSet<JobKey>,
}

impl UnusedEntries {
    pub(super) fn new(is_json: bool, knows_parents: bool) -> Self {
        UnusedEntries { is_enabled: is_json, knows_parents, ..UnusedEntries::default() }
    }

    /// Forgets the entries that were applied under the wrong rules.
    pub(super) fn clear(&mut self) {
        *self = UnusedEntries::new(self.is_enabled, self.knows_parents);
    }

    fn follow_parents(&mut self, entry: &Replayed<'_>) {
        for row in &entry.net.jobs {
            match (row.before, row.after) {
                (Some(job), None) if job.is_parent() || job.parent_id.is_empty() => {
                    self.removed.insert(row.key.clone());
                }
                (None, Some(_)) => {
                    self.missing_parents.remove(row.key);
                }
                _ => {}
            }
        }
        if !matches!(entry.message, Some(Ok(Message::JobRegister(_)))) {
            return;
        }
        for parent in entry.net.jobs.iter().filter(|row| row.before.is_none()).filter_map(|row| row.after?.parent()) {
            if entry.state.job(&parent).is_none() && !self.removed.contains(&parent) {
                self.missing_parents.entry(parent).or_insert(entry.record.index);
            }
        }
    }
}

impl Subscriber for UnusedEntries {
    fn entry(&mut self, entry: Replayed<'_>) {
        if !self.is_enabled {
            return;
        }
        let index = entry.record.index;
        match entry.step.outcome {
            Outcome::Refused(_) | Outcome::PartiallyApplied(_) | Outcome::Crashed(_) => {
                self.refused.insert(index, entry.detail().unwrap_or_default());
            }
            Outcome::Undecodable(_) => {
                self.undecodable.insert(index, entry.detail().unwrap_or_default());
            }
            _ => {}
        }
        if entry.record.kind == LogType::Command {
            for key in miscased::find(entry.record.data) {
                self.miscased_keys.entry(key).or_insert(index);
            }
        }
        if self.knows_parents {
            self.follow_parents(&entry);
        }
    }

    fn damage(&mut self, damage: &Damage) {
        if let Some(index) = damage.first
            && self.is_enabled
            && damage.kind == DamageKind::UndecodableEntry
        {
            self.undecodable.insert(index, damage.detail.clone());
        }
    }
}

impl Replay {
    /// Returns the entries so far that had no effect, or not the intended one. It is empty unless the log is in JSON.
    #[doc(hidden)]
    pub fn unused_entries(&self) -> &UnusedEntries {
        &self.unused
    }
}
