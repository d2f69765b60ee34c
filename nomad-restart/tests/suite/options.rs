//! Options, the environment, and records that others wrote, against the stand-in server.

use std::collections::BTreeMap;
use std::io::Write;
use std::process::Command;
use std::time::Duration;

use crate::program::{IN_TERMINAL, PROGRAM, Running, has, lacks, signal};
use crate::scenarios::command;
use crate::stand_in::Cluster;

fn with_variable(cluster: &Cluster, args: &str, variable: Option<(&str, &str)>) -> Running {
    let mut command = command(cluster, &args.split(' ').collect::<Vec<_>>());
    command.envs(variable);
    Running::new(command)
}

pub fn run(cluster: &Cluster, args: &str) -> Running {
    with_variable(cluster, args, None)
}

pub fn start(cluster: &Cluster, args: &str) -> Running {
    run(cluster, &format!("-yes=true -min-healthy-time=0 {args} web"))
}

pub fn interrupt(driver: Running) {
    signal(&driver.child, "-INT");
    driver.exits(4);
}

#[test]
fn batch_wait_is_between_batches_and_survives_a_resume() {
    let cluster = Cluster::new("service", 4);
    interrupt(start(&cluster, "-batch-wait=1h").until("waiting 1h between batches"));
    interrupt(run(&cluster, "-resume web").until("waiting 1h between batches"));
    has(&run(&cluster, "-resume -reschedule web").exits(2), "--replace cannot change during a restart");
    assert_eq!(cluster.state().calls.len(), 1);
    has(&run(&cluster, "-resume -batch-wait=0 -batch-size=3 web").exits(0), "3 at a time, keeping 1 of 4");
    assert_eq!(cluster.record()["batch_size"], "3");
    assert!(cluster.is_each_restarted_once());
    lacks(&start(&Cluster::new("service", 1), "-batch-wait=1h").exits(0), "between batches");
}

#[test]
fn a_replacement_stays_up_for_min_healthy_time() {
    let cluster = Cluster::new("service", 2);
    interrupt(start(&cluster, "-reschedule -min-healthy-time=1h").until("it has to stay up for 1h"));
    assert_eq!(cluster.state().calls.len(), 1);
}

#[test]
fn a_wait_without_progress_ends() {
    let cluster = Cluster::new("service", 2);
    cluster.state().deployment = Some("paused");
    has(&start(&cluster, "-healthy-deadline=1s").exits(1), "which is paused; promote, resume or fail it");
    cluster.state().deployment = None;
    cluster.state().allocs[0].is_unreachable = true;
    has(&run(&cluster, "-resume web").exits(1), "have no result); repair that");
    assert!(cluster.state().calls.is_empty());
}

#[test]
fn a_service_that_stays_down_is_restarted() {
    let cluster = Cluster::new("service", 2);
    for alloc in &mut cluster.state().allocs {
        alloc.is_down = true;
    }
    let driver = start(&cluster, "-batch-size=1").until("00000000 restarting");
    for alloc in &mut cluster.state().allocs {
        alloc.is_down = false;
    }
    driver.exits(0);
}

#[test]
fn going_on_after_an_error_keeps_the_budget() {
    let cluster = Cluster::new("service", 3);
    for alloc in &mut cluster.state().allocs {
        alloc.is_broken = true;
    }
    let text = start(&cluster, "-on-error=ask -min-running=1 -healthy-deadline=2s").exits(1);
    has(&text, "1 of 3 are healthy, and 1 must stay so");
    assert_eq!(cluster.state().calls.len(), 2);
    for alloc in &mut cluster.state().allocs {
        alloc.is_broken = false;
    }
    has(&run(&cluster, "-resume -yes -healthy-deadline=5m web").exits(0), "done: 3 of 3");
    assert!(cluster.is_each_restarted_once());
}

#[test]
fn a_clock_that_is_ahead_displaces_no_driver() {
    let cluster = Cluster::new("service", 2);
    cluster.state().clock_ahead = Duration::from_secs(60);
    let driver = start(&cluster, "-batch-wait=1h").until("between batches");
    cluster.until("the note", |state| state.variables["nomad-restart/web"].items["note"].contains("between"));
    let before = cluster.record();
    let watcher = run(&cluster, "-attach -yes web").until("driven by");
    cluster.until("a heartbeat", |state| state.variables["nomad-restart/web"].items != before);
    assert_eq!(cluster.record()["driver"], before["driver"]);
    interrupt(driver);
    watcher.exits(4);
}

/// Each of these releases wrote its record on a real server, when it was interrupted at the second of three allocations.
const RELEASED_RECORDS: [&str; 6] = [
    include_str!("record-db9b751.json"),
    include_str!("record-1ba3880.json"),
    include_str!("record-0e718cc9.json"),
    include_str!("record-08202f51.json"),
    include_str!("record-0d52e559.json"),
    include_str!("record-0.11.0.json"),
];

/// Runs a test on all released records at once, because each restart waits for several seconds.
pub fn for_each_released_record(test: fn(Cluster)) {
    std::thread::scope(|scope| {
        for record in RELEASED_RECORDS {
            scope.spawn(move || test(with_released_record(record)));
        }
    });
}

