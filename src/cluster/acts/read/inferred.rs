//! Infers a part of the state for unreplayed entries, which have no state to be applied to. [`InferredState`] knows
//! what earlier requests wrote, and what the next snapshot holds. Everything else is unknown.

use std::collections::HashMap;
use std::ops::Range;
use std::sync::Arc;

use super::context::AllocContext;
use super::decode;
use super::outcomes::EarlierReport;
use crate::cluster::acts::object::{self, ObjectId, ObjectKind, ObjectWrite};
use crate::cluster::acts::{Effect, NodeLoss};
use crate::entry::message::Message;
use crate::entry::message_type::numbers::{CLIENT_UPDATE, PLAN};
use crate::entry::split;
use crate::evidence::Log;
use crate::fsm::id::{Id, Word};
use crate::fsm::row::{Indexes, Job, Origin, Source};
use crate::fsm::state::State;
use crate::types::{Index, JobKey};

/// What is known about a job or another object right before a request.
#[derive(Clone, Debug)]
pub(super) enum Prior<T> {
    Absent,
    /// The object existed. Its value is set if that is known.
    Present(Option<T>),
    Unknown,
}

impl<T> Prior<T> {
    pub fn value(&self) -> Option<&T> {
        if let Prior::Present(value) = self { value.as_ref() } else { None }
    }

    pub fn and_then<U>(self, convert: impl FnOnce(T) -> Option<U>) -> Prior<U> {
        match self {
            Prior::Absent => Prior::Absent,
            Prior::Present(value) => Prior::Present(value.and_then(convert)),
            Prior::Unknown => Prior::Unknown,
        }
    }

    /// Returns what the creation index of a row in a later state shows about the moment before the entry `at`.
    fn by_creation(created: Option<Index>, at: Index) -> Self {
        match created {
            Some(created) if created == at => Prior::Absent,
            Some(created) if created < at => Prior::Present(None),
            _ => Prior::Unknown,
        }
    }
}

/// A job as the last request left it.
#[derive(Clone, Copy, Debug)]
pub(super) struct InferredJob {
    pub at: Index,
    /// The position of the job in the log, if a request carried it as it was stored.
    pub spec: Option<Origin>,
    pub is_stopped: bool,
}

/// A job version in the snapshot, and the one before it.
#[derive(Clone, Debug)]
pub(super) struct VersionPair {
    pub before: Option<Arc<Job>>,
    pub after: Arc<Job>,
}

#[derive(Default)]
pub(super) struct InferredState {
    /// The job of each allocation, evaluation and deployment.
    pub owners: HashMap<Id, JobKey>,
    pub contexts: HashMap<Id, AllocContext>,
    /// How each allocation was lost with its node, until its client reports again.
    pub losses: HashMap<Id, NodeLoss>,
    /// The status of each allocation and evaluation.
    pub statuses: HashMap<Id, Word>,
    /// What the log has shown of each allocation so far.
    pub reports: HashMap<Id, EarlierReport>,
    /// Whether each allocation was healthy in its last report.
    pub health: HashMap<Id, bool>,
    /// What caused each evaluation.
    pub triggers: HashMap<Id, Word>,
    /// The client's time of the last requested restart of each allocation.
    pub restarts: HashMap<Id, i64>,
    /// The time of the first entry since the last gap, in Unix nanoseconds.
    pub began: Option<i128>,
    pub jobs: HashMap<JobKey, Prior<InferredJob>>,
    /// The second of each periodic job's last launch.
    pub launches: HashMap<JobKey, i64>,
    /// The last registration of each node.
    pub nodes: HashMap<Id, Origin>,
    objects: HashMap<ObjectId, Prior<ObjectWrite>>,
    later: LaterState,
}

/// The parts of the next snapshot that explain earlier entries.
#[derive(Default)]
struct LaterState {
    /// The entries that lead to the snapshot without a gap.
    entries: Range<Index>,
    /// When each job was created.
    jobs: HashMap<JobKey, Index>,
    /// The job versions, by the entry that made each of them.
    versions: HashMap<Index, VersionPair>,
    objects: HashMap<ObjectId, Indexes>,
    /// The last request to delete each object.
    deletions: HashMap<ObjectId, Index>,
}

impl InferredState {
    /// Returns the initial knowledge for a log in which `entries` lead to `state`.
    pub fn before(state: &State, log: &dyn Log, entries: Range<Index>) -> Self {
        let mut deletions = HashMap::new();
        // The replay reads the same entries, and reports any error.
        let _ = log.entries(entries.start..=entries.end.prev(), &mut |record| {
            // Plans and client updates are most of a log, and they delete none of these objects.
            if split(record.data).is_some_and(|command| [PLAN, CLIENT_UPDATE].contains(&command.kind)) {
                return;
            }
            let writes = decode(&record).map(|message| object::writes(&message, record.index)).unwrap_or_default();
            for write in writes {
                if write.value.is_none() {
                    deletions.insert(write.id, record.index);
                }
            }
        });
        let allocs = state.allocs().map(|alloc| (alloc.id.clone(), alloc.job_key.clone()));
        let deployments = state.deployments().map(|deployment| (deployment.id.clone(), deployment.job.clone()));
        let versions = state.all_versions().filter(|(_, job)| entries.contains(&job.job_modify_index));
        let versions = versions.map(|(key, job)| {
            let before = job.version.checked_sub(1).and_then(|version| state.version(key, version)).cloned();
            (job.job_modify_index, VersionPair { before, after: job.clone() })
        });
        let objects = ObjectKind::ALL.iter().flat_map(|&kind| {
            state.rows(kind.table()).map(move |(key, row)| (ObjectId { kind, key: key.clone() }, row.indexes))
        });
        let later = LaterState {
            jobs: state.jobs().map(|job| (job.key.clone(), job.indexes.create)).collect(),
            versions: versions.collect(),
            objects: objects.collect(),
            deletions,
            entries,
        };
        // An update in place can have moved an allocation to a later deployment.
        let context = |alloc| AllocContext { deployment: Id::default(), ..AllocContext::of(alloc, state) };
        let contexts = state.allocs().map(|alloc| (alloc.id.clone(), context(alloc))).collect();
        InferredState { owners: allocs.chain(deployments).collect(), contexts, later, ..InferredState::default() }
    }

