//! Prints the reconstructed counts of children, for an entry whose state is not in the evidence.

use raftscope::cluster::words::counted;
use raftscope::error::Error;
use raftscope::fsm::row::Children;
use raftscope::fsm::table::TableName;
use raftscope::query::filter::{Filter, JobFact};
use raftscope::render::card::Card;
use raftscope::render::{Field, Format};
use raftscope::replay::Replay;
use raftscope::types::{Index, JobKey};
use serde::Serialize;
use serde_json::json;

use crate::cli::commands::timeline::count_cell;
use crate::cli::output::format::Output;

/// The fields of a row of JobSummaries that cannot be reconstructed.
pub const UNKNOWN_FIELDS: [&str; 3] = ["Summary", "CreateIndex", "ModifyIndex"];

/// The known part of a row of JobSummaries.
#[derive(Serialize)]
#[serde(rename_all = "PascalCase")]
struct SummaryRow {
    #[serde(rename = "JobID")]
    job_id: String,
    namespace: String,
    children: ChildrenRow,
}

#[derive(Serialize)]
#[serde(rename_all = "PascalCase")]
struct ChildrenRow {
    pending: i64,
    running: i64,
    dead: i64,
}

static FIELDS: &[Field<SummaryRow>] = &[
    Field::text("JobID", "JobID"),
    Field::text("Namespace", "Namespace"),
    Field::hidden("Children"),
    Field::number("Pending", "").shown(|row| count_cell(Some(row.children.pending))),
    Field::number("Running", "").shown(|row| count_cell(Some(row.children.running))),
    Field::number("Dead", "").shown(|row| count_cell(Some(row.children.dead))),
];

/// The selected parents after the last entry of a replay's range.
pub struct KnownCounts {
    index: Index,
    rows: Vec<SummaryRow>,
    /// The number of parents whose counts are unknown.
    unknown: usize,
}

impl KnownCounts {
    /// Returns `None` unless the counts of a selected parent are known.
    pub fn find(replay: &Replay, filter: &Filter) -> Option<Self> {
        let reconstruction = replay.reconstruction();
        let index = replay.range.1;
        let mut counts = KnownCounts { index, rows: Vec::new(), unknown: 0 };
        for (parent, balance) in reconstruction.range_with(index)?.balances_after(index) {
            if balance.has_counters == Some(false) || !selects(filter, parent) {
                continue;
            }
            let Some(Children { pending, running, dead }) = balance.known_counts() else {
                counts.unknown += 1;
                continue;
            };
            counts.rows.push(SummaryRow {
                job_id: parent.id.to_string(),
                namespace: parent.namespace.to_string(),
                children: ChildrenRow { pending, running, dead },
            });
        }
        (!counts.rows.is_empty()).then_some(counts)
    }

    /// Says what the output lacks, and how to get it.
    pub fn warning(&self) -> String {
        let omission = match self.unknown {
            0 => String::new(),
            parents => format!(", and not those of {} with unknown counts", counted(parents, "parent")),
        };
        format!(
            "the state after entry {} is missing, so only the reconstructed Children of parents are printed{omission}. \
             For the rest, give an older backup with --backup FILE (-v says which)",
            self.index
        )
    }

    pub fn print(&self, output: &Output, limit: usize) -> Result<(), Error> {
        let table = TableName::JobSummaries.name();
        let rows: Vec<_> = self.rows.iter().take(limit).collect();
        match output.style.format {
            Format::Table => {
                output.caption(Card::new(format!("{table} ({})", rows.len())))?;
                output.rows(FIELDS).write_all(rows)
            }
            Format::Csv => output.rows(FIELDS).write_all(rows),
            Format::Ndjson => rows.iter().try_for_each(|row| output.document(&json!({"table": table, "row": row}))),
            _ => output.document(&json!({ table: rows })),
        }
    }
}

/// Returns true if the filter selects a job's summary. As in a whole state, a summary has the parent of its job.
fn selects(filter: &Filter, job: &JobKey) -> bool {
    let parent = job.parent_by_name().map_or(String::new(), |parent| parent.id.to_string());
    filter.asks_for(&JobFact { parent: Some(parent.into()), ..JobFact::of(job) })
}
