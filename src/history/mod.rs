//! Who did what, and when: one [`Event`] for each thing that people, tools, servers or clients did.
//!
//! [`History`] subscribes to a replay. `requests.rs` turns each entry into typed acts (`act.rs`), [`senders`] says who
//! sent it, and `words.rs` renders the acts as events. [`subject`] finds what a person means by `web` or `34b015a4`.
//! Nothing here knows an output format.

mod act;
pub(crate) mod authors;
mod before_log;
mod carried_lives;
pub mod chain;
mod cluster;
mod deployments;
mod error_text;
mod job_words;
mod jobs;
mod live;
mod lives;
mod names;
mod object;
mod object_acts;
mod object_words;
mod outcomes;
pub(crate) mod placement;
mod recall;
mod requests;
mod search;
pub mod senders;
mod stretches;
pub mod subject;
pub(crate) mod tasks;
pub(crate) mod versions;
pub mod why;
mod words;

use std::borrow::Cow;
use std::collections::{HashMap, HashSet};
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::entry::message::Message;
use crate::evidence::configuration::Server;
use crate::evidence::{Evidence, LogType, Record};
use crate::fsm::id::Id;
use crate::fsm::state::State;
use crate::fsm::table::TableRow;
use crate::replay::base::Hole;
use crate::replay::clock::EntryTime;
use crate::replay::{Rebased, Replay, Replayed, Subscriber};
use crate::restarts::Collector;
use crate::rows::{Bodies, Row, StateRow};
use crate::types::{Index, JobKey, Term};
use act::{Act, Action, Effect, Stamp};
use cluster::RestoreStates;
use error_text::ErrorText;
use live::Announced;
pub use live::{Drained, EventId};
pub use object::ClusterObject;
use object::ObjectId;
use recall::Recall;
use requests::Request;
use senders::{Namesakes, Sender, Senders};
use stretches::Causes;
pub use stretches::Stretch;
use subject::Subject;
pub(crate) use words::{first_few, kind, time_span};

/// Who has to ask for an event to see it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Scope {
    /// Everybody: a person or a tool did it, or the servers of the cluster changed.
    #[default]
    Cluster,
    /// Somebody who looks at one job: a launch, the end of a deployment.
    Job,
    /// Somebody who looks at one allocation, evaluation, deployment or node.
    Object,
}

/// One line of a history.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Event {
    pub index: Index,
    pub term: Term,
    /// That of the latest entry before it which has one, if its own has none.
    #[serde(flatten)]
    pub time: Option<EntryTime>,
    /// `registered`, `scaled`, `purged` and so on.
    pub kind: Cow<'static, str>,
    /// The token's name or accessor, a workload, `unknown token`, `server` or `client`; empty if the entry does not say.
    pub by: String,
    /// Of the token; empty without one.
    pub accessor: String,
    /// Empty for what has no namespace.
    pub namespace: String,
    /// For what happened to a child as a whole, its parent.
    pub job: String,
    /// The ID or name of the child, allocation, evaluation, deployment, node, token or the like that it is about.
    pub object: String,
    pub text: String,
    pub scope: Scope,
}

impl Event {
    fn is_by(&self, sender: &str) -> bool {
        match self.accessor.as_str() {
            // A job stands for all of its workload identities.
            "" => self.by.strip_prefix(sender).is_some_and(|rest| rest.is_empty() || rest.starts_with(", ")),
            accessor => accessor == sender || (self.by == sender && !senders::RESERVED.contains(&sender)),
        }
    }

    /// With its job, for a reader who sees nothing else of it.
    pub fn sentence(&self) -> String {
        match self.namespace.as_str() {
            _ if self.job.is_empty() => self.text.clone(),
            "" | "default" => format!("{} {}", self.job, self.text),
            namespace => format!("{namespace}/{} {}", self.job, self.text),
        }
    }
}

pub type EventTest = Box<dyn Fn(&Event) -> bool>;

/// Which events a person asked for; by default what people did to the cluster.
#[derive(Default)]
pub struct Wanted {
    pub subject: Option<Subject>,
    /// `server`, `client`, or what [`subject::find_token`] returns.
    pub by: Option<String>,
    /// Also what servers and clients do by themselves.
    pub all: bool,
    /// Decides in place of all others.
    pub only: Option<EventTest>,
}

impl Wanted {
    pub fn scope(&self) -> Scope {
        match self.subject {
            _ if self.only.is_some() => Scope::Object,
            None | Some(Subject::Token(..)) if !self.all => Scope::Cluster,
            Some(Subject::Job(_)) if !self.all => Scope::Job,
            _ => Scope::Object,
        }
    }

