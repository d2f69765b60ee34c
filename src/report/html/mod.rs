//! The report as one HTML page. It fetches nothing, and shows everything without JavaScript too.
//!
//! Names on the page come from others. The template escapes them, and so does [`data`] for the script. The page's
//! Content-Security-Policy allows only its own style and script, by their hashes.

use std::collections::HashSet;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use maud::{DOCTYPE, Markup, PreEscaped, html};
use sha2::{Digest, Sha256};

use crate::audit::fault::{Fault, WrongCount};
use crate::audit::finding::Finding;
use crate::audit::report::NothingChecked;
use crate::audit::words::{self, FaultWords, job_name};
use crate::render::text::{brief, visible};
use crate::report::track::EntryTally;
use crate::report::{Chart, ExplainedEntry, LogView, ReportPage};
use crate::types::{Index, IndexSpan};

mod chart;
mod data;

const STYLE: &str = include_str!("style.css");
const SCRIPT: &str = include_str!("page.js");

/// The first bytes of every page. Only files that begin like this may be overwritten.
pub const MARK: &str = "<!DOCTYPE html><html lang=\"en\"><head><meta charset=\"utf-8\">\
                        <meta name=\"generator\" content=\"raftscope";

/// The entries that the page explains.
type EntrySet = HashSet<Index>;

/// A fault, and what is said of it.
type WordedFault<'f> = (&'f Fault, FaultWords);

/// In the table below a chart.
const ROWS: usize = 60;

/// In each list of what fills the log.
const LISTED: usize = 8;

pub fn page(page: &ReportPage) -> String {
    let title = format!("raftscope: {}", visible(&page.report.evidence.path));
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
                title { (title) }
                style { (PreEscaped(STYLE)) }
            }
            body {
                (chart::definitions(&page.log))
                header { (head(page)) }
                main { (body(page)) }
                (data::times(&page.log))
                script { (PreEscaped(SCRIPT)) }
            }
        }
    };
    markup.into_string()
}

/// The hash by which the policy knows a style or a script.
fn hash(text: &str) -> String {
    format!("sha256-{}", STANDARD.encode(Sha256::digest(text.as_bytes())))
}

/// A number with a minus sign that is as wide as a plus.
fn signed(n: i64) -> String {
    if n < 0 { format!("\u{2212}{}", n.unsigned_abs()) } else { n.to_string() }
}

/// A sentence of the audit, with links to the entries that the page explains.
fn sentence(text: &str, explained: &EntrySet) -> Markup {
    let text = visible(text);
    let is_explained = |index: &str| index.parse().is_ok_and(|index| explained.contains(&Index(index)));
    html! {
        @for (i, part) in text.split('`').enumerate() {
            @if i % 2 == 1 { code { (part) } } @else {
                @for (i, part) in part.split("ntry ").enumerate() {
                    @let (index, rest) = part.split_at(part.find(|c: char| !c.is_ascii_digit()).unwrap_or(part.len()));
                    @if i > 0 { "ntry " }
                    @if i > 0 && is_explained(index) { a href=(format!("#entry-{index}")) { (index) } } @else { (index) }
                    (rest)
                }
            }
        }
    }
}

