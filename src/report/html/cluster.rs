//! The section about the whole cluster.

use maud::{Markup, html};

use super::text::{LISTED, visible};
use super::{chart, data};
use crate::report::LogView;
use crate::report::track::EntryTally;
use crate::types::Index;

/// Renders the chart of the whole cluster, and the message types and jobs that fill the log.
pub fn section(log: &LogView) -> Markup {
    let elections: Vec<Index> = chart::leader_changes(log).map(|span| span.first_index).collect();
    html! {
        @if !log.types.is_empty() {
            section {
                h2 { "The cluster during this log" }
                div.beside {
                    div {
                        (chart::figure(log, 0, &log.cluster, chart::ChartView { range: log.range, caption: "All jobs," }))
                        (data::track(0, &log.cluster.changes))
                        p.quiet { "At most at the same time: jobs that are not dead, allocations that run, evaluations that wait." }
                        p {
                            @match elections.len() {
                                0 => "No leader election.",
                                1 => "One leader election: ",
                                n => { (n) " leader elections: " }
                            }
                            @for (i, index) in elections.iter().take(LISTED).enumerate() {
                                @if i > 0 { ", " } (log.clock(*index).unwrap_or_default()) " (entry " (index) ")"
                            }
                            @if elections.len() > LISTED { " and later ones" }
                        }
                    }
                    div {
                        (bars("What fills the log", "types", &log.types, |tally| tally.bytes))
                        (bars("The busiest jobs", "jobs", &log.jobs, |tally| tally.entries))
                    }
                }
            }
        }
    }
}

/// Renders a table with a bar for each row. `size` gives the length of a bar, and the first row must be the largest.
fn bars(title: &str, class: &str, rows: &[(String, EntryTally)], size: impl Fn(&EntryTally) -> u64) -> Markup {
    let longest = rows.first().map_or(1, |(_, tally)| size(tally)).max(1) as f64;
    html! {
        table.bars.(class) {
            thead { tr { th { (title) } th {} th.n { "Entries" } th.n { "kB" } } }
            tbody { @for (name, tally) in rows.iter().take(LISTED) { tr {
                th scope="row" { (visible(name)) }
                td { svg width="100%" height="10" aria-hidden="true" {
                    rect width=(format!("{:.1}%", size(tally) as f64 / longest * 100.0)) height="10" {}
                } }
                td.n { (tally.entries) }
                td.n { (format!("{:.1}", tally.bytes as f64 / 1e3)) }
            } } }
            @if rows.len() > LISTED { tfoot { tr { td.quiet colspan="4" { (rows.len() - LISTED) " more" } } } }
        }
    }
}
