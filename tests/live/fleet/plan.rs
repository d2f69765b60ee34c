//! What a seed decides: the nodes, the jobs, the faults, and a script of acts for each fault.
//!
//! Each fault has jobs of its own, so that every symptom has one true explanation. Faults of nodes and of room also
//! have a pool or a datacenter of their own. All other jobs share the default pool, which never runs out of room.

mod chain_faults;
mod constraint_faults;
mod good_day;
mod job_faults;
mod jobs;
mod names;
mod node_faults;
mod outside_faults;
mod planner;
mod room_faults;
mod scene;
mod services;

use std::collections::BTreeMap;

use super::truth::{DesignedShortfall, Fault, FaultKind, FaultNumber};
use crate::dice::Dice;
pub use good_day::DayFault;
pub use jobs::{Change, JobPlan, MAIN_TASK, MIN_HEALTHY_TIME, RESTART_DELAY, Startup};
pub use names::{Names, shuffled};
use planner::Planner;
use scene::Scene;

/// Nomad counts time in nanoseconds.
pub const SECOND: u64 = 1_000_000_000;

const FAULTS_PER_SEED: usize = 9;

/// These kinds are small and have many variants, so the deck has further cards for them.
const REPEATED_KINDS: [FaultKind; 4] =
    [FaultKind::BadConstraint, FaultKind::BadConstraint, FaultKind::ChangedMeta, FaultKind::OutageAtDeploy];

/// Every node begins with a disk of this many megabytes.
pub const NODE_DISK: u32 = 400_000;

#[derive(Default)]
pub struct Plan {
    pub namespaces: Vec<String>,
    pub senders: Vec<String>,
    /// The innocent token that registers `jobs`.
    pub founder: String,
    /// The nodes that exist from the start.
    pub nodes: Vec<NodePlan>,
    pub jobs: Vec<JobPlan>,
    pub faults: Vec<Fault>,
    pub by_design: BTreeMap<String, DesignedShortfall>,
    /// The scripts run side by side.
    pub scripts: Vec<Vec<Step>>,
    /// The second of the run at which the compacted log begins.
    pub snapshot_second: u32,
}

#[derive(Clone, Debug)]
pub struct NodePlan {
    pub number: usize,
    pub name: String,
    pub pool: String,
    pub datacenter: String,
    pub memory: u32,
    pub attributes: BTreeMap<&'static str, String>,
    pub meta: BTreeMap<String, String>,
    pub is_faulty: bool,
    /// True if a planned drain of the node takes no room that a job needs, and disturbs no script.
    pub is_spare: bool,
}

/// How a task fails. The texts are the errors that a client reports.
#[derive(Clone, Debug)]
pub enum Failure {
    Exit {
        code: u8,
        after: u32,
    },
    OutOfMemory {
        after: u32,
    },
    Pull(String),
    /// The registry refuses a pull for lack of credentials.
    RegistryLogin,
    CreateContainer(String),
    StartContainer(String),
    /// Running tasks end, and no task can start.
    DeadDocker,
    Setup(String),
    Template(String),
    /// A template waits forever for this dependency, such as `kv.block(shop/limit)`.
    Missing(String),
    /// A template waits for its dependency for a few seconds, and then fails.
    Unreadable {
        dependency: String,
        error: String,
    },
}

#[derive(Clone, Copy, Debug)]
pub enum Resource {
    Memory,
    Disk,
}

/// Which of a job's tasks fail.
#[derive(Clone, Debug)]
pub enum Exposure {
    Always,
    /// The tasks fail between [`Action::Begin`] and [`Action::End`].
    WhileActive,
    /// The tasks fail if their version of the job has this change.
    WithChange(Change),
    OnFaultyNode,
}

#[derive(Clone, Debug)]
pub struct Harm {
    pub fault: FaultNumber,
    pub exposure: Exposure,
    pub failure: Failure,
}

