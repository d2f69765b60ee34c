//! Explains one entry: what happened, who sent it, what it carried, and which rows it changed.

use std::borrow::Cow;

use serde::{Serialize, Serializer};

use super::entry_words::{ChildMove, EntryWords, outcome_predicate};
use super::{Event, Scope};
use crate::cluster::acts::senders::{Sender, Senders};
use crate::cluster::acts::{ActReader, servers};
use crate::cluster::words::short_job_name;
use crate::entry::json::write_body;
use crate::entry::message::Message;
use crate::entry::message_type::{MessageTypes, short};
use crate::entry::redact::{CredentialVariables, RecordSecrets, Redactor, Secrecy, SecretCollector};
use crate::evidence::{LogType, Record};
use crate::fsm::id::Id;
use crate::fsm::outcome::CountMove;
use crate::fsm::row::Children;
use crate::fsm::state::State;
use crate::fsm::table::TableName;
use crate::query::filter::{JobFact, carried};
use crate::query::questions::changes::{ChangeLine, RawJson};
use crate::replay::clock::EntryTime;
use crate::replay::{Rebased, Replay, Replayed, Subscriber};
use crate::rows::{self, Bodies, ChangedRow, RowError};
use crate::types::{Index, Term};

/// The outcome of an entry that had no state to be applied to.
pub(crate) const UNKNOWN_OUTCOME: &str = "unknown";

/// Subscribes to a replay, and captures one entry and its effects.
pub struct EntryProbe<'b> {
    at: Index,
    reader: ActReader<'b>,
    /// What the entry is known to have done to counts, if it has no state.
    reconstructed_moves: Vec<CountMove>,
    /// Set when the replay comes to the entry.
    pub entry: Option<AppliedEntry>,
}

#[derive(Clone, Debug)]
pub struct AppliedEntry {
    index: Index,
    term: Term,
    kind: LogType,
    data: Vec<u8>,
    time: Option<EntryTime>,
    sender: EntrySender,
    events: Vec<Event>,
    outcome: &'static str,
    detail: Option<String>,
    doubt: Option<String>,
    touched: Vec<ChangedRow>,
    moves: Vec<CountMove>,
}

#[derive(Clone, Debug, Serialize)]
#[doc(hidden)]
pub struct EntrySender {
    /// The sender's name, as `history` shows it.
    pub by: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    pub accessor: String,
    /// The name, followed by the accessor if another token has the same name.
    #[serde(skip)]
    distinct: String,
}

impl EntrySender {
    fn new(sender: &Sender, senders: &Senders<'_>) -> Self {
        let by = sender.to_string();
        EntrySender {
            distinct: senders.namesakes.distinct(&by, sender.accessor()),
            by,
            accessor: sender.accessor().to_owned(),
        }
    }

    /// Returns the sender that `why` shows for an entry. `senders` know the tokens so far.
    pub fn of_entry<'b>(entry: Replayed<'_>, bodies: &'b dyn Bodies, senders: &mut Senders<'b>) -> Self {
        let mut reader = ActReader::new(bodies, Scope::Object);
        reader.senders = std::mem::take(senders);
        reader.entry(entry);
        let sender = reader.sender_of_entry(entry.record);
        *senders = reader.senders;
        EntrySender::new(&sender, senders)
    }
}

impl<'b> EntryProbe<'b> {
    /// Creates a probe for an entry after the base.
    pub fn new(at: Index, bodies: &'b dyn Bodies) -> Self {
        EntryProbe { at, reader: ActReader::new(bodies, Scope::Cluster), reconstructed_moves: Vec::new(), entry: None }
    }

    /// Creates a probe for any entry in the log of `replay`, which has not run yet.
    pub fn in_log(at: Index, replay: &Replay, bodies: &'b dyn Bodies) -> Self {
        let mut reconstructed_moves = Vec::new();
        if (at <= replay.base.index() || !replay.holdings.holes.is_empty())
            && let Some(entry) = replay.reconstruction().entry(at)
        {
            reconstructed_moves.extend(entry.parents.values().flat_map(|step| &step.moves).cloned());
        }
        EntryProbe { at, reader: ActReader::of_log(replay, bodies, Scope::Cluster), reconstructed_moves, entry: None }
    }

