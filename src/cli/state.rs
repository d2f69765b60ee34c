//! `state`: the whole server state right after an entry.

use std::borrow::Cow;
use std::io::Write;

use clap::Args;
use raftscope::entry::json_text;
use raftscope::error::Error;
use raftscope::filter::{EntryType, Facts, JobFact};
use raftscope::fsm::table::{Printed, TableName};
use raftscope::history::senders::token;
use raftscope::jq::{Program, Reach};
use raftscope::questions::changes::RawJson;
use raftscope::questions::diff::TableRows;
use raftscope::render::csv::CsvRows;
use raftscope::render::table::{Heading, Table};
use raftscope::render::{self, Cell, Format, Style, Tone, member};
use raftscope::replay::{Purpose, Replay};
use raftscope::rows::{self, Row};
use raftscope::types::{Index, JobKey, Term};
use serde::Serialize;
use serde_json::{Map, Value};

use super::exit::Exit;
use super::flags::{Output, PathArg, Query, Selection};
use super::legacy::db::LedgerFlag;
use super::terminal::Reporter;

/// The whole server state right after an entry.
#[derive(Args, Debug)]
#[command(
    override_usage = "raftscope state [OPTIONS] [PATH]",
    before_help = "Examples:
  raftscope state --last-index 1608 server/raft
  raftscope state --tables Jobs,JobSummaries --filter job=report --format table server/raft
  raftscope state --jq '.JobSummaries[] | select(.Children.Running < 0) | .JobID' server/raft"
)]
pub struct StateCommand {
    #[command(flatten)]
    path: PathArg,
    /// Only these tables, as in Jobs,JobSummaries. Some, such as Variables, are printed only if named here; --jq sees all.
    #[arg(long, value_name = "TABLES", value_delimiter = ',')]
    tables: Vec<TableName>,
    #[command(flatten)]
    db: LedgerFlag,
    #[command(flatten)]
    query: Query,
    #[command(flatten)]
    output: Output,
}

/// The columns that a narrow terminal does not show.
const SPARE: [&str; 7] = ["CreateIndex", "DesiredStatus", "NodeID", "TriggeredBy", "StatusDescription", "Stop", "Type"];

/// The tables of `--tables` in order, or all tables if it names none.
pub fn tables(asked: &[TableName]) -> Vec<TableName> {
    TableName::ALL.iter().copied().filter(|table| asked.is_empty() || asked.contains(table)).collect()
}

/// Hands the rows of a table as JSON, their secrets hidden, to a function, one after the other.
type EachJson<'j> = dyn FnMut(&TableRows, &mut dyn FnMut(Vec<u8>) -> Result<(), Error>) -> Result<(), Error> + 'j;

impl StateCommand {
    pub fn run(mut self, reporter: &Reporter) -> Result<Exit, Error> {
        if self.output.style.width.is_none() {
            self.output.by_default(Format::Json);
        }
        let mut tables = tables(&self.tables);
        if self.tables.is_empty() {
            tables.retain(|table| table.printed() != Printed::OnRequest || self.jq_can_reach(*table));
        }
        if self.output.style.format == Format::Csv && tables.len() != 1 {
            return Err(Error::Usage("--format csv holds one table; name it, as in --tables Jobs".into()));
        }
        let path = self.path.one("state")?;
        let Some(mut replay) = self.db.open(&self.query, &path, Purpose::State, reporter)? else {
            let empty: Vec<TableRows> = tables.into_iter().map(|table| (table, Vec::new())).collect();
            self.print(&empty, &mut |_, _| Ok(()))?;
            return Ok(Exit::Success);
        };
        reporter.run(&mut replay, &mut [])?;
        let choice = RowChoice { rows: &self.query.rows, replay: &replay, since: replay.since() };
        let mut wanted = choice.choose(&tables)?;
        let mut left = self.query.rows.limit.unwrap_or(usize::MAX);
        for (_, rows) in &mut wanted {
            rows.truncate(left);
            left -= rows.len();
        }
        let mut redactor = self.output.redactor();
        self.print(&wanted, &mut |(table, rows), take| {
            rows::build_all(rows, &replay.evidence, |row| {
                let mut json = Vec::new();
                row?.write(table.secrecy(), &mut redactor, &mut json);
                take(json)
            })
        })?;
        Ok(self.query.replay.judge(replay, reporter))
    }

    fn jq_can_reach(&self, table: TableName) -> bool {
        let style = &self.output.style;
        let sees_all = |jq: &Program| style.format == Format::Ndjson || jq.reach == Reach::Everything;
        style.jq.as_ref().is_some_and(|jq| sees_all(jq) || jq.mentions(table.name()))
    }