/// The answer, and what could be wrong with it.
fn head(page: &ReportPage) -> Markup {
    let report = &page.report;
    let (sign, class) = match (report.wrong_now, report.complete) {
        (0, true) if report.wrong_outside_filter.is_empty() => ("✓", "good"),
        (0, _) => ("?", "warning"),
        _ => ("✗", "error"),
    };
    let (answer, more) = page.totals.split_once(". ").unwrap_or((&page.totals, ""));
    let times = page.log.times.first().zip(page.log.times.last()).map(|((_, first), (_, last))| {
        let is_same_day = first.strftime("%F").to_string() == last.strftime("%F").to_string();
        format!(" {} to {} (UTC).", first.strftime("%F %T"), last.strftime(if is_same_day { "%T" } else { "%F %T" }))
    });
    html! {
        p.quiet { "raftscope report on " (visible(&report.evidence.path)) }
        h1.(class) { span { (sign) } " " (answer.trim_end_matches('.')) }
        p { (more) (times.unwrap_or_default()) }
        @if !report.complete && report.nothing_checked.is_none() { (incomplete(page)) }
        @if !report.evidence.altered.is_empty() {
            p.warn {
                strong { "Not evidence." } " This history did not happen; it was altered: "
                (visible(&report.evidence.altered.join("; ")))
            }
        }
        @if page.is_filtered {
            p.warn { strong { "Filtered." } " Jobs that are not on this page may be counted wrong too." }
        }
        @if page.secrets_shown {
            p.warn { strong { "With secrets." } " This page shows tokens and keys as they are in the log." }
        }
    }
}

/// What is missing, and what could hide there.
fn incomplete(page: &ReportPage) -> Markup {
    let missing: Vec<&Finding> = page.report.findings.iter().filter(|finding| finding.is_about_evidence()).collect();
    let (evidence, range) = (&page.report.evidence, page.log.range);
    let all = evidence.first_index.unwrap_or_default().max(Index(1))..=evidence.last_index.unwrap_or_default();
    html! {
        div.warn {
            p {
                strong { "Part of the log is missing or cannot be read. " }
                @if *all.start() < range.0 || *all.end() > range.1 {
                    "This page is about entries " (range.0) " to " (range.1) " of " (all.start()) " to " (all.end()) ". "
                }
                @if *all.end() > range.1 {
                    "It shows the counts as they were then: which of them are wrong now is unknown. "
                }
                @if evidence.base.kind == "empty" && evidence.base.index > Index(0) {
                    "What existed before entry " (evidence.base.index.next()) " is unknown, so the counts start too low. "
                }
                "A count that went wrong in the missing part and healed is not listed. For one that is still wrong, the \
                 first wrong entry and the cause may be missing."
            }
            (folding(missing.len(), "What is missing", html! {
                ul { @for finding in &missing { li { (visible(&words::finding(finding))) } } }
            }))
        }
    }
}

/// A list that is folded if it is long.
fn folding(length: usize, title: &str, list: Markup) -> Markup {
    html! { details open[length <= LISTED] { summary { (title) " (" (length) ")" } (list) } }
}

fn body(page: &ReportPage) -> Markup {
    let (report, log) = (&page.report, &page.log);
    let explained: HashSet<Index> = log.entries.iter().map(|entry| entry.index).collect();
    let faults = words::of_all(&report.faults);
    let others: Vec<&Finding> = report.findings.iter().filter(|finding| !finding.is_about_evidence()).collect();
    let is_wrong = |chart: &Chart| chart.parent.as_ref().is_some_and(|job| report.wrong_outside_filter.contains(job));
    let is_whole = report.complete && !log.others.iter().any(is_wrong) && report.lists_all_faults();
    html! {
        (tables(&faults, log, &explained))
        @for (i, chart) in log.found.iter().enumerate() {
            @let faults = faults.iter().filter(|(fault, _)| chart.parent.as_ref() == Some(&fault.key())).collect::<Vec<_>>();
            (parent(log, i + 1, chart, &faults, &explained))
        }
        @if !others.is_empty() { section { h2 { "Other findings" } (findings(others, &explained)) } }
        (cluster(log))
        @if !log.others.is_empty() {
            section {
                h2 { "Parent jobs" }
                (folding(log.others.len(), if is_whole { "Always counted right" } else { "Without a listed fault" }, html! {
                    @for (i, chart) in log.others.iter().enumerate() {
                        (parent(log, log.found.len() + i + 1, chart, &[], &explained))
                    }
                }))
            }
        }
        (entries(page))
        (about(page))
    }
}

