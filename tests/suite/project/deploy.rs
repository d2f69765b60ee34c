//! The files in `deploy/` are what their tools accept, and the commands in them do what the files promise.

use std::io::{BufRead, BufReader};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use serde_json::Value;

use crate::support::commands::{copy_tree, fixture, run_to};
use crate::support::run::interrupt;

const CRON_JOB: &str = "kubernetes/raftscope-audit.yaml";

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
    serde_saphyr::from_str(&read(CRON_JOB)).unwrap()
}

fn texts(list: &Value) -> Vec<String> {
    list.as_array().unwrap().iter().map(|text| text.as_str().unwrap().to_owned()).collect()
}

/// How one file runs raftscope.
struct Deployment {
    file: &'static str,
    /// The path is last.
    args: Vec<String>,
    /// All that root keeps.
    capabilities: Vec<String>,
}

impl Deployment {
    fn unit(file: &'static str) -> Deployment {
        let unit = read(file);
        let words = |key: &str| unit.lines().find_map(|line| line.strip_prefix(key)).unwrap().split_whitespace();
        let capabilities = words("CapabilityBoundingSet=").map(|name| name.replace("CAP_", "")).collect();
        Deployment { file, args: words("ExecStart=").skip(1).map(str::to_owned).collect(), capabilities }
    }

    fn nomad(file: &'static str, task: &str) -> Deployment {
        let job: Value = hcl::from_str(&read(file)).unwrap();
        let config = &job["job"][format!("raftscope-{task}")]["group"][task]["task"][task]["config"];
        assert_eq!(texts(&config["cap_drop"]), ["all"]);
        Deployment { file, args: texts(&config["args"]), capabilities: texts(&config["cap_add"]) }
    }

    fn kubernetes() -> Deployment {
        let container = &cron_job()["spec"]["jobTemplate"]["spec"]["template"]["spec"]["containers"][0];
        let capabilities = &container["securityContext"]["capabilities"];
        assert_eq!(texts(&capabilities["drop"]), ["ALL"]);
        Deployment { file: CRON_JOB, args: texts(&container["args"]), capabilities: texts(&capabilities["add"]) }
    }

    fn image() -> Deployment {
        let file = "Containerfile";
        let text = read("Containerfile");
        let command = text.lines().find_map(|line| line.strip_prefix("CMD ")).unwrap();
        let readme = read("README.md");
        let row = readme.lines().find_map(|line| line.strip_prefix("| `Containerfile` |")).unwrap();
        let capability = row.rsplit('`').nth(1).unwrap();
        let args = texts(&serde_json::from_str(command).unwrap());
        Deployment { file, args, capabilities: vec![capability.to_owned()] }
    }

    /// Its arguments for this log, with any ledger in `scratch`.
    fn args_for(&self, log: &str, scratch: &Path) -> Vec<String> {
        let (path, options) = self.args.split_last().unwrap();
        assert!(path.starts_with('/'), "{}: the path is last", self.file);
        let options = options.iter().map(|arg| arg.replace("/var/lib/raftscope", scratch.to_str().unwrap()));
        options.chain([log.to_owned()]).collect()
    }

    #[track_caller]
    fn exits(&self, code: i32, log: &str) {
        let scratch = tempfile::tempdir().unwrap();
        let args = self.args_for(log, scratch.path());
        run_to(code, &args.iter().map(String::as_str).collect::<Vec<_>>());
    }
}

fn audits() -> [Deployment; 4] {
    [
        Deployment::nomad("nomad/raftscope-audit.nomad.hcl", "audit"),
        Deployment::kubernetes(),
        Deployment::unit("systemd/raftscope-audit.service"),
        Deployment::image(),
    ]
}

fn recorders() -> [Deployment; 2] {
    [
        Deployment::nomad("nomad/raftscope-record.nomad.hcl", "record"),
        Deployment::unit("systemd/raftscope-record.service"),
    ]
}

#[test]
#[ignore = "slow"]
fn each_deployed_audit_fails_where_a_count_is_wrong_and_only_there() {
    for audit in audits() {
        audit.exits(1, &fixture("oracles/waiting_child_stopped"));
        audit.exits(0, &fixture("oracles/healthy"));
    }
}

#[test]
fn a_wrong_data_directory_is_an_error() {
    let empty = tempfile::tempdir().unwrap();
    for deployment in audits().into_iter().chain(recorders()) {
        // systemd skips a unit silently if a condition does not hold.
        assert!(!read(deployment.file).contains("\nCondition"), "{}", deployment.file);
        deployment.exits(2, empty.path().join("missing").to_str().unwrap());
    }
    // A container runtime may create a missing directory.
    for audit in &audits() {
        audit.exits(2, empty.path().to_str().unwrap());
    }
}

