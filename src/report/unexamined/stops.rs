//! Finds the *stops* in entries without a state, and the requests that ended them. A stop is a time in which a job was
//! stopped, purged or scaled to 0.

use std::collections::{BTreeSet, HashMap};

use crate::cluster::acts::job_changes::JobChange;
use crate::cluster::acts::operations::StopMethod;
use crate::cluster::acts::{
    Act, ActValidity, Action, ClusterAction, Effect, GroupCount, JobAction, JobEdit, JobTarget,
};
use crate::doctor::Mark;
use crate::report::postmortem::mark;
use crate::report::stops::{ReportStop, StopEnd};
use crate::types::JobKey;

#[derive(Default)]
pub(super) struct StopFinder {
    /// A job that was stopped and then purged has two stops, which end together.
    open: HashMap<JobKey, Vec<ReportStop>>,
    closed: Vec<ReportStop>,
}

impl StopFinder {
    /// Ends the open stops of the act's job if the act starts it again, and begins a stop if the act is one. It ignores
    /// child jobs, and begins no stop in an examined entry, because the doctor finds those.
    pub fn note(&mut self, act: &Act, is_unexamined: bool) {
        // An entry whose index the cluster has reused, as after a rebuild, is not part of its present history.
        if act.validity > ActValidity::Unproven {
            return;
        }
        if act.is_gap() || matches!(act.action, Action::Cluster(ClusterAction::Restored { .. })) {
            let interrupted = self.open.drain().flat_map(|(_, stops)| stops);
            self.closed.extend(interrupted.map(|stop| ReportStop { end: StopEnd::Unknown, ..stop }));
            return;
        }
        let Action::Job(JobTarget { key, parent: None }, action) = &act.action else { return };
        if !matches!(act.effect, Effect::Applied | Effect::Unknown) {
            return;
        }
        let at = mark(act.index(), act.at.time.map(|at| at.time));
        let is_certain = act.effect == Effect::Applied && act.validity == ActValidity::Current;
        let mut stops = self.open.remove(key).unwrap_or_default();
        for stop in &mut stops {
            stop.end = match end_after(stop, action, at) {
                StopEnd::Started(_) if !is_certain => StopEnd::Unknown,
                end => end,
            };
        }
        if is_unexamined && let Some(method) = StopMethod::of(action) {
            let groups = changed_groups(action);
            if !stops.iter().any(|stop| stop.end == StopEnd::Open && stop.method == method && stop.groups == groups) {
                let by = act.sender.is_user().then(|| act.sender.to_string());
                let end = if is_certain { StopEnd::Open } else { StopEnd::Unknown };
                stops.push(ReportStop { job: key.clone(), method, groups, at, by, is_certain, wanted: None, end });
            }
        }
        self.closed.extend(stops.extract_if(.., |stop| stop.end != StopEnd::Open));
        if !stops.is_empty() {
            self.open.insert(key.clone(), stops);
        }
    }

    pub fn finish(mut self) -> Vec<ReportStop> {
        self.closed.extend(self.open.into_values().flatten());
        self.closed
    }
}

/// Returns the groups that a scaling changed. The job can have others, which go on running.
fn changed_groups(action: &JobAction) -> Vec<String> {
    let JobAction::Changed(JobEdit::Scaled | JobEdit::Updated, Some(changes)) = action else { return Vec::new() };
    let mut groups = BTreeSet::new();
    for change in changes {
        if let JobChange::Count { group, .. } = change {
            groups.insert(group.clone());
        }
    }
    groups.into_iter().collect()
}

/// Returns whether and how a stop has ended after another request about its job.
fn end_after(stop: &ReportStop, action: &JobAction, at: Mark) -> StopEnd {
    if stop.method == StopMethod::ScaledToZero {
        return end_of_scaling_to_zero(stop, action, at);
    }
    match action {
        JobAction::Registered(counts) | JobAction::RegisteredOrUpdated(counts) => end_by_counts(stop, counts, at),
        JobAction::Changed(JobEdit::Started, _) => StopEnd::Started(at),
        // A revert can go back to a version that is stopped too, and its act does not say.
        JobAction::Changed(JobEdit::Reverted { .. } | JobEdit::RevertedByScaling { .. }, _) => StopEnd::Unknown,
        _ => StopEnd::Open,
    }
}

fn end_of_scaling_to_zero(stop: &ReportStop, action: &JobAction, at: Mark) -> StopEnd {
    let changes = match action {
        JobAction::Registered(counts) | JobAction::RegisteredOrUpdated(counts) | JobAction::ScaledTo(counts) => {
            return end_by_counts(stop, counts, at);
        }
        JobAction::Changed(_, Some(changes)) => changes,
        JobAction::Changed(_, None) => return StopEnd::Unknown,
        _ => return StopEnd::Open,
    };
    for change in changes {
        match change {
            JobChange::Count { group, to: 1.., .. } if has_group(stop, group) => return StopEnd::Started(at),
            // The work of a group can move to another one.
            JobChange::Group { .. } => return StopEnd::Unknown,
            _ => {}
        }
    }
    StopEnd::Open
}

/// Returns whether a request with these counts has ended the stop. `counts` is empty if the request kept the counts
/// that the job had.
fn end_by_counts(stop: &ReportStop, counts: &[GroupCount], at: Mark) -> StopEnd {
    match counts.iter().filter(|group| has_group(stop, &group.name)).map(|group| group.count).max() {
        Some(1..) => StopEnd::Started(at),
        Some(_) if stop.method == StopMethod::ScaledToZero => StopEnd::Open,
        _ => StopEnd::Unknown,
    }
}

/// Returns true if the stop includes this group. A stop without a list of groups includes all.
fn has_group(stop: &ReportStop, name: &str) -> bool {
    stop.groups.is_empty() || stop.groups.iter().any(|group| group == name)
}
