//! Finds the failed allocation that somebody has asked about, although no open problem quotes it.

use super::runs::source_in;
use crate::doctor::OutputSource;
use crate::fsm::row::Alloc;
use crate::fsm::state::State;
use crate::health::stored::StoredValues;
use crate::live::extent::is_in_family;
use crate::model::statuses::{ClientStatus, HasAllocStatus, HasJobType};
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
    let own = state.allocs().filter(|alloc| is_in_family(&alloc.job_key, key));
    let mut failed = Vec::from_iter(own.filter(|alloc| alloc.client_status() == ClientStatus::Failed));
    if let Some(id) = id
        && let Some(asked) = failed.iter().find(|alloc| alloc.id.to_string().starts_with(id))
    {
        return source_in(asked, stored);
    }
    if !state.job(key)?.job_type().is_batch() || quoted.iter().any(|alloc| is_in_family(&alloc.job_key, key)) {
        return None;
    }
    // An attempt that was replaced matters less, because its run may have succeeded afterwards.
    failed.sort_by_key(|alloc| (alloc.next.is_empty(), alloc.indexes.create, alloc.id.clone()));
    failed.iter().rev().find_map(|alloc| source_in(alloc, stored))
}

/// Says why no output of a named job was asked for.
pub(super) fn reason_for_no_source(key: &JobKey, state: &State) -> &'static str {
    if state.job(key).is_some_and(|job| job.job_type().is_batch()) {
        "none of the allocations that were read has failed after starting a task"
    } else {
        "no open problem points to a task that has run"
    }
}
