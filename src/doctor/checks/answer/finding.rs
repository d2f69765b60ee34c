//! What a check has found. The doctor keeps a whole finding while its problem is open, and a ledger stores its details
//! and its clues.

use serde::{Deserialize, Serialize};

use crate::cluster::health::Mark;
use crate::doctor::checks::Symptom;
use crate::doctor::cluster::errors::{ErrorKind, ExternalSystem};
use crate::doctor::settings::DecidingSetting;
use crate::doctor::types::commands::NextCommand;
use crate::doctor::types::places::Place;
use crate::doctor::types::shared_error::SharedError;
use crate::doctor::types::terms::{NeededObject, ProblemEvidence};

#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct CheckFinding {
    pub symptom: Symptom,
    /// When the symptom began. A symptom that the problem already has keeps its earlier start.
    pub since: Mark,
    /// The last event of a series. A problem that ends because no further event comes has ended with this one.
    pub last_seen: Option<Mark>,
    /// The error or the obstacle. The cause is looked for again when this changes. By default, it is the shared error.
    pub reason: Option<String>,
    /// This number grows as the problem gets worse. A problem that has ended keeps the words of its worst moment.
    #[serde(rename = "extent")]
    pub magnitude: usize,
    /// True if the problem says how many allocations run, even if all of them do.
    pub wants_counts: bool,
    pub evidence: ProblemEvidence,
    pub details: FindingDetails,
    pub clues: FindingClues,
}

/// Facts that ledgers store for each symptom of a problem.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct FindingDetails {
    /// The kind of error that a client has reported.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub error_kind: Option<ErrorKind>,
    /// When the last attempt failed, if the error is an outside fault and Nomad is not trying again now.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub given_up: Option<Mark>,
    /// The setting of the job that explains what Nomad does about the symptom.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub setting: Option<DecidingSetting>,
}

/// Facts that lead to related problems and to further evidence. Ledgers store them only for the symptom that leads a
/// problem.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct FindingClues {
    /// The error by which the problem is compared with those of other objects.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub error: Option<SharedError>,
    /// The nodes that have the symptom.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub place: Option<Place>,
    /// A broken object that the problem's own object needs.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub needs: Option<NeededObject>,
    /// The system outside Nomad that the error names.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub external: Option<ExternalSystem>,
    /// The command that the check suggests, which is the object's history by default.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next: Option<NextCommand>,
}

impl CheckFinding {
    pub fn new(since: Mark, symptom: Symptom) -> Self {
        CheckFinding {
            symptom,
            since,
            last_seen: None,
            reason: None,
            magnitude: 0,
            wants_counts: false,
            evidence: ProblemEvidence::default(),
            details: FindingDetails::default(),
            clues: FindingClues::default(),
        }
    }
}
