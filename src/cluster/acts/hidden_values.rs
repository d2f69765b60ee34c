//! Recognises updates that give several jobs the same value, where that value is secret or too large to keep.
//!
//! An act keeps neither the value nor a digest of it. It only points to the earlier entry that set the same value.

use std::collections::VecDeque;

use serde::{Deserialize, Serialize};

use crate::cluster::model::fields::blocks::{ChangedBlock, JobMap};
use crate::cluster::model::fields::is_same;
use crate::rows::Row;
use crate::types::Index;

/// The number of different values that are kept for comparison.
const RECENT_VALUES: usize = 256;

/// A part of a job whose value no act shows.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum HiddenSetting {
    Key { map: JobMap, key: String },
    Block(ChangedBlock),
}

/// The new value of a hidden setting. It is kept only in memory, and never stored.
pub(super) struct HiddenValue {
    pub setting: HiddenSetting,
    pub value: Row,
}

/// An update gave a setting the same value as the update at the entry `first` did. Ledgers store this type.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct RepeatedValue {
    pub setting: HiddenSetting,
    pub first: Index,
}

/// The values that updates have set, the most recently used first.
#[derive(Default)]
pub(super) struct RecentValues(VecDeque<RecentValue>);

struct RecentValue {
    hidden: HiddenValue,
    /// The entry that first set the value.
    first: Index,
}

impl RecentValues {
    /// Notes the values that the entry `at` sets, and returns those that an earlier entry has set too.
    pub fn note(&mut self, values: Vec<HiddenValue>, at: Index) -> Vec<RepeatedValue> {
        let mut repeated = Vec::new();
        for new in values {
            let is_equal =
                |old: &RecentValue| old.hidden.setting == new.setting && is_same(&old.hidden.value, &new.value);
            let position = self.0.iter().position(is_equal);
            let earlier = position.and_then(|position| self.0.remove(position));
            let first = earlier.map_or(at, |earlier| earlier.first);
            if first != at {
                repeated.push(RepeatedValue { setting: new.setting.clone(), first });
            }
            self.0.push_front(RecentValue { hidden: new, first });
        }
        self.0.truncate(RECENT_VALUES);
        repeated
    }
}
