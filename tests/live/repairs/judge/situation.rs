//! The faults, strategies and surroundings that a seed combines.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::dice::Dice;
use crate::fleet::plan::shuffled;

const SITUATIONS_PER_KIND: usize = 12;
const REGISTRY_OUTAGES: [Outage; 2] = [Outage::RegistryUnreachable, Outage::RegistryRefusesLogin];

#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub enum Fault {
    BadDeploy(Mistake),
    Outside(Outage),
    Capacity(Shortage),
}

#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub enum Mistake {
    MissingTag,
    CrashingImage,
    WrongSetting,
    /// The new version becomes healthy, and then crashes.
    LateCrash,
    LoweredMemory,
    ImpossibleConstraint,
    ImpossibleMemory,
}

#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub enum Outage {
    RegistryUnreachable,
    RegistryRefusesLogin,
    VaultSealed,
    /// Tasks crash when they start, but running tasks keep their connections.
    DependencyRefusesNewTasks,
    DependencyDown,
    FullDisk,
}

#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub enum Shortage {
    /// The work on a drained node is done, but nobody has made the node eligible again.
    ForgottenDrain,
    IneligibleNode,
    WaveOfDrains,
    ScaledBeyondPool,
    RoomTaken,
}

#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub enum Strategy {
    Rolling,
    /// Canaries wait for manual promotion.
    Canary,
    /// Somebody pauses each rolling deployment that begins with the fault or after it.
    Paused,
    OneAllocation,
}

/// An innocent event before or after the fault.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub enum Surrounding {
    Nothing,
    ScaleUp,
    ScaleDown,
    Deploy,
    /// A deploy that is left paused or awaiting promotion, if the strategy allows that.
    HeldDeploy,
    Drain,
}

/// A second fault, which begins while the first one lasts. It also hits another job, which keeps trying.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub struct Overlap {
    pub outage: Outage,
    /// False if the outage ends before the diagnosis.
    pub lasts: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub enum Source {
    Log,
    Backup,
}

#[derive(Clone, Copy, Serialize, Deserialize)]
pub struct Situation {
    pub fault: Fault,
    #[serde(default)]
    pub overlap: Option<Overlap>,
    pub strategy: Strategy,
    pub before: Surrounding,
    pub after: Surrounding,
    pub has_two_groups: bool,
    /// True if the job's restart attempts and its progress deadline outlast the situation.
    pub is_patient: bool,
    /// True if Nomad collects garbage between the fault and the first diagnosis.
    pub is_collected: bool,
    pub source: Source,
}

/// Deals one item to each situation of a kind, and all items about equally often.
fn deal<T: Clone>(items: &[T], dice: &mut Dice) -> Vec<T> {
    let hand: Vec<T> = shuffled(items, dice).into_iter().cycle().take(SITUATIONS_PER_KIND).collect();
    shuffled(&hand, dice)
}

impl Situation {
    pub fn draw_all(dice: &mut Dice) -> Vec<Self> {
        // A late crash is the only mistake that a deployment's health check lets through, so it comes more often.
        let mistakes = [
            Mistake::MissingTag,
            Mistake::CrashingImage,
            Mistake::WrongSetting,
            Mistake::LoweredMemory,
            Mistake::ImpossibleConstraint,
            Mistake::ImpossibleMemory,
            Mistake::LateCrash,
            Mistake::LateCrash,
            Mistake::LateCrash,
        ];
        // A revert can do the most harm while only new tasks crash, so that outage comes more often.
        let outages = [
            Outage::RegistryUnreachable,
            Outage::RegistryRefusesLogin,
            Outage::VaultSealed,
            Outage::DependencyRefusesNewTasks,
            Outage::DependencyRefusesNewTasks,
            Outage::DependencyRefusesNewTasks,
            Outage::DependencyDown,
            Outage::FullDisk,
        ];
        let shortages = [
            Shortage::ForgottenDrain,
            Shortage::IneligibleNode,
            Shortage::WaveOfDrains,
            Shortage::ScaledBeyondPool,
            Shortage::RoomTaken,
        ];
        let mut all = Self::draw(&mistakes.map(Fault::BadDeploy), dice);
        all.extend(Self::draw(&outages.map(Fault::Outside), dice));
        all.extend(Self::draw(&shortages.map(Fault::Capacity), dice));
        shuffled(&all, dice)
    }

    fn draw(faults: &[Fault], dice: &mut Dice) -> Vec<Self> {
        use Surrounding::{Deploy, Drain, HeldDeploy, Nothing, ScaleDown, ScaleUp};
        let faults = deal(faults, dice);
        let strategies = deal(&[Strategy::Rolling, Strategy::Canary, Strategy::Paused, Strategy::OneAllocation], dice);
        let before = deal(&[Nothing, ScaleUp, ScaleDown, Deploy, Deploy, HeldDeploy, Drain], dice);
        let after = deal(&[Nothing, Nothing, ScaleUp, ScaleUp, ScaleDown, Deploy, Drain], dice);
        let sources = deal(&[Source::Log, Source::Log, Source::Backup], dice);
        let mut overlaps = vec![None, None];
        for outage in REGISTRY_OUTAGES {
            overlaps.extend([true, false].map(|lasts| Some(Overlap { outage, lasts })));
        }
        let overlaps = deal(&overlaps, dice);
        let combine = |number: usize| Situation {
            fault: faults[number],
            overlap: if REGISTRY_OUTAGES.map(Fault::Outside).contains(&faults[number]) {
                None
            } else {
                overlaps[number]
            },
            strategy: strategies[number],
            before: before[number],
            after: after[number],
            has_two_groups: dice.below(4) == 0,
            is_patient: dice.below(3) == 0,
            is_collected: dice.below(5) == 0,
            source: sources[number],
        };
        (0..SITUATIONS_PER_KIND).map(combine).collect()
    }

    /// True for a deploy that fails at once, unless a second fault stands in the way of its repair.
    pub fn needs_repair(&self) -> bool {
        matches!(self.fault, Fault::BadDeploy(mistake) if mistake != Mistake::LateCrash)
            && self.overlap.is_none_or(|overlap| !overlap.lasts)
    }

    /// True if the log shows only a deploy and bare exit codes, although the fault lies outside.
    pub fn looks_like_bad_deploy(&self) -> bool {
        let has_deploy =
            matches!(self.before, Surrounding::Deploy | Surrounding::HeldDeploy) || self.after == Surrounding::Deploy;
        has_deploy && matches!(self.fault, Fault::Outside(Outage::DependencyRefusesNewTasks | Outage::DependencyDown))
    }
}

impl fmt::Display for Situation {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{:?}: {:?}, {:?}, {:?}", self.strategy, self.before, self.fault, self.after)?;
        if let Some(Overlap { outage, lasts }) = self.overlap {
            write!(out, ", {outage:?} {}", if lasts { "until the end" } else { "for a while" })?;
        }
        if self.is_collected {
            write!(out, ", garbage collection")?;
        }
        Ok(())
    }
}
