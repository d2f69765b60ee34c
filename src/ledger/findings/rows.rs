//! The rows of the tables `fault` and `finding`, as values that can be merged and compared.

use std::collections::BTreeMap;
use std::sync::Arc;

use rusqlite::types::Value;
use rusqlite::{Result as Sqlite, Row};
use serde::Serialize;

use super::authority::Side;
use super::guilty_entries::LISTED_ENTRIES;
use super::periods::{Period, PeriodEnd, PeriodEndKind};
use crate::audit::fault::negative::NegativeChildren;
use crate::audit::fault::{DatedEntry, Fault, FaultCause, FaultEnd, WrongCount, counter_named};
use crate::audit::finding::{Cause, Finding, Rule, UNKNOWN_RESULT, Until};
use crate::audit::mechanism::Mechanism;
use crate::audit::remedy::Remedy;
use crate::audit::restore;
use crate::ledger::sql::{index, int, json_in, non_empty, stored, time_text};
use crate::replay::clock::{EntryRef, EntryTime};
use crate::replay::committed::Committed;
use crate::types::{Index, JobKey, Term};

/// The name that stands for an entry if only a later state shows what it did.
pub(super) const STATE: &str = "snapshot";

pub(in crate::ledger) type NamedCounts = BTreeMap<&'static str, WrongCount>;

pub(super) trait MergedRow {
    const TABLE: &str;
    /// All columns but `id`.
    const COLUMNS: &str;

    /// Returns `None` for a row that is not stored yet.
    fn id(&self) -> Option<i64>;

    fn start(&self) -> Index;

    /// Returns the values of [`MergedRow::COLUMNS`].
    fn values(&self) -> Vec<Value>;

    fn side(&self) -> Side {
        if self.id().is_some() { Side::Ledger } else { Side::Run }
    }
}

/// A fault without its findings.
#[derive(Clone)]
pub(in crate::ledger) struct FaultRow {
    pub id: Option<i64>,
    pub job: JobKey,
    pub since: DatedEntry,
    /// If the start is only a bound, this is an earlier index at which the counts are known to have been right.
    pub right_at: Option<Index>,
    pub leader_change: Option<DatedEntry>,
    /// The name of this entry says how well the end is known.
    pub until: Option<EntryRef>,
    pub counters: NamedCounts,
    pub groups: BTreeMap<Arc<str>, NamedCounts>,
    pub causes: Vec<FaultCause>,
    /// The table does not have the remedy.
    pub remedy: Option<Remedy>,
    /// True if the last numbers and the remedy are those of the present run.
    pub is_current: bool,
}

#[derive(Clone)]
pub(in crate::ledger) struct FindingRow {
    pub id: Option<i64>,
    pub finding: Finding,
    /// The JSON of the children that took the count below zero.
    pub children: Option<String>,
}

impl FaultRow {
    /// A query adds its conditions to this text. The row's times are rounded; `store.rs` looks up the exact ones.
    pub const SELECT: &str = "
        SELECT *, json_object('index', idx, 'term', term, 'entry', coalesce(entry, ''), 'time', time,
                              'time_from', time_from) AS since
          FROM fault";

    pub(super) fn found(fault: &Fault) -> Self {
        let named = |index, name: &str| EntryRef { index, entry: name.into(), ..EntryRef::default() };
        let until = match (&fault.until, fault.unknown_from()) {
            (_, Some(index)) => Some(named(index, UNKNOWN_RESULT)),
            (Some(FaultEnd::Entry(end)), None) => Some(EntryRef { time: end.time, ..end.at.clone() }),
            (Some(between), None) => Some(named(between.index(), STATE)),
            (None, None) => None,
        };
        FaultRow {
            id: None,
            job: fault.key(),
            since: fault.since.clone(),
            right_at: None,
            leader_change: fault.leader_change.clone(),
            until,
            counters: fault.counters.clone(),
            groups: fault.groups.clone(),
            causes: fault.causes.clone(),
            remedy: fault.remedy.clone(),
            is_current: true,
        }
    }

