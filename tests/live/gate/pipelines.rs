//! Runs the commands of the sample pipelines in `docs/ci/`, with the policies that are shipped beside them.

use std::process::Output;

use super::*;
use crate::http;
use crate::process::{AgentProcess, Ports, RARE_GO_GC, Role, Settings};

const DEPLOY_FILES: [&str; 2] = ["github-deploy.yml", "gitlab-deploy.yml"];

const JOB_FILE: &str = r#"job "pay" {
  namespace = "prod"
  group "app" {
    update {
      min_healthy_time = "1s"
    }
    task "main" {
      driver = "raw_exec"
      config {
        command = "/bin/sleep"
        args    = ["3600"]
      }
    }
  }
}"#;

/// Runs the steps after the installation until one fails, and returns the last exit code and all output.
/// `setting` gives the repository's secrets and variables, and `environment` has the runner's own variables.
fn run_steps(
    file: &str,
    checkout: &Path,
    setting: impl Fn(&str) -> String,
    environment: &[(&str, &str)],
) -> (Option<i32>, String) {
    let source = fs::read_to_string(Path::new(env!("CARGO_MANIFEST_DIR")).join("docs/ci").join(file)).unwrap();
    let yaml: Value = serde_saphyr::from_str(&source).unwrap();
    let job = yaml.get("jobs").unwrap_or(&yaml).as_object().unwrap().values().next().unwrap();
    let mut printed = String::new();
    for step in steps_of(job) {
        let Some(script) = command_of(&step) else { continue };
        let mut shell = Command::new("sh");
        shell.args(["-euc", script]).current_dir(checkout).env_clear().env("PATH", search_path());
        shell.envs([RARE_GO_GC]).envs(environment.iter().copied());
        if step.is_string() {
            // GitLab gives the script all variables that the comments of the file ask for.
            let names = ["NOMAD_ADDR", "NOMAD_TOKEN", "GATE_TOKEN", "AUDIT_TOKEN"].into_iter();
            shell.envs(names.filter(|name| source.contains(&format!(" {name}"))).map(|name| (name, setting(name))));
        }
        for (name, value) in [&job["env"], &step["env"]].into_iter().filter_map(Value::as_object).flatten() {
            let (_, key) = value.as_str().unwrap().trim_end_matches(" }}").split_once('.').unwrap();
            shell.env(name, setting(key));
        }
        let Output { status, stdout, stderr } = shell.output().unwrap();
        printed.push_str(&String::from_utf8([stderr, stdout].concat()).unwrap());
        if !status.success() {
            return (status.code(), printed);
        }
    }
    (Some(0), printed)
}

/// GitHub starts a shell for each step. GitLab runs all lines of a script in one shell, so they count as one step.
fn steps_of(job: &Value) -> Vec<Value> {
    match job["script"].as_array() {
        Some(lines) => vec![lines.iter().filter_map(command_of).collect::<Vec<_>>().join("\n").into()],
        None => job["steps"].as_array().unwrap().clone(),
    }
}

/// Returns the shell command of a step, unless it installs raftscope.
fn command_of(step: &Value) -> Option<&str> {
    step.get("run").unwrap_or(step).as_str().filter(|line| !line.starts_with("cargo install"))
}

struct Runner {
    pipeline: Pipeline,
    audit_token: String,
}

impl Runner {
    /// Returns the value of a secret or a variable of the repository. Only the token that submits the job may write.
    fn setting(&self, name: &str) -> String {
        match name {
            "NOMAD_ADDR" => format!("http://127.0.0.1:{}", self.pipeline.agent.ports.http),
            "NOMAD_TOKEN" => self.pipeline.agent.root_secret().to_owned(),
            "GATE_TOKEN" => self.pipeline.token.clone(),
            "AUDIT_TOKEN" => self.audit_token.clone(),
            other => panic!("{other} is unknown"),
        }
    }

    #[track_caller]
    fn ends_with(&self, file: &str, code: i32, words: &str) {
        self.ends_in(self.pipeline.agent.path("").as_ref(), file, code, words);
    }

    #[track_caller]
    fn deploys(&self, job: &str, file: &str, code: i32, words: &str) {
        let checkout = tempfile::tempdir().unwrap();
        fs::write(checkout.path().join("pay.nomad.hcl"), job).unwrap();
        self.ends_in(checkout.path(), file, code, words);
    }

