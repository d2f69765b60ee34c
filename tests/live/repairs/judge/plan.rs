//! Turns a situation into a job, the nodes of its pool and a script.

use std::collections::VecDeque;

use serde_json::{Value, json};

use super::situation::{Fault, Mistake, Outage, Shortage, Situation, Strategy, Surrounding};
use super::world::{Defect, LATEST_CRASH, World};
use crate::dice::Dice;
use crate::fleet::plan::{Change, Failure, JobPlan, MAIN_TASK, Names, SECOND, dice_for};

/// Each allocation of the job needs this many megabytes.
const SLOT: u32 = 256;
const AMPLE_SLOTS: u32 = 32;
const DRAINS_IN_WAVE: usize = 3;

/// Nodes and groups are given by their position.
pub enum Step {
    Wait(u32),
    /// Waits for the deployment to succeed, and promotes its canaries.
    FinishDeployment,
    /// Pauses the deployment, if one is running.
    Pause,
    Submit(Value),
    /// Scales a group to its count in `spec`. Nomad refuses that during a deployment, and `spec` is then submitted.
    Scale {
        group: usize,
        spec: Value,
    },
    Drain {
        node: usize,
        message: &'static str,
    },
    AwaitDrain {
        node: usize,
    },
    /// From now on, it is harm to make the node eligible.
    BeginMaintenance {
        node: usize,
    },
    SetEligible {
        node: usize,
        is_eligible: bool,
    },
    /// If `restarts_task` is set, one task exits and meets the outage when it starts again.
    Begin {
        outage: Outage,
        restarts_task: bool,
    },
    /// The neighbour's task exits, and meets the second fault when it starts again.
    BeginOverlap(Outage),
    EndOverlap,
}

pub struct Plan {
    pub situation: Situation,
    /// The job's name is also that of its node pool.
    pub job: JobPlan,
    /// A job in a pool of its own, which shares the registry if the situation has a second fault.
    pub neighbour: Option<JobPlan>,
    pub node_memory: Vec<u32>,
    pub world: World,
    pub steps: VecDeque<Step>,
}

pub fn plans_of(seed: u64) -> Vec<Plan> {
    let dice = &mut dice_for(seed);
    let mut names = Names::new(dice);
    let namespaces = ["default".to_owned(), names.namespaces.draw(), names.namespaces.draw()];
    let mut plans = Vec::new();
    for situation in Situation::draw_all(dice) {
        let namespace = namespaces[dice.below(namespaces.len())].clone();
        plans.push(Plan::new(situation, new_job(situation, names.jobs.draw(), namespace, dice), dice));
    }
    plans
}

fn new_job(situation: Situation, name: String, namespace: String, dice: &mut Dice) -> JobPlan {
    let mut count = if situation.strategy == Strategy::OneAllocation { 1 } else { 3 + dice.below(2) as u32 };
    if situation.before == Surrounding::ScaleDown {
        count += 1;
    }
    // With a shared registry, other jobs would go on pulling images during its outage.
    let registry = format!("{name}.invalid");
    let mut job = JobPlan::service(name, namespace, &registry, count);
    job.spec["NodePool"] = json!(job.name);
    let group = job.group();
    group["Tasks"][0]["Templates"] = Value::Null;
    group["Tasks"][0]["Config"]["force_pull"] = json!(true);
    group["Update"]["Canary"] = json!(u8::from(situation.strategy == Strategy::Canary));
    let deadline = if situation.is_patient { 600 } else { 40 };
    group["Update"]["ProgressDeadline"] = json!(deadline * SECOND);
    group["Update"]["HealthyDeadline"] = json!((deadline - 5) * SECOND);
    if situation.is_patient {
        group["RestartPolicy"]["Attempts"] = json!(50);
    }
    if situation.fault == Fault::Outside(Outage::VaultSealed) {
        job.add_template("secret", &format!("kv/{}", job.name));
    }
    if situation.has_two_groups {
        let mut second = job.group().clone();
        second["Name"] = json!("queue");
        second["Count"] = json!(2);
        job.spec["TaskGroups"].as_array_mut().unwrap().push(second);
    }
    job
}

