//! Fields that the state machine skips, but that explain the problems of a CSI plugin or a volume.

use crate::entry::wire::{Pairs, WireText, wire_struct};

wire_struct! {
    /// What a node reports about an instance of a plugin.
    InstanceReport {
        description: WireText<'a> = "HealthDescription",
    }
    /// The claims on a volume that are being released, by allocation.
    VolumeReleases {
        claims: Pairs<WireText<'a>, ClaimRelease<'a>> = "PastClaims",
    }
    ClaimRelease {
        state: Option<i64> = "State",
    }
}