    pub fn takes(&self, event: &Event) -> bool {
        if let Some(only) = &self.only {
            return only(event);
        }
        let is_about = match &self.subject {
            None => true,
            // Anything can have happened there.
            _ if event.kind == kind::GAP => true,
            Some(Subject::Job(key)) => {
                let is_child = *event.object == *key.id && !event.job.is_empty() && key.id.contains('/');
                *event.namespace == *key.namespace && (*event.job == *key.id || is_child)
            }
            Some(Subject::Token(accessor, name)) if accessor.is_empty() => event.by == *name,
            Some(Subject::Token(accessor, _)) => [&event.accessor, &event.object].contains(&accessor),
            Some(Subject::Object(object)) => object.has(event),
            Some(Subject::Alloc(id) | Subject::Eval(id) | Subject::Deployment(id) | Subject::Node(id, _)) => {
                event.object == id.to_string()
            }
        };
        let is_by = self.by.as_ref().is_none_or(|by| event.is_by(by));
        is_about && is_by && event.scope <= self.scope()
    }
}

/// Says what each entry of a replay did. The events wait in `events`, in order of index.
pub struct History<'b> {
    pub events: Vec<Event>,
    /// That of the last entry, or of the latest before it that has one.
    pub time: Option<EntryTime>,
    bodies: &'b dyn Bodies,
    /// Without it, only replayed entries count.
    evidence: Option<Arc<Evidence>>,
    scope: Scope,
    /// Keeps only the requests that were refused with this error.
    error: Option<ErrorText>,
    /// One line stands for all allocations of a job restart.
    groups_restarts: bool,
    /// The state machine, not the leader, checks the index that a register enforces.
    checks_job_index: bool,
    /// Only a snapshot shows what happened before this entry.
    first_entry: Index,
    holes: Vec<Hole>,
    /// What the snapshot shows of those holes; it waits until the log comes to them.
    in_gaps: Vec<Event>,
    /// The last entry that is asked for.
    last_entry: Index,
    /// The current entry, and its effect.
    at: Stamp,
    effect: Effect,
    senders: Senders<'b>,
    nodes: HashMap<Id, String>,
    servers: Option<Vec<Server>>,
    /// Jobs that were registered without an evaluation, which then has an entry of its own.
    without_eval: HashSet<JobKey>,
    recall: Recall,
    restarts: Collector,
    causes: Causes,
    announced: Announced,
}

impl<'b> History<'b> {
    /// For the entries after the base. `bodies` are those of the replayed log. Events beyond `scope` are left out.
    pub fn new(bodies: &'b dyn Bodies, scope: Scope) -> Self {
        History {
            events: Vec::new(),
            time: None,
            bodies,
            evidence: None,
            scope,
            error: None,
            groups_restarts: true,
            checks_job_index: false,
            first_entry: Index(0),
            holes: Vec::new(),
            in_gaps: Vec::new(),
            last_entry: Index(u64::MAX),
            at: Stamp::default(),
            effect: Effect::Applied,
            senders: Senders::out_of(bodies),
            nodes: HashMap::new(),
            servers: None,
            without_eval: HashSet::new(),
            recall: Recall::default(),
            restarts: Collector::default(),
            causes: Causes::default(),
            announced: Announced::default(),
        }
    }

    /// For every entry in the log of `replay`, which has not run yet.
    pub fn of_log(replay: &Replay, bodies: &'b dyn Bodies, scope: Scope) -> Self {
        let after_base = replay.base.index().next();
        let mut history = History {
            evidence: Some(replay.evidence.clone()),
            checks_job_index: replay.chosen.rules.enforce_index_in_fsm,
            first_entry: replay.holdings.bounds.map_or(after_base, |(first, _)| first.min(after_base)),
            holes: replay.holdings.holes.clone(),
            last_entry: replay.range.1,
            ..History::new(bodies, scope)
        };
        if history.first_entry < after_base {
            let holes = replay.holdings.holes.iter().filter(|hole| hole.first < after_base);
            let unbroken_from = holes.map(|hole| hole.last.next()).max().unwrap_or_default();
            history.recall = Recall::before(replay.state(), &*replay.evidence.log, unbroken_from..after_base);
            history.senders.up_to_base(replay);
        }
        history.learn_names(replay.state());
        history.first_servers(&replay.evidence);
        history
    }

