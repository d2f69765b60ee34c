//! The review of a ledger's period.

use maud::{Markup, html};

use super::text::{more, visible, with_code};
use crate::cluster::words::counted;
use crate::report::fit::Allowance;
use crate::report::postmortem::PostMortem;
use crate::report::review::tables::{ReviewTable, TITLE};

/// Each table has room for this many jobs, including the folded ones.
const ROWS: usize = 2000;

pub fn section(mortem: &PostMortem, divisor: usize) -> Markup {
    let Some(review) = &mortem.review else { return html! {} };
    html! {
        section #review {
            @if !mortem.begins_with_review() { h2 { (TITLE) } }
            p { (with_code(&review.introduction())) }
            @if let Some(jobs) = review.service_table(Allowance::new(ROWS, divisor)) { (subsection(&jobs)) }
            @if let Some(jobs) = review.parent_table(Allowance::new(ROWS, divisor)) { (subsection(&jobs)) }
        }
    }
}

fn subsection<const N: usize>(jobs: &ReviewTable<N>) -> Markup {
    let shared_row = jobs.folded.as_ref().map(|folded| &folded.shared_row);
    html! {
        h3 { (jobs.title) }
        (table(jobs.title, jobs.headings, jobs.rows.iter().chain(shared_row)))
        @if let Some(folded) = &jobs.folded {
            (more(&folded.title, html! {
                (table(&folded.title, jobs.headings, folded.rows.iter()))
                @if folded.left_out > 0 { p.quiet { "There is no room for " (counted(folded.left_out, "more job")) "." } }
            }))
        }
        @if !jobs.notes.is_empty() { p.quiet { (with_code(&jobs.notes)) } }
        (more("How these figures are counted", html! { p.quiet { (with_code(jobs.definitions)) } }))
    }
}

fn table<'r, const N: usize>(label: &str, headings: [&str; N], rows: impl Iterator<Item = &'r [String; N]>) -> Markup {
    html! {
        div.wide tabindex="0" role="region" aria-label=(label) { table {
            thead { tr { @for heading in headings { th { (heading) } } } }
            tbody { @for row in rows { tr { @for cell in row { td { (visible(cell)) } } } } }
        } }
    }
}
