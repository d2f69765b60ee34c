//! The answer about a job includes the plugins and the services that it provides, and the storage that it needs.

use super::{problems, report, sentences};
use crate::support::transcript::snapshot;

const CSI: &str = "reports/csi-controller-holds-claim/raft.tar.xz";
const SERVICES: &str = "reports/service-not-registered/raft.tar.xz";

/// Both plugins are unhealthy at this entry.
const SICK_PLUGINS: &str = "--until=161";

#[test]
#[ignore = "runs in CI"]
fn the_stop_of_a_controller_is_the_cause_for_its_plugin_and_the_users_of_that() {
    let [plugin, job] = ["plugin:disk", "job:db"].map(|name| problems(CSI, &[SICK_PLUGINS, name]).remove(0));
    snapshot!(sentences(&plugin) + &sentences(&job));
    assert_eq!([&plugin["severity"], &job["severity"]], ["error", "warning"], "the old version of db still runs");
    assert_eq!(plugin["incident"], job["incident"]);
}

#[test]
#[ignore = "runs in CI"]
fn a_job_is_not_healthy_while_its_plugin_is_unhealthy() {
    let answer = report(CSI, &[SICK_PLUGINS, "nfs-nodes"]);
    assert_eq!(answer["condition"], "error");
    snapshot!(sentences(&answer["problems"][0]));
    assert_eq!(report(CSI, &["nfs-nodes"])["condition"], "healthy");
}

#[test]
#[ignore = "runs in CI"]
fn a_stuck_claim_names_its_controller_and_is_an_error_of_the_job_that_waits() {
    let claim = problems(CSI, &["db-data"]).remove(0);
    snapshot!(sentences(&claim));
    assert_eq!(claim["cause"]["basis"], "suspected", "the purge only came before");
    assert_eq!(report(CSI, &["job:db"])["condition"], "error");
}

#[test]
#[ignore = "runs in CI"]
fn a_stale_registration_is_an_error_of_its_job_and_has_a_repair() {
    let answer = report(SERVICES, &["job:redis"]);
    assert_eq!(answer["condition"], "error");
    let command = answer["problems"][0]["repair"]["command"].as_str().unwrap();
    assert!(command.starts_with("nomad service delete redis _nomad-task-ffea4b3e-"), "{command}");
    assert_eq!(report(SERVICES, &["job:postgres"])["condition"], "healthy");
}

#[test]
fn the_restart_for_a_missing_registration_is_only_a_hint() {
    let missing = problems(SERVICES, &["job:api"]).remove(0);
    assert!(missing["repair"].is_null(), "{missing}");
    snapshot!(sentences(&missing));
}
