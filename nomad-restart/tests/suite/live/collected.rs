//! A restart still owes a healthy allocation after Nomad has collected the one that it disturbed.
//!
//! Garbage collection affects all jobs, so each test has its own cluster.

use std::time::Duration;
use std::{fs, thread};

use serde_json::Value;
use tempfile::TempDir;

use super::lab::{Lab, job_file, until};
use super::probe::Probe;
use super::{LONG_GRACE, NOMAD};
use crate::program::{Running, has};

/// This is twice the life of a broken task, so even a busy client reports the failure in time.
const MIN_HEALTHY_SECONDS: u64 = 16;

/// A job whose present tasks are sound, and whose new tasks fail soon after their start.
struct BrokenJob {
    lab: Lab,
    originals: Vec<Value>,
    _flag_directory: TempDir,
}

impl BrokenJob {
    fn deploy(file: &str, clients: u16) -> BrokenJob {
        let mut lab = Lab::new(NOMAD);
        lab.start_server(LONG_GRACE);
        for number in 1..=clients {
            lab.start_client(number);
        }
        let directory = TempDir::new().unwrap();
        let flag = directory.path().join("broken");
        lab.deploy(&file.replace("BROKEN", flag.to_str().unwrap()));
        // Younger allocations would not count towards the budget.
        thread::sleep(Duration::from_secs(MIN_HEALTHY_SECONDS));
        fs::write(flag, "").unwrap();
        BrokenJob { originals: lab.list("job/web/allocations"), lab, _flag_directory: directory }
    }

    fn restart(&self, args: &str) -> Running {
        self.lab.restart(&format!("--min-healthy-time {MIN_HEALTHY_SECONDS}s --healthy-deadline 20s {args} web"))
    }

    /// Collects garbage until one of the original allocations is gone.
    fn collect_an_original(&self) {
        until("Nomad collects an allocation", || {
            self.lab.put("system/gc", &Value::Null);
            self.originals.iter().any(|original| self.present_state(original).is_none())
        });
    }

    fn present_state(&self, original: &Value) -> Option<Value> {
        let allocs = self.lab.request("GET", "job/web/allocations", &Value::Null).unwrap();
        allocs.as_array().unwrap().iter().find(|alloc| alloc["ID"] == original["ID"]).cloned()
    }

    fn is_untouched(&self, original: &Value) -> bool {
        let Some(alloc) = self.present_state(original) else { return false };
        let task = &alloc["TaskStates"]["srv"];
        alloc["DesiredStatus"] == "run" && task["State"] == "running" && task["Restarts"] == 0
    }

    /// Checks that `work` disturbs one allocation, and that all others serve throughout.
    #[track_caller]
    fn loses_only_one(&self, work: impl FnOnce() + Send) {
        let count = self.originals.len();
        let lowest = Probe::new(&self.lab, "web", count).lowest(Some(&self.lab), work);
        let untouched = self.originals.iter().filter(|original| self.is_untouched(original)).count();
        assert_eq!(untouched, count - 1, "{untouched} of {count} are untouched, and {lowest} served");
        assert!(lowest >= count - 1, "only {lowest} of {count} served");
    }
}

#[test]
#[ignore = "needs Nomad and python3"]
fn a_replacement_is_judged_after_its_predecessor_is_collected() {
    let job = BrokenJob::deploy(&job_file("short-lived"), 1);
    job.loses_only_one(|| {
        let driver = job.restart("--replace");
        job.collect_an_original();
        has(&driver.exits(1), "0 of 3 restarted, 2 untouched");
    });
}

/// Fails a restart of a system job, collects the failed allocation, and tries again with `args`.
fn retry_system_job(args: &str) {
    let file = job_file("short-lived").replace("\"service\"", "\"system\"").replace("count = 3", "count = 1");
    let job = BrokenJob::deploy(&file, 2);
    job.loses_only_one(|| {
        has(&job.restart("").exits(1), "0 of 2 restarted, 1 untouched");
        job.collect_an_original();
        // The second retry shows that the first one kept the empty node in the record.
        has(&job.restart(args).exits(1), "no longer exists and has no replacement");
        has(&job.restart(args).exits(1), "no longer exists and has no replacement");
    });
}

#[test]
#[ignore = "needs Nomad and python3"]
fn a_resumed_restart_keeps_the_floor_of_a_system_job() {
    retry_system_job("--resume");
}

#[test]
#[ignore = "needs Nomad and python3"]
fn a_repeated_restart_keeps_the_floor_of_a_system_job() {
    retry_system_job("");
}
