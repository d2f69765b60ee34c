//! The columns of `logs`, with and without the counts of a parent.

use raftscope::audit::words::job_name;
use raftscope::entry::message_type::short;
use raftscope::fsm::row::Children;
use raftscope::query::questions::info::type_label;
use raftscope::render::table::Clip;
use raftscope::render::{Cell, Field, Tone};

use super::counts::MARK;
use super::row::LogRow;
use crate::cli::commands::timeline::count_cell;

const TIME: Field<LogRow> = Field::text("Time", "").shown(|row| Cell::time(row.time));
const TERM: Field<LogRow> = Field::number("Term", "Term").shown(|row| Cell::term(row.term));
const INDEX: Field<LogRow> = Field::number("Index", "Index").shown(|row| row.index.into());
const COMMAND: Field<LogRow> = Field::text("Command", "CommandType").shown(command);
const PARENT: Field<LogRow> = Field::text("Parent", "").clipped(Clip::Middle).shown(parent);
const JOB: Field<LogRow> = Field::text("Job", "").clipped(Clip::Middle).shown(|row| (&row.job).into());
const STATUS: Field<LogRow> = Field::text("Status", "").shown(|row| (&row.status).into());
const BYTES: Field<LogRow> = Field::number("Bytes", "").spare().shown(|row| row.size.into());
const CARRIES: Field<LogRow> = Field::text("Carries", "").spare().shown(carries);
const SALVAGED: Field<LogRow> = Field::text("Salvaged", "Salvaged").shown(origin);

/// A field with an empty heading would be left out of the table.
const BLANK_HEADING: &str = " ";

/// The columns of `logs --salvage`.
pub(super) const WITH_CARVED: &[Field<LogRow>] = &[
    TIME,
    Field::hidden("LogType"),
    TERM.spare(),
    INDEX,
    COMMAND,
    Field::hidden("IgnoreUnknownTypeFlag"),
    JOB,
    STATUS,
    BYTES,
    Field::hidden("AppendedAt"),
    Field::hidden("Body"),
    Field::hidden("Error"),
    CARRIES,
    SALVAGED,
];
/// The usual columns, which lack only the origin of a carved entry.
pub(super) const ENTRIES: &[Field<LogRow>] = WITH_CARVED.split_at(WITH_CARVED.len() - 1).0;
pub(super) const ONE_PARENT: &[Field<LogRow>] = &with_counts(Field::hidden(""));
pub(super) const SEVERAL_PARENTS: &[Field<LogRow>] = &with_counts(PARENT);

/// Returns the columns with the counts of a parent, which only a table has.
const fn with_counts(parent: Field<LogRow>) -> [Field<LogRow>; 14] {
    [
        TIME.spare(),
        TERM,
        INDEX,
        COMMAND,
        parent,
        // A child's name differs from those of its siblings only at its end.
        JOB.clipped(Clip::Start),
        STATUS,
        Field::number("Pending", "").shown(|row| count(row, |children| children.pending)),
        Field::number("Running", "").shown(|row| count(row, |children| children.running)),
        Field::number("Dead", "").shown(|row| count(row, |children| children.dead)),
        Field::text(BLANK_HEADING, "").shown(mark),
        Field::text(BLANK_HEADING, "").spare().shown(remarks),
        BYTES,
        CARRIES,
    ]
}

fn command(row: &LogRow) -> Cell {
    match &row.command_type {
        Some(name) => type_label(short(name), row.is_enterprise).into(),
        None => row.log_type.name().into(),
    }
}

fn parent(row: &LogRow) -> Cell {
    let name = row.counts.parent.as_ref().map(job_name).unwrap_or_default();
    match row.counts.others.len() {
        0 => name.into(),
        more => format!("{name} +{more}").into(),
    }
}

fn count(row: &LogRow, counter: fn(Children) -> i64) -> Cell {
    count_cell(row.counts.of_parent.as_ref().and_then(|change| change.children).map(counter))
}

fn mark(row: &LogRow) -> Cell {
    let is_marked = row.counts.of_parent.iter().chain(&row.counts.others).any(|change| change.is_first_negative);
    if is_marked { Cell::toned(MARK, Tone::Bad) } else { Cell::default() }
}

/// Explains the mark, and gives the counts of the other parents that the entry changed.
fn remarks(row: &LogRow) -> Cell {
    let mut parts = Vec::new();
    if row.counts.of_parent.as_ref().is_some_and(|change| change.is_first_negative) {
        parts.push("first negative".to_owned());
    }
    for change in &row.counts.others {
        let counts = match change.children.map(Children::as_array) {
            Some([pending, running, dead]) => format!("{pending}/{running}/{dead}"),
            None => "no counts".to_owned(),
        };
        let mark = if change.is_first_negative { " (first negative)" } else { "" };
        parts.push(format!("{}: {counts}{mark}", job_name(&change.parent)));
    }
    parts.join("; ").into()
}

fn carries(row: &LogRow) -> Cell {
    match &row.error {
        Some(error) => Cell::toned(error, Tone::Bad),
        None => Cell::toned(&row.carries, Tone::Dim),
    }
}

fn origin(row: &LogRow) -> Cell {
    let origin = row.salvaged.as_ref().map(|mark| mark.words(row.term));
    Cell::toned(origin.unwrap_or_default(), Tone::Doubtful)
}
