//! Runs the commands of the sample pipelines in `docs/ci/`, with the policies that are shipped beside them.

use std::process::Output;

use super::*;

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

    /// Runs the steps after the installation, and returns the output of the first that fails, or else of the last.
    fn run(&self, file: &str, checkout: &Path) -> Output {
        let source = fs::read_to_string(Path::new(env!("CARGO_MANIFEST_DIR")).join("docs/ci").join(file)).unwrap();
        let yaml: Value = serde_saphyr::from_str(&source).unwrap();
        let job = yaml.get("jobs").unwrap_or(&yaml).as_object().unwrap().values().next().unwrap();
        let mut last = None;
        for step in job.get("steps").unwrap_or(&job["script"]).as_array().unwrap() {
            let line = step.get("run").unwrap_or(step).as_str().filter(|line| !line.starts_with("cargo install"));
            let Some(line) = line else { continue };
            let mut shell = Command::new("sh");
            shell.args(["-euc", line]).current_dir(checkout).env_clear().env("PATH", search_path());
            if step.is_string() {
                // GitLab gives each step all variables that the comments of the file ask for.
                let names = ["NOMAD_ADDR", "NOMAD_TOKEN", "GATE_TOKEN", "AUDIT_TOKEN"].into_iter();
                shell.envs(
                    names.filter(|name| source.contains(&format!(" {name}"))).map(|name| (name, self.setting(name))),
                );
            }
            for (name, value) in [&job["env"], &step["env"]].into_iter().filter_map(Value::as_object).flatten() {
                let (_, setting) = value.as_str().unwrap().trim_end_matches(" }}").split_once('.').unwrap();
                shell.env(name, self.setting(setting));
            }
            if !last.insert(shell.output().unwrap()).status.success() {
                break;
            }
        }
        last.unwrap()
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
        let Output { status, stdout, stderr } = self.run(file, checkout);
        let printed = String::from_utf8([stderr, stdout].concat()).unwrap();
        assert!(status.code() == Some(code) && printed.contains(words), "{file}: {status}: {printed}");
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
    let files = ["github-deploy.yml", "gitlab-deploy.yml"];
    thread::scope(|scope| {
        // Each pipeline loses a race with a good file, and then both submit the same file.
        for (version, file) in files.into_iter().enumerate() {
            let job = JOB_FILE.replace("3600", &format!("100{version}"));
            scope.spawn(move || runner.deploys(&job, file, 1, &format!("version {} replaced it", version + 1)));
            let current = || agent.send("GET", "job/pay?namespace=prod", &Value::Null).ok();
            eventually(|| current().filter(|job| job["Version"] == version)).expect("the job is not submitted");
        }
        for file in files {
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
