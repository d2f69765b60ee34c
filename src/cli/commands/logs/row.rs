//! Decodes one entry into a row of `logs`.

use jiff::Timestamp;
use raftscope::audit::words::job_name;
use raftscope::entry::json::{check_body, write_body};
use raftscope::entry::json_text::Object;
use raftscope::entry::message_type::MessageTypes;
use raftscope::entry::redact::Redactor;
use raftscope::evidence::salvage::{Carved, CarvedFrom};
use raftscope::evidence::{Log, LogType, Record};
use raftscope::query::filter::{Facts, JobFact, carried};
use raftscope::query::questions::info::is_enterprise_entry;
use raftscope::render::JsonRow;
use raftscope::replay::clock::EntryTime;
use raftscope::types::{Index, Term};
use serde::Serialize;

use super::counts::RowCounts;
use super::status::KnownChanges;

/// The high bit of a command's first byte tells a server to ignore a type that it does not know.
const IGNORE_UNKNOWN_TYPE_FLAG: u8 = 0x80;

#[derive(Debug)]
pub(super) struct LogRow {
    pub log_type: LogType,
    pub term: Term,
    pub index: Index,
    /// The name of the message type of a command.
    pub command_type: Option<String>,
    pub is_enterprise: bool,
    ignore_unknown_type: bool,
    appended_at: Option<Timestamp>,
    /// The body as JSON. It is empty for an entry without a body, and in a table.
    body: Vec<u8>,
    pub error: Option<String>,
    pub size: usize,
    /// Only a table has the time, the job, the status and the IDs.
    pub time: Option<Timestamp>,
    /// The first job that the entry names.
    pub job: String,
    pub status: String,
    /// The IDs of the other objects that the entry names.
    pub carries: String,
    pub salvaged: Option<SalvageMark>,
    pub counts: RowCounts,
}

impl LogRow {
    /// Returns a row for the index that a snapshot restore has taken.
    pub fn for_restore(index: Index, term: Term) -> Self {
        let record = Record { index, term, kind: LogType::Noop, data: &[], appended_at: None };
        let row = RowDecoder::new(Redactor::hiding(), true).row(&record, &MessageTypes::new(), None, None, None);
        LogRow { command_type: Some("snapshot restore".to_owned()), ..row }
    }

    /// Marks a row that does not match the filter, but explains why the counts of a parent jump.
    pub fn into_context(self, counts: RowCounts) -> Self {
        let job = counts.parent.as_ref().map(job_name).unwrap_or_default();
        LogRow { job, status: "(context)".to_owned(), counts, ..self }
    }

    /// Shortens the name of a child to the part that follows the name of the row's parent.
    pub fn omit_parent(&mut self) {
        if let Some(parent) = &self.counts.parent
            && let Some(suffix) = self.job.strip_prefix(&format!("{}/", job_name(parent)))
        {
            self.job = suffix.to_owned();
        }
    }
}

/// Where a carved entry comes from, and what the log holds in its place.
#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct SalvageMark {
    #[serde(flatten)]
    origin: CarvedFrom,
    offset: u64,
    /// The term of the live log's entry at this index.
    #[serde(skip_serializing_if = "Option::is_none")]
    live_term: Option<Term>,
}

impl SalvageMark {
    pub fn of(carved: &Carved<'_>) -> Self {
        SalvageMark { origin: carved.origin.clone(), offset: carved.offset, live_term: carved.live_term }
    }

    pub fn words(&self, term: Term) -> String {
        let origin = match &self.origin {
            CarvedFrom::Page(page) => format!("page {page}"),
            CarvedFrom::Segment(path) => format!("segment {}", path.rsplit(['/', '\\']).next().unwrap_or(path)),
        };
        match self.live_term {
            None => format!("{origin}, not in the log"),
            Some(live) if live == term => format!("{origin}, other content in the log"),
            Some(live) => format!("{origin}, term {live} in the log"),
        }
    }
}

/// Decodes entries, one after the other, with the same numbering of secrets.
#[derive(Debug)]
pub(super) struct RowDecoder {
    redactor: Redactor,
    /// True if the rows go into a table, which shows no bodies.
    for_table: bool,
    /// The redactor knows the variables of the entries up to this one.
    learned_to: Index,
}

impl RowDecoder {
    pub fn new(redactor: Redactor, for_table: bool) -> Self {
        RowDecoder { redactor, for_table, learned_to: Index(0) }
    }

    /// Learns the variables of the entries before `from` that the listing skips, because later entries can repeat them.
    pub fn learn_before(&mut self, log: &dyn Log, from: Index) {
        let skipped = self.learned_to.next()..=from.prev();
        if !self.for_table && !skipped.is_empty() {
            self.redactor.learn_variables(|variables| variables.learn_log(log, skipped));
            self.learned_to = from.prev();
        }
    }

    /// Learns the variables of an entry in the listed range, whether or not it is printed.
    pub fn learn_variables(&mut self, record: &Record<'_>) {
        if !self.for_table {
            self.redactor.learn_variables(|variables| variables.learn_entry(record.data));
            self.learned_to = self.learned_to.max(record.index);
        }
    }

