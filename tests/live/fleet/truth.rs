//! What really happened in a run. The simulation writes it before raftscope sees the log.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;

use serde::{Deserialize, Serialize};

use super::plan::DayFault;

const FILE: &str = "truth.json";

/// A position in [`Truth::faults`].
pub type FaultNumber = usize;

#[derive(Default, Serialize, Deserialize)]
pub struct Truth {
    pub faults: Vec<Fault>,
    pub acts: Vec<Act>,
    /// The indexes at which `doctor` is asked. The last one is the end of the run.
    pub moments: Vec<u64>,
    /// The compacted log reaches back at least to this entry.
    pub compacted_from: u64,
    /// Only a good day has samples. They are about a second apart.
    #[serde(default)]
    pub samples: Vec<Sample>,
    /// The second of a good day at which its fault first did harm.
    pub first_harm: Option<u32>,
    /// The services of a good day whose shortfalls are by design, by name.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub by_design: BTreeMap<String, DesignedShortfall>,
}

/// A reason for a service to lack working allocations that its owner has chosen. It never allows an error.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub enum DesignedShortfall {
    Disconnect,
    Preemption,
    WorkerExits,
}

/// The services as the API showed them at one moment.
#[derive(Serialize, Deserialize)]
pub struct Sample {
    /// The real time since the start of the day.
    pub second: u32,
    pub index: u64,
    pub services: BTreeMap<String, Capacity>,
}

#[derive(Clone, Copy, Serialize, Deserialize)]
pub struct Capacity {
    pub wanted: u32,
    pub working: u32,
    /// The allocations on disconnected nodes, which count neither as working nor as down.
    #[serde(default)]
    pub unknown: u32,
}

impl Capacity {
    pub fn is_short(self) -> bool {
        self.working < self.wanted
    }

    pub fn is_down(self) -> bool {
        self.working == 0 && self.unknown == 0 && self.wanted > 0
    }

    /// True if no allocation is known to work, but one may.
    pub fn is_unknown(self) -> bool {
        self.working == 0 && self.unknown > 0 && self.wanted > 0
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum FaultKind {
    BadDeploy,
    BulkChange,
    LateCrash,
    ScaleIn,
    ClientUpgrade,
    BadNodeImage,
    DispatchBurst,
    PortTaken,
    StopBurst,
    Flapping,
    BadVariable,
    ExternalOutage,
    Leak,
    NeverWorked,
    FullDisk,
    DeadDriver,
    SmallerNodes,
    OutageAtDeploy,
    BadReference,
    MissingKey,
    BadConstraint,
    ChangedMeta,
    LastNodesDrained,
    BrokenProvider,
    ChangedProvider,
    CrashedProvider,
    DeployInBurst,
    OutageInBurst,
    OnGoodDay(DayFault),
}

impl FaultKind {
    /// The kinds that are dealt among the seeds.
    pub const ALL: [FaultKind; 23] = [
        FaultKind::BadDeploy,
        FaultKind::BulkChange,
        FaultKind::LateCrash,
        FaultKind::ScaleIn,
        FaultKind::ClientUpgrade,
        FaultKind::BadNodeImage,
        FaultKind::DispatchBurst,
        FaultKind::PortTaken,
        FaultKind::StopBurst,
        FaultKind::Flapping,
        FaultKind::BadVariable,
        FaultKind::ExternalOutage,
        FaultKind::Leak,
        FaultKind::NeverWorked,
        FaultKind::FullDisk,
        FaultKind::DeadDriver,
        FaultKind::SmallerNodes,
        FaultKind::OutageAtDeploy,
        FaultKind::BadReference,
        FaultKind::MissingKey,
        FaultKind::BadConstraint,
        FaultKind::ChangedMeta,
        FaultKind::LastNodesDrained,
    ];

    /// False if the right answer is to name no act. A job's first registration does not count as a cause.
    pub fn has_cause_in_log(self) -> bool {
        use FaultKind::*;
        !matches!(
            self,
            ExternalOutage | OutageAtDeploy | FullDisk | Leak | NeverWorked | CrashedProvider | OutageInBurst
        )
    }
}

#[derive(Serialize, Deserialize)]
pub struct Fault {
    pub kind: FaultKind,
    /// A description for people.
    pub story: String,
    /// True if the error names the change, or if a drain or a stop removed the capacity.
    pub needs_proof: bool,
    /// The jobs along which the fault passes, beginning with its root. Most faults have none.
    #[serde(default)]
    pub chain: Vec<String>,
    pub hits: Vec<Hit>,
}

/// The first harm that a fault did to an allocation, or to a job or node as a whole.
#[derive(Serialize, Deserialize)]
pub struct Hit {
    /// The name of the job or node. No two objects of a fleet have the same name.
    pub object: String,
    pub allocation: Option<String>,
    /// The log shows the harm only after this entry.
    pub after: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub enum ActKind {
    Register,
    Deploy,
    Scale,
    Promote,
    Stop,
    Dispatch,
    WriteVariable,
    Join,
    Upgrade,
    ChangeMeta,
    Shrink,
    ReportDriver,
    Drain,
    MakeEligible,
    Purge,
    MissHeartbeat,
}

#[derive(Serialize, Deserialize)]
pub struct Act {
    pub index: u64,
    pub kind: ActKind,
    /// The name of the token. What a client or the server did has none.
    pub sender: Option<String>,
    pub object: String,
    /// The jobs that had allocations on a node when it was drained or went down.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub displaced: BTreeSet<String>,
    /// An innocent act is part of no fault.
    pub fault: Option<FaultNumber>,
}

impl Truth {
    pub fn read(dir: &Path) -> Self {
        let path = dir.join(FILE);
        serde_json::from_slice(&fs::read(&path).unwrap_or_else(|error| panic!("{}: {error}", path.display()))).unwrap()
    }

    pub fn write(&self, dir: &Path) {
        fs::write(dir.join(FILE), serde_json::to_vec_pretty(self).unwrap()).unwrap();
    }

    /// The story of a fault, with the entries of its acts.
    pub fn describe(&self, fault: FaultNumber) -> String {
        let story = &self.faults[fault].story;
        let entries: Vec<u64> = self.acts.iter().filter(|act| act.fault == Some(fault)).map(|act| act.index).collect();
        if entries.is_empty() { story.clone() } else { format!("{story} (entries {entries:?})") }
    }

    pub fn note_hit(&mut self, fault: FaultNumber, hit: Hit) {
        let hits = &mut self.faults[fault].hits;
        if !hits.iter().any(|known| known.object == hit.object && known.allocation == hit.allocation) {
            hits.push(hit);
        }
    }

    /// The fault that had hit a job or node before an entry. A plan exposes each object to at most one fault.
    pub fn fault_of(&self, object: &str, before: u64) -> Option<FaultNumber> {
        self.faults.iter().position(|fault| fault.hits.iter().any(|hit| hit.object == object && hit.after < before))
    }
}
