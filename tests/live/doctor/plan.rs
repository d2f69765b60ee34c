//! Turns a seed into jobs and a timetable of healthy activity, faults and repairs.

use super::cluster::{CLIENTS, SERVER_CLASS};
use super::jobs::{Defect, GroupSpec, Input, JobSpec, Kind, Placement, Reschedule, Restart, Rollout, TAKEN_PORT};
use super::record::JobKey;
use crate::dice::Dice;

/// The length of the timetable, in seconds. Faults begin in the first 30, so they can last for more than 90.
pub const DURATION: usize = 145;

/// A position in [`Plan::jobs`].
pub type JobNumber = usize;
/// A position in [`CLIENTS`].
pub type ClientNumber = usize;

#[derive(Clone, Copy, Debug)]
pub enum Scope {
    All,
    FirstAllocation,
    /// The node of the first allocation that works.
    OneNode,
}

#[derive(Clone, Debug)]
pub enum Act {
    /// Registers the job with a new release.
    Deploy(JobNumber),
    /// Deploys the job with this defect in its last group, or without any.
    SetDefect(JobNumber, Option<Defect>),
    Scale {
        job: JobNumber,
        count: usize,
    },
    RestartAllocation(JobNumber),
    ReplaceAllocation(JobNumber),
    KillTask(JobNumber),
    Stop {
        job: JobNumber,
        purge: bool,
    },
    StartCrashes {
        job: JobNumber,
        scope: Scope,
        after_seconds: u32,
    },
    EndCrashes(JobNumber),
    WriteVariables(JobNumber),
    DeleteVariables(JobNumber),
    PauseDeployment {
        job: JobNumber,
        pause: bool,
    },
    FailDeployment(JobNumber),
    Freeze {
        client: ClientNumber,
        freeze: bool,
    },
    KillClient(ClientNumber),
    StartClient(ClientNumber),
    Drain(ClientNumber),
    EndDrain(ClientNumber),
    /// Drains the node of the job's first working allocation, with a deadline that kills it.
    DrainNodeOf(JobNumber),
    /// Undoes the last [`Act::DrainNodeOf`].
    ReopenNode,
    SetEligible {
        client: ClientNumber,
        eligible: bool,
    },
    RemoveMeta(ClientNumber),
    RestoreMeta(ClientNumber),
    PauseScheduler(bool),
    CollectGarbage,
}

pub struct Step {
    pub second: usize,
    pub act: Act,
}

pub struct Plan {
    pub jobs: Vec<JobSpec>,
    /// These are first registered by a step, with a defect, so they have never worked.
    pub late_jobs: Vec<JobNumber>,
    /// In order of time.
    pub steps: Vec<Step>,
}

/// Acts that follow each other within seconds, and the act that undoes them.
struct Fault {
    acts: Vec<Act>,
    repair: Option<Act>,
}

const PLACEMENTS: [Placement; 8] = [
    Placement::Pool("all"),
    Placement::Pool("default"),
    Placement::Pool("edge"),
    Placement::Datacenter("dc2"),
    Placement::Class("general"),
    Placement::Meta { key: "disk", value: "ssd" },
    Placement::Meta { key: "rack", value: "r1" },
    Placement::Meta { key: "rack", value: "r2" },
];

const DEFECTS: [Defect; 10] = [
    Defect::Crash,
    Defect::CrashingSidecar,
    Defect::HangingPrestart,
    Defect::FailingPrestart,
    Defect::FailingCheck { restarts: false },
    Defect::FailingCheck { restarts: true },
    Defect::MissingCommand,
    Defect::MissingVariable,
    Defect::TooMuchMemory,
    Defect::TakenPort,
];

struct Planner {
    dice: Dice,
    plan: Plan,
    /// Each client suffers one fault at most.
    spare_clients: Vec<ClientNumber>,
}

impl Plan {
    pub fn new(seed: u64) -> Self {
        let plan = Plan { jobs: Vec::new(), late_jobs: Vec::new(), steps: Vec::new() };
        let dice = Dice(seed.wrapping_add(1).wrapping_mul(0x9e37_79b9_7f4a_7c15));
        let mut planner = Planner { dice, plan, spare_clients: (0..CLIENTS.len()).collect() };
        let targets = planner.add_jobs();
        let lasting = planner.add_lasting_faults();
        planner.add_faults(&targets);
        planner.add_template_restarts();
        planner.add_killed_runs();
        planner.add_slow_stop();
        planner.add_rollbacks();
        planner.add_activity(&lasting);
        planner.plan.steps.sort_by_key(|step| step.second);
        planner.plan
    }
}