    fn print(&self, tables: &[TableRows], each_json: &mut EachJson<'_>) -> Result<(), Error> {
        let style = &self.output.style;
        match style.format {
            Format::Table => self.print_columns(tables, each_json),
            Format::Csv => tables.iter().try_for_each(|table| self.print_csv(table, each_json)),
            Format::Ndjson => {
                let mut out = self.output.rows(&[]);
                for rows in tables {
                    let table = rows.0.name();
                    each_json(rows, &mut |row| out.row(&RowOfTable { table, row: RawJson(row) }))?;
                }
                out.finish()
            }
            _ if style.jq.is_some() => {
                let mut json = Vec::new();
                write_document(tables, style, each_json, &mut json)?;
                render::document(style, &json, self.output.stdout())
            }
            _ => write_document(tables, style, each_json, &mut self.output.stdout()),
        }
    }

    /// Rows leave out what does not apply, so any of them can have a further column.
    fn print_csv(&self, rows: &TableRows, each_json: &mut EachJson<'_>) -> Result<(), Error> {
        let mut columns = Map::new();
        each_json(rows, &mut |row| {
            columns.extend(serde_json::from_slice::<Map<String, Value>>(&row).unwrap_or_default());
            Ok(())
        })?;
        let mut out = CsvRows::new(columns.keys().cloned().collect(), self.output.stdout());
        each_json(rows, &mut |row| out.row(&row))?;
        out.finish()
    }

    /// A heading and columns for each table that has rows.
    fn print_columns(&self, tables: &[TableRows], each_json: &mut EachJson<'_>) -> Result<(), Error> {
        for (i, all) in tables.iter().filter(|(_, rows)| !rows.is_empty()).enumerate() {
            let (table, rows) = all;
            let break_before = if i > 0 { "\n" } else { "" };
            self.output.ready_text(&format!("{break_before}{} ({})\n\n", table.name(), rows.len()))?;
            let heading = |column: &'static str| {
                let text = column.trim_start_matches('#');
                Heading { text, is_number: text != column, is_spare: SPARE.contains(&text) }
            };
            let headings: Vec<Heading> = table.columns().split(' ').map(heading).collect();
            let names: Vec<&str> = headings.iter().map(|heading| heading.text).collect();
            let mut out = Table::new(&self.output.style, headings, self.output.stdout());
            each_json(all, &mut |row| out.row(names.iter().map(|name| for_people(member(&row, name))).collect()))?;
            out.finish()?;
        }
        Ok(())
    }
}

/// One object of lists of rows, written row by row: a state can be larger than the memory.
fn write_document(
    tables: &[TableRows],
    style: &Style,
    each_json: &mut EachJson<'_>,
    out: &mut dyn Write,
) -> Result<(), Error> {
    let pretty = style.pretty && style.jq.is_none();
    // `.Variables[]` would fail on a table that is left out for being empty.
    let is_named = |table: &TableName| style.jq.as_ref().is_some_and(|jq| jq.mentions(table.name()));
    let [table_break, row_break, space] = if pretty { ["\n  ", "\n    ", " "] } else { [""; 3] };
    let printed =
        tables.iter().filter(|(table, rows)| !rows.is_empty() || table.printed() == Printed::Always || is_named(table));
    let (mut before, mut end) = ("{", "{}\n");
    for all in printed {
        let (table, rows) = all;
        write!(out, "{before}{table_break}\"{}\":{space}[", table.name()).map_err(Error::Output)?;
        let mut comma = "";
        each_json(all, &mut |mut json| {
            if pretty {
                json_text::indent(&std::mem::take(&mut json), &mut json, 2);
            }
            let written = write!(out, "{comma}{row_break}").and_then(|()| out.write_all(&json));
            comma = ",";
            written.map_err(Error::Output)
        })?;
        let last_break = if rows.is_empty() { "" } else { table_break };
        write!(out, "{last_break}]").map_err(Error::Output)?;
        (before, end) = (",", if pretty { "\n}\n" } else { "}\n" });
    }
    write!(out, "{end}").and_then(|()| out.flush()).map_err(Error::Output)
}

#[derive(Serialize)]
struct RowOfTable {
    table: &'static str,
    row: RawJson,
}

/// Text as it is, null as a dash, counts as `Pending 1 Running -1`.
fn for_people(value: &[u8]) -> Cell {
    match serde_json::from_slice::<Value>(value) {
        _ if value.is_empty() => Cell::default(),
        Ok(Value::String(text)) => text.into(),
        Ok(Value::Null) => "-".into(),
        Ok(value @ Value::Object(_)) => {
            let text = counts(&value);
            let tone = if text.contains(" -") { Tone::Bad } else { Tone::Plain };
            Cell::toned(text, tone)
        }
        _ => String::from_utf8_lossy(value).into(),
    }
}

