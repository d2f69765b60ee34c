//! Inserts entries into a log, and renumbers the indexes and job versions that later entries refer to.

use std::collections::BTreeMap;

use super::packed::Packed;
use crate::follow::recordings::Playback;
use crate::support::doctor_json::Subject;
use crate::support::synth::history::Entry;
use crate::support::synth::msgpack::Unsigned;

#[derive(Default)]
pub struct Insertions {
    /// The new entries, by the index of the recorded entry that follows them.
    pub before: BTreeMap<u64, Vec<Entry>>,
    /// The version of each job that a new entry makes. The recorded versions move up to make room for it.
    pub versions: BTreeMap<Subject, InsertedVersion>,
}

pub struct InsertedVersion {
    pub before: u64,
    pub number: u64,
}

impl Insertions {
    /// The index that a recorded entry has in the copy.
    pub fn moved(&self, index: u64) -> u64 {
        index.saturating_add(self.before.range(..=index).map(|(_, entries)| entries.len() as u64).sum())
    }

    /// The log must have no snapshot after the first new entry, because that would lack the entry's effect.
    pub fn apply(&self, log: &Playback) -> Playback {
        let mut copy = Playback { snapshots: log.snapshots.clone(), ..Playback::default() };
        for recorded in log.entries.values() {
            let new = self.before.get(&recorded.index).map_or(&[][..], Vec::as_slice);
            let first = self.moved(recorded.index) - new.len() as u64;
            for (index, entry) in (first..).zip(new.iter().chain([recorded])) {
                let data = self.renumbered(entry).data;
                copy.entries.insert(index, Entry { index, data, kind: entry.kind, ..*recorded });
            }
        }
        copy
    }

    fn renumbered(&self, entry: &Entry) -> Entry {
        let Some(mut body) = Packed::body(entry) else { return entry.clone() };
        body.walk("", &mut |field, value| {
            if field.ends_with("Index")
                && let Some(index) = value.number()
            {
                *value = Packed::of(Unsigned(self.moved(index)));
            }
            match field {
                "Job" => self.move_version(entry.index, value, "ID", "Version"),
                "" | "Deployment" => self.move_version(entry.index, value, "JobID", "JobVersion"),
                _ => {}
            }
        });
        body.to_entry(entry)
    }

    fn move_version(&self, index: u64, value: &mut Packed<'_>, id_field: &str, version_field: &str) {
        if let Some(version) = value.get(version_field).number()
            && let Some(inserted) = self.versions.get(&value.job(id_field))
            && index > inserted.before
            && version >= inserted.number
        {
            value.set(version_field, Unsigned(version + 1));
        }
    }
}