impl Planner {
    fn pick<T: Copy>(&mut self, choices: &[T]) -> T {
        choices[self.dice.below(choices.len())]
    }

    fn one_in(&mut self, n: usize) -> bool {
        self.dice.below(n) == 0
    }

    fn at(&mut self, second: usize, act: Act) {
        self.plan.steps.push(Step { second, act });
    }

    /// Returns the jobs that faults may be aimed at.
    fn add_jobs(&mut self) -> Vec<JobNumber> {
        let exporter = self.add_job("default", "exporter", Kind::System, false);
        let job = &mut self.plan.jobs[exporter];
        job.placement = Placement::Pool("all");
        job.groups[0] = GroupSpec { static_port: Some(TAKEN_PORT), has_sidecar: false, ..job.groups[0].clone() };

        let periodic = Kind::Periodic { prohibit_overlap: self.one_in(2), seconds: 3 };
        let batch = Kind::Batch { seconds: self.pick(&[5, 60, 900]) };
        let other = self.pick(&[Kind::Service, Kind::Worker, batch]);
        let targets = vec![
            self.add_job("default", "orders", Kind::Service, false),
            self.add_job("default", "cart", Kind::Service, false),
            self.add_job("shop", "search", Kind::Service, false),
            self.add_job("default", "logs", Kind::System, false),
            self.add_job("shop", "report", periodic, false),
            self.add_job("default", "import", other, false),
        ];
        let orders = &self.plan.jobs[targets[0]];
        let upstream = orders.service(&orders.groups[0]);
        self.plan.jobs[targets[1]].groups[0].input = Some(Input::Service(upstream));

        // A control shares its name with a target in another namespace.
        self.add_job("shop", "cart", Kind::Service, true);
        self.add_job("default", "mailer", Kind::Worker, true);
        let other = self.pick(&[Kind::Service, Kind::System, batch, periodic]);
        self.add_job("default", "backup", other, true);
        targets
    }

    fn add_job(&mut self, namespace: &str, id: &str, kind: Kind, is_control: bool) -> JobNumber {
        let number = self.plan.jobs.len();
        let flag = self.one_in(2);
        let rolling = Rollout::Rolling { auto_revert: self.one_in(3) };
        let rollout = match kind {
            Kind::Service => self.pick(&[
                Rollout::Default,
                Rollout::NoDeployment,
                rolling,
                rolling,
                Rollout::Canary { auto_promote: flag },
            ]),
            Kind::System => self.pick(&[Rollout::Default, rolling]),
            _ => Rollout::NoDeployment,
        };
        let mut job = JobSpec {
            key: JobKey { namespace: namespace.into(), id: id.into() },
            kind,
            placement: if is_control { Placement::Class(SERVER_CLASS) } else { self.pick(&PLACEMENTS) },
            rollout,
            has_short_deadlines: !is_control && self.one_in(2),
            groups: Vec::new(),
            release: 0,
            is_control,
        };
        let names: &[_] = if kind == Kind::Service && self.one_in(3) { &["web", "api"] } else { &["main"] };
        for (position, name) in names.iter().enumerate() {
            let has_port = kind == Kind::Service && !is_control && self.one_in(5);
            let most = if kind == Kind::Service && !has_port { 4 - names.len() } else { 1 };
            let mut group = GroupSpec {
                name,
                count: 1 + self.dice.below(most),
                has_prestart: self.one_in(5),
                has_sidecar: !job.is_batch() && self.one_in(5),
                has_check: self.one_in(3),
                survives_disconnect: self.one_in(5),
                slow_stop: None,
                static_port: has_port.then_some(8000 + (number * 2 + position) as u16),
                input: self.one_in(3).then(|| Input::Variable(format!("nomad/jobs/{id}"))),
                restart: self.pick(&[Restart::Forever, Restart::InBursts, Restart::Once]),
                reschedule: self.pick(&[Reschedule::Forever, Reschedule::Forever, Reschedule::Once, Reschedule::Never]),
                defect: None,
            };
            if kind == Kind::Worker {
                group.restart = Restart::Forever;
            } else if job.is_batch() && !self.one_in(4) {
                group.restart = Restart::Once;
                group.reschedule = Reschedule::Never;
            }
            job.groups.push(group);
        }
        self.plan.jobs.push(job);
        number
    }

