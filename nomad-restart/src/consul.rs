//! Reads check results from Consul, with the same environment variables as the `consul` command.

use std::collections::{BTreeSet, HashMap};

use crate::connect::variable;
use crate::http::{Client, Error, TIMEOUT, escape, with_query};
use crate::model::{ConsulCheck, Group};

pub struct Consul {
    client: Client,
    /// By request. The allocations of a group share their services.
    answers: HashMap<String, Vec<ConsulCheck>>,
}

impl Consul {
    pub fn is_configured() -> bool {
        variable("CONSUL_HTTP_ADDR").is_some()
    }

    pub fn from_environment() -> Result<Consul, Error> {
        Ok(Consul { client: Client::of_consul()?, answers: HashMap::new() })
    }

    pub fn forget(&mut self) {
        self.answers.clear();
    }

    /// The checks of an allocation's services, and the failing checks of their node.
    pub fn checks(&mut self, alloc: &str, group: &Group) -> Result<Vec<ConsulCheck>, Error> {
        let prefix = format!("_nomad-task-{alloc}-");
        let names = group.consul_services();
        // Only the client knows what a variable in a name stands for.
        let paths: BTreeSet<String> = if names.iter().any(|name| name.contains("${")) {
            [with_query("health/state/any", "filter", Some(&format!("ServiceID matches \"^{prefix}\"")))].into()
        } else {
            names.iter().map(|name| format!("health/checks/{}", escape(name))).collect()
        };
        let namespace = group.consul_namespace().map(str::to_owned).or_else(|| variable("CONSUL_NAMESPACE"));
        let mut checks = Vec::new();
        for path in paths {
            let all = self.get(with_query(&path, "ns", namespace.as_deref().filter(|name| *name != "default")))?;
            checks.extend(all.iter().filter(|check| check.service_id.starts_with(&prefix)).cloned());
        }
        // The results of a dead Consul agent stay as they were.
        if let Some(node) = checks.first().map(|check| check.node.clone()) {
            let failing = self.get(with_query("health/state/critical", "filter", Some("ServiceID == \"\"")))?;
            checks.extend(failing.iter().filter(|check| check.node == node && check.service_id.is_empty()).cloned());
        }
        Ok(checks)
    }

    fn get(&mut self, path: String) -> Result<&[ConsulCheck], Error> {
        let checks = match self.answers.remove(&path) {
            Some(checks) => checks,
            None => self.client.read(&path, &self.client.send("GET", &path, None, TIMEOUT)?)?,
        };
        Ok(self.answers.entry(path).or_insert(checks))
    }
}
