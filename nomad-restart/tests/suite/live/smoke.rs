//! This is the only test of nomad-restart with a real server that every CI run includes, so it must stay short.

use super::lab::Lab;
use super::probe::keeps;
use super::{LONG_GRACE, NOMAD, restart_counts, web};
use crate::program::has;

#[test]
#[ignore = "needs Nomad and python3"]
fn one_instance_serves_while_the_other_restarts() {
    let mut lab = Lab::new(NOMAD);
    lab.start_server(LONG_GRACE);
    lab.start_client(1);
    lab.deploy(&web("web", 2));
    keeps(&lab, "web", 1, 2, || has(&lab.restart("web").exits(0), "done: 2 of 2"));
    assert_eq!(restart_counts(&lab, "web"), [1, 1]);
}