    /// Two services that nobody repairs, so that every run has something to find. One of them has never worked.
    fn add_lasting_faults(&mut self) -> [JobNumber; 2] {
        let [new, old] = ["billing", "gateway"].map(|id| self.add_job("default", id, Kind::Service, false));
        self.plan.late_jobs.push(new);
        for job in [new, old] {
            let defect = self.pick(&DEFECTS);
            let second = self.dice.below(10);
            let spec = &mut self.plan.jobs[job];
            // A rollback would repair the job, and only a deployment makes the API show a failing check.
            let hides_check = spec.rollout == Rollout::NoDeployment && matches!(defect, Defect::FailingCheck { .. });
            if hides_check || matches!(spec.rollout, Rollout::Rolling { .. }) {
                spec.rollout = Rollout::Rolling { auto_revert: false };
            }
            self.at(second, Act::SetDefect(job, Some(defect)));
        }
        [new, old]
    }

    fn add_faults(&mut self, targets: &[JobNumber]) {
        for _ in 0..3 + self.dice.below(2) {
            let job = self.pick(targets);
            let fault = self.job_fault(job, targets);
            self.schedule(fault);
        }
        for _ in 0..1 + self.dice.below(2) {
            let fault = self.client_fault();
            self.schedule(fault);
        }
        if self.one_in(4) {
            let start = 15 + self.dice.below(20);
            self.at(start, Act::PauseScheduler(true));
            let end = start + self.pick(&[20, 45, 100]);
            self.at(end, Act::PauseScheduler(false));
        }
    }

    fn schedule(&mut self, fault: Fault) {
        let start = self.dice.below(25);
        for (position, act) in fault.acts.into_iter().enumerate() {
            self.at(start + position * 3, act);
        }
        if let Some(repair) = fault.repair.filter(|_| self.one_in(3)) {
            let second = start + 30 + self.dice.below(70);
            self.at(second, repair);
        }
        self.sometimes_collect_garbage(start + 12, 10);
    }

    /// Garbage collection soon after a failure removes the evidence of it from the API.
    fn sometimes_collect_garbage(&mut self, earliest: usize, one_in: usize) {
        if self.one_in(one_in) {
            let second = earliest + self.dice.below(8);
            self.at(second, Act::CollectGarbage);
        }
    }

    /// A job of one small group, for one particular fault.
    fn add_small_job(&mut self, id: &str, kind: Kind) -> JobNumber {
        let job = self.add_job("default", id, kind, false);
        let groups = &mut self.plan.jobs[job].groups;
        groups.truncate(1);
        groups[0].count = groups[0].count.min(2);
        job
    }

    /// A client waits 5 seconds for further changes before it renders a template, so the writes are further apart.
    fn add_template_restarts(&mut self) {
        let job = self.add_small_job("prices", Kind::Service);
        self.plan.jobs[job].groups[0].input = Some(Input::Variable("nomad/jobs/prices".into()));
        let start = self.dice.below(30);
        let pause = self.pick(&[9, 14, 22]);
        for write in 0..1 + self.dice.below(5) {
            self.at(start + write * pause, Act::WriteVariables(job));
        }
    }

    fn add_killed_runs(&mut self) {
        let periodic = Kind::Periodic { prohibit_overlap: false, seconds: 16 };
        let kind = self.pick(&[Kind::Batch { seconds: 100 }, Kind::Batch { seconds: 900 }, periodic]);
        let job = self.add_small_job("export", kind);
        // None of these includes the server's node, where the controls run.
        self.plan.jobs[job].placement =
            self.pick(&[Placement::Class("general"), Placement::Datacenter("dc2"), Placement::Pool("edge")]);
        let start = 5 + self.dice.below(40);
        let is_drain = !self.one_in(3);
        let kills = if kind == periodic { 1 + self.dice.below(3) } else { 1 };
        for second in (start..).step_by(20).take(kills) {
            if is_drain {
                self.at(second, Act::DrainNodeOf(job));
                self.at(second + 10, Act::ReopenNode);
            } else {
                self.at(second, Act::ReplaceAllocation(job));
            }
        }
        self.sometimes_collect_garbage(start + 8, 3);
    }

    fn add_slow_stop(&mut self) {
        let job = self.add_small_job("queue", Kind::Service);
        self.plan.jobs[job].groups[0].slow_stop = Some(self.pick(&[30, 85, 85, 300]));
        // Nomad refuses a `kill_timeout` that is longer than the progress deadline.
        self.plan.jobs[job].has_short_deadlines = false;
        let act = match self.dice.below(6) {
            0 | 1 => Act::Stop { job, purge: self.one_in(4) },
            2 => Act::Scale { job, count: self.plan.jobs[job].groups[0].count - 1 },
            3 => Act::ReplaceAllocation(job),
            _ => Act::Deploy(job),
        };
        let second = self.dice.below(30);
        self.at(second, act);
    }

