//! The one place that knows what the fields of a job mean.
//!
//! The module is pure: it reads the values that it is given, and knows neither the log nor the cluster.
//!
//! - [`JobModel`], [`GroupModel`] and [`TaskModel`] are typed views that borrow the row of a job.
//! - `settings.rs` has the settings that decide how Nomad reacts, and `schedule.rs` says when a periodic job is due.
//! - `needs.rs` says what a group needs and provides. That is asked of every version of a job, so it reads the encoded
//!   job and builds no row. `resources.rs` adds up the resources that a group takes, by the rules in `scheduler.rs`.
//! - `inputs.rs` says what a task fetches before it starts, and `checks.rs` which health checks a group has.
//! - `statuses.rs` has the types of jobs, and the statuses of jobs, allocations, evaluations, deployments and nodes.
//! - `replacements.rs` says whether an allocation was replaced, or has outlived its replacement.
//! - `fields/` says what a change of each field can break, and `derived/` what Nomad adds to a submitted job.
//! - `templates.rs` finds the calls in a template, and `dependencies/` the services that a job offers and names.
//!
//! A job that cannot be decoded is unknown, and not empty. It has no view, and no list of groups in its needs.

pub mod checks;
pub mod constraints;
#[cfg(feature = "live")]
pub mod csi_use;
pub mod dependencies;
pub mod derived;
pub mod devices;
pub mod fields;
mod group;
pub mod inputs;
mod job;
pub mod memory;
pub mod needs;
pub mod networks;
#[cfg(feature = "live")]
pub mod outline;
pub mod registrations;
pub(crate) mod replacements;
pub mod resources;
pub mod schedule;
pub mod scheduler;
pub mod settings;
pub mod statuses;
mod task;
pub mod templates;
pub mod texts;

pub use group::GroupModel;
pub use job::JobModel;
pub use task::{LifecyclePhase, TaskModel};

#[cfg(test)]
mod tests;
