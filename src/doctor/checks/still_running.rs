//! Something runs that should not: it was told to stop, its version was rolled back, or its parent was stopped.

use super::*;
use crate::cluster::health::acts::{ActReason, ActTarget};
use crate::cluster::health::rollouts::rollback_target;
use crate::cluster::model::statuses::{ClientStatus, HasAllocStatus};

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum StillRunning {
    /// Nomad has told these allocations to stop, and their clients have not stopped them.
    ToldToStop {
        allocs: NameList,
        nodes: NameList,
        /// What the client said when it began to stop the first of them.
        message: Option<String>,
        /// How many allocations the group runs, if those are more than it wants.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        copies: Option<RunningCopies>,
    },
    /// These allocations run a version that was rolled back, and no deployment is replacing them.
    RolledBack {
        version: u64,
        allocs: NameList,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        copies: Option<RunningCopies>,
    },
    /// These dispatched children of a stopped job are periodic, and go on launching runs.
    Schedules(NameList),
}

impl Check for StillRunning {
    const INFO: CheckInfo = CheckInfo {
        plural: Some(PluralPhrase { present: "still run", past: "still ran" }),
        ..CheckInfo::new("still_running")
    };
    const GATE: GateRole = GateRole::OnlyNewErrors;
    const CONTINUITY: Continuity = Continuity {
        hiding_time: HidingTime::Unknown,
        end_in_gap: EndInGap::Within,
        ending: Ending::WithSymptom,
        reload: None,
    };
    const BEFORE_REASON: &'static str = "; ";

    fn job<'e>(job: &'e CheckedJob<'e>) -> Option<LazyDiagnosis<'e>> {
        told_to_stop(job).or_else(|| rolled_back(job)).or_else(|| schedules(job))
    }

    fn words(&self, tense: Tense) -> String {
        let runs = tense.pick("still runs", "still ran");
        let named =
            |allocs: &NameList| format!("{} {allocs}", if allocs.len() == 1 { "allocation" } else { "allocations" });
        match self {
            StillRunning::ToldToStop { allocs, nodes, .. } => {
                format!("{runs} {} on {nodes}, which Nomad told to stop", named(allocs))
            }
            StillRunning::RolledBack { version, allocs, .. } => {
                format!("{runs} version {version}, which was rolled back, in {}", named(allocs))
            }
            StillRunning::Schedules(children) => {
                let launches = tense.pick(if children.len() == 1 { "launches" } else { "launch" }, "launched");
                format!("{} stopped, but its dispatched {children} still {launches} runs on a schedule", tense.is())
            }
        }
    }

    fn reason(&self, wording: Wording) -> Option<String> {
        let (copies, message) = match self {
            StillRunning::ToldToStop { copies, message, .. } => (copies, message.as_deref()),
            StillRunning::RolledBack { copies, .. } => (copies, None),
            StillRunning::Schedules(_) => return None,
        };
        let said = message.map(|message| format!("its client said \"{}\"", wording.message(message)));
        let clauses: Vec<_> = copies.map(|copies| copies.words(wording.tense)).into_iter().chain(said).collect();
        (!clauses.is_empty()).then(|| clauses.join("; "))
    }
}

fn told_to_stop<'e>(job: &'e CheckedJob<'e>) -> Option<LazyDiagnosis<'e>> {
    let cluster = job.cluster;
    // A replacement that waits for its predecessor says so in the job's outage.
    let is_awaited = |alloc: &CheckedAlloc<'_>| {
        cluster.state.alloc(&alloc.row.next).is_some_and(|next| {
            next.client_status() == ClientStatus::Pending && !next.is_terminal() && next.node_id == alloc.row.node_id
        })
    };
    // A client without contact does not hear that it should stop a task.
    let could_stop_since = |alloc: &CheckedAlloc<'_>| {
        let regained = cluster.contact_regained(alloc.row);
        let stopped = alloc.tracked.stopped?;
        Some(regained.map_or(stopped, |regained| stopped.max_by_entry(regained)))
    };
    let is_overdue = |alloc: &CheckedAlloc<'_>| {
        could_stop_since(alloc).is_some_and(|stopped| cluster.has_passed(TIME_TO_STOP, stopped))
            && cluster.node(&alloc.row.node_id).is_some_and(|node| !node.is_down())
            && !is_awaited(alloc)
    };
    let allocs: Vec<_> =
        cluster.health.stopping(&job.row.key).filter_map(|id| cluster.alloc(id)).filter(is_overdue).collect();
    let first = *allocs.iter().min_by_key(|alloc| alloc.row.alloc_modify_index)?;
    let since = could_stop_since(&first)?;
    found(move || {
        let symptom = StillRunning::ToldToStop {
            allocs: NameList::of(allocs.iter().map(|alloc| short(&alloc.row.id))),
            nodes: NameList::of(allocs.iter().map(|alloc| cluster.host_of(alloc.row))),
            message: job.kill_message(first),
            copies: job.running_copies(&first.row.task_group),
        };
        let diagnosis = match cluster.job_removal(&job.row.key).filter(|stop| stop.index <= since.index) {
            Some(stop) => Diagnosis::new(since, symptom).set_by(|| Some(stop)),
            None => Diagnosis::new(since, symptom).about(job, JobCauseQuery::Displacement(vec![first], since.index)),
        };
        diagnosis
            .magnitude(allocs.len())
            .decided_by(job.setting_for_slow_stop(first))
            .in_allocs(allocs.iter().map(|alloc| alloc.row))
            .next_why(&first.row.id)
    })
}

fn rolled_back<'e>(job: &'e CheckedJob<'e>) -> Option<LazyDiagnosis<'e>> {
    let cluster = job.cluster;
    let outdated = &job.tracked.allocs.outdated;
    let since = job.tracked.submitted;
    if outdated.is_empty() || job.row.stop || job.active_deployment().is_some() {
        return None;
    }
    let act = cluster.health.acts.at(&ActTarget::Job(job.row.key.clone()), job.row.job_modify_index);
    let restored_version = match act.and_then(|act| act.reason.as_ref()) {
        Some(ActReason::RevertedTo(version)) => *version,
        _ => rollback_target(deployment_reverted::rolled_back(job)?)?,
    };
    let mut allocs: Vec<_> = outdated.iter().filter_map(|id| cluster.alloc(id)).collect();
    allocs.retain(|alloc| alloc.version() > restored_version);
    let first = *allocs.iter().max_by_key(|alloc| (alloc.version(), &alloc.row.id))?;
    allocs.retain(|alloc| alloc.version() == first.version());
    if !cluster.has_passed(TIME_TO_STOP, since) {
        return None;
    }
    found(move || {
        let names = NameList::of(allocs.iter().map(|alloc| short(&alloc.row.id)));
        let copies = job.running_copies(&first.row.task_group);
        Diagnosis::new(since, StillRunning::RolledBack { version: first.version(), allocs: names, copies })
            .magnitude(allocs.len())
            .in_allocs(allocs.iter().map(|alloc| alloc.row))
            .next_why(&first.row.id)
    })
}

fn schedules<'e>(job: &'e CheckedJob<'e>) -> Option<LazyDiagnosis<'e>> {
    let children = &job.tracked.runs().schedules;
    if !job.row.stop {
        return None;
    }
    let first = children.first()?;
    found(move || {
        let names = NameList::of(children.iter().map(|child| child.id.to_string()));
        Diagnosis::new(job.tracked.submitted, StillRunning::Schedules(names))
            .set_by(|| job.cluster.job_removal(&job.row.key))
            .in_child(first)
            .next_nomad("job status", &first.namespace, &first.id)
    })
}
