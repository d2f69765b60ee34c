//! Gathers what people did, for the timeline of a post-mortem.
//!
//! An *act* is one event of `raftscope history`, such as the scaling of a job. An *operation* is a series of acts that
//! belong together, such as a burst of dispatches. To save memory, only the sentence, the sender, the target and the
//! time of each act are kept.

use std::borrow::Cow;
use std::collections::HashSet;
use std::hash::Hash;
use std::sync::Arc;

use super::postmortem::{ActRole, LaneKey, PersonAct, mark};
use super::unexamined::{ReportedFailure, UnexaminedEntries};
use crate::cluster::acts::operations::{Operation, OperationKind};
use crate::cluster::acts::senders::{Namesakes, Sender};
use crate::cluster::acts::{Act, ActValidity, Action, JobAction, Scope};
use crate::cluster::words::Event;
use crate::doctor::Mark;
use crate::evidence::Record;
use crate::fsm::state::State;
use crate::query::filter::{EntryType, Filter};
use crate::query::history::{ActHistory, Folding, OperationList, Summaries, Wanted};
use crate::replay::{Rebased, Replay, Replayed, Subscriber};
use crate::rows::Bodies;
use crate::types::{Index, Term};

/// The acts are moved out of the history each time this many entries have been replayed.
const ENTRIES_PER_DRAIN: u64 = 4096;

/// The acts of people and their tools.
#[derive(Default)]
pub struct PersonActs {
    acts: Vec<PendingAct>,
    /// The operations among all acts, including those of clients.
    pub operations: OperationList,
    pub(super) unexamined: UnexaminedEntries,
    /// The filter selects the acts that the user asked about.
    filter: Filter,
    /// The last entry of the log.
    last: Index,
    namesakes: Namesakes,
    /// The acts share one copy of each sender and each target.
    senders: HashSet<Arc<SenderName>>,
    targets: HashSet<Arc<LaneKey>>,
}

/// An act whose text still lacks its sender. Only after the last act is it known whether two tokens share a name, in
/// which case the accessor must be added to the name.
struct PendingAct {
    at: Mark,
    sender: Arc<SenderName>,
    sentence: Box<str>,
    verb: Cow<'static, str>,
    is_registration: bool,
    is_asked: bool,
    target: Arc<LaneKey>,
}

#[derive(PartialEq, Eq, Hash)]
struct SenderName {
    by: String,
    accessor: String,
}

/// Returns the copy of `value` that is in `pool`, after adding it if necessary.
fn intern<T: Clone + Eq + Hash>(pool: &mut HashSet<T>, value: T) -> T {
    if let Some(existing) = pool.get(&value) {
        return existing.clone();
    }
    pool.insert(value.clone());
    value
}

impl PersonActs {
    pub fn new(filter: &Filter, last: Index) -> Self {
        PersonActs { filter: filter.clone(), last, ..PersonActs::default() }
    }

    /// Adds an act unless a server or a client sent it. Acts at one index stay in the order in which they are added.
    pub fn add(&mut self, act: &Act) {
        if matches!(act.sender, Sender::Server | Sender::Client) {
            return;
        }
        let event = Event::from(act);
        if !event.accessor.is_empty() {
            self.namesakes.add(&event.by, &event.accessor);
        }
        // The timeline is ordered by index, so it cannot also show acts that the current history has replaced.
        if act.is_gap() || act.validity > ActValidity::Unproven {
            return;
        }
        self.acts.push(PendingAct {
            at: mark(event.index, event.time.map(|at| at.time)),
            sentence: event.sentence().as_str().into(),
            verb: event.kind,
            is_registration: matches!(act.action, Action::Job(_, JobAction::Registered(_))),
            is_asked: !self.filter.is_empty() && self.filter.matches_act(act, EntryType::Snapshot, self.last),
            sender: intern(&mut self.senders, Arc::new(SenderName { by: event.by, accessor: event.accessor })),
            target: intern(&mut self.targets, Arc::new(LaneKey::of_target(act.target()))),
        });
    }