/// One row for each job that is or was counted wrong. Many that healed are folded.
fn tables(faults: &[WordedFault<'_>], log: &LogView, explained: &EntrySet) -> Markup {
    let mut rows: Vec<(&WordedFault<'_>, usize)> = Vec::new();
    for fault in faults {
        match rows.iter_mut().find(|((known, _), _)| known.key() == fault.0.key()) {
            Some((_, more)) => *more += 1,
            None => rows.push((fault, 0)),
        }
    }
    let wrong_now = rows.partition_point(|((fault, _), _)| fault.wrong_now);
    let (open, folded) = rows.split_at(if rows.len() > 2 * LISTED { wrong_now } else { rows.len() });
    html! {
        @if !open.is_empty() { (table(open, log, explained)) }
        @if !folded.is_empty() {
            details { summary { (folded.len()) " jobs were counted wrong and healed" } (table(folded, log, explained)) }
        }
    }
}

fn table(rows: &[(&WordedFault<'_>, usize)], log: &LogView, explained: &EntrySet) -> Markup {
    let place = |fault: &Fault| log.found.iter().position(|chart| chart.parent.as_ref() == Some(&fault.key()));
    html! {
        table.faults {
            thead { tr { @for column in ["Job", "Now", "Should be", "Since", "Why", "State"] { th { (column) } } } }
            tbody { @for ((fault, words), more) in rows { tr {
                @let name = job_name(&fault.key());
                th scope="row" {
                    @match place(fault) {
                        Some(i) => a href=(format!("#job-{}", i + 1)) { (visible(&name)) },
                        None => (visible(&name)),
                    }
                }
                @let counts = wrong_counts(fault);
                td data-label="Now" { @for (name, count) in &counts {
                    div.bad[fault.wrong_now] { (visible(name)) @if !fault.wrong_now { " was" } " " (signed(count.now)) }
                } }
                td data-label="Should be" { @for (name, count) in &counts {
                    div { @if name == "Dead" { "at least " } (signed(count.should_be)) }
                } }
                td data-label="Since" { (sentence(words.since.trim_start_matches("since ").trim_start_matches("from "), explained)) }
                td data-label="Why" { (reason(fault)) }
                td data-label="State" {
                    @if fault.wrong_now { strong.bad { "✗ wrong now" } } @else { span.good { "✓ healed" } }
                    @if *more > 0 { div.quiet { (more) " more below" } }
                }
            } } }
        }
    }
}

/// The counters of children and of task groups that were wrong to the end of a fault.
fn wrong_counts(fault: &Fault) -> Vec<(String, WrongCount)> {
    let of_group = |(group, counts): (&_, &std::collections::BTreeMap<&'static str, WrongCount>)| {
        counts.iter().map(|(name, count)| (format!("{group}: {name}"), *count)).collect::<Vec<_>>()
    };
    let counters = fault.counters.iter().map(|(name, count)| ((*name).to_owned(), *count));
    counters.chain(fault.groups.iter().flat_map(of_group)).filter(|(_, count)| count.now != count.should_be).collect()
}

/// The cause in a few words.
fn reason(fault: &Fault) -> &'static str {
    match fault.causes.first().map_or("", |cause| cause.first.rule.description()) {
        _ if words::is_restored(fault) => "A snapshot restore brought back the wrong count",
        "" => "No known bug explains it",
        reason => reason.trim_end_matches('.'),
    }
}

/// The charts of a parent, and beside them what is wrong with it. Other jobs have no charts.
fn parent(log: &LogView, number: usize, chart: &Chart, faults: &[&WordedFault<'_>], explained: &EntrySet) -> Markup {
    let is_open = faults.iter().any(|(fault, _)| fault.wrong_now) || (!faults.is_empty() && log.found.len() <= 3);
    let near = faults.first().and_then(|(fault, _)| close_up(log, chart, fault));
    let cards = html! { @for (fault, words) in faults { (card(fault, words, faults.len() == 1, explained)) } };
    html! {
        details.job open[is_open] {
            summary id=(format!("job-{number}")) {
                h3 { (visible(&chart.name())) }
                span.quiet { @match chart.changes.last().map(|change| change.counts) {
                    Some(Some(counts)) => @for (i, (name, count)) in chart.lanes().iter().zip(counts).enumerate() {
                        @if i > 0 { ", " } (name) " " (signed(count))
                    },
                    Some(None) => "no longer exists",
                    None => "",
                } }
            }
            @if chart.changes.is_empty() { (cards) } @else {
                div.beside {
                    div {
                        (chart::figure(log, number, chart, chart::ChartView { range: log.range, caption: "The whole log," }))
                        @if !faults.is_empty() { (legend()) }
                        @if let Some(range) = near {
                            (chart::figure(log, number, chart, chart::ChartView { range, caption: "Close-up," }))
                        }
                        (data::track(number, &chart.changes))
                    }
                    div { (cards) (changes(chart, near.unwrap_or(log.range))) }
                }
            }
        }
    }
}

/// The stretch around the beginning of a fault and its leader election; `None` where that shows nothing more.
fn close_up(log: &LogView, chart: &Chart, fault: &Fault) -> IndexSpan {
    /// An election further away is no part of the picture.
    const NEAR: u64 = 200;
    let at = fault.since.at.index;
    let election = fault.leader_change.as_ref().map(|change| change.at.index);
    let from = election.filter(|index| index.0 + NEAR >= at.0).unwrap_or(at);
    let margin = (at.0.saturating_sub(from.0) / 3).max(20);
    let (first, last) = log.range;
    let range = (Index(from.0.saturating_sub(margin)).max(first), Index(at.0.saturating_add(margin)).min(last));
    let changes = chart.changes.iter().filter(|change| change.index >= range.0 && change.index <= range.1).count();
    let is_closer = 2 * range.1.0.saturating_sub(range.0.0) < last.0.saturating_sub(first.0);
    (is_closer && changes > 1).then_some(range)
}

/// One fault. One that healed is folded, unless it is the only one.
fn card(fault: &Fault, words: &FaultWords, is_only: bool, explained: &EntrySet) -> Markup {
    let name = format!("{}: ", job_name(&fault.key()));
    let title = words.headline.strip_prefix(&name).unwrap_or(&words.headline);
    let text = html! {
        p.quiet { (sentence(&words.since, explained)) }
        @for text in words.explanation.iter().chain(&words.remedy) { p { (sentence(text, explained)) } }
    };
    html! {
        @if fault.wrong_now {
            article.card.error { h4 { (visible(title)) } (text) }
        } @else {
            details.card open[is_only] { summary { span.good { "✓ healed" } " " (visible(title)) } (text) }
        }
    }
}

/// Findings about anything else than counts, under their headings.
fn findings(mut findings: Vec<&Finding>, explained: &EntrySet) -> Markup {
    let heading = |finding: &&Finding| words::heading(finding.kind);
    findings.sort_by_key(heading);
    html! {
        @for findings in findings.chunk_by(|a, b| heading(a) == heading(b)) {
            (folding(findings.len(), findings.first().map_or("", heading), html! {
                ul { @for finding in findings { li { (sentence(&words::finding(finding), explained)) } } }
            }))
        }
    }
}

fn legend() -> Markup {
    html! {
        p.legend {
            span { span.key.negative {} " below zero" }
            span { span.key.drift {} " differs from the children that exist" }
            span { span.key.leader {} " leader election" }
            span { span.key.at {} " a count goes wrong" }
        }
    }
}

/// The changes within a range as rows, for whoever cannot see or hover over the chart.
fn changes(chart: &Chart, (from, to): (Index, Index)) -> Markup {
    let changes = &chart.changes;
    let within: Vec<_> = changes.iter().filter(|change| change.index >= from && change.index <= to).collect();
    html! {
        details.rows {
            summary { "Entries " (from) " to " (to) " as a table" }
            @if within.len() > ROWS { p.quiet { "The first " (ROWS) " of " (within.len()) " changes." } }
            table {
                thead { tr { th.n { "Entry" } th { "Type" } th { "Child" } @for name in chart.lanes() { th.n { (name) } } } }
                tbody { @for change in within.iter().take(ROWS) { tr {
                    td.n { (change.index) }
                    td { (visible(&change.entry)) }
                    td { (change.child.as_deref().map(visible).unwrap_or_default()) }
                    @for count in change.counts.iter().flatten() { td.n.bad[*count < 0] { (signed(*count)) } }
                } } }
            }
        }
    }
}

/// The whole cluster along the log, and what fills the log.
fn cluster(log: &LogView) -> Markup {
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
                        (bars("What fills the log", &log.types, |tally| tally.bytes))
                        (bars("The busiest jobs", &log.jobs, |tally| tally.entries))
                    }
                }
            }
        }
    }
}

