//! A restart that begins while a node is drained.

use serde_json::{Value, json};

use super::access::{LEAST_POLICY, login};
use super::lab::{Lab, until};
use super::probe::keeps;
use super::{LONG_GRACE, NOMAD, web};
use crate::program::{has, lacks};

/// Four instances, of which three must serve. The drain moves them one by one.
fn job(id: &str) -> String {
    web(id, 4).replace("    network {", "    migrate { min_healthy_time = \"1s\" }\n    network {")
}

#[test]
#[ignore = "needs Nomad and python3"]
fn the_budget_holds_during_a_drain() {
    let mut lab = Lab::new(NOMAD).secure();
    lab.start_server(LONG_GRACE);
    lab.start_client(1);
    let least = login(&lab, "least", LEAST_POLICY);
    let with_nodes = login(&lab, "nodes", &format!("{LEAST_POLICY}node {{ policy = \"read\" }}"));
    let runs = [
        ("seen", with_nodes, "waiting for the drain of node b1"),
        ("unseen", least + " -replace", "in case a drain stops another allocation"),
    ];
    std::thread::scope(|threads| {
        for (id, ..) in &runs {
            threads.spawn(|| lab.deploy(&job(id)));
        }
    });
    let drain = format!("node/{}/drain", lab.list("nodes")[0]["ID"].as_str().unwrap());
    lab.start_client(2);
    lab.put(&drain, &json!({ "DrainSpec": { "Deadline": 0 } }));
    std::thread::scope(|threads| {
        for (id, options, wait) in &runs {
            let lab = &lab;
            threads.spawn(move || {
                let has_moved = |alloc: &Value| alloc["NodeName"] == "b2";
                until("the first migration", || lab.list(&format!("job/{id}/allocations")).iter().any(has_moved));
                keeps(lab, id, 3, 4, || {
                    let text = lab.restart(&format!("{options} {id}")).exits(0);
                    has(&text, wait);
                    has(&text, "ended or replaced by others in between");
                    lacks(&text, "during a batch");
                });
            });
        }
    });
}
