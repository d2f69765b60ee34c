//! The results of health checks, which only a running cluster can give, and what they say of each allocation.

#![cfg_attr(not(feature = "live"), allow(dead_code, reason = "only the reader of a cluster makes results"))]

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use foldhash::HashMap;
use serde::{Deserialize, Serialize};

use crate::cluster::words::names::named_enum;
use crate::cluster::words::{counted, first_few};
use crate::fsm::id::Id;
use crate::types::JobKey;

/// The clients are asked for the checks of at most this many allocations, because each takes a request.
pub const MOST_CHECKED_ALLOCS: usize = 500;

/// After this time, no further client is asked for checks, or for the output of tasks.
pub const TIME_FOR_CLIENTS: Duration = Duration::from_secs(20);

named_enum! {
    /// `Failure` is Nomad's word, and `Warning` and `Critical` are Consul's.
    pub(crate) CheckStatus {
        Passing = "passing",
        Pending = "pending",
        Warning = "warning",
        Failure = "failure",
        Critical = "critical",
    }
}

impl CheckStatus {
    #[cfg(feature = "live")]
    pub(crate) fn in_nomad(word: &str) -> Self {
        match word {
            "success" => CheckStatus::Passing,
            "failure" => CheckStatus::Failure,
            _ => CheckStatus::Pending,
        }
    }
}

/// The kind of check that a result is from. `node` is the name of a node in Consul.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum CheckKind {
    #[default]
    OfService,
    /// The service has several checks that the result can belong to, and deployments ignore only some of them.
    Ambiguous,
    ServiceMaintenance,
    OfNode {
        node: String,
    },
    NodeMaintenance {
        node: String,
    },
}

impl CheckKind {
    /// Returns false if the result depends neither on the job nor on its tasks.
    pub fn is_about_job(&self) -> bool {
        matches!(self, CheckKind::OfService | CheckKind::Ambiguous)
    }
}

/// The last result of one check.
pub struct CheckReport {
    pub name: String,
    pub service: String,
    /// The task with the service. It is empty for a service of the group.
    pub task: String,
    pub kind: CheckKind,
    pub status: CheckStatus,
    pub http_code: Option<u16>,
    /// False if the job says that an allocation is healthy without this check, by `on_update = "ignore"`.
    pub is_required: bool,
    /// The output of the check, which can hold secrets.
    pub response: String,
}

impl CheckReport {
    /// Returns true if the result shows that the allocation does not do its work.
    pub fn is_fatal(&self) -> bool {
        self.is_required && matches!(self.status, CheckStatus::Failure | CheckStatus::Critical)
    }
}

/// Why the results of some checks are missing. The reasons that leave a question open sort last.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum UnreadChecks {
    /// A service without checks may be on a Consul node that is not healthy.
    UnseenNode,
    ConsulNotSet,
    /// Consul lacks a check of an allocation that may not have registered it yet.
    NotInConsul,
    /// The limit on the number of allocations or on the time was reached.
    OverBudget,
    SilentConsul,
    /// Consul lacks a check that should be registered by now.
    HiddenInConsul,
    /// A critical result is [`CheckKind::Ambiguous`].
    Ambiguous,
    /// Nomad has answered the request with an error.
    Refused,
    /// The client was not asked, because too many others were silent.
    SkippedClient,
    SilentClient,
}

impl UnreadChecks {
    /// Returns true if the results are missing because a request has failed or has left them out.
    pub fn is_silence(self) -> bool {
        self >= UnreadChecks::SilentConsul
    }

    pub fn sentence(self, allocs: usize, silent_nodes: &BTreeSet<String>) -> String {
        const OUT_OF_SIGHT: &str = "its token may lack the right to read a service or a node, or a service may be in \
                                    another datacenter or Consul namespace";
        let reason = match self {
            UnreadChecks::ConsulNotSet => "they are in Consul, and CONSUL_HTTP_ADDR is not set".to_owned(),
            UnreadChecks::UnseenNode => {
                "a service without checks may be on a Consul node that is not healthy".to_owned()
            }
            UnreadChecks::NotInConsul => {
                format!("Consul does not list them all; a task may have yet to start, {OUT_OF_SIGHT}")
            }
            UnreadChecks::HiddenInConsul => format!("Consul does not list them all; {OUT_OF_SIGHT}"),
            UnreadChecks::Ambiguous => {
                "a required check and an ignored one look the same in Consul; give them different names".to_owned()
            }
            UnreadChecks::OverBudget => {
                format!("at most {MOST_CHECKED_ALLOCS} are read, for at most {} seconds", TIME_FOR_CLIENTS.as_secs())
            }
            UnreadChecks::Refused => "Nomad answers the request for them with an error".to_owned(),
            UnreadChecks::SilentConsul => "Consul does not answer".to_owned(),
            UnreadChecks::SkippedClient => "no more clients were asked after several had failed to answer".to_owned(),
            UnreadChecks::SilentClient => silence_in_words(silent_nodes),
        };
        format!("The health checks of {} are unknown, because {reason}.", counted(allocs, "allocation"))
    }
}

pub(crate) fn silence_in_words(nodes: &BTreeSet<String>) -> String {
    match nodes.iter().cloned().collect::<Vec<_>>().as_slice() {
        [] => "a client does not answer".to_owned(),
        [node] => format!("the client on node {node} does not answer"),
        several => format!("the clients on the nodes {} do not answer", first_few(several)),
    }
}

