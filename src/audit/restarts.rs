//! Turns a restart that left too few allocations running into a finding, for `audit --min-running`.

use std::sync::Arc;

use super::finding::{Finding, FindingKind, Until};
use crate::cluster::words::counted;
use crate::entry::message_type::MessageTypes;
use crate::query::restarts::{Moment, Restart};
use crate::replay::clock::EntryRef;

/// Returns `None` if enough allocations kept running.
pub(crate) fn finding(restart: &Restart, types: &MessageTypes) -> Option<Finding> {
    let below = restart.below.as_ref()?;
    let type_name = |at: &Moment| -> Arc<str> {
        match at.command {
            Some(number) => types.name(number).as_ref().into(),
            None => "".into(),
        }
    };
    let index = below.first.index;
    let term = below.first.term;
    let at = EntryRef { index, term, entry: type_name(&below.first), ..EntryRef::default() };
    let longest = match below.longest {
        Some(nanos) => format!(", for up to {:.1} seconds at a time", nanos as f64 / 1e9),
        None => String::new(),
    };
    let detail = format!(
        "the {} restart {} left {} of {} running where {} {} asked for{longest}",
        restart.kind.to_string().replace('_', " "),
        restart.id,
        below.lowest,
        counted(below.count, "allocation"),
        below.threshold,
        if below.threshold == 1 { "was" } else { "were" }
    );
    Some(Finding {
        group: if let [group] = restart.groups.as_slice() { Some(group.clone()) } else { None },
        value: Some(below.lowest),
        min_value: Some(below.lowest),
        until: Some(below.until.as_ref().map_or(Until::Never, |until| Until::Index(until.index))),
        until_entry: below.until.as_ref().map(type_name),
        detail: Some(detail),
        ..Finding::new(FindingKind::RestartBelowThreshold, at).about_job(&restart.job)
    })
}