    /// Forgets what requests have written. It is called after a gap or a restore, which may have changed anything.
    pub fn forget_changes(&mut self) {
        let InferredState { owners, contexts, later, .. } = std::mem::take(self);
        *self = InferredState { owners, contexts, later, ..InferredState::default() };
    }

    /// Returns the next snapshot, if the entry `at` leads to it without a gap.
    fn later(&self, at: Index) -> Option<&LaterState> {
        self.later.entries.contains(&at).then_some(&self.later)
    }

    pub fn version_made(&self, key: &JobKey, at: Index) -> Option<&VersionPair> {
        self.later(at)?.versions.get(&at).filter(|pair| pair.after.key == *key)
    }

    pub fn job_before(&self, key: &JobKey, at: Index) -> Prior<InferredJob> {
        let created = || self.later(at)?.jobs.get(key).copied();
        self.jobs.get(key).cloned().unwrap_or_else(|| Prior::by_creation(created(), at))
    }

    pub fn object_before(&self, id: &ObjectId, at: Index) -> Prior<ObjectWrite> {
        let created = || Some(self.later(at)?.objects.get(id)?.create);
        self.objects.get(id).cloned().unwrap_or_else(|| Prior::by_creation(created(), at))
    }

    /// Returns whether a write or a deletion took effect. The next snapshot decides that where it can. Otherwise most
    /// requests count as applied, because the leader checks them before it logs them; the state machine decides the
    /// rest.
    pub fn object_effect(&self, write: &ObjectWrite, message: &Message<'_>, at: Index) -> Effect {
        match self.later(at).and_then(|later| later.objects.get(&write.id)) {
            Some(row) if row.create == at || row.modify == at => return Effect::Applied,
            Some(row) if row.modify < at || (write.value.is_none() && row.create < at) => return Effect::Nothing,
            None if self.should_exist_later(write, at) => return Effect::Nothing,
            _ => {}
        }
        let before = self.object_before(&write.id, at);
        let is_last_deletion = self.later(at).is_some_and(|later| later.deletions.get(&write.id) == Some(&at));
        match message {
            _ if write.value.is_none() && matches!(before, Prior::Absent) => Effect::Nothing,
            // These requests reach the log, and then fail, if the object does not exist.
            Message::AclRoleDelete(_)
            | Message::AclAuthMethodDelete(_)
            | Message::AclBindingRuleDelete(_)
            | Message::NamespaceDelete(_)
            | Message::NodePoolDelete(_)
            | Message::CsiVolumeDeregister(_)
                if matches!(before, Prior::Unknown) =>
            {
                Effect::Unknown
            }
            // The object is gone in the snapshot, and no later request can have deleted it.
            _ if is_last_deletion => Effect::Applied,
            Message::VarApplyState(apply) => match &*apply.op {
                "set" | "delete" => Effect::Applied,
                "cas" | "delete-cas" => {
                    check_and_set_effect(&before, apply.var.as_ref().map_or(0, |var| var.modify_index))
                }
                _ => Effect::Unknown,
            },
            Message::SchedulerConfig(set) | Message::Autopilot(set) if set.cas => {
                check_and_set_effect(&before, set.config.modify_index)
            }
            // These requests fail while the object is in use.
            Message::NamespaceDelete(_) | Message::CsiVolumeDeregister(_) | Message::HostVolumeDelete(_) => {
                Effect::Unknown
            }
            _ => Effect::Applied,
        }
    }

    /// Returns true if the next snapshot would have to hold the written object, because nothing has deleted it since.
    /// Only a request deletes these kinds, and the state machine can refuse to write them.
    fn should_exist_later(&self, write: &ObjectWrite, at: Index) -> bool {
        let Some(later) = self.later(at) else { return false };
        write.value.is_some()
            && matches!(write.id.kind, ObjectKind::Namespace | ObjectKind::Policy | ObjectKind::AuthMethod)
            && later.deletions.get(&write.id).is_none_or(|deleted| *deleted < at)
    }

    pub fn wrote_object(&mut self, write: &ObjectWrite, effect: Effect) {
        let id = write.id.clone();
        match (effect, write.value) {
            (Effect::Applied, Some(_)) => self.objects.insert(id, Prior::Present(Some(write.clone()))),
            (Effect::Applied, None) => self.objects.insert(id, Prior::Absent),
            (Effect::Nothing, _) => None,
            _ => self.objects.remove(&id),
        };
    }
}

/// Returns the effect of a check-and-set that expects the object to have the modify index `expected`. An index of 0
/// expects that the object does not exist.
fn check_and_set_effect(before: &Prior<ObjectWrite>, expected: u64) -> Effect {
    let last_write = before.value().and_then(|write| write.value).map(|origin| origin.source);
    let is_as_expected = match (before, last_write) {
        (Prior::Absent, _) => expected == 0,
        (_, Some(source)) => source == Source::Entry(Index(expected)),
        (Prior::Present(_), _) if expected == 0 => false,
        _ => return Effect::Unknown,
    };
    if is_as_expected { Effect::Applied } else { Effect::Nothing }
}
