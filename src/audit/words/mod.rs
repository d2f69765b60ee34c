//! Puts faults and findings into words, for every output that people read.
//!
//! Names appear as the log has them, so the caller must escape any control characters. `facts.rs` describes a fault
//! with labelled facts and a table, and [`FaultWords`] has the same in paragraphs, for formats without a layout.

mod cause;
#[doc(hidden)]
pub mod facts;
mod headline;
#[doc(hidden)]
pub mod names;
mod negatives;
mod period;
pub(crate) mod prose;
mod repair;
#[doc(hidden)]
pub mod rows;
#[doc(hidden)]
pub mod verdict;

pub(crate) use self::cause::entry_clause;
use self::cause::{explanation, has_same_causes, is_unknown, short_explanation, without_recount};
pub(crate) use self::headline::{headline, wrong_counts};
use self::names::{JobNames, named_job};
pub(crate) use self::negatives::first_negatives;
#[doc(hidden)]
pub use self::negatives::negative_sentence;
use self::negatives::repeated_negatives;
use self::period::{dated, dated_count};
pub(crate) use self::period::{period, since, unknown_result};
use self::prose::Prose;
#[doc(hidden)]
pub use self::repair::unverified_remedy;
pub(crate) use self::repair::{RECONCILE_SIDE_EFFECT, remedy, unverified_remedy_of};
use self::repair::{commit_warning, upgrade_advice};
use self::verdict::ScopedVerdict;
use super::answer::scope::AuditScope;
use super::detect::cause::error_in_words;
use super::detect::entries::IN_JSON_TEXT;
use super::fault::Fault;
use super::finding::{Counter, Finding, FindingKind};
use super::report::AuditReport;
use super::restore;
use crate::types::JobKey;

/// The description of a fault, in the order in which somebody who sees a wrong count wants to read it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FaultWords {
    /// A line such as `horizontal_hey: Running is -18, should be 0`.
    pub headline: String,
    pub since: String,
    /// Each item is a paragraph of one or a few sentences.
    pub explanation: Vec<String>,
    pub remedy: Vec<String>,
}

impl FaultWords {
    /// Describes a fault. `like` names a job whose fault has the same cause and has already been explained.
    pub fn of(fault: &Fault, like: Option<&str>) -> Self {
        let headline = headline(fault);
        let since = since(fault).to_string();
        let mut explanation = explanation(fault, like);
        if like.is_some() {
            return FaultWords { headline, since, explanation, remedy: Vec::new() };
        }
        if let Some(sentence) = without_recount(fault) {
            explanation.push(sentence.to_owned());
        }
        let mut remedy = remedy(fault);
        if let Some(warning) = commit_warning(fault) {
            remedy.push(warning);
        }
        FaultWords { headline, since, explanation, remedy }
    }

    pub fn text(&self) -> String {
        let first = [&self.headline, &self.since];
        first.into_iter().chain(&self.explanation).chain(&self.remedy).cloned().collect::<Vec<_>>().join("\n")
    }
}

/// Describes several faults. Faults with the same cause share one explanation.
pub fn of_all<'f>(faults: impl IntoIterator<Item = &'f Fault>) -> Vec<(&'f Fault, FaultWords)> {
    let mut explained: Vec<&Fault> = Vec::new();
    let mut all = Vec::new();
    for fault in faults {
        let like = explained.iter().find(|earlier| has_same_causes(earlier, fault) && earlier.remedy == fault.remedy);
        let like = like.map(|earlier| job_name(&earlier.key()));
        // Two unknown causes need not be the same.
        if like.is_none() && !fault.causes.is_empty() && !fault.causes.iter().any(is_unknown) {
            explained.push(fault);
        }
        all.push((fault, FaultWords::of(fault, like.as_deref())));
    }
    all
}

/// Returns true if the restore of a backup brought the fault back.
pub(crate) fn is_restored(fault: &Fault) -> bool {
    fault.causes.first().is_some_and(|cause| restore::is_at(&cause.first.at))
}

/// Returns the job's name, with its namespace unless that is `default`.
pub fn job_name(job: &JobKey) -> String {
    crate::cluster::words::short_job_name(job)
}

/// Returns a clause such as `the error of Running changed from 1 too low to 3 too low`.
pub(crate) fn changed_error(counter: Counter, before: i64, after: i64) -> String {
    let words = |error| if error == 0 { "none".to_owned() } else { error_in_words(error) };
    format!("the error of {} changed from {} to {}", counter.name(), words(before), words(after))
}