fn neighbour_of(job: &JobPlan) -> JobPlan {
    let (registry, _) = job.repository.split_once('/').unwrap();
    let mut neighbour = JobPlan::service(format!("{}-admin", job.name), job.namespace.clone(), registry, 1);
    neighbour.spec["NodePool"] = json!(neighbour.name);
    let group = neighbour.group();
    group["Tasks"][0]["Templates"] = Value::Null;
    group["Tasks"][0]["Config"]["force_pull"] = json!(true);
    group["RestartPolicy"]["Attempts"] = json!(200);
    neighbour
}

impl Plan {
    /// The name of the token that performs the script.
    pub fn sender(&self) -> String {
        format!("team-{}", self.job.name)
    }

    fn new(situation: Situation, job: JobPlan, dice: &mut Dice) -> Self {
        let node_memory = vec![AMPLE_SLOTS * SLOT; 2];
        let neighbour = situation.overlap.map(|_| neighbour_of(&job));
        let mut plan = Plan { situation, job, neighbour, node_memory, world: World::default(), steps: VecDeque::new() };
        plan.wait(dice.below(10) as u32);
        plan.submit();
        plan.steps.push_back(Step::FinishDeployment);
        plan.wait(15);
        plan.precede_fault(dice);
        plan.wait(8 + dice.below(8) as u32);
        match situation.fault {
            Fault::BadDeploy(mistake) => plan.deploy_badly(mistake, dice),
            Fault::Outside(outage) => plan.begin_outage(outage),
            Fault::Capacity(shortage) => plan.take_room(shortage),
        }
        plan.pause_if_planned();
        plan.wait(8 + dice.below(8) as u32);
        plan.steps.extend(situation.overlap.map(|overlap| Step::BeginOverlap(overlap.outage)));
        plan.surround(situation.after, dice);
        plan.pause_if_planned();
        if situation.overlap.is_some_and(|overlap| !overlap.lasts) {
            plan.steps.extend([Step::Wait(15 + dice.below(10) as u32), Step::EndOverlap]);
        }
        plan
    }

    fn precede_fault(&mut self, dice: &mut Dice) {
        self.surround(self.situation.before, dice);
        match (self.situation.before, self.situation.strategy) {
            (Surrounding::HeldDeploy, Strategy::Canary | Strategy::Paused) => self.pause_if_planned(),
            _ => self.steps.push_back(Step::FinishDeployment),
        }
    }

    fn surround(&mut self, surrounding: Surrounding, dice: &mut Dice) {
        let group = if self.situation.has_two_groups { dice.below(2) } else { 0 };
        match surrounding {
            Surrounding::Nothing => {}
            Surrounding::ScaleUp => self.scale(group, self.count(group) + 2),
            Surrounding::ScaleDown => self.scale(0, (self.count(0) - 1).max(1)),
            Surrounding::Deploy | Surrounding::HeldDeploy => {
                // A new image could undo a bad deploy.
                let change = if self.world.defect.is_none() && dice.below(2) == 0 {
                    self.new_image(dice)
                } else {
                    Change::Env { key: "BATCH_SIZE", value: self.new_number(dice) }
                };
                self.job.apply(&change);
                self.submit();
            }
            Surrounding::Drain => {
                let node = 1;
                self.steps.extend([Step::Drain { node, message: "kernel upgrade" }, Step::AwaitDrain { node }]);
                // The maintenance goes on only if the job has room without the node.
                self.steps.push_back(match self.situation.fault {
                    Fault::Capacity(_) => Step::SetEligible { node, is_eligible: true },
                    _ => Step::BeginMaintenance { node },
                });
            }
        }
    }