#[derive(Debug)]
pub struct Step {
    /// The seconds between the previous step of the script and this one.
    pub pause: u32,
    /// Clients send their own registrations, so they ignore the sender.
    pub sender: String,
    /// An innocent step is part of no fault.
    pub fault: Option<FaultNumber>,
    pub action: Action,
}

/// Jobs and nodes are given by name.
#[derive(Debug)]
pub enum Action {
    Register {
        job: String,
    },
    Deploy {
        job: String,
        change: Change,
    },
    Scale {
        job: String,
        by: i64,
    },
    ScaleTo {
        job: String,
        count: u32,
    },
    /// Promotes the canaries of the job's latest deployment.
    Promote {
        job: String,
    },
    /// Sets how long the job's future allocations take to start.
    SetStartup {
        job: String,
        startup: Startup,
    },
    /// Sets how long the tasks of the job's future allocations run before their health checks pass.
    SetCheckTime {
        job: String,
        seconds: u32,
    },
    /// One allocation of the job crashes, and works again after its restart.
    CrashOnce {
        job: String,
    },
    PurgeJob {
        job: String,
    },
    Stop {
        job: String,
    },
    Dispatch {
        job: String,
    },
    /// Dispatches a run that fails because of its own input, as a build of a broken commit does.
    DispatchFailing {
        job: String,
    },
    /// Writes the job's variable. If `restarts` is set, it is the one that a template restarts the job for.
    WriteVariable {
        job: String,
        restarts: bool,
    },
    /// A template restarts the job's tasks, because a service that it reads has changed.
    Rerender {
        job: String,
    },
    Join(NodePlan),
    Upgrade {
        node: String,
        version: String,
    },
    /// A disconnected node comes back with a newer kernel.
    BootPatched {
        node: String,
    },
    SetMeta {
        node: String,
        key: String,
        value: String,
    },
    /// The client restarts with half as much of the resource.
    Shrink {
        node: String,
        resource: Resource,
    },
    /// The node becomes faulty, and reports nothing. If `ends_tasks` is set, its running tasks fail too.
    Break {
        node: String,
        ends_tasks: bool,
    },
    ReportDeadDriver {
        node: String,
    },
    Drain {
        node: String,
    },
    MakeEligible {
        node: String,
    },
    Purge {
        node: String,
    },
    SetConnected {
        nodes: Vec<String>,
        is_connected: bool,
    },
    /// Drains a spare node of the job, and makes it eligible afterwards.
    MaintainNodeOf {
        job: String,
    },
    ChangeMetaOnNodeOf {
        job: String,
    },
    /// The fault becomes active, and reaches the running tasks of these jobs within a few seconds.
    Begin {
        crashes: Vec<String>,
    },
    End,
    /// The fault's next act harms these jobs or nodes by itself, without a failing task.
    Affect(Vec<String>),
    RotateRootKey,
    CollectGarbage,
    Await(Condition),
}

#[derive(Debug)]
pub enum Condition {
    /// The deployment of the job's latest version has ended.
    Deployed {
        job: String,
    },
    CanariesHealthy {
        job: String,
    },
    /// At least one allocation of the job works.
    Working {
        job: String,
    },
    Hit {
        job: String,
    },
    Drained {
        node: String,
    },
    Down {
        nodes: Vec<String>,
    },
    /// Nomad has noticed the silence of a node whose jobs have a `disconnect` block.
    Disconnected {
        node: String,
    },
}

/// Spreads the bits of a small seed, since the first throws would otherwise be alike.
pub fn dice_for(seed: u64) -> Dice {
    let mut dice = Dice(seed.wrapping_add(1).wrapping_mul(0x9e37_79b9_7f4a_7c15));
    dice.below(1);
    dice
}

/// Seeds 1 to 3 deal from one shuffled deck, and so do 4 to 6 and so on. Each such group has every kind of fault.
fn kinds_of(seed: u64) -> Vec<FaultKind> {
    let cards = [&FaultKind::ALL[..], &REPEATED_KINDS].concat();
    let hands = cards.len().div_ceil(FAULTS_PER_SEED) as u64;
    let deck = shuffled(&cards, &mut dice_for(!seed.div_ceil(hands)));
    let dealt = (seed % hands) as usize * FAULTS_PER_SEED;
    deck.into_iter().cycle().skip(dealt).take(FAULTS_PER_SEED).collect()
}

