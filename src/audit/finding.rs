//! Defines a finding, which is one thing that an audit has found to be wrong, and its cause.
//!
//! The doc comments on the variants of [`FindingKind`] and [`Rule`] are printed as their descriptions.

use std::collections::BTreeSet;
use std::sync::Arc;

use serde::Serialize;

use super::fault::table::is_entry;
use super::fault::{Fault, FaultEnd, WrongCount};
use super::mechanism::Mechanism;
use crate::cluster::words::names::named_enum;
use crate::replay::clock::EntryRef;
use crate::replay::committed::Committed;
use crate::replay::counts::{Bounds, ChildCounts};
use crate::types::{Index, JobKey};

/// The value of `until_entry` if nothing shows whether the count was right after that entry.
pub(crate) const UNKNOWN_RESULT: &str = "unknown";

/// Declares a named enum whose default is its first variant. A variant's comment is its description in SARIF.
macro_rules! finding_enum {
    ($(#[$about:meta])* $Enum:ident { $($(#[doc = $description:literal])? $Variant:ident = $name:literal,)* }) => {
        named_enum! { $(#[$about])* pub $Enum { $($(#[doc = $description])? $Variant = $name,)* } }

        impl $Enum {
            pub fn description(self) -> &'static str {
                match self { $(Self::$Variant => concat!($($description)?).trim_ascii(),)* }
            }
        }

        impl Default for $Enum {
            fn default() -> Self {
                Self::ALL[0]
            }
        }
    };
}

finding_enum! {
    FindingKind {
        /// A counter of a job's summary is below zero.
        Negative = "negative",
        /// A parent's children counter differs from the children there are.
        Drift = "drift",
        /// A task group's counter differs from its allocations.
        GroupDrift = "group_drift",
        /// The replay disagrees with a later snapshot.
        SnapshotMismatch = "snapshot_mismatch",
        /// A committed entry was refused by the state machine.
        RejectedEntry = "rejected_entry",
        /// An entry cannot be decoded.
        UndecodableEntry = "undecodable_entry",
        /// An entry has a message type that the rules do not know.
        UnknownType = "unknown_type",
        /// Entries are missing.
        Gap = "gap",
        /// The term goes down along the log.
        TermRegression = "term_regression",
        /// An entry stands under another index than its own.
        KeyMismatch = "key_mismatch",
        /// A checksum does not fit.
        Checksum = "checksum",
        /// A parent is dead but was not stopped.
        StatusMismatch = "status_mismatch",
        /// A summary lacks what its job needs.
        SummaryShape = "summary_shape",
        /// A restart left fewer allocations running than were asked for.
        RestartBelowThreshold = "restart_below_threshold",
        /// Something waits for what never comes.
        Orphan = "orphan",
    }
}

impl FindingKind {
    /// Returns the severity that most findings of this kind have.
    pub fn severity(self) -> Severity {
        use FindingKind::{GroupDrift, Orphan, RejectedEntry, RestartBelowThreshold, StatusMismatch, SummaryShape};
        match self {
            Orphan => Severity::Note,
            GroupDrift | RejectedEntry | StatusMismatch | SummaryShape | RestartBelowThreshold => Severity::Warning,
            _ => Severity::Error,
        }
    }

    /// Returns the name as a sentence has it, with spaces between its words.
    pub(super) fn words(self) -> String {
        self.name().replace('_', " ")
    }
}

finding_enum! { Severity { Note = "note", Warning = "warning", Error = "error", } }

finding_enum! {
    /// A counter of a parent's children.
    Counter { Pending = "Pending", Running = "Running", Dead = "Dead", }
}

impl std::ops::Index<Counter> for ChildCounts {
    type Output = Bounds;

    fn index(&self, counter: Counter) -> &Bounds {
        match counter {
            Counter::Pending => &self.pending,
            Counter::Running => &self.running,
            Counter::Dead => &self.dead,
        }
    }
}

impl Counter {
    /// The status of the children that this counter counts.
    pub(super) fn status(self) -> &'static str {
        match self {
            Counter::Pending => "pending",
            Counter::Running => "running",
            Counter::Dead => "dead",
        }
    }
}

finding_enum! {
    /// The mechanism behind a wrong count.
    Rule {
        /// A new child arrived with a status already set (nomad#10145).
        RegisterWithStatus = "register_with_status",
        /// The status was computed twice at the create index (nomad#8435, rules up to 1.0.3).
        DoublePending = "double_pending",
        /// The parent was purged or garbage-collected while it had children, and registered again.
        ParentRecreated = "parent_recreated",
        /// An existing child's status changed, and the parent's counters did not.
        StatusWithoutCount = "status_without_count",
        /// A child was registered again after its evaluations were collected.
        ChildReregistered = "child_reregistered",
        /// A reconcile counted the children of a job with the same ID in another namespace.
        ReconcileMergedNamespaces = "reconcile_merged_namespaces",
        /// A child was registered again without its ParentID.
        LostParent = "lost_parent",
        /// The count was already wrong in the oldest usable snapshot.
        Base = "base",
        Unexplained = "unexplained",
        /// Garbage collection removed allocations that the summary still counted.
        CollectedWhileCounted = "collected_while_counted",
    }
}

impl Rule {
    /// Returns true for the one mechanism that usually begins with a leader election.
    pub(crate) fn follows_election(self) -> bool {
        self == Rule::RegisterWithStatus
    }

    /// Returns the public issue number of the bug in Nomad, with the releases that have it.
    pub fn known_bug(self) -> Option<&'static str> {
        match self {
            Rule::RegisterWithStatus => Some("nomad#10145: leaders older than Nomad 1.0.6 write such entries"),
            Rule::DoublePending => Some("nomad#8435, fixed in Nomad 1.0.4"),
            Rule::LostParent => Some("nomad#10424"),
            _ => None,
        }
    }
}