    fn deploy_badly(&mut self, mistake: Mistake, dice: &mut Dice) {
        let image = self.new_image(dice);
        match mistake {
            Mistake::MissingTag => {
                self.add_defect(image, Failure::Pull("Error response from daemon: manifest unknown".into()));
            }
            Mistake::CrashingImage => self.add_defect(image, Failure::Exit { code: 1, after: 1 }),
            Mistake::LateCrash => self.add_defect(image, Failure::Exit { code: 1, after: LATEST_CRASH }),
            Mistake::WrongSetting => {
                let change = Change::Env { key: "SCHEMA", value: self.new_number(dice) };
                self.add_defect(change, Failure::Exit { code: 78, after: 2 });
            }
            Mistake::LoweredMemory => {
                self.add_defect(Change::Memory(32 + dice.below(64) as u32), Failure::OutOfMemory { after: 2 });
            }
            Mistake::ImpossibleMemory => self.job.apply(&Change::Memory(2 * AMPLE_SLOTS * SLOT)),
            Mistake::ImpossibleConstraint => {
                self.job.group()["Constraints"] = json!([{"LTarget": "${meta.rack}", "Operand": "=", "RTarget": "r9"}]);
            }
        }
        self.submit();
    }

    fn add_defect(&mut self, change: Change, failure: Failure) {
        self.job.apply(&change);
        self.world.defect = Some(Defect { change, failure });
    }

    /// Some task must meet the outage, because the log would otherwise have no sign of it.
    fn begin_outage(&mut self, outage: Outage) {
        let starts_task = matches!(self.situation.after, Surrounding::ScaleUp | Surrounding::Deploy);
        self.steps.push_back(Step::Begin { outage, restarts_task: !starts_task || outage == Outage::FullDisk });
    }

    /// The second node holds only half of the job. Every other node holds all of it, with a few slots to spare.
    fn take_room(&mut self, shortage: Shortage) {
        let wanted = self.count(0) + self.count(1);
        let small = wanted / 2;
        let large = wanted + small + 3;
        self.node_memory = vec![large * SLOT, small * SLOT + SLOT / 2];
        match shortage {
            Shortage::ForgottenDrain => {
                self.steps.extend([Step::Drain { node: 0, message: "reboot" }, Step::AwaitDrain { node: 0 }]);
            }
            Shortage::IneligibleNode => {
                self.steps.push_back(Step::SetEligible { node: 0, is_eligible: false });
                self.wait(3);
                self.scale(0, self.count(0) + small + 1);
            }
            Shortage::WaveOfDrains => {
                self.node_memory.resize(DRAINS_IN_WAVE + 1, large * SLOT);
                for node in (2..=DRAINS_IN_WAVE).chain([0]) {
                    self.wait(3);
                    let message = "the instance is being terminated";
                    self.steps.extend([Step::Drain { node, message }, Step::BeginMaintenance { node }]);
                }
                self.steps.push_back(Step::AwaitDrain { node: 0 });
            }
            Shortage::ScaledBeyondPool => self.scale(0, large + small + 2),
            Shortage::RoomTaken => {
                let name = format!("{}-training", self.job.name);
                let mut other = JobPlan::service(name, self.job.namespace.clone(), "images.invalid", 1);
                other.spec["NodePool"] = json!(self.job.name);
                other.spec["Priority"] = json!(90);
                other.group()["Tasks"][0]["Templates"] = Value::Null;
                other.apply(&Change::Memory(large * SLOT));
                self.steps.push_back(Step::Submit(other.spec));
            }
        }
    }

    /// The number differs from those of the job's earlier deploys.
    fn new_number(&self, dice: &mut Dice) -> String {
        (self.steps.len() * 100 + dice.below(100)).to_string()
    }

    fn new_image(&self, dice: &mut Dice) -> Change {
        Change::Image { task: MAIN_TASK, image: format!("{}:1.{}", self.job.repository, self.new_number(dice)) }
    }

    fn count(&self, group: usize) -> u32 {
        self.job.spec["TaskGroups"][group]["Count"].as_u64().unwrap_or(0) as u32
    }

    fn scale(&mut self, group: usize, count: u32) {
        if count != self.count(group) {
            self.job.spec["TaskGroups"][group]["Count"] = json!(count);
            self.steps.push_back(Step::Scale { group, spec: self.job.spec.clone() });
        }
    }

    fn submit(&mut self) {
        self.steps.push_back(Step::Submit(self.job.spec.clone()));
    }

    fn pause_if_planned(&mut self) {
        if self.situation.strategy == Strategy::Paused {
            self.steps.extend([Step::Wait(3), Step::Pause]);
        }
    }

    fn wait(&mut self, seconds: u32) {
        self.steps.push_back(Step::Wait(seconds));
    }
}
