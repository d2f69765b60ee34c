//! Compares Consul's results for one allocation with the checks that its job declares.

use super::declared::{ExpectedCheck, OnUpdate, PlacedService, SIDECAR_SUFFIX};
use super::pairing::Pairing;
use super::results::{ConsulCheck, ConsulStatus};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CheckOrigin {
    /// The job declares the check.
    Job,
    /// Nomad has added the check to a Connect sidecar.
    Sidecar,
    /// Something other than Nomad has added the check to the service, as Consul's maintenance mode does.
    Service,
    /// The check belongs to a Consul node, and applies to every service on that node.
    Node,
}

/// A result from Consul, together with its declaration in the job.
#[derive(Debug)]
pub struct SeenCheck<'j> {
    pub result: ConsulCheck,
    /// The expected check that has produced the result. There are several if nothing tells them apart, and none if the
    /// check is not from the job.
    pub declarations: Vec<ExpectedCheck<'j>>,
}

impl<'j> SeenCheck<'j> {
    pub fn origin(&self) -> CheckOrigin {
        match self.declarations.first() {
            Some(ExpectedCheck { spec: Some(_), .. }) => CheckOrigin::Job,
            Some(_) => CheckOrigin::Sidecar,
            None if self.result.is_of_node() => CheckOrigin::Node,
            None => CheckOrigin::Service,
        }
    }

    pub fn task(&self) -> Option<&'j str> {
        self.declarations.first()?.task
    }

    /// Returns true if the job certainly declares the check with this setting.
    pub fn has(&self, on_update: OnUpdate) -> bool {
        !self.declarations.is_empty() && self.declarations.iter().all(|check| check.on_update() == on_update)
    }
}

/// What Consul shows about one allocation.
#[derive(Debug)]
pub struct AllocHealth<'j> {
    pub seen: Vec<SeenCheck<'j>>,
    /// The checks that should have a result, and have none.
    pub unseen: Vec<ExpectedCheck<'j>>,
    /// The allocation's services have no checks, and it is unknown whether the checks of their Consul node pass.
    pub has_unseen_node: bool,
}

impl<'j> AllocHealth<'j> {
    /// Pairs the results with the checks that the services declare. `results` has the checks of the allocation's
    /// services and of their nodes.
    pub fn of(services: &[PlacedService<'j>], results: &[ConsulCheck]) -> Self {
        let results = without_former_nodes(results);
        let expected = ExpectedCheck::all_of(services);
        let pairing = Pairing::new(&results, &expected);
        let mut seen = Vec::new();
        for (position, result) in results.iter().enumerate() {
            if is_redundant_alias(result, &results) {
                continue;
            }
            let declarations = pairing.checks_of(position).into_iter().map(|check| expected[check].clone()).collect();
            seen.push(SeenCheck { result: (*result).clone(), declarations });
        }
        let mut unseen = Vec::new();
        for (position, check) in expected.into_iter().enumerate() {
            if check.is_lasting && !pairing.has_result(position) {
                unseen.push(check);
            }
        }
        AllocHealth { seen, unseen, has_unseen_node: false }
    }

    /// Returns true if it is unknown whether a deployment needs one of the critical checks.
    pub fn is_ambiguous(&self) -> bool {
        self.seen.iter().any(|check| self.is_required(check).is_none())
    }

    /// Returns whether a deployment needs this check, or `None` if a critical result can belong either to a check that
    /// it needs or to one that it ignores.
    pub fn is_required(&self, check: &SeenCheck<'j>) -> Option<bool> {
        if check.has(OnUpdate::Ignore) {
            return Some(false);
        }
        if check.result.status != ConsulStatus::Critical {
            return Some(true);
        }
        let ignored = check.declarations.iter().filter(|declared| declared.on_update() == OnUpdate::Ignore).count();
        let indistinguishable = self.seen.iter().filter(|other| other.declarations == check.declarations);
        let critical = indistinguishable.filter(|other| other.result.status == ConsulStatus::Critical).count();
        // If more of these results are critical than checks are ignored, one of them belongs to a required check.
        if critical > ignored { Some(true) } else { None }
    }
}

/// Drops the results on dead nodes, unless there are no others. A Consul agent that has come back under another name
/// leaves its old results behind on such a node.
fn without_former_nodes(results: &[ConsulCheck]) -> Vec<&ConsulCheck> {
    let dead: Vec<_> = results.iter().filter(|check| check.shows_dead_agent()).map(|check| &check.node).collect();
    let current: Vec<_> = results.iter().filter(|check| !dead.contains(&&check.node)).collect();
    if current.is_empty() { results.iter().collect() } else { current }
}

/// Returns true for a check of a sidecar that only repeats a bad result of its service or its node.
fn is_redundant_alias(check: &ConsulCheck, results: &[&ConsulCheck]) -> bool {
    let Some(service) = check.service_id.strip_suffix(SIDECAR_SUFFIX) else { return false };
    let mut sources = results.iter().filter(|other| other.service_id == service || other.is_of_node());
    check.kind == "alias" && !check.passes() && sources.any(|other| other.status == check.status)
}