/// Returns the first numbers of a finding about a counter, or a word for them if they are unknown.
pub(super) fn first_count(finding: &Finding) -> String {
    match (finding.kind, finding.stored.zip(finding.recount), finding.value) {
        (_, Some((stored, recount)), _) => format!("{stored}, should be {recount}"),
        (FindingKind::Negative, _, Some(value)) => value.to_string(),
        (FindingKind::Negative, _, None) => "negative".to_owned(),
        (_, _, Some(error)) => error_in_words(error),
        (_, _, None) => "wrong".to_owned(),
    }
}

/// Returns a list such as `a, b and c`, with `and` as its conjunction. A long list ends with the number of the rest.
pub(super) fn list(names: impl IntoIterator<Item = impl ToString>, and: &str) -> String {
    const SHOWN: usize = 6;
    let mut names: Vec<String> = names.into_iter().map(|name| name.to_string()).collect();
    if names.len() > SHOWN + 1 {
        let more = names.len() - SHOWN;
        names.truncate(SHOWN);
        names.push(format!("{more} more"));
    }
    match names.split_last() {
        Some((last, first)) if !first.is_empty() => format!("{} {and} {last}", first.join(", ")),
        _ => names.concat(),
    }
}

/// Says in one line what was wrong, when, and why.
pub fn summary(fault: &Fault) -> String {
    let mut sentences = vec![short_explanation(fault)];
    sentences.extend(first_negatives(fault));
    format!("{}, {}. {}", headline(fault), since(fault), sentences.join(" "))
}

/// Returns the heading under which the findings of this kind are listed, if they are not part of a fault.
pub fn heading(kind: FindingKind) -> &'static str {
    match kind {
        FindingKind::RejectedEntry => "Refused entries",
        FindingKind::Orphan => "Orphans",
        FindingKind::StatusMismatch | FindingKind::SummaryShape => "Odd jobs",
        FindingKind::RestartBelowThreshold => "Restarts",
        FindingKind::Negative | FindingKind::Drift | FindingKind::GroupDrift => "Counts that nobody sees",
        _ => "Problems in the log",
    }
}

/// Describes one finding: where it is, what is wrong, and the cause.
pub fn finding(finding: &Finding) -> String {
    finding_prose(finding).to_string()
}

/// Works like [`finding`], for an answer in which two jobs can have the same usual name.
#[doc(hidden)]
pub fn finding_among(finding: &Finding, names: &JobNames) -> String {
    named_finding_prose(finding, names).to_string()
}

pub(crate) fn finding_prose(finding: &Finding) -> Prose {
    named_finding_prose(finding, &JobNames::default())
}

fn named_finding_prose(finding: &Finding, names: &JobNames) -> Prose {
    // If either end of a gap is known, its detail already says which entries are missing. In JSON, it has the line.
    if let (FindingKind::Gap, Some(detail)) = (finding.kind, &finding.detail)
        && (finding.last_index.is_some()
            || &*finding.at.entry == IN_JSON_TEXT
            || detail.contains(&format!("entry {} ", finding.at.index)))
    {
        return detail.as_str().into();
    }
    let dated = if finding.counter.is_some() { dated_count } else { dated };
    let entries = match (finding.last_index, finding.end()) {
        (Some(last), _) if last != finding.at.index => format!("entries {} to {last}", finding.at.index).into(),
        (_, Some(until)) => dated(&(&finding.at).into()).then(format!(" until {until}")),
        _ => dated(&(&finding.at).into()),
    };
    let job = named_job(finding).map(|job| names.of(&job) + ": ");
    let group = finding.group.as_ref().map(|group| format!("group {group}, ")).unwrap_or_default();
    let what = match (finding.counter, &finding.detail) {
        (Some(counter), _) => format!("{group}{counter} is {}", first_count(finding)),
        (None, Some(detail)) => detail.clone(),
        (None, None) => finding.kind.words(),
    };
    let cause = finding.cause.as_ref().map(|cause| format!(". {}", cause.detail)).unwrap_or_default();
    let symptom = entries.then(format!(": {}{what}", job.unwrap_or_default()));
    symptom.then(Prose::mentioning(&cause, &finding.entries().collect()))
}

/// Returns a line such as `1 job is counted wrong now. 3,045 entries, replayed as Nomad 1.0.5.`
pub fn totals(report: &AuditReport) -> String {
    ScopedVerdict { report, scope: &AuditScope::default() }.totals()
}

/// Returns a number with commas between its thousands, such as `3,045`.
pub(super) fn number(n: usize) -> String {
    if n < 1000 { n.to_string() } else { format!("{},{:03}", number(n / 1000), n % 1000) }
}
