use std::io::Read;
use std::process::{Child, Command, Output, Stdio};
use std::time::Duration;

use crate::options::{self, interrupt};
use crate::program::{PROGRAM, Running, has, lacks, signal};
use crate::stand_in::{Cluster, Fault};

pub fn command(cluster: &Cluster, args: &[&str]) -> Command {
    let mut command = Command::new(PROGRAM);
    command.args(args).env_clear().env("NOMAD_ADDR", &cluster.address).env("NOMAD_TOKEN", "secret-token");
    command.env("USER", "alice").stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped());
    command
}

/// Starts a restart of `web` with short times.
fn start(cluster: &Cluster, args: &[&str]) -> Child {
    let args = [&["--yes", "--min-healthy-time", "100ms", "web"], args].concat();
    command(cluster, &args).spawn().unwrap()
}

/// The exit code and everything that was printed.
fn end(child: Child) -> (i32, String) {
    let Output { status, stdout, stderr } = child.wait_with_output().unwrap();
    let text = String::from_utf8(stdout).unwrap() + &String::from_utf8(stderr).unwrap();
    assert!(!text.contains("secret-token"), "{text}");
    assert!(!text.contains("panicked"), "{text}");
    (status.code().unwrap_or(-1), text)
}

fn run(cluster: &Cluster, args: &[&str]) -> (i32, String) {
    end(command(cluster, args).spawn().unwrap())
}

#[test]
fn one_after_the_other() {
    let cluster = Cluster::new("service", 3);
    let (code, text) = end(start(&cluster, &[]));
    assert_eq!(code, 0, "{text}");
    has(&text, "front: restart in place 3 allocations, 1 at a time, keeping 2 of 3 healthy (3 now)");
    has(&text, "done: 3 of 3 restarted");
    has(text.lines().last().unwrap(), "raftscope restarts");
    assert!(cluster.is_each_restarted_once());
    let state = cluster.state();
    assert_eq!(state.lowest, 2);
    let record = &state.variables["nomad-restart/web"].items;
    assert_eq!((&*record["status"], &*record["driver"], &*record["restarting"]), ("complete", "", ""));
    assert_eq!(record["restarted"].split(' ').count(), 3);
    assert!(!format!("{record:?}").contains("secret-token"));
}

#[test]
fn batches_and_options_with_one_dash() {
    let cluster = Cluster::new("service", 4);
    let (code, text) = end(start(&cluster, &["-batch-size=50%", "-batch-wait", "1s", "-json"]));
    assert_eq!(code, 0, "{text}");
    for line in text.lines() {
        assert_eq!(serde_json::from_str::<serde_json::Value>(line).unwrap()["job"], "web");
    }
    assert!(cluster.is_each_restarted_once());
    assert_eq!(cluster.state().lowest, 2);
}

/// A cluster whose driver was killed at the second of four allocations.
fn abandoned() -> Cluster {
    let cluster = Cluster::new("service", 4);
    cluster.hold(1);
    let mut child = start(&cluster, &[]);
    cluster.until("the second restart", |state| state.calls.len() == 2);
    child.kill().unwrap();
    child.wait().unwrap();
    cluster.release(1);
    has(&run(&cluster, &["--yes", "web"]).1, "use --attach to follow it");
    cluster.state().age(50);
    has(&run(&cluster, &["--yes", "web"]).1, "lost its driver (1 of 4 restarted); use --resume or --cancel");
    cluster
}

#[test]
fn killed_and_not_taken_over_without_consent() {
    let cluster = abandoned();
    let (code, text) = run(&cluster, &["--attach", "web"]);
    assert_eq!(code, 2);
    has(&text, "Take over and go on? Nobody can answer here; use --yes");
    assert_eq!(cluster.state().calls.len(), 2);
}

#[test]
fn killed_and_attached_from_elsewhere() {
    let cluster = abandoned();
    let (code, text) = run(&cluster, &["--attach", "--yes", "web"]);
    assert_eq!(code, 0, "{text}");
    has(&text, "going on: 1 of 4 restarted");
    assert!(cluster.is_each_restarted_once());
    assert_eq!(cluster.state().lowest, 3);
}

#[test]
fn a_suspended_driver_comes_back_too_late() {
    let cluster = Cluster::new("service", 3);
    cluster.hold(0);
    let child = start(&cluster, &[]);
    cluster.until("the first restart", |state| state.calls.len() == 1);
    signal(&child, "-STOP");
    cluster.release(0);
    cluster.state().age(50);
    let (code, text) = run(&cluster, &["--resume", "web"]);
    assert_eq!(code, 0, "{text}");
    signal(&child, "-CONT");
    let (code, text) = end(child);
    assert_eq!(code, 0, "{text}");
    assert!(!text.contains("restarted)"), "{text}");
    assert!(cluster.is_each_restarted_once());
}

