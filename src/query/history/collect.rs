//! Collects the acts of a replay: those of single entries, and the restarts and shortfalls that sum up several.

use std::collections::HashMap;
use std::sync::Arc;

use super::error_text::{ErrorFit, ErrorText};
use super::live::Announced;
use super::revisions::SummaryRevisions;
use super::shortfalls::Shortfalls;
use super::stretches::{Causes, Folding, Summaries};
use super::{OperationList, Wanted, order};
use crate::cluster::acts::object::ObjectKind;
use crate::cluster::acts::revealed_values::SecretValues;
use crate::cluster::acts::senders::Namesakes;
use crate::cluster::acts::{Act, ActReader, Action, Horizon, Scope, Subject};
use crate::cluster::health::outages::ShortfallQueue;
use crate::entry::message_type::known_type;
use crate::entry::split;
use crate::evidence::{Evidence, Record};
use crate::fsm::state::State;
use crate::query::restarts::Collector;
use crate::replay::clock::EntryTime;
use crate::replay::{Rebased, Replay, Replayed, Subscriber};
use crate::rows::Bodies;
use crate::types::{Index, Term};

pub struct ActHistory<'b> {
    /// The acts that have not been taken yet, in order of index.
    pub acts: Vec<Act>,
    /// The operations among all acts, listed or not. This is `None` unless somebody sets it before the replay runs.
    pub operations: Option<OperationList>,
    pub(crate) reader: ActReader<'b>,
    /// The object that somebody asked about.
    subject: Option<Subject>,
    /// Keeps only the requests that were refused with this error.
    error: Option<ErrorText>,
    /// How well each refused request fits `error`, by its entry.
    error_fits: HashMap<Index, ErrorFit>,
    pub(super) folding: Folding,
    /// Where the replay ends.
    pub(super) horizon: Horizon,
    pub(super) restarts: Collector,
    pub(super) shortfalls: Shortfalls<'b>,
    pub(super) causes: Causes,
    pub(super) announced: Announced,
    /// This is set only when a ledger is recorded.
    pub(crate) revisions: Option<SummaryRevisions>,
}

impl<'b> ActHistory<'b> {
    pub(super) fn around(reader: ActReader<'b>, bodies: &'b dyn Bodies) -> Self {
        let mut shortfalls = Shortfalls::default();
        if reader.scope >= Scope::Job {
            shortfalls.record(None, bodies);
        }
        let horizon = Horizon::Log;
        ActHistory {
            acts: Vec::new(),
            operations: None,
            reader,
            subject: None,
            error: None,
            error_fits: HashMap::new(),
            folding: Folding::Restarts,
            horizon,
            restarts: Collector::default(),
            shortfalls,
            causes: Causes::default(),
            announced: Announced::default(),
            revisions: None,
        }
    }

    /// Creates a history of every entry in the log of `replay`, which has not run yet. Acts beyond `scope` are left
    /// out.
    pub fn of_log(replay: &Replay, bodies: &'b dyn Bodies, scope: Scope) -> Self {
        let mut history = ActHistory::around(ActReader::of_log(replay, bodies, scope), bodies);
        history.collect();
        history
    }

    /// Creates the history that answers a question. It includes what the snapshot shows of the time before the log.
    pub fn answering(wanted: &Wanted, replay: &Replay, bodies: &'b dyn Bodies) -> Self {
        ActHistory::answering_with(wanted, replay, bodies, SecretValues::Hidden)
    }

    /// Answers a question as [`ActHistory::answering`] does, and can show the secret values that updates changed.
    #[doc(hidden)]
    pub fn answering_with(wanted: &Wanted, replay: &Replay, bodies: &'b dyn Bodies, values: SecretValues) -> Self {
        let mut history = ActHistory::with_older_acts(wanted.subject.as_ref(), replay, bodies, wanted.scope(), values);
        history.subject.clone_from(&wanted.subject);
        history.folding = Folding::of(wanted, replay.since().unwrap_or_default());
        if let Some(Subject::Job(job)) = &wanted.subject {
            history.shortfalls.record(Some(job.clone()), bodies);
        }
        if replay.holdings.bounds.is_some_and(|(_, last)| replay.range.1 < last) {
            history.horizon = Horizon::Range;
        }
        history
    }

    /// Creates the history for a ledger. It covers jobs, nodes, volumes and settings, and keeps the revisions of
    /// restarts and shortfalls.
    pub(crate) fn recording(replay: &Replay, bodies: &'b dyn Bodies) -> Self {
        let history = ActHistory::with_older_acts(None, replay, bodies, Scope::Job, SecretValues::Hidden);
        ActHistory { revisions: Some(SummaryRevisions::default()), ..history }
    }

    /// Returns the queue from which the history takes its shortfalls. A doctor must fill it, and so must receive each
    /// entry before the history does.
    pub(crate) fn share_shortfalls(&mut self) -> ShortfallQueue {
        self.shortfalls.share()
    }

