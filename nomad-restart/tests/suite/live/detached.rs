//! A detached restart outlives its terminal, and another driver can take over from it.

use std::io::Write;

use super::lab::{Lab, until};
use super::probe::keeps;
use super::{restart_counts, web};
use crate::program::{Detached, IN_TERMINAL, PROGRAM, Running, has};

pub const SCENARIOS: &[fn(&Lab)] = &[closed_terminal, killed_driver];

fn closed_terminal(lab: &Lab) {
    lab.deploy(&web("detached", 5));
    let status = || lab.get("var/nomad-restart/detached")["Items"]["status"].clone();
    keeps(lab, "detached", 4, 5, || {
        let mut command = lab.command("python3", "");
        command.args(IN_TERMINAL).args([PROGRAM, "--detach", "--min-healthy-time=1s", "detached"]);
        let mut terminal = Running::new(command);
        terminal.child.stdin.as_mut().unwrap().write_all(b"y\n").unwrap();
        has(&terminal.exits(0), "Restart detached?");
        assert_eq!(status(), "running");
        has(&lab.restart("--yes=false --attach detached").exits(0), "done: 5 of 5");
    });
    assert_eq!(restart_counts(lab, "detached"), [1; 5]);
}

fn killed_driver(lab: &Lab) {
    lab.deploy(&web("orphaned", 2));
    keeps(lab, "orphaned", 1, 2, || {
        let driver =
            Detached::new(lab.command(PROGRAM, "--detach --yes --min-healthy-time=5m --min-running=0 orphaned"));
        until("the first restart", || restart_counts(lab, "orphaned").contains(&1));
        driver.kill();
        has(&lab.restart(&format!("--attach --min-running=1 {}", driver.id)).exits(0), "done: 2 of 2");
    });
    assert_eq!(restart_counts(lab, "orphaned"), [1; 2]);
}