    /// Each of these defects fails a deployment within seconds, so the rollback is done before the next attempt.
    fn add_rollbacks(&mut self) {
        let job = self.add_small_job("checkout", Kind::Service);
        let spec = &mut self.plan.jobs[job];
        spec.rollout = Rollout::QuickRevert;
        spec.groups[0].restart = Restart::Once;
        let start = self.dice.below(15);
        let attempts = self.pick(&[1, 2, 3, 3]);
        for second in (start..).step_by(36).take(attempts) {
            let defect = self.pick(&[Defect::Crash, Defect::MissingCommand, Defect::FailingPrestart]);
            self.at(second, Act::SetDefect(job, Some(defect)));
            self.sometimes_collect_garbage(second + 12, 6);
        }
    }

    fn job_fault(&mut self, job: JobNumber, targets: &[JobNumber]) -> Fault {
        let fault = |acts, repair| Fault { acts, repair: Some(repair) };
        let provider = targets[0];
        let service = self.pick(&targets[..3]);
        match self.dice.below(12) {
            0..=3 => {
                let scope = self.pick(&[Scope::All, Scope::FirstAllocation, Scope::OneNode]);
                let start = Act::StartCrashes { job, scope, after_seconds: self.pick(&[0, 1, 5]) };
                fault(vec![start], Act::EndCrashes(job))
            }
            4..=6 => fault(vec![Act::SetDefect(job, Some(self.pick(&DEFECTS)))], Act::SetDefect(job, None)),
            7 => {
                let spec = &mut self.plan.jobs[job];
                let input = Some(Input::Variable(format!("nomad/jobs/{}", spec.key.id)));
                for group in &mut spec.groups {
                    group.input.clone_from(&input);
                }
                fault(vec![Act::DeleteVariables(job), Act::ReplaceAllocation(job)], Act::WriteVariables(job))
            }
            8 => fault(vec![Act::Stop { job: provider, purge: self.one_in(2) }], Act::Deploy(provider)),
            9 => {
                let pause = |pause| Act::PauseDeployment { job: service, pause };
                fault(vec![Act::Deploy(service), pause(true)], pause(false))
            }
            10 => fault(vec![Act::Deploy(service), Act::FailDeployment(service)], Act::Deploy(service)),
            _ => Fault { acts: vec![Act::KillTask(service); 1 + self.dice.below(4)], repair: None },
        }
    }

    fn spare_client(&mut self) -> ClientNumber {
        let position = self.dice.below(self.spare_clients.len());
        self.spare_clients.swap_remove(position)
    }

    fn client_fault(&mut self) -> Fault {
        let client = self.spare_client();
        let (act, repair) = match self.dice.below(5) {
            0 => (Act::Freeze { client, freeze: true }, Act::Freeze { client, freeze: false }),
            1 => (Act::KillClient(client), Act::StartClient(client)),
            2 => (Act::Drain(client), Act::EndDrain(client)),
            3 => (Act::SetEligible { client, eligible: false }, Act::SetEligible { client, eligible: true }),
            _ => (Act::RemoveMeta(client), Act::RestoreMeta(client)),
        };
        Fault { acts: vec![act], repair: Some(repair) }
    }

    fn add_activity(&mut self, spared: &[JobNumber]) {
        let jobs: Vec<JobNumber> = (1..self.plan.jobs.len()).filter(|job| !spared.contains(job)).collect();
        for _ in 0..10 {
            let job = self.pick(&jobs);
            let second = self.dice.below(DURATION - 10);
            let act = match self.dice.below(10) {
                0..=2 if self.plan.jobs[job].is_service() => Act::Scale { job, count: self.dice.below(4) },
                3 | 4 => Act::RestartAllocation(job),
                5 => Act::ReplaceAllocation(job),
                6 if second > DURATION / 2 => Act::Stop { job, purge: self.one_in(2) },
                7 if self.plan.jobs[job].is_control => Act::WriteVariables(job),
                _ => Act::Deploy(job),
            };
            self.at(second, act);
        }
        if self.one_in(2) {
            let client = self.spare_client();
            let second = self.dice.below(DURATION - 40);
            self.at(second, Act::Drain(client));
            self.at(second + 20, Act::EndDrain(client));
        }
        for _ in 0..self.dice.below(3) {
            let second = self.dice.below(DURATION - 10);
            self.at(second, Act::CollectGarbage);
        }
    }
}
