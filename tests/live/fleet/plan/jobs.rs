//! The specifications of jobs, and the changes that a deploy makes.

use serde_json::{Value, json};

use super::{Harm, SECOND};

pub const MAIN_TASK: &str = "app";
const RESTART_ATTEMPTS: u32 = 2;

// These times are in seconds. They are shorter than Nomad's defaults, so that a run takes only a few minutes.
pub const RESTART_DELAY: u32 = 4;
pub const MIN_HEALTHY_TIME: u32 = 4;
const HEALTHY_DEADLINE: u32 = 50;
const PROGRESS_DEADLINE: u64 = 60;
const RESCHEDULE_DELAY: u64 = 6;

#[derive(Clone, Debug)]
pub enum Change {
    Image {
        task: &'static str,
        image: String,
    },
    Env {
        key: &'static str,
        value: String,
    },
    Memory(u32),
    StaticPort(u32),
    /// Adds a dynamic port with this label.
    DynamicPort(String),
    /// Sets a key of the Docker driver's configuration.
    Config {
        key: &'static str,
        value: Value,
    },
    /// Adds a template with this text, which restarts the task on a change.
    Template(String),
    /// Adds a constraint, or replaces the one that has the same attribute and level.
    Constraint(Constraint),
}

#[derive(Clone, Copy, Debug)]
pub enum Level {
    Job,
    Group,
    Task,
}

#[derive(Clone, Debug)]
pub struct Constraint {
    pub level: Level,
    pub attribute: String,
    pub operator: &'static str,
    pub value: String,
}

impl Constraint {
    pub fn distinct_hosts(level: Level) -> Self {
        Constraint { level, attribute: String::new(), operator: "distinct_hosts", value: "true".to_owned() }
    }

    fn apply(&self, spec: &mut Value) {
        let owner = match self.level {
            Level::Job => spec,
            Level::Group => &mut spec["TaskGroups"][0],
            Level::Task => &mut spec["TaskGroups"][0]["Tasks"][0],
        };
        let constraints = list_mut(&mut owner["Constraints"]);
        constraints.retain(|other| other["LTarget"] != self.attribute);
        constraints.push(json!({"LTarget": self.attribute, "Operand": self.operator, "RTarget": self.value}));
    }
}

fn list_mut(list: &mut Value) -> &mut Vec<Value> {
    if list.is_null() {
        *list = json!([]);
    }
    list.as_array_mut().unwrap()
}

impl Change {
    /// The template reads `path` with a function such as `nomadVar`, `secret` or `key`.
    pub fn template(function: &str, path: &str) -> Self {
        let value = if function == "key" { "{{ . }}" } else { "{{ .value }}" };
        Change::Template(["{{ with ", function, " \"", path, "\" }}", value, "{{ end }}"].concat())
    }

    pub fn apply(&self, spec: &mut Value) {
        let group = &mut spec["TaskGroups"][0];
        match self {
            Change::Image { task, image } => {
                let tasks = group["Tasks"].as_array_mut().unwrap();
                tasks.iter_mut().find(|spec| spec["Name"] == *task).unwrap()["Config"]["image"] = json!(image);
            }
            Change::Env { key, value } => group["Tasks"][0]["Env"][key] = json!(value),
            Change::Memory(megabytes) => group["Tasks"][0]["Resources"]["MemoryMB"] = json!(megabytes),
            Change::StaticPort(port) => {
                group["Networks"][0]["ReservedPorts"] = json!([{"Label": "rpc", "Value": port}]);
            }
            Change::DynamicPort(label) => {
                list_mut(&mut group["Networks"][0]["DynamicPorts"]).push(json!({"Label": label}));
            }
            Change::Config { key, value } => group["Tasks"][0]["Config"][key] = value.clone(),
            Change::Template(text) => {
                let templates = list_mut(&mut group["Tasks"][0]["Templates"]);
                let destination = format!("secrets/settings-{}", templates.len());
                templates.push(json!({"EmbeddedTmpl": text, "DestPath": destination, "ChangeMode": "restart"}));
            }
            Change::Constraint(constraint) => constraint.apply(spec),
        }
    }

    pub fn is_in(&self, task: &Value) -> bool {
        match self {
            Change::Image { image, .. } => task["Config"]["image"] == *image,
            Change::Env { key, value } => task["Env"][key] == *value,
            Change::Memory(megabytes) => task["Resources"]["MemoryMB"] == *megabytes,
            Change::Config { key, value } => task["Config"][key] == *value,
            Change::Template(text) => {
                task["Templates"].as_array().into_iter().flatten().any(|template| template["EmbeddedTmpl"] == *text)
            }
            Change::StaticPort(_) | Change::DynamicPort(_) | Change::Constraint(_) => false,
        }
    }
}

/// How long a new allocation takes before its main task runs.
#[derive(Clone, Copy, Debug)]
pub struct Startup {
    pub pull_seconds: u32,
    /// This time applies only to a job that has a prestart task.
    pub prestart_seconds: u32,
}

impl Startup {
    pub const QUICK: Startup = Startup { pull_seconds: 1, prestart_seconds: 1 };
}

#[derive(Clone, Debug)]
pub struct JobPlan {
    pub name: String,
    pub namespace: String,
    /// The image of the main task, without its tag.
    pub repository: String,
    pub spec: Value,
    /// How long a task runs before it exits with 0. The client restarts the task if the job is a service.
    pub run_seconds: Option<u32>,
    pub startup: Startup,
    /// How long the tasks run before their health checks pass.
    pub check_seconds: u32,
    pub harm: Option<Harm>,
    /// True if a script registers the job, so that it does not exist from the start.
    pub is_late: bool,
}

