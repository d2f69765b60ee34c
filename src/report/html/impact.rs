//! The table of the impact on each job.

use maud::{Markup, html};

use super::text::{visible, with_code};
use crate::report::impact::{HEADINGS, JobImpact};
use crate::report::outline::ReportOutline;
use crate::report::postmortem::PostMortem;

pub fn section(mortem: &PostMortem, is_filtered: bool, parts: usize) -> Markup {
    let outline = ReportOutline::of(mortem, is_filtered);
    let Some(table) = JobImpact::of(&outline.incidents, outline.clock).table(parts) else { return html! {} };
    // The page does not number its incidents, so it leaves out the last column.
    let [headings @ .., _] = HEADINGS;
    html! {
        section #impact {
            h2 { "Impact by job" }
            div.wide tabindex="0" role="region" aria-label="Impact by job" { table {
                thead { tr { @for heading in headings { th { (heading) } } } }
                tbody { @for [cells @ .., _] in &table.rows { tr { @for cell in cells { td { (visible(cell)) } } } } }
            } }
            p.quiet { (with_code(&table.notes)) }
        }
    }
}
