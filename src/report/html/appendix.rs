//! The end of the page: the entries that it links to, and its sources.

use maud::{Markup, html};

use super::section::PageSection;
use super::table::{TableRow, table};
use super::text::{command, visible, with_code};
use crate::audit::report::NothingChecked;
use crate::render::text::brief;
use crate::report::{ExplainedEntry, ReportPage};
use crate::types::Index;

/// Renders the entries that the page links to, each explained as by `raftscope why`.
pub fn entries(page: &ReportPage) -> Option<PageSection> {
    let entries = &page.log.entries;
    if entries.is_empty() {
        return None;
    }
    let preview = match entries.len() {
        1 => "what 1 entry carried and changed".to_owned(),
        count => format!("what {count} entries carried and changed"),
    };
    let body = html! { @for entry in entries { (explained(entry)) } };
    Some(PageSection::new("entries", "The entries behind it", body).linked_as("Entries").folded(preview))
}

fn explained(entry: &ExplainedEntry) -> Markup {
    let mut lines = entry.lines.iter().map(|line| brief(&visible(line)));
    html! {
        details.entry {
            summary { span.quiet { (entry.index) } " " (lines.next().unwrap_or_default()) }
            // Browsers unfold what a link points into.
            div id=(format!("entry-{}", entry.index)) {
                ul { @for line in lines { li { (line) } } }
                @if entry.changes.is_empty() {
                    p.quiet { "It changed nothing." }
                } @else {
                    @let headings = ["Table", "Row", "Change", "Field", "Before", "After"];
                    (table(&format!("What entry {} changed", entry.index), &headings, entry.changes.iter().map(TableRow::plain)))
                }
                @if entry.left_out > 0 {
                    p.quiet { (entry.left_out) " more changes: " (command(&format!("raftscope why {}", entry.index))) }
                }
            }
        }
    }
}

/// Renders the section that describes the evidence, and lists what the page leaves out.
pub fn about(page: &ReportPage) -> PageSection {
    let evidence = &page.report.evidence;
    let fact = |name: &str, value: String| html! { div { dt { (name) } dd { (value) } } };
    let entries = match (evidence.first_index, evidence.last_index) {
        (Some(first), Some(last)) => format!("{} replayed, of {first} to {last}", evidence.entries),
        _ => "none".into(),
    };
    let base = match evidence.base.kind {
        "empty" if evidence.base.index > Index(0) => "nothing: no earlier state is known".into(),
        "empty" => "an empty server".into(),
        kind => format!("the {kind} at entry {}", evidence.base.index),
    };
    let other_versions = match evidence.rules_also_possible.as_slice() {
        [] => String::new(),
        others => format!("; {} would answer otherwise", others.join(", ")),
    };
    about_section(html! {
        dl.facts {
            (fact("Evidence", evidence.store.clone()))
            (fact("Entries", entries))
            @if page.report.nothing_checked != Some(NothingChecked::NoEntries) {
                (fact("Replayed from", base))
                (fact("As Nomad", format!("{}, from the {}{other_versions}", page.report.version_words, evidence.rules_from)))
            }
            @if evidence.rejected > 0 { (fact("Refused by Nomad", format!("{} entries", evidence.rejected))) }
            @if evidence.undecodable > 0 { (fact("Undecodable", format!("{} entries", evidence.undecodable))) }
            @if !page.secrets_shown { (fact("Secrets", "hidden".into())) }
        }
        @if !page.left_out.is_empty() {
            p { "Left out to keep the page small:" }
            ul { @for text in &page.left_out { li { (with_code(text)) } } }
        }
    })
}

pub fn about_section(body: Markup) -> PageSection {
    PageSection::new("about", "About this page", body).linked_as("About")
}
