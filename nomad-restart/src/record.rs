//! The record of a restart: one Nomad variable, in text that a person can read with `nomad var get`.

use std::collections::BTreeMap;
use std::fmt::Display;
use std::hash::{BuildHasher, Hasher, RandomState};
use std::str::FromStr;
use std::time::Duration;

use jiff::Timestamp;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use sha2::{Digest, Sha256};

use crate::checks::CheckKeys;
use crate::event::EventLog;
use crate::health::Observation;
use crate::model::{Alloc, Job};
use crate::say::excerpt;
use crate::settings::{OnError, Scope, Settings};

pub const FOLDER: &str = "nomad-restart/";

/// A driver writes at least this often.
pub const HEARTBEAT: Duration = Duration::from_secs(15);
/// How long a live driver may take to act on a pause, or to write a heartbeat that is due.
pub const REACTION: Duration = Duration::from_secs(5);
/// A driver that wrote nothing for so long is dead.
pub const DEAD: Duration = Duration::from_secs(45);

/// Nomad allows this much for the keys and values of a variable.
const VARIABLE_BYTES: usize = 64 << 10;
/// The room for the IDs of allocations.
const ROOM: usize = 60_000;
/// The limit for the note, and for each list of checks.
const ITEM_BYTES: usize = 1200;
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

/// An allocation that is about to be restarted. It is written down before the call, so that whoever finds the record
/// can see whether the restart happened.
#[derive(Clone, Debug, PartialEq)]
pub struct Intent {
    pub alloc: String,
    /// When its tasks had started.
    pub started: Option<Timestamp>,
    /// Readiness checks that passed elsewhere but not here, and are not waited for.
    pub unready: CheckKeys,
}

impl Intent {
    pub fn new(seen: &Observation, excused: &CheckKeys) -> Intent {
        let unready = seen.unready().filter(|key| !excused.contains(*key));
        Intent { alloc: seen.alloc.id.clone(), started: seen.alloc.started(), unready: unready.cloned().collect() }
    }

