//! Each kind of repair that `doctor` prints is run as printed, through a shell, and its job must recover.

mod faults;
mod judge;

use std::process::Command;
use std::sync::Mutex;
use std::thread;
use std::time::Duration;

use raftscope::doctor::RepairKind;
use serde_json::{Value, json};

use crate::agent::{Agent, eventually, stdout_of, text};
use crate::seeds::judged_program;
use faults::{Fault, TestJob};

const VERSION: &str = "1.11.3";

/// The log stays whole, and the clients do not spend their time on measuring tasks.
pub const SETTINGS: &str =
    "server {\nraft_snapshot_threshold = 100000\n}\ntelemetry {\ncollection_interval = \"10m\"\n}";

#[test]
#[ignore = "needs Nomad 1.11.3"]
fn every_kind_of_repair_works_as_printed() {
    let agent = &Agent::start_with(VERSION, SETTINGS);
    faults::prepare(agent);
    let _edge = agent.add_client(faults::DRAINED_NODE, "");
    // The scheduler's settings and a reconcile would get in the way of the other faults.
    let is_global = |kind: &RepairKind| {
        matches!(kind, RepairKind::ResumeScheduler | RepairKind::AcceptRegistrations | RepairKind::Reconcile)
    };
    let (global, others): (Vec<_>, Vec<_>) = RepairKind::ALL.iter().copied().partition(is_global);
    thread::scope(|scope| {
        for kind in others {
            for fault in faults::repaired_by(kind) {
                scope.spawn(move || suffer_and_repair(agent, kind, fault));
            }
        }
    });
    for kind in global {
        for fault in faults::repaired_by(kind) {
            suffer_and_repair(agent, kind, fault);
        }
    }
    let mut last = Value::Null;
    let is_clear = eventually(|| {
        last = doctor_as_json(&copy_log(agent, "end"));
        (last["problems"] == json!([])).then_some(())
    });
    assert!(is_clear.is_some(), "problems remain: {last:#}");
}

#[test]
fn every_kind_of_repair_has_a_fault_and_is_in_the_schema() {
    let schema: Value = serde_json::from_str(include_str!("../../docs/schema/doctor.schema.json")).unwrap();
    assert_eq!(schema["$defs"]["repair"]["properties"]["kind"]["enum"], json!(RepairKind::ALL));
    assert!(RepairKind::ALL.iter().all(|kind| !faults::repaired_by(*kind).is_empty()));
}

fn suffer_and_repair(agent: &Agent, kind: RepairKind, fault: &Fault) {
    let job = &TestJob { agent, namespace: fault.namespace, id: fault.job };
    (fault.inflict)(job);
    let command = printed_repair(job, kind, fault.object.unwrap_or(fault.job));
    assert!(!(fault.has_recovered)(job), "{} recovered without `{command}`", job.id);
    println!("{}: {command}", job.id);
    stdout_of(&mut agent.shell(&command));
    let has_recovered = eventually(|| (fault.has_recovered)(job).then_some(()));
    assert!(has_recovered.is_some(), "{} did not recover after `{command}`", job.id);
}

/// Waits until `doctor` has a repair of this kind for the object, and returns the command from its text.
fn printed_repair(job: &TestJob<'_>, kind: RepairKind, object: &str) -> String {
    let mut last = Value::Null;
    let found = eventually(|| {
        let copy = copy_log(job.agent, &job.id.replace(|letter: char| !letter.is_alphanumeric(), "-"));
        last = doctor_as_json(&copy);
        let is_wanted = |problem: &&Value| problem["object"] == object && problem["repair"]["kind"] == json!(kind);
        Some((text(&last["problems"].as_array()?.iter().find(is_wanted)?["repair"], "command").to_owned(), copy))
    });
    let (command, copy) = found.unwrap_or_else(|| panic!("{object} gets no repair {kind:?}: {last:#}"));
    let printed = doctor(&[&copy]);
    let mut lines = printed.lines().filter_map(|line| line.trim_start().strip_prefix("Repair: "));
    lines.find(|line| *line == command).unwrap_or_else(|| panic!("`{command}` is not printed:\n{printed}")).to_owned()
}

/// Copies the log after writing a variable, because the log's time advances only with its entries.
pub fn copy_log(agent: &Agent, name: &str) -> String {
    // A copy freezes the server for a moment, so copies take turns and leave it time to work.
    static ONE_AT_A_TIME: Mutex<()> = Mutex::new(());
    thread::sleep(Duration::from_secs(2));
    let _turn = ONE_AT_A_TIME.lock();
    agent.send("PUT", "var/clock", &json!({"Items": {"index": agent.last_index().to_string()}})).unwrap();
    agent.copy_raft(&format!("copy-{name}"))
}

pub fn doctor(arguments: &[&str]) -> String {
    let output = Command::new(judged_program()).arg("doctor").args(arguments).output().unwrap();
    assert!(matches!(output.status.code(), Some(0 | 1)), "{}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).unwrap()
}

pub fn doctor_as_json(copy: &str) -> Value {
    serde_json::from_str(&doctor(&["--format", "json", copy])).unwrap()
}
