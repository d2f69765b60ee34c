//! This module declares the bodies of Nomad's requests, with one file for each family, such as jobs or nodes.
//!
//! The structs have only the fields that the state machine reads. All other fields stay in the entry, and are read from
//! there when a row or an entry is shown. `details` and `task_events` decode some of those other fields on demand, and
//! `snapshot` declares the records that only snapshots contain.

pub mod acl;
pub mod alloc;
pub mod cluster;
#[doc(hidden)]
pub mod csi_details;
pub mod deployment;
pub mod details;
#[doc(hidden)]
pub mod equipment;
pub mod eval;
pub mod job;
pub mod misc;
pub mod node;
pub mod restart;
pub mod service;
pub mod snapshot;
pub mod task_events;
pub mod volume;
