//! Defines the record of a restart, which has its settings and its progress. `items` stores it in a Nomad variable.
//!
//! The driver is the process that performs the restart. A slot is one of a group's count, or a node of a system job.
//! The restart *owes* a slot from the request that restarts or stops its allocation until the slot is *settled*,
//! usually by a healthy allocation. An allocation is *due* while it still needs its restart.

use std::hash::{BuildHasher, Hasher, RandomState};
use std::time::Duration;

use jiff::Timestamp;
use sha2::{Digest, Sha256};

use crate::checks::CheckKeys;
use crate::event::EventLog;
use crate::health::Observation;
use crate::model::{Alloc, Group, Job};
use crate::reading::JobState;
use crate::settings::{BatchWait, Settings};
use crate::slot::Slot;
use crate::source::Moment;
use crate::wanted::WantedNodes;

mod items;

pub use items::{OLD_VARIABLE_BYTES, VARIABLE_BYTES, size};

/// The path of each record's variable begins with this prefix.
pub const FOLDER: &str = "nomad-restart/";

/// A driver writes the record at least this often.
pub const HEARTBEAT: Duration = Duration::from_secs(15);
/// How long a live driver may take to act on a pause, or to write a heartbeat that is due.
pub const REACTION_TIME: Duration = Duration::from_secs(5);
/// A driver that has written nothing for this long counts as dead.
pub const DRIVER_TIMEOUT: Duration = Duration::from_secs(45);

/// Nomad allows this many bytes in the path of a variable.
const PATH_BYTES: usize = 128;

#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Status {
    Running,
    Paused,
    Cancelled,
    Failed,
    Complete,
}

const STATUSES: [(Status, &str); 5] = [
    (Status::Running, "running"),
    (Status::Paused, "paused"),
    (Status::Cancelled, "cancelled"),
    (Status::Failed, "failed"),
    (Status::Complete, "complete"),
];

impl Status {
    pub fn name(self) -> &'static str {
        STATUSES.iter().find(|(status, _)| *status == self).map_or("", |(_, name)| name)
    }
}

#[derive(Clone, Debug, PartialEq)]
pub struct Record {
    pub id: String,
    pub job: String,
    pub status: Status,
    /// The name of the process that restarts allocations now. It is empty if there is none.
    pub driver: String,
    pub settings: Settings,
    /// Allocations that were made after this index are new, and need no restart.
    pub last_index: u64,
    /// The number of allocations that were due when the restart began.
    pub total: usize,
    /// The slots of the present batch. They are stored before their requests are sent.
    pub restarting: Vec<Slot>,
    /// The IDs of the allocations that have been restarted or replaced.
    pub restarted: Vec<String>,
    /// The slots that have failed, and that the user has skipped with `--on-error=ask`.
    pub skipped: Vec<Slot>,
    /// The slots that are owed outside the batch, because they were skipped or an earlier run failed.
    pub owed: Vec<Slot>,
    /// The slots that the run has settled, oldest first. It watches their allocations for failures until it ends.
    pub settled: Vec<Slot>,
    /// These allocations were replaced while their clients were disconnected. If one returns, its start shows whether
    /// it has restarted.
    pub unconfirmed: Vec<Slot>,
    pub nodes: WantedNodes,
    /// Checks have shown that the last allocation in `restarted` is healthy.
    pub checked: bool,
    /// This restart waits for Consul's checks.
    pub consul: bool,
    /// The readiness checks that have passed on no allocation so far. This is `None` before the first reading.
    pub never_ready: Option<CheckKeys>,
    /// When the last batch ended. This is `None` once the wait after that batch is over.
    pub batch_ended: Option<Timestamp>,
    pub started: Timestamp,
    pub updated: Timestamp,
    /// The note says what the restart waits for, or why it has ended.
    pub note: String,
    /// When the token of the last driver expires. After that, the driver cannot even write why it has stopped.
    pub token_expires: Option<Timestamp>,
    pub events: EventLog,
}

impl Record {
    pub fn new(job: &str, settings: Settings, last_index: u64, now: Timestamp) -> Record {
        Record {
            id: random_id(),
            job: job.into(),
            status: Status::Running,
            driver: driver_name(),
            settings,
            last_index,
            total: 0,
            restarting: Vec::new(),
            restarted: Vec::new(),
            skipped: Vec::new(),
            owed: Vec::new(),
            settled: Vec::new(),
            unconfirmed: Vec::new(),
            nodes: WantedNodes::default(),
            checked: false,
            consul: false,
            never_ready: None,
            batch_ended: None,
            started: now,
            updated: now,
            note: String::new(),
            token_expires: None,
            events: EventLog::default(),
        }
    }

