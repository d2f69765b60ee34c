//! The section about the whole cluster.

use maud::{Markup, html};

use super::section::PageSection;
use super::text::{LISTED, visible};
use super::{chart, data};
use crate::cluster::words::counted;
use crate::report::LogView;
use crate::report::track::EntryTally;
use crate::types::Index;

/// Renders the chart of the whole cluster, and the message types and jobs that fill the log.
pub fn section(log: &LogView) -> Option<PageSection> {
    if log.types.is_empty() {
        return None;
    }
    let tables = html! {
        (bars("What fills the log", "types", &log.types, |tally| tally.bytes))
        (bars("The busiest jobs", "jobs", &log.jobs, |tally| tally.entries))
    };
    let body = html! {
        @if let Some([jobs, allocations, evaluations]) = steady_peaks(log) {
            p {
                "The load was steady, with at most " (counted(jobs, "live job")) ", "
                (counted(allocations, "running allocation")) " and " (counted(evaluations, "waiting evaluation"))
                " at the same time."
            }
            (elections(log))
            div.pair { (tables) }
        } @else {
            div.beside {
                div {
                    (chart::figure(log, 0, &log.cluster, chart::ChartView { range: log.range, caption: "All jobs," }))
                    (data::track(0, &log.cluster.changes))
                    p.quiet { "At most at the same time: jobs that are not dead, allocations that run, evaluations that wait." }
                    (elections(log))
                }
                div { (tables) }
            }
        }
    };
    let section = PageSection::new("cluster", "The cluster during this log", body).linked_as("Cluster");
    Some(section.folded("its load, its leader elections, and what fills the log"))
}

/// Returns the highest counts of the cluster, if they do not change after the first fiftieth of the log. A new cluster
/// begins without jobs, and that rise alone is not worth a chart.
fn steady_peaks(log: &LogView) -> Option<[usize; 3]> {
    let (first, last) = log.range;
    let steady = chart::constant_counts(&log.cluster, Index(first.0 + last.0.saturating_sub(first.0) / 50))?;
    let mut known = log.cluster.changes.iter().filter_map(|change| change.counts);
    let was_higher = known.any(|counts| counts.iter().zip(steady).any(|(count, steady)| *count > steady));
    (!was_higher).then(|| steady.map(|count| usize::try_from(count).unwrap_or_default()))
}

fn elections(log: &LogView) -> Markup {
    let elections: Vec<Index> = chart::leader_changes(log).map(|span| span.first_index).collect();
    html! {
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
}

/// Renders a table with a bar for each row. `size` gives the length of a bar, and the first row must be the largest.
fn bars(title: &str, class: &str, rows: &[(String, EntryTally)], size: impl Fn(&EntryTally) -> u64) -> Markup {
    if rows.is_empty() {
        return html! {};
    }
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
