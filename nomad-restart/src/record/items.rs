//! Stores a record as the items of a Nomad variable, in text that a person can read with `nomad var get`.

use std::collections::BTreeMap;
use std::fmt::Display;
use std::str::FromStr;

use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use super::{Record, STATUSES};
use crate::checks::CheckKeys;
use crate::event::EventLog;
use crate::reporter::excerpt;
use crate::settings::{OnError, Scope, Settings};
use crate::slot::{Slot, SlotNote, SlotPosition};

/// Nomad allows this many bytes for the keys and values of a variable.
pub const VARIABLE_BYTES: usize = 64 << 10;
/// Nomad 1.4 allows only this many bytes in a variable.
pub const OLD_VARIABLE_BYTES: usize = 16 << 10;
/// The lists of allocations must leave this many bytes for the options, the note and the last events.
const RESERVED_BYTES: usize = 5536;
/// The size of an allocation's ID with its separator.
const ID_BYTES: usize = 37;
/// The room for the start time that follows an ID.
const TIME_BYTES: usize = 32;
/// The note and each list of checks take at most this many bytes.
const ITEM_BYTES: usize = 1200;

impl Record {
    /// Returns true if a variable of this size can hold the IDs of all allocations, the start times of one batch, and
    /// the owed slots.
    pub fn has_room(&self, bytes: usize) -> bool {
        let batch = self.settings.batch(self.total).min(self.total);
        (self.total + self.owed.len()) * ID_BYTES + (batch + self.owed.len()) * TIME_BYTES + RESERVED_BYTES < bytes
    }

    /// Returns the items for a variable that can hold `bytes`.
    pub fn items(&self, bytes: usize) -> BTreeMap<String, String> {
        let Settings { batch_size, batch_wait, min_running, min_healthy_time, healthy_deadline, on_error, scope } =
            &self.settings;
        // If an allocation is in several lists, the last list has its newest note.
        let slots = [&self.unconfirmed, &self.owed, &self.skipped, &self.restarting].into_iter().flatten();
        let notes: BTreeMap<_, _> = slots.clone().map(|slot| (&slot.alloc, &slot.note)).collect();
        let unready = slots.filter(|slot| !slot.unready.is_empty());
        let unready: BTreeMap<_, _> = unready.map(|slot| (&slot.alloc, &slot.unready)).collect();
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
            ("restarting", slots_text(&self.restarting)),
            ("skipped", slots_text(&self.skipped)),
            ("owed", slots_text(&self.owed)),
            ("unconfirmed", slots_text(&self.unconfirmed)),
            ("checked", self.checked.to_string()),
            ("consul", self.consul.to_string()),
            ("unready", json_if_short(json!(unready))),
            ("never_ready", json_if_short(json!(self.never_ready))),
            ("batch_ended", self.batch_ended.map(|time| time.to_string()).unwrap_or_default()),
            ("restarted", self.restarted.join(" ")),
            ("started", self.started.to_string()),
            ("updated", self.updated.to_string()),
            ("note", excerpt(&self.note, ITEM_BYTES)),
            ("token_expires", self.token_expires.map(|time| time.to_string()).unwrap_or_default()),
        ];
        let mut items: BTreeMap<String, String> = items.into_iter().map(|(key, text)| (key.to_owned(), text)).collect();
        // The remaining items share the space that is left, in the order of their importance.
        let room = |items: &BTreeMap<String, String>| bytes.saturating_sub(RESERVED_BYTES + size(items));
        // Without these items, the next driver finds the slots and nodes as it does for a record of an earlier release.
        for (key, value) in [("slots", json!(notes)), ("nodes", json!(self.nodes))] {
            let text = value.to_string();
            if text.len() < room(&items) {
                items.insert(key.into(), text);
            }
        }
        items.insert("settled".into(), newest_slots(&self.settled, room(&items).min(bytes / 4)));
        items.insert("events".into(), self.events.text(bytes.saturating_sub(size(&items) + "events".len())));
        items
    }

    pub fn read(items: &BTreeMap<String, String>) -> Result<Record, String> {
        let text = |key: &str| items.get(key).map(String::as_str).unwrap_or_default();
        let Some(&(status, _)) = STATUSES.iter().find(|(_, name)| *name == text("status")) else {
            return Err(format!("its status is {:?}", text("status")));
        };
        // The records of earlier releases lack the optional items.
        let lacks_batch_end = !items.contains_key("batch_ended") && !text("restarted").is_empty();
        let settings = Settings {
            batch_size: required(items, "batch_size")?,
            batch_wait: required(items, "batch_wait")?,
            min_running: optional(items, "min_running")?,
            min_healthy_time: required(items, "min_healthy_time")?,
            healthy_deadline: required(items, "healthy_deadline")?,
            on_error: optional(items, "on_error")?.unwrap_or(OnError::Fail),
            scope: Scope {
                groups: from_json(items, "groups")?,
                tasks: from_json(items, "tasks")?,
                all_tasks: optional(items, "all_tasks")?.unwrap_or(false),
                replace: required(items, "replace")?,
                no_shutdown_delay: optional(items, "no_shutdown_delay")?.unwrap_or(false),
            },
        };
        let slots = SlotItems::parse(items)?;
        Ok(Record {
            id: text("id").into(),
            job: text("job").into(),
            status,
            driver: text("driver").into(),
            settings,
            last_index: required(items, "last_index")?,
            total: required(items, "total")?,
            restarting: slots.list("restarting")?,
            skipped: slots.list("skipped")?,
            owed: slots.list(if items.contains_key("owed") { "owed" } else { "skipped" })?,
            settled: from_json(items, "settled")?,
            unconfirmed: slots.list("unconfirmed")?,
            nodes: from_json(items, "nodes")?,
            checked: optional(items, "checked")?.unwrap_or(false),
            consul: optional(items, "consul")?.unwrap_or(false),
            never_ready: from_json(items, "never_ready")?,
            batch_ended: optional(items, if lacks_batch_end { "updated" } else { "batch_ended" })?,
            restarted: text("restarted").split_whitespace().map(str::to_owned).collect(),
            started: required(items, "started")?,
            updated: required(items, "updated")?,
            note: text("note").into(),
            token_expires: optional(items, "token_expires")?,
            events: EventLog::read(text("events")),
        })
    }
}