/// Every seed also has two chains of jobs, and a burst of faults that only share their exit code.
fn plain_exits_of(seed: u64) -> [FaultKind; 6] {
    use FaultKind::*;
    let second_chain = if seed.is_multiple_of(2) { CrashedProvider } else { ChangedProvider };
    [BrokenProvider, second_chain, DeployInBurst, DeployInBurst, DeployInBurst, OutageInBurst]
}

impl Plan {
    pub fn new(seed: u64) -> Self {
        let mut planner = Planner::new(dice_for(seed));
        let routine_jobs = Scene::routine(&mut planner);
        for kind in kinds_of(seed).into_iter().chain(plain_exits_of(seed)) {
            let write = match kind {
                FaultKind::BadDeploy => job_faults::bad_deploy,
                FaultKind::BulkChange => job_faults::bulk_change,
                FaultKind::LateCrash => job_faults::late_crash,
                FaultKind::StopBurst => job_faults::stop_burst,
                FaultKind::BadVariable => job_faults::bad_variable,
                FaultKind::ExternalOutage => outside_faults::external_outage,
                FaultKind::Leak => job_faults::leak,
                FaultKind::NeverWorked => job_faults::never_worked,
                FaultKind::ClientUpgrade => node_faults::client_upgrade,
                FaultKind::BadNodeImage => node_faults::bad_node_image,
                FaultKind::Flapping => node_faults::flapping,
                FaultKind::ScaleIn => room_faults::scale_in,
                FaultKind::DispatchBurst => room_faults::dispatch_burst,
                FaultKind::PortTaken => room_faults::port_taken,
                FaultKind::FullDisk => node_faults::full_disk,
                FaultKind::DeadDriver => node_faults::dead_driver,
                FaultKind::SmallerNodes => room_faults::smaller_nodes,
                FaultKind::OutageAtDeploy => outside_faults::outage_at_deploy,
                FaultKind::BadReference => job_faults::bad_reference,
                FaultKind::MissingKey => outside_faults::missing_key,
                FaultKind::BadConstraint => constraint_faults::bad_constraint,
                FaultKind::ChangedMeta => constraint_faults::changed_meta,
                FaultKind::LastNodesDrained => constraint_faults::last_nodes_drained,
                FaultKind::BrokenProvider => chain_faults::broken_provider,
                FaultKind::ChangedProvider => chain_faults::changed_provider,
                FaultKind::CrashedProvider => chain_faults::crashed_provider,
                FaultKind::DeployInBurst => chain_faults::deploy_in_burst,
                FaultKind::OutageInBurst => chain_faults::outage_in_burst,
                FaultKind::OnGoodDay(fault) => fault.writer(),
            };
            Scene::add_fault(&mut planner, kind, write);
        }
        planner.add_usual_services();
        planner.add_innocent_dependencies(routine_jobs);
        planner.plan.snapshot_second = planner.number(30..=70);
        planner.plan
    }

    pub fn needs_missed_heartbeats(&self) -> bool {
        self.faults.iter().any(|fault| fault.kind == FaultKind::Flapping)
    }
}

#[test]
fn three_seeds_have_every_kind_of_fault() {
    for first in [1, 4, 100] {
        let kinds: Vec<FaultKind> = (first..first + 3).flat_map(kinds_of).collect();
        assert!(FaultKind::ALL.iter().all(|kind| kinds.contains(kind)), "{first}: {kinds:?}");
    }
}

#[test]
fn no_token_is_both_guilty_and_innocent() {
    for seed in 0..200 {
        let plan = Plan::new(seed);
        let mut faults = BTreeMap::from([(&plan.founder, None)]);
        for step in plan.scripts.iter().flatten() {
            assert_eq!(*faults.entry(&step.sender).or_insert(step.fault), step.fault, "seed {seed}: {step:?}");
        }
    }
}
