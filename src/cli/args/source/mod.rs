//! Opens the evidence.

pub mod backup;
pub mod commitment;
pub mod flags;
pub mod ledger;
pub mod live;
pub mod live_past;
pub mod partial;
pub mod pipe;
pub mod retry;
pub mod salvage;
