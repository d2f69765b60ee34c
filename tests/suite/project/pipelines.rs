//! `docs/ci.md`: the pipeline script runs, and so does every command of the page's examples, on a stand-in for a server.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};

use crate::support::commands::{check_sarif, check_schema, fixture};
use serde_json::Value;
use tempfile::TempDir;

/// A checkout of a repository that has the script where the page has it, and a `PATH` with raftscope.
struct Runner {
    dir: TempDir,
}

impl Runner {
    fn new() -> Self {
        let dir = tempfile::tempdir().unwrap();
        let (docs, bin) = (dir.path().join("docs/ci"), dir.path().join("bin"));
        fs::create_dir_all(&docs).unwrap();
        fs::create_dir_all(&bin).unwrap();
        fs::copy(root().join("docs/ci/audit.sh"), docs.join("audit.sh")).unwrap();
        let program = |name: &str, script: String| {
            let path = bin.join(name);
            fs::write(&path, format!("#!/bin/sh\nset -eu\n{script}\n")).unwrap();
            let made = Command::new("chmod").arg("+x").arg(path).status().unwrap();
            assert!(made.success());
        };
        program("raftscope", format!("exec '{}' \"$@\"", env!("CARGO_BIN_EXE_raftscope")));
        program(
            "cargo",
            r#"install="install --locked --git $RAFTSCOPE_GIT_URL raftscope"
[ "$*" = "$install" ] || [ "$*" = "$install --rev $RAFTSCOPE_COMMIT" ]
mkdir -p "$HOME/.cargo/bin"
mv uninstalled "$HOME/.cargo/bin/raftscope""#
                .to_owned(),
        );
        Runner { dir }
    }

    /// raftscope is missing until the pipeline installs it with the stand-in for `cargo`.
    fn without_raftscope() -> Self {
        let runner = Runner::new();
        fs::rename(runner.path("bin/raftscope"), runner.path("uninstalled")).unwrap();
        runner
    }

    fn path(&self, name: &str) -> PathBuf {
        self.dir.path().join(name)
    }

    /// Runs a line as a pipeline does: in a shell that stops at the first failure, in the checkout.
    fn run_in_shell(&self, line: &str, data: &str) -> Output {
        let path = format!("{0}/bin:{0}/.cargo/bin:{1}", self.dir.path().display(), std::env::var("PATH").unwrap());
        Command::new("sh")
            .args(["-euc", line])
            .current_dir(self.dir.path())
            .env_clear()
            .env("PATH", path)
            .env("HOME", self.dir.path())
            .env("RAFTSCOPE_GIT_URL", "file:///raftscope.git")
            .env("RAFTSCOPE_COMMIT", "174e3611")
            .env("NOMAD_DATA", data)
            .output()
            .unwrap()
    }

    #[track_caller]
    fn run_to(&self, code: i32, line: &str, data: &str) -> String {
        let ran = self.run_in_shell(line, data);
        let text = |bytes: &[u8]| String::from_utf8(bytes.to_vec()).unwrap();
        assert_eq!(ran.status.code(), Some(code), "{line}\n{}\n{}", text(&ran.stdout), text(&ran.stderr));
        text(&ran.stdout)
    }

    /// The reports that the script leaves, each in its format.
    fn check_reports(&self) {
        let read = |name: &str| fs::read_to_string(self.path("reports").join(name)).unwrap();
        check_schema("audit", &serde_json::from_str(&read("audit.json")).unwrap());
        check_sarif(&serde_json::from_str(&read("audit.sarif")).unwrap());
        assert!(read("audit.xml").contains("<testcase "));
        assert!(read("audit.txt").contains("replayed as Nomad"));
        assert!(self.path("reports/ledger.db").exists());
    }
}

fn root() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR"))
}

/// A data dir whose `server/raft` is a fixture's log.
fn data_dir(case: &str) -> TempDir {
    let dir = tempfile::tempdir().unwrap();
    let raft = dir.path().join("server/raft");
    fs::create_dir_all(&raft).unwrap();
    fs::copy(Path::new(&fixture(case)).join("raft.db"), raft.join("raft.db")).unwrap();
    dir
}

fn script(data: &TempDir, rest: &str) -> String {
    format!("sh docs/ci/audit.sh {}/server/raft reports {rest}", data.path().display())
}

#[test]
#[ignore = "slow"]
fn the_script_ends_as_the_audit_does_and_leaves_every_report() {
    for (case, code) in [("oracles/healthy", 0), ("oracles/waiting_child_stopped", 1), ("oracles/unknown_types", 3)] {
        let (runner, data) = (Runner::new(), data_dir(case));
        // The second time the ledger is there.
        for _ in 0..2 {
            let told = runner.run_to(code, &script(&data, ""), "");
            assert_eq!(told, fs::read_to_string(runner.path("reports/audit.txt")).unwrap());
            runner.check_reports();
        }
    }
    let runner = Runner::new();
    runner.run_to(2, "sh docs/ci/audit.sh nowhere reports", "");
    runner.run_to(2, "sh docs/ci/audit.sh nowhere", "");
}

#[test]
fn a_failed_step_of_the_script_is_no_wrong_count_and_leaves_no_old_report() {
    let runner = Runner::new();
    fs::create_dir_all(runner.path("reports/ledger.new/cannot-be-removed")).unwrap();
    fs::write(runner.path("reports/audit.xml"), "from the last run").unwrap();
    runner.run_to(2, &script(&data_dir("oracles/healthy"), ""), "");
    assert!(!runner.path("reports/audit.xml").exists());
}

