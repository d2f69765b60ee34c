//! Traces why an allocation or evaluation exists, and what ended it. The chain of causes leads from a request to an
//! evaluation, and from there to a plan and an allocation.

use std::collections::{BTreeSet, HashMap};

use super::{Event, Scope};
use crate::cluster::acts::{carried_evals, decode, is_placement};
use crate::cluster::words::kind;
use crate::entry::message::Message;
use crate::evidence::Record;
use crate::fsm::id::Id;
use crate::fsm::outcome::RowChange;
use crate::fsm::row::Eval;
use crate::query::filter::carried;
use crate::replay::{Replayed, Subscriber};
use crate::types::{Index, JobKey};

const JOB_TRIGGERS: [&str; 4] = ["job-register", "job-deregister", "job-scaling", "periodic-job"];

/// The events that explain one allocation or evaluation.
#[derive(Clone, Debug, Default)]
pub struct Chain {
    job: String,
    /// The ID of the allocation or evaluation to explain.
    traced: String,
    /// The evaluations that placed or stopped the allocation. Their removal explains nothing, so it is left out.
    evals: BTreeSet<String>,
    /// The allocations that the same plans stopped or placed, and the volumes that the allocation claimed.
    neighbours: BTreeSet<String>,
    /// The entries with the plans, the evaluations, and whatever caused those.
    entries: BTreeSet<Index>,
}

impl Chain {
    /// Returns true if the event is part of the chain.
    pub fn takes(&self, event: &Event) -> bool {
        // The launch or dispatch of a run is an event of its parent, with the run as its object.
        let is_of_job = event.job == self.job || event.object == self.job;
        let is_cause = event.job.is_empty() || (event.scope < Scope::Object && is_of_job);
        let is_related = is_cause || self.neighbours.contains(&event.object);
        let is_traced = !self.traced.is_empty() && event.object == self.traced;
        let is_removal = [kind::COLLECTED, kind::DELETED].contains(&&*event.kind);
        is_traced
            || (self.evals.contains(&event.object) && !is_removal)
            || (is_related && self.entries.contains(&event.index))
    }
}

/// Learns during a replay which evaluations changed which allocations, and what caused them.
#[derive(Debug, Default)]
pub struct ChainTracer {
    /// The job of each evaluation, with the entry that created the evaluation and the entry that caused it.
    evals: HashMap<Id, (String, [Index; 2])>,
    plans: Vec<PlannedAlloc>,
    /// The last change of each node.
    nodes: HashMap<Id, Index>,
    /// The last request about each job, among the entries without a state.
    jobs: HashMap<JobKey, Index>,
    /// The entry that deleted each allocation together with its job.
    purges: HashMap<Id, (JobKey, Index)>,
    /// The volume and the entry of each step of an allocation's claims.
    claims: HashMap<Id, Vec<(String, Index)>>,
}

#[derive(Debug)]
struct PlannedAlloc {
    at: Index,
    eval: Id,
    alloc: Id,
    /// The allocation that this one replaces. It is empty unless the plan places this one.
    previous: Id,
}

impl ChainTracer {
    pub fn chain(&self, id: &Id) -> Chain {
        let mut chain = Chain { traced: id.to_string(), ..Chain::default() };
        let mut evals = BTreeSet::from([id]);
        for plan in self.plans.iter().filter(|plan| [&plan.eval, &plan.alloc, &plan.previous].contains(&id)) {
            evals.insert(&plan.eval);
            chain.entries.insert(plan.at);
            chain.neighbours.extend([plan.alloc.to_string(), plan.previous.to_string()]);
        }
        for (eval, (job, causes)) in evals.into_iter().filter_map(|eval| self.evals.get_key_value(eval)) {
            chain.job.clone_from(job);
            chain.evals.insert(eval.to_string());
            chain.entries.extend(causes);
        }
        if let Some((job, at)) = self.purges.get(id) {
            chain.job = job.id.to_string();
            chain.entries.insert(*at);
        }
        for (volume, at) in self.claims.get(id).into_iter().flatten() {
            chain.neighbours.insert(volume.clone());
            chain.entries.insert(*at);
        }
        chain
    }

    fn note_claims(&mut self, message: &Message<'_>, at: Index) {
        let claims = match message {
            Message::CsiVolumeClaim(claim) => std::slice::from_ref(claim),
            Message::CsiVolumeClaimBatch(batch) => &batch.claims,
            _ => return,
        };
        for claim in claims {
            self.claims.entry(Id::new(&claim.allocation_id)).or_default().push((claim.volume_id.to_string(), at));
        }
    }

