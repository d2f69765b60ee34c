//! An act as a row of `event`, and back. The text is stored for people who query the file; readers render the facts.

use rusqlite::{Connection, Result, Row};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::sql::{CachedQueries, index, insert, int, non_empty, time_at, time_text};
use crate::cluster::acts::hidden_values::RepeatedValue;
use crate::cluster::acts::node_facts::NodeFacts;
use crate::cluster::acts::object::ClusterObject;
use crate::cluster::acts::released::{self, ReleasedEvent};
use crate::cluster::acts::senders::{Sender, TokenOwner};
use crate::cluster::acts::{
    Act, Action, Effect, JobPart, JobTarget, NodeTarget, ObjectRef, Scope, Stamp, Target, TargetKind,
};
use crate::cluster::words::{Event, kind};
use crate::fsm::id::Id;
use crate::replay::clock::{EntryTime, TimeSource};
use crate::types::{ChildId, Index, JobKey, Term};

/// The column `facts`: all of an act that no other column has.
#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
struct StoredFacts {
    /// What the verb takes.
    #[serde(skip_serializing_if = "Option::is_none")]
    details: Option<Value>,
    #[serde(skip_serializing_if = "Option::is_none")]
    effect: Option<Effect>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    related: Vec<ObjectRef>,
    #[serde(skip_serializing_if = "Option::is_none")]
    workload: Option<StoredWorkload>,
    #[serde(skip_serializing_if = "Option::is_none")]
    time_from: Option<TimeSource>,
    #[serde(skip_serializing_if = "Option::is_none")]
    node: Option<Box<NodeFacts>>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    repeated_values: Vec<RepeatedValue>,
}

#[derive(Serialize, Deserialize)]
struct StoredWorkload {
    job: JobKey,
    task: String,
    allocation: String,
}

const REFUSED: &str = "refused";

/// A verb, and the facts that go with it as JSON; `None` for an act of which only the text is known.
pub(super) struct VerbFacts {
    pub verb: String,
    pub facts: Option<String>,
}

impl VerbFacts {
    pub fn of(act: &Act) -> Self {
        let tagged = match &act.action {
            Action::Cluster(action) => json!(action),
            Action::Job(_, action) => json!(action),
            Action::Alloc(_, action) => json!(action),
            Action::Eval(_, action) => json!({ "evaluation": action }),
            Action::Deployment(_, action) => json!(action),
            Action::Node(_, action) => json!(action),
            Action::Object(_, action) => json!(action),
            Action::Refused(request) => json!({ REFUSED: request }),
            Action::Summary(_, summary) => json!(summary),
            Action::Released(event) => return VerbFacts { verb: event.kind.clone(), facts: None },
        };
        let (verb, details) = match tagged {
            Value::String(verb) => (verb, None),
            Value::Object(map) => map.into_iter().next().map(|(verb, rest)| (verb, Some(rest))).unwrap_or_default(),
            _ => Default::default(),
        };
        // Null would read as no details at all, so it gets brackets.
        let details = details.map(|details| if details.is_null() { json!([null]) } else { details });
        let workload = match act.sender.clone() {
            Sender::Workload { job, task, alloc } => Some(StoredWorkload { job, task, allocation: alloc }),
            _ => None,
        };
        let facts = StoredFacts {
            details,
            effect: Some(act.effect).filter(|effect| *effect != Effect::Applied),
            related: act.related.clone(),
            workload,
            time_from: act.at.time.and_then(|at| at.time_from),
            node: act.node.clone(),
            repeated_values: act.repeated_values.clone(),
        };
        VerbFacts { verb, facts: Some(json!(facts).to_string()) }
    }
}

/// The tables with the columns of `event`.
#[derive(Clone, Copy)]
pub(super) enum ActTable {
    Current,
    Revisions,
    /// With the ID of the run.
    Undone(i64),
}