#[test]
#[ignore = "slow"]
fn the_script_fails_once_for_each_fault_if_asked_to() {
    let (runner, data) = (Runner::new(), data_dir("oracles/waiting_child_stopped"));
    for code in [1, 0] {
        runner.run_to(code, &script(&data, "--fail-on new"), "");
        runner.check_reports();
        // All four reports know what was known.
        let sarif: Value = serde_json::from_slice(&fs::read(runner.path("reports/audit.sarif")).unwrap()).unwrap();
        let state = if code == 1 { "new" } else { "unchanged" };
        assert_eq!(sarif["runs"][0]["results"][0]["baselineState"], state);
        let junit = fs::read_to_string(runner.path("reports/audit.xml")).unwrap();
        assert_eq!(junit.contains("<failure "), code == 1);
    }
}

fn shell_examples() -> Vec<String> {
    let pages = ["docs/counts.md", "docs/ci.md"].map(|page| fs::read_to_string(root().join(page)).unwrap()).concat();
    pages.split("```sh\n").skip(1).map(|rest| rest.split("\n```").next().unwrap().to_owned()).collect()
}

#[test]
#[ignore = "slow"]
fn every_shell_example_runs() {
    let examples = shell_examples();
    assert!(examples.len() >= 3);
    let (runner, data) = (Runner::new(), data_dir("horizontal_hey"));
    for example in examples {
        let ran = runner.run_in_shell(&example, data.path().to_str().unwrap());
        // What they are for: they fail by faults.
        let expected = i32::from(example.contains("audit.sh") || example.contains("--fail-on"));
        assert_eq!(ran.status.code(), Some(expected), "{example}\n{}", String::from_utf8_lossy(&ran.stderr));
        if example.contains("--jq") {
            let told = String::from_utf8(ran.stdout).unwrap();
            assert!(
                told.contains("default/horizontal_hey Running -18 since 1609, by register_with_status at 1609"),
                "{told}"
            );
        }
    }
}

fn pipeline(name: &str) -> Value {
    let text = fs::read_to_string(root().join(format!("docs/ci/{name}.yml"))).unwrap();
    serde_saphyr::from_str(&text).unwrap_or_else(|e| panic!("{e}\n{text}"))
}

/// `tests/live/gate/pipelines.rs` runs the other commands of these pipelines.
#[test]
#[ignore = "runs in CI"]
fn each_pipeline_installs_raftscope_and_quotes_no_task() {
    for name in ["github", "github-deploy", "gitlab", "gitlab-deploy"] {
        let pipeline = pipeline(name);
        let job = pipeline.get("jobs").unwrap_or(&pipeline).as_object().unwrap().values().next().unwrap();
        let steps = job.get("steps").unwrap_or(&job["script"]).as_array().unwrap();
        let lines = Vec::from_iter(steps.iter().filter_map(|step| step.get("run").unwrap_or(step).as_str()));
        let runner = Runner::without_raftscope();
        runner.run_to(0, lines[0], "");
        runner.run_to(0, "raftscope --version", "");
        assert!(lines.concat().contains("--live") && !lines.concat().contains("--task-logs"), "{name}");
    }
}

#[test]
fn the_page_shows_the_commands_of_the_deploy_pipeline() {
    let page = fs::read_to_string(root().join("docs/ci.md")).unwrap();
    let pipeline = pipeline("gitlab-deploy");
    let after_installation = &pipeline["deploy"]["script"].as_array().unwrap()[1..];
    let block = Vec::from_iter(after_installation.iter().map(|line| line.as_str().unwrap())).join("\n    ");
    assert!(page.contains(&block), "{block}");
}

#[test]
#[ignore = "runs in CI"]
fn every_command_of_the_pipeline_on_a_server_runs() {
    let job = &pipeline("gitlab-server")["nomad-audit"];
    let (runner, data) = (Runner::new(), data_dir("oracles/healthy"));
    for line in job["script"].as_array().unwrap() {
        runner.run_to(0, line.as_str().unwrap(), data.path().to_str().unwrap());
    }
    runner.check_reports();
    for file in [&job["artifacts"]["reports"]["junit"], &job["cache"]["paths"][0]] {
        assert!(runner.path(file.as_str().unwrap()).exists(), "{file}");
    }
}

#[test]
fn the_gate_waits_for_an_allocation_that_has_outlived_its_replacement() {
    let script = fs::read_to_string(root().join("docs/ci/gate.sh")).unwrap();
    let program = script.split_once("\nphase_of_facts='").unwrap().1.split_once('\'').unwrap().0;
    let dir = tempfile::tempdir().unwrap();
    let facts = dir.path().join("facts");
    for (status, phase) in [("pending", "busy"), ("running", "quiet"), ("failed", "quiet")] {
        let job = "job\t0\t10\trunning\tfalse\tfalse\tservice\t0";
        fs::write(&facts, format!("{job}\nalloc\t0\trun\t{status}\tweb.g[0]\tnode\tnext\teval\n")).unwrap();
        let answer = Command::new("awk").args(["-F", "\t", program]).arg(&facts).output().unwrap();
        assert!(answer.stdout.starts_with(phase.as_bytes()), "{status}: {answer:?}");
    }
}
