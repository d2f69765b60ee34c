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
    /// Something else has added the check to the service, as maintenance does.
    Service,
    /// The check is that of a Consul node, and applies to every service there.
    Node,
}

#[derive(Debug)]
pub struct SeenCheck<'j> {
    pub result: ConsulCheck,
    /// The check that this is the result of. There are several if nothing tells them apart.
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

#[derive(Debug)]
pub struct AllocHealth<'j> {
    pub seen: Vec<SeenCheck<'j>>,
    /// The checks that should have a result, and have none.
    pub unseen: Vec<ExpectedCheck<'j>>,
    /// Its services have no checks, and may be on a node that is in trouble.
    pub has_unseen_node: bool,
}

impl<'j> AllocHealth<'j> {
    /// `results` are those of the allocation's services and of their nodes.
    pub fn of(services: &[PlacedService<'j>], results: &[ConsulCheck]) -> Self {
        let results = without_former_nodes(results);
        let expected = ExpectedCheck::all_of(services);
        let pairing = Pairing::new(&results, &expected);
        let mut seen = Vec::new();
        for (position, result) in results.iter().enumerate().filter(|(_, result)| !is_echo(result, &results)) {
            let declarations = pairing.checks_of(position).into_iter().map(|check| expected[check].clone()).collect();
            seen.push(SeenCheck { result: (*result).clone(), declarations });
        }
        let unseen =
            expected.into_iter().enumerate().filter(|(at, check)| check.is_lasting && !pairing.has_result(*at));
        AllocHealth { seen, unseen: unseen.map(|(_, check)| check).collect(), has_unseen_node: false }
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
        let ignored = check.declarations.iter().filter(|own| own.on_update() == OnUpdate::Ignore).count();
        let alike = self.seen.iter().filter(|other| other.declarations == check.declarations);
        let critical = alike.filter(|other| other.result.status == ConsulStatus::Critical).count();
        (check.result.status != ConsulStatus::Critical || critical > ignored).then_some(true)
    }
}

/// An agent that has come back under another name leaves its old results behind, on a node that is dead.
fn without_former_nodes(results: &[ConsulCheck]) -> Vec<&ConsulCheck> {
    let dead: Vec<_> = results.iter().filter(|check| check.shows_dead_agent()).map(|check| &check.node).collect();
    let current: Vec<_> = results.iter().filter(|check| !dead.contains(&&check.node)).collect();
    if current.is_empty() { results.iter().collect() } else { current }
}

/// Returns true for a check of a sidecar that only repeats a bad result of its service or its node.
fn is_echo(check: &ConsulCheck, results: &[&ConsulCheck]) -> bool {
    let Some(service) = check.service_id.strip_suffix(SIDECAR_SUFFIX) else { return false };
    let mut sources = results.iter().filter(|other| other.service_id == service || other.is_of_node());
    check.kind == "alias" && !check.passes() && sources.any(|other| other.status == check.status)
}