    /// The same for somebody's question, with what the snapshot shows of the time before the log.
    pub fn answering(wanted: &Wanted, replay: &Replay, bodies: &'b dyn Bodies) -> Self {
        let mut history = History::of_log(replay, bodies, wanted.scope());
        history.groups_restarts = matches!(wanted.subject, Some(Subject::Job(_)));
        history.before_log(replay.state(), wanted.subject.as_ref());
        history
    }

    /// Only the requests that were refused with the error `text`: some of its words, or the line that a server logged.
    pub fn of_error(text: &str, replay: &Replay, bodies: &'b dyn Bodies) -> Self {
        let history = History::of_log(replay, bodies, Scope::Cluster);
        History { error: Some(ErrorText::new(text)), events: Vec::new(), ..history }
    }

    /// The tokens that were seen so far and share a name.
    pub fn namesakes(&self) -> &Namesakes {
        &self.senders.namesakes
    }

    /// Adds an act of the current entry.
    fn add(&mut self, sender: Sender, action: Action) {
        self.add_with(self.effect, sender, action);
    }

    fn add_with(&mut self, effect: Effect, sender: Sender, action: Action) {
        self.push(Act { at: self.at, sender, action, effect });
    }

    fn push(&mut self, act: Act) {
        if self.scope >= Scope::Job {
            self.causes.act(&act);
        }
        let is_wanted = match &self.error {
            Some(text) => matches!(&act.action, Action::Refused(request) if text.matches(&request.error)),
            None => act.scope() <= self.scope,
        };
        if is_wanted {
            self.events.push(Event::from(&act));
        }
    }

    /// `None` if the evidence cannot be read again; the act then has less detail.
    fn build(&self, row: &StateRow) -> Option<Row> {
        row.build(self.bodies).ok()
    }

    fn object_row(&self, id: &ObjectId, row: &Arc<TableRow>) -> Option<Row> {
        self.build(&StateRow::Other(id.kind.table(), id.key.clone(), row.clone()))
    }
}

/// The beginning of an ID, as Nomad shows it.
pub(crate) fn short(id: &impl ToString) -> String {
    id.to_string().chars().take(8).collect()
}

pub(crate) fn job_key(namespace: &str, id: &str) -> JobKey {
    JobKey::new(if namespace.is_empty() { "default" } else { namespace }, id)
}

/// `web` or `prod/web`.
pub(crate) fn job_name(key: &JobKey) -> String {
    if *key.namespace == *"default" { key.id.to_string() } else { key.to_string() }
}

/// The message of an entry that is not replayed; `None` for raft's own entries and for one that cannot be decoded.
pub(crate) fn decode<'a>(record: &Record<'a>) -> Option<Message<'a>> {
    (record.kind == LogType::Command).then(|| Message::read(record.data)?.ok()).flatten()
}

impl Subscriber for History<'_> {
    fn wants_unreplayed(&self) -> bool {
        self.evidence.is_some()
    }

    fn refreshed(&mut self, evidence: &Arc<Evidence>) {
        self.evidence.iter_mut().for_each(|own| own.clone_from(evidence));
    }

    fn unreplayed(&mut self, record: &Record<'_>) {
        if !self.wants_unreplayed() {
            return;
        }
        self.advance(record, EntryTime::of_record(record));
        self.recall.began = self.recall.began.or(self.time.map(|at| at.time.as_nanosecond()));
        if let Some(message) = &decode(record) {
            self.senders.request(message, record.data);
            self.request(&Request { record, message, replayed: None });
        }
    }

    fn base(&mut self, state: &State, index: Index, term: Term) {
        if index > self.last_entry {
            return;
        }
        self.restarts.base(state, index, term);
        self.learn_names(state);
        if self.evidence.is_none() && self.at.index < index {
            self.first_entry = index.next();
            self.before_log(state, None);
        }
        self.skip_to(index, term, Some(state));
        self.at.term = term;
    }

    fn rebase(&mut self, rebased: Rebased<'_>) {
        self.restarts.rebase(rebased);
        self.learn_names(rebased.state);
        self.skip_to(rebased.index, rebased.term, Some(rebased.state));
    }

    fn restore(&mut self, restored: Rebased<'_>) {
        self.restarts.restore(restored);
        self.learn_names(restored.state);
        let states = RestoreStates { before: Some(restored.before), after: Some(restored.state) };
        self.restored(restored.index, restored.term, states);
    }

    fn entry(&mut self, entry: Replayed<'_>) {
        self.advance(entry.record, EntryTime::of(&entry));
        self.senders.entry(&entry);
        self.restarts.entry(entry);
        if let Some(Ok(message)) = entry.message {
            self.request(&Request { record: entry.record, message, replayed: Some(&entry) });
        }
    }
}