    /// Hides these variables too, whose submissions can be older than the entries that the probe sees.
    #[doc(hidden)]
    pub fn knowing(mut self, variables: CredentialVariables) -> Self {
        self.reader.variables = variables;
        self
    }

    /// Returns the variables that the probe knows, for the next probe of the same log.
    #[doc(hidden)]
    pub fn take_variables(&mut self) -> CredentialVariables {
        std::mem::take(&mut self.reader.variables)
    }

    /// Reads only the wanted entry in full detail. The other entries just provide names and context.
    fn prepare_for(&mut self, index: Index) {
        self.reader.acts.clear();
        self.reader.scope = if index == self.at { Scope::Object } else { Scope::Cluster };
    }

    /// Captures the entry that the reader has just read, without the effects that only a state shows.
    fn capture(&mut self, record: &Record<'_>) -> AppliedEntry {
        let Record { index, term, kind, data, .. } = *record;
        let events: Vec<_> = self.reader.acts.iter().filter(|act| act.at.index == index).map(Event::from).collect();
        AppliedEntry {
            index,
            term,
            kind,
            data: data.to_vec(),
            time: EntryTime::of_record(record),
            sender: EntrySender::new(&self.reader.sender_of_entry(record), &self.reader.senders),
            events,
            outcome: UNKNOWN_OUTCOME,
            detail: Some("the state before this entry is not in the evidence".into()),
            doubt: None,
            touched: Vec::new(),
            moves: self.reconstructed_moves.clone(),
        }
    }
}

impl Subscriber for EntryProbe<'_> {
    fn wants_unreplayed(&self) -> bool {
        self.reader.wants_unreplayed()
    }

    fn unreplayed(&mut self, record: &Record<'_>) {
        self.prepare_for(record.index);
        self.reader.unreplayed(record);
        if record.index == self.at {
            self.entry = Some(self.capture(record));
        }
    }

    fn base(&mut self, state: &State, index: Index, term: Term) {
        self.reader.at.index = index;
        self.reader.base(state, index, term);
    }

    fn rebase(&mut self, rebased: Rebased<'_>) {
        self.reader.rebase(rebased);
        self.reader.at.term = rebased.term;
    }

    fn entry(&mut self, entry: Replayed<'_>) {
        self.prepare_for(entry.record.index);
        self.reader.entry(entry);
        if entry.record.index == self.at {
            let is_skipped = self.reader.is_skipped(self.at);
            self.entry = Some(AppliedEntry {
                outcome: entry.step.outcome.word(),
                detail: if is_skipped { Some("--skip has left this entry out".into()) } else { entry.detail() },
                doubt: entry.doubt().map(ToString::to_string),
                touched: rows::touched(TableName::ALL, entry.step, entry.state),
                moves: entry.step.moves.clone(),
                ..self.capture(entry.record)
            });
        }
    }
}

/// Returns the events of one entry, without reading earlier entries. `senders` must know the tokens so far. The events
/// of the entry's own sender come first.
pub fn events<'b>(entry: Replayed<'_>, bodies: &'b dyn Bodies, senders: &mut Senders<'b>) -> Vec<Event> {
    let mut reader = ActReader::new(bodies, Scope::Object);
    let placed_on = entry.net.allocs.iter().filter_map(|row| Some(row.after?.node_id.clone()));
    for id in carried::facts(entry.record).0.nodes.iter().map(|id| Id::new(id)).chain(placed_on) {
        if let Some(node) = entry.state.node(&id) {
            reader.learn_node(node);
        }
    }
    std::mem::swap(&mut reader.senders, senders);
    reader.entry(entry);
    std::mem::swap(&mut reader.senders, senders);
    if matches!(entry.message, Some(Ok(Message::AllocClientUpdate(_)))) {
        reader.acts.sort_by_key(|act| act.sender != Sender::Client);
    }
    reader.acts.iter().map(Event::from).collect()
}

