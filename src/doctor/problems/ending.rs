//! How a problem ended. Ledgers store these types, and JSON shows them, so their names must stay.

use serde::{Deserialize, Serialize};

use crate::cluster::health::Mark;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ProblemEnding {
    pub kind: EndingKind,
    /// What had failed was working again, or a run of the job had succeeded.
    pub recovered: bool,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub act: Option<EndingAct>,
    /// The later request that made Nomad try again, if `act` alone did not start the allocation.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub retry: Option<EndingAct>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum EndingKind {
    /// The log links the act to the end.
    Repaired,
    /// A new version took the place of the one that had the problem, and had yet to show that it works.
    Superseded,
    /// The act reached the allocation that ended the problem, but nothing shows that it fixed the failure.
    AfterAct,
    /// The act stopped or removed the object, or made the job ask for no more than it had.
    GivenUp,
    /// The job only had to wait until Nomad had started its tasks again.
    ByItself,
    /// Nomad regained contact with tasks that had kept running.
    Reconnected,
    /// The fault went away, and no act is known to bear on it.
    NoAct,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct EndingAct {
    #[serde(flatten)]
    pub at: Mark,
    pub by: Option<String>,
    pub accessor: Option<String>,
    /// A clause that includes the sender, such as `ci reverted web to version 0`.
    pub text: String,
}

impl ProblemEnding {
    pub fn is_given_up(&self) -> bool {
        self.kind == EndingKind::GivenUp
    }

    /// Returns the act if the log links it to the end of the fault.
    pub fn repair(&self) -> Option<&EndingAct> {
        if self.kind == EndingKind::Repaired { self.act.as_ref() } else { None }
    }
}
