//! Surveys the snapshots and the whole log, to find the jobs of entries that have no state to be applied to.

use std::collections::{BTreeSet, HashMap};
use std::ops::RangeInclusive;

use super::owners::{OwnedRow, Owners, key_of, service_alloc};
use super::{SERVICE_DELETE_BY_ID, SERVICE_DELETE_BY_NODE, SERVICE_UPSERT};
use crate::cluster::acts::decode;
use crate::entry::message::Message;
use crate::entry::message_type::numbers::{CLIENT_UPDATE, JOB_REGISTER, NODE_STATUS, PLAN};
use crate::evidence::{Evidence, EvidenceError, Record};
use crate::fsm::id::Id;
use crate::fsm::row::Alloc;
use crate::fsm::state::State;
use crate::query::filter::{EntryType, carried};
use crate::replay::rules::Chosen;
use crate::replay::{Rebased, Replay};
use crate::types::{Index, JobKey};

#[derive(Default)]
pub(super) struct JobSurvey {
    pub owners: Owners,
    /// The first and the last index at which each job is known to exist.
    lifetimes: HashMap<JobKey, RangeInclusive<Index>>,
    /// The node of each allocation that has services, as of the last entry that was read.
    service_nodes: HashMap<Id, Id>,
    /// The jobs that had services on a node when an entry removed all services of that node.
    service_losses: HashMap<Index, BTreeSet<JobKey>>,
    chosen: Option<Chosen>,
    last_entry: Index,
    last_state: Option<Index>,
}

impl JobSurvey {
    /// Reads nothing if the replay, which must be at its base, has a state for every entry.
    pub fn of(replay: &Replay) -> Result<Self, EvidenceError> {
        let mut survey = JobSurvey { chosen: Some(replay.chosen.clone()), ..JobSurvey::default() };
        let base = replay.base.index();
        if !replay.holdings.holes.is_empty() {
            // Rows from before a hole can be named inside it, and so can those of the snapshot that ends it.
            for snapshot in replay.holdings.snapshots.iter().filter(|snapshot| **snapshot != base) {
                survey.add_state(replay.again(Some(*snapshot))?.0.state(), *snapshot);
            }
            survey.add_rest(replay)?;
        } else if replay.holdings.bounds.is_some_and(|(first, _)| first <= base) {
            survey.add_state(replay.state(), base);
            survey.add_entries(&replay.evidence, base)?;
        }
        Ok(survey)
    }

    /// Adds the state that the replay has reached, and all entries that were not read yet.
    pub fn add_rest(&mut self, replay: &Replay) -> Result<(), EvidenceError> {
        if self.last_state.replace(replay.reached.index) != Some(replay.reached.index) {
            self.add_state(replay.state(), replay.reached.index);
        }
        self.add_entries(&replay.evidence, replay.last())
    }

    /// Adds the states on both sides of a new hole, and the unread entries up to the later state.
    pub fn add_hole(&mut self, evidence: &Evidence, rebased: &Rebased<'_>) -> Result<(), EvidenceError> {
        if self.reaches(rebased.index) {
            return Ok(());
        }
        self.owners.add_state(rebased.before);
        self.add_state(rebased.state, rebased.index);
        self.add_entries(evidence, rebased.index)
    }

    /// Returns true if the survey has read this entry or a later one.
    pub fn reaches(&self, entry: Index) -> bool {
        entry <= self.last_entry
    }

    /// Hands over the owners, and drops the jobs and services that `state` lacks. That state must be later than
    /// all surveyed entries.
    pub fn release(&mut self, state: &State) -> Owners {
        self.lifetimes.retain(|job, _| state.job(job).is_some());
        self.service_nodes.retain(|alloc, _| state.alloc(alloc).is_some());
        self.service_losses.clear();
        std::mem::take(&mut self.owners)
    }

    /// Returns the jobs that are known to exist both before and after an entry, sorted.
    pub fn jobs_at(&self, index: Index) -> BTreeSet<&JobKey> {
        self.lifetimes.iter().filter(|(_, lifetime)| lifetime.contains(&index)).map(|(job, _)| job).collect()
    }

    /// Returns the node whose service registrations an entry removes.
    pub fn node_losing_services(&self, index: Index, message: &Message<'_>) -> Option<Id> {
        let drops_services = |chosen: &Chosen| chosen.rules_at(index).drops_services_of_down_nodes();
        match message {
            Message::ServiceDeleteByNode(request) => Some(Id::new(&request.node_id)),
            Message::NodeUpdateStatus(request) if request.status == "down" => {
                self.chosen.as_ref().is_none_or(drops_services).then(|| Id::new(&request.node_id))
            }
            _ => None,
        }
    }

