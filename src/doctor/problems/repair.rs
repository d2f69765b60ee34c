//! A repair as outputs and ledgers have it.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::dependencies::DependencyId;
use super::hint::ProblemHint;
use crate::cluster::words::names::named_enum;
use crate::types::Index;

/// A Nomad command that repairs a problem.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct ProblemRepair {
    #[doc(hidden)]
    pub kind: RepairKind,
    /// The command line, quoted for a shell. It can be a pipeline.
    pub command: String,
    /// Sentences that say what else the command changes.
    #[doc(hidden)]
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub note: Option<String>,
}

/// What a repair rests on. A repair that 0.4.0 stored has no basis.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum RepairBasis {
    /// The repair follows from the job's present state, whatever has caused that.
    State,
    /// The repair is right only if the update at this entry is to blame.
    Update(Index),
}

/// A repair, what its tasks need, and what speaks against it. The final pass, which weighs all problems against each
/// other, decides whether to offer it.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct RepairProposal {
    /// True if the repair replaces allocations that work, which are lost if a dependency fails.
    #[serde(default)]
    pub replaces_working: bool,
    pub repair: ProblemRepair,
    pub basis: RepairBasis,
    /// The systems and jobs without which the repaired tasks could not start.
    pub needs: BTreeSet<DependencyId>,
    /// The providers of each needed service that has several. One of them is enough.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub choices: BTreeSet<BTreeSet<DependencyId>>,
    /// What the job's own state or a gap in the evidence says against the repair.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub objection: Option<ProblemHint>,
    /// The hint that the last final pass has added to the problem. A ledger's rows have been through one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub hint: Option<String>,
}

named_enum! {
    /// What a repair does. `tests/live/repairs.rs` needs a case for each kind.
    pub RepairKind {
        Revert = "revert",
        MakeEligible = "make_eligible",
        Evaluate = "evaluate",
        Reschedule = "reschedule",
        ReplaceAllocation = "replace_allocation",
        ReplaceAllocations = "replace_allocations",
        ResumeDeployment = "resume_deployment",
        PromoteDeployment = "promote_deployment",
        ResumeScheduler = "resume_scheduler",
        AcceptRegistrations = "accept_registrations",
        Redeploy = "redeploy",
        Resubmit = "resubmit",
        Reconcile = "reconcile",
        DeleteService = "delete_service",
    }
}