/// Returns a list of checks as JSON, or an empty text if it is too long. The next driver can do without these lists.
fn json_if_short(list: Value) -> String {
    let text = list.to_string();
    if text.len() <= ITEM_BYTES { text } else { String::new() }
}

/// Lists the slots as `ALLOC@START`, with spaces between them.
fn slots_text(slots: &[Slot]) -> String {
    let texts = slots.iter().map(|slot| match slot.started {
        Some(started) => format!("{}@{started}", slot.alloc),
        None => slot.alloc.clone(),
    });
    texts.collect::<Vec<_>>().join(" ")
}

/// Returns a list in JSON with as many of the last slots as fit into `bytes`.
fn newest_slots(slots: &[Slot], mut bytes: usize) -> String {
    let mut texts = Vec::new();
    for slot in slots.iter().rev() {
        let text = json!(slot).to_string();
        let Some(left) = bytes.checked_sub(text.len() + 1) else { break };
        bytes = left;
        texts.push(text);
    }
    texts.reverse();
    format!("[{}]", texts.join(","))
}

/// The items of a record, with what they say about each slot.
struct SlotItems<'a> {
    items: &'a BTreeMap<String, String>,
    unready: BTreeMap<String, CheckKeys>,
    notes: BTreeMap<String, SlotNote>,
    /// A slot that has no note, as in the record of an earlier release, gets this one.
    fallback_note: SlotNote,
}

impl<'a> SlotItems<'a> {
    fn parse(items: &'a BTreeMap<String, String>) -> Result<Self, String> {
        let fallback_note = SlotNote {
            position: SlotPosition::Unknown { groups: from_json(items, "groups")?, total: required(items, "total")? },
            index: required(items, "last_index")?,
            time: required(items, "started")?,
            passed: CheckKeys::new(),
            is_excused: false,
        };
        Ok(SlotItems { items, unready: from_json(items, "unready")?, notes: from_json(items, "slots")?, fallback_note })
    }

    /// Returns the slots of the allocations that one item lists.
    fn list(&self, key: &str) -> Result<Vec<Slot>, String> {
        let mut slots = Vec::new();
        for text in self.items.get(key).into_iter().flat_map(|list| list.split_whitespace()) {
            let (alloc, started) = match text.split_once('@') {
                Some((alloc, started)) => (alloc, Some(parse_item(key, started)?)),
                None => (text, None),
            };
            slots.push(Slot {
                alloc: alloc.into(),
                started,
                unready: self.unready.get(alloc).cloned().unwrap_or_default(),
                note: self.notes.get(alloc).unwrap_or(&self.fallback_note).clone(),
            });
        }
        Ok(slots)
    }
}

/// Returns the size of the items as Nomad counts it.
pub fn size(items: &BTreeMap<String, String>) -> usize {
    items.iter().map(|(key, value)| key.len() + value.len()).sum()
}