    /// Returns the earlier entry that caused a new evaluation: a change of its job or of a node.
    fn cause(&self, eval: &Eval, entry: &Replayed<'_>) -> Option<Index> {
        match eval.triggered_by.as_str() {
            // Old servers write the evaluation after the job.
            trigger if JOB_TRIGGERS.contains(&trigger) => entry.state.job(&eval.job).map(|job| job.job_modify_index),
            "node-update" | "node-drain" => {
                let moved = entry.net.allocs.iter().filter_map(|row| row.after).map(|alloc| &alloc.node_id);
                [&eval.node_id].into_iter().chain(moved).find_map(|node| self.nodes.get(node)).copied()
            }
            _ => None,
        }
    }
}

impl Subscriber for ChainTracer {
    fn wants_unreplayed(&self) -> bool {
        true
    }

    fn unreplayed(&mut self, record: &Record<'_>) {
        let at = record.index;
        let Some(message) = decode(record) else { return };
        self.note_claims(&message, at);
        match &message {
            Message::JobRegister(register) => {
                if let Some(job) = &register.job {
                    self.jobs.insert(JobKey::canonical(&job.namespace, &job.id), at);
                }
            }
            Message::JobDeregister(stop) => {
                self.jobs.insert(JobKey::canonical(&stop.namespace, &stop.job_id), at);
            }
            Message::NodeRegister(_) | Message::NodeUpdateStatus(_) | Message::NodeUpdateDrain(_) => {
                self.nodes.extend(carried::facts(record).0.nodes.iter().map(|id| (Id::new(id), at)));
            }
            Message::ApplyPlanResults(plan) => {
                let placed = plan.updated.iter().filter(|alloc| is_placement(alloc));
                self.plans.extend(placed.chain(&plan.stopped).chain(&plan.preempted).map(|alloc| PlannedAlloc {
                    at,
                    eval: Id::new(&plan.eval_id),
                    alloc: Id::new(&alloc.id),
                    previous: Id::new(&alloc.previous_allocation),
                }));
            }
            _ => {}
        }
        for eval in carried_evals(record).iter().filter(|eval| ["pending", "blocked"].contains(&&*eval.status)) {
            let cause = if JOB_TRIGGERS.contains(&&*eval.triggered_by) {
                self.jobs.get(&JobKey::canonical(&eval.namespace, &eval.job_id))
            } else {
                self.nodes.get(&Id::new(&eval.node_id))
            };
            self.evals.entry(Id::new(&eval.id)).or_insert((eval.job_id.to_string(), [at, *cause.unwrap_or(&at)]));
        }
    }

    fn entry(&mut self, entry: Replayed<'_>) {
        let at = entry.record.index;
        if let Some(Ok(message)) = entry.message {
            self.note_claims(message, at);
        }
        for change in &entry.step.changes {
            if let RowChange::Node { id, .. } = change {
                self.nodes.insert(id.clone(), at);
            }
        }
        for eval in entry.net.evals.iter().filter(|row| row.before.is_none()).filter_map(|row| row.after) {
            let causes = [at, self.cause(eval, &entry).unwrap_or(at)];
            self.evals.insert(eval.id.clone(), (eval.job.id.to_string(), causes));
        }
        if let Some(Ok(Message::JobDeregister(_))) = entry.message {
            let deleted = entry.net.allocs.iter().filter(|row| row.after.is_none()).filter_map(|row| row.before);
            self.purges.extend(deleted.map(|alloc| (alloc.id.clone(), (alloc.job_key.clone(), at))));
        }
        if let Some(Ok(Message::ApplyPlanResults(plan))) = entry.message {
            let eval = Id::new(&plan.eval_id);
            self.plans.extend(entry.net.allocs.iter().filter_map(|row| {
                let after = row.after?;
                let previous = match row.before {
                    None => after.previous.clone(),
                    Some(before) if before.desired_status != after.desired_status => Id::new(""),
                    // The plan only updated the allocation in place, or linked it to its replacement.
                    Some(_) => return None,
                };
                Some(PlannedAlloc { at, eval: eval.clone(), alloc: row.key.clone(), previous })
            }));
        }
    }
}