/// The explanation of an entry, with its secrets hidden. Its JSON follows `docs/schema/why.schema.json`.
#[derive(Debug, Serialize)]
pub struct Explanation<'e> {
    schema_version: u32,
    index: Index,
    term: Term,
    log_type: String,
    entry: String,
    #[serde(flatten)]
    time: Option<EntryTime>,
    what: Vec<String>,
    #[serde(flatten)]
    sender: &'e EntrySender,
    bytes: usize,
    outcome: &'static str,
    #[serde(skip_serializing_if = "Option::is_none")]
    detail: Option<&'e str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    doubt: Option<&'e str>,
    carries: Carried<'e>,
    /// The rows that it changed, field by field.
    pub changes: Vec<ChangeLine>,
    #[serde(serialize_with = "counters")]
    counters: &'e [CountMove],
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    reconstructed: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    body: Option<RawJson>,
    #[serde(skip_serializing_if = "<[String]>::is_empty")]
    altered: &'e [String],
    #[serde(skip)]
    preset_status: Option<PresetStatus>,
    /// The list of servers is raft's own, so a change of it changes no row.
    #[serde(skip)]
    sets_servers: bool,
}

/// A new child that arrived with a status, which is the sign of nomad#10145.
#[derive(Debug)]
struct PresetStatus {
    child: String,
    status: String,
}

impl PresetStatus {
    /// A plan carries its job with a status, and Nomad copies the status of a job that exists. Neither does harm.
    fn find(entry: &AppliedEntry) -> Option<Self> {
        let Message::JobRegister(register) = Message::read(&entry.data)?.ok()? else { return None };
        let job = register.job.as_ref()?;
        let is_created = entry
            .touched
            .iter()
            .any(|row| row.before.is_none() && row.id().is_some_and(|id| id.table == TableName::Jobs));
        if job.status.is_empty() || job.parent_id.is_empty() || !(is_created || entry.outcome == UNKNOWN_OUTCOME) {
            return None;
        }
        Some(PresetStatus { child: job.id.to_string(), status: job.status.to_string() })
    }
}

#[derive(Debug, Serialize)]
struct Carried<'e> {
    jobs: Vec<JobFact<'e>>,
    evals: Vec<Cow<'e, str>>,
    allocs: Vec<Cow<'e, str>>,
    deployments: Vec<Cow<'e, str>>,
    nodes: Vec<Cow<'e, str>>,
}

fn counters<S: Serializer>(counters: &[CountMove], serializer: S) -> Result<S::Ok, S::Error> {
    #[derive(Serialize)]
    struct Counter<'c> {
        namespace: &'c str,
        parent: &'c str,
        child: &'c str,
        from: &'c str,
        to: &'c str,
        purged: bool,
        after: Children,
    }
    serializer.collect_seq(counters.iter().map(|count| Counter {
        namespace: &count.parent.namespace,
        parent: &count.parent.id,
        child: &count.child.id,
        from: count.old.as_str(),
        to: count.new.as_str(),
        purged: count.purged,
        after: count.after,
    }))
}

/// A client's report lacks the jobs whose secrets its task events can quote, but the rows of its allocations have them.
fn secrets_of_reported_jobs(entry: &AppliedEntry, bodies: &dyn Bodies) -> Result<RecordSecrets, RowError> {
    let mut secrets = SecretCollector::default();
    if matches!(Message::read(&entry.data), Some(Ok(Message::AllocClientUpdate(_)))) {
        for (id, row) in entry.touched.iter().filter_map(|touched| touched.after.as_ref()) {
            if id.table == TableName::Allocs {
                row.build(bodies)?["Job"].collect_secrets(Secrecy::ROW, &mut secrets);
            }
        }
    }
    Ok(secrets.finish())
}

