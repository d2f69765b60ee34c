//! These tests run `--detach` against the stand-in server.

use std::process::Command;

use crate::options::run;
use crate::program::{Detached, PROGRAM, has};
use crate::scenarios::command;
use crate::stand_in::Cluster;

fn detach(cluster: &Cluster, options: &[&str]) -> Detached {
    Detached::new(command(cluster, &[&["-detach", "-yes", "-min-healthy-time=100ms", "web"], options].concat()))
}

#[test]
fn only_the_id_is_printed_and_attach_gives_the_result() {
    let cluster = Cluster::new("service", 3);
    let Detached { id, .. } = detach(&cluster, &["--json"]);
    assert_eq!(cluster.record()["id"], id);
    run(&cluster, &format!("--attach {id}")).exits(0);
    has(&run(&cluster, &format!("--attach {id}")).exits(0), "complete, 3 of 3 restarted");
    assert_eq!(
        command(&cluster, &["--resume", "--detach", "web"]).output().unwrap().stdout.trim_ascii(),
        id.as_bytes()
    );
    assert!(cluster.is_each_restarted_once());
    assert_eq!(cluster.state().lowest, 2);
}

#[test]
fn attach_gives_the_failure_and_the_warnings_afterwards() {
    let cluster = Cluster::new("service", 1);
    cluster.state().allocs[0].is_broken = true;
    let Detached { id, .. } = detach(&cluster, &["--healthy-deadline=2s"]);
    cluster.until("the failure", |state| state.variables["nomad-restart/web"].items["status"] == "failed");
    let text = run(&cluster, &format!("--attach {id}")).exits(1);
    has(&text, "00000000 is not healthy after 2s");
    has(&text, "may have been down at once");
}

#[test]
fn a_detached_restart_is_paused_resumed_and_cancelled() {
    let cluster = Cluster::new("service", 2);
    let has_no_driver = || {
        cluster.until("the driver's end", |state| state.variables["nomad-restart/web"].items["driver"].is_empty());
    };
    let Detached { id, .. } = detach(&cluster, &["--batch-wait=1h"]);
    has(&run(&cluster, "--resume --detach web").exits(0), "is already at work");
    run(&cluster, &format!("--pause {id}")).exits(0);
    has_no_driver();
    run(&cluster, &format!("--attach {id}")).exits(4);
    assert_eq!(detach(&cluster, &["--resume"]).id, id);
    assert_eq!(cluster.record()["status"], "running");
    run(&cluster, &format!("--cancel {id}")).exits(0);
    has_no_driver();
    run(&cluster, &format!("--attach {id}")).exits(3);
}

#[test]
fn a_killed_driver_is_taken_over() {
    let cluster = Cluster::new("service", 4);
    let driver = detach(&cluster, &["--min-healthy-time=5m"]);
    cluster.until("the first restart", |state| state.calls.len() == 1);
    driver.kill();
    cluster.state().age(50);
    has(
        &run(&cluster, &format!("--attach --yes --min-healthy-time=0 {}", driver.id)).exits(0),
        "has stopped writing the record",
    );
    assert!(cluster.is_each_restarted_once());
    assert_eq!(cluster.state().lowest, 3);
}

#[test]
fn a_refused_restart_prints_no_id() {
    let cluster = Cluster::new("service", 2);
    for (args, text) in [
        ("web", "Nobody can answer here"),
        ("-on-error=fail web", "Nobody can answer here"),
        ("-yes -batch-wait=ask web", "--batch-wait=ask does not work"),
        ("-yes -on-error=ask web", "--on-error=ask does not work"),
        ("-yes -min-running=2 web", "leaves nothing to restart"),
        ("-yes -token=wrong web", "--token is wrong"),
        ("-attach web", "cannot be used with"),
    ] {
        let output = command(&cluster, &["--detach"]).args(args.split(' ')).output().unwrap();
        has(&String::from_utf8_lossy(&output.stderr), text);
        assert_eq!((output.status.code(), output.stdout.len()), (Some(2), 0), "{args}");
    }
    assert!(cluster.state().variables.is_empty());
}

#[test]
fn the_driver_keeps_no_pipe_open_and_shows_no_secret() {
    let cluster = Cluster::new("service", 2);
    let mut shell = Command::new("sh");
    shell.args(["-c", r#"exec "$0" "$@" 3>&1 7>&2"#, PROGRAM]).env_clear();
    shell.args(["-detach", "-yes", "-batch-wait=1h", "-token", "secret-token", "web", "-address"]);
    shell.arg(cluster.address.replace("://", "://user:secret-password@"));
    let driver = Detached::new(shell);
    assert_eq!(cluster.record()["status"], "running");
    if cfg!(target_os = "linux") {
        let words = std::fs::read_to_string(format!("/proc/{}/cmdline", driver.pid)).unwrap();
        assert_eq!(words.split_terminator('\0').skip(1).collect::<Vec<_>>(), ["--detach", "web"]);
    }
    driver.kill();
}