    pub fn read(row: &Row<'_>) -> Sqlite<Self> {
        let mut until = None;
        if let Some(until_idx) = row.get("until_idx")? {
            let time = row.get_ref("until_time")?.as_str_or_null()?.and_then(|time| time.parse().ok());
            let time = time.map(|time| EntryTime { time, time_from: None });
            until = Some(EntryRef { time, ..entry_ref(until_idx, 0, row.get("until_entry")?) });
        }
        let groups: BTreeMap<Arc<str>, _> = json_in(row, "groups")?;
        Ok(FaultRow {
            id: row.get("id")?,
            job: JobKey::new(row.get_ref("namespace")?.as_str()?, row.get_ref("job")?.as_str()?),
            since: json_in(row, "since")?,
            right_at: row.get::<_, Option<i64>>("right_idx")?.map(index),
            leader_change: json_in(row, "leader_change")?,
            until,
            counters: known_counters(json_in(row, "counters")?),
            groups: groups.into_iter().map(|(group, counts)| (group, known_counters(counts))).collect(),
            causes: json_in(row, "causes")?,
            remedy: None,
            is_current: false,
        })
    }

    pub fn end(&self) -> Option<Index> {
        self.until.as_ref().map(|until| until.index)
    }

    pub fn contains(&self, index: Index) -> bool {
        self.since.at.index <= index && self.end().is_none_or(|end| index < end)
    }

    /// Returns the causes with those of their entries that the row lists.
    pub fn listed_causes(&self) -> Vec<FaultCause> {
        let listed = |cause: &FaultCause| FaultCause {
            first: cause.first.clone(),
            entries: cause.entries.iter().copied().take(LISTED_ENTRIES).collect(),
            explanation: cause.explanation.clone(),
            ..*cause
        };
        self.causes.iter().map(listed).collect()
    }

    pub(super) fn period(&self) -> Period {
        Period {
            side: self.side(),
            start: self.start(),
            absent_at: index_before_exact(&self.since.at).or(self.right_at),
            end: self.until.as_ref().map(|until| period_end(until.index, &until.entry)),
            seen_at: Vec::new(),
            has_numbers: !self.counters.is_empty() || !self.groups.is_empty(),
        }
    }
}

impl MergedRow for FaultRow {
    const TABLE: &str = "fault";
    const COLUMNS: &str = "namespace, job, idx, term, entry, time, time_from, until_idx, until_entry, until_time, lasts,
                           counters, groups, cause_rule, cause_idx, cause_by, explanation, causes, leader_change, right_idx";

    fn id(&self) -> Option<i64> {
        self.id
    }

    fn start(&self) -> Index {
        self.since.at.index
    }

    fn values(&self) -> Vec<Value> {
        let FaultRow { job, since, until, .. } = self;
        let cause = self.causes.first();
        vec![
            text(&job.namespace),
            text(&job.id),
            stored(since.at.index).into(),
            int(since.at.term.0).into(),
            non_empty(&since.at.entry).map(text).into(),
            since.time.map(rounded_time).into(),
            since.time.and_then(|at| at.time_from).map(|source| name_of(&source)).into(),
            self.end().map(stored).into(),
            until.as_ref().and_then(|until| non_empty(&until.entry)).map(text).into(),
            until.as_ref().and_then(|until| until.time).map(rounded_time).into(),
            until.is_none().into(),
            json(&self.counters).into(),
            json(&self.groups).into(),
            cause.map(|cause| text(cause.first.mechanism().name())).into(),
            cause.map(|cause| stored(cause.first.at.index)).into(),
            cause.and_then(|cause| cause.first.by.as_deref()).map(text).into(),
            cause.map(|cause| text(&cause.explanation)).into(),
            json(&self.listed_causes()).into(),
            self.leader_change.as_ref().map(json).into(),
            self.right_at.map(stored).into(),
        ]
    }
}

