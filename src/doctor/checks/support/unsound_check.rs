//! A health check that is *unsound*, which means that it does not pass now. Only the answers of a running cluster show
//! that.

use serde::{Deserialize, Serialize};

use crate::cluster::acts::short;
use crate::cluster::health::live_checks::{CheckKind, CheckStatus};
use crate::cluster::words::{Tense, counted, health_check};
use crate::doctor::checks::Symptom;
use crate::doctor::checks::answer::diagnosis::Diagnosis;
use crate::doctor::cluster::job::{CheckedAlloc, CheckedJob};
use crate::doctor::types::cause_query::JobCauseQuery;
use crate::doctor::types::name_list::NameList;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct UnsoundCheck {
    name: String,
    service: String,
    #[serde(default)]
    pub kind: CheckKind,
    status: CheckStatus,
    http_code: Option<u16>,
    /// False if deployments ignore the result of this check.
    is_required: bool,
    /// The allocations in which this check has this status.
    allocs: NameList,
    /// The names of the other checks that do not pass.
    others: NameList,
}

impl UnsoundCheck {
    /// Describes the worst check of the first of these allocations. It returns `None` if all their checks pass.
    pub fn of<'e>(job: &CheckedJob<'e>, allocs: &[CheckedAlloc<'e>]) -> Option<Self> {
        let unsound =
            |alloc: &CheckedAlloc<'e>| job.check_results(*alloc).into_iter().flat_map(|checks| checks.unsound());
        let worst = unsound(allocs.first()?).next()?;
        let alike = allocs.iter().filter(|alloc| {
            unsound(alloc)
                .any(|check| check.name == worst.name && check.kind == worst.kind && check.status == worst.status)
        });
        let others = allocs.iter().flat_map(unsound).filter(|check| check.name != worst.name);
        Some(UnsoundCheck {
            name: worst.name.clone(),
            service: worst.service.clone(),
            kind: worst.kind.clone(),
            status: worst.status,
            http_code: worst.http_code,
            is_required: worst.is_required,
            allocs: NameList::of(alike.map(|alloc| short(&alloc.row.id))),
            others: NameList::of(others.map(|check| check.name.clone())),
        })
    }

    /// Returns words such as `check "alive" of service web has the status failure (HTTP 503) in allocation 0a1b2c3d`.
    pub fn words(&self, tense: Tense) -> String {
        let UnsoundCheck { name, service, allocs, others, .. } = self;
        let code = self.http_code.map(|code| format!(" (HTTP {code})")).unwrap_or_default();
        let place =
            if allocs.len() == 1 { format!("allocation {allocs}") } else { counted(allocs.len(), "allocation") };
        let has = tense.has();
        let status = self.status.name();
        let is = tense.is();
        let mut text = match &self.kind {
            CheckKind::OfService | CheckKind::Ambiguous => {
                format!("{} {has} the status {status}{code} in {place}", health_check(name, Some(service)))
            }
            CheckKind::ServiceMaintenance => format!("service {service} {is} in maintenance in Consul for {place}"),
            CheckKind::OfNode { node } => {
                format!("check \"{name}\" of the Consul node {node} {has} the status {status}, which affects {place}")
            }
            CheckKind::NodeMaintenance { node } => {
                format!("the Consul node {node} {is} in maintenance, which affects {place}")
            }
        };
        if self.kind == CheckKind::Ambiguous {
            text += ", which deployments may ignore";
        } else if !self.is_required {
            text += ", which deployments ignore";
        }
        if !others.is_empty() {
            text += &format!("; also not passing: {}", others.words(|name| health_check(name, None)));
        }
        text
    }
}

impl<'e> CheckedJob<'e> {
    /// Describes a symptom of the checks of these allocations, of which `first` is one.
    pub fn diagnose_checks(
        &'e self,
        first: CheckedAlloc<'e>,
        allocs: &[CheckedAlloc<'e>],
        symptom: impl Into<Symptom>,
    ) -> Diagnosis<'e> {
        let worst = self.check_results(first).and_then(|checks| checks.unsound().next());
        // No act in Nomad explains maintenance in Consul, or a check of its node.
        let is_about_job = worst.is_none_or(|check| check.kind.is_about_job());
        Diagnosis::new(first.tracked.failing_checks_since(self.cluster.now), symptom)
            .magnitude(allocs.len())
            .about(self, is_about_job.then_some(JobCauseQuery::Delay(first)))
            .in_allocs(allocs.iter().map(|alloc| alloc.row))
            .next_why(&first.row.id)
    }
}
