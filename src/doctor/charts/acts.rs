//! Who sent the last few requests about each job, node, variable, key and volume.

use foldhash::HashMap;

use super::ChartedRequest;
use crate::acts::job_key;
use crate::doctor::Mark;
use crate::entry::message::Message;
use crate::fsm::id::Id;
use crate::fsm::table::RowKey;
use crate::history::authors::Author;
use crate::types::{Index, JobKey};

/// As many as a node has events, and more than a job has versions.
const PER_TARGET: usize = 10;
/// Beyond this many targets, the half that was left alone longest is forgotten.
const TARGETS: usize = 50_000;

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum ActTarget {
    Job(JobKey),
    Deployment(Id),
    Node(Id),
    Variable(RowKey),
    RootKey(String),
    Volume(RowKey),
}

#[derive(Clone, Debug)]
pub struct RecentAct {
    pub at: Mark,
    pub by: Option<Author>,
    pub is_deletion: bool,
    /// False for a check-and-set without a state to check it against.
    pub is_certain: bool,
}

#[derive(Default)]
pub struct RecentActs(HashMap<ActTarget, Vec<RecentAct>>);

impl RecentActs {
    /// Oldest first.
    pub fn on(&self, target: &ActTarget) -> &[RecentAct] {
        self.0.get(target).map(Vec::as_slice).unwrap_or_default()
    }

    pub fn at(&self, target: &ActTarget, index: Index) -> Option<&RecentAct> {
        self.on(target).iter().find(|act| act.at.index == index)
    }

    /// The act that deleted something that no longer exists: the first deletion after the last write.
    pub fn deletion(&self, target: &ActTarget) -> Option<&RecentAct> {
        let deletions = self.on(target).rsplit(|act| !act.is_deletion).next()?;
        deletions.first().filter(|act| act.is_certain || deletions.len() == 1)
    }

    pub(super) fn request(&mut self, request: ChartedRequest<'_>, at: Mark) {
        let mut add = |target, is_deletion, is_conditional: bool| {
            let by = request.authors.of_request(request.data);
            self.add(target, RecentAct { at, by, is_deletion, is_certain: request.state.is_some() || !is_conditional });
        };
        match request.message {
            Message::JobRegister(register) => {
                for job in register.job.iter().filter(|job| job.parent_id.is_empty()) {
                    add(ActTarget::Job(job_key(&job.namespace, &job.id)), false, register.enforce_index);
                }
            }
            Message::JobDeregister(m) => add(ActTarget::Job(job_key(&m.namespace, &m.job_id)), m.purge, false),
            Message::DeploymentStatusUpdate(m) if m.update.status != "successful" => {
                add(ActTarget::Deployment(Id::new(&m.update.deployment_id)), false, false);
            }
            Message::DeploymentAllocHealth(m) if m.update.is_some() => {
                add(ActTarget::Deployment(Id::new(&m.deployment_id)), false, false);
            }
            Message::NodeUpdateDrain(m) => add(ActTarget::Node(Id::new(&m.node_id)), false, false),
            Message::NodeUpdateEligibility(m) => add(ActTarget::Node(Id::new(&m.node_id)), false, false),
            Message::NodeDeregister(m) => add(ActTarget::Node(Id::new(&m.node_id)), true, false),
            Message::VarApplyState(m) if !m.op.starts_with("lock") => {
                if let Some(var) = &m.var {
                    let target = ActTarget::Variable(job_key(&var.namespace, &var.path));
                    add(target, m.op.starts_with("delete"), m.op.ends_with("cas"));
                }
            }
            Message::RootKeyDelete(m) => add(ActTarget::RootKey(m.key_id.to_string()), true, false),
            Message::HostVolumeDelete(m) => add(ActTarget::Volume(job_key(&m.namespace, &m.volume_id)), true, true),
            _ => {}
        }
    }

    fn add(&mut self, target: ActTarget, act: RecentAct) {
        let acts = self.0.entry(target).or_default();
        if acts.len() == PER_TARGET {
            acts.remove(0);
        }
        acts.reserve_exact(1);
        acts.push(act);
        if self.0.len() > TARGETS {
            let last = |acts: &Vec<RecentAct>| acts.last().map(|act| act.at.index);
            let mut indexes: Vec<_> = self.0.values().map(last).collect();
            let median = *indexes.select_nth_unstable(TARGETS / 2).1;
            self.0.retain(|_, acts| last(acts) >= median);
        }
    }
}
