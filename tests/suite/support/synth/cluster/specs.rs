//! The jobs of the cluster. Their groups are named `group-N`, and each group has one task named `main`.

use serde_json::{Value, json};

use super::super::requests::{Job, Sort, job_body};
use super::super::wire::merge;
use super::SECOND;

pub const RESTART_ATTEMPTS: usize = 3;
pub const RESTART_SECONDS: i64 = 15;

pub fn service(name: &str, groups: usize, allocs_of_group: usize) -> Value {
    let mut spec = job(name, Sort::Service);
    let mut group = spec["TaskGroups"][0].take();
    let restart = json!({"Attempts": RESTART_ATTEMPTS, "Delay": RESTART_SECONDS * SECOND, "Interval": 1800 * SECOND});
    merge(&mut group["RestartPolicy"], restart);
    group["Tasks"][0]["RestartPolicy"] = group["RestartPolicy"].clone();
    merge(&mut group["Update"], json!({"HealthyDeadline": 300 * SECOND, "ProgressDeadline": 600 * SECOND}));
    let mut all_groups = Vec::new();
    for number in 0..groups {
        let service = json!({"Name": format!("{name}-{number}"), "Provider": "nomad", "Tags": ["http"]});
        merge(&mut group, json!({"Name": format!("group-{number}"), "Count": allocs_of_group, "Services": [service]}));
        group["Tasks"][0]["Env"]["API_TOKEN"] = json!(format!("secret-of-{name}-{number}"));
        all_groups.push(group.clone());
    }
    spec["TaskGroups"] = Value::Array(all_groups);
    spec
}

pub fn batch(name: &str) -> Value {
    job(name, Sort::Launched)
}

pub fn parameterized(name: &str) -> Value {
    job(name, Sort::Parameterized)
}

fn job(name: &str, sort: Sort) -> Value {
    let job = Job {
        sort,
        namespace: "default".into(),
        id: name.into(),
        parent: String::new(),
        group: "group-0".into(),
        count: 1,
        status: "",
        create_index: 0,
        modify_index: 0,
        version: 0,
        submitted: 0,
        idempotency_token: String::new(),
    };
    let mut bytes = Vec::new();
    job_body(&job, &mut bytes);
    let mut spec: Value = rmp_serde::from_slice(&bytes).unwrap();
    let env = json!({"DATABASE_URL": "postgres://app:hunter2@db.example.com/app", "LOG_LEVEL": "info", "RELEASE": "1"});
    merge(&mut spec["TaskGroups"][0]["Tasks"][0], json!({"Name": "main", "Env": env}));
    spec
}
