//! Reads the table `fault`. A fault is a job and an unbroken range of entries in which its counts were wrong.
//! `row_changes.rs` writes the rows.

use std::collections::BTreeMap;
use std::sync::Arc;

use jiff::Timestamp;
use rusqlite::types::Value;
use rusqlite::{Connection, Result, Row};

use super::guilty_entry::{self, LISTED_ENTRIES};
use super::job_ids::JobIds;
use super::row_changes::{ComparableRow, index_value, json_text, term_value, text_value, variant_name};
use super::sql::{self, CachedQueries, ReadColumns, non_empty, values};
use super::times;
use crate::audit::fault::{DatedEntry, Fault, FaultCause, FaultEnd, WrongCount, counter_named};
use crate::audit::finding::UNKNOWN_RESULT;
use crate::audit::remedy::Remedy;
use crate::replay::clock::{EntryRef, EntryTime};
use crate::types::{Index, JobKey, Term};

/// The wrong counts of a parent or a task group, by the name of their counter.
pub(crate) type NamedCounts = BTreeMap<&'static str, WrongCount>;

/// A fault without its findings.
#[derive(Clone)]
pub(crate) struct FaultRow {
    /// This is `None` for a fault that the run has found, and that is not stored yet.
    pub id: Option<i64>,
    pub job: JobKey,
    pub since: DatedEntry,
    /// If the start is only a bound, this is an earlier index at which the counts are known to have been right.
    pub right_at: Option<Index>,
    /// The last election before the fault.
    pub leader_change: Option<DatedEntry>,
    /// The first index without the fault. In place of an entry's type, it has `snapshot` if the fault may have ended
    /// earlier, and [`UNKNOWN_RESULT`] if the entry replaced the counts and no state shows the result.
    pub until: Option<EntryRef>,
    /// The wrong counts of children.
    pub counters: NamedCounts,
    /// The wrong counts of each task group.
    pub groups: BTreeMap<Arc<str>, NamedCounts>,
    pub causes: Vec<FaultCause>,
    /// The table does not have the remedy.
    pub remedy: Option<Remedy>,
    /// True if the last numbers and the remedy are those of the present run.
    pub is_current: bool,
}