fn with_released_record(record: &str) -> Cluster {
    let items: BTreeMap<String, String> = serde_json::from_str(record).unwrap();
    let cluster = Cluster::new("service", 3);
    let mut state = cluster.state();
    let (restarting, started) = items["restarting"].split_once('@').unwrap();
    state.allocs[0].id.clone_from(&items["restarted"]);
    state.allocs[1].id = restarting.into();
    // An allocation that is newer than the record would need no restart.
    for alloc in &mut state.allocs {
        alloc.create_index = alloc.create_index.min(items["last_index"].parse().unwrap());
    }
    // The recorded time need not be in this machine's past.
    let before = (state.allocs[1].starts[0] - Duration::from_secs(60)).to_string();
    let items = items.iter().map(|(key, value)| (key.clone(), value.replace(started, &before)));
    state.put("nomad-restart/web", items.collect());
    drop(state);
    cluster
}

#[test]
fn a_released_record_is_attached_resumed_and_cancelled_by_its_id() {
    for_each_released_record(|cluster| {
        let id = cluster.record()["id"].clone();
        has(&run(&cluster, &format!("-attach={}", &id[..3])).exits(4), "paused, 1 of 3 restarted");
        has(&run(&cluster, &format!("-resume {id}")).exits(0), "done: 3 of 3");
        assert_eq!(cluster.state().calls.len(), 1);
    });

    let cluster = with_released_record(RELEASED_RECORDS[0]);
    let id = cluster.record()["id"].clone();
    let mut other = cluster.record();
    other.extend([("id".into(), format!("{}xxxx", &id[..4])), ("job".into(), "api".into())]);
    cluster.state().put("nomad-restart/api", other);
    has(&run(&cluster, &format!("-cancel {}", &id[..4])).exits(2), "is ambiguous");
    run(&cluster, &format!("-cancel {}", &id[..5])).exits(0);
    assert_eq!(cluster.record()["status"], "cancelled");
}

#[test]
fn passwords_are_sent_and_never_printed() {
    let cluster = Cluster::new("service", 1);
    let address = cluster.address.replace("//", "//me:hunter2@");
    for variable in [("NOMAD_ADDR", &*address), ("NOMAD_HTTP_AUTH", "me:hunter2")] {
        let help = with_variable(&cluster, "--help", Some(variable)).exits(0);
        lacks(&help, "hunter2");
        lacks(&help, "secret-token");
        with_variable(&cluster, "-attach web", Some(variable)).exits(2);
        assert_eq!(cluster.state().login.take().unwrap(), "Basic bWU6aHVudGVyMg==");
    }
}

#[test]
fn every_released_option_is_still_offered() {
    let help = run(&Cluster::new("service", 1), "--help").exits(0);
    let words: Vec<_> = help.split([' ', ',', ']', '\n']).collect();
    let released = "--batch-size --batch-wait --min-running --min-healthy-time --healthy-deadline --on-error
        --group --task --all-tasks --replace --no-shutdown-delay --attach --pause --resume --cancel --detach
        --yes --json --verbose --help --version --address --namespace --region --token --ca-cert
        --ca-path --client-cert --client-key --tls-server-name --tls-skip-verify --reschedule";
    for option in released.split_whitespace() {
        assert!(words.contains(&option), "{option} is gone");
    }
}

#[test]
fn options_that_cannot_work_are_refused_or_reported() {
    let cluster = Cluster::new("service", 2);
    for (args, text) in [
        ("-group=back web", "no group \"back\"; it has front"),
        ("-task=db web", "no task \"db\""),
        ("-task=srv -reschedule web", "cannot be used with"),
        ("-batch-wait=ask web", "--batch-wait=ask needs a terminal"),
        ("-on-error=ask web", "--on-error=ask needs a terminal"),
        ("-yes=false -no-shutdown-delay web", "--no-shutdown-delay has no effect"),
        ("-token=wrong web", "--token is wrong"),
    ] {
        has(&run(&cluster, args).exits(2), text);
    }
    assert!(cluster.state().variables.is_empty());
}

#[test]
#[ignore = "needs python3"]
fn a_person_is_asked_between_batches() {
    let answered = |answers: &str, code| {
        let cluster = Cluster::new("service", 4);
        let mut command = Command::new("python3");
        command.args(IN_TERMINAL).arg(PROGRAM);
        command.args([
            "-address",
            &cluster.address,
            "-token=secret-token",
            "-batch-wait=ask",
            "-min-healthy-time=0",
            "web",
        ]);
        let mut driver = Running::new(command);
        driver.child.stdin.as_mut().unwrap().write_all(answers.as_bytes()).unwrap();
        let questions = driver.exits(code).matches("next batch?").count();
        lacks(&format!("{:?}", cluster.record()), "hunter");
        (questions, cluster.state().calls.len())
    };
    assert_eq!(answered("y\n\nn\n", 4), (2, 2));
    assert_eq!(answered("y\nhunter\n1s\n", 0), (2, 4));
}

#[test]
fn a_poststop_task_is_refused_at_once() {
    let cluster = Cluster::new("service", 2);
    cluster.state().lifecycle = serde_json::json!({ "Hook": "poststop" });
    has(&start(&cluster, "-task=srv").exits(2), "task \"srv\" is a poststop task");
}
