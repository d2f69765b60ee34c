//! Would `nomad system reconcile summaries` repair the counts? The entry that it writes is replayed after the last one.

pub(super) mod forecast;

use std::collections::BTreeSet;
use std::sync::Arc;

use serde::Serialize;

use super::Audit;
use super::fault::Fault;
use super::finding::{Finding, Rule};
use crate::coverage::topics::CHILD_COUNTS;
use crate::entry::message_type::MessageTypes;
use crate::evidence::{LogType, Record};
use crate::fsm::Fsm;
use crate::replay::{Subscriber, apply};
use crate::types::{Index, JobKey, Term, Version};

pub(super) const RECONCILE: &str = "nomad system reconcile summaries";

/// The first release whose leaders register children right.
pub(super) const REPAIRED: Version = Version::new(1, 0, 6);

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Remedy {
    pub command: &'static str,
    pub checked: RemedyCheck,
    /// Older servers break the count again with the next launch.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub upgrade_first: Option<String>,
    /// Jobs whose counts would be wrong, or more wrong, after the command.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub breaks: Vec<JobKey>,
    /// The IDs of jobs that would be wrong after it because they have children in several namespaces.
    #[serde(skip)]
    pub namesakes: BTreeSet<Arc<str>>,
}

/// The result of a replay with the remedy.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum RemedyCheck {
    /// The counts of this job are right after it, and no other's get worse.
    Repairs,
    DoesNotRepair,
    BreaksOthers,
}

/// Applies a reconcile as the entry after `at`.
pub fn reconcile(fsm: &mut Fsm, at: (Index, Term), subscriber: &mut dyn Subscriber) {
    let next = at.0.next();
    // A message of type 10, whose body no server reads (docs/nomad/fsm.md 2.12).
    let record = Record { index: next, term: at.1, kind: LogType::Command, data: &[10], appended_at: None };
    let message = fsm.rules().decode(&record);
    apply(fsm, &record, message.as_ref(), &mut [subscriber]);
}

/// Gives each lasting fault its remedy, by a trial on a copy of `live`, which stands after the entry `at`.
pub(super) fn find(faults: &mut [Fault], live: &Fsm, at: (Index, Term)) {
    // The command ignores namespaces, so a job that the evidence lacks could make it do harm.
    let has_all_jobs = live
        .state()
        .coverage()
        .is_none_or(|coverage| CHILD_COUNTS.needs.iter().all(|table| coverage.of(*table).has_all_rows()));
    if faults.iter().all(|fault| !fault.wrong_now) || !has_all_jobs {
        return;
    }
    let fsm = &mut Fsm::from_state(live.rules().clone(), live.state().clone());
    let mut audit = Audit::new(MessageTypes::new());
    audit.base(fsm.state(), at.0, at.1);
    reconcile(fsm, at, &mut audit);
    let after = audit.finish(fsm.state()).faults;
    // The audit checks Unknown in any state that it starts from, although rules before Nomad 1.3 lack that counter.
    let is_wrong = |finding: &Finding| {
        finding.end().is_none() && (finding.counter != Some("Unknown") || live.rules().unknown_client_status)
    };
    let wrong = || after.iter().filter(|fault| fault.findings.iter().any(is_wrong));
    let is_worse = |after: &Fault| {
        let before = faults.iter().find(|fault| fault.wrong_now && fault.key() == after.key());
        before.is_none_or(|before| deviation(after) > deviation(before))
    };
    let broken: Vec<JobKey> = wrong().filter(|after| is_worse(after)).map(Fault::key).collect();
    let has_namesake = |fault: &&Fault| {
        let is_namesake = |id: &str, namespace: &str| *id == *fault.parent && *namespace != *fault.namespace;
        fsm.state().jobs().any(|job| is_namesake(&job.parent_id, &job.key.namespace))
    };
    let namesakes: BTreeSet<Arc<str>> = wrong().filter(has_namesake).map(|fault| fault.parent.clone()).collect();
    let version = fsm.rules().version;
    for fault in faults.iter_mut().filter(|fault| fault.wrong_now) {
        let checked = match (broken.is_empty(), wrong().any(|after| after.key() == fault.key())) {
            (false, _) => RemedyCheck::BreaksOthers,
            (true, true) => RemedyCheck::DoesNotRepair,
            (true, false) => RemedyCheck::Repairs,
        };
        fault.remedy = Some(Remedy {
            command: RECONCILE,
            checked,
            upgrade_first: upgrade(fault, version).map(|version| version.to_string()),
            breaks: broken.clone(),
            namesakes: namesakes.clone(),
        });
    }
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

/// The first release that does not break the count again, if servers of `version` do.
pub(super) fn upgrade(fault: &Fault, version: Version) -> Option<Version> {
    let comes_back = |rule| matches!(rule, Rule::RegisterWithStatus | Rule::DoublePending);
    let comes_back = version < REPAIRED && fault.causes.iter().any(|cause| comes_back(cause.first.rule));
    comes_back.then_some(REPAIRED)
}

/// By how much the children counters are wrong.
fn deviation(fault: &Fault) -> u64 {
    fault.counters.values().map(|count| count.now.abs_diff(count.should_be)).fold(0, u64::saturating_add)
}
