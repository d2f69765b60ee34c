//! The shapes that a job can have, and their JSON. Every task is a shell script that sleeps or exits.

use serde_json::{Value, json};

use super::record::{JobKey, SECOND};
use super::tasks::MAIN_TASK;

#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Kind {
    Service,
    /// A service that exits with 0 by design, and is restarted.
    Worker,
    System,
    Batch {
        seconds: u32,
    },
    Periodic {
        prohibit_overlap: bool,
        seconds: u32,
    },
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Placement {
    Pool(&'static str),
    Datacenter(&'static str),
    Class(&'static str),
    Meta { key: &'static str, value: &'static str },
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Rollout {
    /// No `update` block.
    Default,
    NoDeployment,
    Rolling {
        auto_revert: bool,
    },
    /// Without a progress deadline, the first unhealthy allocation fails the deployment, which is then reverted.
    QuickRevert,
    Canary {
        auto_promote: bool,
    },
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Restart {
    Forever,
    InBursts,
    Once,
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Reschedule {
    Forever,
    Once,
    Never,
}

/// What the template of the main task reads.
#[derive(Clone, Debug, PartialEq)]
pub enum Input {
    Variable(String),
    /// The task exits with an error while the service has no instance.
    Service(String),
}

/// A mistake in the job's specification.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Defect {
    Crash,
    CrashingSidecar,
    HangingPrestart,
    FailingPrestart,
    FailingCheck {
        restarts: bool,
    },
    MissingCommand,
    MissingVariable,
    TooMuchMemory,
    /// A system job holds [`TAKEN_PORT`] on every node.
    TakenPort,
}

/// Only the scheduler knows of static ports here. No task listens on them.
pub const TAKEN_PORT: u16 = 9100;

#[derive(Clone, Debug)]
pub struct GroupSpec {
    pub name: &'static str,
    pub count: usize,
    pub has_prestart: bool,
    pub has_sidecar: bool,
    pub has_check: bool,
    pub survives_disconnect: bool,
    /// The main task ignores the interrupt, and has a `kill_timeout` of this many seconds.
    pub slow_stop: Option<i64>,
    pub static_port: Option<u16>,
    pub input: Option<Input>,
    pub restart: Restart,
    pub reschedule: Reschedule,
    pub defect: Option<Defect>,
}

#[derive(Clone, Debug)]
pub struct JobSpec {
    pub key: JobKey,
    pub kind: Kind,
    pub placement: Placement,
    pub rollout: Rollout,
    /// A deployment fails within a minute, not after the end of the run.
    pub has_short_deadlines: bool,
    pub groups: Vec<GroupSpec>,
    /// A new one replaces every allocation.
    pub release: u32,
    pub is_control: bool,
}

/// What jobs need to know of the machine.
pub struct Site {
    /// A file here makes tasks crash without a new version of their job. See [`JobSpec::switch`].
    pub switches: String,
    pub check_port: u16,
}

const SLEEP: &str = "exec sleep 900";

fn task(name: &str, script: &str) -> Value {
    json!({
        "Name": name, "Driver": "raw_exec", "Config": {"command": "/bin/sh", "args": ["-c", script]},
        "Resources": {"CPU": 20, "MemoryMB": 16}, "LogConfig": {"Disabled": true},
    })
}

fn helper(name: &str, script: &str, is_sidecar: bool) -> Value {
    let mut task = task(name, script);
    task["Lifecycle"] = json!({"Hook": "prestart", "Sidecar": is_sidecar});
    task
}

fn template(input: &Input) -> Value {
    let text = match input {
        Input::Variable(path) => format!("{{{{ with nomadVar \"{path}\" }}}}{{{{ .value }}}}{{{{ end }}}}"),
        Input::Service(name) => format!("{{{{ range nomadService \"{name}\" }}}}up{{{{ end }}}}"),
    };
    json!({"EmbeddedTmpl": text, "DestPath": "local/input", "Splay": SECOND})
}

impl JobSpec {
    pub fn is_service(&self) -> bool {
        matches!(self.kind, Kind::Service | Kind::Worker)
    }

    pub fn is_batch(&self) -> bool {
        matches!(self.kind, Kind::Batch { .. } | Kind::Periodic { .. })
    }

    /// The Nomad service that a group registers.
    pub fn service(&self, group: &GroupSpec) -> String {
        format!("{}-{}", self.key.id, group.name)
    }

    /// While this file exists, a main task that starts runs for as many seconds as the file says, and crashes.
    /// `scope` is `all`, the name of a node, or the index of an allocation.
    pub fn switch(&self, site: &Site, scope: &str) -> String {
        format!("{}/{}.{}.{scope}", site.switches, self.key.namespace, self.key.id)
    }

    pub fn to_json(&self, site: &Site) -> Value {
        let groups: Value = self.groups.iter().map(|group| self.group(group, site)).collect();
        let mut job = json!({
            "ID": self.key.id, "Namespace": self.key.namespace, "Datacenters": ["*"], "NodePool": "all",
            "TaskGroups": groups,
        });
        job["Type"] = json!(match self.kind {
            Kind::Service | Kind::Worker => "service",
            Kind::System => "system",
            Kind::Batch { .. } | Kind::Periodic { .. } => "batch",
        });
        if let Kind::Periodic { prohibit_overlap, .. } = self.kind {
            job["Periodic"] = json!({"Spec": "*/20 * * * * * *", "Enabled": true, "ProhibitOverlap": prohibit_overlap});
        }
        let constraint = |left: &str, right: &str| json!([{"LTarget": left, "Operand": "=", "RTarget": right}]);
        match self.placement {
            Placement::Pool(name) => job["NodePool"] = json!(name),
            Placement::Datacenter(name) => job["Datacenters"] = json!([name]),
            Placement::Class(name) => job["Constraints"] = constraint("${node.class}", name),
            Placement::Meta { key, value } => job["Constraints"] = constraint(&format!("${{meta.{key}}}"), value),
        }
        job
    }

    fn group(&self, spec: &GroupSpec, site: &Site) -> Value {
        let mut tasks = vec![self.main_task(spec, site)];
        match spec.defect {
            Some(Defect::HangingPrestart) => tasks.push(helper("migrate", SLEEP, false)),
            Some(Defect::FailingPrestart) => tasks.push(helper("migrate", "exit 2", false)),
            _ => tasks.extend(spec.has_prestart.then(|| helper("migrate", "sleep 1", false))),
        }
        match spec.defect {
            Some(Defect::CrashingSidecar) => tasks.push(helper("proxy", "sleep 3; exit 5", true)),
            _ => tasks.extend(spec.has_sidecar.then(|| helper("proxy", SLEEP, true))),
        }
        let (attempts, interval, delay, mode) = match spec.restart {
            Restart::Forever => (100, 3600, 6, "delay"),
            Restart::InBursts => (2, 40, 3, "delay"),
            Restart::Once => (1, 3600, 4, "fail"),
        };
        let mut group = json!({
            "Name": spec.name, "Count": spec.count, "Tasks": tasks, "EphemeralDisk": {"SizeMB": 120},
            "RestartPolicy": {
                "Attempts": attempts, "Interval": interval * SECOND, "Delay": delay * SECOND, "Mode": mode,
            },
        });
        let port = if spec.defect == Some(Defect::TakenPort) { Some(TAKEN_PORT) } else { spec.static_port };
        if let Some(port) = port {
            group["Networks"] = json!([{"ReservedPorts": [{"Label": "http", "Value": port, "HostNetwork": "ipv4"}]}]);
        }
        if self.kind != Kind::System {
            group["ReschedulePolicy"] = json!({
                "Attempts": u8::from(spec.reschedule == Reschedule::Once), "Interval": 3600 * SECOND,
                "Unlimited": spec.reschedule == Reschedule::Forever, "Delay": 15 * SECOND, "DelayFunction": "constant",
            });
        }
        if !self.is_batch() {
            group["Services"] = json!([self.registration(spec, site)]);
            group["Update"] = self.update();
        }
        if self.is_service() {
            group["Migrate"] = json!({"MaxParallel": 2, "MinHealthyTime": SECOND});
            if spec.survives_disconnect {
                group["Disconnect"] = json!({"LostAfter": 60 * SECOND});
            }
        }
        group
    }

    fn main_task(&self, spec: &GroupSpec, site: &Site) -> Value {
        let work = match self.kind {
            _ if spec.defect == Some(Defect::Crash) => "sleep 1; exit 1".to_owned(),
            Kind::Service | Kind::System => SLEEP.to_owned(),
            Kind::Worker => "exec sleep 12".to_owned(),
            Kind::Batch { seconds } | Kind::Periodic { seconds, .. } => format!("exec sleep {seconds}"),
        };
        let input = match spec.defect {
            Some(Defect::MissingVariable) => Some(Input::Variable(format!("nomad/jobs/{}/{}", self.key.id, spec.name))),
            _ => spec.input.clone(),
        };
        let needs_input = if input.is_some() { "[ -s $NOMAD_TASK_DIR/input ] || exit 4;" } else { "" };
        let switch = self.switch(site, "$scope");
        let trap = if spec.slow_stop.is_some() { "trap '' INT TERM; " } else { "" };
        let script = format!(
            "{trap}for scope in all $NODE $NOMAD_ALLOC_INDEX; do [ -e {switch} ] && sleep $(cat {switch}) && exit 3; done; \
             {needs_input} {work}"
        );
        let mut task = task(MAIN_TASK, &script);
        task["Env"] = json!({"NODE": "${node.unique.name}", "RELEASE": self.release.to_string()});
        task["KillTimeout"] = json!(spec.slow_stop.map(|seconds| seconds * SECOND));
        task["Templates"] = input.iter().map(template).collect();
        match spec.defect {
            Some(Defect::MissingCommand) => task["Config"] = json!({"command": "/opt/missing/app"}),
            Some(Defect::TooMuchMemory) => task["Resources"]["MemoryMB"] = json!(8_000_000),
            _ => {}
        }
        task
    }

    fn registration(&self, spec: &GroupSpec, site: &Site) -> Value {
        let mut check = json!({"Name": "alive", "Type": "tcp", "Interval": 3 * SECOND, "Timeout": 2 * SECOND});
        let checks = match spec.defect {
            Some(Defect::FailingCheck { restarts }) => {
                check["Type"] = json!("http");
                check["Path"] = json!("/health");
                if restarts {
                    check["CheckRestart"] = json!({"Limit": 3, "Grace": 2 * SECOND});
                }
                vec![check]
            }
            _ => spec.has_check.then_some(check).into_iter().collect::<Vec<_>>(),
        };
        json!({
            "Name": self.service(spec), "Provider": "nomad", "Address": "127.0.0.1",
            "PortLabel": site.check_port.to_string(), "Checks": checks,
        })
    }

    fn update(&self) -> Value {
        let deadline = if self.has_short_deadlines { 30 * SECOND } else { 300 * SECOND };
        let mut update = json!({
            "MaxParallel": 1, "MinHealthyTime": 2 * SECOND, "HealthyDeadline": deadline,
            "ProgressDeadline": deadline * 3 / 2,
        });
        match self.rollout {
            Rollout::Default => update = Value::Null,
            Rollout::NoDeployment => update["MaxParallel"] = json!(0),
            Rollout::Rolling { auto_revert } => update["AutoRevert"] = json!(auto_revert),
            Rollout::QuickRevert => (update["AutoRevert"], update["ProgressDeadline"]) = (json!(true), json!(0)),
            Rollout::Canary { auto_promote } => {
                (update["Canary"], update["AutoPromote"]) = (json!(1), json!(auto_promote));
            }
        }
        update
    }
}
