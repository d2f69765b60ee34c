//! Exports Prometheus metrics for open incidents, the wanted and actual capacity of each job, and the health of the
//! follower (`docs/reference.md#metrics`).
//!
//! An [`Observation`] is plain data about the cluster at one moment. `cluster.rs` and `health.rs` derive the series,
//! and `families.rs` writes them in Prometheus's text format.
//!
//! A follower, which reads the log of a running server, hands each observation to the [`MetricsServer`]. That server
//! writes the text on its own thread, so a scrape never waits for the replay, and the replay never waits for a scrape.

mod cluster;
mod families;
mod health;
mod observation;
mod server;

use jiff::Timestamp;

use crate::error::Error;
use families::Families;
pub use health::FollowerHealth;
pub use observation::Observation;
pub use server::MetricsServer;

/// By default, at most this many incidents, this many problems and this many jobs get series.
pub const DEFAULT_LIMIT: usize = 2000;

/// Returns the metrics of a single run, in Prometheus's text format.
pub fn text(observation: &Observation, limit: usize) -> Result<String, Error> {
    let mut families = Families::new(Some(observation));
    cluster::add(&mut families, observation, limit);
    health::add_evidence(&mut families, observation);
    health::add_single_run(&mut families, observation, Timestamp::now());
    families.text()
}

/// Returns the metrics of a follower. Before its first observation, it has only its own health to report.
fn text_of_follower(
    observation: Option<&Observation>,
    follower: &FollowerHealth,
    limit: usize,
) -> Result<String, Error> {
    let mut families = Families::new(observation);
    if let Some(observation) = observation {
        cluster::add(&mut families, observation, limit);
        health::add_evidence(&mut families, observation);
    }
    health::add_follower(&mut families, observation, follower, Timestamp::now());
    families.text()
}