/// The entry that made a wrong count inevitable.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Cause {
    /// [`Rule::Unexplained`] also stands for the mechanisms that are newer than [`Rule`]; see [`Cause::mechanism`].
    pub rule: Rule,
    pub at: EntryRef,
    pub namespace: Option<Arc<str>>,
    /// The child, the purged parent, or the job whose allocations were counted wrong.
    pub job: Option<Arc<str>>,
    /// The status that the entry gave the child. With [`Rule::Unexplained`], it is reserved for [`Cause::mechanism`].
    pub status: Option<Arc<str>>,
    /// The sender: an ACL token's name, or its accessor ID if it has none.
    pub by: Option<Arc<str>>,
    /// An explanation for people. The first sentence is about this entry, and the others are about its mechanism.
    pub detail: String,
    pub proof: Option<CauseProof>,
}

/// The result of a replay in which the guilty entry was altered.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct CauseProof {
    /// The alteration, which is `skip N` or `patch N: EXPR`.
    pub altered: String,
    /// This is always `gone`, because a cause has no proof if the symptom stays.
    pub symptom: &'static str,
}

/// One thing that is wrong. Its kind decides which of the optional fields are set.
///
/// To appear in CSV, a field must also be listed among the fields of `audit`.
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
pub struct Finding {
    pub kind: FindingKind,
    pub severity: Severity,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub namespace: Option<Arc<str>>,
    /// The parent job whose counters of children are wrong.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub parent: Option<Arc<str>>,
    /// The job, if it is not a parent. If `parent` is set too, this is its child.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub job: Option<Arc<str>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub group: Option<Arc<str>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub counter: Option<&'static str>,
    /// The number at the start: the stored counter for a negative count, and otherwise the stored minus the actual
    /// count.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub value: Option<i64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub min_value: Option<i64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub stored: Option<i64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub recount: Option<i64>,
    /// The stored minus the actual count at the end.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub final_value: Option<i64>,
    /// The entry with the symptom.
    #[serde(flatten)]
    pub at: EntryRef,
    /// The end of the finding. It is `None` for a finding about a single entry.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub until: Option<Until>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub until_entry: Option<Arc<str>>,
    /// The type number of an unknown or undecodable entry.
    #[serde(rename = "type", skip_serializing_if = "Option::is_none")]
    pub message_type: Option<u8>,
    /// True if the entry has the flag that makes Nomad skip an unknown type.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ignore_flag: Option<bool>,
    /// True if a part of a refused entry took effect.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub partial: Option<bool>,
    /// The last lost entry.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_index: Option<Index>,
    /// A clause for people. For a wrong count, it says what the entry with the symptom did.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub detail: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub committed: Option<Committed>,
    /// The last change of leader before the finding.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub leader_change: Option<EntryRef>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cause: Option<Cause>,
    /// True if a baseline lists the finding or, with `--fail-on new`, if the ledger already had it.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub known: bool,
    /// The wrong counter, as faults show it.
    #[serde(skip)]
    pub count: Option<WrongCount>,
    /// The later causes that made the count worse: the first cause of each mechanism, with all entries of that
    /// mechanism.
    #[serde(skip)]
    pub worsened: Vec<(Cause, Vec<Index>)>,
    #[serde(skip)]
    pub ended: Option<FaultEnd>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(untagged)]
