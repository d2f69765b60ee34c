//! The files in `deploy/` are what their tools accept, and the commands in them do what the files promise.

use std::path::{Path, PathBuf};
use std::process::Command;

use serde_json::Value;

use crate::common::{fixture, run};

fn deploy(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("deploy").join(name)
}

fn read(name: &str) -> String {
    std::fs::read_to_string(deploy(name)).unwrap()
}

fn nomad_job() -> Value {
    hcl::from_str(&read("nomad/raftscope-audit.nomad.hcl")).unwrap()
}

fn cron_job() -> Value {
    serde_saphyr::from_str(&read("kubernetes/raftscope-audit.yaml")).unwrap()
}

fn texts(list: &Value) -> Vec<String> {
    list.as_array().unwrap().iter().map(|text| text.as_str().unwrap().to_owned()).collect()
}

/// The arguments of the audit in each file, the path last.
fn audits() -> Vec<(&'static str, Vec<String>)> {
    let job = nomad_job();
    let nomad = texts(&job["job"]["raftscope-audit"]["group"]["audit"]["task"]["audit"]["config"]["args"]);
    let container = &cron_job()["spec"]["jobTemplate"]["spec"]["template"]["spec"]["containers"][0];
    let service = read("systemd/raftscope-audit.service");
    let line = service.lines().find_map(|line| line.strip_prefix("ExecStart=")).unwrap();
    let unit = line.split(' ').skip(1).map(str::to_owned).collect();
    let file = read("Containerfile");
    let command = file.lines().find_map(|line| line.strip_prefix("CMD ")).unwrap();
    let image = texts(&serde_json::from_str(command).unwrap());
    vec![("Nomad", nomad), ("Kubernetes", texts(&container["args"])), ("systemd", unit), ("image", image)]
}

#[test]
fn each_deployed_audit_fails_where_a_count_is_wrong_and_only_there() {
    let dir = tempfile::tempdir().unwrap();
    let ledger = dir.path().join("ledger.db");
    for (name, mut args) in audits() {
        assert!(args.pop().unwrap().starts_with('/'), "{name}: the path is last");
        let kept = args.iter_mut().find(|arg| arg.starts_with("/var/lib/"));
        kept.into_iter().for_each(|arg| *arg = ledger.to_str().unwrap().to_owned());
        for (case, code) in [("horizontal_hey", 1), ("healthy", 0)] {
            let path = fixture(case);
            let all: Vec<&str> = args.iter().map(String::as_str).chain([path.as_str()]).collect();
            let ran = run(&all);
            assert_eq!(ran.code, code, "{name} on {case}: {}{}", ran.stdout, ran.stderr);
            // Each is another cluster.
            let _ = std::fs::remove_file(&ledger);
        }
    }
}

#[test]
fn every_deployment_mounts_the_evidence_read_only() {
    let job = nomad_job();
    let group = &job["job"]["raftscope-audit"]["group"]["audit"];
    assert_eq!(group["volume"]["raft"]["read_only"], true);
    assert_eq!(group["task"]["audit"]["volume_mount"]["read_only"], true);
    let pod = &cron_job()["spec"]["jobTemplate"]["spec"]["template"]["spec"];
    assert_eq!(pod["containers"][0]["volumeMounts"][0]["readOnly"], true);
    assert_eq!(pod["volumes"][0]["persistentVolumeClaim"]["readOnly"], true);
    assert!(read("systemd/raftscope-audit.service").contains("\nProtectSystem=strict\n"));
}

#[test]
fn both_recorders_follow_into_the_one_folder_that_they_can_write() {
    let line = "audit --follow --db /var/lib/raftscope/ledger.db";
    let job: Value = hcl::from_str(&read("nomad/raftscope-record.nomad.hcl")).unwrap();
    let task = &job["job"]["raftscope-record"]["group"]["record"]["task"]["record"];
    assert_eq!(texts(&task["config"]["args"]).join(" "), format!("{line} /raft"));
    let writable = task["volume_mount"].as_array().unwrap().iter().filter(|mount| mount["read_only"] != true);
    assert_eq!(Vec::from_iter(writable.map(|mount| &mount["destination"])), ["/var/lib/raftscope"]);
    let unit = read("systemd/raftscope-record.service");
    assert!([line, "\nProtectSystem=strict\n", "\nStateDirectory=raftscope\n"].iter().all(|part| unit.contains(part)));
}

fn validate(command: &mut Command) {
    let output = command.output().unwrap_or_else(|error| panic!("{command:?}: {error}"));
    let (stdout, stderr) = (String::from_utf8_lossy(&output.stdout), String::from_utf8_lossy(&output.stderr));
    assert!(output.status.success(), "{command:?}: {stdout}{stderr}");
}

#[test]
#[ignore = "needs kubernetes-validate"]
fn kubernetes_accepts_the_cron_job() {
    validate(Command::new("kubernetes-validate").arg("--strict").arg(deploy("kubernetes/raftscope-audit.yaml")));
}

#[test]
#[ignore = "needs hadolint"]
fn the_container_file_passes_the_linter() {
    validate(Command::new("hadolint").arg(deploy("Containerfile")));
}

#[test]
#[ignore = "needs systemd-analyze"]
fn systemd_accepts_the_units() {
    // The units name the installed program; systemd wants it to be there.
    let dir = tempfile::tempdir().unwrap();
    let units = ["raftscope-audit.service", "raftscope-audit.timer", "raftscope-record.service"];
    for name in units {
        let unit = read(&format!("systemd/{name}")).replace("/usr/bin/raftscope", env!("CARGO_BIN_EXE_raftscope"));
        std::fs::write(dir.path().join(name), unit).unwrap();
    }
    validate(Command::new("systemd-analyze").args(["verify", "--man=no"]).args(units).current_dir(dir.path()));
}
