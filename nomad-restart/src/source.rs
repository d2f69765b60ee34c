//! Defines what a restart reads about a job. `api` answers from Nomad and Consul, and the tests from a simulation.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use jiff::Timestamp;
use serde::de::DeserializeOwned;
use serde_json::Value;

use crate::consul::ConsulTransport;
use crate::http::{Client, Error};
use crate::model::{Alloc, Check, Deployment, Evaluation, Job, Node, RegisteredService};

/// One moment on both the monotonic clock and the wall clock of this machine.
#[derive(Clone, Copy)]
pub struct Moment {
    pub instant: Instant,
    pub wall: Timestamp,
}

impl Moment {
    /// Returns the time since `earlier`, or zero if that is in the future.
    pub fn since(self, earlier: Timestamp) -> Duration {
        self.wall.duration_since(earlier).try_into().unwrap_or_default()
    }
}

pub trait Source {
    fn time(&self) -> Moment;

    fn job(&self, job: &str) -> Result<Option<Job>, Error>;

    fn allocs(&self, job: &str) -> Result<Vec<Alloc>, Error>;

    /// Returns the version of the job that an allocation runs.
    fn job_of(&self, alloc: &str) -> Result<Option<Job>, Error>;

    /// Returns the newest deployment of a job.
    fn deployment(&self, job: &str) -> Result<Option<Deployment>, Error>;

    /// Returns the allocations of a deployment, which the list of a job's allocations does not mark.
    fn deployment_allocs(&self, deployment: &str) -> Result<Vec<Alloc>, Error>;

    fn evaluations(&self, job: &str) -> Result<Vec<Evaluation>, Error>;

    /// Returns at least the ineligible nodes, which include all that drain, and the nodes with these IDs.
    fn ineligible_nodes_and(&self, ids: &BTreeSet<&str>) -> Result<Vec<Node>, Error>;

    fn is_node_removed(&self, node: &str) -> Result<bool, Error>;

    fn drain_ignores_system_jobs(&self, node: &str) -> Result<bool, Error>;

    /// Returns the services that a job has in Nomad's own catalog.
    fn services(&self, job: &str) -> Result<Vec<RegisteredService>, Error>;

    /// Returns the last results of the checks that Nomad itself makes. The client that runs the allocation answers.
    fn checks(&self, alloc: &str) -> Result<Vec<Check>, Error>;

    /// Returns true if the user has said where Consul is.
    fn has_consul(&self) -> bool;

    /// Sends a GET request to Consul. The path follows `/v1/`.
    fn ask_consul(&self, path: &str) -> Result<Value, Error>;
}

impl ConsulTransport for &dyn Source {
    type Error = Error;

    fn object<T: DeserializeOwned>(&self, path: &str) -> Result<T, Error> {
        serde_json::from_value(self.ask_consul(path)?)
            .map_err(|e| Error::Other(format!("Consul answered with something else: {e}")))
    }

    fn says(error: &Error, words: &str) -> bool {
        Client::says(error, words)
    }
}
