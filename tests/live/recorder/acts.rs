//! Performs seeded acts through the API, which returns the index of each.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;

use jiff::Timestamp;
use serde_json::{Value, json};

use super::cluster::Cluster;
use crate::agent::{eventually, text};
use crate::dice::Dice;

type Kinds = &'static [&'static str];

const WRITTEN: Kinds = &["created", "changed", "written"];

#[derive(Debug)]
pub struct Act {
    pub index: u64,
    pub by: String,
    pub accessor: String,
    /// What `history` may call it.
    pub kinds: Kinds,
    pub target: String,
    /// The submitted job.
    pub file: Option<String>,
    /// From the request to its response.
    pub sent: RangeInclusive<Timestamp>,
}

/// The tokens and running jobs at one moment.
pub struct Memory(Vec<Value>, BTreeSet<String>);

struct Request {
    method: &'static str,
    path: String,
    body: Value,
    kinds: Kinds,
}

#[derive(Default)]
pub struct Users {
    pub acts: Vec<Act>,
    /// Requests that failed, as during an election. They may be in the log all the same.
    pub failures: usize,
    /// The first is the bootstrap token.
    tokens: Vec<Value>,
    running: BTreeSet<String>,
}

impl Users {
    pub fn new(cluster: &Cluster) -> Self {
        Users { tokens: vec![cluster.root.clone()], ..Users::default() }
    }

    pub fn memory(&self) -> Memory {
        Memory(self.tokens.clone(), self.running.clone())
    }

    pub fn go_back_to(&mut self, Memory(tokens, running): Memory) {
        self.tokens = tokens;
        self.running = running;
    }

    pub fn perform(&mut self, count: usize, cluster: &Cluster, dice: &mut Dice) {
        cluster.leader();
        for _ in 0..count {
            eventually(|| self.attempt(cluster, dice)).expect("every request fails");
        }
    }

    fn attempt(&mut self, cluster: &Cluster, dice: &mut Dice) -> Option<()> {
        let user = self.tokens[dice.below(self.tokens.len())].clone();
        let secret = text(&user, "SecretID");
        let unique = self.acts.len() + self.failures;
        let mut target = format!("app{}", dice.below(12));
        let mut file = None;
        let put = |path, body, kinds| Request { method: "PUT", path, body, kinds };
        let delete = |path, kinds| Request { method: "DELETE", path, body: Value::Null, kinds };
        let request = match dice.below(12) {
            0 | 1 if self.tokens.len() > 4 => {
                target = text(&self.tokens.remove(1), "AccessorID").to_owned();
                delete(format!("acl/token/{target}"), &["deleted"])
            }
            0 | 1 => {
                put("acl/token".into(), json!({"Name": format!("user{}", unique % 5), "Type": "management"}), WRITTEN)
            }
            2..=4 => put(format!("var/{target}"), json!({"Items": {"k": unique.to_string()}}), WRITTEN),
            5 => {
                put(format!("namespace/{target}"), json!({"Name": target, "Description": unique.to_string()}), WRITTEN)
            }
            6 if self.running.remove(&target) => delete(format!("job/{target}"), &["stopped"]),
            7 if self.running.remove(&target) => delete(format!("job/{target}?purge=true"), &["purged"]),
            _ => {
                let source = file.insert(job_file(&target, unique));
                let job = cluster.request(secret, "POST", "jobs/parse", &json!({"JobHCL": source}))?.body;
                let body = json!({"Job": job, "Submission": {"Source": source, "Format": "hcl2"}});
                put("jobs".into(), body, &["registered", "updated", "started"])
            }
        };
        let began = Timestamp::now();
        let Some(response) = cluster.request(secret, request.method, &request.path, &request.body) else {
            self.failures += 1;
            return None;
        };
        let index = response.body["JobModifyIndex"].as_u64().or(response.index).unwrap();
        if request.path == "acl/token" {
            target = text(&response.body, "AccessorID").to_owned();
            self.tokens.push(response.body);
        }
        self.running.extend(file.is_some().then(|| target.clone()));
        let [by, accessor] = ["Name", "AccessorID"].map(|key| text(&user, key).to_owned());
        self.acts.push(Act { index, by, accessor, kinds: request.kinds, target, file, sent: began..=Timestamp::now() });
        Some(())
    }
}

fn job_file(name: &str, mark: usize) -> String {
    format!(
        r#"job "{name}" {{
  type = "batch"
  meta {{ mark = "mark-{mark}" }}
  group "g" {{
    task "t" {{
      driver = "raw_exec"
      config {{ command = "/bin/true" }}
    }}
  }}
}}
"#
    )
}
