//! Lists the rules of placement that differ between versions of Nomad, and reads the scheduler's metrics of a
//! placement.

use crate::rows::Row;
use crate::types::Version;

#[derive(Clone, Copy, Debug)]
pub struct SchedulerRules {
    /// If false, poststart tasks take no room, and prestart sidecars also count beside the poststop tasks.
    /// hashicorp/nomad#24297 changed that.
    pub(super) counts_poststart: bool,
    /// If false, a static port of a group must be free on the first address of its host network.
    pub(super) tries_every_address: bool,
}

impl SchedulerRules {
    pub fn of(version: Version) -> Self {
        SchedulerRules {
            counts_poststart: version >= Version::new(1, 9, 2),
            tries_every_address: version >= Version::new(1, 8, 3),
        }
    }
}

impl Default for SchedulerRules {
    fn default() -> Self {
        SchedulerRules::of(Version::NEWEST)
    }
}

/// Returns how many nodes the scheduler could choose from when it placed an allocation, if the row says so.
pub fn available_nodes(alloc: &Row) -> Option<i64> {
    alloc["Metrics"]["NodesAvailable"].fields().filter_map(|(_, count)| count.as_int()).reduce(i64::saturating_add)
}
