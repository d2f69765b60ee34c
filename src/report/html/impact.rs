//! The table of the impact on each job.

use maud::{Markup, html};

use super::text::{visible, with_code};
use crate::report::impact::JobImpact;

pub fn section(impact: &JobImpact<'_>, divisor: usize) -> Markup {
    let Some(table) = impact.table(divisor) else { return html! {} };
    html! {
        section #impact {
            h2 { "Impact by job" }
            div.wide tabindex="0" role="region" aria-label="Impact by job" { table {
                thead { tr { @for heading in table.headings { th { (heading) } } } }
                tbody { @for cells in &table.rows { tr { @for cell in cells { td { (visible(cell)) } } } } }
            } }
            p.quiet { (with_code(&table.notes)) }
        }
    }
}
