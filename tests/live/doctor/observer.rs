//! Reads the API so that its answers belong to one known entry of the log.
//!
//! A sample begins with a write of a variable, which also advances the log's time. If every table that is read
//! afterwards reports an earlier `X-Nomad-Index`, the sample is exactly the state at that write.

use std::collections::HashMap;
use std::time::UNIX_EPOCH;

use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use super::record::{Registration, Sample};
use crate::agent::{Agent, text};
use crate::http;

const ATTEMPTS: usize = 3;

pub struct Observer<'a> {
    agent: &'a Agent,
    /// Whole jobs and nodes by path. Listings leave out counts, constraints and meta.
    details: HashMap<String, Value>,
    services: Vec<Registration>,
    services_index: u64,
    /// The highest `X-Nomad-Index` so far.
    newest: u64,
}

/// Go writes an empty list or map as null.
fn drop_nulls(value: &mut Value) {
    match value {
        Value::Object(fields) => {
            fields.retain(|_, field| !field.is_null());
            for value in fields.values_mut() {
                drop_nulls(value);
            }
        }
        Value::Array(items) => {
            for value in items.iter_mut() {
                drop_nulls(value);
            }
        }
        _ => {}
    }
}

fn rows<T: DeserializeOwned>(mut listing: Value) -> Vec<T> {
    drop_nulls(&mut listing);
    serde_json::from_value::<Option<_>>(listing).unwrap().unwrap_or_default()
}

fn items(listing: &Value) -> impl Iterator<Item = &Value> {
    listing.as_array().into_iter().flatten()
}

impl<'a> Observer<'a> {
    pub fn new(agent: &'a Agent) -> Self {
        Observer { agent, details: HashMap::new(), services: Vec::new(), services_index: 0, newest: 0 }
    }

    /// An exact sample if the cluster holds still long enough.
    pub fn sample(&mut self) -> Sample {
        let mut last = Err(String::new());
        for _ in 0..ATTEMPTS {
            last = self.try_sample().or_else(|error| last.map_err(|_| error));
            if last.as_ref().is_ok_and(|sample| sample.is_exact) {
                break;
            }
        }
        last.expect("the API does not answer")
    }

    fn try_sample(&mut self) -> Result<Sample, String> {
        let tick = self.agent.send("PUT", "var/clock", &json!({"Items": {"tick": self.newest.to_string()}}))?;
        let index = tick["ModifyIndex"].as_u64().unwrap();
        let time = tick["ModifyTime"].as_i64().unwrap();
        let allocations = self.get("allocations?namespace=*")?.body;
        let deployments = self.get("deployments?namespace=*")?.body;
        let evaluations = self.get("evaluations?namespace=*&filter=Status+!%3D+%22complete%22")?.body;
        let jobs = self.get("jobs?namespace=*")?.body;
        let nodes = self.get("nodes")?.body;
        self.refresh_services()?;
        let jobs = items(&jobs).map(|stub| {
            let mut job =
                self.detail(format!("job/{}?namespace={}", text(stub, "ID"), text(stub, "Namespace")), stub)?;
            job["JobSummary"] = stub["JobSummary"].clone();
            Ok(job)
        });
        let jobs = jobs.collect::<Result<Value, String>>()?;
        let nodes = items(&nodes).map(|stub| self.detail(format!("node/{}", text(stub, "ID")), stub));
        let nodes = nodes.collect::<Result<Value, String>>()?;
        let scheduler = self.get("operator/scheduler/configuration")?.body;
        Ok(Sample {
            index,
            time,
            read_until: UNIX_EPOCH.elapsed().unwrap().as_nanos() as i64,
            is_exact: self.newest <= index,
            is_scheduler_paused: scheduler["SchedulerConfig"]["PauseEvalBroker"] == true,
            jobs: rows(jobs),
            allocations: rows(allocations),
            nodes: rows(nodes),
            deployments: rows(deployments),
            evaluations: rows(evaluations),
            services: self.services.clone(),
        })
    }

    fn get(&mut self, path: &str) -> Result<http::Response, String> {
        let response = http::request(self.agent.ports.http, self.agent.root_secret(), "GET", path, &Value::Null)?;
        self.newest = self.newest.max(response.index.ok_or_else(|| format!("{path} has no index"))?);
        Ok(response)
    }

    fn detail(&mut self, path: String, stub: &Value) -> Result<Value, String> {
        if let Some(known) = self.details.get(&path).filter(|known| known["ModifyIndex"] == stub["ModifyIndex"]) {
            return Ok(known.clone());
        }
        let detail = self.get(&path)?.body;
        self.details.insert(path, detail.clone());
        Ok(detail)
    }

    fn refresh_services(&mut self) -> Result<(), String> {
        let listing = self.get("services?namespace=*")?;
        if listing.index == Some(self.services_index) {
            return Ok(());
        }
        let mut services = Vec::new();
        for namespace in items(&listing.body) {
            for service in items(&namespace["Services"]) {
                let path =
                    format!("service/{}?namespace={}", text(service, "ServiceName"), text(namespace, "Namespace"));
                services.extend(rows::<Registration>(self.get(&path)?.body));
            }
        }
        self.services = services;
        self.services_index = listing.index.unwrap_or_default();
        Ok(())
    }
}
