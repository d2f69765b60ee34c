//! The review of a ledger's period.

use super::text::{cell, table};
use crate::report::fit::Allowance;
use crate::report::review::PeriodReview;
use crate::report::review::tables::{ReviewTable, TITLE};

/// Each table has room for this many jobs.
const ROWS: usize = 80;

pub fn section(review: Option<&PeriodReview>, divisor: usize) -> String {
    let Some(review) = review else { return String::new() };
    let services = review.service_table(Allowance::new(ROWS, divisor)).map(subsection).unwrap_or_default();
    let parents = review.parent_table(Allowance::new(ROWS, divisor)).map(subsection).unwrap_or_default();
    format!("## {TITLE}\n\n{}\n{services}{parents}", review.introduction())
}

fn subsection<const N: usize>(jobs: ReviewTable<N>) -> String {
    let rows = jobs.rows.into_iter().chain(jobs.folded.map(|folded| folded.shared_row));
    let rows: Vec<_> = rows.map(|row| row.map(|text| cell(&text))).collect();
    format!("\n### {}\n\n{}\n{}{}\n", jobs.title, table(jobs.headings, &rows), jobs.definitions, jobs.notes)
}
