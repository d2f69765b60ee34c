//! The part of a problem's record that the JSON of `doctor` leaves out. A ledger stores it under the key `links`, so a
//! new field needs a default.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::facts::ProblemFacts;
use super::hint::ProblemHint;
use super::node_table::NodeTable;
use super::output::OutputSource;
use super::repair::{RepairBasis, RepairProposal};
use crate::cluster::health::timeline::JobMeasure;
use crate::doctor::checks::answer::finding::FindingClues;
use crate::doctor::types::commands::LiveDetail;
use crate::types::Index;

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct ProblemLinks {
    #[serde(flatten)]
    pub(crate) clues: FindingClues,
    /// True if the problem has ended, and its facts describe it as ended. A ledger can also close a problem without
    /// describing it again.
    pub(crate) is_in_past_tense: bool,
    /// True if something has gone wrong, even if it has not done enough harm yet to be an error.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(crate) is_fault: bool,
    /// What the cluster still has that says more about an open problem.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) live_detail: Option<Box<LiveDetail>>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) hints: Vec<ProblemHint>,
    /// The note of a revert without the changes that it undoes, if the cause lists exactly those. It can be empty.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) note_beside_cause: Option<String>,
    /// The comparison with each node. Only an open problem of placement has it, and only if it was described from a
    /// state.
    #[serde(skip)]
    pub(crate) node_tables: Vec<NodeTable>,
    /// True if the suggested command would add nothing to the problem. Only a report knows that.
    #[serde(skip)]
    pub(crate) is_next_redundant: bool,
    /// The allocation whose output says more. Only the problems of a running cluster have one.
    #[serde(skip)]
    pub(crate) output_source: Option<Box<OutputSource>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) repair_basis: Option<RepairBasis>,
    /// A repair that is offered only if the other problems do not speak against it.
    #[serde(rename = "dependent_repair", skip_serializing_if = "Option::is_none")]
    pub(crate) proposal: Option<Box<RepairProposal>>,
    /// The lowest counts of the job and its groups during an outage, and the time at each count.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) lowest: Option<JobMeasure>,
    /// `None` for a wrong count, and for a problem that an older release stored as text. Copies of a problem share the
    /// facts, because a long log has many thousands of problems.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) facts: Option<Arc<ProblemFacts>>,
    /// The entry at which the doctor knew that the problem had ended, if that is not the entry at which it ended.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) closed: Option<Index>,
}