    /// Returns the jobs whose services an entry removed. It misses services that were registered before the log begins.
    pub fn jobs_losing_services(&self, index: Index) -> impl Iterator<Item = &JobKey> {
        self.service_losses.get(&index).into_iter().flatten()
    }

    fn add_state(&mut self, state: &State, index: Index) {
        self.owners.add_state(state);
        for job in state.jobs() {
            self.add_lifetime(job.key.clone(), job.indexes.create..=index);
        }
    }

    fn add_entries(&mut self, evidence: &Evidence, until: Index) -> Result<(), EvidenceError> {
        let Some((first, last)) = evidence.log.bounds() else { return Ok(()) };
        let range = first.max(self.last_entry.next())..=last.min(until);
        if range.is_empty() {
            return Ok(());
        }
        self.last_entry = *range.end();
        evidence.log.entries(range, &mut |record| self.add_entry(&record))
    }

    fn add_entry(&mut self, record: &Record<'_>) {
        let (facts, _) = carried::facts(record);
        // An entry that names no job cannot show an owner, except for a plan, whose evaluation does.
        if !facts.jobs.is_empty() || facts.kind == EntryType::Command(PLAN) {
            self.owners.add_entry(record, &facts);
        }
        for job in facts.jobs.iter().filter_map(key_of) {
            // A job that is first named by anything but its registration is older than the log.
            let is_older = facts.kind != EntryType::Command(JOB_REGISTER) && !self.lifetimes.contains_key(&job);
            let first = if is_older { Index(0) } else { record.index };
            self.add_lifetime(job, first..=record.index);
        }
        // Only node statuses, client updates and service requests affect services.
        if matches!(
            facts.kind,
            EntryType::Command(
                NODE_STATUS | CLIENT_UPDATE | SERVICE_UPSERT | SERVICE_DELETE_BY_ID | SERVICE_DELETE_BY_NODE
            )
        ) && let Some(message) = decode(record)
        {
            self.track_services(record.index, &message);
        }
    }

    fn add_lifetime(&mut self, job: JobKey, seen: RangeInclusive<Index>) {
        let lifetime = self.lifetimes.entry(job).or_insert(seen.clone());
        *lifetime = *lifetime.start().min(seen.start())..=*lifetime.end().max(seen.end());
    }

    fn track_services(&mut self, index: Index, message: &Message<'_>) {
        match message {
            Message::ServiceUpsert(request) => {
                for service in &request.services {
                    self.service_nodes.insert(Id::new(&service.body.alloc_id), Id::new(&service.body.node_id));
                }
            }
            Message::ServiceDeleteById(request) => {
                if let Some(alloc) = service_alloc(&request.id) {
                    self.service_nodes.remove(&alloc);
                }
            }
            Message::AllocClientUpdate(request) => {
                for alloc in
                    request.allocs.iter().filter(|alloc| Alloc::is_terminal_client_status(&alloc.client_status))
                {
                    self.service_nodes.remove(&Id::new(&alloc.id));
                }
            }
            _ => {
                let Some(node) = self.node_losing_services(index, message) else { return };
                let lost = self.service_nodes.extract_if(|_, host| *host == node);
                let jobs = lost.filter_map(|(alloc, _)| self.owners.owner(&OwnedRow::Alloc(alloc)).cloned()).collect();
                self.service_losses.insert(index, jobs);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_survey_hands_over_its_owners_and_keeps_nothing_of_a_removed_job() {
        let job = JobKey::new("default", "etl");
        let mut survey = JobSurvey::default();
        survey.add_lifetime(job.clone(), Index(1)..=Index(9));
        survey.service_nodes.insert(Id::new("alloc"), Id::new("node"));
        survey.service_losses.insert(Index(5), BTreeSet::from([job.clone()]));
        let row = || OwnedRow::Alloc(Id::new("alloc"));
        survey.owners.add(row(), &job);

        let mut recent = Owners::default();
        let state = State::default();
        recent.add_older(survey.release(&state), &state);
        assert_eq!([recent.owner(&row()), survey.owners.owner(&row())], [Some(&job), None]);
        assert_eq!([survey.lifetimes.len(), survey.service_nodes.len(), survey.service_losses.len()], [0; 3]);
    }
}
