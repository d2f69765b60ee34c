//! Decides whether a task fails, from its specification, its node and the systems outside Nomad.

use serde_json::Value;

use super::situation::Outage;
use crate::fleet::plan::{Change, Failure};

/// No task that is going to crash runs for more seconds than this.
pub const LATEST_CRASH: u32 = 14;

/// Every task whose specification has the change fails, whatever its version is.
pub struct Defect {
    pub change: Change,
    pub failure: Failure,
}

#[derive(Default)]
pub struct World {
    pub defect: Option<Defect>,
    outage: Option<Failure>,
    /// If this is set, the outage spares all other nodes.
    faulty_node: Option<String>,
    /// The second fault, while it lasts. It keeps every task from starting.
    pub overlap: Option<Failure>,
}

pub fn failure_in(outage: Outage, repository: &str) -> Failure {
    let (registry, name) = repository.split_once('/').unwrap();
    match outage {
        Outage::RegistryUnreachable => Failure::Pull(format!(
            "Error response from daemon: Get \"https://{registry}/v2/\": dial tcp 192.0.2.7:443: i/o timeout"
        )),
        Outage::RegistryRefusesLogin => {
            Failure::Pull("Error response from daemon: unauthorized: authentication required".into())
        }
        Outage::VaultSealed => Failure::Template(format!(
            "vault.read(kv/{name}): Error making API request.\n\nCode: 503. Errors:\n\n* Vault is sealed"
        )),
        Outage::DependencyRefusesNewTasks | Outage::DependencyDown => Failure::Exit { code: 1, after: 2 },
        Outage::FullDisk => {
            Failure::Pull("failed to register layer: write /usr/lib/libssl.so.3: no space left on device".into())
        }
    }
}

impl World {
    /// `node` is the one whose disk can fill up.
    pub fn begin(&mut self, outage: Outage, repository: &str, node: &str) {
        self.outage = Some(failure_in(outage, repository));
        self.faulty_node = (outage == Outage::FullDisk).then(|| node.to_owned());
    }

    pub fn failure_of(&self, task: &Value, node: &str, is_running: bool) -> Option<&Failure> {
        if self.overlap.is_some() && !is_running {
            return self.overlap.as_ref();
        }
        if let Some(defect) = &self.defect
            && defect.change.is_in(task)
        {
            return Some(&defect.failure);
        }
        match &self.faulty_node {
            Some(faulty) if faulty != node => None,
            _ => self.outage.as_ref(),
        }
    }
}
