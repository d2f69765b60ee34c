//! The post-mortem as Markdown, short enough to paste into a ticket.

mod acts;
mod incidents;
mod summary;
mod text;
mod timeline;
mod unknown;

use super::impact::{self, JobImpact};
use super::outline::ReportOutline;
use super::postmortem::PostMortem;
use crate::words::times::TimeStyle;
use text::{cell, table};

/// The first bytes of every report. Only files that begin like this may be overwritten.
pub const MARK: &str = "# raftscope report on ";

/// In bytes. A comment on GitHub holds 65,536 characters.
const LARGEST: usize = 60_000;

/// What the report says about its evidence.
pub struct ReportSource {
    /// Why problems can be missing or wrong, a sentence each.
    pub doubts: Vec<String>,
    pub is_filtered: bool,
}

pub fn post_mortem(mortem: &PostMortem, source: &ReportSource) -> String {
    let ReportOutline { incidents, routine_drains, clock } = ReportOutline::of(mortem, source.is_filtered);
    let impact = JobImpact::of(&incidents, clock);
    let date = clock.today.time.map(|time| format!(", {}", TimeStyle::Date.of(time))).unwrap_or_default();
    let write = |parts: usize| {
        let sections = [
            format!("{MARK}a Nomad cluster{date}\n"),
            summary::section(mortem, source, &incidents, &impact),
            impact_section(&impact, parts),
            incidents::section(&incidents, &routine_drains, clock, parts),
            timeline::section(mortem, source, &incidents, parts),
            unknown::section(source, &incidents),
        ];
        Vec::from_iter(sections.into_iter().filter(|section| !section.is_empty())).join("\n")
    };
    [1, 2, 4, 8].into_iter().map(write).find(|text| text.len() < LARGEST).unwrap_or_else(|| write(16))
}

fn impact_section(impact: &JobImpact<'_>, parts: usize) -> String {
    let Some(impact) = impact.table(parts) else { return String::new() };
    let rows = Vec::from_iter(impact.rows.iter().map(|row| row.each_ref().map(|text| cell(text))));
    format!("## Impact by job\n\n{}\n{}\n", table(impact::HEADINGS, &rows), impact.notes)
}
