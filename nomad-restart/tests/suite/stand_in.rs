//! A small stand-in for a Nomad server. It answers as recorded from Nomad 2.0.5, with shorter times:
//!
//! - a restart in place answers when the old process has ended, and the API shows the new one later
//! - checks fail at first, and their last result outlives the process that gave it
//! - during a group's `shutdown_delay`, only the missing registration of its own services shows a restart
//! - a stopped allocation gets a replacement, which becomes healthy later
//! - a drain stops the next allocation of its node a second after Nomad has found all others healthy
//! - variables have check-and-set and blocking reads
//! - errors are plain text

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::TcpListener;
use std::os::unix::net::UnixListener;
use std::path::Path;
use std::sync::{Arc, Mutex, MutexGuard};
use std::thread;
use std::time::Duration;

use jiff::Timestamp;
use serde_json::{Value, json};

/// How long after a restart the API still shows the old process.
const HIDDEN: Duration = Duration::from_millis(400);
/// How long a new process needs until its check passes.
const SLOW_START: Duration = Duration::from_millis(600);
/// How long a restart takes to answer.
const KILL: Duration = Duration::from_millis(50);
/// How long a drain takes to stop the next allocation.
const DRAIN_LAG: Duration = Duration::from_secs(1);

pub struct Alloc {
    pub id: String,
    pub name: String,
    pub node: &'static str,
    pub create_index: u64,
    pub version: usize,
    /// When each of its processes started.
    pub starts: Vec<Timestamp>,
    /// Its check fails for ever after the next restart.
    pub is_broken: bool,
    pub is_down: bool,
    /// The servers have lost its client. It serves all the same.
    pub is_unreachable: bool,
    /// Its tasks end by themselves just before the next restart arrives, as in a batch job.
    pub ends_first: bool,
    /// The catalog lacks its service until the next restart.
    pub is_unregistered: bool,
    /// Its task has crashed, and waits this long for its next start.
    pub restart_delay: Option<Duration>,
    /// Its tasks have failed for good.
    pub has_failed: bool,
    /// Its task exits with this message and waits for an hour. That happens as soon as a record has it in a batch,
    /// because a short deadline could pass before the request for its restart arrives.
    pub crash: Option<&'static str>,
    pub is_in_deployment: bool,
    /// The client calls it and its replacement unhealthy, whatever their checks say.
    pub is_called_unhealthy: bool,
    is_complete: bool,
    next: Option<String>,
    is_stopped: bool,
    is_migrating: bool,
    is_preempted: bool,
}

/// Where the job has its service with a check.
#[derive(Clone, Copy, PartialEq)]
pub enum Service {
    OfGroup,
    OfTask,
    InConsul,
    None,
}

#[derive(PartialEq)]
pub enum Stop {
    /// By a drain or `nomad alloc stop`.
    Migration,
    Update,
}

/// The drain of the node `n2`.
#[derive(Clone, Copy, PartialEq)]
pub enum Drain {
    Moving,
    Stuck,
    IgnoringSystemJobs,
}

pub struct Variable {
    pub items: BTreeMap<String, String>,
    index: u64,
    written: Timestamp,
}

/// What goes wrong with one request.
#[derive(Clone, Copy, Debug)]
pub enum Fault {
    /// It is carried out, and the connection breaks.
    LoseAnswer,
    /// The connection breaks, and nothing happens.
    LoseRequest,
    /// There is no leader.
    Refuse,
}

