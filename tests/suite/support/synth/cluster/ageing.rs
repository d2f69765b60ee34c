//! Things that happen again and again. Garbage collection keeps the state small, so only the history grows.

use std::collections::VecDeque;

use serde_json::json;

use super::super::history::LogType;
use super::super::requests::{collect_evals, collect_jobs};
use super::super::wire::Request;
use super::{Cluster, Service, specs};

/// The servers keep this many finished runs.
const KEPT_RUNS: usize = 60;

struct FinishedRun {
    job: String,
    eval: String,
    alloc: String,
}

impl Cluster {
    pub(super) fn run_with_fault(&mut self, runs: usize) {
        let mut parent = specs::parameterized("purged");
        parent["SubmitTime"] = json!(self.now);
        let mut finished = VecDeque::new();
        for run in 0..runs {
            if run == 0 {
                self.register(&parent, None);
            }
            let child = self.child_of(&parent);
            let job = self.submit(child);
            let mut alloc = self.new_allocs(&job).remove(0);
            self.place(&job, std::slice::from_ref(&alloc), json!({}));
            self.start(&mut alloc);
            if run == 0 {
                self.write(Request::JobDeregister, json!({"JobID": "purged", "Purge": true, "SubmitTime": self.now}));
                self.register(&parent, None);
            }
            self.wait(60);
            self.succeed(&mut alloc);
            let name = job.spec["ID"].as_str().unwrap().to_owned();
            finished.push_back(FinishedRun { job: name, eval: job.eval_id(), alloc: alloc.id });
            if finished.len() > KEPT_RUNS {
                let old = finished.pop_front().unwrap();
                self.append(LogType::Command, collect_evals(&[old.eval], &[old.alloc]));
                self.append(LogType::Command, collect_jobs(&[("default".into(), old.job)]));
            }
        }
    }

    /// The newest lost allocation is never collected, so its client can always come back and correct the past.
    pub(super) fn lose_node_hourly(&mut self, losses: usize) {
        if losses == 0 {
            return;
        }
        let job = self.submit(specs::service("spot", 1, 1));
        let mut allocs = self.new_allocs(&job);
        allocs[0].node = self.join("spot", 0);
        let Service { mut job, mut allocs } = self.deploy(job, allocs);
        let mut alloc = allocs.remove(0);
        let mut garbage = None;
        for loss in 1..=losses {
            let node = self.join("spot", loss);
            self.wait(3600);
            let plan = self.lose_node(&mut job, &alloc);
            let mut successor = self.successor(&alloc);
            successor.node = node;
            self.place(&job, std::slice::from_ref(&successor), plan);
            self.start(&mut successor);
            self.register_service(&job, &successor);
            let lost = std::mem::replace(&mut alloc, successor);
            if let Some((eval, old)) = garbage.replace((job.eval_id(), lost)) {
                self.append(LogType::Command, collect_evals(&[eval], &[old.id]));
                self.write(Request::NodeDeregister, json!({"NodeID": old.node.id}));
            }
        }
    }

    pub(super) fn restart_job(&mut self, restarts: usize) {
        if restarts == 0 {
            return;
        }
        let mut service = self.run_service(specs::service("restarted", 1, 2));
        for _ in 0..restarts {
            self.wait(1800);
            for alloc in &mut service.allocs {
                self.restart(alloc);
                self.wait(2);
            }
        }
    }
}