    /// Begins with what the base shows of `subject`, or of the versions of all jobs, if the log lacks the entries.
    fn with_older_acts(
        subject: Option<&Subject>,
        replay: &Replay,
        bodies: &'b dyn Bodies,
        scope: Scope,
        values: SecretValues,
    ) -> Self {
        let mut history = ActHistory::around(ActReader::of_log(replay, bodies, scope), bodies);
        history.set_secret_values(values);
        history.reader.before_log(replay.state(), subject);
        history.collect();
        history
    }

    /// Creates a history of the requests that were refused with an error. `text` is a part of that error, or the line
    /// that a server logged.
    pub fn of_error(text: &str, replay: &Replay, bodies: &'b dyn Bodies) -> Self {
        let history = ActHistory::of_log(replay, bodies, Scope::Cluster);
        ActHistory { error: Some(ErrorText::new(text)), acts: Vec::new(), ..history }
    }

    /// Decides whether the updates in later entries show their secret values.
    #[doc(hidden)]
    pub fn set_secret_values(&mut self, values: SecretValues) {
        self.reader.secret_values = values;
    }

    /// The tokens that were seen so far and share a name.
    pub fn namesakes(&self) -> &Namesakes {
        &self.reader.senders.namesakes
    }

    /// Returns the time of the latest entry that has one.
    pub fn time(&self) -> Option<EntryTime> {
        self.reader.time
    }

    /// Takes all collected acts, in order, with job restarts and shortfalls if they are wanted.
    pub fn finish(&mut self) -> Vec<Act> {
        let summaries = self.summaries();
        let mut acts = std::mem::take(&mut self.acts);
        acts.retain(|act| !summaries.sums_up(act));
        if let Some(best) = self.error_fits.values().max() {
            acts.retain(|act| self.error_fits.get(&act.index()) == Some(best));
        }
        acts.extend(summaries.acts);
        order::sort(&mut acts);
        acts
    }

    pub(super) fn summaries(&self) -> Summaries {
        Summaries::new(self.stretches().into_iter().map(|stretch| stretch.act).collect(), self.folding.clone())
    }

    pub(super) fn reopen_shortfalls(&mut self) {
        if let Some(revisions) = &mut self.revisions {
            revisions.reopen_shortfalls();
        }
    }

    fn collect(&mut self) {
        self.collect_entry(&[]);
    }

    /// `data` is the payload of the entry that the acts are from, if it was replayed.
    fn collect_entry(&mut self, data: &[u8]) {
        let has_summaries = self.has_summaries();
        for act in self.reader.acts.drain(..) {
            if let Some(operations) = &mut self.operations {
                operations.note(&act);
            }
            if has_summaries {
                self.causes.act(&act);
            }
            let is_wanted = match &self.error {
                Some(text) => {
                    let known = split(data).and_then(|command| known_type(command.kind));
                    let fit = text.fit(&act, known.map_or("", |known| known.name));
                    if let Some(fit) = fit {
                        self.error_fits.insert(act.index(), fit);
                    }
                    fit.is_some()
                }
                None => {
                    act.listed_in() <= self.reader.scope || (self.revisions.is_some() && is_of_node_or_setting(&act))
                }
            };
            if is_wanted {
                self.acts.push(act);
            }
        }
    }
}

/// Returns true for an act on a node or on an object other than a service. Services come and go with most allocations,
/// so there are too many to record.
fn is_of_node_or_setting(act: &Act) -> bool {
    match &act.action {
        Action::Object(object, _) => object.kind != ObjectKind::Service,
        action => matches!(action, Action::Node(..)),
    }
}

impl Subscriber for ActHistory<'_> {
    fn wants_unreplayed(&self) -> bool {
        self.reader.wants_unreplayed()
    }

    fn refreshed(&mut self, evidence: &Arc<Evidence>) {
        self.reader.refreshed(evidence);
    }

    fn unreplayed(&mut self, record: &Record<'_>) {
        self.reader.unreplayed(record);
        self.collect();
    }

    fn base(&mut self, state: &State, index: Index, term: Term) {
        if self.reader.reaches(index) {
            self.restarts.base(state, index, term);
            self.shortfalls.load(state, index);
        }
        self.reader.base(state, index, term);
        self.collect();
    }

    fn rebase(&mut self, rebased: Rebased<'_>) {
        self.restarts.rebase(rebased);
        self.shortfalls.load(rebased.state, rebased.index);
        self.reader.rebase(rebased);
        self.reopen_shortfalls();
        self.collect();
    }

    fn restore(&mut self, restored: Rebased<'_>) {
        self.restarts.restore(restored);
        self.shortfalls.load(restored.state, restored.index);
        if let Some(subject) = &self.subject
            && restored.before.jobs().next().is_none()
        {
            self.reader.before_rebuild(restored, subject);
        }
        self.reader.restore(restored);
        self.reopen_shortfalls();
        self.collect();
    }

    fn entry(&mut self, entry: Replayed<'_>) {
        self.restarts.entry(entry);
        self.shortfalls.entry(&entry);
        self.reader.entry(entry);
        if self.reader.scope >= Scope::Job {
            for after in entry.net.deployments.iter().filter_map(|row| row.after) {
                self.causes.deployment(after);
            }
        }
        self.collect_entry(entry.record.data);
        if let Some(mut revisions) = self.revisions.take() {
            revisions.entry(&entry, self);
            self.revisions = Some(revisions);
        }
    }
}
