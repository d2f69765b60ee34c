//! Finds what is wrong in a replayed history, since when, and which entry caused it.
//!
//! This module has the steps of an audit. It prints nothing and reads no files.
//!
//! | step | module | what it does |
//! | --- | --- | --- |
//! | follow | `subscriber`, `unreplayed` | An [`Audit`] passes each replayed or reconstructed entry to the detectors. |
//! | detect | `detect` | A detector opens a [`finding`] when something becomes wrong, and names its [`mechanism`]. |
//! | keep | `list`, [`fault`] | The findings about one job and one period form a fault, which is kept up to date. |
//! | sum up | `results`, `changes` | A caller gets all faults, or only those that have changed. |
//! | test | [`prove`], [`remedy`] | An altered replay tests a cause, and a replayed reconcile tests the remedy. |
//! | select | `draft`, `baseline`, `answer` | The range, the filter and the baseline are applied to a draft of the report. |
//! | judge | `verdict`, [`report`] | One function gives the verdict, and the draft becomes the report. |
//! | word | [`words`] | Faults and verdicts become sentences. |

#[doc(hidden)]
pub mod answer;
#[doc(hidden)]
pub mod baseline;
mod changes;
mod detect;
pub(crate) mod draft;
pub mod fault;
pub mod finding;
mod list;
pub mod mechanism;
pub mod prove;
pub mod remedy;
pub mod report;
pub mod restarts;
pub mod restore;
mod results;
mod subscriber;
mod unreplayed;
pub(crate) mod verdict;
pub mod words;

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::cluster::acts::senders::Senders;
use crate::entry::message_type::MessageTypes;
use crate::query::restarts::Collector;
use crate::query::restarts::threshold::Amount;
use crate::replay::Replay;
use crate::replay::base::Base;
use crate::replay::clock::{self, EntryRef, EntryTime};
use crate::replay::committed::Committed;
use crate::replay::reconstruct::Reconstruction;
use crate::rows::Bodies;
use crate::types::{Index, JobKey, Term};
use changes::PendingChanges;
use detect::children::ChildrenDetector;
use detect::commitment::CommitSigns;
use detect::{Detector, detectors};
use fault::Fault;
use list::FindingList;
use remedy::forecast::RemedyForecast;

pub use changes::ForgottenFindings;
pub(crate) use list::ChangedFindings;
#[doc(hidden)]
pub use results::AuditResults;
pub use results::Audited;

/// A running audit, which subscribes to a replay and collects findings.
#[derive(Default)]
pub struct Audit<'b> {
    children: ChildrenDetector,
    reconstruction: Arc<Reconstruction>,
    /// True if the replay starts from nothing. Its counts of children are then wrong, so only reconstructed ones are
    /// used.
    lacks_base: bool,
    detectors: Vec<Box<dyn Detector>>,
    findings: FindingList<'b>,
    types: MessageTypes,
    has_seen_job: bool,
    term: Term,
    first_term: Option<Term>,
    /// The first entry of `term`.
    term_start: Index,
    /// The last entry that was replayed, or the last snapshot.
    last: Index,
    /// The last entry without a state whose counts were audited.
    last_counted: Index,
    /// The time of the last entry that has one. At first, it is the time of the state that the replay starts from.
    pub time: Option<EntryTime>,
    /// The last entry that is known to be committed.
    pub proven: Index,
    commit_signs: CommitSigns,
    forecast: RemedyForecast,
    /// Finds restarts that left fewer allocations running.
    pub restarts: Option<(Collector, Amount)>,
    /// A restore that no entry has followed yet.
    undated_restore: Option<Index>,
    /// The index of each restore, with its time if a readable entry follows. The range can end before that entry.
    restores: BTreeMap<Index, Option<EntryTime>>,
    audited: Audited,
    forgotten: ForgottenFindings,
    pending: PendingChanges,
    /// A recorder sets this, to save how each fault was described at each entry.
    pub(crate) fault_observer: Option<FaultObserver>,
}

/// Gets the outline of a job's present fault after each entry that may have changed it, or `None` if there is no such
/// fault any more.
pub(crate) type FaultObserver = Box<dyn FnMut(Index, &JobKey, Option<&Fault>)>;

impl<'b> Audit<'b> {
    pub fn new(types: MessageTypes) -> Self {
        Audit { detectors: detectors(), types, ..Audit::default() }
    }

    /// Makes an audit for a replay that has not run yet. With `min_running`, it also finds the restarts that left fewer
    /// allocations running.
    pub fn of_log(replay: &Replay, bodies: &'b dyn Bodies, types: MessageTypes, min_running: Option<Amount>) -> Self {
        let base = replay.evidence.snapshots.iter().find(|snapshot| snapshot.info().index == replay.base.index());
        let mut audit = Audit {
            reconstruction: replay.reconstruction(),
            lacks_base: matches!(replay.base, Base::Nothing(_)),
            time: base.and_then(|snapshot| clock::taken_at(snapshot.info())),
            proven: replay.proven,
            restores: restore::times(replay),
            commit_signs: CommitSigns::of(replay),
            forecast: RemedyForecast::new(replay.chosen.rules.version),
            restarts: min_running.map(|least| (Collector::default(), least)),
            ..Audit::new(types).naming_senders(bodies)
        };
        audit.findings.first_unreplayed = replay.first_unreplayed();
        audit.findings.is_json = replay.evidence.log.facts().json.is_some();
        audit.findings.is_excerpt = replay.evidence.log.facts().excerpt.is_some();
        audit
    }

    /// Lets a test supply the counts before a state that no snapshot holds.
    #[doc(hidden)]
    pub fn with_reconstruction(self, reconstruction: Arc<Reconstruction>) -> Self {
        Audit { reconstruction, ..self }
    }

    /// Makes the audit name the senders of guilty entries. `bodies` reads the entries of the replayed log.
    pub fn naming_senders(mut self, bodies: &'b dyn Bodies) -> Self {
        self.findings.senders = Senders::out_of(bodies);
        self
    }

    /// Returns how certain it is that an entry was committed, or `None` if the audit has not reached it.
    pub fn committed(&self, at: &EntryRef) -> Option<Committed> {
        let last = self.last_read();
        (at.index <= last).then(|| self.commit_signs.judge(at.index, self.proven, last))
    }
}
