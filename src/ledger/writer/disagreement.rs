//! Remembers whether a copy of the log contradicts the ledger, and words the warnings for the next commit.
//!
//! Different bytes prove nothing, because a log in JSON has different bytes in every command. The same bytes can have
//! another effect, if an earlier entry or the snapshot differs. So the copies *disagree* on an entry only if its effect
//! differs from the ledger's rows, and nothing else explains that.

use rusqlite::Result as Sqlite;

use super::effect::EffectDifference;
use super::rules::RulesFit;
use super::run::Run;
use crate::cluster::words::{short_job_name, times};
use crate::ledger::disputed;
use crate::ledger::store::entry::KeptEntry;
use crate::ledger::store::{self, NEVER};
use crate::replay::Replayed;
use crate::replay::clock::EntryTime;
use crate::replay::notes::Notes;
use crate::types::Index;

#[derive(Default)]
pub(super) struct Disagreement {
    /// True once a replayed entry has had other bytes than the ledger's.
    pub has_other_bytes: bool,
    /// True once a command has had the same bytes in both, which shows that this is not a log beside its own JSON.
    pub shares_bytes: bool,
    /// True once the replay has departed from the ledger's rows for another reason than the entries' content.
    pub has_explained_difference: bool,
    /// The first entry with another effect since the last commit.
    first: Option<DisputedEntry>,
}

struct DisputedEntry {
    index: Index,
    time: Option<EntryTime>,
    difference: EffectDifference,
}

impl Disagreement {
    pub fn note_disputed(&mut self, entry: &Replayed<'_>, difference: EffectDifference) {
        self.first.get_or_insert(DisputedEntry { index: entry.record.index, time: EntryTime::of(entry), difference });
    }

    /// Returns true if the same entries could have another effect on the `kept` one than the ledger has.
    pub fn explains_difference(&self, run: &Run<'_>, kept: &KeptEntry) -> Sqlite<bool> {
        // An entry that can be read is better than one that could not, under any rules.
        if kept.is_unreadable() {
            return Ok(false);
        }
        if !run.is_trusted() || lacks_correction(run, kept.index)? {
            return Ok(true);
        }
        // JSON lacks the snapshots and times that show the version, so it can be replayed as another one than its log.
        Ok(!self.shares_bytes && infers_other_version(run, kept.index)?)
    }

    pub fn save(&self, run: &Run<'_>) -> Sqlite<()> {
        self.first.as_ref().map_or(Ok(()), |entry| store::meta::add_disputed(run.conn(), entry.index))
    }

    /// Gives the warnings after a commit. The first commit of a run also repeats the disagreements of earlier runs.
    pub fn report(&mut self, run: &Run<'_>, is_first_commit: bool, mut notes: impl Notes) -> Sqlite<()> {
        if let Some(entry) = self.first.take() {
            notes.warn(entry.warning());
        } else if is_first_commit && let Some(clause) = disputed::clause(&store::meta::disputed(run.conn(), NEVER)?) {
            notes.note(clause);
        }
        Ok(())
    }
}

impl DisputedEntry {
    fn warning(&self) -> String {
        let time = self.time.map(|time| format!(" ({})", times::of_entry(time))).unwrap_or_default();
        let difference = match &self.difference {
            EffectDifference::Outcome { stored, replayed } => format!("its outcome is {replayed} instead of {stored}"),
            EffectDifference::Job(job) => format!("it has another effect on the job {}", short_job_name(job)),
        };
        format!(
            "this log disagrees with the ledger on entry {}{time}: {difference}; the ledger now follows this log, but \
             either copy may be damaged, so compare them with another server's log",
            self.index
        )
    }
}

/// Returns true if the ledger's entry at this index was replayed as another version of Nomad than this run has chosen.
fn infers_other_version(run: &Run<'_>, at: Index) -> Sqlite<bool> {
    match store::snapshot::earlier_rules(run.conn(), at.prev())? {
        Some(rules) => Ok(rules != run.rules.name),
        None => Ok(run.rules.fit != RulesFit::Same),
    }
}

/// Returns true if a snapshot that this copy lacks has corrected the ledger's replay before this index.
fn lacks_correction(run: &Run<'_>, at: Index) -> Sqlite<bool> {
    let Some(corrected) = store::states::last_correction(run.conn(), run.ranges.base.next()..=at.prev())? else {
        return Ok(false);
    };
    let mut snapshots = run.copy.evidence.iter().flat_map(|evidence| &evidence.snapshots);
    Ok(!snapshots.any(|snapshot| (corrected..at).contains(&snapshot.info().index)))
}
