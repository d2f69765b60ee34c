//! `doctor` expects a system job on the same nodes as Nomad does.

use serde_json::Value;

use super::{answer, problems, sentences};
use crate::support::transcript::snapshot;

/// The job's working and wanted allocations.
fn counts(case: &str, job: &str) -> [u64; 2] {
    let backup = format!("reports/{case}/backup.snap");
    let metrics = &answer(&["doctor", "--format", "prometheus"], &backup).stdout;
    ["working", "wanted"].map(|kind| {
        let series = format!("raftscope_job_{kind}_allocations{{namespace=\"default\",job_id=\"{job}\"");
        metrics.lines().find(|line| line.starts_with(&series)).unwrap().rsplit(' ').next().unwrap().parse().unwrap()
    })
}

fn problems_of(case: &str, job: &str) -> Vec<Value> {
    let all = problems(&format!("reports/{case}/backup.snap"), &[]);
    all.into_iter().filter(|problem| problem["object"] == job).collect()
}

#[test]
fn a_node_offers_each_of_its_cni_networks() {
    let mut text = String::new();
    for job in ["net-blue", "net-green"] {
        assert_eq!(counts("cni-networks", job), [1, 2], "{job}");
        text += &sentences(&problems_of("cni-networks", job)[0]);
    }
    snapshot!(text);
}

#[test]
fn distinct_property_and_read_only_volumes_leave_nodes_out() {
    for job in ["per-rack", "writer"] {
        assert_eq!(counts("system-job-filters", job), [1, 1], "{job}");
        assert!(problems_of("system-job-filters", job).is_empty(), "{job}");
    }
}

#[test]
fn a_job_still_belongs_on_the_node_where_it_was_stopped() {
    assert_eq!(counts("system-alloc-stopped", "net-green"), [0, 1]);
    snapshot!(sentences(&problems_of("system-alloc-stopped", "net-green")[0]));
}
