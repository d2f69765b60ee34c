//! Finds restarts with `-reschedule`: the allocations that a user stopped one by one, and their replacements.

use std::collections::{HashMap, HashSet};

use super::collect::{RestartTraces, TracesByJob};
use super::{Member, Moment};
use crate::fsm::id::Id;
use crate::fsm::row::Alloc;
use crate::replay::net::NetRow;
use crate::types::JobKey;

/// A user's stop of one allocation.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Stop {
    pub member: Member,
    node: Id,
    /// True if the allocation belongs to a system or sysbatch job.
    system: bool,
}

/// Maps each stopped allocation, and each replacement, to its job and to the position of its stop in the job's list.
#[derive(Debug, Default)]
pub(super) struct Stops(HashMap<Id, (JobKey, usize)>);

impl Stops {
    pub(super) fn forget(&mut self, settled: &HashSet<JobKey>) {
        self.0.retain(|_, (job, _)| !settled.contains(job));
    }

    /// Adds a requested stop to the job's `list`.
    pub(super) fn ask(&mut self, alloc: &Alloc, system: bool, asked: Moment, list: &mut Vec<Stop>) {
        let earlier = self.0.get(&alloc.id).and_then(|(_, position)| list.get(*position));
        if let Some(earlier) = earlier.filter(|stop| stop.member.alloc == alloc.id).cloned() {
            // `nomad job restart` also stops what somebody has had replaced since the restart began.
            if earlier.member.back.is_some() {
                list.push(Stop { member: Member { asked, ..earlier.member }, ..earlier });
            }
            return;
        }
        self.0.insert(alloc.id.clone(), (alloc.job_key.clone(), list.len()));
        let member = Member {
            alloc: alloc.id.clone(),
            group: alloc.task_group.clone(),
            is_stop: true,
            asked,
            ..Member::default()
        };
        list.push(Stop { member, node: alloc.node_id.clone(), system });
    }

    /// Updates the stop that a changed allocation belongs to, or that a new allocation replaces.
    pub(super) fn touched(&mut self, row: &NetRow<'_, Id, Alloc>, at: Moment, jobs: &mut TracesByJob) {
        if let Some((job, position)) = self.0.get(row.key) {
            if let Some(traces) = jobs.get_mut(job) {
                traces.change_stop(*position, |member| match row.after {
                    Some(after) => member.follow_change(row.before.map(|a| &**a), after, at),
                    None => member.follow_removal(row.key),
                });
            }
            return;
        }
        let Some(after) = row.after else { return };
        if row.before.is_some() {
            return;
        }
        // A system job's new allocation does not always name the one before it.
        let takes_place = |stop: &Stop| {
            let Member { replacement, group, .. } = &stop.member;
            stop.system && replacement.is_none() && stop.node == after.node_id && *group == after.task_group
        };
        let replaced = if after.previous.is_empty() {
            let position = jobs.get(&after.job_key).and_then(|job| job.stops.iter().position(takes_place));
            position.map(|position| (after.job_key.clone(), position))
        } else {
            self.0.get(&after.previous).cloned()
        };
        if let Some((job, position)) = replaced
            && let Some(traces) = jobs.get_mut(&job)
        {
            traces.change_stop(position, |member| member.replaced_by(after, at));
            self.0.insert(row.key.clone(), (job, position));
        }
    }
}

impl RestartTraces {
    fn change_stop(&mut self, position: usize, change: impl FnOnce(&mut Member)) {
        let Some(stop) = self.stops.get_mut(position) else { return };
        let before = stop.member.clone();
        change(&mut stop.member);
        if stop.member != before {
            self.note_changed_stop(before.asked.index);
        }
    }
}

impl Member {
    /// Notes that a new allocation replaces the stopped one.
    fn replaced_by(&mut self, new: &Alloc, at: Moment) {
        self.replacement = Some(new.id.clone());
        self.planned.get_or_insert(at);
        self.failed = false;
        if new.client_status == "running" {
            self.back.get_or_insert(at);
        }
    }

    /// Notes that the stopped allocation or its replacement was deleted.
    fn follow_removal(&mut self, id: &Id) {
        self.failed |= self.back.is_none() && self.replacement.as_ref().unwrap_or(&self.alloc) == id;
    }

    /// Notes a change of the stopped allocation or its replacement.
    fn follow_change(&mut self, before: Option<&Alloc>, after: &Alloc, at: Moment) {
        if after.id == self.alloc {
            if after.is_server_terminal() {
                self.planned.get_or_insert(at);
            }
            if after.is_client_terminal() {
                self.down.get_or_insert(at);
            }
            return;
        }
        if self.replacement.as_ref() != Some(&after.id) {
            return;
        }
        match after.client_status.as_str() {
            "running" => {
                self.back.get_or_insert(at);
                self.failed = false;
            }
            "failed" | "lost" if before.is_none_or(|b| !b.is_client_terminal()) => {
                self.failed = self.back.is_none();
            }
            // The job was stopped, scaled down or changed before the replacement ran.
            _ if after.is_server_terminal() => self.failed = self.back.is_none(),
            _ => {}
        }
        if after.health.is_some_and(|h| h.healthy == Some(true)) {
            self.healthy.get_or_insert(at);
        }
    }
}