/// The numbers of an object that are not zero, and those of its inner objects after their names.
fn counts(value: &Value) -> String {
    let Value::Object(object) = value else { return value.to_string() };
    let mut parts = Vec::new();
    for (key, value) in object {
        match value {
            Value::Number(n) if n.as_i64() == Some(0) => {}
            Value::Null => parts.push(format!("{key} ?")),
            Value::Object(_) => parts.push(format!("{key}: {}", counts(value))),
            other => parts.push(format!("{key} {other}")),
        }
    }
    if parts.is_empty() { "0".into() } else { parts.join(" ") }
}

/// Which rows of a state are printed. `index`, `term` and `type` of a row are those of the entry that changed it last;
/// `parent` and `status` of a row that names a job are that job's.
pub struct RowChoice<'c> {
    pub rows: &'c Selection,
    pub replay: &'c Replay,
    /// Only rows that were changed at or after this entry.
    pub since: Option<Index>,
}

impl RowChoice<'_> {
    /// The wanted rows of these tables, of the state that the replay has reached.
    pub fn choose(&self, tables: &[TableName]) -> Result<Vec<TableRows>, Error> {
        let takes_all = self.since.is_none() && self.rows.filter.is_empty();
        let mut found = Vec::new();
        for &table in tables {
            let mut wanted = rows::all(table, self.replay.state());
            if !takes_all {
                let mut is_wanted = Vec::with_capacity(wanted.len());
                rows::build_all(&wanted, &self.replay.evidence, |row| {
                    is_wanted.push(self.wants(table, &row?));
                    Ok::<_, Error>(())
                })?;
                let mut is_wanted = is_wanted.into_iter();
                wanted.retain(|_| is_wanted.next() == Some(true));
            }
            found.push((table, wanted));
        }
        Ok(found)
    }

    pub fn wants(&self, table: TableName, row: &Row) -> bool {
        // The first of these that a row has tells which entry changed it last.
        let indexes = ["ModifyIndex", "JobModifyIndex", "CreateIndex", "Value"].map(|key| row.int(key));
        let index = indexes.into_iter().find(|n| *n > 0).and_then(|n| u64::try_from(n).ok()).map_or(Index(0), Index);
        self.since.is_none_or(|since| index >= since)
            && (self.rows.filter.is_empty()
                || self.rows.filter.matches(&self.facts(table, row, index), self.replay.last()))
    }

    fn facts<'r>(&self, table: TableName, row: &'r Row, index: Index) -> Facts<'r> {
        let (filter, evidence) = (&self.rows.filter, &self.replay.evidence);
        let mut terms = evidence.window.terms.iter();
        let term = terms.find(|s| (s.first_index..=s.last_index).contains(&index)).map_or(Term(0), |s| s.term);
        let needs_entry = filter.needs_type() || filter.needs_sender();
        let data = if needs_entry { evidence.log.data(index).ok().flatten() } else { None };
        // An entry that is not in the log belongs to the snapshot.
        let command = data.as_ref().and_then(|data| data.first()).map(|byte| EntryType::Command(byte & 0x7f));
        let mut facts = Facts::of(index, term, command.unwrap_or(EntryType::Snapshot));
        facts.sender = data.and_then(|data| token(&data)).map(Cow::Owned);
        let text = |row: &'r Row, field: &str| row[field].as_text().map(Cow::Borrowed);
        let named = |field: &str| text(row, if field == table.id_elsewhere() { "ID" } else { field });
        let ids = |field: &str| named(field).filter(|id| !id.is_empty()).into_iter().collect();
        facts.evals = ids("EvalID");
        facts.allocs = ids("AllocID");
        facts.deployments = ids("DeploymentID");
        facts.nodes = ids("NodeID");
        let (namespace, job) = match (table, row.get("Target").filter(|target| target.is_object())) {
            (TableName::Namespaces, _) => (named("Name"), None),
            (TableName::ScalingPolicies, Some(target)) => (text(target, "Namespace"), text(target, "Job")),
            _ => (named("Namespace"), named("JobID")),
        };
        let (parent, status) = match (table, &job) {
            (TableName::Jobs | TableName::JobVersions, _) => (named("ParentID"), named("Status")),
            (_, Some(id)) => {
                let job = self.replay.state().job(&JobKey::new(namespace.as_deref().unwrap_or_default(), &**id));
                let parent = job.map(|job| job.parent_id.to_string()).unwrap_or_default();
                (Some(parent.into()), job.map(|job| job.status.as_str().to_owned().into()))
            }
            (_, None) => (None, None),
        };
        if namespace.is_some() {
            facts.jobs.push(JobFact { namespace, job, parent, status });
        }
        facts
    }
}