#[test]
fn paused_resumed_and_cancelled_from_elsewhere() {
    let cluster = Cluster::new("service", 4);
    cluster.hold(0);
    cluster.hold(1);
    let child = start(&cluster, &[]);
    cluster.until("the first restart", |state| state.calls.len() == 1);
    let (code, text) = run(&cluster, &["--pause", "web"]);
    assert_eq!(code, 0, "{text}");
    let (code, text) = end(child);
    assert_eq!(code, 4, "{text}");
    has(&text, "paused from elsewhere");
    has(&text, "nomad-restart --resume web");
    assert_eq!(cluster.record()["status"], "paused");
    has(&run(&cluster, &["--yes", "web"]).1, "a restart of web is paused");
    assert_eq!(run(&cluster, &["--attach", "web"]).0, 4);
    cluster.release(0);

    let child = command(&cluster, &["--resume", "web"]).spawn().unwrap();
    cluster.until("the second restart", |state| state.calls.len() == 2);
    signal(&child, "-STOP");
    let watcher = Running::new(command(&cluster, &["--attach", "web"])).until("driven by alice-");
    assert_eq!(run(&cluster, &["--cancel", "web"]).0, 0);
    signal(&child, "-CONT");
    assert_eq!(end(child).0, 3);
    watcher.exits(3);
    assert_eq!(cluster.state().calls.len(), 2);
    has(&run(&cluster, &["--pause", "web"]).1, "the restart of web is already cancelled");
}

#[test]
fn interrupted() {
    let cluster = Cluster::new("service", 3);
    cluster.hold(0);
    let child = start(&cluster, &[]);
    cluster.until("the first restart", |state| state.calls.len() == 1);
    signal(&child, "-INT");
    let (code, text) = end(child);
    assert_eq!(code, 4, "{text}");
    has(&text, "00000000 still restarting; Nomad finishes that by itself");
    assert_eq!(cluster.record()["status"], "paused");
    cluster.release(0);
    let (code, text) = run(&cluster, &["--resume", "web"]);
    assert_eq!(code, 0, "{text}");
    assert!(cluster.is_each_restarted_once());
}

#[test]
fn one_never_gets_healthy() {
    let cluster = Cluster::new("service", 4);
    cluster.state().allocs[1].is_broken = true;
    // The first allocation restarts without the short deadline, which it could miss on a busy machine.
    interrupt(options::start(&cluster, "-batch-wait=1h").until("between batches"));
    let (code, text) = run(&cluster, &["--resume", "--batch-wait=0", "--healthy-deadline=10s", "web"]);
    assert_eq!(code, 1, "{text}");
    has(&text, "00000001 is not healthy after 10s: service: \"web\" check is failure: nomad: connection refused");
    has(&text, " srv: Task started by client");
    has(&text, "stopped: 1 of 4 restarted, 2 untouched");
    assert_eq!(cluster.state().calls.len(), 2);
    assert_eq!(cluster.record()["status"], "failed");
    // Somebody repairs it, and the rest follows.
    cluster.state().allocs[1].is_broken = false;
    let (code, text) = run(&cluster, &["--resume", "--healthy-deadline=5m", "web"]);
    assert_eq!(code, 0, "{text}");
    assert!(cluster.is_each_restarted_once());
}

/// One request of a restart goes wrong. It must still do its work, or end with a message and leave the rest to the next.
fn with_fault(number: usize, fault: Fault, args: &[&str]) {
    let cluster = Cluster::new("service", 2);
    cluster.state().fault = Some((number, fault));
    let (code, text) = end(start(&cluster, args));
    if code != 0 {
        assert!(code == 2 && text.contains("error: "), "{number} {fault:?}: {code}\n{text}");
        assert!(cluster.state().calls.is_empty(), "{number} {fault:?}: {text}");
        let (code, text) = end(start(&cluster, args));
        assert_eq!(code, 0, "{number} {fault:?}: {text}");
    }
    assert!(cluster.is_each_restarted_once(), "{number} {fault:?}: {text}");
    assert_eq!(cluster.state().lowest, 1, "{number} {fault:?}: {text}");
}