    /// Returns the row of one entry. The caller gives `facts` if it has them already, and `salvaged` for a carved
    /// entry.
    pub fn row(
        &mut self,
        record: &Record<'_>,
        types: &MessageTypes,
        facts: Option<Facts<'_>>,
        changes: Option<KnownChanges<'_>>,
        salvaged: Option<SalvageMark>,
    ) -> LogRow {
        let type_byte = if record.kind == LogType::Command { record.data.first() } else { None };
        let mut body = Vec::new();
        let printable = if self.for_table {
            check_body(record.kind, record.data)
        } else {
            body.reserve(2 * record.data.len());
            write_body(record.kind, record.data, &mut self.redactor, &mut body).map(|_| ())
        };
        let error = match printable {
            Ok(()) => None,
            Err(_) if record.kind == LogType::Command && type_byte.is_none() => {
                Some("the command has no byte".to_owned())
            }
            Err(_) if self.for_table && type_byte.is_some() && record.data.len() == 1 => {
                Some("the entry has no Body".to_owned())
            }
            Err(error) => Some(format!("the body cannot be decoded: {error}")),
        };
        let facts = self.for_table.then(|| facts.unwrap_or_else(|| carried::facts(record).0));
        let jobs = facts.as_ref().map(|facts| facts.jobs.as_slice()).unwrap_or_default();
        let change = jobs.first().zip(changes).and_then(|(job, changes)| changes.status_change(job));
        let status = change.or_else(|| status_of_first(jobs).map(|status| format!("\"{status}\"")));
        let refusal = changes.and_then(KnownChanges::refusal);
        LogRow {
            log_type: record.kind,
            term: record.term,
            index: record.index,
            command_type: type_byte.map(|byte| types.name(byte & !IGNORE_UNKNOWN_TYPE_FLAG).into_owned()),
            is_enterprise: is_enterprise_entry(record, types),
            ignore_unknown_type: type_byte.is_some_and(|byte| byte & IGNORE_UNKNOWN_TYPE_FLAG != 0),
            appended_at: record.appended_at,
            time: if self.for_table { EntryTime::of_record(record).map(|at| at.time) } else { None },
            body,
            error,
            size: record.data.len(),
            job: job_label(jobs),
            status: status.as_deref().into_iter().chain(refusal).collect::<Vec<_>>().join(" "),
            carries: facts.as_ref().map(carried_ids).unwrap_or_default(),
            salvaged,
            counts: RowCounts::default(),
        }
    }
}

impl JsonRow for LogRow {
    fn write_json(&self, out: &mut Vec<u8>) {
        let mut row = Object::open(out);
        row.text("LogType", &self.log_type.name());
        row.display("Term", self.term);
        row.display("Index", self.index);
        if let Some(name) = &self.command_type {
            row.text("CommandType", name);
        }
        if self.ignore_unknown_type {
            row.display("IgnoreUnknownTypeFlag", true);
        }
        if let Some(at) = self.appended_at {
            row.display("AppendedAt", format_args!("\"{at}\""));
        }
        if !self.body.is_empty() {
            row.key("Body").extend_from_slice(&self.body);
        }
        if let Some(error) = &self.error {
            row.text("Error", error);
        }
        if let Some(salvaged) = &self.salvaged {
            // The mark has only numbers and a name, so it always serialises.
            let _ = serde_json::to_writer(row.key("Salvaged"), salvaged);
        }
        row.close();
    }
}

/// The status that the entry carries for its first job. A plan can also name other jobs, which it preempts.
fn status_of_first<'j>(jobs: &'j [JobFact<'_>]) -> Option<&'j str> {
    let first = jobs.first()?;
    jobs.iter().filter(|job| job.job == first.job).find_map(|job| job.status.as_deref())
}

/// Names the first job of an entry, with its namespace unless that is `default`, and counts the other jobs.
fn job_label(jobs: &[JobFact<'_>]) -> String {
    let mut names: Vec<String> = Vec::new();
    for job in jobs {
        let unknown_child = job.parent.as_ref().map(|parent| format!("{parent}/(unknown child)"));
        let name = match (job.namespace.as_deref(), job.job.as_deref().or(unknown_child.as_deref())) {
            (None | Some("" | "default"), Some(id)) => id.to_owned(),
            (Some(namespace), Some(id)) => format!("{namespace}/{id}"),
            (Some(namespace), None) => format!("{namespace}/"),
            (None, None) => continue,
        };
        names.push(name);
    }
    let mut others: Vec<&String> = names.iter().filter(|name| Some(*name) != names.first()).collect();
    others.sort();
    others.dedup();
    let more = others.len();
    match names.into_iter().next() {
        Some(first) if more > 0 => format!("{first} +{more}"),
        Some(first) => first,
        None => String::new(),
    }
}

/// Lists the objects other than jobs that an entry names, as in `eval 1a2b3c4d, alloc 5e6f7081 +2`.
fn carried_ids(facts: &Facts<'_>) -> String {
    let kinds =
        [("eval", &facts.evals), ("alloc", &facts.allocs), ("deployment", &facts.deployments), ("node", &facts.nodes)];
    let mut parts = Vec::new();
    for (kind, ids) in kinds {
        let mut distinct: Vec<&str> = ids.iter().map(AsRef::as_ref).collect();
        distinct.sort();
        distinct.dedup();
        let Some(first) = ids.first() else { continue };
        let short: String = first.chars().take(8).collect();
        parts.push(match distinct.len() {
            0 | 1 => format!("{kind} {short}"),
            n => format!("{kind} {short} +{}", n - 1),
        });
    }
    parts.join(", ")
}
