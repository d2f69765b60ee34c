//! Names and IDs as Nomad shows them.

use crate::types::JobKey;

/// Returns the first eight characters of an ID.
pub(crate) fn short(id: &impl ToString) -> String {
    id.to_string().chars().take(8).collect()
}

/// Returns the parent that the ID of a child names. Servers name children `PARENT/periodic-TIME` and
/// `PARENT/dispatch-…`.
pub(crate) fn parent_by_name(key: &JobKey) -> Option<JobKey> {
    key.parent_by_name().map(|parent| JobKey::canonical(&parent.namespace, &parent.id))
}

/// Returns the job's ID, with its namespace unless that is `default`, as in `web` or `prod/web`.
pub(crate) fn job_name(key: &JobKey) -> String {
    if *key.namespace == *"default" { key.id.to_string() } else { key.to_string() }
}
