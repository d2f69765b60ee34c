//! What the cluster looks like now, what was done to it, and what its errors say. Nothing here judges.

pub mod acts;
pub mod errors;
pub mod failures;
mod holds;
pub mod job;
pub mod nodes;
pub mod placement;
mod pool_queues;
mod providers;
pub mod refusal;
pub mod registrations;
pub mod retries;
mod room;
mod stops;
pub mod storage;
pub mod targets;
pub mod track_record;
pub mod tracker;
pub mod versions;
pub mod view;
mod volumes;
