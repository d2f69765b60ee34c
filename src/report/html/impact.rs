//! The table of the impact on each job.

use maud::html;

use super::section::PageSection;
use super::table::{TableRow, table};
use super::text::with_code;
use crate::report::impact::JobImpact;

const TITLE: &str = "Impact by job";

pub fn section(impact: &JobImpact<'_>, divisor: usize) -> Option<PageSection> {
    let jobs = impact.table(divisor)?;
    let body = html! {
        (table(TITLE, &jobs.headings, jobs.rows.iter().map(TableRow::plain)))
        p.note { (with_code(&jobs.notes)) }
    };
    let preview = "how few allocations each job had left, and for how long";
    Some(PageSection::new("impact", TITLE, body).linked_as("Impact").folded_if_long(jobs.rows.len(), preview))
}
