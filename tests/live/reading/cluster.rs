//! An agent with the namespace `shop`, two read tokens, a proxy that records requests, and a server for health checks.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::process::Command;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};

use serde_json::{Value, json};

use crate::agent::{Agent, eventually, stdout_of, text};

/// A job with one task, which Nomad gives up after its first failure.
#[derive(Clone)]
pub struct JobFile {
    pub name: &'static str,
    kind: &'static str,
    command: &'static str,
    script: String,
    memory: u32,
    /// The seconds that an allocation has to become healthy.
    deadline: u32,
    top: String,
    group: String,
    task: String,
}

impl JobFile {
    pub fn service(name: &'static str, script: &str) -> Self {
        let (top, group, task) = Default::default();
        JobFile {
            name,
            kind: "service",
            command: "/bin/sh",
            script: script.into(),
            memory: 32,
            deadline: 25,
            top,
            group,
            task,
        }
    }

    pub fn batch(name: &'static str, script: &str) -> Self {
        JobFile { kind: "batch", ..JobFile::service(name, script) }
    }

    pub fn system(name: &'static str, script: &str) -> Self {
        JobFile { kind: "system", ..JobFile::service(name, script) }
    }

    pub fn with_command(self, command: &'static str) -> Self {
        JobFile { command, ..self }
    }

    pub fn with_memory(self, memory: u32) -> Self {
        JobFile { memory, ..self }
    }

    pub fn patient(self) -> Self {
        JobFile { deadline: 300, ..self }
    }

    pub fn at_top(self, block: &str) -> Self {
        JobFile { top: block.into(), ..self }
    }

    pub fn in_task(self, block: &str) -> Self {
        JobFile { task: block.into(), ..self }
    }

    fn hcl(&self) -> String {
        let JobFile { name, kind, command, script, memory, deadline, top, group, task } = self;
        let update = format!(
            "update {{\nmin_healthy_time = \"1s\"\nhealthy_deadline = \"{deadline}s\"\nprogress_deadline = \"{}s\"\n}}",
            deadline + 2
        );
        let update = if *kind == "service" { &*update } else { "" };
        let reschedule = if *kind == "system" { "" } else { "reschedule {\nattempts = 0\nunlimited = false\n}" };
        format!(
            "job \"{name}\" {{\nnamespace = \"shop\"\ntype = \"{kind}\"\n{top}\ngroup \"app\" {{\n{update}\n{reschedule}\n{group}\n\
             restart {{\nattempts = 0\nmode = \"fail\"\n}}\ntask \"app\" {{\ndriver = \"raw_exec\"\n{task}\n\
             config {{\ncommand = \"{command}\"\nargs = [\"-c\", \"{script}\"]\n}}\n\
             resources {{\ncpu = 20\nmemory = {memory}\n}}\n}}\n}}\n}}\n"
        )
    }
}

pub struct Reply {
    pub code: i32,
    pub stdout: String,
    pub stderr: String,
}

impl Reply {
    /// Runs raftscope with these variables alone.
    pub fn of(variables: &[(&str, &str)], line: &str) -> Self {
        let mut command = Command::new(env!("CARGO_BIN_EXE_raftscope"));
        let output = command.env_clear().envs(variables.iter().copied()).args(line.split(' ')).output().unwrap();
        let [stdout, stderr] = [output.stdout, output.stderr].map(|bytes| String::from_utf8(bytes).unwrap());
        Reply { code: output.status.code().unwrap(), stdout, stderr }
    }

    pub fn problems(&self) -> Vec<Value> {
        let report: Value = serde_json::from_str(&self.stdout).unwrap_or_else(|_| panic!("{}", self.stderr));
        report["problems"].as_array().unwrap().clone()
    }
}

pub struct Cluster {
    pub agent: Agent,
    /// The secret of a token with the recommended policy.
    pub recommended: String,
    /// The secret of a token with the policy `read` in `shop`.
    pub narrow: String,
    proxy: String,
    /// All that raftscope has sent.
    sent: Arc<Mutex<Vec<Vec<u8>>>>,
    is_cart_broken: Arc<AtomicBool>,
}

impl Cluster {
    pub fn start(version: &str) -> Self {
        let agent = Agent::start(version);
        agent.send("POST", "namespace/shop", &json!({"Name": "shop"})).unwrap();
        let token = |name: &str, rules: &str| {
            agent.send("POST", &format!("acl/policy/{name}"), &json!({"Name": name, "Rules": rules})).unwrap();
            let token = agent.send("POST", "acl/token", &json!({"Type": "client", "Policies": [name]})).unwrap();
            text(&token, "SecretID").to_owned()
        };
        let recommended = token("recommended", include_str!("../../../deploy/nomad/raftscope-read.policy.hcl"));
        let narrow = token("narrow", "namespace \"shop\" { policy = \"read\" }");
        let sent = Arc::<Mutex<Vec<Vec<u8>>>>::default();
        let nomad = agent.ports.http;
        let record = sent.clone();
        let proxy = format!("http://127.0.0.1:{}", listen(move |client| forward(client, nomad, &record)));
        Cluster { agent, recommended, narrow, proxy, sent, is_cart_broken: Arc::default() }
    }

