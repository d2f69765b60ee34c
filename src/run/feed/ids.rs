//! Assigns the IDs of lines. A rebuilt cluster reuses indexes and terms, so its acts can have the IDs of earlier ones.

use std::collections::{HashMap, VecDeque};
use std::fmt;
use std::str::FromStr;

use jiff::Timestamp;
use serde::{Serialize, Serializer};

use crate::query::history::EventId;

/// The number of recent IDs that are remembered for a cluster.
const REMEMBERED: usize = 1 << 16;

const RETRACTED: &str = "-retracted";

/// The ID of a line, such as `1609-3-9f2c41ab77d0`. It gets the suffix `-r1` if one earlier cluster used the same ID,
/// and then `-retracted` if the line is a retraction.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LineId {
    pub event: EventId,
    pub(super) earlier_uses: usize,
    pub(super) is_retraction: bool,
}

impl From<EventId> for LineId {
    fn from(event: EventId) -> Self {
        LineId { event, earlier_uses: 0, is_retraction: false }
    }
}

impl fmt::Display for LineId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.event.fmt(f)?;
        if self.earlier_uses > 0 {
            write!(f, "-r{}", self.earlier_uses)?;
        }
        f.write_str(if self.is_retraction { RETRACTED } else { "" })
    }
}

impl Serialize for LineId {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

impl FromStr for LineId {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let act = text.strip_suffix(RETRACTED).unwrap_or(text);
        let suffixed = act.rsplit_once("-r").and_then(|(event, uses)| Some((event, uses.parse().ok()?)));
        let (event, earlier_uses) = suffixed.unwrap_or((act, 0));
        Ok(LineId { event: event.parse()?, earlier_uses, is_retraction: act != text })
    }
}

#[derive(Default)]
pub(super) struct UsedIds {
    current: VecDeque<(EventId, Option<Timestamp>)>,
    /// The time of the act in each earlier cluster that used the ID.
    earlier: HashMap<EventId, Vec<Option<Timestamp>>>,
}

impl UsedIds {
    pub fn assign(&mut self, event: EventId, time: Option<Timestamp>) -> LineId {
        if self.current.len() == REMEMBERED {
            self.current.pop_front();
        }
        self.current.push_back((event, time));
        LineId { earlier_uses: self.earlier_uses(event, time), ..event.into() }
    }

    /// An act with the same ID and time is the same act, as when an older copy takes the place of the log.
    fn earlier_uses(&self, event: EventId, time: Option<Timestamp>) -> usize {
        let Some(times) = self.earlier.get(&event) else { return 0 };
        times.iter().position(|earlier| time.is_some() && *earlier == time).unwrap_or(times.len())
    }

    /// Notes an ID that an earlier run printed for another cluster.
    pub fn reserve(&mut self, id: LineId) {
        self.earlier.insert(id.event, vec![None; id.earlier_uses.min(REMEMBERED) + 1]);
    }

    pub fn end_cluster(&mut self) {
        for (event, time) in std::mem::take(&mut self.current).into_iter().collect::<HashMap<_, _>>() {
            let uses = self.earlier_uses(event, time);
            let times = self.earlier.entry(event).or_default();
            if uses == times.len() {
                times.push(time);
            }
        }
    }
}