    /// Begins a run. If the job's last run has failed, the new run inherits the slots that it owed.
    pub fn begin(state: &JobState, settings: Settings, last: Option<&Record>) -> Record {
        let mut record = Record::new(&state.job.id, settings, state.last_index(), state.time.wall);
        record.total = record.groups(state).map(|group| record.remaining_allocs(state, &group.name).count()).sum();
        if let Some(last) = last
            && last.status == Status::Failed
            && last.is_of(&state.job)
        {
            for slot in last.owed.iter().chain(&last.restarting) {
                record.owe(slot.clone());
            }
            record.nodes = last.nodes.clone();
            record.locate_slots(state);
        }
        record
    }

    /// Makes this process the driver. The skipped slots return to the batch.
    pub fn resume(&mut self, time: Timestamp) {
        if self.status == Status::Failed {
            excuse(&mut self.restarting);
        }
        excuse(&mut self.skipped);
        self.status = Status::Running;
        self.driver = driver_name();
        self.note.clear();
        self.token_expires = None;
        self.restarting.append(&mut self.skipped);
        // The last driver's clock may be ahead.
        self.batch_ended = self.batch_ended.map(|ended| ended.min(time));
    }

    /// Fills in the positions that the record of an earlier release lacks.
    pub fn locate_slots(&mut self, state: &JobState) {
        for slot in self.restarting.iter_mut().chain(&mut self.owed) {
            slot.locate(state);
        }
    }

    /// Adds a slot to the batch. If it is already owed, the readiness checks that it passed at first still count.
    pub fn add_to_batch(&mut self, mut slot: Slot) {
        if let Some(earlier) = self.owed.iter().find(|earlier| earlier.is_same(&slot)) {
            slot.note.passed.extend(earlier.note.passed.iter().cloned());
        }
        self.restarting.push(slot);
    }

    /// Adds a slot to those that are owed outside the batch, in place of any earlier entry for it.
    pub fn owe(&mut self, slot: Slot) {
        self.owed.retain(|earlier| !earlier.is_same(&slot));
        self.owed.push(slot);
    }

    /// Returns the slots of the batch, and the other owed slots. A slot appears twice if it was already owed when it
    /// joined the batch.
    pub fn owed_slots(&self) -> impl Iterator<Item = &Slot> {
        self.restarting.iter().chain(&self.owed)
    }

    pub fn note_restarted(&mut self, slot: &Slot, is_checked: bool) {
        self.restarted.push(slot.alloc.clone());
        self.checked = is_checked;
    }

    /// Returns true during `--batch-wait`.
    pub fn is_in_batch_wait(&self, time: Moment) -> bool {
        self.batch_ended.is_some_and(|ended| match self.settings.batch_wait {
            BatchWait::Fixed(wait) => time.since(ended) < wait.0,
            BatchWait::Ask => true,
        })
    }