pub enum Until {
    /// The finding lasts to the end of the log.
    Never,
    /// The first entry after which the symptom was gone.
    Index(Index),
}

impl Finding {
    pub fn new(kind: FindingKind, at: EntryRef) -> Self {
        Finding { kind, severity: kind.severity(), at, ..Finding::default() }
    }

    /// Returns a finding about a counter that is below zero or differs from its recount.
    pub(super) fn of_count(kind: FindingKind, at: &EntryRef, counter: &'static str, stored: i64, recount: i64) -> Self {
        let counter = Some(counter);
        let count = Some(WrongCount::new(stored, recount));
        let finding = Finding { counter, count, ..Finding::new(kind, at.clone()) };
        match kind {
            FindingKind::Negative => Finding { value: Some(stored), min_value: Some(stored), ..finding },
            _ => {
                let drift = Some(stored.saturating_sub(recount));
                Finding { value: drift, stored: Some(stored), recount: Some(recount), final_value: drift, ..finding }
            }
        }
    }

    /// Updates the finding with the numbers that its counter has after a later entry.
    pub(super) fn recounted(&mut self, stored: i64, recount: i64, is_wrong: bool) {
        match self.kind {
            FindingKind::Negative => self.min_value = self.min_value.min(Some(stored)),
            _ => self.final_value = Some(if is_wrong { stored.saturating_sub(recount) } else { 0 }),
        }
        if is_wrong && let Some(count) = &mut self.count {
            count.becomes(stored, recount);
        }
    }

    /// Returns true for a total that only lacks the children which had ended before their parent was registered again.
    pub(super) fn is_harmless(&self) -> bool {
        self.kind == FindingKind::Drift && self.severity < Severity::Error
    }

    pub fn about_parent(self, parent: &JobKey) -> Self {
        Finding { namespace: Some(parent.namespace.clone()), parent: Some(parent.id.clone()), ..self }
    }

    pub fn about_job(self, job: &JobKey) -> Self {
        Finding { namespace: Some(job.namespace.clone()), job: Some(job.id.clone()), ..self }
    }

    /// Returns `None` if the finding is not about a parent.
    pub fn parent_key(&self) -> Option<JobKey> {
        Some(JobKey::new(self.namespace.clone()?, self.parent.clone()?))
    }

    /// Returns the counter, if the finding is about a parent's count of children.
    pub(crate) fn children_counter(&self) -> Option<Counter> {
        self.parent.as_ref()?;
        Counter::ALL.iter().copied().find(|counter| Some(counter.name()) == self.counter)
    }

    /// Returns the entry that ended the finding, or `None` if it is still open or is about a single entry.
    pub fn end(&self) -> Option<Index> {
        match self.until {
            Some(Until::Index(index)) => Some(index),
            _ => None,
        }
    }

    /// Returns the entries that play a part in the finding: its causes, its symptom, and the election before it.
    pub(crate) fn entries(&self) -> impl Iterator<Item = Index> {
        self.causes().map(|cause| &cause.at).chain([&self.at]).chain(&self.leader_change).map(|at| at.index)
    }

    /// Returns false if the finding about a count only shows that its symptom was there by its index.
    pub(super) fn has_known_entry(&self) -> bool {
        self.detail.is_some() || is_entry(&self.at)
    }

