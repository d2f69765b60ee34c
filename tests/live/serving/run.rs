//! Carries out the situations of a seed on a real cluster, and samples the services once a second.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant};
use std::{fs, thread};

use serde_json::json;

use super::cluster::Cluster;
use super::jobs::{self, Release};
use super::observer;
use super::record::{JobRecord, Record};
use super::situation::{CLIENTS_FAIL, CLIENTS_RETURN, DURATION, Fault, Repair, Situation};
use crate::agent::stdout_of;

const SAMPLING_INTERVAL: Duration = Duration::from_secs(1);

/// The first deployments take seconds. This limit only ends a run in which they cannot succeed.
const WARM_UP_LIMIT: Duration = Duration::from_secs(300);

#[derive(Debug)]
enum Act<'a> {
    Deploy(&'a str, Release),
    /// Makes the first release of a job answer with 503.
    Break(&'a str),
    Mend(&'a str),
    FailClients,
    BringClientsBack,
}

/// Returns the acts with their seconds, in order.
fn timetable(situations: &[Situation]) -> Vec<(u64, Act<'_>)> {
    let mut acts = vec![(CLIENTS_FAIL, Act::FailClients), (CLIENTS_RETURN, Act::BringClientsBack)];
    for situation in situations.iter().filter(|situation| !situation.fault.hits_client()) {
        let job = &situation.job;
        let fault = if situation.fault.is_deploy() { Act::Deploy(job, Release::Faulty) } else { Act::Break(job) };
        acts.push((situation.fault_second, fault));
        match situation.repair {
            Some(Repair::Deploy) => acts.push((situation.repair_second, Act::Deploy(job, Release::Repaired))),
            Some(Repair::Outside) => acts.push((situation.repair_second, Act::Mend(job))),
            None => {}
        }
    }
    acts.sort_by_key(|(second, _)| *second);
    acts
}

struct Run<'a> {
    cluster: Cluster,
    situations: &'a [Situation],
    switches: PathBuf,
    record: Record,
}

/// Leaves the record and a copy of the raft directory in `dir`.
pub fn record(seed: u64, dir: &Path) {
    let situations = Situation::draw_all(seed);
    let mut run = Run::new(&situations);
    run.warm_up();

    let start = Instant::now();
    let mut acts = timetable(&situations).into_iter().peekable();
    while start.elapsed().as_secs() < DURATION {
        while let Some((_, act)) = acts.next_if(|(second, _)| *second <= start.elapsed().as_secs()) {
            run.perform(&act);
        }
        run.sample();
    }

    run.record.write(dir);
    stdout_of(Command::new("cp").arg("-rT").arg(run.cluster.server.copy_raft("copy")).arg(dir.join("raft")));
}

impl<'a> Run<'a> {
    fn new(situations: &'a [Situation]) -> Self {
        let cluster = Cluster::start(situations);
        let switches = PathBuf::from(cluster.server.path("switches"));
        fs::create_dir(&switches).unwrap();
        for situation in situations.iter().filter(|situation| situation.fault == Fault::BadDeploy) {
            fs::write(jobs::switch(&switches, situation, Release::Faulty), "").unwrap();
        }
        let jobs = situations.iter().map(|situation| JobRecord { situation: situation.clone(), allocations: vec![] });
        let record = Record { acts: Vec::new(), ready_tick: 0, ticks: Vec::new(), jobs: jobs.collect() };
        Run { cluster, situations, switches, record }
    }

    fn sample(&mut self) {
        let start = Instant::now();
        observer::sample(&self.cluster.server, &mut self.record);
        thread::sleep(SAMPLING_INTERVAL.saturating_sub(start.elapsed()));
    }

    /// Starts the jobs and waits for their deployments, so that every fault hits a service that worked.
    fn warm_up(&mut self) {
        self.sample();
        for situation in self.situations {
            self.perform(&Act::Deploy(&situation.job, Release::First));
        }
        let start = Instant::now();
        while self.successful_deployments() < self.situations.len() {
            assert!(start.elapsed() < WARM_UP_LIMIT, "the first deployments do not succeed");
            self.sample();
        }
        self.record.ready_tick = self.record.ticks.len();
    }

    fn successful_deployments(&self) -> usize {
        let deployments = self.cluster.server.get("deployments");
        deployments.as_array().unwrap().iter().filter(|deployment| deployment["Status"] == "successful").count()
    }

    fn perform(&mut self, act: &Act<'_>) {
        self.record.acts.push(format!("before tick {}: {act:?}", self.record.ticks.len()));
        match *act {
            Act::Deploy(job, release) => {
                let request = json!({"Job": jobs::job(self.situation(job), release, &self.switches)});
                self.cluster.server.send("PUT", "jobs", &request).unwrap();
            }
            Act::Break(job) => fs::write(self.first_switch(job), "").unwrap(),
            Act::Mend(job) => fs::remove_file(self.first_switch(job)).unwrap(),
            Act::FailClients => self.cluster.fail_clients(),
            Act::BringClientsBack => self.cluster.bring_clients_back(),
        }
    }

    fn situation(&self, job: &str) -> &Situation {
        self.situations.iter().find(|situation| situation.job == job).unwrap()
    }

    fn first_switch(&self, job: &str) -> PathBuf {
        jobs::switch(&self.switches, self.situation(job), Release::First)
    }
}
