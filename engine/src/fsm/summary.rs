//! Maintains job summaries, which count a job's children by status and its allocations by group (docs/nomad/fsm.md 2.4,
//! 2.5, 2.11).
//!
//! A snapshot can hold any count, so the counters wrap around as the integers of Go do.

use super::Txn;
use super::id::Word;
use super::outcome::{CountMove, TxnResult};
use super::row::{Alloc, Children, Job, Summary};

impl Txn<'_> {
    /// Moves a child from the `old` status, unless that is empty, to the `new` one. Nomad never clamps these counters.
    pub(super) fn move_child(&mut self, child: &Job, old: &Word, new: &Word) -> TxnResult {
        let summary = child.parent().and_then(|parent| self.state.summary(&parent));
        let Some(mut children) = summary.map(|summary| summary.children.unwrap_or_default()) else { return Ok(()) };
        match children.counter_mut(old) {
            Some(counter) => *counter = counter.wrapping_sub(1),
            None if *old == "" => {}
            None => refuse!("job summary update failed unknown old job status {:?}", old.as_str()),
        }
        match children.counter_mut(new) {
            Some(counter) => *counter = counter.wrapping_add(1),
            None => refuse!("job summary update failed unknown new job status {:?}", new.as_str()),
        }
        self.put_children(child, old, new, false, children);
        Ok(())
    }

    /// A purged child leaves its status and counts as dead from then on (docs/nomad/fsm.md 2.7).
    pub(super) fn count_purged_child(&mut self, child: &Job) -> TxnResult {
        let summary = child.parent().and_then(|parent| self.state.summary(&parent));
        let Some(mut children) = summary.and_then(|summary| summary.children) else { return Ok(()) };
        if child.status == "dead" {
            return Ok(());
        }
        let Some(counter) = children.counter_mut(&child.status) else {
            refuse!("unknown old job status {:?}", child.status.as_str());
        };
        *counter = counter.wrapping_sub(1);
        children.dead = children.dead.wrapping_add(1);
        self.put_children(child, &child.status, &Word::DEAD, true, children);
        Ok(())
    }

    /// Writes the parent's new counters, and notes the child's move for the subscribers.
    fn put_children(&mut self, child: &Job, old: &Word, new: &Word, purged: bool, after: Children) {
        let Some(parent) = child.parent() else { return };
        let Some(summary) = self.state.summary(&parent) else { return };
        self.write_summary(&parent, Summary { children: Some(after), ..Summary::clone(summary) });
        let child = child.key.clone();
        let old = old.clone();
        let new = new.clone();
        self.state.moves.push(CountMove { parent, child, old, new, purged, after });
    }

    /// Creates a job's summary, or adds its new groups. Nothing is ever reset or removed.
    pub(super) fn ensure_summary(&mut self, job: &Job) {
        let existing = self.state.summary(&job.key);
        let mut changed = existing.is_none();
        let mut row = match existing {
            Some(summary) => Summary::clone(summary),
            None => {
                Summary { groups: Vec::new(), children: Some(Children::default()), indexes: self.new_indexes(None) }
            }
        };
        for group in job.groups.iter() {
            changed |= row.ensure_group(&group.name);
        }
        if changed {
            self.write_summary(&job.key, row);
        }
    }

    /// Counts an allocation's client status in its group. `before` is the row that it replaces.
    pub(super) fn count_alloc(&mut self, alloc: &Alloc, before: Option<&Alloc>) -> TxnResult {
        let Some(job) = &alloc.job else { return Ok(()) };
        let key = &alloc.job_key;
        let Some(summary) = self.state.summary(key) else {
            if self.state.job(key).is_some() {
                refuse!("no summary of job {:?} in namespace {:?}", key.id, key.namespace);
            }
            return Ok(());
        };
        // The job was purged and registered again: this allocation belongs to the old one.
        if summary.indexes.create != job.create_index {
            return Ok(());
        }
        let mut row = Summary::clone(summary);
        let Some(group) = row.group_mut(&alloc.task_group) else {
            refuse!("error updating job summary: unable to find task group in the job summary: {}", alloc.task_group);
        };
        let is_unknown = |alloc: &Alloc| alloc.client_status == "unknown";
        let counts_unknown =
            (is_unknown(alloc) || before.is_some_and(is_unknown)) && self.switch(|rules| rules.unknown_client_status);
        match before {
            None if alloc.client_status == "pending" => {
                group.starting = group.starting.wrapping_add(1);
                group.queued = group.queued.map(|n| if n > 0 { n - 1 } else { n });
            }
            Some(before) if before.client_status != alloc.client_status => {
                match alloc.client_status.as_str() {
                    "running" => group.running = group.running.wrapping_add(1),
                    "pending" => group.starting = group.starting.wrapping_add(1),
                    "complete" => group.complete = group.complete.wrapping_add(1),
                    "failed" => group.failed = group.failed.wrapping_add(1),
                    "lost" => group.lost = group.lost.wrapping_add(1),
                    "unknown" if counts_unknown => group.unknown = group.unknown.wrapping_add(1),
                    _ => {}
                }
                // Complete and failed only grow. Since #4949, the other counters never go below zero.
                let old_counter = match before.client_status.as_str() {
                    "running" => Some(&mut group.running),
                    "pending" => Some(&mut group.starting),
                    "lost" => Some(&mut group.lost),
                    "unknown" if counts_unknown => Some(&mut group.unknown),
                    _ => None,
                };
                if let Some(counter) = old_counter
                    && *counter > 0
                {
                    *counter -= 1;
                }
            }
            _ => return Ok(()),
        }
        if row != **summary {
            self.update_plugins_of_summary(alloc, &row);
            self.write_summary(key, row);
        }
        Ok(())
    }
}
