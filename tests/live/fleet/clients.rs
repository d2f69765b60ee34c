//! Simulated clients. They run nothing, and report what a client with the Docker driver would report.

mod allocation;
mod driver;
mod events;
mod link;
mod node;
pub mod rpc;
mod task;

pub use allocation::Allocation;
pub use node::Client;
pub use rpc::Connection;