    /// Gives the job a check of this path. The test answers it: `/ok` always passes, and `/cart` until it is broken.
    pub fn with_check(&self, job: JobFile, path: &str) -> JobFile {
        let is_broken = self.is_cart_broken.clone();
        let port = listen(move |mut stream| {
            let head = BufReader::new(&stream).lines().map_while(Result::ok).take_while(|line| !line.is_empty());
            let head: String = head.into_iter().collect();
            let passes =
                head.starts_with("GET /ok") || (head.starts_with("GET /cart") && !is_broken.load(Ordering::SeqCst));
            let (status, body) = if passes { ("200 OK", "fine") } else { ("503 Unavailable", "out of order") };
            let _ = write!(stream, "HTTP/1.0 {status}\r\nContent-Length: {}\r\n\r\n{body}", body.len());
        });
        let group = format!(
            "network {{\nport \"http\" {{\nstatic = {port}\n}}\n}}\nservice {{\nname = \"{}\"\nport = \"http\"\nprovider = \"nomad\"\n\
             check {{\nname = \"alive\"\ntype = \"http\"\npath = \"{path}\"\ninterval = \"1s\"\ntimeout = \"20s\"\n}}\n}}",
            job.name
        );
        JobFile { group, ..job }
    }

    pub fn break_cart(&self) {
        self.is_cart_broken.store(true, Ordering::SeqCst);
    }

    pub fn submit(&self, job: &JobFile) {
        self.agent.write("job.hcl", job.hcl());
        stdout_of(&mut self.agent.nomad(self.agent.root_secret(), "job run -detach job.hcl"));
    }

    pub fn get(&self, path: &str) -> Value {
        self.agent.get(&format!("{path}?namespace=shop"))
    }

    pub fn post(&self, path: &str, body: &Value) -> Value {
        self.agent.send("POST", &format!("{path}?namespace=shop"), body).unwrap()
    }

    pub fn await_deployment(&self, job: &str, status: &str) {
        let has_status = || (self.get(&format!("job/{job}/deployment"))["Status"] == status).then_some(());
        eventually(has_status).unwrap_or_else(|| panic!("the deployment of {job} is not {status}"));
    }

    /// Runs raftscope with `--live` through the proxy, and fails if it prints a secret.
    pub fn read_live(&self, token: &str, line: &str) -> Reply {
        let reply = Reply::of(&[("NOMAD_ADDR", &self.proxy), ("NOMAD_TOKEN", token)], &format!("{line} --live"));
        let printed = format!("{}{}", reply.stdout, reply.stderr);
        assert!(!printed.contains(token) && !printed.contains("hush"), "{printed}");
        reply
    }

    pub fn doctor_of_backup(&self) -> Reply {
        Reply::of(&[], &format!("doctor --json {}", self.agent.save_backup("backup.snap")))
    }

    /// Returns the first line of each request. A body would begin a request of its own here.
    pub fn requests(&self) -> Vec<String> {
        let sent = String::from_utf8(self.sent.lock().unwrap().concat()).unwrap();
        sent.split_terminator("\r\n\r\n").map(|head| head.lines().next().unwrap().to_owned()).collect()
    }
}

/// Serves each connection to a new port on a thread of its own.
pub fn listen(serve: impl Fn(TcpStream) + Clone + Send + 'static) -> u16 {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let port = listener.local_addr().unwrap().port();
    std::thread::spawn(move || {
        for stream in listener.incoming().flatten() {
            let serve = serve.clone();
            std::thread::spawn(move || serve(stream));
        }
    });
    port
}

fn forward(mut client: TcpStream, port: u16, sent: &Mutex<Vec<Vec<u8>>>) {
    let mut server = TcpStream::connect(("127.0.0.1", port)).unwrap();
    let mut answers = server.try_clone().unwrap();
    let mut back = client.try_clone().unwrap();
    std::thread::spawn(move || std::io::copy(&mut answers, &mut back));
    let position = {
        let mut sent = sent.lock().unwrap();
        sent.push(Vec::new());
        sent.len() - 1
    };
    let mut buffer = [0; 4096];
    while let Ok(count @ 1..) = client.read(&mut buffer) {
        sent.lock().unwrap()[position].extend(&buffer[..count]);
        if server.write_all(&buffer[..count]).is_err() {
            break;
        }
    }
    let _ = server.shutdown(Shutdown::Both);
}
