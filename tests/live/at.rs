//! The `nomad` command prints the same through `at` as it did against the real server.

use std::net::TcpListener;
use std::path::Path;
use std::process::{Command, Stdio};
use std::{fs, io};

use regex_lite::Regex;
use serde_json::Value;

use crate::agent::{Agent, eventually, stdout_of, text};
use crate::process::RARE_GO_GC;

/// A word in capitals stands for the first characters of an ID, or for the token of a second page.
const EVERY_MOMENT: &str = "job status -namespace *
    job status -verbose -evals -all-allocs web
    job status nightly
    job inspect web
    job history -p web
    job allocs web
    job deployments web
    alloc status -verbose RUNNING
    node status -verbose NODE
    eval list -namespace *
    eval status -verbose BLOCKED
    deployment list
    deployment status -verbose DEPLOYMENT
    service list -namespace *
    service info -verbose web
    namespace list
    var list -namespace * -out table
    acl policy list
    acl policy info readers";

const FIRST_MOMENT: &str = "job status we
    job status nothing
    job status web-h
    job status crash
    job status export
    job status -namespace * car
    job inspect export/
    job history -json export/
    alloc status FAILED
    alloc status -json DISPATCHED
    node status -json NODE
    node status -json
    namespace list -json
    acl policy list -json
    acl policy info nothing
    status crash";

const SECOND_MOMENT: &str = "job status -json web
    job history -p rich
    job inspect -version 0 rich
    job history -full -version 0 web
    job deployments -latest -json web
    alloc status -json
    eval list -per-page 3 -page-token PAGE
    eval list -json -job web -status complete
    eval status -json BLOCKED
    service info -per-page 1 web
    service info -json -namespace shop cart
    var list -per-page 1 -out json app";

const THIRD_MOMENT: &str = "job status crash
    job allocs -all -json crash
    job history -p -namespace shop cart
    job inspect -json
    job scaling-events -verbose web
    eval list -filter Type!=batch -per-page 4
    node pool list
    node pool nodes default
    scaling policy list -verbose
    deployment list -json -namespace *
    node status -verbose -allocs -os -per-page 1";

pub fn act(agent: &Agent, line: &str) {
    stdout_of(&mut agent.nomad(agent.root_secret(), line));
}

/// Runs a job of `tests/live/jobs`.
pub fn submit(agent: &Agent, name: &str, flags: &str) {
    let file = Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("tests/live/jobs/{name}.hcl"));
    stdout_of(agent.nomad(agent.root_secret(), &format!("job run -detach {flags}")).arg(file));
}

/// Waits until exactly `count` rows of a list have this value.
#[track_caller]
pub fn wait_for(agent: &Agent, path: &str, count: usize, pointer: &str, value: impl Into<Value>) {
    let value = value.into();
    let matching =
        || agent.get(path).as_array().unwrap().iter().filter(|row| row.pointer(pointer) == Some(&value)).count();
    let reached = eventually(|| (matching() == count).then_some(()));
    assert!(reached.is_some(), "{path}: {} rows have {pointer} = {value}, not {count}", matching());
}

fn with_ids(agent: &Agent, lines: &str) -> String {
    let newest = |path: &str, key: &str, value: &str| {
        let rows = agent.get(path);
        let row = rows.as_array().unwrap().iter().rfind(|row| text(row, key).starts_with(value));
        text(row.unwrap_or_else(|| panic!("{path} has no {key} {value}")), "ID")[..8].to_owned()
    };
    let eval = &agent.get("evaluations")[3];
    lines
        .replace("RUNNING", &newest("allocations", "ClientStatus", "running"))
        .replace("FAILED", &newest("allocations?reverse=true", "ClientStatus", "failed"))
        .replace("DISPATCHED", &newest("allocations", "JobID", "export/"))
        .replace("BLOCKED", &newest("evaluations", "Status", "blocked"))
        .replace("DEPLOYMENT", &newest("job/web/deployments", "JobID", "web"))
        .replace("NODE", &newest("nodes", "Status", "ready"))
        .replace("PAGE", &format!("{}.{}", eval["CreateIndex"], text(eval, "ID")))
}

