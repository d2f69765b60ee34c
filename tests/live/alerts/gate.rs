//! `docs/ci/gate.sh` after good and bad deploys on a real agent.

use std::path::Path;
use std::process::Command;

use super::{BAD_SCRIPT, job_file};
use crate::agent::{Agent, eventually, stdout_of};
use crate::process::program;

fn submit(agent: &Agent, script: &str, reverts: bool) {
    let mut run = agent.nomad(agent.root_secret(), &format!("job run -detach -var revert={reverts}"));
    stdout_of(run.args(["-var", &format!("script={script}"), &job_file()]));
}

/// What the gate prints.
#[track_caller]
fn gate(agent: &Agent, job: &str, code: i32) -> String {
    let programs = [&program(&agent.version), Path::new(env!("CARGO_BIN_EXE_raftscope"))];
    let [nomad, raftscope] = programs.map(|program| program.parent().unwrap().display().to_string());
    let backups = tempfile::tempdir().unwrap();
    let mut gate = Command::new("/bin/sh");
    gate.arg(Path::new(env!("CARGO_MANIFEST_DIR")).join("docs/ci/gate.sh")).args([job, "180"]).env_clear();
    gate.env("PATH", format!("{nomad}:{raftscope}:/usr/bin:/bin"))
        .env("GATE_INTERVAL", "2")
        .env("TMPDIR", backups.path());
    gate.env("NOMAD_ADDR", format!("http://127.0.0.1:{}", agent.ports.http)).env("NOMAD_TOKEN", agent.root_secret());
    let output = gate.output().unwrap();
    let printed = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    assert_eq!(output.status.code(), Some(code), "{printed}");
    assert_eq!(backups.path().read_dir().unwrap().count(), 0, "a backup was left behind");
    printed
}

#[test]
#[ignore = "needs Nomad 1.11.3"]
fn it_passes_a_working_job_and_fails_with_the_reason() {
    let agent = Agent::start("1.11.3");
    let has = |printed: String, words: &str| assert!(printed.contains(words), "{words} is not in\n{printed}");
    submit(&agent, "sleep 3600", false);
    has(gate(&agent, "pay", 0), "2 of 2 running");
    has(gate(&agent, "pya", 2), "pay");

    submit(&agent, BAD_SCRIPT, false);
    has(gate(&agent, "pay", 1), "exit code 42");

    // The crash loop is still open when the gate first looks at the repair.
    submit(&agent, "sleep 3601", true);
    has(gate(&agent, "default/pay", 0), "2 of 2 running");

    // After a rollback the job works, but not in the version that was deployed.
    submit(&agent, BAD_SCRIPT, true);
    let is_rolled_back = || {
        let last = agent.get("job/pay/deployment");
        (last["JobVersion"] == 4 && last["Status"] == "successful").then_some(())
    };
    eventually(is_rolled_back).expect("no rollback");
    let printed = gate(&agent, "pay", 1);
    has(printed.clone(), "reverted to version 2");
    has(printed, "exit code 42");
}
