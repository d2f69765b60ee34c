//! Runs all situations of a seed on one server, a simulated second at a time.
//!
//! Tasks, scripts and observers count the same seconds, which grow longer on a busy machine.

use std::path::Path;
use std::thread;
use std::time::{Duration, Instant};

use serde_json::json;

use super::diagnosis::Diagnosis;
use super::plan::plans_of;
use super::pool::Pool;
use super::results::{self, Observation, Outcome};
use super::situation::Source;
use super::trial::Trial;
use crate::agent::stdout_of;
use crate::dice::Dice;
use crate::fleet::plan::dice_for;
use crate::fleet::server::Server;

// These times are in seconds.
const HEARTBEAT_GRACE: u32 = 600;
/// The situations that become ready within this time share a diagnosis.
const BETWEEN_DIAGNOSES: u32 = 15;
/// Garbage is collected this long before a diagnosis, because Nomad does it in the background.
const COLLECTION_TIME: u32 = 4;
const RUN_LIMIT: u32 = 900;

const LIVE_ALLOCATIONS: &str = "allocations?namespace=*&filter=ClientStatus==pending+or+ClientStatus==running";

struct Run<'a> {
    server: &'a Server,
    dir: &'a Path,
    trials: Vec<Trial<'a>>,
    dice: Dice,
    second: u32,
    has_collected: bool,
}

/// Leaves the results, all that was diagnosed, and the final raft directory in `dir`.
pub fn record(seed: u64, dir: &Path) {
    let plans = plans_of(seed);
    let mut server = Server::start(HEARTBEAT_GRACE);
    for plan in &plans {
        server.add_token(&plan.sender());
        server.configure("namespace", &json!({"Name": plan.job.namespace}));
    }
    let mut trials = Vec::new();
    let mut nodes = 0;
    for plan in plans {
        let pool = Pool::join(&server, plan, nodes);
        nodes += pool.count_nodes();
        trials.push(Trial::new(pool));
    }
    let run = Run { server: &server, dir, trials, dice: dice_for(seed), second: 0, has_collected: false };
    results::write(dir, &run.finish());
    server.save_log(dir);
}

impl Run<'_> {
    fn finish(mut self) -> Vec<Outcome> {
        while let Some(open) = self.trials.iter().find(|trial| !trial.is_done()) {
            assert!(self.second < RUN_LIMIT, "{} ({}) does not settle", open.outcome.job, open.outcome.situation);
            let began = Instant::now();
            self.pass_second();
            thread::sleep(Duration::from_secs(1).saturating_sub(began.elapsed()));
        }
        self.trials.into_iter().map(|trial| trial.outcome).collect()
    }

    fn pass_second(&mut self) {
        self.second += 1;
        if (self.second + COLLECTION_TIME).is_multiple_of(BETWEEN_DIAGNOSES) {
            self.collect_garbage_if_due();
        }
        if self.second.is_multiple_of(BETWEEN_DIAGNOSES) {
            self.diagnose(Source::Log);
            self.diagnose(Source::Backup);
        }
        let allocations = self.server.get(LIVE_ALLOCATIONS).body;
        for trial in &mut self.trials {
            trial.pass_second(allocations.as_array().unwrap());
        }
    }

    /// A collection covers the whole cluster, so it also becomes part of every situation that has no diagnosis yet.
    fn collect_garbage_if_due(&mut self) {
        let is_prepared = |trial: &Trial<'_>| {
            trial.has_finished_script() && (trial.is_ready() || !trial.outcome.situation.is_collected)
        };
        if self.has_collected || !self.trials.iter().all(is_prepared) {
            return;
        }
        stdout_of(&mut self.server.shell("nomad system gc"));
        self.has_collected = true;
        for trial in &mut self.trials {
            trial.outcome.situation.is_collected = trial.outcome.rounds.is_empty();
        }
    }

    fn diagnose(&mut self, source: Source) {
        let mut ready = Vec::new();
        for trial in &mut self.trials {
            let situation = trial.outcome.situation;
            if trial.is_ready() && situation.source == source && (self.has_collected || !situation.is_collected) {
                ready.push(trial);
            }
        }
        if ready.is_empty() {
            return;
        }
        let observations: Vec<Observation> = ready.iter().map(|trial| trial.observe()).collect();
        let diagnosis = Diagnosis::make(self.server, source, self.dir, self.second);
        for (trial, before) in ready.into_iter().zip(observations) {
            trial.repair(before, &diagnosis, &mut self.dice);
        }
    }
}