pub struct State {
    pub kind: &'static str,
    /// The image of the task in each version of the job.
    pub images: Vec<&'static str>,
    pub allocs: Vec<Alloc>,
    pub variables: BTreeMap<String, Variable>,
    /// The size of a variable in KiB, or `None` if the server has no variables.
    pub variable_limit: Option<usize>,
    /// The number of the request that goes wrong, counted from 1, and how.
    pub fault: Option<(usize, Fault)>,
    pub requests: usize,
    /// Somebody pauses just before the driver writes the record.
    pub pause_first: bool,
    pub has_leader: bool,
    /// How many of the next requests are denied despite their token.
    pub denials: usize,
    pub token_expires: Option<Timestamp>,
    /// Of the `Date` header.
    pub clock_ahead: Duration,
    /// The last `Authorization` header.
    pub login: Option<String>,
    pub deployment: Option<&'static str>,
    /// The allocation with this number fails for good when any allocation is restarted.
    pub fails_at_restart: Option<usize>,
    pub evaluations: Vec<Value>,
    pub requested_evaluations: usize,
    pub can_evaluate: bool,
    pub reschedule_policy: Value,
    pub lifecycle: Value,
    pub is_job_stopped: bool,
    /// Jobs beside `web`, which have no allocations.
    pub other_jobs: Vec<Value>,
    pub can_list_jobs: bool,
    /// The group's count, if it is not the number of its allocations.
    pub count: Option<usize>,
    pub drain: Option<Drain>,
    /// This drain begins as soon as the program has stopped an allocation.
    pub drain_after_stop: Option<Drain>,
    pub can_read_nodes: bool,
    /// The node `n1` as the list of nodes has it, unless it was removed.
    pub first_node: Option<Value>,
    pub service: Service,
    pub check_mode: &'static str,
    /// The interval that the job states for its check. The check runs every second all the same.
    pub interval: Duration,
    /// How long a restart waits before it ends the old process.
    pub shutdown_delay: Duration,
    /// The task's own `shutdown_delay`, which a restart in place skips.
    pub task_shutdown_delay: Duration,
    /// Every allocation that the program restarted or stopped, in order.
    pub calls: Vec<String>,
    open_restarts: usize,
    /// The most requests for a restart that ever waited for their answers at once.
    pub most_open_restarts: usize,
    /// The fewest allocations that ever served at once.
    pub lowest: usize,
    index: u64,
}

#[derive(Clone)]
pub struct Cluster {
    state: Arc<Mutex<State>>,
    pub address: String,
}

fn ago(time: Timestamp) -> Duration {
    Duration::try_from(Timestamp::now().duration_since(time)).unwrap_or_default()
}

impl Alloc {
    fn new(i: usize, index: u64, started: Timestamp) -> Alloc {
        Alloc {
            id: format!("{i:08x}-aaaa-bbbb-cccc-{index:012x}"),
            name: format!("web.front[{i}]"),
            node: "n1",
            create_index: index,
            version: 0,
            starts: vec![started],
            is_broken: false,
            is_down: false,
            is_unreachable: false,
            ends_first: false,
            is_unregistered: false,
            restart_delay: None,
            has_failed: false,
            crash: None,
            is_in_deployment: true,
            is_called_unhealthy: false,
            is_complete: false,
            next: None,
            is_stopped: false,
            is_migrating: false,
            is_preempted: false,
        }
    }

    fn started(&self) -> Timestamp {
        *self.starts.last().unwrap()
    }

    fn serves(&self) -> bool {
        let is_ready = ago(self.started()) >= SLOW_START && !(self.is_broken && self.starts.len() > 1);
        !self.is_stopped && !self.is_down && !self.has_failed && is_ready
    }

    /// The process that the API shows.
    fn shown(&self) -> Timestamp {
        match self.starts[..] {
            [.., old, new] if ago(new) < HIDDEN => old,
            _ => self.started(),
        }
    }

    fn json(&self, kind: &str) -> Value {
        let event = |kind: &str, text: &str, time: Timestamp| json!({ "Type": kind, "DisplayMessage": text, "Time": time.as_nanosecond() as i64 });
        let mut events = vec![event("Started", "Task started by client", self.starts[0])];
        if self.shown() != self.starts[0] {
            let text = "User requested running tasks to restart";
            events.push(event("Restart Signaled", text, self.shown() - KILL));
            events.push(event("Started", "Task started by client", self.shown()));
        }
        let is_over = self.is_stopped || self.is_complete || self.has_failed;
        let mut state = if is_over { "dead" } else { "running" };
        if let Some(delay) = self.restart_delay
            && !is_over
        {
            events.extend(self.crash.map(|text| event("Terminated", text, Timestamp::now())));
            let mut waiting = event("Restarting", "Exceeded allowed attempts, applying a delay", Timestamp::now());
            waiting["StartDelay"] = json!(delay.as_nanos() as i64);
            events.push(waiting);
            state = "pending";
        }
        let is_new = self.starts.len() == 1 && self.create_index > 100;
        let healthy = (kind == "service" && (!is_new || self.serves())).then_some(!self.is_called_unhealthy);
        json!({
            "ID": self.id, "JobID": "web", "Name": self.name, "TaskGroup": "front",
            "NodeID": self.node, "NodeName": self.node, "CreateIndex": self.create_index,
            "JobVersion": self.version,
            "ClientStatus": if self.has_failed { "failed" } else if is_over { "complete" } else { "running" },
            "DesiredStatus": if self.is_preempted { "evict" } else if self.is_stopped { "stop" } else { "run" },
            "NextAllocation": self.next.as_deref().unwrap_or(""),
            "DeploymentStatus": healthy.map(|healthy| json!({ "Healthy": healthy, "Canary": false })),
            "DesiredTransition": { "Migrate": self.is_migrating.then_some(true) },
            "TaskStates": { "srv": {
                "State": state, "Failed": self.has_failed, "Restarts": self.starts.len() - 1,
                "StartedAt": self.shown(), "Events": events,
            }},
        })
    }