/// Runs as root with only these capabilities, and interrupts a recorder that has read the log.
fn run_with(program: &Path, capabilities: &[String], args: &[String]) -> (Option<i32>, String) {
    let kept: String = capabilities.iter().map(|name| format!(",+{}", name.to_lowercase())).collect();
    let mut command = Command::new("setpriv");
    command.args(["--no-new-privs", "--inh-caps=-all", &format!("--bounding-set=-all{kept}")]);
    command.arg(program).args(args);
    let mut child = command.stdout(Stdio::null()).stderr(Stdio::piped()).spawn().unwrap();
    let mut stderr = String::new();
    for line in BufReader::new(child.stderr.take().unwrap()).lines().map(Result::unwrap) {
        if line.contains("waiting for new entries") {
            interrupt(&child);
        }
        stderr += &line;
    }
    (child.wait().unwrap().code(), stderr)
}

#[test]
#[ignore = "needs root and setpriv"]
fn every_deployment_reads_the_log_of_another_user() {
    let data = tempfile::tempdir().unwrap();
    let log = data.path().join("server/raft");
    std::fs::create_dir(data.path().join("server")).unwrap();
    copy_tree(Path::new(&fixture("oracles/real-2.0.5/s1")), &log);
    validate(Command::new("chmod").args(["-R", "go="]).arg(data.path()));
    validate(Command::new("chown").args(["-R", "4646:4646"]).arg(data.path()));
    // The checkout may be in a home directory that root cannot enter without capabilities.
    let programs = tempfile::tempdir().unwrap();
    let program = programs.path().join("raftscope");
    validate(Command::new("cp").arg(env!("CARGO_BIN_EXE_raftscope")).arg(&program));
    let runs = audits().map(|audit| (audit, 0)).into_iter().chain(recorders().map(|recorder| (recorder, 130)));
    for (deployment, expected) in runs {
        let scratch = tempfile::tempdir().unwrap();
        let args = deployment.args_for(log.to_str().unwrap(), scratch.path());
        let (code, stderr) = run_with(&program, &[], &args);
        assert!(code == Some(2) && stderr.contains("denied"), "{}: {stderr}", deployment.file);
        let (code, stderr) = run_with(&program, &deployment.capabilities, &args);
        assert_eq!(code, Some(expected), "{}: {stderr}", deployment.file);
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
    let line = "record /var/lib/raftscope/ledger.db";
    let job: Value = hcl::from_str(&read("nomad/raftscope-record.nomad.hcl")).unwrap();
    let task = &job["job"]["raftscope-record"]["group"]["record"]["task"]["record"];
    assert_eq!(texts(&task["config"]["args"]).join(" "), format!("{line} /raft"));
    let writable = task["volume_mount"].as_array().unwrap().iter().filter(|mount| mount["read_only"] != true);
    assert_eq!(writable.map(|mount| &mount["destination"]).collect::<Vec<_>>(), ["/var/lib/raftscope"]);
    let unit = read("systemd/raftscope-record.service");
    assert!([line, "\nProtectSystem=strict\n", "\nStateDirectory=raftscope\n"].iter().all(|part| unit.contains(part)));
}

#[test]
fn both_units_keep_their_ledgers_private() {
    for unit in ["audit", "record"].map(|name| read(&format!("systemd/raftscope-{name}.service"))) {
        assert!(unit.contains("\nStateDirectoryMode=0700\n") && unit.contains("\nUMask=0077\n"), "{unit}");
    }
}

/// Starts a recorder, calls `action` once it has read the log, and checks that a signal then reaches it.
fn while_recording<T>(command: &mut Command, action: impl FnOnce() -> T) -> T {
    let mut child = command.stdout(Stdio::null()).stderr(Stdio::piped()).spawn().unwrap();
    let mut lines = BufReader::new(child.stderr.take().unwrap()).lines();
    let result = lines.any(|line| line.unwrap().contains("waiting for new entries")).then(action);
    interrupt(&child);
    assert_eq!(child.wait().unwrap().code(), Some(130));
    result.unwrap()
}

#[test]
#[ignore = "runs in CI"]
fn the_audit_unit_runs_beside_the_recorder() {
    let scratch = tempfile::tempdir().unwrap();
    let [mut audit, mut recorder] =
        ["systemd/raftscope-audit.service", "systemd/raftscope-record.service"].map(|file| {
            // systemd does not restart a unit that it has stopped for a conflict.
            assert!(!read(file).contains("\nConflicts="), "{file}");
            let mut command = Command::new(env!("CARGO_BIN_EXE_raftscope"));
            command.args(Deployment::unit(file).args_for(&fixture("oracles/real-2.0.5/s1"), scratch.path()));
            command
        });
    let output = while_recording(&mut recorder, || audit.output()).unwrap();
    assert!(output.status.success(), "{output:?}");
}

fn mode(file: &Path) -> Option<u32> {
    file.metadata().ok().map(|found| found.permissions().mode() & 0o777)
}

/// Runs a program with the usual umask, and with raftscope on its `PATH`.
fn with_usual_umask() -> Command {
    let mut command = Command::new("sh");
    command.args(["-c", r#"umask 022; PATH="${0%/*}:$PATH"; exec "$@""#, env!("CARGO_BIN_EXE_raftscope")]);
    command
}

#[test]
#[ignore = "runs in CI"]
fn the_nomad_job_protects_new_and_existing_ledgers() {
    let file = "nomad/raftscope-record.nomad.hcl";
    let job: Value = hcl::from_str(&read(file)).unwrap();
    let config = &job["job"]["raftscope-record"]["group"]["record"]["task"]["record"]["config"];
    for (hide_from, expected) in [(job["variable"]["hide_from"]["default"].as_str().unwrap(), 0o600), ("o", 0o640)] {
        let scratch = tempfile::tempdir().unwrap();
        let folder = scratch.path().to_str().unwrap();
        let mut command = with_usual_umask();
        for word in texts(&config["entrypoint"]) {
            command.arg(word.replace("${var.hide_from}", hide_from).replace("/var/lib/raftscope", folder));
        }
        command.args(Deployment::nomad(file, "record").args_for(&fixture("oracles/real-2.0.5/s1"), scratch.path()));
        let files = ["", "-wal", "-shm", "-lock"].map(|ending| scratch.path().join(format!("ledger.db{ending}")));
        for ledger in ["new", "existing"] {
            let modes = while_recording(&mut command, || files.each_ref().map(|file| mode(file)));
            assert_eq!(modes, [Some(expected); 4], "{ledger} ledger, hidden from {hide_from}");
            validate(Command::new("chmod").arg("644").arg(&files[0]));
        }
    }
}

#[test]
#[ignore = "runs in CI"]
fn the_audit_script_protects_its_ledger_even_if_it_fails() {
    let reports = tempfile::tempdir().unwrap();
    let ledger = reports.path().join("ledger.db");
    for (log, code) in [(fixture("oracles/real-2.0.5/s1"), 0), ("./missing".to_owned(), 2)] {
        let output =
            with_usual_umask().arg("sh").arg(deploy("../docs/ci/audit.sh")).arg(log).arg(reports.path()).output();
        assert_eq!(output.unwrap().status.code(), Some(code));
        assert_eq!(mode(&ledger), Some(0o600));
        assert_eq!(mode(&reports.path().join("audit.json")), Some(0o644));
        validate(Command::new("chmod").arg("644").arg(&ledger));
    }
}

#[test]
fn the_debian_package_includes_the_read_policy() {
    assert!(read("../Cargo.toml").contains(r#"["deploy/nomad/*.hcl", "#));
    assert!(deploy("nomad/raftscope-read.policy.hcl").is_file());
}

/// Returns all that the command printed.
fn validate(command: &mut Command) -> String {
    let output = command.output().unwrap_or_else(|error| panic!("{command:?}: {error}"));
    let stdout = String::from_utf8_lossy(&output.stdout);
    let stderr = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{command:?}: {stdout}{stderr}");
    format!("{stdout}{stderr}")
}

#[test]
#[ignore = "needs kubernetes-validate"]
fn kubernetes_accepts_the_cron_job() {
    validate(Command::new("kubernetes-validate").arg("--strict").arg(deploy(CRON_JOB)));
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

#[test]
#[ignore = "needs Nomad"]
fn nomad_accepts_the_jobs_without_a_warning() {
    let empty = tempfile::tempdir().unwrap();
    for version in ["1.7.7", "1.11.3"] {
        for job in ["audit", "record"] {
            let mut nomad = Command::new(format!("{}/target/nomad-{version}/bin/nomad", env!("CARGO_MANIFEST_DIR")));
            // Without an agent to ask, it validates the job itself.
            nomad.env_clear().env("NOMAD_ADDR", format!("unix://{}/none.sock", empty.path().display()));
            let text =
                validate(nomad.args(["job", "validate"]).arg(deploy(&format!("nomad/raftscope-{job}.nomad.hcl"))));
            assert!(!text.to_lowercase().contains("warning"), "{version} {job}: {text}");
        }
    }
}
