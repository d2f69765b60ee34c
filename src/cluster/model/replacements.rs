//! Decides whether an allocation's `NextAllocation` still names its replacement.
//!
//! Nomad can replace the allocations of a disconnected client. When the client returns, Nomad can keep the original and
//! withdraw the replacement, but it never clears the link. The link outlasts the garbage collection of the replacement,
//! and a later failure of the original.

use std::sync::Arc;

use super::statuses::{ClientStatus, HasAllocStatus};
use crate::fsm::id::Id;
use crate::fsm::row::Alloc;

/// Returns true if Nomad has linked the allocation to a replacement, and has not withdrawn it. `find` looks up a row.
pub(crate) fn has_replacement<'s>(alloc: &Alloc, find: impl Fn(&Id) -> Option<&'s Arc<Alloc>>) -> bool {
    if alloc.next.is_empty() {
        return false;
    }
    // An original that is in service, or that may yet return, can be kept in favour of its replacement.
    let may_be_kept = is_in_service(alloc) || (has_lost_contact_before(alloc) && !alloc.is_server_terminal());
    let Some(mut next) = find(&alloc.next) else { return !may_be_kept };
    // Follow the links past any replacements that failed and were replaced in turn.
    while may_be_kept
        && is_failed_attempt(next)
        && let Some(later) = find(&next.next).filter(|later| later.indexes.create > next.indexes.create)
    {
        next = later;
    }
    if is_in_service(alloc) {
        return !next.is_terminal();
    }
    // Nomad can withdraw the replacement just before the client reports the original. That moment is not a new loss.
    let awaits_report =
        alloc.client_status() == ClientStatus::Disconnected && alloc.indexes.modify <= next.alloc_modify_index;
    awaits_report || !is_withdrawn(next)
}

/// Returns true if Nomad has stopped this replacement because the original has returned.
pub(crate) fn is_withdrawn(alloc: &Alloc) -> bool {
    alloc.next.is_empty() && alloc.desired_description.contains("disconnected client reconnect")
}

/// Returns the original in whose favour Nomad has withdrawn this allocation, or `None` if it was not withdrawn.
pub(crate) fn kept_original<'s>(alloc: &Alloc, find: impl Fn(&Id) -> Option<&'s Arc<Alloc>>) -> Option<&'s Arc<Alloc>> {
    if !is_withdrawn(alloc) {
        return None;
    }
    let mut original = find(&alloc.previous)?;
    while is_failed_attempt(original) {
        original = find(&original.previous).filter(|earlier| earlier.indexes.create < original.indexes.create)?;
    }
    Some(original)
}

/// Returns true if Nomad wants the allocation, and its client runs or starts it. It then counts, whatever its link
/// says.
pub(crate) fn is_in_service(alloc: &Alloc) -> bool {
    !alloc.is_server_terminal() && matches!(alloc.client_status(), ClientStatus::Pending | ClientStatus::Running)
}

/// Returns true if the allocation's client has been disconnected. A disconnect adds to `AllocStates`, but since Nomad
/// 1.11.1, a stop erases them.
fn has_lost_contact_before(alloc: &Alloc) -> bool {
    alloc.states.is_some()
}

/// Returns true for a replacement that has failed. It can be replaced in turn before the original returns.
fn is_failed_attempt(alloc: &Alloc) -> bool {
    alloc.client_status() == ClientStatus::Failed && !has_lost_contact_before(alloc)
}
