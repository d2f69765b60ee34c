//! Reads what Consul knows about the health of Nomad's allocations.
//!
//! Consul leaves out whatever a token may not read, and gives no error. So its results are counted against the checks
//! that the job declares, and a declared check without a result is reported as unseen.
//!
//! - `declared.rs` has the services of a job, and the checks that Nomad registers for them.
//! - `reader.rs` decides which requests are sent, and `results.rs` has the rows of the answers.
//! - `health.rs` compares the two sides for one allocation, and `pairing.rs` finds the declaration of each result.

mod declared;
mod health;
mod pairing;
mod reader;
mod results;
#[cfg(test)]
mod tests;

pub use declared::{AllocPort, CheckSpec, ConsulBlock, ExpectedCheck, OnUpdate, PlacedService, ServiceSpec};
pub use health::{AllocHealth, CheckOrigin, SeenCheck};
pub use reader::{ConsulReader, ConsulTransport, ReadOptions, is_configured};
pub use results::{ConsulCheck, ConsulStatus};
