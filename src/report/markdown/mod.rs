//! The post-mortem as Markdown, short enough to paste into a ticket.

mod incidents;
mod review;
mod summary;
mod text;
mod timeline;
mod unknown;

use super::impact::{self, JobImpact};
use super::outline::ReportOutline;
use super::postmortem::PostMortem;
use super::title;
use crate::words::times::TimeStyle;
use text::{cell, plain, table};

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
    let outline = ReportOutline::of(mortem, source.is_filtered);
    let heading = format!("{MARK}{}: {}\n", days(mortem), plain(&title::of(mortem, &outline)));
    let write = |parts: usize| {
        let sections = [
            heading.clone(),
            summary::section(mortem, &outline),
            impact_section(&outline.impact, parts),
            review::section(mortem.review.as_ref(), parts),
            incidents::section(&outline, parts),
            timeline::section(mortem, &outline, parts),
            unknown::section(mortem, source, &outline.incidents),
        ];
        Vec::from_iter(sections.into_iter().filter(|section| !section.is_empty())).join("\n")
    };
    [1, 2, 4, 8].into_iter().map(write).find(|text| text.len() < LARGEST).unwrap_or_else(|| write(16))
}

/// `2026-11-30`, or `2026-11-23 to 2026-11-30`. A log without times has no days to name.
fn days(mortem: &PostMortem) -> String {
    let ends = mortem.start.iter().chain([&mortem.doctor.at]);
    let mut days = Vec::from_iter(ends.filter_map(|end| Some(TimeStyle::Date.of(end.time?))));
    days.dedup();
    if days.is_empty() { "a Nomad cluster".to_owned() } else { days.join(" to ") }
}

fn impact_section(impact: &JobImpact<'_>, parts: usize) -> String {
    let Some(impact) = impact.table(parts) else { return String::new() };
    let rows = Vec::from_iter(impact.rows.iter().map(|row| row.each_ref().map(|text| cell(text))));
    format!("## Impact by job\n\n{}\n{}\n", table(impact::HEADINGS, &rows), impact.notes)
}