fn parse_item<T: FromStr<Err: Display>>(key: &str, text: &str) -> Result<T, String> {
    text.parse().map_err(|e| format!("its {key} is {text:?}: {e}"))
}

fn required<T: FromStr<Err: Display>>(items: &BTreeMap<String, String>, key: &str) -> Result<T, String> {
    parse_item(key, items.get(key).map_or("", String::as_str))
}

fn optional<T: FromStr<Err: Display>>(items: &BTreeMap<String, String>, key: &str) -> Result<Option<T>, String> {
    items.get(key).filter(|text| !text.is_empty()).map(|text| parse_item(key, text)).transpose()
}

/// Parses an item that is in JSON. A missing or empty item gives the default.
fn from_json<T: DeserializeOwned + Default>(items: &BTreeMap<String, String>, key: &str) -> Result<T, String> {
    let Some(json) = optional(items, key)? else { return Ok(T::default()) };
    serde_json::from_value(json).map_err(|e| format!("its {key} is invalid: {e}"))
}

#[cfg(test)]
mod tests {
    use jiff::Timestamp;

    use super::*;
    use crate::event::{Event, EventKind};
    use crate::record::Status;

    #[test]
    fn a_record_is_read_back() {
        let started: Timestamp = "2026-12-17T15:14:57.673399081Z".parse().unwrap();
        let position = SlotPosition::Count { group: "g".into(), name: "web.g[0]".into(), is_shared: false };
        let note = SlotNote { position, index: 60, time: started, passed: ["g/warm".into()].into(), is_excused: true };
        let slot = |alloc: &str, started| Slot {
            alloc: alloc.into(),
            started,
            unready: ["g/ready".into()].into(),
            note: note.clone(),
        };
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
            restarting: vec![slot("551e106b", Some(started)), slot("5a32032b", None)],
            restarted: vec!["e1ccf80b".into(), "26935044".into()],
            started,
            updated: started,
            skipped: vec![slot("7c1d9e02", Some(started))],
            owed: vec![slot("0b7e41c3", None)],
            settled: vec![slot("e1ccf80b", Some(started)), slot("26935044", Some(started))],
            unconfirmed: vec![slot("9d2f6a58", Some(started))],
            nodes: serde_json::from_value(json!({ "g": { "n1": 1 } })).unwrap(),
            checked: true,
            consul: true,
            never_ready: Some(["g/a b".into()].into()),
            batch_ended: Some(started),
            note: "5a32032b failed".into(),
            token_expires: Some(started),
            events,
        };
        let wordy = Record { note: "ü".repeat(70_000), ..record.clone() };
        let mut without_slots = wordy.items(VARIABLE_BYTES);
        without_slots.remove("settled");
        assert!(without_slots.values().map(String::len).sum::<usize>() < 3000);
        without_slots.retain(|key, _| !["owed", "unconfirmed", "slots", "nodes"].contains(&key.as_str()));
        assert!(without_slots.values().map(String::len).sum::<usize>() < 2000);
        assert_eq!(Record::read(&record.items(VARIABLE_BYTES)), Ok(record));
    }

    #[test]
    fn the_largest_record_fits_into_a_variable_with_its_last_events() {
        for bytes in [OLD_VARIABLE_BYTES, VARIABLE_BYTES] {
            let mut record = Record::new("web", Settings::default(), 1, Timestamp::now());
            let fits = |total: &usize| Record { total: *total, ..record.clone() }.has_room(bytes);
            let total = (1..).take_while(fits).last().unwrap();
            record.restarted = (0..total).map(|i| format!("{i:036}")).collect();
            let nodes: BTreeMap<_, _> = record.restarted.iter().map(|id| (id, 1)).collect();
            record.nodes = serde_json::from_value(json!({ "g": nodes })).unwrap();
            record.note = "ü".repeat(70_000);
            record.events.append(vec![Event::new(EventKind::Warning, &[], &record.note); 50]);
            let items = record.items(bytes);
            assert!(size(&items) <= bytes);
            assert_eq!(Record::read(&items).unwrap().events.last_number(), 50);
        }
    }

    #[test]
    fn a_foreign_variable_is_refused() {
        assert!(Record::read(&BTreeMap::new()).is_err());
        let items = BTreeMap::from([("status".into(), "running".into()), ("batch_size".into(), "x".into())]);
        let error = Record::read(&items).unwrap_err();
        assert_eq!(error, "its batch_size is \"x\": \"x\" is neither a number nor a percentage; try 2 or 25%");
    }
}
