//! The report as one HTML page. It fetches nothing, and shows everything without JavaScript too.
//!
//! Names on the page come from the log and are untrusted. The template escapes them, and so does `data.rs` for the
//! script. The page's Content-Security-Policy allows only its own style and script, by their hashes.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use maud::{DOCTYPE, Markup, PreEscaped, html};
use sha2::{Digest, Sha256};

use crate::audit::fault::negative::NegativeChildren;
use crate::report::ReportPage;
use crate::report::fit::{fitted, limited};
use crate::report::outline::ReportOutline;
use crate::report::postmortem::{PostMortem, ReportSubject};
use crate::report::sections::ReportSection;

mod appendix;
mod chart;
mod cluster;
mod counts;
mod data;
mod grid;
mod header;
mod impact;
mod ledger;
mod overview;
mod problems;
mod review;
mod text;
mod timeline;
mod unexamined;

#[doc(hidden)]
pub use ledger::{LedgerEvidence, of_ledger};

/// The page is for other people, so it does not say where its evidence is kept.
const TITLE: &str = "raftscope report on a Nomad cluster";
const STYLE: &str = include_str!("style.css");
const SCRIPT: &str = include_str!("page.js");

/// The first bytes of every page. Only files that begin like this may be overwritten.
pub const MARK: &str = "<!DOCTYPE html><html lang=\"en\"><head><meta charset=\"utf-8\">\
                        <meta name=\"generator\" content=\"raftscope";

/// Renders a page that has only the audit.
pub fn page(page: &ReportPage) -> String {
    let explained = explained(page);
    document(
        page,
        TITLE,
        header::of_audit(page),
        html! { (counts::faults(page, &NegativeChildren::default(), &explained)) (cluster::section(&page.log)) },
        &explained,
    )
}

/// Renders the problems and their timeline together with the audit. Each size budget is divided by `divisor`.
pub fn post_mortem(full: &ReportPage, mortem: &PostMortem, divisor: usize) -> String {
    let outline = ReportOutline::of(mortem, full.is_filtered);
    let page = fitted(full, divisor);
    let header = header::of_problems(&page, mortem, &outline);
    let page = &limited(page, mortem.limit);
    let explained = explained(page);
    let moments = text::Moments { explained: &explained, today: mortem.doctor.at.time };
    let counts = counts::faults(page, &mortem.negatives, &explained);
    let problems = shared_sections(full, mortem, &outline, &moments, divisor);
    let findings = html! {
        @if mortem.is_about_counts() { (counts) (problems) } @else {
            (problems)
            @if page.report.nothing_checked.is_none() {
                h2 { @if full.report.faults.is_empty() { "Nomad's counts" } @else { "Wrong counts" } }
                p { "The counts in Nomad's job summaries were compared with the jobs and allocations that exist. " (page.totals) }
            }
            (counts)
        }
        @if mortem.subject == ReportSubject::Cluster { (cluster::section(&page.log)) }
    };
    document(page, &outline.title, header, findings, &explained)
}

/// Renders the sections that the page of a log and the page of a ledger have in common.
fn shared_sections(
    page: &ReportPage,
    mortem: &PostMortem,
    outline: &ReportOutline<'_>,
    moments: &text::Moments<'_>,
    divisor: usize,
) -> Markup {
    let may_repeat_title = outline.has_one_incident() && !mortem.is_about_counts() && !mortem.begins_with_review();
    let page_heading = may_repeat_title.then_some(outline.title.as_str());
    let mut sections = vec![
        (ReportSection::Summary, overview::section(page, mortem, outline)),
        (ReportSection::Impact, impact::section(&outline.impact, divisor)),
        (ReportSection::Review, review::section(mortem, divisor)),
        (ReportSection::Incidents, problems::section(mortem, outline, page_heading, moments, divisor)),
        (ReportSection::Unexamined, unexamined::section(mortem, outline.clock, divisor)),
        (ReportSection::Timeline, timeline::section(page, mortem, outline, moments, divisor)),
    ];
    sections.retain(|(_, markup)| !markup.0.is_empty());
    sections.sort_by_key(|(section, _)| section.sort_key(mortem, outline));
    html! {
        nav { @for (section, _) in sections.iter().skip(1) { (link(*section)) } }
        @for (_, markup) in sections { (markup) }
    }
}

fn link(section: ReportSection) -> Markup {
    let (target, name) = match section {
        ReportSection::Summary => ("#overview", "Overview"),
        ReportSection::Impact => ("#impact", "Impact by job"),
        ReportSection::Incidents => ("#problems", "Incidents"),
        ReportSection::Unexamined => ("#unexamined", "Not examined"),
        ReportSection::Review => ("#review", "Review of the period"),
        ReportSection::Timeline => ("#timeline", "Timeline"),
    };
    html! { a href=(target) { (name) } }
}

fn explained(page: &ReportPage) -> text::EntrySet {
    page.log.entries.iter().map(|entry| entry.index).collect()
}

fn document(page: &ReportPage, title: &str, header: Markup, findings: Markup, explained: &text::EntrySet) -> String {
    let main = html! {
        (findings)
        (counts::other_parents(page, explained))
        (appendix::entries(page))
        (appendix::about(page))
    };
    frame(page, title, header, main)
}

fn frame(page: &ReportPage, title: &str, header: Markup, main: Markup) -> String {
    let generator = concat!("raftscope ", env!("CARGO_PKG_VERSION"));
    let policy = format!(
        "default-src 'none'; style-src '{}'; script-src '{}'; img-src data:; base-uri 'none'; form-action 'none'",
        hash(STYLE),
        hash(SCRIPT)
    );
    let markup = html! {
        (DOCTYPE)
        html lang="en" {
            head {
                meta charset="utf-8";
                meta name="generator" content=(generator);
                meta http-equiv="Content-Security-Policy" content=(policy);
                meta name="viewport" content="width=device-width, initial-scale=1";
                meta name="color-scheme" content="light dark";
                meta name="referrer" content="no-referrer";
                link rel="icon" href="data:,";
                title { (text::visible(title)) }
                style { (PreEscaped(STYLE)) }
            }
            body {
                (chart::definitions(&page.log))
                header { (header) }
                main {
                    (main)
                }
                (data::times(&page.log))
                script { (PreEscaped(SCRIPT)) }
            }
        }
    };
    markup.into_string()
}

/// Returns the hash by which the Content-Security-Policy allows a style or a script.
fn hash(text: &str) -> String {
    format!("sha256-{}", STANDARD.encode(Sha256::digest(text.as_bytes())))
}