    #[track_caller]
    fn ends_in(&self, checkout: &Path, file: &str, code: i32, words: &str) {
        let (status, printed) = run_steps(file, checkout, |name| self.setting(name), &[]);
        assert!(status == Some(code) && printed.contains(words), "{file}: {status:?}: {printed}");
    }
}

/// A parent that is purged and registered again while its child runs gets a negative count when the child ends.
fn break_a_count(pipeline: &Pipeline) {
    let parent = job("sweep", "batch", GOOD_SCRIPT, json!({ "ParameterizedJob": {} }));
    pipeline.submit(&parent);
    let dispatched = pipeline.agent.send("POST", "job/sweep/dispatch?namespace=prod", &json!({})).unwrap();
    let child = text(&dispatched, "DispatchedJobID");
    pipeline.wait_for(child, "allocations", |row| row["ClientStatus"] == "running");
    pipeline.nomad("job stop -detach -purge -yes sweep");
    pipeline.submit(&parent);
    pipeline.nomad(&format!("job stop -detach -yes {child}"));
    let is_broken = || pipeline.agent.get("job/sweep/summary?namespace=prod")["Children"]["Running"] == -1;
    eventually(|| is_broken().then_some(())).expect("the count stays right");
}

#[test]
#[ignore = "needs Nomad 1.11.3"]
fn the_sample_pipelines_work_with_their_policies() {
    let pipeline = Pipeline::start();
    let audit_token = pipeline.token_with("audit", include_str!("../../../docs/ci/audit.policy.hcl"));
    let runner = Runner { pipeline, audit_token };
    let agent = &runner.pipeline.agent;
    let runner = &runner;
    thread::scope(|scope| {
        // Each pipeline loses a race with a good file, and then both submit the same file.
        for (version, file) in DEPLOY_FILES.into_iter().enumerate() {
            let job = JOB_FILE.replace("3600", &format!("100{version}"));
            scope.spawn(move || runner.deploys(&job, file, 1, &format!("version {} replaced it", version + 1)));
            let current = || agent.send("GET", "job/pay?namespace=prod", &Value::Null).ok();
            eventually(|| current().filter(|job| job["Version"] == version)).expect("the job is not submitted");
        }
        for file in DEPLOY_FILES {
            scope.spawn(move || runner.deploys(JOB_FILE, file, 0, "prod/pay passes"));
        }
    });

    for file in ["github.yml", "gitlab.yml"] {
        runner.ends_with(file, 0, "");
    }
    break_a_count(&runner.pipeline);
    for file in ["github.yml", "gitlab.yml"] {
        runner.ends_with(file, 1, "prod/sweep: Running is -1");
    }
    let sarif: Value = serde_json::from_str(&agent.read("audit.sarif")).unwrap();
    assert!(sarif["runs"][0]["results"][0]["message"].to_string().contains("sweep"), "{sarif}");
    assert!(agent.read("audit.xml").contains("<failure "));
}

const JOB_SECRET: &str = "correct-horse";

/// The only server of a region, with the namespaces `prod` and `dev` and without ACLs.
struct Region {
    name: &'static str,
    ports: Ports,
    _process: AgentProcess,
}