impl FindingRow {
    /// A query adds its conditions to this text.
    pub const SELECT: &str =
        "SELECT *, json_quote(kind) AS kind_json, json_quote(severity) AS severity_json FROM finding";

    pub(super) fn found(finding: &Finding, children: &NegativeChildren) -> Self {
        let children = children.of(finding);
        FindingRow { id: None, finding: finding.brief_copy(), children: (!children.is_empty()).then(|| json(children)) }
    }

    /// The finding has no times, and its end is only an index.
    pub fn read(row: &Row<'_>) -> Sqlite<Self> {
        let mut finding = Finding {
            kind: json_in(row, "kind_json")?,
            severity: json_in(row, "severity_json")?,
            namespace: row.get("namespace")?,
            parent: row.get("parent")?,
            job: row.get("job")?,
            group: row.get("task_group")?,
            counter: row.get_ref("counter")?.as_str_or_null()?.and_then(counter_named),
            value: row.get("value")?,
            min_value: row.get("min_value")?,
            stored: row.get("stored")?,
            recount: row.get("recount")?,
            final_value: row.get("final_value")?,
            at: entry_ref(row.get("idx")?, row.get("term")?, row.get("entry")?),
            until: row.get::<_, bool>("lasts")?.then_some(Until::Never),
            until_entry: row.get("until_entry")?,
            partial: row.get("partial")?,
            last_index: row.get::<_, Option<i64>>("last_idx")?.map(index),
            detail: row.get("detail")?,
            committed: row.get_ref("committed")?.as_str_or_null()?.map(committed_named),
            cause: cause_in(row)?,
            ..Finding::default()
        };
        if let Some(until) = row.get("until_idx")? {
            finding.until = Some(Until::Index(index(until)));
        }
        if let Some(election) = row.get("leader_idx")? {
            finding.leader_change = Some(entry_ref(election, row.get("leader_term")?, None));
        }
        Ok(FindingRow { id: row.get("id")?, finding, children: row.get("children")? })
    }

    pub(super) fn period(&self) -> Period {
        let Finding { at, until_entry, final_value, .. } = &self.finding;
        // A negative count that need not be its fault's first is marked as a bound, but its children show its entry.
        let absent_at = if self.children.is_some() { Some(at.index.prev()) } else { index_before_exact(at) };
        let end = self.finding.end().map(|end| period_end(end, until_entry.as_deref().unwrap_or_default()));
        Period {
            side: self.side(),
            start: at.index,
            absent_at,
            end,
            seen_at: Vec::new(),
            has_numbers: final_value.is_some(),
        }
    }
}

impl MergedRow for FindingRow {
    const TABLE: &str = "finding";
    const COLUMNS: &str =
        "kind, severity, namespace, parent, job, task_group, counter, value, min_value, stored, recount,
                           final_value, idx, term, entry, until_idx, until_entry, lasts, last_idx, partial, detail,
                           committed, leader_idx, leader_term, cause_rule, cause_idx, cause_term, cause_entry,
                           cause_namespace, cause_job, cause_status, cause_by, cause_detail, children";

    fn id(&self) -> Option<i64> {
        self.id
    }

    fn start(&self) -> Index {
        self.finding.at.index
    }