    /// Returns the groups to restart. After a failed deployment, allocations can have tasks that their group lacks.
    pub fn groups<'n>(&self, state: &'n JobState) -> impl Iterator<Item = &'n Group> {
        let scope = &self.settings.scope;
        let wanted = state.job.task_groups.iter().filter(|group| group.count > 0 && !state.job.stop);
        wanted.filter(|group| scope.covers_group(group) || state.live(&group.name).any(|alloc| scope.covers(alloc)))
    }

    pub fn next_group<'n>(&self, state: &'n JobState) -> Option<&'n Group> {
        self.groups(state).find(|group| self.remaining_allocs(state, &group.name).next().is_some())
    }

    /// Returns the allocations of a group that later batches have to restart.
    pub fn remaining_allocs<'n>(&self, state: &'n JobState, group: &str) -> impl Iterator<Item = &'n Alloc> {
        state.live(group).filter(|alloc| self.is_due(alloc) && !self.is_in_batch(&alloc.id))
    }

    pub fn is_in_batch(&self, alloc: &str) -> bool {
        self.restarting.iter().any(|slot| slot.alloc == alloc)
    }

    pub fn has_no_work(&self) -> bool {
        self.total == 0 && self.owed.is_empty()
    }

    pub fn is_over(&self) -> bool {
        matches!(self.status, Status::Cancelled | Status::Complete)
    }

    /// Returns false if the job was purged and registered again after the restart began.
    pub fn is_of(&self, job: &Job) -> bool {
        job.create_index <= self.last_index
    }

    /// Returns true if the allocation still needs its restart.
    pub fn is_due(&self, alloc: &Alloc) -> bool {
        alloc.stays()
            && alloc.create_index <= self.last_index
            && self.settings.scope.covers(alloc)
            && !self.restarted.contains(&alloc.id)
            && self.skipped.iter().all(|slot| slot.alloc != alloc.id)
            && self.unconfirmed.iter().all(|slot| slot.alloc != alloc.id || slot.started == alloc.started())
    }

    /// Returns the readiness checks that may fail, because they have passed on no allocation.
    pub fn excused(&self) -> &CheckKeys {
        static NONE: CheckKeys = CheckKeys::new();
        self.never_ready.as_ref().unwrap_or(&NONE)
    }

    /// Updates `never_ready`. A readiness check that passes on any allocation is required for the rest of the restart.
    pub fn update_readiness<'a>(&mut self, observations: impl Iterator<Item = &'a Observation> + Clone) {
        let never_ready = self
            .never_ready
            .get_or_insert_with(|| observations.clone().flat_map(Observation::unready).cloned().collect());
        for key in observations.flat_map(|observation| &observation.passed) {
            never_ready.remove(key);
        }
    }

    /// Returns the idempotency token for the write that replaces version `index`. Unlike the items, the token reaches
    /// the raft log unencrypted, where `raftscope restarts` reads it.
    pub fn label(&self, index: u64) -> String {
        format!("nomad-restart:{}:{}:{index}:{}", self.id, self.status.name(), self.job)
    }

    /// Returns true if this restart has restarted or stopped the allocation, or is about to.
    pub fn has_touched(&self, alloc: &str) -> bool {
        self.restarted.iter().any(|id| id == alloc)
            || self.owed_slots().chain(&self.skipped).any(|slot| slot.alloc == alloc)
    }

    pub fn progress(&self) -> String {
        format!("{} of {} restarted", self.restarted.len(), self.total)
    }
}

/// Marks slots whose earlier failures no longer count.
fn excuse(slots: &mut [Slot]) {
    for slot in slots {
        slot.note.is_excused = true;
    }
}

/// Returns the path of a job's variable. A byte that a path may not contain becomes `~` and two hex digits. A path that
/// is too long is cut, and ends in a hash of the job's ID.
pub fn path(job: &str) -> String {
    // Nomad redirects a path with an empty segment.
    let keeps_slashes = !job.starts_with('/') && !job.contains("//");
    let is_allowed =
        |byte: u8| byte.is_ascii_alphanumeric() || b"-_".contains(&byte) || (byte == b'/' && keeps_slashes);
    let encode = |byte: u8| if is_allowed(byte) { char::from(byte).to_string() } else { format!("~{byte:02x}") };
    let mut path = format!("{FOLDER}{}", job.bytes().map(encode).collect::<String>());
    if path.len() > PATH_BYTES {
        let hash = Sha256::digest(job).iter().take(8).fold(0, |hash, byte| hash << 8 | u64::from(*byte));
        let end = format!("~~{hash:016x}");
        path.truncate(PATH_BYTES - end.len());
        path += &end;
    }
    path
}

/// Returns eight random hex digits.
fn random_id() -> String {
    format!("{:08x}", RandomState::new().build_hasher().finish() as u32)
}

/// Returns a name for this process. It includes the user's name, so that people know whom to ask.
fn driver_name() -> String {
    let user = ["USER", "USERNAME"].iter().find_map(|name| crate::connect::variable(name));
    format!("{}-{}", user.as_deref().unwrap_or("somebody"), random_id())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn paths_have_only_characters_that_nomad_allows() {
        assert_eq!(path("web"), "nomad-restart/web");
        assert_eq!(path("a b~c/periodic-1.ü"), "nomad-restart/a~20b~7ec/periodic-1~2e~c3~bc");
        assert_eq!(
            [path("a//b"), path("/a"), path("a/")],
            ["a~2f~2fb", "~2fa", "a/"].map(|end| format!("{FOLDER}{end}"))
        );
        let long = |length| path(&"x".repeat(length));
        assert_eq!(long(114), format!("{FOLDER}{}", "x".repeat(114)));
        assert_eq!(long(115).len(), 128);
        assert_ne!(long(115), long(116));
    }
}