impl Region {
    fn federate(names: [&'static str; 2], dir: &Path) -> [Self; 2] {
        let regions = names.map(|name| {
            let ports = Ports::free();
            let more = &format!("region = {name:?}");
            let settings = Settings { version: VERSION, name, role: Role::Server, ports, more };
            Region { name, ports, _process: AgentProcess::spawn_without_acls(&settings, &dir.join(name)) }
        });
        for region in &regions {
            for namespace in ["prod", "dev"] {
                region.send("POST", "namespace", &json!({ "Name": namespace }));
            }
        }
        let [first, second] = &regions;
        first.send("POST", &format!("agent/join?address=127.0.0.1:{}", second.ports.serf), &Value::Null);
        for (from, to) in [(first, second), (second, first)] {
            from.send("GET", &format!("jobs?region={}", to.name), &Value::Null);
        }
        regions
    }

    /// Repeats a request until it succeeds.
    fn send(&self, method: &str, path: &str, body: &Value) -> Value {
        eventually(|| http::request(self.ports.http, "", method, path, body).ok()).expect(path).body
    }

    /// Purges the job `pay` from all namespaces, and returns where it was, such as `eu/prod`.
    fn purge(&self) -> Vec<String> {
        let mut places = Vec::new();
        for job in self.send("GET", "jobs?namespace=*", &Value::Null).as_array().unwrap() {
            let namespace = text(job, "Namespace");
            self.send("DELETE", &format!("job/pay?purge=true&namespace={namespace}"), &Value::Null);
            places.push(format!("{}/{namespace}", self.name));
        }
        places
    }

    /// Runs a pipeline against this server, with `lines` in the job file, and checks that no secret leaks.
    /// The job has a count of 0, so a gate that finds it says so at once. A pass would take 30 seconds.
    fn deploy(&self, file: &str, lines: &str, environment: &[(&str, &str)]) -> (Option<i32>, String) {
        let job = format!(
            r#"job "pay" {{
  {lines}
  group "app" {{
    count = 0
    task "main" {{
      driver = "raw_exec"
      env {{ PASSWORD = "{JOB_SECRET}\n%s" }}
      config {{ command = "/bin/true" }}
    }}
  }}
}}"#
        );
        let checkout = tempfile::tempdir().unwrap();
        fs::write(checkout.path().join("pay.nomad.hcl"), job).unwrap();
        let setting = |name: &str| match name {
            "NOMAD_ADDR" => format!("http://127.0.0.1:{}", self.ports.http),
            _ => String::new(),
        };
        let (code, printed) = run_steps(file, checkout.path(), setting, environment);
        assert!(!printed.contains(JOB_SECRET), "{file}: {printed}");
        for entry in fs::read_dir(checkout.path()).unwrap() {
            let path = entry.unwrap().path();
            let is_answer =
                path.ends_with("submission.json") && !fs::read_to_string(&path).unwrap().contains(JOB_SECRET);
            assert!(is_answer || path.ends_with("pay.nomad.hcl"), "{file} leaves {}", path.display());
        }
        (code, printed)
    }
}

#[test]
#[ignore = "needs Nomad 1.11.3"]
fn the_sample_pipelines_submit_and_watch_where_nomad_job_run_would() {
    let dir = tempfile::tempdir().unwrap();
    let [global, eu] = &Region::federate(["global", "eu"], dir.path());
    let purge = || [global.purge(), eu.purge()].concat();
    let to_global = [("NOMAD_REGION", "global"), ("NOMAD_NAMESPACE", "dev")].as_slice();
    let to_eu = [("NOMAD_REGION", "eu"), ("NOMAD_NAMESPACE", "dev")].as_slice();
    // The last column is where `nomad job run` puts the job in Nomad 1.7.7 and 1.11.3.
    let accepted = [
        (global, "region = \"eu\"\nnamespace = \"prod\"", to_global, "eu/prod"),
        (global, "region = \"global\"\nnamespace = \"default\"", to_eu, "global/default"),
        (global, "", to_eu, "eu/dev"),
        (eu, "", &[], "eu/default"),
        (eu, "region = \"global\"", &[], "eu/default"),
        (eu, "", to_global, "eu/dev"),
    ];
    let refused = [
        ("region = \"us\"", 2, "No path to region"),
        ("region = \"eu&x=$(touch ran)\"", 2, "No path to region"),
        ("namespace = \"-h $(touch ran)\"", 2, "nonexistent namespace"),
        ("region =", 1, "Invalid expression"),
    ];
    for file in DEPLOY_FILES {
        for (agent, lines, environment, place) in accepted {
            let (code, printed) = agent.deploy(file, lines, environment);
            let context = format!("{file} at {} with {lines:?} and {environment:?}: {printed}", agent.name);
            assert_eq!(purge(), [place], "{context}");
            assert!(code == Some(1) && printed.contains("every group has a count of 0"), "{context}");
        }
        // The gate must not judge an earlier version in place of a refused one.
        global.deploy(file, "", to_global);
        for (lines, expected, words) in refused {
            let (code, printed) = global.deploy(file, lines, to_global);
            assert!(code == Some(expected) && printed.contains(words), "{file} with {lines:?}: {code:?}: {printed}");
        }
        assert_eq!(purge(), ["global/dev"], "{file}");
    }
}