    /// Returns true if both findings say the same about one counter of their job.
    pub(super) fn has_same_symptom(&self, other: &Finding) -> bool {
        self.kind == other.kind && self.counter == other.counter && self.group == other.group
    }

    fn causes(&self) -> impl Iterator<Item = &Cause> {
        self.cause.iter().chain(self.worsened.iter().map(|(cause, _)| cause))
    }

    pub(super) fn mechanisms(&self) -> BTreeSet<Mechanism> {
        self.causes().map(Cause::mechanism).collect()
    }

    /// Takes over the guilty entries of a later finding.
    pub(super) fn add_causes_of(&mut self, later: &Finding) {
        if let Some(cause) = &later.cause {
            self.worsen(cause, cause.at.index);
        }
        for (cause, indexes) in &later.worsened {
            for index in indexes {
                self.worsen(cause, *index);
            }
        }
    }

    /// Returns a copy with only the first entry of each later cause, because those lists can grow with every launch.
    pub(crate) fn brief_copy(&self) -> Self {
        Finding {
            worsened: self.worsened.iter().map(|(cause, _)| (cause.clone(), vec![cause.at.index])).collect(),
            namespace: self.namespace.clone(),
            parent: self.parent.clone(),
            job: self.job.clone(),
            group: self.group.clone(),
            at: self.at.clone(),
            until_entry: self.until_entry.clone(),
            detail: self.detail.clone(),
            leader_change: self.leader_change.clone(),
            cause: self.cause.clone(),
            ended: self.ended.clone(),
            ..*self
        }
    }

    pub(super) fn close(&mut self, at: &EntryRef) {
        self.until = Some(Until::Index(at.index));
        self.until_entry = Some(at.entry.clone());
        self.ended = Some(FaultEnd::Entry(at.into()));
    }

    /// Ends the finding at an entry that replaced its count with an unknown one. `last` is the last entry after which
    /// the symptom was certain.
    pub(crate) fn close_with_unknown_result(&mut self, last: Index, index: Index) {
        self.until = Some(Until::Index(index));
        self.until_entry = Some(UNKNOWN_RESULT.into());
        self.ended = Some(FaultEnd::Between { between: (last, index) });
    }

    pub(crate) fn has_unknown_result(&self) -> bool {
        self.until_entry.as_deref() == Some(UNKNOWN_RESULT)
    }

    /// Notes a later entry that moved the count further away.
    pub(super) fn worsen(&mut self, cause: &Cause, index: Index) {
        match self.worsened.iter_mut().find(|(existing, _)| existing.mechanism() == cause.mechanism()) {
            Some((_, indexes)) if indexes.last() == Some(&index) => {}
            Some((_, indexes)) => indexes.push(index),
            None => self.worsened.push((cause.clone(), vec![index])),
        }
    }

    /// Returns a key that sorts findings by index, and then by what they are about.
    pub fn order(&self) -> impl Ord + '_ {
        let Finding { at, namespace, parent, job, kind, counter, .. } = self;
        (at.index, namespace, parent, job, *kind, *counter)
    }

    /// Returns true if the finding begins at the entry `first` or later, or is still open after that entry.
    pub fn reaches(&self, first: Index) -> bool {
        self.at.index >= first || self.until == Some(Until::Never) || self.end().is_some_and(|end| end > first)
    }

    /// Returns true if the finding is about the evidence, and not about Nomad's state. Such a finding never makes the
    /// exit code 1 by itself.
    pub fn is_about_evidence(&self) -> bool {
        use FindingKind::{Checksum, Gap, KeyMismatch, TermRegression, UndecodableEntry, UnknownType};
        match self.kind {
            Gap | UndecodableEntry | TermRegression | KeyMismatch | Checksum => true,
            UnknownType => self.ignore_flag != Some(true),
            _ => false,
        }
    }
}

/// Returns the findings of the faults together with the other findings, in order of index.
pub(super) fn all<'f>(faults: &'f [Fault], others: &'f [Finding]) -> Vec<&'f Finding> {
    let mut all: Vec<&Finding> = faults.iter().flat_map(|fault| &fault.findings).chain(others).collect();
    all.sort_by(|a, b| a.order().cmp(&b.order()));
    all
}
