//! Unusual but legal requests that need several steps in the right order. No node of this server misses a heartbeat.

mod host_volumes;
mod simulated_node;

use std::path::Path;

use serde_json::{Value, json};

use super::evals::filters;
use super::jobs::unplaceable_job;
use super::operator::{Manner, Operator, Request, has_host_volumes};
use crate::agent::{Agent, eventually, text};
use crate::dice::Dice;
use crate::identities::login_token;

const SETTINGS: &str = r#"server {
  raft_snapshot_threshold = 100000
  raft_trailing_logs      = 100000
  heartbeat_grace         = "1h"
  job_tracked_versions    = 20
}
"#;

/// A server keeps this many versions of a job unless `job_tracked_versions` is set.
const USUAL_VERSIONS: usize = 6;

pub fn record(version: &str, dice: Dice, dir: &Path) {
    let static_volume = tempfile::tempdir().unwrap();
    let mut settings = SETTINGS.to_owned();
    if has_host_volumes(version.parse().unwrap()) {
        settings += &host_volumes::client_settings(static_volume.path());
    }
    let agent = Agent::start_with(version, &settings);
    login_token(&agent);
    let mut operator = Operator::new(&agent, dice, dir);
    if operator.has_host_volumes() {
        host_volumes::play(&mut operator);
    }
    simulated_node::play(&mut operator);
    tokens_in_capitals(&mut operator);
    key_in_capitals(&mut operator);
    missing_objects(&mut operator);
    unusual_objects(&mut operator);
    for _ in 0..10 {
        operator.race_for_default_method();
        operator.race_act();
    }
    every_filter(&mut operator);
    old_versions(&mut operator);
    operator.save_backup();
    operator.finish();
}

fn submit(operator: &mut Operator<'_>, job: &Value) -> Value {
    operator.send("register", "PUT", "jobs", json!({"Job": job}))
}

/// Waits until at least `count` rows of the listing fit, and returns them.
#[track_caller]
fn await_rows(operator: &Operator<'_>, listing: &str, count: usize, fits: impl Fn(&Value) -> bool) -> Vec<Value> {
    let found = eventually(|| {
        let mut rows = operator.rows(listing);
        rows.retain(&fits);
        (rows.len() >= count).then_some(rows)
    });
    found.expect(listing)
}

fn tokens_in_capitals(operator: &mut Operator<'_>) {
    operator.manner = Manner::Capitals;
    for method in ["PUT", "DELETE"] {
        let mut token = operator.send("create a token", "PUT", "acl/token", json!({"Type": "management"}));
        token["Name"] = json!("renamed");
        operator.send("change a token", method, &format!("acl/token/{}", text(&token, "AccessorID")), token);
    }
    operator.manner = Manner::Plain;
}

fn key_in_capitals(operator: &mut Operator<'_>) {
    let answer = operator.send("rotate", "PUT", "operator/keyring/rotate", Value::Null);
    operator.send("rotate", "PUT", "operator/keyring/rotate", Value::Null);
    let key = text(&answer["Key"], "KeyID").to_uppercase();
    let request = Request::new("remove a key", "DELETE", &format!("operator/keyring/key/{key}"), Value::Null);
    operator.send_together(vec![request; 3]);
}

fn missing_objects(operator: &mut Operator<'_>) {
    let id = "abcdef00-0000-4000-8000-000000000000";
    let kinds = "acl/auth-method acl/binding-rule acl/policy acl/role acl/token job namespace node/pool \
                 operator/keyring/key service/web var volume/csi";
    for kind in kinds.split(' ') {
        operator.send("delete a missing object", "DELETE", &format!("{kind}/{id}"), Value::Null);
    }
    for path in ["var/missing?cas=1", "var/missing?cas=0"] {
        operator.send("check and delete", "DELETE", path, Value::Null);
        operator.send("check and set", "PUT", path, json!({"Items": {"k": "a"}}));
    }
}

fn unusual_objects(operator: &mut Operator<'_>) {
    operator.send("write a namespace", "PUT", "namespace/limited", json!({"Name": "limited", "Quota": "small"}));
    let policy = json!({"Name": "readers", "Rules": "node { policy = \"read\" }", "JobACL": {"Namespace": "default"}});
    operator.send("write a policy", "PUT", "acl/policy/readers", policy);
    let variable =
        operator.send("lock", "PUT", "var/once?lock-acquire", json!({"Lock": {"TTL": "1h", "LockDelay": "1s"}}));
    for path in ["var/once?lock-release", "var/once?lock-release", "var/never?lock-release"] {
        operator.send("unlock", "PUT", path, json!({"Lock": {"ID": variable["Lock"]["ID"]}}));
    }
}

/// Each filter gets a job of its own, with a complete, a blocked and a pending evaluation.
fn every_filter(operator: &mut Operator<'_>) {
    let jobs: Vec<_> = (0..filters().len()).map(|number| format!("filter-{number:02}")).collect();
    for job in &jobs {
        submit(operator, &unplaceable_job(job));
    }
    for job in &jobs {
        await_rows(operator, &format!("job/{job}/evaluations"), 1, |eval| eval["Status"] == "complete");
    }
    operator.configure_scheduler(true);
    for (job, filter) in jobs.iter().zip(filters()) {
        operator.send("evaluate", "PUT", &format!("job/{job}/evaluate"), json!({"JobID": job}));
        operator.delete_evals_by_filter(&format!("JobID == `{job}` and ({filter})"), &format!("job/{job}/evaluations"));
        // Nothing races with these filters, so a doubt must not excuse a wrong result.
        operator.put_at_stake(&[]);
    }
    let eval = text(&submit(operator, &unplaceable_job("by-id")), "EvalID").to_uppercase();
    operator.send("delete an evaluation", "DELETE", "evaluations", json!({"EvalIDs": [eval]}));
}

/// Acts on two versions that a server with the usual setting would have dropped.
fn old_versions(operator: &mut Operator<'_>) {
    let mut job = unplaceable_job("archive");
    for version in 0..USUAL_VERSIONS + 2 {
        job["Meta"] = json!({"release": version.to_string()});
        submit(operator, &job);
    }
    operator.record.surplus_rows = [0, 1].map(|version| format!("JobVersions default archive {version}")).into();
    if operator.has_host_volumes() {
        operator.send("tag", "PUT", "job/archive/versions/good/tag", json!({"Version": 1}));
        operator.put_at_stake(&["Indexes job_version".to_owned()]);
    }
    let request = json!({"JobID": "archive", "JobVersion": 0, "Stable": true});
    operator.send("stability", "PUT", "job/archive/stable", request);
    let rows = ["Jobs default archive", "Indexes csi_plugins", "Indexes jobs", "Indexes job_version"];
    operator.put_at_stake(&rows.map(str::to_owned));
}
