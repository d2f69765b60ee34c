//! Serializes restarts as `docs/schema/restarts.schema.json` describes them.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde::ser::SerializeMap;
use serde::{Serialize, Serializer};

use super::clock::SECOND;
use super::{Batch, Member, Moment, Recorded};
use crate::evidence::time::GoTime;
use crate::fsm::id::Id;

pub const SCHEMA_VERSION: u32 = 1;

/// Formats Unix nanoseconds as RFC 3339 in UTC.
pub fn rfc3339(nanos: i64) -> String {
    GoTime::from_unix_nanos(nanos).to_string()
}

/// Nanoseconds that are written as seconds.
#[derive(Clone, Copy, Debug)]
pub struct Seconds(pub i64);

impl Serialize for Seconds {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        seconds(&Some(self.0), serializer)
    }
}

// The following functions take references because serde's `serialize_with` requires that.

pub(super) fn time<S: Serializer>(nanos: &Option<i64>, serializer: S) -> Result<S::Ok, S::Error> {
    nanos.map(rfc3339).serialize(serializer)
}

/// Writes nanoseconds as seconds, rounded to the millisecond.
pub(super) fn seconds<S: Serializer>(nanos: &Option<i64>, serializer: S) -> Result<S::Ok, S::Error> {
    match nanos {
        None => serializer.serialize_none(),
        Some(nanos) if nanos % SECOND == 0 => serializer.serialize_i64(nanos / SECOND),
        Some(nanos) => serializer.serialize_f64((*nanos as f64 / 1e6).round() / 1e3),
    }
}

pub(super) fn index<S: Serializer>(moment: &Moment, serializer: S) -> Result<S::Ok, S::Error> {
    moment.index.serialize(serializer)
}

pub(super) fn index_if_any<S: Serializer>(moment: &Option<Moment>, serializer: S) -> Result<S::Ok, S::Error> {
    moment.map(|moment| moment.index).serialize(serializer)
}

pub(super) fn ids<S: Serializer>(ids: &[Id], serializer: S) -> Result<S::Ok, S::Error> {
    serializer.collect_seq(ids.iter().map(ToString::to_string))
}

/// Writes one group under the key `group`, and several under `groups`.
pub(super) fn groups<S: Serializer>(groups: &[Arc<str>], serializer: S) -> Result<S::Ok, S::Error> {
    match groups {
        [] => serializer.collect_map::<&str, &str, _>([]),
        [group] => serializer.collect_map([("group", &**group)]),
        several => serializer.collect_map([("groups", several.iter().map(|group| &**group).collect::<Vec<_>>())]),
    }
}

pub(super) fn batches<S: Serializer>(batches: &[Batch], serializer: S) -> Result<S::Ok, S::Error> {
    #[derive(Serialize)]
    struct BatchJson<'b> {
        allocs: Vec<String>,
        replaced_by: BTreeMap<String, String>,
        #[serde(flatten)]
        batch: &'b Batch,
    }
    let replaced = |m: &Member| Some((m.alloc.to_string(), m.replacement.as_ref()?.to_string()));
    serializer.collect_seq(batches.iter().map(|batch| BatchJson {
        allocs: batch.members.iter().map(|m| m.alloc.to_string()).collect(),
        replaced_by: batch.members.iter().filter_map(replaced).collect(),
        batch,
    }))
}

/// Writes each step of one allocation with its entry, and with its time if that is known.
impl Serialize for Member {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut map = serializer.serialize_map(None)?;
        map.serialize_entry("alloc", &self.alloc.to_string())?;
        map.serialize_entry("group", &*self.group)?;
        let [asked, down] = if self.is_stop { ["transition", "complete"] } else { ["signaled", "terminated"] };
        for (key, moment) in [(asked, Some(self.asked)), ("stopped", self.planned), (down, self.down)] {
            if let Some(moment) = moment {
                map.serialize_entry(key, &moment)?;
            }
        }
        if let Some(replacement) = &self.replacement {
            map.serialize_entry("replacement", &replacement.to_string())?;
        }
        for (key, moment) in [("running", self.back), ("healthy", self.healthy)] {
            if let Some(moment) = moment {
                map.serialize_entry(key, &moment)?;
            }
        }
        if self.failed {
            map.serialize_entry("failed", &true)?;
        }
        map.end()
    }
}

impl Serialize for Recorded {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut map = serializer.serialize_map(None)?;
        map.serialize_entry("index", &self.at.index)?;
        map.serialize_entry("term", &self.at.term)?;
        if let Some(time) = self.at.time {
            map.serialize_entry("time", &rfc3339(time))?;
        }
        map.serialize_entry("status", &*self.status)?;
        map.serialize_entry("restarted", &self.restarted.len())?;
        map.serialize_entry("restarted_allocs", &self.restarted.iter().map(ToString::to_string).collect::<Vec<_>>())?;
        map.end()
    }
}