/// A list with a bar for each row, as long as `size` says.
fn bars(title: &str, rows: &[(String, EntryTally)], size: impl Fn(&EntryTally) -> u64) -> Markup {
    let longest = rows.first().map_or(1, |(_, tally)| size(tally)).max(1) as f64;
    html! {
        table.bars {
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

/// The entries behind the findings, explained as `raftscope why` does.
fn entries(page: &ReportPage) -> Markup {
    let entries = &page.log.entries;
    html! {
        @if !entries.is_empty() {
            section {
                h2 { "The entries behind it" }
                (folding(entries.len(), "What they carried and changed", html! { @for entry in entries { (explained(entry)) } }))
            }
        }
    }
}

fn explained(entry: &ExplainedEntry) -> Markup {
    let mut lines = entry.lines.iter().map(|line| brief(&visible(line)));
    html! {
        details.entry {
            summary { (lines.next().unwrap_or_default()) }
            // Browsers unfold what a link points into.
            div id=(format!("entry-{}", entry.index)) {
                ul { @for line in lines { li { (line) } } }
                @if entry.changes.is_empty() {
                    p.quiet { "It changed nothing." }
                } @else {
                    div.wide tabindex="0" role="region" aria-label=(format!("What entry {} changed", entry.index)) { table {
                        thead { tr { @for column in ["Table", "Row", "Change", "Field", "Before", "After"] { th { (column) } } } }
                        tbody { @for row in &entry.changes { tr { @for cell in row { td { (visible(cell)) } } } } }
                    } }
                }
                @if entry.left_out > 0 {
                    p.quiet { (entry.left_out) " more changes: " code { "raftscope why " (entry.index) } }
                }
            }
        }
    }
}

/// Where the answers come from, and what is not on the page.
fn about(page: &ReportPage) -> Markup {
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
    let also = match evidence.rules_also_possible.as_slice() {
        [] => String::new(),
        others => format!("; {} would answer otherwise", others.join(", ")),
    };
    html! {
        section {
            h2 { "About this page" }
            dl.facts {
                (fact("Evidence", format!("{} ({})", visible(&evidence.path), evidence.store)))
                (fact("Entries", entries))
                @if page.report.nothing_checked != Some(NothingChecked::NoEntries) {
                    (fact("Replayed from", base))
                    (fact("As Nomad", format!("{}, from the {}{also}", page.report.version_words, evidence.rules_from)))
                }
                @if evidence.rejected > 0 { (fact("Refused by Nomad", format!("{} entries", evidence.rejected))) }
                @if evidence.undecodable > 0 { (fact("Undecodable", format!("{} entries", evidence.undecodable))) }
                @if !page.secrets_shown { (fact("Secrets", "hidden".into())) }
            }
            @if !page.left_out.is_empty() {
                p { "Left out to keep the page small:" }
                ul { @for text in &page.left_out { li { (sentence(text, &HashSet::new())) } } }
            }
        }
    }
}
