//! Reads check results from Consul, with the same environment variables as the `consul` command.

use std::collections::{BTreeSet, HashMap};
use std::fs;

use crate::connect::{Tls, switch, variable};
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
        let mut address = variable("CONSUL_HTTP_ADDR").ok_or_else(|| Error::Other("set CONSUL_HTTP_ADDR".into()))?;
        if switch("CONSUL_HTTP_SSL") == Some(true) && !address.contains("://") {
            address.insert_str(0, "https://");
        }
        let tls = Tls {
            ca_cert: variable("CONSUL_CACERT"),
            ca_path: variable("CONSUL_CAPATH"),
            client_cert: variable("CONSUL_CLIENT_CERT"),
            client_key: variable("CONSUL_CLIENT_KEY"),
            tls_server_name: variable("CONSUL_TLS_SERVER_NAME"),
            tls_skip_verify: switch("CONSUL_HTTP_SSL_VERIFY") == Some(false),
        };
        let read = |file: String| fs::read_to_string(&file).map_err(|e| Error::Other(format!("{file}: {e}")));
        let from_file = variable("CONSUL_HTTP_TOKEN_FILE").map(read).transpose()?;
        let token = from_file.map(|token| token.trim().to_owned()).or_else(|| variable("CONSUL_HTTP_TOKEN"));
        let client = Client::new(&address, &tls, variable("CONSUL_HTTP_AUTH"))?;
        Ok(Consul { client: client.with_token("X-Consul-Token", token, "CONSUL_HTTP_TOKEN")?, answers: HashMap::new() })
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
