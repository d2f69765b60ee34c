//! Finds the writes that belong to a run of `nomad-restart`, and who started, paused, resumed or cancelled the run.
//! The label of a write names its run and status, but early versions wrote no labels.

use std::collections::{HashMap, HashSet};

use super::driven::{DriverRecord, RecordWrite, SILENCE};
use super::{Moment, Restart, RestartDriver, RestartStatus};
use crate::cluster::acts::senders::Sender;
use crate::cluster::acts::{RunChange, RunVerb};
use crate::types::Index;

impl DriverRecord {
    /// Returns the writes of one run. Without labels, these are the writes that closely follow each other around its
    /// batches.
    pub(super) fn writes_of(&self, driver: &RestartDriver) -> Vec<&RecordWrite> {
        if let Some(id) = &driver.run_id {
            return self.writes.iter().filter(|write| write.run() == Some(id)).collect();
        }
        let Some((first, last)) = driver.entries.first().zip(driver.entries.last()) else { return Vec::new() };
        let unbroken = self.writes.chunk_by(|a, b| a.run() == b.run() && a.age(b.at) < SILENCE);
        let overlaps_run = |writes: &&[RecordWrite]| {
            writes.first().zip(writes.last()).is_some_and(|(a, b)| a.at.index <= *last && *first <= b.at.index)
        };
        unbroken.filter(overlaps_run).flatten().filter(|write| write.label.is_none()).collect()
    }

    /// The entries in which a run wrote its record, or lost a check-and-set of it.
    pub(super) fn entries_of(&self, driver: &RestartDriver) -> Vec<Index> {
        let lost =
            self.lost_writes.iter().filter(|write| write.run().is_some() && write.run() == driver.run_id.as_deref());
        self.writes_of(driver).into_iter().chain(lost).map(|write| write.at.index).collect()
    }

    /// Returns the changes of a run's status or sender. A run without labels has none.
    pub(super) fn changes_of(&self, driver: &RestartDriver, senders: &RunSenders) -> Vec<(Moment, RunChange)> {
        let mut tracker = RunTracker::default();
        let mut changes = Vec::new();
        for write in self.writes_of(driver) {
            if let Some(status) = write.status()
                && let Some(change) = tracker.change(status, senders.of(write.at.index), write.is_first)
            {
                changes.push((write.at, change));
            }
        }
        changes
    }
}

/// Follows the writes of one run, in order.
#[derive(Default)]
pub(crate) struct RunTracker<'w> {
    before: Option<(&'w RestartStatus, &'w Sender)>,
}

impl<'w> RunTracker<'w> {
    /// Returns what the next write changes. `has_start` is false if the run can have earlier writes than those given.
    pub fn change(&mut self, status: &'w RestartStatus, sender: &'w Sender, has_start: bool) -> Option<RunChange> {
        let verb = match (self.before.replace((status, sender)), status) {
            (None, _) if has_start => RunVerb::Started,
            (Some((RestartStatus::Running, driver)), RestartStatus::Running) if driver != sender => RunVerb::TakenOver,
            (Some((earlier, _)), _) if earlier == status => return None,
            (Some(_), RestartStatus::Running) => RunVerb::Resumed,
            (_, RestartStatus::Paused) => RunVerb::Paused,
            (_, RestartStatus::Cancelled) => RunVerb::Cancelled,
            (_, RestartStatus::Failed) => RunVerb::Failed,
            (_, RestartStatus::Complete) => RunVerb::Completed,
            (None, RestartStatus::Running) | (_, RestartStatus::Other(_)) => return None,
        };
        Some(RunChange { verb, by: sender.to_string(), accessor: sender.accessor().to_owned() })
    }
}

/// The sender of each entry that writes a variable.
#[derive(Default)]
pub(crate) struct RunSenders(HashMap<Index, Sender>);

impl RunSenders {
    pub fn insert(&mut self, write: Index, sender: Sender) {
        self.0.insert(write, sender);
    }

    pub fn keep_only(&mut self, writes: &HashSet<Index>) {
        self.0.retain(|index, _| writes.contains(index));
    }

    fn of(&self, write: Index) -> &Sender {
        self.0.get(&write).unwrap_or(&Sender::Unnamed)
    }

    /// Returns the sender of a run's first batch.
    pub fn of_run(&self, restart: &Restart) -> &Sender {
        restart.driver.entries.first().map_or(&Sender::Unnamed, |write| self.of(*write))
    }

    /// Fills in the tokens that sent the batches of a run.
    pub(super) fn name(&self, driver: &mut RestartDriver) {
        let mut senders: Vec<&Sender> = driver.entries.iter().map(|write| self.of(*write)).collect();
        senders.retain(|sender| **sender != Sender::Unnamed);
        senders.dedup();
        let mut names = senders.iter().map(ToString::to_string);
        driver.by = names.next();
        driver.continued_by = names.collect();
        driver.accessor = senders.first().map(|sender| sender.accessor().to_owned()).filter(|id| !id.is_empty());
    }
}