    /// The check runs at every full second. Its result stays until the next one, also if the process is gone by then.
    fn check(&self, mode: &str) -> Value {
        let time = Timestamp::now().as_second();
        let then = Timestamp::from_second(time).unwrap();
        let is_ready = |started: &Timestamp| then.duration_since(*started).as_secs_f64() >= SLOW_START.as_secs_f64();
        let process = self.starts.iter().rposition(|started| *started <= then).unwrap_or(0);
        let is_broken = self.is_down || (self.is_broken && process > 0);
        let (status, output) = if !is_broken && is_ready(&self.starts[process]) {
            ("success", "nomad: http ok")
        } else {
            ("failure", "nomad: connection refused")
        };
        json!({ "0f": {
            "Check": "service: \"web\" check", "Mode": mode, "Status": status, "Output": output,
            "Timestamp": time,
        }})
    }
}

impl State {
    fn measure(&mut self) {
        self.lowest = self.lowest.min(self.allocs.iter().filter(|alloc| alloc.serves()).count());
    }

    /// Restarts an allocation in place, after the `shutdown_delay`.
    pub fn restart(&mut self, i: usize) {
        self.allocs[i].starts.push(Timestamp::now() + self.shutdown_delay + KILL);
        self.allocs[i].is_unregistered = false;
        if let Some(failing) = self.fails_at_restart {
            self.allocs[failing].has_failed = true;
        }
        self.measure();
    }

    /// Stops an allocation, and places its replacement.
    pub fn stop(&mut self, i: usize, why: Stop) {
        self.index += 1;
        let old = &mut self.allocs[i];
        let new = Alloc {
            name: old.name.clone(),
            version: self.images.len() - 1,
            is_called_unhealthy: old.is_called_unhealthy,
            ..Alloc::new(i, self.index, Timestamp::now())
        };
        old.is_stopped = true;
        old.is_migrating = why == Stop::Migration;
        old.next = Some(new.id.clone());
        self.allocs.push(new);
        self.measure();
    }

    /// Lets the task of an allocation crash, and wait for its next start.
    pub fn crash(&mut self, i: usize) {
        self.allocs[i].crash = Some("Exit Code: 1");
        self.allocs[i].restart_delay = Some(Duration::from_secs(15));
    }

    pub fn preempt_all(&mut self) {
        for alloc in &mut self.allocs {
            alloc.is_stopped = true;
            alloc.is_preempted = true;
        }
    }

    /// Like Nomad's, the drain does not notice restarts in place.
    fn advance_drain(&mut self) {
        let is_settled = |alloc: &Alloc| ago(alloc.starts[0]) >= SLOW_START + DRAIN_LAG;
        // The drain waits for the driver's first record, so that a driver that starts late sees the same allocations.
        if self.drain != Some(Drain::Moving) || self.variables.is_empty() {
            return;
        }
        match self.allocs.iter().position(|alloc| alloc.node == "n2" && !alloc.is_stopped) {
            None => self.drain = None,
            Some(i) if self.allocs.iter().all(is_settled) => self.stop(i, Stop::Migration),
            Some(_) => {}
        }
    }