/// Returns the ID of the row.
pub(super) fn insert(conn: &Connection, table: ActTable, act: &Act) -> Result<i64> {
    let event = Event::from(act);
    let target = act.target();
    let VerbFacts { verb, facts } = VerbFacts::of(act);
    let scope = match event.scope {
        _ if event.kind == kind::OLDER || matches!(act.action, Action::Summary(..)) => "job",
        Scope::Cluster => "cluster",
        Scope::Job => "job",
        Scope::Object => "object",
    };
    let idx = int(event.index.0);
    macro_rules! insert_into {
        ($into:literal $(, $column:ident: $value:expr)?) => {
            insert!(conn, $into, {
                $($column: $value,)?
                idx: idx,
                time: event.time.map(|at| time_text(at.time)),
                done_by: non_empty(&event.by),
                kind: event.kind,
                namespace: non_empty(&event.namespace),
                job: non_empty(&event.job),
                object: non_empty(&event.object),
                text: event.text,
                scope: scope,
                accessor: non_empty(&event.accessor),
                term: int(event.term.0),
                verb: verb,
                object_kind: kind_name(target.kind),
                object_name: non_empty(&target.name),
                sender_kind: sender_kind(&act.sender),
                facts: facts,
            })
        };
    }
    match table {
        ActTable::Current => insert_into!("INSERT INTO event"),
        ActTable::Revisions => insert_into!("INSERT INTO event_revision"),
        ActTable::Undone(run) => insert_into!("INSERT INTO undone_event", undone: run),
    }?;
    let id = conn.last_insert_rowid();
    save_names(conn, act, target)?;
    for related in act.related.iter().filter(|_| matches!(table, ActTable::Current)) {
        insert!(conn, "INSERT OR IGNORE INTO event_link", { object: related.id, idx: idx })?;
    }
    Ok(id)
}

/// Fills the table `name`. `target` is that of the act.
pub(super) fn save_names(conn: &Connection, act: &Act, target: Target) -> Result<()> {
    let save = |kind, namespace: &str, id: &str, name: &str| save_name(conn, kind, namespace, id, name);
    let has_name = |kind| matches!(kind, TargetKind::Node | TargetKind::Object(_));
    let Target { kind, namespace, job, object, name } = target;
    // `older/name.sql` leaves out the same jobs, so that a migrated ledger has the same rows.
    if !job.is_empty() && !ChildId::can_begin_with(&job) {
        save(TargetKind::Job, &namespace, &job, "")?;
    }
    if has_name(kind) && !matches!(act.action, Action::Refused(_)) {
        save(kind, &namespace, &object, &name)?;
    }
    for related in act.related.iter().filter(|related| has_name(related.kind)) {
        let is_known = "SELECT 1 FROM name WHERE object_kind = ? AND namespace = ? AND object = ?";
        if !conn.has(is_known, [&kind_name(related.kind), &related.namespace, &related.id])? {
            save(related.kind, &related.namespace, &related.id, "")?;
        }
    }
    match &act.sender {
        Sender::Token(owner) => save(TargetKind::TOKEN, "", &owner.accessor, owner.shown()),
        _ => Ok(()),
    }
}

pub(super) fn save_name(conn: &Connection, kind: TargetKind, namespace: &str, id: &str, name: &str) -> Result<()> {
    let kind = kind_name(kind);
    insert!(conn, "INSERT OR IGNORE INTO name", { object_kind: kind, namespace: namespace, object: id, name: name })?;
    Ok(())
}

pub(super) fn kind_name(kind: TargetKind) -> String {
    json!(kind).as_str().unwrap_or_default().to_owned()
}

pub(super) fn kind_of(name: &str) -> Option<TargetKind> {
    serde_json::from_value(name.into()).ok()
}

pub(super) fn sender_kind(sender: &Sender) -> Option<&'static str> {
    match sender {
        Sender::Token(_) => Some("token"),
        Sender::Workload { .. } => Some("workload"),
        Sender::UnknownToken => Some("unknown_token"),
        Sender::Server => Some("server"),
        Sender::Client => Some("client"),
        Sender::Unnamed => None,
    }
}

/// Declares the columns that [`read`] needs. SQLite would search for a name again in every row.
macro_rules! columns {
    ($($name:ident),*) => {
        pub(super) const COLUMNS: &str = stringify!($($name),*);

        /// The position of each of the [`COLUMNS`].
        #[expect(non_camel_case_types)]
        enum Column { $($name),* }
    };
}

columns! {
    id, idx, time, done_by, kind, namespace, job, object, text, scope, accessor, term, until_idx, verb, object_kind,
    object_name, sender_kind, facts, known_idx
}

pub(super) struct ActRow {
    pub id: Option<i64>,
    pub act: Act,
    /// For a restart or a shortfall: the first entry after it, and the entry since which it has had these facts.
    pub until: Option<Index>,
    pub known: Option<Index>,
}

