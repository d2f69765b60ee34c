//! Gathers what people did for a post-mortem. Of each act, it keeps only the sentence and what places it on the timeline.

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

/// The history is emptied after so many entries.
const ENTRIES_PER_DRAIN: u64 = 4096;

/// The acts of people and their tools.
#[derive(Default)]
pub struct PersonActs {
    acts: Vec<UnsignedAct>,
    /// The operations among all acts, including those of clients.
    pub operations: OperationList,
    pub(super) unexamined: UnexaminedEntries,
    /// Selects the acts that the reader asked about, in a log that ends at the entry `last`.
    filter: Filter,
    last: Index,
    namesakes: Namesakes,
    /// The acts share one copy of each sender and each target.
    senders: HashSet<Arc<SenderName>>,
    targets: HashSet<Arc<LaneKey>>,
}

/// An act before it is known whether its sender's name needs an accessor to be distinct.
struct UnsignedAct {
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

/// Returns the copy of `value` in `known`, after adding it if necessary.
fn shared<T: Clone + Eq + Hash>(known: &mut HashSet<T>, value: T) -> T {
    known.get(&value).cloned().unwrap_or_else(|| {
        known.insert(value.clone());
        value
    })
}

impl PersonActs {
    pub fn new(filter: &Filter, last: Index) -> Self {
        PersonActs { filter: filter.clone(), last, ..PersonActs::default() }
    }

    /// Acts at one index stay in the order in which they are added.
    pub fn add(&mut self, act: &Act) {
        if matches!(act.sender, Sender::Server | Sender::Client) {
            return;
        }
        let event = Event::from(act);
        if !event.accessor.is_empty() {
            self.namesakes.add(&event.by, &event.accessor);
        }
        // The timeline is in order of index, so it has room for one history only.
        if act.is_gap() || act.validity > ActValidity::Unproven {
            return;
        }
        self.acts.push(UnsignedAct {
            at: mark(event.index, event.time.map(|at| at.time)),
            sentence: event.sentence().as_str().into(),
            verb: event.kind,
            is_registration: matches!(act.action, Action::Job(_, JobAction::Registered(_))),
            is_asked: !self.filter.is_empty() && self.filter.matches_act(act, EntryType::Snapshot, self.last),
            sender: shared(&mut self.senders, Arc::new(SenderName { by: event.by, accessor: event.accessor })),
            target: shared(&mut self.targets, Arc::new(LaneKey::of_target(act.target()))),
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

    /// The acts up to the entry `last`, each with its sender, and one line for each operation.
    /// `shared_causes` has the operations that are behind an incident of several objects.
    pub(super) fn finish(&mut self, last: Index, shared_causes: &HashSet<Index>) -> Vec<PersonAct> {
        let mut names = HashSet::new();
        let asked = self.acts.iter().filter(|act| act.is_asked);
        let asked_operations: HashSet<Index> =
            asked.filter_map(|act| Some(self.operations.of_entry(act.at.index)?.id())).collect();
        let signed = |UnsignedAct { at, sender, sentence, verb, is_registration, is_asked, target }| {
            let (role, remark) = match self.operations.of_entry(at.index) {
                None => (ActRole::Single, String::new()),
                // The dispatches all belong to one lane, where the line of the burst stands for them.
                Some(Operation { kind: OperationKind::Dispatches { .. }, .. }) => return None,
                // The reader of a report on one job needs to know of the other jobs only if they share its cause.
                Some(operation) if is_asked && !shared_causes.contains(&operation.id()) => {
                    (ActRole::Step(operation.id()), String::new())
                }
                Some(operation) => (ActRole::Step(operation.id()), operation.remark(false, &self.namesakes)),
            };
            let by: Arc<str> = shared(&mut names, self.namesakes.distinct(&sender.by, &sender.accessor).into());
            let text = [if by.is_empty() { "sender unknown" } else { &by }, ": ", &sentence, &remark].concat().into();
            Some(PersonAct { at, by, text, verb, is_registration, is_asked, target, role })
        };
        let acts = std::mem::take(&mut self.acts).into_iter().filter(|act| act.at.index <= last);
        let mut acts: Vec<_> = acts.filter_map(signed).collect();
        acts.extend(
            self.operations
                .all()
                .filter(|operation| operation.id() <= last)
                .map(|one| self.line_of(one, asked_operations.contains(&one.id()))),
        );
        acts
    }

    fn line_of(&self, operation: &Operation, is_asked: bool) -> PersonAct {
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
    /// The acts for which a run of `nomad-restart` may stand.
    possible_steps: Vec<Act>,
    /// The runs that have ended.
    runs: Vec<Act>,
    entries: u64,
    /// The first entry that was asked for.
    since: Index,
    /// The entry of the latest state that the replay has had.
    last_state: Index,
}

impl<'b> PersonActReader<'b> {
    /// For a replay that has not run yet.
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
        for act in self.possible_steps.iter().chain(&self.history.acts).filter(|act| !runs.stand_for(act)) {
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

    fn note_waiting_acts(&mut self) {
        for act in &self.history.acts {
            self.acts.unexamined.note_act(act);
        }
    }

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

    /// Only the history of a job has failures. That scope is slower to read, so the other entries do without it.
    fn unreplayed(&mut self, record: &Record<'_>) {
        let known = self.history.acts.len();
        let scope = std::mem::replace(&mut self.history.reader.scope, Scope::Job);
        self.history.unreplayed(record);
        self.history.reader.scope = scope;
        for act in self.history.acts.split_off(known) {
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