    fn job(&self, version: usize) -> Value {
        let mut group = self.group();
        group["Tasks"][0]["Config"] = json!({ "image": self.images[version] });
        json!({ "ID": "web", "Type": self.kind, "Version": version, "Stop": self.is_job_stopped, "TaskGroups": [group] })
    }

    fn group(&self) -> Value {
        let provider = if self.service == Service::InConsul { "consul" } else { "nomad" };
        let check =
            json!({ "Name": "alive", "OnUpdate": "require_healthy", "Interval": self.interval.as_nanos() as u64 });
        let services = json!([{ "Provider": provider, "Checks": [check] }]);
        let count = self.count.unwrap_or(self.allocs.iter().filter(|alloc| !alloc.is_stopped).count());
        json!({
            "Name": "front", "Count": count, "ReschedulePolicy": self.reschedule_policy,
            "Migrate": (self.kind == "service").then(|| json!({ "HealthyDeadline": 15_000_000_000_u64 })),
            "Services": matches!(self.service, Service::OfGroup | Service::InConsul).then_some(&services),
            "ShutdownDelay": self.shutdown_delay.as_nanos() as u64,
            "Tasks": [{
                "Name": "srv", "KillTimeout": 0, "Lifecycle": self.lifecycle,
                "ShutdownDelay": self.task_shutdown_delay.as_nanos() as u64,
                "Services": (self.service == Service::OfTask).then_some(&services),
            }],
        })
    }

    fn registrations(&self) -> Value {
        let is_waiting = |alloc: &Alloc| Timestamp::now() + KILL < alloc.started();
        let live = self.allocs.iter().filter(|alloc| !alloc.is_stopped && !alloc.is_unregistered);
        let ids = live.filter_map(|alloc| match self.service {
            Service::OfGroup if !is_waiting(alloc) => Some(format!("_nomad-task-{}-group-front-web-http", alloc.id)),
            Service::OfTask => Some(format!("_nomad-task-{}-srv-web-http", alloc.id)),
            _ => None,
        });
        ids.map(|id| json!({ "ID": id })).collect()
    }

    pub fn put(&mut self, path: &str, items: BTreeMap<String, String>) -> u64 {
        self.index += 1;
        for alloc in &mut self.allocs {
            if alloc.crash.is_some() && items.get("restarting").is_some_and(|batch| batch.contains(&alloc.id)) {
                alloc.restart_delay = Some(Duration::from_secs(3600));
            }
        }
        let variable = Variable { items, index: self.index, written: Timestamp::now() };
        self.variables.insert(path.to_owned(), variable);
        self.index
    }

    /// Pretends that the records were written earlier.
    pub fn age(&mut self, seconds: u64) {
        for variable in self.variables.values_mut() {
            variable.written -= Duration::from_secs(seconds);
        }
    }

    fn variable(&self, path: &str) -> Option<(u64, Value)> {
        let Variable { items, index, written } = self.variables.get(path)?;
        let time = written.as_nanosecond() as i64;
        Some((*index, json!({ "Path": path, "Items": items, "ModifyIndex": index, "ModifyTime": time })))
    }
}

fn as_listed(mut job: Value) -> Value {
    job["Periodic"] = job["Periodic"].is_object().into();
    job
}

type Answer = (u16, String);

fn refused(status: u16, text: &str) -> Option<Answer> {
    Some((status, text.to_owned()))
}

fn found(value: Value) -> Option<Answer> {
    Some((200, value.to_string()))
}

impl Cluster {
    pub fn new(kind: &'static str, count: usize) -> Cluster {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let cluster = Cluster::silent(kind, count, format!("http://{}", listener.local_addr().unwrap()));
        cluster.listen(move || {
            let (stream, _) = listener.accept()?;
            Ok((stream.try_clone()?, stream))
        });
        cluster
    }

    pub fn on_socket(path: &Path) -> Cluster {
        let listener = UnixListener::bind(path).unwrap();
        let cluster = Cluster::silent("service", 2, format!("unix://{}", path.display()));
        cluster.listen(move || {
            let (stream, _) = listener.accept()?;
            Ok((stream.try_clone()?, stream))
        });
        cluster
    }

