//! The schedule of a periodic job, as its author wrote it.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::cluster::model::schedule::PeriodicModel;
use crate::doctor::types::name_list::NameList;

/// A specification with this many fields begins with the second, and a shorter one with the minute.
const FIELDS_WITH_SECONDS: usize = 7;

/// Displays as `"0 3 * * *" in Europe/Berlin`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct WrittenSchedule {
    specs: NameList,
    /// `None` for UTC.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    zone: Option<String>,
}

impl WrittenSchedule {
    pub fn of(periodic: PeriodicModel<'_>) -> Self {
        let specs = NameList::of(periodic.specs().into_iter().map(str::to_owned));
        WrittenSchedule { specs, zone: periodic.zone().map(str::to_owned) }
    }
}

fn spec_words(spec: &str) -> String {
    let fields: Vec<_> = spec.split_whitespace().collect();
    let is_every_second = fields.len() == FIELDS_WITH_SECONDS && matches!(fields.first(), Some(&("*" | "*/1")));
    let remark = if is_every_second { " (the first of its seven fields means every second)" } else { "" };
    format!("\"{spec}\"{remark}")
}

impl fmt::Display for WrittenSchedule {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.specs.words(|spec| spec_words(spec)))?;
        match &self.zone {
            Some(zone) => write!(f, " in {zone}"),
            None => Ok(()),
        }
    }
}
