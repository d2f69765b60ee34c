//! A group that had been working has nothing working, although nothing has failed.
//!
//! Such an outage is mostly a replacement that is under way. As soon as another check has more to say, its symptom
//! takes the place of this one.

use std::collections::BTreeSet;

use super::support::waits::AllocWait;
use super::*;
use crate::cluster::health::losses::{Loss, LossKind};
use crate::cluster::health::timeline::GroupOutage;
use crate::doctor::settings::DecidingSetting;
use crate::fsm::table::TableName;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Interrupted {
    /// What took the last working allocation, if the evidence shows that.
    loss: Option<LossKind>,
    /// What the next allocation waits for, if one is starting.
    wait: Option<AllocWait>,
}

impl Check for Interrupted {
    const INFO: CheckInfo = CheckInfo {
        role: CheckRole::LastResort,
        rank: CheckRank::Stage,
        plural: Some(PluralPhrase { present: "were interrupted", past: "were interrupted" }),
        is_vague: true,
        noun: Some("interruption"),
        family: CheckFamily::Replacement,
        is_placeholder: true,
        ..CheckInfo::new("interrupted")
    };
    const GATE: GateRole = GateRole::OnlyNewErrors;
    const CONTINUITY: Continuity = Continuity {
        hiding_time: HidingTime::Unknown,
        end_in_gap: EndInGap::Within,
        ending: Ending::WithSymptom,
        reload: None,
    };

    fn job<'e>(job: &'e CheckedJob<'e>) -> Option<LazyDiagnosis<'e>> {
        if job.is_explained.get() || job.open.has_outage {
            return None;
        }
        let is_by_design = |outage: &GroupOutage| {
            job.allocs().any(|alloc| alloc.row.task_group == outage.group && alloc.has_exited_as_usual(outage.since))
        };
        let outage =
            outages_to_list(job).filter(|outage| !is_by_design(outage)).min_by_key(|outage| outage.since.index)?;
        // Only an evaluation would show that the replacement cannot be placed.
        if job.unplaced_group().is_some() {
            job.cluster.state.depend_on_job(TableName::Evals, &job.row.key);
        }
        found(move || {
            // An allocation that works again no longer shows when it was interrupted.
            let has_restarted = |alloc: &CheckedAlloc<'_>| {
                alloc.row.task_group == outage.group
                    && alloc.row.indexes.create < outage.since.index
                    && alloc.tracked.tasks.iter().any(|task| {
                        task.restarts > 0 && task.running_since.is_some() && task.running_since == outage.until
                    })
            };
            let lost =
                last_lost(job, outage).or_else(|| job.allocs().filter(has_restarted).min_by_key(|alloc| &alloc.row.id));
            let starting = job.starting().find(|alloc| alloc.row.task_group == outage.group);
            let symptom = Interrupted {
                loss: lost.and_then(CheckedAlloc::known_loss),
                wait: starting.map(|alloc| AllocWait::of(job, alloc)),
            };
            let evicted = lost.map(|last| evicted_with(job, last)).unwrap_or_default();
            let setting_of_wait = starting.and_then(|alloc| symptom.wait.as_ref()?.setting(job, alloc));
            let cause_query = lost.map(|alloc| match job.cluster.replacement_of(alloc.row) {
                Some(next) if symptom.loss == Some(LossKind::Update) && next.version() > alloc.version() => {
                    JobCauseQuery::Replacement { version: alloc.version(), entry: outage.since.index }
                }
                _ => JobCauseQuery::Displacement(evicted, outage.since.index),
            });
            Diagnosis::new(outage.since, symptom)
                .decided_by(setting_of_wait.or_else(|| setting_of_loss(job, outage)))
                .about(job, cause_query)
                .in_allocs(lost.into_iter().chain(starting).map(|alloc| alloc.row))
        })
    }

    fn words(&self, tense: Tense) -> String {
        match self.loss {
            Some(LossKind::Drain) => "was interrupted by a drain",
            Some(LossKind::Update) => "was interrupted by an update",
            Some(LossKind::Request) => "was interrupted by the stop of an allocation",
            Some(LossKind::Restart) => {
                tense.pick("is interrupted until its tasks restart", "was interrupted until its tasks restarted")
            }
            _ => "was interrupted",
        }
        .to_owned()
    }

    fn reason(&self, wording: Wording) -> Option<String> {
        self.wait.as_ref().map(|wait| wait.words(wording))
    }
}

/// Returns the allocation whose loss began the outage.
fn last_lost<'e>(job: &CheckedJob<'e>, outage: &GroupOutage) -> Option<CheckedAlloc<'e>> {
    job.allocs().filter(|alloc| alloc.tracked.interrupted == Some(outage.since)).min_by_key(|alloc| &alloc.row.id)
}

/// Returns the setting by which a drain or an update stopped the last working allocation of a group.
pub fn setting_of_loss(job: &CheckedJob<'_>, outage: &GroupOutage) -> Option<DecidingSetting> {
    let last = last_lost(job, outage)?;
    match last.known_loss()? {
        LossKind::Drain => job.setting_of(last, drain_reaction(&evicted_with(job, last))),
        LossKind::Update => job.setting_of_group(job.row, &outage.group, NomadReaction::UpdatesAll),
        _ => None,
    }
}

/// Returns the group's `last` working allocation, and those that had lost their nodes before it and had no working
/// replacement yet.
fn evicted_with<'e>(job: &CheckedJob<'e>, last: CheckedAlloc<'e>) -> Vec<CheckedAlloc<'e>> {
    let (Some(outage), Some(end)) = (job.tracked.timeline.outage(), last.tracked.interrupted) else {
        return vec![last];
    };
    let is_missing = |alloc: &CheckedAlloc<'_>| {
        matches!(Loss::of(alloc.row, alloc.tracked).kind, LossKind::Drain | LossKind::LostNode)
            && alloc.tracked.interrupted.is_some_and(|at| (outage.since.index..=end.index).contains(&at.index))
            && job.cluster.replacement_of(alloc.row).is_none_or(|next| next.tracked.interrupted.is_none())
    };
    let mut allocs = job.all_allocs(&last.row.task_group);
    allocs.retain(|alloc| alloc.row.id == last.row.id || is_missing(alloc));
    allocs
}

fn drain_reaction(evicted: &[CheckedAlloc<'_>]) -> NomadReaction {
    let drained: Vec<_> = evicted.iter().filter(|alloc| alloc.tracked.is_drained()).collect();
    let nodes: BTreeSet<_> = drained.iter().map(|alloc| &alloc.row.node_id).collect();
    NomadReaction::Migrates { allocs: drained.len() as i64, nodes: nodes.len() }
}

/// Returns the outages of groups that have lasted long enough to be listed, and from which the job has not recovered.
pub fn outages_to_list<'e>(job: &'e CheckedJob<'e>) -> impl Iterator<Item = &'e GroupOutage> {
    job.tracked.timeline.group_outages().filter(|outage| {
        let Some(until) = outage.until else { return job.cluster.has_passed(SHORTEST_OUTAGE, outage.since) };
        let is_still_short = job.short_since().is_some_and(|since| since.index < until.index);
        // The entry that ends an outage can be the first to show how long it was.
        let has_just_ended = job.open.is_looking_back && until == job.cluster.now;
        outage.was_long() && (is_still_short || has_just_ended)
    })
}