#[derive(Default)]
pub struct AllocChecks {
    pub reports: Vec<CheckReport>,
    pub unread: Option<UnreadChecks>,
}

/// What the checks of an allocation say of it now.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum CheckHealth {
    /// It has no checks, or their results are unknown.
    #[default]
    Unseen,
    /// A check has no result yet, or the allocation still has time to pass it.
    Starting,
    /// It is not known to pass its checks, and another allocation of its group fails them.
    Doubtful,
    /// Every check that it needs passes, or only warns.
    Passing,
    Failing,
}

impl AllocChecks {
    pub fn unread(reason: UnreadChecks) -> Self {
        AllocChecks { reports: Vec::new(), unread: Some(reason) }
    }

    /// Returns the checks that have a result and do not pass, the fatal ones first.
    pub fn unsound(&self) -> impl Iterator<Item = &CheckReport> {
        let is_minor = |report: &&CheckReport| {
            !report.is_fatal() && !matches!(report.status, CheckStatus::Passing | CheckStatus::Pending)
        };
        self.reports.iter().filter(|report| report.is_fatal()).chain(self.reports.iter().filter(is_minor))
    }

    pub fn has_pending(&self) -> bool {
        self.reports.iter().any(|report| report.is_required && report.status == CheckStatus::Pending)
    }

    /// `is_in_grace` says that the allocation is new, and still has time to become healthy.
    pub fn health(&self, is_in_grace: bool) -> CheckHealth {
        match self.unsound().next() {
            Some(worst) if is_in_grace && worst.kind.is_about_job() => CheckHealth::Starting,
            Some(worst) if worst.is_fatal() => CheckHealth::Failing,
            _ if self.unread.is_some() => CheckHealth::Unseen,
            _ if self.reports.is_empty() || self.has_pending() => CheckHealth::Starting,
            _ => CheckHealth::Passing,
        }
    }
}

/// The results for the running allocations that have checks.
#[derive(Default)]
pub struct LiveChecks {
    allocs: HashMap<Id, AllocChecks>,
    /// How many allocations of each job lack results, by reason.
    unread: HashMap<JobKey, BTreeMap<UnreadChecks, usize>>,
    /// The names of the nodes whose clients were asked, and did not answer.
    pub(crate) silent_nodes: BTreeSet<String>,
}

impl LiveChecks {
    pub(crate) fn insert(&mut self, alloc: Id, job: &JobKey, checks: AllocChecks) {
        if let Some(reason) = checks.unread {
            *self.unread.entry(job.clone()).or_default().entry(reason).or_default() += 1;
        }
        self.allocs.insert(alloc, checks);
    }

    pub(crate) fn of(&self, alloc: &Id) -> Option<&AllocChecks> {
        self.allocs.get(alloc)
    }

    pub(crate) fn all(&self) -> impl Iterator<Item = (&Id, &AllocChecks)> {
        self.allocs.iter()
    }

    pub(crate) fn jobs_with_unread(&self) -> impl Iterator<Item = &JobKey> {
        self.unread.keys()
    }

    pub(crate) fn worst_unread(&self, job: &JobKey) -> Option<UnreadChecks> {
        self.unread.get(job)?.keys().max().copied()
    }

    pub(crate) fn unread_counts(&self) -> BTreeMap<UnreadChecks, usize> {
        let mut counts = BTreeMap::new();
        for (reason, count) in self.unread.values().flatten() {
            *counts.entry(*reason).or_default() += count;
        }
        counts
    }
}

#[cfg(test)]
mod tests {
    use super::CheckStatus::*;
    use super::*;

    /// Each check is given as its status, and whether it is required.
    fn health(checks: &[(CheckStatus, bool)], unread: Option<UnreadChecks>, is_in_grace: bool) -> CheckHealth {
        let report = |&(status, is_required): &(CheckStatus, bool)| {
            let (name, service, task, kind, response) = Default::default();
            CheckReport { name, service, task, kind, status, http_code: None, is_required, response }
        };
        AllocChecks { reports: checks.iter().map(report).collect(), unread }.health(is_in_grace)
    }

    #[test]
    fn only_a_required_check_that_fails_after_the_grace_is_fatal() {
        assert_eq!(health(&[(Passing, true), (Failure, true)], None, false), CheckHealth::Failing);
        assert_eq!(health(&[(Critical, true)], None, true), CheckHealth::Starting);
        assert_eq!(health(&[(Pending, true)], None, false), CheckHealth::Starting);
        assert_eq!(health(&[(Warning, true), (Failure, false), (Pending, false)], None, false), CheckHealth::Passing);
    }

    #[test]
    fn a_client_that_was_not_asked_is_not_confused_with_a_silent_one() {
        let sentence = UnreadChecks::SkippedClient.sentence(2, &BTreeSet::from(["birch".to_owned()]));
        assert!(!sentence.contains("birch") && UnreadChecks::SkippedClient.is_silence(), "{sentence}");
    }

    #[test]
    fn missing_results_never_pass() {
        let silent = Some(UnreadChecks::SilentClient);
        assert_eq!(health(&[], None, false), CheckHealth::Starting);
        assert_eq!(health(&[(Passing, true)], silent, false), CheckHealth::Unseen);
        assert_eq!(health(&[(Critical, true)], silent, false), CheckHealth::Failing);
    }
}