/// Runs `nomad` once for each line, in a shell that `launcher` starts. Returns the output and exit code of each.
fn transcript(launcher: &mut Command, version: &str, lines: &str) -> Vec<String> {
    let script: String = lines.lines().map(|line| format!("nomad {line} 2>&1; echo \"exit $?\u{1e}\"\n")).collect();
    launcher.envs([RARE_GO_GC]);
    // The hints are links to the web UI at NOMAD_ADDR.
    launcher.env("PATH", nomad_folder(version)).env("NOMAD_CLI_SHOW_HINTS", "false").stdin(Stdio::null());
    let output = String::from_utf8(stdout_of(launcher.args(["/bin/sh", "-fc", &script]))).unwrap();
    let outputs: Vec<String> = output.split_terminator("\u{1e}\n").map(str::to_owned).collect();
    assert_eq!(outputs.len(), lines.lines().count());
    outputs
}

fn at(arguments: &[&str]) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_raftscope"));
    command.env_clear().arg("at").args(arguments).arg("--");
    command
}

pub fn nomad_folder(version: &str) -> String {
    format!("{}/target/nomad-{version}/bin", env!("CARGO_MANIFEST_DIR"))
}

/// Runs its arguments with the address and the token of the real server.
pub fn real(agent: &Agent) -> Command {
    let mut command = Command::new("/usr/bin/env");
    let nomad = agent.nomad(agent.root_secret(), "");
    command.env_clear().envs(nomad.get_envs().filter_map(|(name, value)| Some((name, value?))));
    command
}

/// Nomad prints the keys of a JSON map in a random order.
fn with_sorted_keys(output: &str) -> String {
    let (before, rest) = output.split_at(output.find(['{', '[']).unwrap_or_default());
    let mut values = serde_json::Deserializer::from_str(rest).into_iter::<Value>();
    let Some(Ok(mut json)) = values.next() else { return output.into() };
    json.sort_all_objects();
    format!("{before}{json:#}{}", &rest[values.byte_offset()..])
}

