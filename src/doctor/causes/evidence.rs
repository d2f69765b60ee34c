//! The kinds of evidence for and against a candidate, which is an act that may explain a symptom. Each kind has a
//! weight, and a clause for `doctor -v`. Ledgers store the names of the kinds, so those must stay.

use serde::{Deserialize, Serialize};

/// What a piece of evidence does to a candidate. The weight that speaks most for its guilt sorts last.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Weight {
    /// The act is innocent, whatever else is known.
    Clears,
    /// The act cannot be proven, and every suspect without such evidence goes first.
    Weakens,
    /// The act cannot be proven.
    Limits,
    /// The evidence is neither for nor against the act.
    Neutral,
    /// This weight and the next three make the act a suspect, and differ only in rank.
    Possible,
    Plausible,
    Likely,
    Strong,
    /// The act is proven unless another suspect is at least likely.
    Corroborates,
    /// The act is proven unless other evidence limits, weakens or clears it.
    Proves,
}

/// Declares [`CauseEvidence`], so that no kind can lack its weight or its words.
macro_rules! evidence {
    ($($kind:ident: $weight:ident, $words:literal;)*) => {
        /// Something that was observed about an act. It holds no text, and so no secret.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
        #[serde(rename_all = "snake_case")]
        pub enum CauseEvidence {
            $($kind,)*
        }

        impl CauseEvidence {
            pub fn weight(self) -> Weight {
                match self {
                    $(CauseEvidence::$kind => Weight::$weight,)*
                }
            }

            /// Returns a clause in which "it" is the act.
            pub fn words(self) -> &'static str {
                match self {
                    $(CauseEvidence::$kind => $words,)*
                }
            }
        }
    };
}

evidence! {
    SetState: Proves, "the log records that it brought this state about";
    NamedInError: Proves, "the error or the scheduler's reason names what it changed";
    TookAllocation: Proves, "it took an allocation off its node";
    RemovedNeed: Proves, "it took away a volume that the job needs, or the last node that fitted";
    TookPort: Proves, "it took the port after the job was last placed";
    TookCapacity: Proves, "it took the capacity that the job lacks";
    BrokeDriver: Proves, "the driver that failed to start the task stopped working on that node";
    ReportedLate: Proves, "the node reported the broken driver within a minute after the task failed on it";
    ExplainsAll: Proves, "it explains every problem of the incident";
    StoredAsProven: Proves, "an earlier release stored it as proven";
    OldVersionStarts: Corroborates, "the old version started and works, while the new one keeps failing";
    TemplateRestart: Corroborates, "a template restarted the task right after it";
    ServiceDown: Strong, "it took down a service that the task reads";
    PluginDown: Strong, "it took down a CSI plugin that the job needs";
    NarrowedNodes: Strong, "it left the job fewer nodes to choose from";
    NotWorkedSince: Likely, "it changed something that can cause the symptom, and the job has not worked since";
    NeedsCanary: Likely, "its deployment needs room for a canary beside the allocations that run";
    ReadByTask: Likely, "the task reads what it changed";
    StoredAsSuspect: Likely, "an earlier release stored it as a suspect";
    FailedSoonAfter: Plausible, "the task began to fail soon after it";
    ReducedRoom: Plausible, "it left less room for the job";
    NewOnNode: Possible, "the task has not worked on any node with these versions";
    ProviderUpdated: Possible, "it changed a provider of the job shortly before the symptom";
    NoticedLate: Possible, "Nomad marked the node of a provider as down within a minute of the first failure";
    CameBefore: Possible, "it concerns the job, and came before the symptom";
    StartedAgain: Neutral, "it made the job start a new allocation";
    UnseenActs: Limits, "the evidence does not show every act of that time";
    UnseenRows: Limits, "the evidence lacks tables that could show another cause";
    RanAtFirst: Limits, "the task ran for some seconds after that restart before it failed";
    EarlierTrouble: Limits, "the job already had trouble before it";
    NodeChanged: Limits, "the node of the failing task has changed too";
    SimilarChange: Limits, "another change took about as much capacity";
    TooSmall: Limits, "it took less than one allocation needs";
    ProviderUncertain: Limits, "it is only a suspect for the outage of that service or plugin";
    OtherJobFails: Limits, "other jobs fail in a similar way";
    NeighboursFail: Limits, "other jobs fail in the same way on the same nodes";
    SystemFails: Limits, "the system that the error names failed other requests at that time";
    WorksOnOtherNodes: Weakens, "its version works on other nodes";
    WorksOnOlderNodes: Weakens, "its version has run on nodes that lack the new versions of this one";
    NodeRunsNothing: Weakens, "the node has changed, and has started no other job since";
    LargerChange: Weakens, "another change accounts better for the shortage";
    HeldByController: Weakens, "the node has detached the volume, and only the controller has not";
    NeverFitted: Clears, "the job asked for more than that from the start";
    WorkedSince: Clears, "the task has worked since";
    OwnEventNearer: Clears, "an unrelated restart or signal came between it and the failure";
    FailedBefore: Clears, "the job was already failing before it";
    OldVersionFails: Clears, "the old version fails in the same way";
    Undone: Clears, "it was undone, and the job fails in the same way";
    FaultOfNode: Clears, "the error message points to the node";
    SameAddress: Clears, "a system does not answer or refuses the login, and it changed neither the address nor the login";
    OtherSubject: Clears, "the error or the scheduler's reason is about something that it did not change";
    OtherJobsFail: Clears, "jobs that it did not touch have the same failure";
}
