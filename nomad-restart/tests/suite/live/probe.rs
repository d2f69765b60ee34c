//! Counts the instances of a job that accept connections, without asking Nomad or Consul for their opinion.

use std::net::TcpStream;
use std::thread;
use std::time::Duration;

use super::lab::{Lab, until};

pub struct Probe {
    job: String,
    ports: Vec<u16>,
}

impl Probe {
    /// Waits until `count` instances serve.
    pub fn new(lab: &Lab, job: &str, count: usize) -> Probe {
        let mut probe = Probe { job: job.into(), ports: Vec::new() };
        until("all instances serve", || probe.recount(lab) >= count);
        probe
    }

    fn count(&self) -> usize {
        self.ports.iter().filter(|port| TcpStream::connect(("127.0.0.1", **port)).is_ok()).count()
    }

    /// Also finds new instances.
    pub fn recount(&mut self, lab: &Lab) -> usize {
        let filter = format!("filter=JobID==%22{}%22", self.job);
        let allocs = lab.list(&format!("allocations?namespace=*&resources=true&task_states=false&{filter}"));
        let live = allocs.iter().filter(|alloc| matches!(alloc["ClientStatus"].as_str(), Some("running" | "pending")));
        let ports = live.map(|alloc| alloc["AllocatedResources"]["Shared"]["Ports"][0]["Value"].as_u64().unwrap());
        self.ports = ports.map(|port| port.try_into().unwrap()).collect();
        self.count()
    }

    /// The fewest instances that served during `work`. Without a `lab`, it does not look for replacements.
    pub fn lowest(&mut self, lab: Option<&Lab>, work: impl FnOnce() + Send) -> usize {
        thread::scope(|threads| {
            let mut lowest = self.count();
            let work = threads.spawn(work);
            while !work.is_finished() {
                thread::sleep(Duration::from_millis(400));
                // Every instance needs seconds to start, so a real drop is still there at a second look.
                if self.count() < lowest {
                    lowest = lowest.min(match lab {
                        Some(lab) => self.recount(lab),
                        None => self.count(),
                    });
                }
            }
            lowest
        })
    }
}

/// Checks that `promised` of the job's `count` instances serve throughout `work`, and all of them after it.
#[track_caller]
pub fn keeps(lab: &Lab, job: &str, promised: usize, count: usize, work: impl FnOnce() + Send) {
    let mut probe = Probe::new(lab, job, count);
    let lowest = probe.lowest(Some(lab), work);
    println!("{job}: at least {lowest} of {count} served");
    assert!(lowest >= promised, "{job}: only {lowest} served");
    assert!(probe.recount(lab) >= count, "{job}: the restart ended too early");
}
