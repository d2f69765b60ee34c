//! The record of a restart: what it has done, what it owes and what is due. `items` stores it in a Nomad variable.

use std::hash::{BuildHasher, Hasher, RandomState};
use std::time::Duration;

use jiff::Timestamp;
use sha2::{Digest, Sha256};

use crate::checks::CheckKeys;
use crate::event::EventLog;
use crate::health::Observation;
use crate::model::{Alloc, Group, Job};
use crate::reading::JobNow;
use crate::settings::{BatchWait, Settings};
use crate::slot::Slot;
use crate::source::Moment;
use crate::wanted::WantedNodes;

mod items;

pub use items::{OLD_VARIABLE_BYTES, VARIABLE_BYTES, size};

pub const FOLDER: &str = "nomad-restart/";

/// A driver writes at least this often.
pub const HEARTBEAT: Duration = Duration::from_secs(15);
/// How long a live driver may take to act on a pause, or to write a heartbeat that is due.
pub const REACTION: Duration = Duration::from_secs(5);
/// A driver that wrote nothing for so long is dead.
pub const DEAD: Duration = Duration::from_secs(45);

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
    /// Who restarts allocations now. Empty if nobody does.
    pub driver: String,
    pub settings: Settings,
    /// Allocations that were made after this index are new, and need no restart.
    pub last_index: u64,
    pub total: usize,
    /// The slots of the present batch. They are written down before their requests are sent.
    pub restarting: Vec<Slot>,
    pub restarted: Vec<String>,
    /// Failed, and passed over with `--on-error=ask`.
    pub skipped: Vec<Slot>,
    /// The slots that are owed outside the batch, because they were skipped or an earlier run failed.
    pub owed: Vec<Slot>,
    /// The slots that the run has settled, oldest first. It answers for their holders until it ends.
    pub settled: Vec<Slot>,
    /// These allocations were replaced while their clients were disconnected. If one returns, its start shows whether it
    /// has restarted.
    pub unconfirmed: Vec<Slot>,
    pub nodes: WantedNodes,
    /// Checks proved the last of `restarted` healthy.
    pub checked: bool,
    /// Consul's checks gate this restart.
    pub consul: bool,
    /// Readiness checks that have passed nowhere so far; `None` until a driver has looked.
    pub never_ready: Option<CheckKeys>,
    /// Set until the wait after that batch is over.
    pub batch_ended: Option<Timestamp>,
    pub started: Timestamp,
    pub updated: Timestamp,
    /// What it waits for, or why it ended.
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
            driver: driver(),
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

    /// Begins a run. If the job's last run has failed, the new one owes whatever that one owed.
    pub fn begin(now: &JobNow, settings: Settings, last: Option<&Record>) -> Record {
        let mut record = Record::new(&now.job.id, settings, now.last_index(), now.time.wall);
        record.total = record.groups(now).map(|group| record.still_ahead(now, &group.name).count()).sum();
        if let Some(last) = last.filter(|last| last.status == Status::Failed && last.is_of(&now.job)) {
            for slot in last.owed.iter().chain(&last.restarting) {
                record.owe(slot.clone());
            }
            record.nodes = last.nodes.clone();
            record.locate_slots(now);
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
        self.driver = driver();
        self.note.clear();
        self.token_expires = None;
        self.restarting.append(&mut self.skipped);
        // The last driver's clock may be ahead.
        self.batch_ended = self.batch_ended.map(|ended| ended.min(time));
    }

    pub fn locate_slots(&mut self, now: &JobNow) {
        for slot in self.restarting.iter_mut().chain(&mut self.owed) {
            slot.locate(now);
        }
    }

    /// Adds a slot to the batch. If it is already owed, the readiness checks that it passed at first still count.
    pub fn add_to_batch(&mut self, mut slot: Slot) {
        if let Some(earlier) = self.owed.iter().find(|earlier| earlier.is_same(&slot)) {
            slot.note.passed.extend(earlier.note.passed.iter().cloned());
        }
        self.restarting.push(slot);
    }

    /// Owes a slot outside the batch, in place of any earlier note of it.
    pub fn owe(&mut self, slot: Slot) {
        self.owed.retain(|earlier| !earlier.is_same(&slot));
        self.owed.push(slot);
    }

    /// A slot appears twice if the batch has disturbed one that was already owed.
    pub fn owed_slots(&self) -> impl Iterator<Item = &Slot> {
        self.restarting.iter().chain(&self.owed)
    }

    pub fn note_restarted(&mut self, slot: &Slot, is_checked: bool) {
        self.restarted.push(slot.alloc.clone());
        self.checked = is_checked;
    }

    /// Returns true during `--batch-wait`.
    pub fn is_resting(&self, time: Moment) -> bool {
        self.batch_ended.is_some_and(|ended| match self.settings.batch_wait {
            BatchWait::Fixed(wait) => time.since(ended) < wait.0,
            BatchWait::Ask => true,
        })
    }

    /// Returns the groups to restart. After a failed deployment, allocations can have tasks that their group lacks.
    pub fn groups<'n>(&self, now: &'n JobNow) -> impl Iterator<Item = &'n Group> {
        let scope = &self.settings.scope;
        let wanted = now.job.task_groups.iter().filter(|group| group.count > 0 && !now.job.stop);
        wanted.filter(|group| scope.covers_group(group) || now.live(&group.name).any(|alloc| scope.covers(alloc)))
    }

    pub fn next_group<'n>(&self, now: &'n JobNow) -> Option<&'n Group> {
        self.groups(now).find(|group| self.still_ahead(now, &group.name).next().is_some())
    }

    /// Returns the allocations of a group that later batches have to restart.
    pub fn still_ahead<'n>(&self, now: &'n JobNow, group: &str) -> impl Iterator<Item = &'n Alloc> {
        now.live(group).filter(|alloc| self.is_due(alloc) && !self.is_in_batch(&alloc.id))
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

    /// False if the job was purged and registered again.
    pub fn is_of(&self, job: &Job) -> bool {
        job.create_index <= self.last_index
    }

    pub fn is_due(&self, alloc: &Alloc) -> bool {
        alloc.stays()
            && alloc.create_index <= self.last_index
            && self.settings.scope.covers(alloc)
            && !self.restarted.contains(&alloc.id)
            && self.skipped.iter().all(|slot| slot.alloc != alloc.id)
            && self.unconfirmed.iter().all(|slot| slot.alloc != alloc.id || slot.started == alloc.started())
    }

    /// The readiness checks that may fail.
    pub fn excused(&self) -> &CheckKeys {
        static NONE: CheckKeys = CheckKeys::new();
        self.never_ready.as_ref().unwrap_or(&NONE)
    }

    /// A readiness check that passes anywhere counts for the rest of the restart.
    pub fn expect_readiness<'a>(&mut self, observations: impl Iterator<Item = &'a Observation> + Clone) {
        let never_ready = self
            .never_ready
            .get_or_insert_with(|| observations.clone().flat_map(Observation::unready).cloned().collect());
        for key in observations.flat_map(|seen| &seen.passed) {
            never_ready.remove(key);
        }
    }

    /// The idempotency token of the write that replaces version `index`. Unlike the items, it reaches the raft log
    /// unencrypted, where `raftscope restarts` reads it.
    pub fn label(&self, index: u64) -> String {
        format!("nomad-restart:{}:{}:{index}:{}", self.id, self.status.name(), self.job)
    }

    /// Whether this restart has restarted or stopped the allocation, or is about to.
    pub fn has_touched(&self, alloc: &str) -> bool {
        self.restarted.iter().any(|id| id == alloc)
            || self.owed_slots().chain(&self.skipped).any(|slot| slot.alloc == alloc)
    }

    pub fn progress(&self) -> String {
        format!("{} of {} restarted", self.restarted.len(), self.total)
    }
}

fn excuse(slots: &mut [Slot]) {
    for slot in slots {
        slot.note.is_excused = true;
    }
}

/// The variable of a job. Characters that its path may not have become `~` and two hex digits.
pub fn path(job: &str) -> String {
    // Nomad redirects a path with an empty segment.
    let keeps_slashes = !job.starts_with('/') && !job.contains("//");
    let plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-_".contains(&byte) || (byte == b'/' && keeps_slashes);
    let byte = |byte: u8| if plain(byte) { char::from(byte).to_string() } else { format!("~{byte:02x}") };
    let mut path = format!("{FOLDER}{}", job.bytes().map(byte).collect::<String>());
    if path.len() > PATH_BYTES {
        let hash = Sha256::digest(job).iter().take(8).fold(0, |hash, byte| hash << 8 | u64::from(*byte));
        let end = format!("~~{hash:016x}");
        path.truncate(PATH_BYTES - end.len());
        path += &end;
    }
    path
}

/// Eight random hex digits.
fn random_id() -> String {
    format!("{:08x}", RandomState::new().build_hasher().finish() as u32)
}

/// A name for this process that tells people whom to ask.
pub fn driver() -> String {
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
