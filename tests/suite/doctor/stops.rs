//! Why an allocation was stopped, and which request began an outage, when a second act follows the first.

use jiff::ToSpan;
use serde_json::Value;

use super::{all_of, all_problems, printed};
use crate::support::story::{Story, service};
use crate::support::transcript::snapshot;

const LOG: &str = "incidents/stops/raft.tar.xz";
const BACKUP: &str = "incidents/stops/backup.snap";

fn lines_about_stops(answer: &str) -> String {
    let lines = answer.lines().filter(|line| line.contains("Nomad stopped"));
    lines.map(|line| line.trim().to_owned() + "\n").collect()
}

fn stops_in(recording: &str, jobs: &[&str]) -> String {
    jobs.iter().map(|job| lines_about_stops(&printed(&format!("doctor {job} -v"), recording))).collect()
}

/// `scaled` and `lost` are updated afterwards, and the nodes of `moved` and `canary` are drained afterwards.
#[test]
#[ignore = "runs in CI"]
fn a_log_and_its_backup_give_each_stop_the_reason_of_its_time() {
    let jobs = ["scaled", "updated", "moved", "drained", "both", "lost"];
    snapshot!(stops_in(LOG, &jobs) + "\n" + &stops_in(BACKUP, &jobs) + &stops_in(BACKUP, &["canary"]));
}

#[test]
fn a_request_is_the_cause_of_the_outage_that_it_began() {
    let causes = |job: &str| -> Vec<(u64, Value)> {
        let problems = all_of(job, all_problems(LOG));
        let causes = problems.iter().map(|problem| &problem["cause"]);
        causes.map(|cause| (cause["index"].as_u64().unwrap(), cause["by"].clone())).collect()
    };
    // The second restart is a `nomad job restart` by somebody else, right after the run of `nomad-restart`.
    assert_eq!(causes("restarted"), [(168, "on-call".into()), (199, Value::Null)]);
    // The node of `both` is drained at entry 212, while its tasks restart.
    assert_eq!(causes("both"), [(207, Value::Null)]);
    assert_eq!(causes("moved"), [(144, Value::Null)]);
}

#[test]
fn the_stop_of_a_job_is_not_called_an_update() {
    let mut story = Story::new();
    let alloc = story.start_job(&service("web"));
    story.wait(1.minute()).stop_job(alloc).wait(1.second());
    snapshot!(lines_about_stops(&story.printed("doctor web")));
}
