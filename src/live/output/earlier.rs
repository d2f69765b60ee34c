//! Finds the failed allocation that somebody has asked about, although no open problem quotes it.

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
    let own = state.allocs().filter(|alloc| is_in_family(&alloc.job_key, key));
    let mut own: Vec<_> = own.into_iter().collect();
    if let Some(id) = id
        && let Some(asked) = own.iter().find(|alloc| alloc.id.to_string().starts_with(id))
    {
        return failure_in(asked, stored);
    }
    if !state.job(key)?.job_type().is_batch() || quoted.iter().any(|alloc| is_in_family(&alloc.job_key, key)) {
        return None;
    }
    // An attempt that was replaced matters less, because its run may have succeeded afterwards.
    own.sort_by_key(|alloc| {
        let is_last = !has_replacement(alloc, |id| state.alloc(id));
        (alloc.client_status() == ClientStatus::Failed, is_last, alloc.indexes.create, alloc.id.clone())
    });
    own.iter().rev().find_map(|alloc| failure_in(alloc, stored))
}

/// A task can crash and be restarted in an allocation that does not fail.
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