    /// Serves each connection that `accept` returns, as its two directions.
    fn listen<S>(&self, accept: impl Fn() -> io::Result<(S, S)> + Send + 'static)
    where
        S: Read + Write + Send + 'static,
    {
        let cluster = self.clone();
        thread::spawn(move || {
            for (input, output) in std::iter::repeat_with(accept).flatten() {
                let cluster = cluster.clone();
                thread::spawn(move || cluster.serve(input, output));
            }
        });
    }

    fn silent(kind: &'static str, count: usize, address: String) -> Cluster {
        let started = Timestamp::now() - Duration::from_secs(86_400);
        let state = State {
            kind,
            images: vec!["web:1"],
            allocs: (0..count).map(|i| Alloc::new(i, 12, started)).collect(),
            variables: BTreeMap::new(),
            variable_limit: Some(64),
            fault: None,
            requests: 0,
            pause_first: false,
            has_leader: true,
            denials: 0,
            token_expires: None,
            clock_ahead: Duration::ZERO,
            login: None,
            deployment: None,
            fails_at_restart: None,
            evaluations: Vec::new(),
            requested_evaluations: 0,
            can_evaluate: true,
            reschedule_policy: Value::Null,
            lifecycle: Value::Null,
            is_job_stopped: false,
            other_jobs: Vec::new(),
            can_list_jobs: true,
            count: None,
            drain: None,
            drain_after_stop: None,
            can_read_nodes: true,
            first_node: Some(json!({ "ID": "n1", "Name": "n1" })),
            service: if kind == "service" { Service::OfGroup } else { Service::None },
            check_mode: "healthiness",
            interval: Duration::ZERO,
            shutdown_delay: Duration::ZERO,
            task_shutdown_delay: Duration::ZERO,
            calls: Vec::new(),
            open_restarts: 0,
            most_open_restarts: 0,
            lowest: count,
            index: 100,
        };
        Cluster { state: Arc::new(Mutex::new(state)), address }
    }

    pub fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap()
    }

    pub fn record(&self) -> BTreeMap<String, String> {
        self.state().variables["nomad-restart/web"].items.clone()
    }

    /// Keeps an allocation unhealthy after its restart. The driver then cannot go on before a slow test has acted.
    pub fn hold(&self, alloc: usize) {
        self.state().allocs[alloc].is_broken = true;
    }

    /// Lets a held allocation become healthy.
    pub fn release(&self, alloc: usize) {
        self.state().allocs[alloc].is_broken = false;
    }

    /// Waits until something is true, for a minute at most.
    pub fn until(&self, what: &str, is_so: impl Fn(&State) -> bool) {
        for _ in 0..6000 {
            if is_so(&self.state()) {
                return;
            }
            thread::sleep(Duration::from_millis(10));
        }
        panic!("never happened: {what}");
    }

    /// How often each allocation was restarted or stopped.
    pub fn is_each_restarted_once(&self) -> bool {
        let state = self.state();
        let different: BTreeSet<_> = state.calls.iter().collect();
        let is_done = |alloc: &Alloc| alloc.starts.len() == 2 || alloc.is_stopped || alloc.create_index > 100;
        different.len() == state.calls.len() && state.allocs.iter().all(is_done)
    }

    fn serve(&self, input: impl Read, mut output: impl Write) {
        let mut input = BufReader::new(input);
        loop {
            let mut first = String::new();
            let mut length = 0;
            let mut token = String::new();
            if input.read_line(&mut first).unwrap_or(0) == 0 {
                return;
            }
            loop {
                let mut line = String::new();
                if input.read_line(&mut line).unwrap_or(0) == 0 {
                    return;
                }
                match line.trim_end().split_once(": ") {
                    None => break,
                    Some((name, value)) if name.eq_ignore_ascii_case("content-length") => {
                        length = value.parse().unwrap();
                    }
                    Some((name, value)) if name.eq_ignore_ascii_case("x-nomad-token") => token = value.to_owned(),
                    Some((name, value)) if name.eq_ignore_ascii_case("authorization") => {
                        self.state().login = Some(value.into());
                    }
                    Some(_) => {}
                }
            }
            let mut body = vec![0; length];
            input.read_exact(&mut body).unwrap();
            let mut words = first.split(' ');
            let method = words.next().unwrap();
            let target = words.next().unwrap();
            let Some((status, text)) = self.answer(method, target, &token, &body) else { return };
            let now = Timestamp::now() + self.state().clock_ahead;
            let date = jiff::fmt::rfc2822::to_string(&now.to_zoned(jiff::tz::TimeZone::UTC)).unwrap();
            let head = format!("HTTP/1.1 {status} X\r\nDate: {date}\r\nContent-Length: {}\r\n\r\n", text.len());
            if output.write_all((head + &text).as_bytes()).is_err() {
                return;
            }
        }
    }

