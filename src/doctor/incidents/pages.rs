//! Names for errors and incidents that depend on what is broken, and not on when it broke (`docs/internals/doctor.md`).
//!
//! The ID of a problem follows from its start, which a recorder with a gap may not know. All recorders agree on the
//! object, so alerts use these names.

use std::collections::{BTreeMap, HashSet};

use super::group::Group;
use super::summary::IncidentSummary;
use crate::doctor::checks::CheckFamily;
use crate::doctor::problems::identity::short_hash;
use crate::doctor::problems::record::ProblemRecord;
use crate::doctor::types::terms::ProblemObject;

/// Returns the ID of a page, which is an alert that calls somebody, if it is named after this object.
pub(crate) fn page_id(kind: ProblemObject, namespace: &str, object: &str) -> String {
    short_hash(&["page", kind.name(), namespace, object])
}

impl ProblemRecord {
    /// Returns the ID of a page that is named after the problem's object.
    pub(crate) fn page_id(&self) -> String {
        page_id(self.object_kind, self.namespace.as_deref().unwrap_or_default(), &self.object)
    }

    /// Identifies what is wrong with which object. With more or less evidence, different checks describe one fault, so
    /// those checks have the same ID here.
    pub(crate) fn error_id(&self) -> String {
        let fault = match self.check.info() {
            Some(check) if matches!(check.family, CheckFamily::Heartbeats(_)) => "heartbeats",
            Some(check) if check.is_about_work() => "allocations",
            _ => self.check.name(),
        };
        short_hash(&[&self.page_id(), fault])
    }

    /// Returns true if a job was broken already when the cause of its present symptom came, as when a drain hits a job
    /// that crashes. Its page is then about another fault.
    pub(crate) fn predates_cause(&self) -> bool {
        let Some(cause) = &self.cause else { return false };
        self.object_kind == ProblemObject::Job
            && self.since.index < cause.operation.as_ref().map_or(cause.index, |operation| operation.first.index)
    }
}

/// The IDs that the page of an incident can have.
#[derive(Clone, Debug)]
pub(super) struct PageName {
    pub id: String,
    /// Replaces `id` if an older incident has that, as when a job with a wrong count begins to crash.
    alternative: String,
}

impl PageName {
    /// Names the page after the first problem that the incident's own fault has brought about.
    pub fn of(group: &Group<'_>) -> Self {
        let brought_about =
            group.members.iter().map(|member| member.problem).filter(|problem| !problem.predates_cause());
        let first = if group.founder.predates_cause() {
            brought_about.min_by_key(|problem| (problem.since.index, &problem.id)).unwrap_or(group.founder)
        } else {
            group.founder
        };
        PageName { id: first.page_id(), alternative: first.error_id() }
    }
}

/// Gives each open incident with an error a page that no other has. The oldest incident chooses first.
pub(super) fn make_distinct<'i>(paging: impl Iterator<Item = &'i mut IncidentSummary>) {
    let by_age: BTreeMap<_, _> =
        paging.map(|incident| ((incident.since.index, incident.id.clone()), incident)).collect();
    let mut taken = HashSet::new();
    for IncidentSummary { page, id, .. } in by_age.into_values() {
        let free = [&page.id, &page.alternative].into_iter().find(|name| !taken.contains(*name));
        page.id = free.unwrap_or(id).clone();
        taken.insert(page.id.clone());
    }
}