fn with_each_fault(args: &[&str]) {
    let faults = [Fault::LoseAnswer, Fault::LoseRequest, Fault::Refuse];
    let is_full = std::env::var_os("RAFTSCOPE_FULL").is_some();
    let cluster = Cluster::new("service", 2);
    assert_eq!(end(start(&cluster, args)).0, 0);
    let requests = cluster.state().requests;
    std::thread::scope(|scope| {
        for number in 1..=requests {
            scope.spawn(move || {
                for (_, fault) in faults.iter().enumerate().filter(|(i, _)| is_full || number % 3 == *i) {
                    with_fault(number, *fault, args);
                }
            });
        }
    });
}

#[test]
#[ignore = "runs in CI"]
fn any_request_can_fail_in_place() {
    with_each_fault(&[]);
}

#[test]
#[ignore = "runs in CI"]
fn any_request_can_fail_while_replacing() {
    with_each_fault(&["--replace"]);
}

#[test]
fn a_shutdown_delay_hides_a_restart() {
    let cluster = Cluster::new("service", 1);
    cluster.hold(0);
    cluster.state().shutdown_delay = Duration::from_secs(6);
    let mut child = start(&cluster, &[]);
    cluster.until("the restart", |state| state.calls.len() == 1);
    child.kill().unwrap();
    child.wait().unwrap();
    cluster.release(0);
    cluster.state().age(50);
    let (code, text) = run(&cluster, &["--resume", "web"]);
    assert_eq!(code, 0, "{text}");
    assert!(cluster.is_each_restarted_once(), "{text}");
}

#[test]
fn an_allocation_that_nobody_can_reach_is_not_called_down() {
    let cluster = Cluster::new("service", 3);
    cluster.state().allocs[0].is_unreachable = true;
    let child = start(&cluster, &[]);
    cluster.until("a note", |state| {
        let record = state.variables.get("nomad-restart/web");
        record.is_some_and(|record| record.items["note"].contains("00000000: 1 of 1 checks have no result"))
    });
    cluster.state().allocs[0].is_unreachable = false;
    let (code, text) = end(child);
    assert_eq!(code, 0, "{text}");
    assert!(cluster.is_each_restarted_once());
    assert_eq!(cluster.state().lowest, 2);
}

#[test]
fn an_allocation_that_ends_first_is_left_alone() {
    let cluster = Cluster::new("batch", 2);
    cluster.state().allocs[0].ends_first = true;
    let (code, text) = end(start(&cluster, &[]));
    assert_eq!(code, 0, "{text}");
    has(&text, "00000000 needs no restart: it ended by itself");
    has(&text, "done: 1 of 2 restarted; 1 ended or replaced by others in between");
}

#[test]
fn an_election_and_a_conflict_in_between() {
    let cluster = Cluster::new("service", 2);
    cluster.hold(0);
    cluster.hold(1);
    let driver = Running::new(command(&cluster, &["--yes", "--min-healthy-time=100ms", "web"]));
    cluster.until("the first restart", |state| state.calls.len() == 1);
    cluster.state().has_leader = false;
    let driver = driver.until("No cluster leader (HTTP 500); trying again");
    cluster.state().has_leader = true;
    cluster.release(0);
    cluster.until("the second restart", |state| state.calls.len() == 2);
    cluster.state().pause_first = true;
    cluster.release(1);
    let text = driver.exits(4);
    has(&text, "Nomad answers again");
    lacks(&text, "secret-token");
    assert_eq!(run(&cluster, &["--resume", "web"]).0, 0);
    assert!(cluster.is_each_restarted_once());
}

#[test]
fn a_server_that_has_just_started_knows_no_token() {
    let cluster = Cluster::new("service", 2);
    cluster.hold(0);
    let driver = Running::new(command(&cluster, &["--yes", "--min-healthy-time=0", "web"]));
    cluster.until("the first restart", |state| state.calls.len() == 1);
    cluster.state().has_leader = false;
    let driver = driver.until("trying again");
    cluster.state().denials = 3;
    cluster.state().has_leader = true;
    cluster.release(0);
    driver.exits(0);
    assert_eq!(cluster.state().denials, 0);
}