    fn text(&self) -> String {
        self.started.map_or_else(|| self.alloc.clone(), |started| format!("{}@{started}", self.alloc))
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
    pub restarting: Vec<Intent>,
    pub restarted: Vec<String>,
    /// Failed, and passed over with `--on-error=ask`.
    pub skipped: Vec<Intent>,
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
    pub fn new(job: &str, settings: Settings, last_index: u64) -> Record {
        let now = Timestamp::now();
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

    pub fn items(&self) -> BTreeMap<String, String> {
        let Settings { batch_size, batch_wait, min_running, min_healthy_time, healthy_deadline, on_error, scope } =
            &self.settings;
        let intents = |intents: &[Intent]| intents.iter().map(Intent::text).collect::<Vec<_>>().join(" ");
        let unready = self.restarting.iter().chain(&self.skipped).filter(|intent| !intent.unready.is_empty());
        let unready: BTreeMap<_, _> = unready.map(|intent| (&intent.alloc, &intent.unready)).collect();
        // The next driver can do without these lists.
        let if_short = |list: Value| Some(list.to_string()).filter(|text| text.len() <= ITEM_BYTES).unwrap_or_default();
        let items = [
            ("id", self.id.clone()),
            ("job", self.job.clone()),
            ("status", self.status.name().into()),
            ("driver", self.driver.clone()),
            ("batch_size", batch_size.to_string()),
            ("batch_wait", batch_wait.to_string()),
            ("min_running", min_running.map(|amount| amount.to_string()).unwrap_or_default()),
            ("min_healthy_time", min_healthy_time.to_string()),
            ("healthy_deadline", healthy_deadline.to_string()),
            ("on_error", on_error.name().into()),
            ("groups", json!(scope.groups).to_string()),
            ("tasks", json!(scope.tasks).to_string()),
            ("all_tasks", scope.all_tasks.to_string()),
            ("replace", scope.replace.to_string()),
            ("no_shutdown_delay", scope.no_shutdown_delay.to_string()),
            ("last_index", self.last_index.to_string()),
            ("total", self.total.to_string()),
            ("restarting", intents(&self.restarting)),
            ("skipped", intents(&self.skipped)),
            ("checked", self.checked.to_string()),
            ("consul", self.consul.to_string()),
            ("unready", if_short(json!(unready))),
            ("never_ready", if_short(json!(self.never_ready))),
            ("batch_ended", self.batch_ended.map(|time| time.to_string()).unwrap_or_default()),
            ("restarted", self.restarted.join(" ")),
            ("started", self.started.to_string()),
            ("updated", self.updated.to_string()),
            ("note", excerpt(&self.note, ITEM_BYTES)),
            ("token_expires", self.token_expires.map(|time| time.to_string()).unwrap_or_default()),
        ];
        let used: usize = items.iter().map(|(key, value)| key.len() + value.len()).sum();
        let events = ("events", self.events.text(VARIABLE_BYTES.saturating_sub(used + "events".len())));
        items.into_iter().chain([events]).map(|(key, value)| (key.to_owned(), value)).collect()
    }

    pub fn read(items: &BTreeMap<String, String>) -> Result<Record, String> {
        let text = |key: &str| items.get(key).map(String::as_str).unwrap_or_default();
        let status = STATUSES.iter().find(|(_, name)| *name == text("status"));
        let unready: BTreeMap<String, CheckKeys> = structured(items, "unready")?;
        let intents = |key: &str| -> Result<Vec<Intent>, String> {
            let intent = |text: &str| {
                let (alloc, started) = match text.split_once('@') {
                    Some((alloc, started)) => (alloc, Some(value(key, started)?)),
                    None => (text, None),
                };
                Ok(Intent { alloc: alloc.into(), started, unready: unready.get(alloc).cloned().unwrap_or_default() })
            };
            text(key).split_whitespace().map(intent).collect()
        };
        // Records of earlier versions lack the optional items.
        let lacks_batch_end = !items.contains_key("batch_ended") && !text("restarted").is_empty();
        Ok(Record {
            id: text("id").into(),
            job: text("job").into(),
            status: status.ok_or_else(|| format!("its status is {:?}", text("status")))?.0,
            driver: text("driver").into(),
            settings: Settings {
                batch_size: value("batch_size", text("batch_size"))?,
                batch_wait: value("batch_wait", text("batch_wait"))?,
                min_running: optional(items, "min_running")?,
                min_healthy_time: value("min_healthy_time", text("min_healthy_time"))?,
                healthy_deadline: value("healthy_deadline", text("healthy_deadline"))?,
                on_error: optional(items, "on_error")?.unwrap_or(OnError::Fail),
                scope: Scope {
                    groups: structured(items, "groups")?,
                    tasks: structured(items, "tasks")?,
                    all_tasks: optional(items, "all_tasks")?.unwrap_or(false),
                    replace: value("replace", text("replace"))?,
                    no_shutdown_delay: optional(items, "no_shutdown_delay")?.unwrap_or(false),
                },
            },
            last_index: value("last_index", text("last_index"))?,
            total: value("total", text("total"))?,
            restarting: intents("restarting")?,
            skipped: intents("skipped")?,
            checked: optional(items, "checked")?.unwrap_or(false),
            consul: optional(items, "consul")?.unwrap_or(false),
            never_ready: structured(items, "never_ready")?,
            batch_ended: optional(items, if lacks_batch_end { "updated" } else { "batch_ended" })?,
            restarted: text("restarted").split_whitespace().map(str::to_owned).collect(),
            started: value("started", text("started"))?,
            updated: value("updated", text("updated"))?,
            note: text("note").into(),
            token_expires: optional(items, "token_expires")?,
            events: EventLog::read(text("events")),
        })
    }

    pub fn is_over(&self) -> bool {
        matches!(self.status, Status::Cancelled | Status::Complete)
    }

    /// False if the job was purged and registered again.
    pub fn is_of(&self, job: &Job) -> bool {
        job.create_index <= self.last_index
    }

    pub fn is_due(&self, alloc: &Alloc) -> bool {
        alloc.is_live()
            && !alloc.is_leaving()
            && alloc.create_index <= self.last_index
            && self.settings.scope.covers(alloc)
            && !self.restarted.contains(&alloc.id)
            && self.skipped.iter().all(|intent| intent.alloc != alloc.id)
    }

    /// The readiness checks that may fail.
    pub fn excused(&self) -> &CheckKeys {
        static NONE: CheckKeys = CheckKeys::new();
        self.never_ready.as_ref().unwrap_or(&NONE)
    }

    /// A readiness check that passes anywhere counts for the rest of the restart.
    pub fn expect_readiness(&mut self, seen: &[Observation]) {
        for key in seen.iter().flat_map(|seen| &seen.passed) {
            self.never_ready.get_or_insert_default().remove(key);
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
            || self.restarting.iter().chain(&self.skipped).any(|intent| intent.alloc == alloc)
    }

    pub fn progress(&self) -> String {
        format!("{} of {} restarted", self.restarted.len(), self.total)
    }
}

/// True if a record can hold the IDs of `total` allocations and the start times of one batch.
pub fn has_room(total: usize, batch: usize) -> bool {
    total.saturating_mul(37).saturating_add(batch.min(total).saturating_mul(32)) < ROOM
}

fn value<T: FromStr<Err: Display>>(key: &str, text: &str) -> Result<T, String> {
    text.parse().map_err(|e| format!("its {key} is {text:?}: {e}"))
}

fn optional<T: FromStr<Err: Display>>(items: &BTreeMap<String, String>, key: &str) -> Result<Option<T>, String> {
    items.get(key).filter(|text| !text.is_empty()).map(|text| value(key, text)).transpose()
}

/// An optional item in JSON.
fn structured<T: DeserializeOwned + Default>(items: &BTreeMap<String, String>, key: &str) -> Result<T, String> {
    let Some(json) = optional(items, key)? else { return Ok(T::default()) };
    serde_json::from_value(json).map_err(|e| format!("its {key} is invalid: {e}"))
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
    use crate::event::{Event, EventKind};

    #[test]
    fn a_record_is_read_back() {
        let started: Timestamp = "2026-12-17T15:14:57.673399081Z".parse().unwrap();
        let intent = |alloc: &str, started| Intent { alloc: alloc.into(), started, unready: ["g/ready".into()].into() };
        let mut events = EventLog::default();
        events.append(vec![Event::new(EventKind::Failed, &["5a32032b"], "its tasks failed")]);
        let record = Record {
            id: "4f0c11aa".into(),
            job: "web".into(),
            status: Status::Failed,
            driver: "alice-12345678".into(),
            settings: crate::settings::tests::settings("25%", Some("4")),
            last_index: 54,
            total: 6,
            restarting: vec![intent("551e106b", Some(started)), intent("5a32032b", None)],
            restarted: vec!["e1ccf80b".into(), "26935044".into()],
            started,
            updated: started,
            skipped: vec![intent("7c1d9e02", Some(started))],
            checked: true,
            consul: true,
            never_ready: Some(["g/a b".into()].into()),
            batch_ended: Some(started),
            note: "5a32032b failed".into(),
            token_expires: Some(started),
            events,
        };
        let wordy = Record { note: "ü".repeat(70_000), ..record.clone() };
        assert!(wordy.items().values().map(String::len).sum::<usize>() < 2000);
        assert_eq!(Record::read(&record.items()), Ok(record));
    }

    #[test]
    fn the_largest_record_fits_into_a_variable_with_its_last_events() {
        let total = (1..).take_while(|total| has_room(*total, 1)).last().unwrap();
        let mut record = Record::new("web", Settings::default(), 1);
        record.restarted = vec!["a".repeat(36); total];
        record.note = "ü".repeat(70_000);
        record.events.append(vec![Event::new(EventKind::Warning, &[], &record.note); 50]);
        let items = record.items();
        assert!(items.iter().map(|(key, value)| key.len() + value.len()).sum::<usize>() <= VARIABLE_BYTES);
        assert_eq!(Record::read(&items).unwrap().events.last_number(), 50);
    }

    #[test]
    fn a_foreign_variable_is_refused() {
        assert!(Record::read(&BTreeMap::new()).is_err());
        let items = BTreeMap::from([("status".into(), "running".into()), ("batch_size".into(), "x".into())]);
        let error = Record::read(&items).unwrap_err();
        assert_eq!(error, "its batch_size is \"x\": \"x\" is neither a number nor a percentage; try 2 or 25%");
    }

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
