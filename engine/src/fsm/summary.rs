//! Job summaries: children by status, allocations by group (docs/nomad/fsm.md 2.4, 2.5, 2.11).
//!
//! A snapshot can hold any count, so the counters wrap around as the integers of Go do.

use super::Txn;
use super::id::Word;
use super::outcome::{CountMove, Done};
use super::row::{Alloc, Children, Job, Summary};

impl Txn<'_> {
    /// Moves a child from the `old` status, unless that is empty, to the `new` one. Nomad never clamps these counters.
    pub(super) fn move_child(&mut self, child: &Job, old: &Word, new: &Word) -> Done {
        let summary = child.parent().and_then(|parent| self.state.summary(&parent));
        let Some(mut children) = summary.map(|summary| summary.children.unwrap_or_default()) else { return Ok(()) };
        for (status, change, which) in [(old, -1, "old"), (new, 1, "new")] {
            match children.counter_mut(status) {
                Some(counter) => *counter = counter.wrapping_add(change),
                None if which == "old" && *status == "" => {}
                None => refuse!("job summary update failed unknown {which} job status {:?}", status.as_str()),
            }
        }
        self.put_children(child, old, new, false, children);
        Ok(())
    }

    /// A purged child leaves its status and counts as dead from then on (docs/nomad/fsm.md 2.7).
    pub(super) fn count_purged_child(&mut self, child: &Job) -> Done {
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
        let mut row = existing.map_or_else(
            || Summary { groups: Vec::new(), children: Some(Children::default()), indexes: self.written(None) },
            |summary| Summary::clone(summary),
        );
        for group in job.groups.iter() {
            changed |= row.ensure_group(&group.name);
        }
        if changed {
            self.write_summary(&job.key, row);
        }
    }

    /// Counts an allocation's client status in its group. `before` is the row that it replaces.
    pub(super) fn count_alloc(&mut self, alloc: &Alloc, before: Option<&Alloc>) -> Done {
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
        let unknown = (is_unknown(alloc) || before.is_some_and(is_unknown)) && self.switch(|r| r.unknown_client_status);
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
                    "unknown" if unknown => group.unknown = group.unknown.wrapping_add(1),
                    _ => {}
                }
                // Since #4949 these never go below zero. Complete and failed only grow.
                let left = match before.client_status.as_str() {
                    "running" => &mut group.running,
                    "pending" => &mut group.starting,
                    "lost" => &mut group.lost,
                    "unknown" if unknown => &mut group.unknown,
                    _ => &mut 0,
                };
                *left -= i64::from(*left > 0);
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
