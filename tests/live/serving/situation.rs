//! The jobs, faults and repairs that a seed combines.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::dice::Dice;
use crate::fleet::plan::shuffled;

/// The seconds from the end of the first deployments to the end of a run.
pub const DURATION: u64 = 90;

/// The second of the run at which the clients are suspended or killed.
pub const CLIENTS_FAIL: u64 = 5;

/// The second of the run at which clients return. The server has then missed them for about half a minute.
pub const CLIENTS_RETURN: u64 = 50;

#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub enum Fault {
    /// A new version runs, and answers with 503.
    BadDeploy,
    /// A new version answers with 503 until after its healthy deadline.
    SlowStart,
    /// A healthy version begins to answer with 503, also after a restart.
    LaterFailure,
    /// The client is frozen, and its tasks keep serving.
    SuspendedClient,
    /// The client and its tasks are killed.
    KilledClient,
}

#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub enum Repair {
    /// Somebody deploys a version that works.
    Deploy,
    /// The fault ends without a request to Nomad: the service answers again, or the client returns.
    Outside,
}

#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub enum Provider {
    Nomad,
    Consul,
}

#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct Check {
    pub provider: Provider,
    pub restart: Option<CheckRestart>,
}

#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct CheckRestart {
    pub grace_seconds: i64,
    /// The restart policy allows no restart, so a new allocation replaces the one that the check stopped.
    pub reschedules: bool,
}

/// The `disconnect` block of every group.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct Disconnect {
    pub lost_after_seconds: i64,
    pub replaces: bool,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Group {
    pub name: String,
    pub count: usize,
    pub is_faulty: bool,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Situation {
    pub job: String,
    pub groups: Vec<Group>,
    /// The health check of every group.
    pub check: Option<Check>,
    pub disconnect: Option<Disconnect>,
    pub auto_reverts: bool,
    /// A deploy replaces one allocation at a time, and otherwise all at once.
    pub is_rolling: bool,
    /// The allocations of a client that fails can be replaced on another node.
    pub can_move: bool,
    pub fault: Fault,
    pub fault_second: u64,
    pub repair: Option<Repair>,
    pub repair_second: u64,
}

fn pick<T: Copy>(items: &[T], dice: &mut Dice) -> T {
    items[dice.below(items.len())]
}

fn one_in(chances: usize, dice: &mut Dice) -> bool {
    dice.below(chances) == 0
}

impl Fault {
    const ALL: [Fault; 5] =
        [Fault::BadDeploy, Fault::SlowStart, Fault::LaterFailure, Fault::SuspendedClient, Fault::KilledClient];

    pub fn hits_client(self) -> bool {
        matches!(self, Fault::SuspendedClient | Fault::KilledClient)
    }

    pub fn is_deploy(self) -> bool {
        matches!(self, Fault::BadDeploy | Fault::SlowStart)
    }

    fn draw_repair(self, dice: &mut Dice) -> Option<Repair> {
        let deploy = Some(Repair::Deploy);
        let outside = Some(Repair::Outside);
        match self {
            Fault::BadDeploy | Fault::SlowStart => pick(&[None, deploy], dice),
            Fault::LaterFailure => pick(&[None, deploy, outside], dice),
            Fault::SuspendedClient | Fault::KilledClient => pick(&[None, outside, outside, outside], dice),
        }
    }
}

impl Check {
    fn draw(provider: Provider, dice: &mut Dice) -> Self {
        // With the longer grace, a failing task runs for longer than a task needs to count as steady.
        let restart = CheckRestart { grace_seconds: pick(&[5, 20, 20], dice), reschedules: one_in(2, dice) };
        Check { provider, restart: pick(&[None, Some(restart)], dice) }
    }
}

impl Disconnect {
    fn draw(dice: &mut Dice) -> Self {
        Disconnect { lost_after_seconds: pick(&[15, 600, 600], dice), replaces: one_in(2, dice) }
    }
}

/// The fault hits the first group, and sometimes others too.
fn draw_groups(dice: &mut Dice) -> Vec<Group> {
    let names = shuffled(&["api", "web", "worker"], dice);
    let mut groups = Vec::new();
    for name in &names[..pick(&[1, 1, 2, 2, 3], dice)] {
        let is_faulty = groups.is_empty() || one_in(4, dice);
        groups.push(Group { name: (*name).to_owned(), count: pick(&[1, 1, 1, 2, 3], dice), is_faulty });
    }
    groups
}

impl Situation {
    /// Every fault comes four times: without checks, with Nomad's, with Consul's, and with either of these two.
    pub fn draw_all(seed: u64) -> Vec<Self> {
        let dice = &mut Dice(seed.wrapping_add(1).wrapping_mul(0x9e37_79b9_7f4a_7c15));
        let mut situations = Vec::new();
        for fault in Fault::ALL {
            let either = pick(&[Provider::Nomad, Provider::Consul], dice);
            for provider in [None, Some(Provider::Nomad), Some(Provider::Consul), Some(either)] {
                situations.push(Situation::draw(format!("shop-{:02}", situations.len() + 1), fault, provider, dice));
            }
        }
        situations
    }

    fn draw(job: String, fault: Fault, provider: Option<Provider>, dice: &mut Dice) -> Self {
        let (fault_second, repair_second) = if fault.hits_client() {
            (CLIENTS_FAIL, CLIENTS_RETURN)
        } else {
            (2 + dice.below(10) as u64, 45 + dice.below(10) as u64)
        };
        Situation {
            job,
            groups: draw_groups(dice),
            check: provider.map(|provider| Check::draw(provider, dice)),
            disconnect: one_in(2, dice).then(|| Disconnect::draw(dice)),
            auto_reverts: one_in(3, dice),
            is_rolling: one_in(4, dice),
            can_move: one_in(3, dice),
            fault,
            fault_second,
            repair: fault.draw_repair(dice),
            repair_second,
        }
    }

    pub fn check_restart(&self) -> Option<CheckRestart> {
        self.check?.restart
    }
}

impl fmt::Display for Situation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let counts: Vec<String> = self.groups.iter().map(|group| group.count.to_string()).collect();
        write!(f, "{}: {:?}, counts {}", self.job, self.fault, counts.join("+"))?;
        match self.check {
            Some(check) => write!(f, ", checks in {:?}", check.provider)?,
            None => write!(f, ", no checks")?,
        }
        let traits = [
            (self.check_restart().is_some(), "check_restart"),
            (self.disconnect.is_some(), "disconnect"),
            (self.auto_reverts, "auto_revert"),
            (self.repair.is_some(), "repaired"),
        ];
        for (_, name) in traits.iter().filter(|(applies, _)| *applies) {
            write!(f, ", {name}")?;
        }
        Ok(())
    }
}