impl FaultRow {
    /// Returns the row for a fault that the run has found.
    pub fn found(fault: &Fault) -> Self {
        let named = |index, name: &str| EntryRef { index, entry: name.into(), ..EntryRef::default() };
        let until = match (&fault.until, fault.unknown_from()) {
            (_, Some(index)) => Some(named(index, UNKNOWN_RESULT)),
            (Some(FaultEnd::Entry(end)), None) => Some(EntryRef { time: end.time, ..end.at.clone() }),
            (Some(between), None) => Some(named(between.index(), STATE_AS_ENTRY)),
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

    pub fn start(&self) -> Index {
        self.since.at.index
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
}

/// This name stands in place of an entry's type if only a later state shows what the entry did.
pub(crate) const STATE_AS_ENTRY: &str = "snapshot";

const SELECT: &str = "
        SELECT *, json_object('index', idx, 'term', term, 'entry', coalesce(entry, ''), 'time', time,
                              'time_from', time_from) AS since
          FROM fault";

/// The times of a row are rounded. [`complete`] looks up the exact time of its start.
fn read(row: &Row<'_>) -> Result<FaultRow> {
    let mut until = None;
    if let Some(index) = row.optional_index_at("until_idx")? {
        let time = row.time_at("until_time")?.map(|time| EntryTime { time, time_from: None });
        until = Some(EntryRef { index, term: Term::default(), entry: row.text_at("until_entry")?.into(), time });
    }
    let groups: BTreeMap<Arc<str>, _> = row.json_at("groups")?;
    Ok(FaultRow {
        id: row.get("id")?,
        job: JobKey::new(row.text_at("namespace")?, row.text_at("job")?),
        since: row.json_at("since")?,
        right_at: row.optional_index_at("right_idx")?,
        leader_change: row.json_at("leader_change")?,
        until,
        counters: known_counters(row.json_at("counters")?),
        groups: groups.into_iter().map(|(group, counts)| (group, known_counters(counts))).collect(),
        causes: row.json_at("causes")?,
        remedy: None,
        is_current: false,
    })
}

fn known_counters(counts: BTreeMap<String, WrongCount>) -> NamedCounts {
    counts.into_iter().filter_map(|(name, count)| Some((counter_named(&name)?, count))).collect()
}

impl ComparableRow for FaultRow {
    const TABLE: &str = "fault";
    const COLUMNS: &str =
        "namespace, job, idx, term, entry, time, time_from, until_idx, until_entry, until_time, lasts,
                           counters, groups, cause_rule, cause_idx, cause_by,
                           explanation, causes, leader_change, right_idx";

    fn id(&self) -> Option<i64> {
        self.id
    }

    fn index(&self) -> Index {
        self.start()
    }

    fn values(&self) -> Vec<Value> {
        let FaultRow { job, since, until, .. } = self;
        let cause = self.causes.first();
        vec![
            text_value(&job.namespace),
            text_value(&job.id),
            index_value(since.at.index),
            term_value(since.at.term),
            non_empty(&since.at.entry).map(text_value).into(),
            since.time.map(rounded_time).into(),
            since.time.and_then(|at| at.time_from).map(|source| variant_name(&source)).into(),
            self.end().map(index_value).into(),
            until.as_ref().and_then(|until| non_empty(&until.entry)).map(text_value).into(),
            until.as_ref().and_then(|until| until.time).map(rounded_time).into(),
            until.is_none().into(),
            json_text(&self.counters).into(),
            json_text(&self.groups).into(),
            cause.map(|cause| text_value(cause.first.mechanism().name())).into(),
            cause.map(|cause| index_value(cause.first.at.index)).into(),
            cause.and_then(|cause| cause.first.by.as_deref()).map(text_value).into(),
            cause.map(|cause| text_value(&cause.explanation)).into(),
            json_text(&self.listed_causes()).into(),
            self.leader_change.as_ref().map(json_text).into(),
            self.right_at.map(index_value).into(),
        ]
    }
}

/// Rounds a time to the millisecond, as every release has done for the times of a fault.
pub(crate) fn stored_time(time: Timestamp) -> Timestamp {
    time.round(jiff::Unit::Millisecond).unwrap_or(time)
}

fn rounded_time(at: EntryTime) -> String {
    sql::time_text(stored_time(at.time))
}

/// Returns all faults in order, with their exact starts and all their guilty entries.
pub(crate) fn all(conn: &Connection) -> Result<Vec<FaultRow>> {
    let mut faults = conn.rows(&format!("{SELECT} ORDER BY idx, id"), [], read)?;
    for fault in &mut faults {
        complete(conn, fault, Index(0))?;
    }
    Ok(faults)
}

/// Returns the faults of some jobs that had not ended before the index `first`, with their guilty entries from there
/// on.
pub(crate) fn reaching(conn: &Connection, first: Index, jobs: &JobIds) -> Result<Vec<FaultRow>> {
    let of_jobs = JobIds::condition("job", "?2");
    let sql = format!("{SELECT} WHERE (lasts = 1 OR (lasts = 0 AND until_idx >= ?1)) AND {of_jobs} ORDER BY +id");
    let mut faults = conn.rows(&sql, values![first, jobs], read)?;
    for fault in &mut faults {
        guilty_entry::add_unlisted(conn, fault, first)?;
    }
    Ok(faults)
}

/// Returns the fault that a job has in the state at the index `at`, if the ledger knows more of its beginning than that
/// state shows. The fault has its exact start, and its guilty entries from the index `first` on.
pub(crate) fn begun_before_state(conn: &Connection, job: &JobKey, at: Index, first: Index) -> Result<Option<FaultRow>> {
    let sql = format!(
        "{SELECT} WHERE namespace = ?1 AND job = ?2 AND (+idx < ?3 OR (+idx = ?3 AND entry != '{STATE_AS_ENTRY}'))
                    AND (lasts = 1 OR (lasts = 0 AND until_idx > ?3))"
    );
    let Some(mut fault) = conn.rows(&sql, values![job.namespace, job.id, at], read)?.pop() else { return Ok(None) };
    complete(conn, &mut fault, first)?;
    Ok(Some(fault))
}

/// Gives a stored fault the exact time of its start, and its unlisted guilty entries from the index `first` on.
fn complete(conn: &Connection, fault: &mut FaultRow, first: Index) -> Result<()> {
    fault.since.time = times::most_exact(conn, &fault.since.at, fault.since.time)?;
    guilty_entry::add_unlisted(conn, fault, first)
}
