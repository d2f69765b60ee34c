//! Writes the script of one fault, with the innocent acts around it.

use std::ops::{Deref, DerefMut, RangeInclusive};

use super::jobs::{Constraint, Level, MAIN_TASK};
use super::planner::{DEFAULT_POOL, Planner};
use super::{Action, Change, Condition, Exposure, Failure, Harm, Step};
use crate::fleet::truth::{Fault, FaultKind, FaultNumber};

/// An act that is not part of any fault. Each scene allows only those that a reader of the log can rule out.
#[derive(Clone, Copy)]
pub enum Decoy {
    NewImage,
    NewEnv,
    NewPort,
    /// Adds a constraint that every node meets.
    NewConstraint,
    ScaleUp,
    ScaleDown,
    /// Writes the variable that the job reads, which restarts its tasks.
    WriteReadVariable,
    WriteUnreadVariable,
    PlannedDrain,
    NodeMeta,
}

pub struct Scene<'a> {
    planner: &'a mut Planner,
    /// The routine has no fault.
    fault: Option<FaultNumber>,
    /// The token that sends the fault's acts, and no others. A scene without a fault has an innocent token here.
    pub culprit: String,
    /// A scene sets this if the error names the change, or if a drain or a stop removes the capacity.
    pub needs_proof: bool,
    /// A scene sets this if its fault passes from one job to the next.
    pub chain: Vec<String>,
    steps: Vec<Step>,
    pause: u32,
}

impl Deref for Scene<'_> {
    type Target = Planner;

    fn deref(&self) -> &Planner {
        self.planner
    }
}

impl DerefMut for Scene<'_> {
    fn deref_mut(&mut self) -> &mut Planner {
        self.planner
    }
}

