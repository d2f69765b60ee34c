//! Finds a failed allocation whose output the user wants to see, although no open problem quotes it.

use super::runs::source_in;
use crate::cluster::health::stored::StoredValues;
use crate::cluster::model::replacements::has_replacement;
use crate::cluster::model::statuses::{ClientStatus, HasAllocStatus, HasJobType};
use crate::doctor::{OutputSource, QuotedRun};
use crate::fsm::row::Alloc;
use crate::fsm::state::State;
use crate::live::scope::is_in_family;
use crate::types::JobKey;

/// Chooses the allocation with the ID, or else the last one that failed in a batch job or in its runs. `quoted` has
/// the allocations that the answer quotes anyway.
pub(super) fn output_source(
    key: &JobKey,
    id: Option<&str>,
    quoted: &[&Alloc],
    state: &State,
    stored: &StoredValues<'_>,
) -> Option<OutputSource> {
    let mut family_allocs: Vec<_> = state.allocs().filter(|alloc| is_in_family(&alloc.job_key, key)).collect();
    if let Some(id) = id
        && let Some(asked) = family_allocs.iter().find(|alloc| alloc.id.to_string().starts_with(id))
    {
        return failure_in(asked, stored);
    }
    if !state.job(key)?.job_type().is_batch() || quoted.iter().any(|alloc| is_in_family(&alloc.job_key, key)) {
        return None;
    }
    // An attempt that was replaced matters less, because its run may have succeeded afterwards.
    family_allocs.sort_by_key(|alloc| {
        let is_last = !has_replacement(alloc, |id| state.alloc(id));
        (alloc.client_status() == ClientStatus::Failed, is_last, alloc.indexes.create, alloc.id.clone())
    });
    family_allocs.iter().rev().find_map(|alloc| failure_in(alloc, stored))
}

/// Returns the output to quote if the allocation has failed, or if one of its tasks has crashed and was restarted.
fn failure_in(alloc: &Alloc, stored: &StoredValues<'_>) -> Option<OutputSource> {
    let source = source_in(alloc, stored)?;
    (source.run == QuotedRun::LastFailed || alloc.client_status() == ClientStatus::Failed).then_some(source)
}

/// Says why no output of a named job was asked for.
pub(super) fn reason_for_no_source(key: &JobKey, state: &State) -> &'static str {
    if state.job(key).is_some_and(|job| job.job_type().is_batch()) {
        "no allocation that was examined has failed after starting a task"
    } else {
        "no open problem points to a task that has run"
    }
}