    /// Takes an act of an entry without a state, and keeps it if it is a failure that the reader asked about.
    pub(super) fn add_failure(&mut self, act: &Act) {
        if let Some(failure) = ReportedFailure::of(act)
            && self.filter.matches_act(act, EntryType::Snapshot, self.last)
        {
            self.unexamined.failures.add(failure);
        }
    }

    /// Returns the acts up to the entry `last`, each with its sender, and one line for each operation.
    /// `shared_causes` has the IDs of the operations that caused an incident of several objects.
    pub(super) fn finish(&mut self, last: Index, shared_causes: &HashSet<Index>) -> Vec<PersonAct> {
        let asked_acts = self.acts.iter().filter(|act| act.is_asked);
        let asked_operations: HashSet<Index> =
            asked_acts.filter_map(|act| Some(self.operations.of_entry(act.at.index)?.id())).collect();
        let mut names = HashSet::new();
        let mut acts = Vec::new();
        for PendingAct { at, sender, sentence, verb, is_registration, is_asked, target } in
            std::mem::take(&mut self.acts)
        {
            if at.index > last {
                continue;
            }
            let (role, remark) = match self.operations.of_entry(at.index) {
                None => (ActRole::Single, String::new()),
                // The dispatches of a burst all have one parent, so the line of the operation replaces them.
                Some(Operation { kind: OperationKind::Dispatches { .. }, .. }) => continue,
                // The reader of a report on one job needs to know of the other jobs only if they share its cause.
                Some(operation) if is_asked && !shared_causes.contains(&operation.id()) => {
                    (ActRole::Step(operation.id()), String::new())
                }
                Some(operation) => (ActRole::Step(operation.id()), operation.remark(false, &self.namesakes)),
            };
            let by: Arc<str> = intern(&mut names, self.namesakes.distinct(&sender.by, &sender.accessor).into());
            let text = [if by.is_empty() { "sender unknown" } else { &by }, ": ", &sentence, &remark].concat().into();
            acts.push(PersonAct { at, by, text, verb, is_registration, is_asked, target, role });
        }
        for operation in self.operations.all().filter(|operation| operation.id() <= last) {
            acts.push(self.operation_line(operation, asked_operations.contains(&operation.id())));
        }
        acts
    }

    fn operation_line(&self, operation: &Operation, is_asked: bool) -> PersonAct {
        let sender = operation.distinct_sender(&self.namesakes).unwrap_or_default();
        let (by, target) = match &operation.kind {
            OperationKind::Dispatches { parent } => (sender, LaneKey::Job(parent.clone())),
            OperationKind::NodeReplacement { .. } => (String::new(), LaneKey::Several),
            _ => (sender, LaneKey::Several),
        };
        PersonAct {
            at: operation.first,
            by: by.into(),
            text: self.operations.summary(operation, &self.namesakes).into(),
            verb: Cow::default(),
            is_registration: false,
            is_asked,
            target: Arc::new(target),
            role: ActRole::Operation { last: operation.last.index },
        }
    }
}

/// Reads the history of the cluster from a replay, without keeping all of it in memory.
pub struct PersonActReader<'b> {
    history: ActHistory<'b>,
    folding: Folding,
    acts: PersonActs,
    /// These acts are held back, because the summary of a run of `nomad-restart` may replace them.
    possible_steps: Vec<Act>,
    /// The runs of `nomad-restart` that have ended.
    runs: Vec<Act>,
    /// The number of entries that have been replayed.
    entries: u64,
    /// The first entry that the user asked for.
    since: Index,
    /// The entry of the latest state that the replay has had.
    last_state: Index,
}