#[test]
fn it_waits_while_others_are_down() {
    let cluster = Cluster::new("service", 4);
    cluster.hold(1);
    cluster.state().deployment = Some("running");
    let child = start(&cluster, &[]);
    cluster.until("a note", |state| {
        let record = state.variables.get("nomad-restart/web");
        record.is_some_and(|record| record.items["note"] == "waiting for deployment 3be8f164, which is running")
    });
    assert!(cluster.state().calls.is_empty());
    cluster.state().deployment = Some("successful");
    // One that has yet to restart falls silent while another has its turn.
    cluster.until("the second restart", |state| state.calls.len() == 2);
    cluster.state().allocs[3].is_unreachable = true;
    cluster.release(1);
    cluster.until("a note", |state| {
        let note = &state.variables["nomad-restart/web"].items["note"];
        note.starts_with("waiting: front: 3 of 4 are healthy, and 3 must stay so (00000003: 1 of 1 checks have no")
    });
    cluster.state().allocs[3].is_unreachable = false;
    let (code, text) = end(child);
    assert_eq!(code, 0, "{text}");
    assert!(cluster.is_each_restarted_once());
}

#[test]
fn replaced_instead() {
    let cluster = Cluster::new("service", 2);
    let (code, text) = end(start(&cluster, &["--replace"]));
    assert_eq!(code, 0, "{text}");
    has(&text, "replaced by");
    let state = cluster.state();
    assert_eq!((state.calls.len(), state.lowest), (2, 1));
}

#[test]
fn batch_and_system_jobs() {
    for kind in ["batch", "system"] {
        let cluster = Cluster::new(kind, 2);
        let (code, text) = end(start(&cluster, &[]));
        assert_eq!(code, 0, "{text}");
        assert!(cluster.is_each_restarted_once());
    }
    let (code, text) = end(start(&Cluster::new("sysbatch", 2), &["--replace"]));
    assert_eq!(code, 2);
    has(&text, "Nomad does not replace allocations of sysbatch jobs; omit --replace");
}

#[test]
fn errors_say_what_to_do() {
    let cluster = Cluster::new("service", 2);
    let error = |args: &[&str], key: &str, value: &str| {
        let (code, text) = end(command(&cluster, args).env(key, value).spawn().unwrap());
        assert_eq!(code, 2, "{text}");
        text
    };
    has(&error(&["web"], "NOMAD_TOKEN", "wrong"), "Permission denied (HTTP 403)\nNOMAD_TOKEN is wrong or lacks");
    has(&error(&["web"], "NOMAD_TOKEN", "secret-\ntoken"), "NOMAD_TOKEN has characters");
    let silent = Cluster::new("service", 1);
    silent.state().fault = Some((1, Fault::LoseRequest));
    let address = silent.address.replace("//", "//me:secret-token@");
    has(&error(&["web"], "NOMAD_ADDR", &address), &format!("no answer from {}", silent.address));
    has(&error(&["web"], "NOMAD_ADDR", "::"), "invalid address");
    has(&error(&["nope"], "X", ""), "no job \"nope\"");
    has(&error(&["--attach", "web"], "X", ""), "no restart of web is on record");
    has(&error(&["web"], "X", ""), "Restart web? Nobody can answer here; use --yes");
    has(&error(&["--min-running", "2", "web"], "X", ""), "leaves nothing to restart");
    has(&error(&["--batch-size", "0", "web"], "X", ""), "--batch-size must be at least 1");
    has(&error(&["--pause", "--cancel", "web"], "X", ""), "cannot be used with");
    assert!(cluster.state().calls.is_empty() && cluster.state().variables.is_empty());
}

#[test]
fn a_unix_socket() {
    let path = std::env::temp_dir().join(format!("nomad-restart-{}.sock", std::process::id()));
    let _ = std::fs::remove_file(&path);
    let cluster = Cluster::on_socket(&path);
    let (code, text) = end(start(&cluster, &[]));
    std::fs::remove_file(&path).unwrap();
    assert_eq!(code, 0, "{text}");
    assert!(cluster.is_each_restarted_once());
}

#[test]
fn a_reader_that_leaves_does_not_stop_it() {
    let cluster = Cluster::new("service", 2);
    let mut child = start(&cluster, &[]);
    let mut first = [0];
    child.stdout.take().unwrap().read_exact(&mut first).unwrap();
    assert_eq!(end(child).0, 0);
    assert!(cluster.is_each_restarted_once());
}

#[test]
fn a_long_restart_delay_is_noticed_before_anything_is_touched() {
    let cluster = Cluster::new("service", 2);
    cluster.state().allocs[1].restart_delay = Some(Duration::from_secs(86_400));
    let (code, text) = end(start(&cluster, &[]));
    assert_eq!(code, 2, "{text}");
    has(&text, "waits out a restart delay for another 23h5");
    has(&text, "use --replace");
    assert!(cluster.state().calls.is_empty());
    assert!(cluster.state().variables.is_empty());
    let (code, text) = end(start(&cluster, &["--replace"]));
    assert_eq!(code, 0, "{text}");
}
