//! Lays out the audit's report as text: the faults, then the other findings, and then the verdict.

use std::fmt::Write;

use raftscope::audit::fault::Fault;
use raftscope::audit::finding::Finding;
use raftscope::audit::report::{AuditReport, FailOn};
use raftscope::audit::words;
use raftscope::audit::words::verdict::ScopedVerdict;
use raftscope::render::text::{hanging, visible, wrapped};
use raftscope::render::{Style, Tone, table};
use raftscope::run::auditor::AuditAnswer;

use crate::cli::output::terminal;

/// Longer lines are hard to read.
const MAX_WIDTH: usize = 100;

/// Without `--all`, a heading lists at most this many findings.
const MAX_FINDINGS: usize = 5;

/// Returns the whole report. The verdict is at the end, and also at the top if the report is longer than the screen.
pub fn report(answer: &AuditAnswer, fail_on: FailOn, all: bool, style: &Style) -> String {
    let report = answer.listed();
    let has_known_faults = fail_on == FailOn::New || report.has_baseline;
    let is_new = |fault: &Fault| has_known_faults && fail_on.fails_by(fault);
    let mut explained: Vec<_> = report.faults.iter().filter(|fault| fault.wrong_now || all).collect();
    explained.sort_by_key(|fault| !is_new(fault));
    let mut text = faults(explained, is_new, answer, style);
    text += &hint(report, style);
    if all {
        text += &repeated_negatives(answer, style);
    }
    if !all && report.faults.iter().any(|fault| !fault.wrong_now) {
        for fault in report.faults.iter().filter(|fault| !fault.wrong_now) {
            let summary = format!("{}: {}", fault.ending(), words::summary(fault));
            text += &hanging(&visible(&summary), style.width.map(|width| width.min(MAX_WIDTH))).join("\n");
            text.push('\n');
        }
        text.push('\n');
    }
    let listed = report.findings.iter().filter(|finding| all || fail_on.lists(finding));
    // If --limit has removed findings, a note counts them. A second count in this list would be too low.
    let is_limited = answer.report().findings.len() > report.findings.len();
    other_findings(&mut text, listed, all || is_limited, style);
    if let Some(job) = answer.job_summary() {
        text += &super::summary::text(job, style);
    }
    let totals = verdict(answer.scoped_verdict(), style);
    let fills_screen = style.width.is_some() && terminal::height().is_some_and(|height| text.lines().count() >= height);
    if fills_screen { format!("{totals}\n{text}{totals}") } else { text + &totals }
}

/// Returns the report for the front page, where healed faults appear only in the totals. If `open_problems` is given,
/// as in `2 errors`, the totals mention it so that they do not read as an all-clear.
pub fn overview(answer: &AuditAnswer, open_problems: Option<&str>, style: &Style) -> String {
    let verdict = answer.scoped_verdict();
    let report = answer.report();
    let mut text = faults(report.faults.iter().filter(|fault| fault.wrong_now), |_| false, answer, style);
    text += &hint(report, style);
    other_findings(&mut text, report.findings.iter().filter(|finding| FailOn::default().lists(finding)), false, style);
    let lines = match open_problems {
        Some(problems) if verdict.is_all_clear() => vec![format!("Open now: {problems}. {}", verdict.details())],
        Some(problems) => vec![format!("Open now: {problems}."), verdict.totals()],
        None => vec![verdict.totals()],
    };
    for sentences in lines.into_iter().chain(verdict.missing_evidence()).chain(verdict.json_limits()) {
        line(&mut text, 0, &sentences, style);
    }
    text
}

/// Lists the faults whose counters went below zero again. The explanation of a fault has only the first time.
fn repeated_negatives(answer: &AuditAnswer, style: &Style) -> String {
    let report = answer.listed();
    let may_lack_some = !report.complete || !answer.scoped_verdict().omissions().is_empty();
    let mut text = String::new();
    for fault in &report.faults {
        if let Some(sentence) = words::repeated_negatives(fault, may_lack_some) {
            line(&mut text, 2, &format!("{}: {sentence}", words::job_name(&fault.key())), style);
        }
    }
    if text.is_empty() { text } else { format!("Counts that went below zero again:\n{text}\n") }
}

