//! A node is draining.

use std::fmt;

use super::*;
use crate::cluster::acts::job_name;
use crate::cluster::model::statuses::{HasJobType, JobType};
use crate::doctor::settings::DecidingSetting;
use crate::entry::body::details::DrainDetails;
use crate::fsm::row::Alloc;
use crate::rows::bodies;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct DrainUnfinished {
    deadline: Option<Timestamp>,
    /// True if the drain stops all allocations at once, as with `-force`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    is_forced: bool,
    /// The jobs that hold up the drain.
    holders: NameList<DrainHolder>,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
struct DrainHolder {
    job: String,
    /// True if no node can take the replacement of the job's allocation.
    is_unplaceable: bool,
    is_batch: bool,
}

impl Check for DrainUnfinished {
    const INFO: CheckInfo = CheckInfo {
        plural: Some(PluralPhrase { present: "are draining", past: "were draining" }),
        quotes_jobs_on_node: true,
        is_restated_by: |act| matches!(act, ActChange::DrainStarted { message: None }),
        family: CheckFamily::Maintenance,
        is_drain: true,
        ..CheckInfo::new("drain_unfinished")
    };
    const GATE: GateRole = GateRole::NotAboutJobs;
    const CONTINUITY: Continuity = Continuity {
        hiding_time: HidingTime::Never,
        end_in_gap: EndInGap::Within,
        ending: Ending::WithSymptom,
        reload: None,
    };

    fn node<'e>(node: CheckedNode<'e>) -> Option<LazyDiagnosis<'e>> {
        let cluster = node.cluster;
        let drain = node.row.drain?;
        found(move || {
            let allocs = cluster.state.as_far_as_known(|| cluster.allocs_on(&node.row.id));
            let mut remaining: Vec<_> = allocs.map(|alloc| alloc.row).collect();
            // System jobs are stopped last, so they hold up nothing.
            remaining.retain(|alloc| alloc.job.as_ref().is_none_or(|job| !job.system));
            let holders = NameList::of(remaining.iter().map(|alloc| holder(cluster, alloc)));
            let deadline = cluster.stored.value(drain.origin).read::<DrainDetails<'_>>().deadline;
            let deadline = Mark::of_go_time(cluster.now.index, deadline).time;
            let strategy = bodies::object(cluster.stored, "DrainStrategy", Some(drain.origin));
            let is_forced = strategy.is_ok_and(|strategy| strategy.int("Deadline") < 0);
            let act = nodes::drain(node);
            let since = match &act {
                Some(act) => act.at(),
                None => cluster.onset(node.row.indexes.modify, drain.started_at.unix_nanos()),
            };
            let is_held_up = !is_forced && cluster.has_passed(TIME_TO_PLACE, since);
            let setting = if is_held_up { slowest_setting(cluster, &remaining) } else { None };
            let symptom = DrainUnfinished { deadline, is_forced, holders };
            Diagnosis::new(since, symptom).decided_by(setting).set_by(|| act).in_allocs(remaining)
        })
    }

    fn words(&self, tense: Tense) -> String {
        tense.pick("has not finished draining", "was draining").to_owned()
    }

    fn reason(&self, Wording { tense, .. }: Wording) -> Option<String> {
        let past = if self.is_forced { "the drain evicted" } else { "at first, the drain waited for" };
        (!self.holders.is_empty()).then(|| format!("{} {}", tense.pick("it still runs", past), self.holders))
    }

    fn phrase(&self, wording: Wording) -> SymptomPhrase {
        let deadline =
            self.deadline.map_or("no deadline".to_owned(), |time| format!("deadline {}", wording.time(time)));
        let limit = if self.is_forced { "forced" } else { &deadline };
        let state = format!("{} ({limit})", self.words(wording.tense));
        SymptomPhrase { state, separator: Self::BEFORE_REASON, reason: self.reason(wording) }
    }
}

/// Returns a setting that keeps one of these allocations on the node, although its job could be placed elsewhere.
fn slowest_setting<'e>(cluster: &'e ClusterView<'e>, allocs: &[&Alloc]) -> Option<DecidingSetting> {
    let staying = allocs.iter().filter(|alloc| alloc.transition.migrate != Some(true) && !alloc.is_terminal());
    let settings = staying.filter(|alloc| !holder(cluster, alloc).is_unplaceable).filter_map(|alloc| {
        let settings = cluster.stored.settings(alloc.job.as_ref()?.origin, &alloc.task_group)?;
        let setting = DecidingSetting::of(NomadReaction::HoldsUpDrain, settings.tasks().first()?)?;
        Some((setting, &alloc.job_key))
    });
    let (setting, job) = settings.min_by_key(|(setting, job)| (setting.rank(), *job))?;
    Some(setting.within(Some(format!("job {}", job_name(job)))))
}

fn holder(cluster: &ClusterView<'_>, alloc: &Alloc) -> DrainHolder {
    let unplaced = cluster.health.job(&alloc.job_key).unplaced.as_ref();
    DrainHolder {
        job: job_name(&alloc.job_key),
        is_unplaceable: unplaced.is_some_and(|unplaced| !unplaced.is_superseded),
        is_batch: cluster.state.untraced().job(&alloc.job_key).is_some_and(|job| job.job_type() == JobType::Batch),
    }
}

impl fmt::Display for DrainHolder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            DrainHolder { job, is_unplaceable: true, .. } => write!(f, "{job} (its replacement cannot be placed)"),
            DrainHolder { job, is_batch: true, .. } => write!(f, "{job} (a batch job, which may finish first)"),
            DrainHolder { job, .. } => f.write_str(job),
        }
    }
}
