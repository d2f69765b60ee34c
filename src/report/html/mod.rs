//! The report as one HTML page. It fetches nothing, and shows everything without JavaScript too.
//!
//! Names on the page come from the log and are untrusted. The template escapes them, and so does `data.rs` for the
//! script. The page's Content-Security-Policy allows only its own style and script, by their hashes.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use maud::{DOCTYPE, Markup, PreEscaped, html};
use sha2::{Digest, Sha256};

use crate::report::fit::{fitted, limited};
use crate::report::outline::ReportOutline;
use crate::report::postmortem::{PostMortem, ReportSubject};
use crate::report::sections::ReportSection;
use crate::report::{ReportPage, faults};
use counts::ChartedIncidents;
use section::PageSection;

mod appendix;
mod bars;
mod chart;
mod cluster;
mod counts;
mod data;
mod fault;
mod grid;
mod header;
mod impact;
mod incidents;
mod ledger;
mod look;
mod review;
mod section;
mod table;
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

/// What the sections about problems are made from.
#[derive(Clone, Copy)]
struct PageContext<'c> {
    page: &'c ReportPage,
    mortem: &'c PostMortem,
    outline: &'c ReportOutline<'c>,
    moments: &'c text::Moments<'c>,
    charted: &'c ChartedIncidents,
    /// Each size budget is divided by this number.
    divisor: usize,
}

/// Renders a page that has only the audit.
pub fn page(page: &ReportPage) -> String {
    let explained = explained(page);
    let moments = text::Moments { explained: &explained, today: None };
    let faults = faults::describe_without_entries(&page.report);
    let mut sections = Vec::new();
    sections.extend(counts::section(page, None, &faults, &ChartedIncidents::default(), &moments));
    sections.extend(counts::other_findings(page, &explained));
    sections.extend(cluster::section(&page.log));
    document(page, TITLE, &header::of_audit(page), sections)
}

/// Renders the problems and their timeline together with the audit. Each size budget is divided by `divisor`.
pub fn post_mortem(full: &ReportPage, mortem: &PostMortem, divisor: usize) -> String {
    let outline = ReportOutline::of(mortem, full.is_filtered);
    let page = fitted(full, divisor);
    let header = header::of_problems(&page, mortem, &outline);
    let page = &limited(page, mortem.limit);
    let explained = explained(page);
    let moments = text::Moments { explained: &explained, today: mortem.doctor.at.time };
    let charted = ChartedIncidents::of(page, &mortem.faults, &outline);
    let context = PageContext { page: full, mortem, outline: &outline, moments: &moments, charted: &charted, divisor };
    let mut sections = shared_sections(&context);
    let lacks_totals = !mortem.is_about_counts() && page.report.nothing_checked.is_none();
    let totals = lacks_totals.then_some(page.totals.as_str());
    if let Some(counts) = counts::section(page, totals, &mortem.faults, &charted, &moments) {
        sections.insert(if mortem.is_about_counts() { 0 } else { sections.len() }, counts);
    }
    sections.extend(counts::other_findings(page, &explained));
    if mortem.subject == ReportSubject::Cluster
        && let Some(cluster) = cluster::section(&page.log)
    {
        // The page of a cluster without problems has little else to show.
        sections.push(if outline.lists_problems() { cluster } else { cluster.unfolded() });
    }
    document(page, &outline.title, &header, sections)
}

/// Returns the sections that the page of a log and the page of a ledger have in common.
fn shared_sections(context: &PageContext<'_>) -> Vec<PageSection> {
    let PageContext { mortem, outline, divisor, .. } = *context;
    // The list of the incidents is the page's summary too.
    let mut sections = [
        (ReportSection::Summary, incidents::section(context)),
        (ReportSection::Impact, impact::section(&outline.impact, divisor)),
        (ReportSection::Review, review::section(mortem, divisor)),
        (ReportSection::Unexamined, unexamined::section(mortem, outline.clock, divisor)),
        (ReportSection::Timeline, timeline::section(context)),
    ];
    sections.sort_by_key(|(kind, _)| kind.sort_key(mortem, outline));
    sections.into_iter().filter_map(|(_, section)| section).collect()
}

fn explained(page: &ReportPage) -> text::EntrySet {
    page.log.entries.iter().map(|entry| entry.index).collect()
}

fn document(page: &ReportPage, title: &str, header: &Markup, mut sections: Vec<PageSection>) -> String {
    sections.extend(counts::other_parents(page));
    sections.extend(appendix::entries(page));
    sections.push(appendix::about(page));
    frame(page, title, header, &sections)
}

fn frame(page: &ReportPage, title: &str, header: &Markup, sections: &[PageSection]) -> String {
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
                header {
                    div.top { p.quiet { (TITLE) } (section::navigation(sections)) }
                    (header)
                }
                main { (section::all(sections)) }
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