fn hint(report: &AuditReport, style: &Style) -> String {
    let Some(hint) = words::unverified_remedy(report) else { return String::new() };
    let mut text = String::new();
    line(&mut text, 2, &format!("Hint: {hint}"), style);
    text + "\n"
}

/// Explains each fault in a few paragraphs. Faults with the same cause share its explanation.
pub fn faults<'f>(
    faults: impl IntoIterator<Item = &'f Fault>,
    is_new: impl Fn(&Fault) -> bool,
    answer: &AuditAnswer,
    style: &Style,
) -> String {
    let mut text = String::new();
    for (fault, words) in words::of_all_with(faults, answer.negative_children()) {
        let words = answer.scoped_verdict().fit_advice(fault, words);
        let ending = format!("{}:", fault.ending());
        let (sign, tone) = match (fault.wrong_now, fault.is_harmless()) {
            (true, false) => ("✗", Tone::Bad),
            (true, true) => ("!", Tone::Doubtful),
            (false, _) => (ending.as_str(), Tone::Dim),
        };
        // The sign is painted after the line is wrapped, because the codes of its colour would count as columns.
        let mut headline = String::new();
        let mark = if is_new(fault) { "new: " } else { "" };
        line(&mut headline, 2, &format!("{sign} {mark}{}", words.headline), style);
        text.push_str(&table::painted(sign, tone, style.color));
        text.push_str(headline.trim_start().strip_prefix(sign).unwrap_or(&headline));
        line(&mut text, 2, &words.since, style);
        for part in [&words.explanation, &words.remedy].into_iter().filter(|part| !part.is_empty()) {
            text.push('\n');
            for sentences in part {
                line(&mut text, 2, sentences, style);
            }
        }
        text.push('\n');
    }
    text
}

/// Adds the findings that are not about counts, under their headings.
pub fn other_findings<'f>(
    text: &mut String,
    findings: impl IntoIterator<Item = &'f Finding>,
    all: bool,
    style: &Style,
) {
    let heading = |finding: &Finding| words::heading(finding.kind);
    let mut findings: Vec<&Finding> = findings.into_iter().collect();
    findings.sort_by_key(|finding| heading(finding));
    for findings in findings.chunk_by(|a, b| heading(a) == heading(b)) {
        line(text, 0, &format!("{}:", findings.first().map_or("", |finding| heading(finding))), style);
        let shown = if all { findings.len() } else { MAX_FINDINGS };
        for finding in findings.iter().take(shown) {
            line(text, 2, &words::finding(finding), style);
        }
        if findings.len() > shown {
            line(text, 2, &format!("{} more; use --all to list them", findings.len() - shown), style);
        }
        text.push('\n');
    }
}

/// Returns the last lines of the report.
pub fn verdict(verdict: ScopedVerdict<'_>, style: &Style) -> String {
    let mut text = String::new();
    for sentences in verdict.lines() {
        line(&mut text, 0, &sentences, style);
    }
    text
}

/// Adds sentences in wrapped lines. A line without an indent is wrapped only on a terminal.
pub(super) fn line(text: &mut String, indent: usize, words: &str, style: &Style) {
    let longest = if indent == 0 && style.width.is_none() { usize::MAX } else { MAX_WIDTH };
    let width = style.width.map_or(longest, |width| width.min(longest)).saturating_sub(indent).max(20);
    for line in wrapped(&with_unbreakable_commands(&visible(words)), Some(width)) {
        let _ = writeln!(text, "{:indent$}{}", "", line.replace('\u{a0}', " "));
    }
}

/// Replaces the spaces between backticks with no-break spaces. People copy commands, so each must stay on one line.
fn with_unbreakable_commands(text: &str) -> String {
    let mut parts: Vec<String> = text.split('`').map(str::to_owned).collect();
    for command in parts.iter_mut().skip(1).step_by(2) {
        *command = command.replace(' ', "\u{a0}");
    }
    parts.join("`")
}