impl<'b> PersonActReader<'b> {
    /// The replay must not have run yet.
    pub fn new(replay: &Replay, bodies: &'b dyn Bodies, filter: &Filter) -> Self {
        let wanted = Wanted::default();
        let mut history = ActHistory::answering(&wanted, replay, bodies);
        history.operations = Some(OperationList::default());
        let since = replay.since().unwrap_or_default();
        PersonActReader {
            history,
            folding: Folding::of(&wanted, since),
            acts: PersonActs::new(filter, replay.last()),
            possible_steps: Vec::new(),
            runs: Vec::new(),
            entries: 0,
            since,
            last_state: Index(0),
        }
    }

    pub fn finish(mut self, replay: &Replay) -> PersonActs {
        if replay.reached.stopped_by.is_some() {
            self.skip_to(Index(u64::MAX));
        }
        self.note_waiting_acts();
        self.runs.extend(self.history.stretches().into_iter().map(|run| run.act));
        let runs = Summaries::new(self.runs, self.folding);
        for act in self.possible_steps.iter().chain(&self.history.acts).filter(|act| !runs.sums_up(act)) {
            self.acts.add(act);
        }
        for run in &runs.acts {
            self.acts.add(run);
        }
        self.acts.operations = self.history.operations.unwrap_or_default();
        self.acts
    }

    /// Notes that the replay has no state between its latest one and the one at `index`.
    fn skip_to(&mut self, index: Index) {
        if index > self.last_state {
            self.acts.unexamined.ranges.push(self.last_state.next()..=index);
            self.last_state = index;
        }
    }

    /// Searches the acts that have not been drained yet for the stops of jobs, and for the ends of those stops.
    fn note_waiting_acts(&mut self) {
        for act in &self.history.acts {
            self.acts.unexamined.note_act(act);
        }
    }

    /// Moves the acts out of the history, which would otherwise grow with the log.
    fn drain(&mut self, state: &State) {
        self.note_waiting_acts();
        let has_runs = self.history.may_revise();
        let can_be_step = |act: &Act| matches!(act.action, Action::Alloc(..) | Action::Object(..));
        for of_entry in std::mem::take(&mut self.history.acts).chunk_by(|a, b| a.index() == b.index()) {
            if has_runs && of_entry.iter().any(can_be_step) {
                self.possible_steps.extend_from_slice(of_entry);
            } else {
                for act in of_entry {
                    self.acts.add(act);
                }
            }
        }
        self.runs.extend(self.history.drain_stretches(state).settled.into_iter().map(|run| run.act));
    }
}

impl Subscriber for PersonActReader<'_> {
    fn wants_unreplayed(&self) -> bool {
        self.history.wants_unreplayed()
    }

    /// Collects the failures in an entry that has no state. The reader yields failures only with `Scope::Job`, which is
    /// slower, so that scope is set for these entries alone.
    fn unreplayed(&mut self, record: &Record<'_>) {
        let earlier_count = self.history.acts.len();
        let scope = std::mem::replace(&mut self.history.reader.scope, Scope::Job);
        self.history.unreplayed(record);
        self.history.reader.scope = scope;
        for act in self.history.acts.split_off(earlier_count) {
            if act.index() >= self.since {
                self.acts.add_failure(&act);
            }
            if act.listed_in() <= scope {
                self.history.acts.push(act);
            }
        }
    }

    fn base(&mut self, state: &State, index: Index, term: Term) {
        self.history.base(state, index, term);
        self.skip_to(index);
    }

    fn entry(&mut self, entry: Replayed<'_>) {
        self.history.entry(entry);
        self.last_state = entry.record.index;
        self.entries += 1;
        if self.entries.is_multiple_of(ENTRIES_PER_DRAIN) {
            self.drain(entry.state);
        }
    }

    fn rebase(&mut self, rebased: Rebased<'_>) {
        self.history.rebase(rebased);
        self.skip_to(rebased.index);
    }

    fn restore(&mut self, restored: Rebased<'_>) {
        self.history.restore(restored);
        self.last_state = restored.index;
    }
}
