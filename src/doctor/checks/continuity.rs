//! What each check must say so that its problems can be followed from one replay to the next.
//!
//! A ledger joins the problems of several replays. A later replay begins at a snapshot, which can lack a symptom
//! although its problem goes on. The entries between two replays can also be missing, which is called a *gap*.

use jiff::SignedDuration;

use super::Symptom;
use crate::cluster::acts::senders::Sender;
use crate::cluster::health::Mark;
use crate::doctor::cluster::acts::CauseAct;
use crate::doctor::cluster::tracker::Tracker;
use crate::doctor::types::terms::ProblemEvidence;
use crate::fsm::state::State;
use crate::fsm::table::RowKey;
use crate::types::Index;

/// This type has no default, because a wrong value lets a ledger end a problem that goes on.
///
/// While a symptom is a stage of a job's outage, the outage has the same `ending` and `reload` for every check.
pub struct Continuity {
    pub hiding_time: HidingTime,
    pub end_in_gap: EndInGap,
    pub ending: Ending,
    /// Restores the tracker's memory of a recorded symptom. It is `None` if the check needs no more than a snapshot.
    pub reload: Option<fn(RecordedSymptom<'_>, &mut Tracker)>,
}

/// How long a snapshot can lack a symptom although its problem goes on.
#[derive(Clone, Copy)]
pub enum HidingTime {
    /// The check reads settings, files and live objects, which are always there.
    Never,
    UpTo(SignedDuration),
    UntilNewVersion,
    /// If the symptom can be a stage of an outage, a steady run disproves it. Otherwise nothing does.
    Unknown,
}

/// When a problem can have ended if it was open before a gap, and is over after it.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum EndInGap {
    /// The problem ended within the gap.
    Within,
    /// A series ends with its last event, but stays open for some time. It can thus have ended before the gap.
    AtLastEvent,
    /// The problem ended when its tasks last started. That can be in the gap even if it was closed after the gap.
    AtLastStart,
}

/// What ends a recorded problem that a later replay has never seen.
#[derive(Clone, Copy)]
pub enum Ending {
    /// A replay that lacks the symptom shows that the problem has ended.
    WithSymptom,
    /// A snapshot does not show the symptom, and the problem ends when its time is up.
    AfterTimeout,
    /// A snapshot does not show the symptom. The problem ends with the first of these signs, or when its time is up.
    WithSigns(fn(UnseenSymptom<'_>) -> Vec<EndingSign>),
}

/// The symptom of an open problem that a later replay has not seen.
#[derive(Clone, Copy)]
pub struct UnseenSymptom<'p> {
    /// `None` if an older release stored the problem as a sentence.
    pub symptom: Option<&'p Symptom>,
    /// The sign that the doctor no longer remembers a symptom which garbage collection has removed.
    pub forgotten: EndingSign,
}

/// Evidence in a ledger that a problem has ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum EndingSign {
    /// Every state shows the problem, so one that lacks it is enough.
    AnyState,
    /// Entries are missing in which the problem can have ended without a trace.
    Gap,
    /// After a gap, the job is neither degraded nor has it ended without success.
    NoProblemAfterGap,
    /// Somebody has restored a backup.
    Restore,
    /// The job asks for allocations again.
    JobStarted,
    /// Somebody has stopped the job, purged it or scaled it to 0, or the job is gone after a gap.
    JobStopped,
    /// All allocations of the job work, or a batch job runs again.
    JobWorks,
    /// The job has another version.
    NewVersion,
    /// A batch job has another version, and so starts afresh.
    NewBatchVersion,
    /// The job works in a version that somebody has submitted since its last rollback.
    VersionAccepted,
    /// This many later runs of a periodic or parameterized job have succeeded.
    RunsSucceeded(u32),
    /// The servers have enough voters again.
    VotersRestored,
}

/// The symptom of a problem that an earlier replay has left open.
pub struct RecordedSymptom<'p> {
    pub symptom: &'p Symptom,
    /// The namespace and the name under which the problem is listed.
    pub object: RowKey,
    pub since: Mark,
    pub evidence: &'p ProblemEvidence,
    /// The act that caused the problem, if it is known.
    pub act: Option<&'p CauseAct>,
    /// Who sent that act.
    pub sender: Option<Sender>,
    /// The last entry at which the problem was known to be open.
    pub known_through: Index,
    /// The state of the later replay.
    pub state: &'p State,
}
