//! The post-mortem as Markdown, short enough to paste into a ticket.

mod fault;
mod incidents;
mod review;
mod summary;
mod text;
mod timeline;
mod unexamined;
mod unknown;

use super::impact::JobImpact;
use super::outline::ReportOutline;
use super::postmortem::PostMortem;
use super::sections::ReportSection;
use text::{cell, plain, table};

/// The first bytes of every report. Only files that begin like this may be overwritten.
pub const MARK: &str = "# raftscope report on ";

/// A report is shortened until it has fewer bytes than this. A comment on GitHub holds 65,536 characters.
const MAX_BYTES: usize = 60_000;

/// What the report says about its evidence.
pub struct ReportSource {
    /// Each sentence gives a reason why problems can be missing or wrong.
    pub doubts: Vec<String>,
    pub is_filtered: bool,
}

pub fn post_mortem(mortem: &PostMortem, source: &ReportSource) -> String {
    let outline = ReportOutline::of(mortem, source.is_filtered);
    let title = &outline.title;
    let days = mortem.days().unwrap_or_else(|| "a Nomad cluster".to_owned());
    // Each section divides its budget of rows by `divisor`.
    let write = |divisor: usize| {
        let mut sections = vec![
            (ReportSection::Summary, summary::section(mortem, &outline)),
            (ReportSection::Impact, impact_section(&outline.impact, divisor)),
            (ReportSection::Review, review::section(mortem.review.as_ref(), divisor)),
            (ReportSection::Incidents, incidents::section(&outline, &mortem.faults, title, divisor)),
            (ReportSection::Unexamined, unexamined::section(mortem, outline.clock, divisor)),
            (ReportSection::Timeline, timeline::section(mortem, &outline, divisor)),
        ];
        sections.sort_by_key(|(section, _)| section.sort_key(mortem, &outline));
        let mut texts = vec![format!("{MARK}{days}: {}\n", plain(title))];
        if let Some(caution) = mortem.basis().caution() {
            texts.push(format!("{caution}\n"));
        }
        texts.extend(sections.into_iter().map(|(_, text)| text).filter(|text| !text.is_empty()));
        texts.push(unknown::section(mortem, source, &outline.incidents));
        texts.join("\n")
    };
    [1, 2, 4, 8].into_iter().map(write).find(|text| text.len() < MAX_BYTES).unwrap_or_else(|| write(16))
}

fn impact_section(impact: &JobImpact<'_>, divisor: usize) -> String {
    let Some(impact) = impact.table(divisor) else { return String::new() };
    let rows: Vec<_> = impact.rows.iter().map(|row| row.each_ref().map(|text| cell(text))).collect();
    format!("## Impact by job\n\n{}\n{}\n", table(impact.headings, &rows), impact.notes)
}