impl Scene<'_> {
    /// `write` adds the fault's jobs, nodes and steps, and returns its story.
    pub fn add_fault(planner: &mut Planner, kind: FaultKind, write: fn(&mut Scene<'_>) -> String) {
        let fault = Some(planner.plan.faults.len());
        let culprit = planner.names.senders.draw();
        planner.plan.senders.push(culprit.clone());
        let mut scene =
            Scene { planner, fault, culprit, needs_proof: false, chain: Vec::new(), steps: Vec::new(), pause: 0 };
        scene.pause(5..=20);
        let story = write(&mut scene);
        scene.planner.plan.scripts.push(scene.steps);
        scene.planner.plan.faults.push(Fault {
            kind,
            story,
            needs_proof: scene.needs_proof,
            chain: scene.chain,
            hits: Vec::new(),
        });
    }

    /// Adds jobs that no fault hits, and acts on them throughout the run. Returns their names.
    pub fn routine(planner: &mut Planner) -> Vec<String> {
        use Decoy::*;
        let jobs = planner.add_typical_jobs(DEFAULT_POOL, 10..=12);
        Scene::add_innocent(planner, |scene| {
            for job in jobs.iter().cycle().take(10) {
                scene.pause(5..=10);
                scene.decoy(job, &[NewImage, NewImage, NewEnv, ScaleUp, ScaleDown, WriteReadVariable, NodeMeta]);
            }
        });
        jobs
    }

    /// `write` adds jobs, nodes and steps that are part of no fault.
    pub fn add_innocent(planner: &mut Planner, write: impl FnOnce(&mut Scene<'_>)) {
        let culprit = planner.plan.founder.clone();
        let mut scene =
            Scene { planner, fault: None, culprit, needs_proof: false, chain: Vec::new(), steps: Vec::new(), pause: 0 };
        write(&mut scene);
        scene.planner.plan.scripts.push(scene.steps);
    }

    pub fn pause(&mut self, seconds: RangeInclusive<u32>) {
        self.pause += self.number(seconds);
    }

    pub fn guilty(&mut self, action: Action) {
        self.push(self.culprit.clone(), self.fault, action);
    }

    pub fn innocent(&mut self, action: Action) {
        let sender = self.innocent_sender();
        self.innocent_by(&sender, action);
    }

    pub fn innocent_by(&mut self, sender: &str, action: Action) {
        self.push(sender.to_owned(), None, action);
    }

    pub fn innocent_sender(&mut self) -> String {
        let senders = self.innocent_senders.clone();
        self.pick(&senders)
    }

    pub fn await_deployed(&mut self, job: &str) {
        self.guilty(Action::Await(Condition::Deployed { job: job.to_owned() }));
    }

    pub fn await_hit(&mut self, job: &str) {
        self.guilty(Action::Await(Condition::Hit { job: job.to_owned() }));
    }

    /// Drains these nodes as part of the fault, and waits until they are empty.
    pub fn drain(&mut self, nodes: &[String]) {
        self.guilty(Action::Affect(nodes.to_vec()));
        for node in nodes {
            self.guilty(Action::Drain { node: node.clone() });
        }
        for node in nodes {
            self.guilty(Action::Await(Condition::Drained { node: node.clone() }));
        }
    }

    pub fn expose(&mut self, job: &str, exposure: Exposure, failure: Failure) {
        self.job(job).harm = self.fault.map(|fault| Harm { fault, exposure, failure });
    }

    /// A task that exits soon after each start, with a code that is this fault's own.
    pub fn quick_crash(&mut self) -> Failure {
        Failure::Exit { code: self.exit_code(), after: self.number(1..=2) }
    }

    /// The job's image with a tag that nothing else has.
    pub fn unused_image(&mut self, job: &str) -> String {
        let serial = self.serial();
        let suffix = if self.one_in(3) { format!("-{}", self.misleading_word()) } else { String::new() };
        format!("{}:1.{serial}{suffix}", self.job(job).repository)
    }

    pub fn new_image(&mut self, job: &str) -> Change {
        Change::Image { task: MAIN_TASK, image: self.unused_image(job) }
    }

    /// An innocent deploy never sets the key that a fault sets, since that would repair the job.
    pub fn new_env(&mut self, is_guilty: bool) -> Change {
        let keys = self.env_keys.clone();
        let (guilty, innocent) = keys.split_at(keys.len() / 2);
        let key = self.pick(if is_guilty { guilty } else { innocent });
        Change::Env { key, value: (self.serial() * 10).to_string() }
    }

    /// Performs one of these innocent acts on the job or on one of its nodes.
    pub fn decoy(&mut self, job: &str, choices: &[Decoy]) {
        let job = job.to_owned();
        let action = match self.pick(choices) {
            Decoy::NewImage => Action::Deploy { change: self.new_image(&job), job },
            Decoy::NewEnv => Action::Deploy { change: self.new_env(false), job },
            Decoy::NewPort => {
                let label = format!("{}{}", self.misleading_word(), self.serial());
                Action::Deploy { change: Change::DynamicPort(label), job }
            }
            Decoy::NewConstraint => {
                let attribute = "${attr.os.name}".to_owned();
                let value = format!("{}{}", self.misleading_word(), self.serial());
                let constraint = Constraint { level: Level::Group, attribute, operator: "!=", value };
                Action::Deploy { change: Change::Constraint(constraint), job }
            }
            Decoy::ScaleUp => Action::Scale { job, by: 1 },
            Decoy::ScaleDown => Action::Scale { job, by: -1 },
            Decoy::WriteReadVariable => Action::WriteVariable { job, restarts: true },
            Decoy::WriteUnreadVariable => Action::WriteVariable { job, restarts: false },
            Decoy::PlannedDrain => Action::MaintainNodeOf { job },
            Decoy::NodeMeta => Action::ChangeMetaOnNodeOf { job },
        };
        self.innocent(action);
    }

    /// Performs an innocent act on each job, and waits until the jobs have visibly worked afterwards.
    pub fn settled_decoys(&mut self, jobs: &[String], choices: &[Decoy]) {
        for job in jobs {
            self.decoy(job, choices);
            self.pause(0..=2);
        }
        for job in jobs {
            self.await_deployed(job);
        }
        self.pause(6..=9);
    }

    /// Performs an act that changes nothing that the job depends on, so it may come at any time.
    pub fn unrelated_decoy(&mut self, job: &str) {
        self.decoy(job, &[Decoy::WriteUnreadVariable, Decoy::NodeMeta, Decoy::PlannedDrain]);
        self.pause(1..=4);
    }

    fn push(&mut self, sender: String, fault: Option<FaultNumber>, action: Action) {
        self.steps.push(Step { pause: std::mem::take(&mut self.pause), sender, fault, action });
    }
}
