//! Prints the tables of `info --types` that show what fills a snapshot.

use raftscope::error::Error;
use raftscope::query::questions::contents::{JobSize, SnapshotContents, TableSize};
use raftscope::render::Field;
use raftscope::render::card::Card;
use raftscope::render::table::Clip;

use crate::cli::output::format::Output;

pub static TABLES: &[Field<TableSize>] = &[
    Field::text("Table", "table"),
    Field::hidden("number"),
    Field::number("Records", "records"),
    Field::number("Size", "bytes").shown(|row| size(row.bytes).into()),
    Field::number("Largest", "largest").shown(|row| size(row.largest).into()),
];

static JOBS: &[Field<JobSize>] = &[
    Field::text("Namespace", "namespace"),
    Field::text("Job", "job").clipped(Clip::Middle),
    Field::number("Size", "bytes").shown(|row| size(row.bytes).into()),
    Field::number("Children", "children"),
    Field::number("Versions", "versions").spare(),
    Field::number("Allocations", "allocations"),
    Field::number("Evaluations", "evaluations").spare(),
];

pub fn print(contents: &SnapshotContents, output: &Output) -> Result<(), Error> {
    let SnapshotContents { index, records, more_jobs, .. } = contents;
    let part = if contents.complete { "" } else { " before the damage" };
    let size = size(contents.bytes);
    output.later_caption(Card::new(format!("The snapshot at index {index}: {records} records, {size}{part}")))?;
    output.rows(TABLES).write_all(&contents.tables)?;
    if contents.jobs.is_empty() {
        return Ok(());
    }
    let listed = contents.jobs.len();
    let which =
        if *more_jobs > 0 { format!("The {listed} largest of {} jobs", listed + more_jobs) } else { "Jobs".into() };
    output.later_caption(Card::new(format!("{which}, each with its children")))?;
    output.rows(JOBS).write_all(&contents.jobs)
}

/// Formats a size, rounded as in `nomad operator snapshot inspect`.
fn size(bytes: u64) -> String {
    let units = [(1_u64 << 30, "GiB"), (1 << 20, "MiB"), (1 << 10, "KiB")];
    let Some((unit, name)) = units.into_iter().find(|(unit, _)| bytes >= *unit) else { return format!("{bytes} B") };
    let value = bytes as f64 / unit as f64;
    let decimals = if value < 10.0 { 1 } else { 0 };
    format!("{value:.decimals$} {name}")
}