    fn values(&self) -> Vec<Value> {
        let finding = &self.finding;
        let cause = finding.cause.as_ref();
        let election = finding.leader_change.as_ref();
        vec![
            text(finding.kind.name()),
            text(finding.severity.name()),
            finding.namespace.as_deref().map(text).into(),
            finding.parent.as_deref().map(text).into(),
            finding.job.as_deref().map(text).into(),
            finding.group.as_deref().map(text).into(),
            finding.counter.map(text).into(),
            finding.value.into(),
            finding.min_value.into(),
            finding.stored.into(),
            finding.recount.into(),
            finding.final_value.into(),
            stored(finding.at.index).into(),
            int(finding.at.term.0).into(),
            non_empty(&finding.at.entry).map(text).into(),
            finding.end().map(stored).into(),
            finding.until_entry.as_deref().map(text).into(),
            (finding.until == Some(Until::Never)).into(),
            finding.last_index.map(stored).into(),
            finding.partial.into(),
            finding.detail.clone().into(),
            finding.committed.map(|committed| name_of(&committed)).into(),
            election.map(|at| stored(at.index)).into(),
            election.map(|at| int(at.term.0)).into(),
            cause.map(|cause| text(cause.mechanism().name())).into(),
            cause.map(|cause| stored(cause.at.index)).into(),
            cause.map(|cause| int(cause.at.term.0)).into(),
            cause.and_then(|cause| non_empty(&cause.at.entry)).map(text).into(),
            cause.and_then(|cause| cause.namespace.as_deref()).map(text).into(),
            cause.and_then(|cause| cause.job.as_deref()).map(text).into(),
            cause.and_then(Cause::child_status).map(|status| text(status)).into(),
            cause.and_then(|cause| cause.by.as_deref()).map(text).into(),
            cause.and_then(|cause| non_empty(&cause.detail)).map(text).into(),
            self.children.clone().into(),
        ]
    }
}

/// Returns the index before an entry that made a count wrong. A restore can replace one wrong count with another.
fn index_before_exact(start: &EntryRef) -> Option<Index> {
    if start.is_state() || restore::is_at(start) { None } else { Some(start.index.prev()) }
}

fn period_end(index: Index, entry: &str) -> PeriodEnd {
    let kind = match entry {
        STATE => PeriodEndKind::AtTheLatest,
        UNKNOWN_RESULT => PeriodEndKind::UnknownResult,
        _ => PeriodEndKind::Exact,
    };
    PeriodEnd { index, kind }
}

fn entry_ref(idx: i64, term: i64, entry: Option<Arc<str>>) -> EntryRef {
    EntryRef { index: index(idx), term: Term(term.unsigned_abs()), entry: entry.unwrap_or_default(), time: None }
}

fn cause_in(row: &Row<'_>) -> Sqlite<Option<Cause>> {
    let Some(rule) = row.get_ref("cause_rule")?.as_str_or_null()? else { return Ok(None) };
    let cause = Cause {
        at: entry_ref(row.get("cause_idx")?, row.get("cause_term")?, row.get("cause_entry")?),
        namespace: row.get("cause_namespace")?,
        job: row.get("cause_job")?,
        status: row.get("cause_status")?,
        by: row.get("cause_by")?,
        detail: row.get::<_, Option<String>>("cause_detail")?.unwrap_or_default(),
        ..Cause::default()
    };
    Ok(Some(cause.with_mechanism(Mechanism::named(rule).unwrap_or(Rule::Unexplained.into()))))
}

fn committed_named(name: &str) -> Committed {
    match name {
        "proven" => Committed::Proven,
        "inferred" => Committed::Inferred,
        _ => Committed::Unknown,
    }
}

/// Rounds a time to the millisecond, as every release has done for the times of a fault.
pub(in crate::ledger) fn stored_fault_time(time: jiff::Timestamp) -> jiff::Timestamp {
    time.round(jiff::Unit::Millisecond).unwrap_or(time)
}

fn rounded_time(at: EntryTime) -> String {
    time_text(stored_fault_time(at.time))
}

fn known_counters(counts: BTreeMap<String, WrongCount>) -> NamedCounts {
    counts.into_iter().filter_map(|(name, count)| Some((counter_named(&name)?, count))).collect()
}

fn text(text: &str) -> Value {
    Value::Text(text.to_owned())
}

fn json(value: &(impl Serialize + ?Sized)) -> String {
    // Texts and numbers always become JSON.
    serde_json::to_string(value).unwrap_or_default()
}

/// Returns the name that a variant has in JSON.
fn name_of(variant: &impl Serialize) -> String {
    json(variant).trim_matches('"').to_owned()
}
