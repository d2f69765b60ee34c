//! A service that runs in Docker, and what Nomad's API says about it.

use serde_json::{Value, json};

use super::engine::image;
use crate::agent::{Agent, eventually, text};

const SECOND: u64 = 1_000_000_000;

pub struct Service<'a> {
    pub agent: &'a Agent,
    pub id: &'static str,
}

#[derive(Clone, Copy)]
pub struct Release {
    pub tag: &'static str,
    pub log_level: &'static str,
    pub count: usize,
}

impl Service<'_> {
    pub fn deploy(&self, release: Release) {
        let task = json!({
            "Name": "app",
            "Driver": "docker",
            "Config": {
                "image": image(release.tag),
                "force_pull": true,
                "network_mode": "host",
                "command": "busybox",
                "args": ["sleep", "100000"],
            },
            "Env": {"LOG_LEVEL": release.log_level},
            "Resources": {"CPU": 100, "MemoryMB": 64},
            "KillTimeout": SECOND,
        });
        let group = json!({
            "Name": "app",
            "Count": release.count,
            "Tasks": [task],
            "RestartPolicy": {"Attempts": 1, "Delay": SECOND, "Mode": "fail"},
            "ReschedulePolicy": {"Delay": 5 * SECOND, "DelayFunction": "constant", "Unlimited": true},
            // Without a progress deadline, the first failed allocation fails the deployment, and a slow one does not.
            "Update": {"MaxParallel": 1, "HealthCheck": "task_states", "MinHealthyTime": SECOND, "ProgressDeadline": 0},
        });
        self.agent.send("POST", "jobs", &json!({"Job": {"ID": self.id, "TaskGroups": [group]}})).unwrap();
    }

    pub fn scale(&self, count: usize) {
        let request = json!({"Count": count, "Target": {"Group": "app"}});
        self.agent.send("POST", &format!("job/{}/scale", self.id), &request).unwrap();
    }

    /// Requires that the job has the image and the count of this release, and waits until all of it runs.
    #[track_caller]
    pub fn wait_until_it_runs(&self, release: Release) {
        let group = &self.job()["TaskGroups"][0];
        assert_eq!(group["Count"], release.count, "{} has the wrong count", self.id);
        assert_eq!(group["Tasks"][0]["Config"]["image"], image(release.tag));
        self.wait_for_deployment("successful");
        let runs = eventually(|| (self.running() == release.count).then_some(()));
        assert!(runs.is_some(), "{} runs {} of {} allocations", self.id, self.running(), release.count);
    }

    /// Waits until the deployment has failed, and Docker has reported this error for a task.
    #[track_caller]
    pub fn wait_until_it_fails(&self, error: &str) {
        self.wait_for_deployment("failed");
        let has_error = |allocation: &Value| {
            allocation["ClientStatus"] == "failed" && allocation["TaskStates"].to_string().contains(error)
        };
        let failed = eventually(|| self.allocations().into_iter().find(has_error));
        assert!(failed.is_some(), "{} does not fail with `{error}`: {:#}", self.id, json!(self.allocations()));
    }

    #[track_caller]
    fn wait_for_deployment(&self, status: &str) {
        let version = &self.job()["Version"];
        let reached = eventually(|| {
            let deployment = self.agent.get(&format!("job/{}/deployment", self.id));
            (deployment["JobVersion"] == *version && text(&deployment, "Status") == status).then_some(())
        });
        assert!(reached.is_some(), "the deployment of {} is not {status}: {:#}", self.id, json!(self.allocations()));
    }

    fn running(&self) -> usize {
        self.allocations().iter().filter(|allocation| allocation["ClientStatus"] == "running").count()
    }

    fn job(&self) -> Value {
        self.agent.get(&format!("job/{}", self.id))
    }

    fn allocations(&self) -> Vec<Value> {
        serde_json::from_value(self.agent.get(&format!("job/{}/allocations", self.id))).unwrap()
    }
}
