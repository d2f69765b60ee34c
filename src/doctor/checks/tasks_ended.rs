//! Most tasks of a node ended together although nobody asked for it, as when its Docker daemon restarts.

use super::*;
use crate::cluster::acts::issue::TaskIssue;
use crate::cluster::acts::job_name;
use crate::cluster::health::graph::Provider;
use crate::cluster::health::joint_exits::JointExit;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct TasksEnded {
    /// How many allocations had a task that ended.
    allocs: usize,
    jobs: Vec<JobKey>,
}

impl Check for TasksEnded {
    const INFO: CheckInfo = CheckInfo {
        plural: Some(PluralPhrase { present: "had their tasks end together", past: "had their tasks end together" }),
        describes_tasks: true,
        ..CheckInfo::new("tasks_ended")
    };
    const GATE: GateRole = GateRole::NotAboutJobs;
    const CONTINUITY: Continuity = Continuity {
        hiding_time: HidingTime::Unknown,
        end_in_gap: EndInGap::Within,
        ending: Ending::WithSymptom,
        reload: None,
    };

    fn node<'e>(node: CheckedNode<'e>) -> Option<LazyDiagnosis<'e>> {
        let cluster = node.cluster;
        let exit = cluster.health.joint_exits.get(&node.row.id).filter(|exit| exit.is_widespread())?;
        // Other nodes need a moment to report that the same jobs have failed there too.
        if !cluster.has_passed(FIRST_ATTEMPT, exit.first) || cluster.has_passed(FAIL_AFTER, exit.last) {
            return None;
        }
        let has_recovered = |job| {
            let allocs = &cluster.health.job(job).allocs;
            allocs.whole_since != Some(cluster.now)
                && allocs.short_since().is_none_or(|since| since.index > exit.last.index)
        };
        // The problem ends early if all these jobs work again.
        if cluster.has_passed(REPORT_DELAY, exit.last) && exit.jobs.iter().all(has_recovered) {
            return None;
        }
        if cluster.health.joint_exits.iter().any(|(id, other)| *id != node.row.id && is_same_event(exit, other)) {
            return None;
        }
        let explained = exit.jobs.iter().filter(|job| follows_provider(job, exit, cluster));
        if !exit.is_widespread_without(cluster.state.as_far_as_known(|| explained.count())) {
            return None;
        }
        found(move || {
            let symptom = TasksEnded { allocs: exit.allocs.len(), jobs: exit.jobs.iter().cloned().collect() };
            let mut diagnosis = Diagnosis::new(exit.first, symptom).magnitude(exit.allocs.len()).last_seen(exit.last);
            diagnosis.finding.evidence.allocations.extend(exit.allocs.iter().map(ToString::to_string));
            diagnosis
        })
    }

    fn words(&self, _: Tense) -> String {
        format!("had the tasks of {} end together", counted(self.allocs, "allocation"))
    }

    fn reason(&self, _: Wording) -> Option<String> {
        Some(format!("the tasks were those of {}", NameList::of(self.jobs.iter().map(job_name))))
    }
}

impl Symptom {
    /// Returns the jobs whose tasks ended together on a node. The list is empty for any other symptom.
    pub fn jobs_in_joint_exit(&self) -> &[JobKey] {
        if let Symptom::TasksEnded(ended) = self { &ended.jobs } else { &[] }
    }
}

/// Returns true if the same jobs failed on another node at the same time. That shows a fault of something that they
/// need, and not of those nodes.
fn is_same_event(exit: &JointExit, other: &JointExit) -> bool {
    // A single job can exit with 0 as a part of its work.
    let fewest_jobs = if other.has_failure { 1 } else { 2 };
    exit.first.elapsed(other.first).is_some_and(|apart| apart.abs() <= JOINT_EXIT)
        && exit.jobs.intersection(&other.jobs).count() >= fewest_jobs
}

/// Returns true if a service that the job names had just failed or changed. A fault of the node can end the provider's
/// task together with the others, but those tasks then do not exit with an error of their own.
fn follows_provider<'e>(job: &JobKey, exit: &JointExit, cluster: &'e ClusterView<'e>) -> bool {
    let Some(row) = cluster.state.job(job) else { return false };
    let allocs = exit.allocs.iter().filter_map(|id| cluster.alloc(id)).filter(|alloc| alloc.row.job_key == *job);
    let mut failures = allocs.flat_map(CheckedAlloc::failures);
    let has_exited_with_error = exit.has_failure
        && failures.all(|failing| matches!(failing.run.issue, TaskIssue::Exit { code: 1..128, signal: 0 }));
    let was_disturbed = |provider: &&Provider| {
        let outage = cluster.health.job(&provider.job).timeline.outage();
        provider.job != *job
            && outage.is_some_and(|outage| {
                outage.began_with_loss
                    && exit.last.is_after(outage.since)
                    && exit.last.is_within(SOON_AFTER_PROVIDER_UPDATE, outage.since)
            })
    };
    cluster.stored.named_services(row.origin).iter().any(|need| {
        let providers = cluster.providers(need);
        let was_down = |at: Mark| {
            let outage = cluster.outage_at(need, at).filter(|outage| !exit.jobs.contains(&outage.provider.job));
            outage.is_some_and(|outage| at.is_within(SURVIVAL_WITHOUT_SERVICE, outage.since))
        };
        // The first exit can be that of an unrelated job, from before the service went down.
        was_down(exit.first)
            || was_down(exit.last)
            || (has_exited_with_error && !providers.is_empty() && providers.iter().all(was_disturbed))
    })
}
