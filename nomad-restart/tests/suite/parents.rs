//! A periodic or parameterized job has nothing to restart, but its runs do.

use serde_json::json;

use crate::options::run;
use crate::program::{has, lacks};
use crate::stand_in::Cluster;

#[test]
fn a_parent_names_its_running_runs_and_exits_with_0() {
    let cluster = Cluster::new("service", 1);
    let child = |id: &str, parent: &str, status: &str| json!({ "ID": id, "ParentID": parent, "Status": status });
    cluster.state().other_jobs = vec![
        json!({ "ID": "tick", "Periodic": {}, "ParameterizedJob": null }),
        child("tick/periodic-1", "tick", "dead"),
        child("tick/periodic-2", "tick", "running"),
        child("tick/stranger", "", "running"),
        json!({ "ID": "worker", "Periodic": null, "ParameterizedJob": {} }),
        child("worker/dispatch-1", "worker", "running"),
        child("worker/dispatch-2", "worker", "running"),
        json!({ "ID": "worker/dispatch-3", "ParentID": "worker", "ParameterizedJob": {}, "Dispatched": true }),
        json!({ "ID": "both", "Periodic": {}, "ParameterizedJob": {} }),
        json!({ "ID": "both/dispatch-1", "ParentID": "both", "Periodic": {}, "Status": "running" }),
        child("both/dispatch-1/periodic-1", "both/dispatch-1", "running"),
        json!({ "ID": "idle", "Periodic": {} }),
    ];
    for (job, advice) in [
        ("tick", "`nomad-restart tick/periodic-2`"),
        ("worker", ": worker/dispatch-1, worker/dispatch-2\n"),
        ("both", "`nomad-restart both/dispatch-1/periodic-1`"),
        ("idle", "none of its runs is running"),
    ] {
        let text = run(&cluster, &format!("--yes {job}")).exits(0);
        has(&text, &format!("{job} is a parent job"));
        has(&text, advice);
    }
    lacks(&run(&cluster, "--yes worker/dispatch-3").exits(0), "parent");
    cluster.state().can_list_jobs = false;
    has(&run(&cluster, "--yes tick").exits(0), "list-jobs");
    assert!(cluster.state().variables.is_empty());
}
