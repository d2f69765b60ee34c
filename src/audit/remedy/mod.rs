//! Tests whether `nomad system reconcile summaries` would repair the counts. The entry that this command writes is
//! replayed after the last one, and the resulting state is audited.

pub(super) mod forecast;

use std::collections::{BTreeSet, HashMap, HashSet};
use std::sync::Arc;

use serde::Serialize;

use super::Audit;
use super::fault::Fault;
use super::finding::{Finding, Rule};
use crate::cluster::coverage::topics::CHILD_COUNTS;
use crate::entry::message_type::{MessageTypes, numbers};
use crate::evidence::{LogType, Record};
use crate::fsm::Fsm;
use crate::replay::{Replay, Subscriber, apply};
use crate::types::{Index, JobKey, Term, Version};

pub(super) const RECONCILE: &str = "nomad system reconcile summaries";

/// The first release whose leaders register children correctly.
pub(super) const REPAIRED: Version = Version::new(1, 0, 6);

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Remedy {
    pub command: &'static str,
    pub checked: RemedyCheck,
    /// The release to upgrade to first, because older servers break the count again with the next launch.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub upgrade_first: Option<String>,
    /// Jobs whose counts would be wrong, or more wrong, after the command.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub breaks: Vec<JobKey>,
    /// The IDs of the jobs that would be wrong after the command, because they have children in several namespaces.
    #[serde(skip)]
    pub namesakes: BTreeSet<Arc<str>>,
}

/// The result of a replay with the remedy.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum RemedyCheck {
    /// The counts of this job are right after the command, and no other job's counts get worse.
    Repairs,
    DoesNotRepair,
    BreaksOthers,
}

/// Applies a reconcile as the entry after `at`.
pub fn reconcile(fsm: &mut Fsm, at: (Index, Term), subscriber: &mut dyn Subscriber) {
    let (index, term) = at;
    // No server reads the body of this message, so its type is enough (docs/nomad/fsm.md 2.12).
    let record =
        Record { index: index.next(), term, kind: LogType::Command, data: &[numbers::RECONCILE], appended_at: None };
    let message = fsm.rules().decode(&record);
    apply(fsm, &record, message.as_ref(), &mut [subscriber]);
}

/// What a reconcile after the last entry of a replay would do.
pub(crate) struct RemedyTrial {
    version: Version,
    still_wrong: HashSet<JobKey>,
    /// The jobs whose counts the reconcile would make wrong, or more wrong.
    broken: Vec<JobKey>,
    namesakes: BTreeSet<Arc<str>>,
}

impl RemedyTrial {
    /// Tries the remedy on a copy of the state at the end of the range. `faults` must have the open faults of all jobs,
    /// because the remedy is judged by its effect on them all. Returns `None` if no remedy is needed, or if the
    /// evidence lacks that state or some of its jobs.
    pub fn run(faults: &[Fault], replay: &mut Replay) -> Option<Self> {
        let open = faults.iter().filter(|fault| fault.wrong_now);
        let before: HashMap<JobKey, u64> = open.map(|fault| (fault.key(), deviation(fault))).collect();
        // The command ignores namespaces, so a job that the state lacks could make it do harm.
        let state = replay.state_at(replay.range.1)?;
        let has_all_jobs = state
            .coverage()
            .is_none_or(|coverage| CHILD_COUNTS.needs.iter().all(|table| coverage.of(*table).has_all_rows()));
        if before.is_empty() || !has_all_jobs {
            return None;
        }
        let state = state.clone();
        let mut fsm = Fsm::from_state(replay.fsm().rules().clone(), state);
        let wrong = wrong_after_reconcile(&mut fsm, (replay.reached.index, replay.reached.term));
        let is_worse = |after: &&Fault| before.get(&after.key()).is_none_or(|before| deviation(after) > *before);
        let has_namesake = |fault: &&Fault| {
            fsm.state().jobs().any(|job| job.parent_id == fault.parent && job.key.namespace != fault.namespace)
        };
        Some(RemedyTrial {
            version: fsm.rules().version,
            still_wrong: wrong.iter().map(Fault::key).collect(),
            broken: wrong.iter().filter(is_worse).map(Fault::key).collect(),
            namesakes: wrong.iter().filter(has_namesake).map(|fault| fault.parent.clone()).collect(),
        })
    }

    /// Gives each open fault its remedy.
    pub fn advise(&self, faults: &mut [Fault]) {
        for fault in faults.iter_mut().filter(|fault| fault.wrong_now) {
            let checked = if !self.broken.is_empty() {
                RemedyCheck::BreaksOthers
            } else if self.still_wrong.contains(&fault.key()) {
                RemedyCheck::DoesNotRepair
            } else {
                RemedyCheck::Repairs
            };
            fault.remedy = Some(Remedy {
                command: RECONCILE,
                checked,
                upgrade_first: upgrade(fault, self.version).map(|version| version.to_string()),
                breaks: self.broken.clone(),
                namesakes: self.namesakes.clone(),
            });
        }
    }
}

/// Tries the remedy, and gives it to each open fault. `faults` are those of all jobs. The trial replaces any forecast.
pub(crate) fn find(faults: &mut [Fault], replay: &mut Replay) {
    for fault in faults.iter_mut() {
        fault.remedy = None;
    }
    if let Some(trial) = RemedyTrial::run(faults, replay) {
        trial.advise(faults);
    }
}

fn wrong_after_reconcile(fsm: &mut Fsm, (index, term): (Index, Term)) -> Vec<Fault> {
    let mut audit = Audit::new(MessageTypes::new());
    audit.base(fsm.state(), index, term);
    reconcile(fsm, (index, term), &mut audit);
    // The audit checks Unknown in any state that it starts from, although rules before Nomad 1.3 lack that counter.
    let is_wrong = |finding: &Finding| {
        finding.end().is_none() && (finding.counter != Some("Unknown") || fsm.rules().unknown_client_status)
    };
    let mut faults = audit.finish(fsm.state()).faults;
    faults.retain(|fault| fault.findings.iter().any(is_wrong));
    faults
}

impl Fault {
    /// Decides again whether the remedy needs an upgrade first, after a ledger has added older causes.
    pub(crate) fn reconsider_upgrade(&mut self, version: Version) {
        let upgrade = upgrade(self, version);
        if let Some(remedy) = &mut self.remedy {
            remedy.upgrade_first = upgrade.map(|version| version.to_string());
        }
    }
}

/// Returns the first release that does not break the count again, or `None` if servers of `version` do not break it.
pub(super) fn upgrade(fault: &Fault, version: Version) -> Option<Version> {
    let recurs = |rule| matches!(rule, Rule::RegisterWithStatus | Rule::DoublePending);
    let needs_upgrade = version < REPAIRED && fault.causes.iter().any(|cause| recurs(cause.first.rule));
    needs_upgrade.then_some(REPAIRED)
}

/// Returns the sum of the amounts by which the counters of children are wrong.
fn deviation(fault: &Fault) -> u64 {
    fault.counters.values().map(|count| count.now.abs_diff(count.should_be)).fold(0, u64::saturating_add)
}