fn task(name: &str, image: &str, memory: u32) -> Value {
    json!({
        "Name": name, "Driver": "docker", "Config": {"image": image},
        "Env": {"LOG_LEVEL": "info"}, "Resources": {"CPU": 100, "MemoryMB": memory},
    })
}

impl JobPlan {
    pub fn service(name: String, namespace: String, registry: &str, count: u32) -> Self {
        let repository = format!("{registry}/{name}");
        let min_healthy_time = u64::from(MIN_HEALTHY_TIME) * SECOND;
        let group = json!({
            "Name": "main", "Count": count,
            "Tasks": [task(MAIN_TASK, &format!("{repository}:1.0"), 256)],
            "Networks": [{"DynamicPorts": [{"Label": "http"}]}],
            "RestartPolicy": {
                "Attempts": RESTART_ATTEMPTS, "Delay": u64::from(RESTART_DELAY) * SECOND,
                "Interval": 1800 * SECOND, "Mode": "fail",
            },
            "ReschedulePolicy": {
                "Delay": RESCHEDULE_DELAY * SECOND, "DelayFunction": "exponential", "MaxDelay": 60 * SECOND,
                "Attempts": 0, "Unlimited": true,
            },
            "Update": {
                "MaxParallel": count.div_ceil(2), "HealthCheck": "task_states", "MinHealthyTime": min_healthy_time,
                "HealthyDeadline": u64::from(HEALTHY_DEADLINE) * SECOND,
                "ProgressDeadline": PROGRESS_DEADLINE * SECOND,
            },
            "Migrate": {"MaxParallel": 1, "HealthCheck": "task_states", "MinHealthyTime": min_healthy_time},
        });
        let spec = json!({"ID": name, "Name": name, "Namespace": namespace, "Type": "service", "TaskGroups": [group]});
        let mut job = JobPlan {
            name,
            namespace,
            repository,
            spec,
            run_seconds: None,
            startup: Startup::QUICK,
            check_seconds: 0,
            harm: None,
            is_late: false,
        };
        job.add_template("nomadVar", &job.variable(true));
        job
    }

    pub fn count(&self) -> u32 {
        self.spec["TaskGroups"][0]["Count"].as_u64().unwrap() as u32
    }

    pub fn is_service(&self) -> bool {
        self.spec["Type"] == "service"
    }

    /// The path of the variable that a template reads, or that of a variable beside it which nothing reads.
    pub fn variable(&self, is_read: bool) -> String {
        if is_read { format!("nomad/jobs/{}", self.name) } else { format!("notes/{}", self.name) }
    }

    pub fn group(&mut self) -> &mut Value {
        &mut self.spec["TaskGroups"][0]
    }

    pub fn apply(&mut self, change: &Change) {
        change.apply(&mut self.spec);
    }

    pub fn add_template(&mut self, function: &str, path: &str) {
        self.apply(&Change::template(function, path));
    }

    pub fn add_sidecar(&mut self, name: &str, image: &str) {
        let mut sidecar = task(name, image, 64);
        sidecar["Lifecycle"] = json!({"Hook": "poststart", "Sidecar": true});
        self.group()["Tasks"].as_array_mut().unwrap().push(sidecar);
    }

    pub fn add_prestart_task(&mut self) {
        let mut prestart = task("prepare", &format!("{}-prepare:1.0", self.repository), 64);
        prestart["Lifecycle"] = json!({"Hook": "prestart", "Sidecar": false});
        list_mut(&mut self.group()["Tasks"]).push(prestart);
    }

    /// Adds a check to the job's service. Deployments and drains wait for it.
    /// The grace of `check_restart` is longer than any start takes.
    pub fn add_health_check(&mut self, has_check_restart: bool) {
        let mut check =
            json!({"Name": "ready", "Type": "http", "Path": "/health", "Interval": 2 * SECOND, "Timeout": SECOND});
        if has_check_restart {
            check["CheckRestart"] = json!({"Limit": 3, "Grace": 30 * SECOND});
        }
        self.group()["Services"][0]["Checks"] = json!([check]);
        for setting in ["Update", "Migrate"] {
            self.group()[setting]["HealthCheck"] = json!("checks");
        }
    }

    pub fn make_parameterized(&mut self, run_seconds: u32) {
        self.spec["ParameterizedJob"] = json!({"Payload": "optional"});
        self.make_batch(run_seconds);
    }

    /// The job runs every minute.
    pub fn make_periodic(&mut self, run_seconds: u32) {
        self.spec["Periodic"] = json!({"Spec": "* * * * *", "SpecType": "cron", "ProhibitOverlap": true});
        self.make_batch(run_seconds);
    }

    pub fn make_batch(&mut self, run_seconds: u32) {
        self.run_seconds = Some(run_seconds);
        self.group()["Tasks"][0]["Templates"] = Value::Null;
        self.set_type("batch");
    }

    /// Removes the settings that only a service has.
    pub fn set_type(&mut self, job_type: &str) {
        self.spec["Type"] = json!(job_type);
        self.group()["Count"] = json!(1);
        for setting in ["Update", "Migrate", "ReschedulePolicy"] {
            self.group()[setting] = Value::Null;
        }
    }
}
