//! The review of a ledger's period.

use maud::{Markup, html};

use super::section::PageSection;
use super::table::{TableRow, table};
use super::text::{more, with_code};
use crate::cluster::words::counted;
use crate::report::fit::Allowance;
use crate::report::postmortem::PostMortem;
use crate::report::review::tables::{ReviewTable, TITLE};

/// Each table has room for this many jobs, including the folded ones.
const ROWS: usize = 2000;

pub fn section(mortem: &PostMortem, divisor: usize) -> Option<PageSection> {
    let review = mortem.review.as_ref()?;
    let body = html! {
        p { (with_code(&review.introduction())) }
        @if let Some(jobs) = review.service_table(Allowance::new(ROWS, divisor)) { (subsection(&jobs)) }
        @if let Some(jobs) = review.parent_table(Allowance::new(ROWS, divisor)) { (subsection(&jobs)) }
    };
    Some(PageSection::new("review", TITLE, body).linked_as("Review"))
}

fn subsection<const N: usize>(jobs: &ReviewTable<N>) -> Markup {
    let shared_row = jobs.folded.as_ref().map(|folded| &folded.shared_row);
    html! {
        h3 { (jobs.title) }
        (table(jobs.title, &jobs.headings, jobs.rows.iter().chain(shared_row).map(TableRow::plain)))
        @if let Some(folded) = &jobs.folded {
            (more(&folded.title, html! {
                (table(&folded.title, &jobs.headings, folded.rows.iter().map(TableRow::plain)))
                @if folded.left_out > 0 { p.quiet { "There is no room for " (counted(folded.left_out, "more job")) "." } }
            }))
        }
        @if !jobs.notes.is_empty() { p.note { (with_code(&jobs.notes)) } }
        (more("How these figures are counted", html! { p.quiet { (with_code(jobs.definitions)) } }))
    }
}