    /// `None` breaks the connection.
    fn answer(&self, method: &str, target: &str, token: &str, body: &[u8]) -> Option<Answer> {
        let fault = {
            let mut state = self.state();
            state.requests += 1;
            state.fault.filter(|(number, _)| *number == state.requests).map(|(_, fault)| fault)
        };
        match fault {
            None => self.act(method, target, token, body),
            Some(Fault::LoseAnswer) => self.act(method, target, token, body).and(None),
            Some(Fault::LoseRequest) => None,
            Some(Fault::Refuse) => refused(500, "No cluster leader"),
        }
    }

    fn act(&self, method: &str, target: &str, token: &str, body: &[u8]) -> Option<Answer> {
        if token != "secret-token" {
            return refused(403, "Permission denied");
        }
        let (path, query) = target.split_once('?').unwrap();
        let query: BTreeMap<&str, &str> = query.split('&').filter_map(|pair| pair.split_once('=')).collect();
        let parts: Vec<&str> = path.split_once("/v1/").unwrap().1.split('/').collect();
        let mut state = self.state();
        if !state.has_leader {
            return refused(500, "No cluster leader");
        }
        if state.token_expires.is_some_and(|time| time <= Timestamp::now()) {
            let is_explained = matches!(parts[0], "acl" | "var");
            return if is_explained { refused(500, "ACL token expired") } else { refused(403, "Permission denied") };
        }
        if state.denials > 0 {
            state.denials -= 1;
            return refused(403, "Permission denied");
        }
        state.advance_drain();
        state.measure();
        match (method, &parts[..]) {
            ("GET", ["acl", "token", "self"]) => {
                found(json!({ "SecretID": token, "ExpirationTime": state.token_expires }))
            }
            ("GET", ["job", "web"]) => found(state.job(state.images.len() - 1)),
            ("GET", ["allocation", id]) => {
                found(json!({ "Job": state.job(state.allocs.iter().find(|alloc| alloc.id == *id)?.version) }))
            }
            ("GET", ["job", id]) => match state.other_jobs.iter().find(|job| job["ID"] == id.replace("%2F", "/")) {
                Some(job) => found(job.clone()),
                None => refused(404, "job not found"),
            },
            ("GET", ["job", id, "allocations"]) if *id != "web" => found(json!([])),
            ("GET", ["jobs"]) if !state.can_list_jobs => refused(403, "Permission denied"),
            ("GET", ["jobs"]) => {
                let prefix = query["prefix"].replace("%2F", "/");
                let jobs = state.other_jobs.iter().filter(|job| job["ID"].as_str().unwrap().starts_with(&prefix));
                found(jobs.cloned().map(as_listed).collect())
            }
            ("GET", ["deployment", "allocations", _]) => {
                let deployed = state.allocs.iter().filter(|alloc| alloc.is_in_deployment);
                found(deployed.map(|alloc| alloc.json(state.kind)).collect())
            }
            ("GET", ["job", _, "allocations"]) => {
                found(state.allocs.iter().map(|alloc| alloc.json(state.kind)).collect())
            }
            ("GET", ["job", _, "deployment"]) => {
                found(state.deployment.map_or(Value::Null, |status| json!({ "ID": "3be8f164-16e6", "Status": status })))
            }
            ("GET", ["nodes" | "node", ..]) if !state.can_read_nodes => refused(403, "Permission denied"),
            ("GET", ["nodes"]) => {
                let second = json!({ "ID": "n2", "Name": "n2", "Drain": state.drain.is_some() });
                found(state.first_node.iter().cloned().chain([second]).collect())
            }
            ("GET", ["node", "n1"]) if state.first_node.is_none() => refused(404, "node not found"),
            ("PUT", ["job", _, "evaluate"]) if !state.can_evaluate => refused(403, "Permission denied"),
            ("PUT", ["job", _, "evaluate"]) => {
                state.requested_evaluations += 1;
                found(json!({ "EvalID": "2dbf554a" }))
            }
            ("GET", ["node", "n2"]) => {
                let strategy =
                    state.drain.map(|drain| json!({ "IgnoreSystemJobs": drain == Drain::IgnoringSystemJobs }));
                found(json!({ "ID": "n2", "Name": "n2", "DrainStrategy": strategy }))
            }
            ("GET", ["job", _, "services"]) => found(state.registrations()),
            ("GET", ["job", _, "evaluations"]) => found(json!(state.evaluations)),
            ("GET", ["client", "allocation", id, "checks"]) => {
                match state.allocs.iter().find(|alloc| alloc.id == *id)? {
                    alloc if alloc.is_unreachable => refused(404, "No path to node"),
                    alloc => found(alloc.check(state.check_mode)),
                }
            }
            ("PUT", ["client", "allocation", id, "restart"]) => {
                let delay = state.shutdown_delay;
                let Some(i) = state.allocs.iter().position(|alloc| alloc.id == *id) else {
                    return refused(404, &format!("Unknown allocation {id:?}"));
                };
                let alloc = &mut state.allocs[i];
                if alloc.is_unreachable {
                    return refused(404, "No path to node");
                }
                alloc.is_complete = alloc.ends_first;
                if alloc.is_stopped || alloc.is_complete {
                    return refused(500, "restart of an alloc that should not run");
                }
                state.restart(i);
                state.calls.push((*id).to_owned());
                state.open_restarts += 1;
                state.most_open_restarts = state.most_open_restarts.max(state.open_restarts);
                drop(state);
                thread::sleep(delay + KILL);
                self.state().open_restarts -= 1;
                found(json!({ "Index": 0 }))
            }
            ("PUT", ["allocation", id, "stop"]) => {
                let i = state.allocs.iter().position(|alloc| alloc.id == *id)?;
                state.stop(i, Stop::Migration);
                state.drain = state.drain_after_stop.take().or(state.drain);
                state.calls.push((*id).to_owned());
                found(json!({ "EvalID": "2dbf554a", "Index": state.index }))
            }
            (_, ["var" | "vars", ..]) if state.variable_limit.is_none() => refused(404, ""),
            ("GET", ["vars"]) => {
                found(state.variables.keys().map(|path| json!({ "Namespace": "default", "Path": path })).collect())
            }
            ("GET", ["var", rest @ ..]) => {
                let path = rest.join("/");
                let newer_than: u64 = query.get("index").map_or(0, |index| index.parse().unwrap());
                let since = Timestamp::now();
                while state.variable(&path).is_some_and(|(index, _)| index <= newer_than)
                    && ago(since) < Duration::from_secs(1)
                {
                    drop(state);
                    thread::sleep(Duration::from_millis(20));
                    state = self.state();
                }
                match state.variable(&path) {
                    Some((_, variable)) => found(variable),
                    None => refused(404, "variable not found"),
                }
            }
            ("PUT", ["var", rest @ ..]) => {
                let path = rest.join("/");
                let body: Value = serde_json::from_slice(body).unwrap();
                let items = body["Items"].as_object().unwrap();
                let size: usize = items.iter().map(|(key, text)| key.len() + text.as_str().unwrap().len()).sum();
                let limit = state.variable_limit?;
                if size > limit << 10 {
                    return refused(500, &format!("variables are limited to {limit}KiB in total size"));
                }
                if std::mem::take(&mut state.pause_first) {
                    let mut items = state.variables[&path].items.clone();
                    items.insert("status".into(), "paused".into());
                    state.put(&path, items);
                }
                let (index, present) = state.variable(&path).unwrap_or((0, Value::Null));
                if query["cas"] != index.to_string() {
                    return refused(409, &present.to_string());
                }
                let items = ["id", "status", "job"].map(|key| body["Items"][key].as_str().unwrap());
                let label = ["nomad-restart", items[0], items[1], query["cas"], items[2]].join("%3A");
                assert_eq!(query["idempotency_token"], label);
                state.put(&path, serde_json::from_value(body["Items"].clone()).unwrap());
                found(state.variable(&path)?.1)
            }
            _ => refused(404, "page not found"),
        }
    }
}