/// Reads the [`COLUMNS`]. If a later release wrote facts that this one cannot read, the stored text is used.
pub(super) fn read(row: &Row<'_>) -> Result<ActRow> {
    let text = |column: Column| row.get::<_, Option<String>>(column as usize).map(Option::unwrap_or_default);
    let index_at = |column: Column| row.get::<_, Option<i64>>(column as usize).map(|idx| idx.map(index));
    let facts = serde_json::from_str::<StoredFacts>(&text(Column::facts)?).ok();
    let time_from = facts.as_ref().and_then(|facts| facts.time_from);
    let at = Stamp {
        index: index(row.get(Column::idx as usize)?),
        term: Term(row.get::<_, Option<i64>>(Column::term as usize)?.unwrap_or_default().unsigned_abs()),
        time: time_at(row, Column::time as usize)?.map(|time| EntryTime { time, time_from }),
    };
    let kind = kind_of(&text(Column::object_kind)?);
    let namespace = text(Column::namespace)?;
    let job = text(Column::job)?;
    let object = text(Column::object)?;
    let name = text(Column::object_name)?;
    let target = Target { kind: kind.unwrap_or_default(), namespace, job, object, name };
    let by = text(Column::done_by)?;
    let accessor = text(Column::accessor)?;
    let verb = text(Column::verb)?;
    let act = match facts.and_then(|mut facts| Some((action(&target, verb, facts.details.take())?, facts))) {
        Some((action, StoredFacts { effect, related, workload, node, repeated_values, .. })) => {
            let sender = match (&*text(Column::sender_kind)?, workload) {
                (_, Some(StoredWorkload { job, task, allocation })) => {
                    Sender::Workload { job, task, alloc: allocation }
                }
                ("token", _) => Sender::Token(TokenOwner { accessor, name: by }),
                ("unknown_token", _) => Sender::UnknownToken,
                ("server", _) => Sender::Server,
                ("client", _) => Sender::Client,
                _ => Sender::Unnamed,
            };
            Act {
                effect: effect.unwrap_or(Effect::Applied),
                related,
                node,
                repeated_values,
                ..Act::new(at, sender, action)
            }
        }
        None => {
            let scope = serde_json::from_value(text(Column::scope)?.into()).unwrap_or(Scope::Job);
            let mut event = match kind {
                Some(_) => ReleasedEvent { target, kind: text(Column::kind)?, text: text(Column::text)?, scope },
                None => ReleasedEvent::new(target, text(Column::kind)?, text(Column::text)?, scope),
            };
            let sender = released::sender(&by, &accessor);
            event.note_expiry(&sender);
            Act::new(at, sender, Action::Released(event))
        }
    };
    Ok(ActRow {
        id: row.get(Column::id as usize)?,
        act,
        until: index_at(Column::until_idx)?,
        known: index_at(Column::known_idx)?,
    })
}

fn action(target: &Target, verb: String, details: Option<Value>) -> Option<Action> {
    fn parse<T: DeserializeOwned>(value: &Value) -> Option<T> {
        T::deserialize(value).ok()
    }
    let details = details.map(|details| if details == json!([null]) { Value::Null } else { details });
    let Target { kind, namespace, job, object, name } = target;
    let key = |id: &str| JobKey::new(&**namespace, id);
    let part = || JobPart { id: Id::new(object), job: (!job.is_empty()).then(|| key(job)) };
    let tagged = match details {
        Some(details) if verb == REFUSED => return parse(&details).map(Action::Refused),
        Some(details) if *kind == TargetKind::Evaluation => return Some(Action::Eval(part(), parse(&details)?)),
        Some(details) => json!({ verb: details }),
        None => Value::String(verb),
    };
    Some(match *kind {
        TargetKind::Cluster => Action::Cluster(parse(&tagged)?),
        TargetKind::Job => match parse(&tagged) {
            Some(summary) => Action::Summary(key(job), summary),
            None if object.is_empty() => Action::Job(JobTarget { key: key(job), parent: None }, parse(&tagged)?),
            None => Action::Job(JobTarget { key: key(object), parent: Some(key(job)) }, parse(&tagged)?),
        },
        TargetKind::Allocation => Action::Alloc(part(), parse(&tagged)?),
        TargetKind::Evaluation => return None,
        TargetKind::Deployment => Action::Deployment(part(), parse(&tagged)?),
        TargetKind::Node => Action::Node(NodeTarget { id: Id::new(object), name: name.clone() }, parse(&tagged)?),
        TargetKind::Object(kind) => {
            let name = if name.is_empty() { object } else { name }.clone();
            Action::Object(ClusterObject { kind, key: key(object), name }, parse(&tagged)?)
        }
    })
}
