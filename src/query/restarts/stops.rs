//! Restarts with `-reschedule`: allocations that a user stopped one by one, and what replaced them.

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
    /// It belongs to a job of type system or sysbatch.
    system: bool,
}

/// Finds the stop that a stopped allocation, or what replaced it, belongs to: by its job and its place in the job's list.
#[derive(Debug, Default)]
pub(super) struct Stops(HashMap<Id, (JobKey, usize)>);

impl Stops {
    pub(super) fn forget(&mut self, settled: &HashSet<JobKey>) {
        self.0.retain(|_, (job, _)| !settled.contains(job));
    }

    pub(super) fn ask(&mut self, alloc: &Alloc, system: bool, asked: Moment, list: &mut Vec<Stop>) {
        let known = self.0.get(&alloc.id).and_then(|(_, place)| list.get(*place));
        if let Some(known) = known.filter(|stop| stop.member.alloc == alloc.id).cloned() {
            // `nomad job restart` also stops what somebody has had replaced since the restart began.
            if known.member.back.is_some() {
                list.push(Stop { member: Member { asked, ..known.member }, ..known });
            }
            return;
        }
        self.0.insert(alloc.id.clone(), (alloc.job_key.clone(), list.len()));
        let id = alloc.id.clone();
        let group = alloc.task_group.clone();
        let member = Member { alloc: id, group, is_stop: true, asked, ..Member::default() };
        list.push(Stop { member, node: alloc.node_id.clone(), system });
    }

    pub(super) fn touched(&mut self, row: &NetRow<'_, Id, Alloc>, at: Moment, jobs: &mut TracesByJob) {
        if let Some((job, place)) = self.0.get(row.key) {
            if let Some(traces) = jobs.get_mut(job) {
                traces.change_stop(*place, |member| match row.after {
                    Some(after) => member.moved(row.before.map(|a| &**a), after, at),
                    None => member.collected(row.key),
                });
            }
            return;
        }
        let Some(after) = row.after else { return };
        // A system job's new allocation does not always name the one before it.
        let takes_place = |stop: &Stop| {
            let Member { replacement, group, .. } = &stop.member;
            stop.system && replacement.is_none() && stop.node == after.node_id && *group == after.task_group
        };
        let replaced = match &after.previous {
            _ if row.before.is_some() => None,
            previous if !previous.is_empty() => self.0.get(previous).cloned(),
            _ => {
                let place = jobs.get(&after.job_key).and_then(|job| job.stops.iter().position(takes_place));
                place.map(|place| (after.job_key.clone(), place))
            }
        };
        if let Some((job, place)) = replaced
            && let Some(traces) = jobs.get_mut(&job)
        {
            traces.change_stop(place, |member| member.replaced_by(after, at));
            self.0.insert(row.key.clone(), (job, place));
        }
    }
}

impl RestartTraces {
    fn change_stop(&mut self, place: usize, change: impl FnOnce(&mut Member)) {
        let Some(stop) = self.stops.get_mut(place) else { return };
        let before = stop.member.clone();
        change(&mut stop.member);
        if stop.member != before {
            self.note_changed_stop(before.asked.index);
        }
    }
}

impl Member {
    /// A new allocation takes its place.
    fn replaced_by(&mut self, new: &Alloc, at: Moment) {
        self.replacement = Some(new.id.clone());
        self.planned.get_or_insert(at);
        self.failed = false;
        if new.client_status == "running" {
            self.back.get_or_insert(at);
        }
    }

    /// The servers forgot the stopped allocation or its replacement.
    fn collected(&mut self, id: &Id) {
        self.failed |= self.back.is_none() && self.replacement.as_ref().unwrap_or(&self.alloc) == id;
    }

    /// The stopped allocation or its replacement changed.
    fn moved(&mut self, before: Option<&Alloc>, after: &Alloc, at: Moment) {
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
            // The job was stopped, scaled down or changed before it ran.
            _ if after.is_server_terminal() => self.failed = self.back.is_none(),
            _ => {}
        }
        if after.health.is_some_and(|h| h.healthy == Some(true)) {
            self.healthy.get_or_insert(at);
        }
    }
}
