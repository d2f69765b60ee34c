//! What the gate remembers from one moment to the next, because a later moment may no longer show it.

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;

use super::view::DeployView;
use super::watch::SteadyWatch;
use crate::cluster::health::thresholds::{CLOCK_TOLERANCE, FRESH_DEPLOY, TIME_TO_PASS_CHECKS};
use crate::cluster::health::traces::GroupPast;
use crate::doctor::gate::moment::{
    AllocFacts, AllocProgress, CheckFacts, DeployMoment, DeploymentProgress, TaskCrashes, TaskSlot, VersionOrigin,
};
use crate::doctor::gate::state::{GateFailure, GateWait};
use crate::doctor::gate::submission::{JobSubmission, SubmissionReceipt};
use crate::doctor::gate::symptoms::SeenSymptoms;
use crate::fsm::id::Id;

#[derive(Clone, Debug, Default)]
pub(crate) struct GateMemory {
    /// Without a receipt, the deploy is the newest submission at the first moment.
    receipt: Option<SubmissionReceipt>,
    deploy: Option<JobSubmission>,
    /// The newest version that counts as part of the deploy.
    pub(super) judged_through: u64,
    /// The crashes since the deploy. A client reports only the last ten events of a task.
    pub(super) crashes: BTreeMap<TaskSlot, TaskCrashes>,
    checks: BTreeMap<Id, RememberedChecks>,
    /// The allocations whose checks have been read.
    pub(super) answered: BTreeSet<Id>,
    /// How many failures in each group's totals are known not to count against the deploy.
    pub(super) harmless_failures: BTreeMap<String, i64>,
    pub(super) watch: Option<SteadyWatch>,
    /// The last moment showed a failure that the next one must confirm.
    pub(super) suspicion: Option<GateFailure>,
    pub(in crate::doctor::gate) symptoms: SeenSymptoms,
    /// What the last moment without a failure waited for.
    pub(in crate::doctor::gate) last_wait: Option<GateWait>,
}

/// The results that count for an allocation while its checks cannot be read, or while it is between two runs.
#[derive(Clone, Copy, Debug)]
struct RememberedChecks {
    facts: CheckFacts,
    /// When they first failed between two runs, unless they have passed since.
    failing_since: Option<Timestamp>,
}

impl GateMemory {
    pub(crate) fn new(receipt: Option<SubmissionReceipt>) -> Self {
        GateMemory { receipt, ..GateMemory::default() }
    }

    /// Returns the deploy, which stays the same once it is found. It is `None` if the receipt fits no version.
    pub(super) fn find_deploy(&mut self, moment: &DeployMoment) -> Option<JobSubmission> {
        if self.deploy.is_none() {
            self.deploy = match &self.receipt {
                Some(receipt) => moment.submission_with(receipt),
                None => Some(moment.newest_submission()),
            };
        }
        self.deploy
    }

    /// A scaling is part of the deploy. So is an update of a job that already works, unless a receipt names the deploy.
    pub(super) fn note_versions(&mut self, moment: &DeployMoment, deploy: JobSubmission) {
        let takes_updates =
            self.receipt.is_none() && self.watch.is_some() && self.last_wait != Some(GateWait::EndOfBatch);
        let known = self.judged_through.max(deploy.version);
        let taken = moment.versions_after(known).take_while(|version| match version.origin {
            VersionOrigin::Scaling => true,
            VersionOrigin::Update => takes_updates,
            VersionOrigin::Rollback => false,
        });
        self.judged_through = taken.last().map_or(known, |version| version.number);
    }

    pub(super) fn note_allocs(&mut self, view: &DeployView<'_>) {
        let judged: Vec<_> = view.moment.allocs.iter().filter(|alloc| view.is_judged(alloc.version)).collect();
        self.symptoms.note(&judged, view.deploy.time);
        view.note_crashes(&mut self.crashes);
        view.note_checks(&mut self.checks);
        view.note_answers(&mut self.answered);
        view.note_harmless_failures(&mut self.harmless_failures);
    }

    /// Returns the results of an allocation's health checks that count at this moment.
    pub(super) fn checks_of(&self, alloc: &AllocFacts) -> CheckFacts {
        self.checks.get(&alloc.id).map_or(alloc.checks, |remembered| remembered.facts)
    }
}

impl DeployView<'_> {
    fn note_answers(&self, answered: &mut BTreeSet<Id>) {
        let read = self.allocs().filter(|alloc| alloc.progress == AllocProgress::Running && !alloc.checks.is_unknown());
        answered.extend(read.map(|alloc| alloc.id.clone()));
    }

    /// A later collection can remove the rows that show a failure to be old or repaired.
    fn note_harmless_failures(&self, known: &mut BTreeMap<String, i64>) {
        // Only its evaluation shows the time of the deploy, and a new job has no older failures.
        let is_fresh = self.moment.requests.iter().any(|request| request.index == self.deploy.index)
            && self.deploy.index > self.deploy.job_created
            && self.moment.now.duration_since(self.deploy.time) <= FRESH_DEPLOY;
        for group in &self.moment.groups {
            if group.past == GroupPast::Shown || (is_fresh && !known.contains_key(&group.name)) {
                known.insert(group.name.clone(), group.earlier_failures);
            }
        }
    }

    fn note_crashes(&self, known: &mut BTreeMap<TaskSlot, TaskCrashes>) {
        for task in self.moment.allocs.iter().flat_map(|alloc| &alloc.tasks) {
            let Some(crashes) = self.since_deploy(task.crashes) else { continue };
            let earlier = known.entry(task.slot.clone()).or_insert(crashes);
            // The client may have dropped the earlier crash from its events, but a crash at another time is a second one.
            let is_another = crashes.last.duration_since(earlier.last).abs() > CLOCK_TOLERANCE;
            *earlier = TaskCrashes {
                count: earlier.count.max(crashes.count).max(if is_another { 2 } else { 1 }),
                last: earlier.last.max(crashes.last),
                longest_run: earlier.longest_run.max(crashes.longest_run),
                ..crashes
            };
        }
    }

    fn note_checks(&self, known: &mut BTreeMap<Id, RememberedChecks>) {
        // A check may fail while its task starts, and the deployment judges that time.
        let is_deployed = self
            .deployment()
            .is_none_or(|progress| progress == DeploymentProgress::Successful || progress.is_failure());
        for alloc in self.allocs().filter(|alloc| is_deployed || alloc.checks == CheckFacts::Fine) {
            let remembered =
                known.entry(alloc.id.clone()).or_insert(RememberedChecks { facts: alloc.checks, failing_since: None });
            match (alloc.progress, alloc.checks) {
                // Results that cannot be read do not replace bad news.
                (_, facts) if facts.is_unknown() && remembered.facts == CheckFacts::Failing => {}
                (_, CheckFacts::Unread) if remembered.facts == CheckFacts::Unlisted => {}
                (AllocProgress::Running, facts) => *remembered = RememberedChecks { facts, failing_since: None },
                (AllocProgress::BetweenRuns, CheckFacts::Failing) => {
                    let since = *remembered.failing_since.get_or_insert(self.moment.now);
                    if self.moment.now.duration_since(since) >= TIME_TO_PASS_CHECKS {
                        remembered.facts = CheckFacts::Failing;
                    }
                }
                _ => {}
            }
        }
    }
}