impl<'e> Explanation<'e> {
    /// Explains an entry that the replay has just reached. `altered` lists the parts that do not come from the
    /// evidence.
    pub fn new(
        entry: &'e AppliedEntry,
        bodies: &dyn Bodies,
        types: &MessageTypes,
        redactor: &mut Redactor,
        altered: &'e [String],
    ) -> Result<Self, RowError> {
        let AppliedEntry { index, term, kind, ref data, outcome, .. } = *entry;
        let mut body = Vec::new();
        redactor.enter_record(secrets_of_reported_jobs(entry, bodies)?);
        // If the body cannot be decoded, the outcome says so.
        let _ = write_body(kind, data, redactor, &mut body);
        redactor.leave_record();
        let mut changes = Vec::new();
        for touched in &entry.touched {
            let Some(id) = touched.id() else { continue };
            let (before, after) = touched.build(bodies)?;
            changes.extend(ChangeLine::of(id, before, after, redactor));
        }
        let record = Record { index, term, kind, data, appended_at: None };
        let (facts, _) = carried::facts(&record);
        Ok(Explanation {
            schema_version: 1,
            index,
            term,
            log_type: kind.name(),
            entry: match (kind, data.first()) {
                (LogType::Command, Some(byte)) => types.name(byte & 0x7f).into_owned(),
                _ => kind.name(),
            },
            time: entry.time,
            what: entry.events.iter().map(|event| redactor.without_variables(&event.sentence())).collect(),
            sender: &entry.sender,
            bytes: data.len(),
            outcome,
            detail: entry.detail.as_deref(),
            doubt: entry.doubt.as_deref(),
            carries: Carried {
                jobs: merged(facts.jobs),
                evals: facts.evals,
                allocs: facts.allocs,
                deployments: facts.deployments,
                nodes: facts.nodes,
            },
            changes,
            counters: &entry.moves,
            reconstructed: outcome == UNKNOWN_OUTCOME && !entry.moves.is_empty(),
            body: (!body.is_empty()).then_some(RawJson(body)),
            altered,
            preset_status: PresetStatus::find(entry),
            sets_servers: servers::set_by(&record).is_some(),
        })
    }

    /// Returns sentences that say what happened, who sent the entry, and how it changed counts. They do not include
    /// the changed rows.
    pub fn lines(&self) -> Vec<String> {
        self.words().lines()
    }

    /// Returns the parts of [`Explanation::lines`], for an output that labels them.
    #[doc(hidden)]
    pub fn words(&self) -> EntryWords {
        let is_certain = self.outcome != UNKNOWN_OUTCOME && self.doubt.is_none();
        let counts = self.counters.iter().map(|count| {
            let parent = &short_job_name(&count.parent);
            let from = count.old.as_str();
            ChildMove { parent, child: &count.child.id, from, to: count.new.as_str(), after: count.after }.words()
        });
        EntryWords {
            index: self.index,
            term: self.term,
            entry_type: short(&self.entry).to_owned(),
            time: self.time.map(|at| at.time),
            sender: self.sender.distinct.clone(),
            events: self.what.clone(),
            outcome: (is_certain && self.what.is_empty()).then(|| outcome_predicate(self.outcome, self.detail)),
            preset_status: self.preset_status.as_ref().map(|PresetStatus { child, status }| {
                format!("{child} was registered with the status {status:?} already set")
            }),
            counts: counts.collect(),
            remarks: self.remark_on_changes().into_iter().collect(),
        }
    }

    fn remark_on_changes(&self) -> Option<String> {
        let detail = self.detail.map(|detail| format!(": {detail}")).unwrap_or_default();
        if self.reconstructed {
            Some(format!("these counts were reconstructed, and the entry's other changes are unknown{detail}"))
        } else if self.outcome == UNKNOWN_OUTCOME {
            Some(format!("the rows that it changed are unknown{detail}"))
        } else if let Some(doubt) = self.doubt {
            Some(doubt.to_owned())
        } else if self.changes.is_empty() && !self.sets_servers {
            Some("it changed nothing".to_owned())
        } else {
            None
        }
    }
}

/// Merges the facts about each job. An entry can name one job several times, as a register and its evaluation do.
fn merged(jobs: Vec<JobFact<'_>>) -> Vec<JobFact<'_>> {
    let mut merged: Vec<JobFact<'_>> = Vec::new();
    for job in jobs {
        match merged.iter_mut().find(|earlier| is_same_job(earlier, &job)) {
            Some(earlier) => {
                earlier.namespace = earlier.namespace.take().filter(|n| !n.is_empty()).or(job.namespace);
                earlier.parent = earlier.parent.take().or(job.parent);
                earlier.status = earlier.status.take().or(job.status);
            }
            None => merged.push(job),
        }
    }
    merged
}

/// Returns true if two facts can be about one job. A missing or empty namespace matches any other.
fn is_same_job(a: &JobFact<'_>, b: &JobFact<'_>) -> bool {
    let a_namespace = a.namespace.as_deref().unwrap_or_default();
    let b_namespace = b.namespace.as_deref().unwrap_or_default();
    a.job == b.job && (a_namespace == b_namespace || a_namespace.is_empty() || b_namespace.is_empty())
}