/// Removes relative times and live statistics, and the padding that depends on them.
fn masked(output: &str) -> String {
    let masks = [
        (r"(\d+(y|mo|d|h|ms|m|s))+ (ago|from now)", "RELATIVE"),
        (r"(?m)^Uptime .*\n", ""),
        (r"(?m)^(Allocation|Host) Resource Utilization\n(.+\n)+", ""),
        (r"(?m)^\d+/(\d+ MHz) +[\d.]+ \w+/", "$1 "),
        (r"(?m)^.*(retrieve stats|fetching node stats|actual resource usage not present).*\n", ""),
        (" +", " "),
        (r#""RequestTime": \d+"#, ""),
        ("(?m)^\n", ""),
    ];
    masks
        .iter()
        .fold(with_sorted_keys(output), |text, (mask, with)| Regex::new(mask).unwrap().replace_all(&text, *with).into())
}

/// What the server printed while its log stood still.
struct Moment {
    index: u64,
    lines: String,
    outputs: Vec<String>,
}

impl Moment {
    fn record(agent: &Agent, turn: usize, further_lines: &str) -> Self {
        Self::record_with(agent, turn, further_lines, || {})
    }

    /// Also runs `also` while the log stands still. Raft writes an empty entry every minute, which spoils an attempt, so
    /// `also` must be safe to repeat.
    fn record_with(agent: &Agent, turn: usize, further_lines: &str, also: impl Fn()) -> Self {
        let lines =
            agent.share_of(EVERY_MOMENT.lines().chain(further_lines.lines()), turn).collect::<Vec<_>>().join("\n");
        let attempt = |_| {
            let index = eventually(|| {
                let index = agent.last_index();
                std::thread::sleep(std::time::Duration::from_millis(1500));
                (agent.last_index() == index).then_some(index)
            })?;
            let lines = with_ids(agent, &lines);
            let outputs = transcript(&mut real(agent), &agent.version, &lines);
            also();
            (agent.last_index() == index).then_some(Moment { index, lines, outputs })
        };
        (0..8).find_map(attempt).expect("the cluster does not come to rest")
    }

    /// Secrets are shown, so that they are compared too.
    fn differences(&self, agent: &Agent, evidence: &str) -> Vec<String> {
        let mut launcher = at(&["--unsafe-show-secrets", &self.index.to_string(), evidence]);
        let replayed = transcript(&mut launcher, &agent.version, &self.lines);
        let mut differences = Vec::new();
        for ((line, real), replayed) in self.lines.lines().zip(&self.outputs).zip(replayed) {
            let should_fail = line.ends_with(" nothing") || line.ends_with(" we");
            assert_eq!(real.ends_with("exit 0"), !should_fail, "{line}\n{real}");
            if *real == replayed {
                continue;
            }
            agent.write("real", masked(real));
            agent.write("replayed", masked(&replayed));
            let diff =
                Command::new("diff").args(["-U2", &agent.path("real"), &agent.path("replayed")]).output().unwrap();
            if !diff.status.success() {
                differences.push(format!("at {}: {line}\n{}", self.index, String::from_utf8_lossy(&diff.stdout)));
            }
        }
        differences
    }
}

fn populate(agent: &Agent) {
    act(agent, "namespace apply -description Shop shop");
    for name in &["crash", "web", "huge", "nightly", "export", "cart"] {
        submit(agent, name, "");
    }
    agent.write("payload", "hush");
    agent.write("policy.hcl", "namespace \"default\" {\n  policy = \"read\"\n}\n");
    act(agent, "job periodic force -detach nightly");
    act(agent, "job dispatch -detach -meta customer=hush export payload");
    act(agent, "var put app/db password=hush");
    act(agent, "var put app/mail password=hush");
    act(agent, "var put -namespace shop cart key=hush");
    act(agent, "acl policy apply -description Readers readers policy.hcl");
    act(agent, "acl policy apply -namespace default -job web workload policy.hcl");
    wait_for(agent, "allocations", 2, "/ClientStatus", "failed");
    wait_for(agent, "allocations", 2, "/ClientStatus", "complete");
    wait_for(agent, "job/web/deployments", 1, "/Status", "successful");
}

/// Every secret of the jobs contains "hush".
fn hides_secrets_and_explains_refusals(agent: &Agent, evidence: &str) {
    let cases = [
        ("job inspect rich", "\"EmbeddedTmpl\": \"["),
        ("job history -p rich", "Env[KEY]"),
        ("job inspect export/", "\"Payload\": \"W1BheWxvYWQj"),
        ("alloc status -json DISPATCHED", "\"customer\": \"["),
        ("job stop -detach web", "read-only"),
        ("var get app/db", "encrypted"),
        ("eval list -filter Nope==50", "there is no field \"Nope\""),
        ("eval status -monitor BLOCKED", "exit 1"),
        ("deployment status -monitor CANARY", "nothing to wait for"),
    ];
    let lines = with_ids(agent, &cases.map(|(line, _)| line).join("\n"));
    let lines = lines.replace("CANARY", text(&agent.get("job/web/deployment"), "ID"));
    for ((line, wanted), output) in cases.iter().zip(transcript(&mut at(&["-1", evidence]), &agent.version, &lines)) {
        assert!(output.contains(wanted) && !output.contains("hush"), "{line}\n{output}");
    }
}

/// Stops the agent, and listens at the address that its node recorded.
fn never_dials_the_node(agent: Agent, backup: &str) {
    let lines = "alloc logs -stdout RUNNING\nalloc fs RUNNING\nalloc status -stats RUNNING\nnode status -stats NODE\n\
                 node meta read -node-id NODE\nmonitor -node-id NODE";
    let lines = with_ids(&agent, lines);
    let version = agent.version.clone();
    let node = agent.get(&format!("node/{}", text(&agent.get("nodes")[0], "ID")));
    let kept = tempfile::NamedTempFile::new().unwrap();
    fs::copy(backup, &kept).unwrap();
    drop(agent);
    let listener = eventually(|| TcpListener::bind(text(&node, "HTTPAddr")).ok()).unwrap();
    listener.set_nonblocking(true).unwrap();
    let run = std::thread::spawn(move || transcript(&mut at(&["-1", kept.path().to_str().unwrap()]), &version, &lines));
    eventually(|| {
        let is_finished = run.is_finished();
        assert!(
            listener.accept().is_err_and(|error| error.kind() == io::ErrorKind::WouldBlock),
            "nomad dialled the node"
        );
        is_finished.then_some(())
    })
    .expect("a command hangs");
    for output in run.join().unwrap() {
        assert!(output.contains("a raft log does not hold"), "{output}");
    }
}

fn prints_the_same(version: &str) {
    let agent = Agent::start(version);
    populate(&agent);
    let first = Moment::record(&agent, 0, FIRST_MOMENT);
    submit(&agent, "web", "-var release=2");
    let mut differences = first.differences(&agent, &agent.copy_raft("first"));

    submit(&agent, "rich", "-var n=1");
    submit(&agent, "rich", "-var n=2");
    wait_for(&agent, "job/web/allocations", 3, "/DeploymentStatus/Healthy", true);
    let second = Moment::record(&agent, 1, SECOND_MOMENT);
    act(&agent, "var purge app/mail");
    let log = agent.copy_raft("second");
    differences.extend(second.differences(&agent, &log));
    assert!(differences.is_empty(), "{}", differences.join("\n"));
    hides_secrets_and_explains_refusals(&agent, &log);

    act(&agent, "job promote -detach web");
    act(&agent, "job stop -detach -namespace shop cart");
    act(&agent, "job stop -detach crash");
    wait_for(&agent, "job/web/deployments", 2, "/Status", "successful");
    wait_for(&agent, "allocations?namespace=*", 2, "/ClientStatus", "running");
    let third = Moment::record(&agent, 2, THIRD_MOMENT);
    differences.extend(third.differences(&agent, &agent.copy_raft("third")));
    let saved = Moment::record_with(&agent, 3, THIRD_MOMENT, || drop(agent.save_backup("third.snap")));
    let backup = agent.path("third.snap");
    differences.extend(saved.differences(&agent, &backup));
    assert!(differences.is_empty(), "{}", differences.join("\n"));
    never_dials_the_node(agent, &backup);
}

#[test]
#[ignore = "needs Nomad 1.7.7 and diff"]
fn nomad_1_7_7() {
    prints_the_same("1.7.7");
}

#[test]
#[ignore = "needs Nomad 1.11.3 and diff"]
fn nomad_1_11_3() {
    prints_the_same("1.11.3");
}

#[test]
#[ignore = "needs Nomad 1.7.7 and 1.11.3"]
fn job_status_shows_the_count_of_the_investigation() {
    let log = concat!(env!("CARGO_MANIFEST_DIR"), "/fixtures/horizontal_hey");
    for (index, counts) in [("1608", "0        0        12"), ("1609", "1        -1       12")] {
        let summary = format!("Children Job Summary\nPending  Running  Dead\n{counts}\n");
        assert!(include_str!("../../docs/counts.md").contains(&summary));
        for version in ["1.7.7", "1.11.3"] {
            let output = transcript(&mut at(&[index, log]), version, "job status horizontal_hey").concat();
            assert!(output.contains(&summary) && output.ends_with("exit 0"), "{output}");
        }
    }
}
