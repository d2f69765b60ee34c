//! Puts faults and findings into words, for every output that people read.
//!
//! Names appear as the log has them, so the caller must escape any control characters. Where several faults have the
//! same cause, only the first is explained in full; the parameter `like` names its job for the others.

mod headline;
mod negatives;
pub(crate) mod prose;
#[doc(hidden)]
pub mod verdict;

use std::collections::HashSet;

pub(crate) use self::headline::{headline, wrong_counts};
use self::negatives::cause_with_negative;
pub(crate) use self::negatives::first_negatives;
#[doc(hidden)]
pub use self::negatives::{negative_sentence, repeated_negatives};
use self::prose::Prose;
use self::verdict::ScopedVerdict;
use super::answer::scope::AuditScope;
use super::detect::cause::{entry_with_sender, error_in_words, is_collection, registered_with_status};
use super::detect::entries::IN_JSON_TEXT;
use super::fault::negative;
use super::fault::negative::NegativeChildren;
use super::fault::{DatedEntry, Fault, FaultCause, FaultEnd};
use super::finding::{Cause, Counter, Finding, FindingKind, Rule};
use super::mechanism::Mechanism;
use super::remedy::{self, Remedy, RemedyCheck};
use super::report::{AuditReport, LEDGER};
use super::restore;
use crate::cluster::words::times::TimeStyle;
use crate::cluster::words::{capitalized, times};
use crate::entry::message_type::short;
use crate::replay::clock::{EntryRef, TimeSource};
use crate::replay::committed::Committed;
use crate::types::{JobKey, Term, Version};

pub(crate) const RECONCILE_SIDE_EFFECT: &str =
    "The command also lowers Dead of every parent job to the dead children that still exist.";

const HARMLESS: &str = "This is harmless and needs no repair. It ends when Nomad garbage-collects the old children.";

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
        FaultWords::with_negatives(fault, like, &NegativeChildren::default())
    }

    fn with_negatives(fault: &Fault, like: Option<&str>, negatives: &NegativeChildren) -> Self {
        let headline = headline(fault);
        let since = since(fault).to_string();
        let mut explanation = explanation(fault, like, negatives);
        if like.is_some() {
            return FaultWords { headline, since, explanation, remedy: Vec::new() };
        }
        if fault.findings.iter().all(|finding| finding.kind == FindingKind::Negative) {
            explanation.push("A count below zero is wrong even without a recount.".to_owned());
        }
        let mut remedy = remedy(fault);
        if !remedy.is_empty()
            && !fault.is_harmless()
            && let Some(warning) = commit_warning(fault)
        {
            remedy.push(warning);
        }
        FaultWords { headline, since, explanation, remedy }
    }

    /// Adds the sentences of the explanation to `said`. If the fault of the job `like` also has an unknown cause, this
    /// leaves out the repair and the sentences that were in `said` already.
    fn without_repetition(mut self, like: Option<&str>, said: &mut HashSet<String>) -> Self {
        for paragraph in &mut self.explanation {
            let mut kept = Vec::new();
            for sentence in paragraph.split_inclusive(". ").map(str::trim_end) {
                let is_new = said.insert(sentence.to_owned());
                if is_new || like.is_none() {
                    kept.push(sentence);
                }
            }
            *paragraph = kept.join(" ");
        }
        if let Some(like) = like {
            let advice = if self.remedy.is_empty() {
                String::new()
            } else {
                format!(" The advice for {like} applies here too.")
            };
            self.explanation.retain(|paragraph| !paragraph.is_empty());
            self.explanation.insert(0, format!("The cause of this fault is not fully known.{advice}"));
            self.remedy.clear();
        }
        self
    }

    pub fn text(&self) -> String {
        let first = [&self.headline, &self.since];
        first.into_iter().chain(&self.explanation).chain(&self.remedy).cloned().collect::<Vec<_>>().join("\n")
    }
}

/// Describes several faults. Faults with the same cause share one explanation.
pub fn of_all<'f>(faults: impl IntoIterator<Item = &'f Fault>) -> Vec<(&'f Fault, FaultWords)> {
    of_all_with(faults, &NegativeChildren::default())
}

/// Describes several faults, as [`of_all`] does. `negatives` has the children behind the negative counts, which lets an
/// explanation name its entry just once.
#[doc(hidden)]
pub fn of_all_with<'f>(
    faults: impl IntoIterator<Item = &'f Fault>,
    negatives: &NegativeChildren,
) -> Vec<(&'f Fault, FaultWords)> {
    let mut explained: Vec<&Fault> = Vec::new();
    let mut said = HashSet::new();
    let mut all = Vec::new();
    for fault in faults {
        let like = explained.iter().find(|earlier| has_same_causes(earlier, fault) && earlier.remedy == fault.remedy);
        let like = like.map(|earlier| job_name(&earlier.key()));
        let mut words = if can_share(fault) {
            FaultWords::with_negatives(fault, like.as_deref(), negatives)
        } else {
            FaultWords::with_negatives(fault, None, negatives).without_repetition(like.as_deref(), &mut said)
        };
        if like.is_none() {
            explained.push(fault);
        }
        // The first sentence of a remedy is always kept. Each further one appears only once in all faults.
        for sentence in std::mem::take(&mut words.remedy) {
            if said.insert(sentence.clone()) || words.remedy.is_empty() {
                words.remedy.push(sentence);
            }
        }
        all.push((fault, words));
    }
    all
}

fn has_same_causes(a: &Fault, b: &Fault) -> bool {
    let kind = |cause: &FaultCause| (cause.first.mechanism(), is_collection(&cause.first.at));
    a.is_harmless() == b.is_harmless() && a.causes.iter().map(kind).eq(b.causes.iter().map(kind))
}

/// Returns true if the fault's explanation can stand for those of other jobs. Two unknown causes need not be the same.
fn can_share(fault: &Fault) -> bool {
    let is_unknown =
        |cause: &FaultCause| matches!(cause.first.mechanism(), Mechanism::Rule(Rule::Base | Rule::Unexplained));
    !fault.causes.is_empty() && !fault.causes.iter().any(is_unknown)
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

/// Returns the time of an entry with a comma after it, or nothing if it is unknown.
fn time_before(entry: &DatedEntry) -> Prose {
    Prose::from(entry.time.map(|at| format!("{}, ", times::of_entry(at))).unwrap_or_default())
}

/// Returns a phrase such as `about 2021-01-18 03:35:18, entry 1609 (term 3, JobRegister)`.
fn dated(entry: &DatedEntry) -> Prose {
    let time = time_before(entry);
    let at = &entry.at;
    let term = if at.term > Term(0) { format!("term {}, ", at.term) } else { String::new() };
    let kind = match &*at.entry {
        "snapshot" => return time.then("the snapshot at entry ").entry(at.index),
        restore::NAME => return time.then(format!("the snapshot restore at index {}", at.index)),
        "" => String::new(),
        name if name.parse::<u8>().is_ok() => format!(" ({term}type {name})"),
        name => format!(" ({term}{})", short(name)),
    };
    time.then("entry ").entry(at.index).then(kind)
}

/// Dates a wrong count. If it was first seen in a state, that state need not be a snapshot: it can be reconstructed.
fn dated_count(entry: &DatedEntry) -> Prose {
    if !entry.at.is_state() {
        return dated(entry);
    }
    let bound = match entry.time {
        Some(at) if at.time_from == Some(TimeSource::Body) => format!(" (no later than {})", times::of_entry(at)),
        Some(at) => format!(" (no later than {})", TimeStyle::Full.of(at.time)),
        None => String::new(),
    };
    Prose::from("entry ").entry(entry.at.index).then(" or earlier").then(bound)
}

/// Says when the count went wrong, when that showed as a negative number, and whether a restore ended it.
pub(crate) fn since(fault: &Fault) -> Prose {
    let preposition = match &fault.until {
        Some(FaultEnd::Entry(_)) if fault.since.at.is_state() => "from ",
        Some(FaultEnd::Entry(until)) if fault.since.time.is_some() && until.time.is_some() => "from ",
        Some(FaultEnd::Entry(_)) => "",
        Some(FaultEnd::Between { .. }) | None => "since ",
    };
    Prose::from(preposition).then(period(fault))
}

/// Returns the words of [`FaultWords::since`] without their preposition, for a column whose heading replaces it.
pub(crate) fn period(fault: &Fault) -> Prose {
    let mut words = period_words(fault);
    for finding in fault.later_negatives() {
        let became = if fault.has_seen_all_before(finding) { "first went negative at" } else { "went negative at" };
        let counter = finding.counter.unwrap_or_default();
        words = words.then(format!("; {counter} {became} ")).then(dated_count(&(&finding.at).into()));
    }
    if matches!(&fault.until, Some(FaultEnd::Entry(until)) if restore::is_at(&until.at)) {
        words = words.then("; the snapshot restore ended it");
    }
    words
}

/// Returns a clause for a fault that is not known to have healed, although its counts were replaced.
pub(crate) fn unknown_result(fault: &Fault) -> Option<String> {
    let index = fault.unknown_from()?;
    Some(format!("the counts were replaced at entry {index}, and only a snapshot could show whether they were right"))
}

/// Names the entry at which a fault began, and its time. For a healed fault, it names both ends.
fn period_words(fault: &Fault) -> Prose {
    let undated = if fault.since.time.is_none() { "; the log does not say when" } else { "" };
    if let Some(clause) = unknown_result(fault) {
        return dated_count(&fault.since).then(format!("; {clause}"));
    }
    let until = match &fault.until {
        Some(FaultEnd::Entry(until)) if fault.since.at.is_state() => {
            return dated_count(&fault.since).then(" to ").then(dated_count(until));
        }
        Some(FaultEnd::Entry(until)) => until,
        Some(FaultEnd::Between { between: (last, next) }) => {
            return dated_count(&fault.since).then(format!("; healed between entries {last} and {next}{undated}"));
        }
        // The explanation says which snapshot, printed state or cluster has shown the count.
        None if fault.since.at.is_state() => return dated_count(&fault.since),
        None => return dated(&fault.since).then(undated),
    };
    let ends = fault.since.time.zip(until.time);
    let times = ends.map(|(from, until)| format!("{}, ", times::span(from.time, until.time)));
    let named = |at: &EntryRef| match short(&at.entry) {
        "" => at.index.to_string(),
        "snapshot" => format!("{} (or earlier)", at.index),
        name => format!("{} ({name})", at.index),
    };
    format!("{}entries {} to {}{undated}", times.unwrap_or_default(), named(&fault.since.at), named(&until.at)).into()
}

/// Returns the paragraphs about the causes of a fault and about its first negative counts.
fn explanation(fault: &Fault, like: Option<&str>, negatives: &NegativeChildren) -> Vec<String> {
    let merged = cause_with_negative(fault, like.is_some(), negatives);
    let mut paragraphs = Vec::new();
    match (like, fault.causes.as_slice()) {
        (Some(like), causes) => {
            let same = if fault.wrong_now && !fault.is_harmless() { "cause and the repair are" } else { "cause is" };
            let description = match (&merged, causes) {
                (Some(merged), [first, ..]) => format!("{merged}{}", recurrence(first)),
                _ => short_explanation(fault),
            };
            paragraphs.push(format!("{description} The {same} the same as for {like}."));
        }
        (None, [first, later @ ..]) => {
            paragraphs.extend(cause_paragraphs(merged.as_ref().unwrap_or(&first.explanation), first, fault));
            paragraphs.extend(later.iter().flat_map(|cause| cause_paragraphs(&cause.explanation, cause, fault)));
        }
        (None, []) => {
            let index = fault.since.at.index;
            paragraphs.push(format!(
                "{} `raftscope why {index}` shows what entry {index} changed.",
                short_explanation(fault)
            ));
        }
    }
    if merged.is_none() {
        paragraphs.extend(first_negatives(fault));
    }
    paragraphs
}

/// Says what the guilty entry did, and who sent it.
fn short_explanation(fault: &Fault) -> String {
    let Some(cause) = fault.causes.first() else { return "No known bug explains it.".into() };
    // Only the whole explanation has the stop behind a collection, and the accessor that identifies a sender's token.
    let needs_explanation = cause.first.by.is_some() || is_collection(&cause.first.at);
    match entry_clause(&cause.first, fault) {
        Some(clause) if !needs_explanation => format!("{}.{}", capitalized(&clause), recurrence(cause)),
        _ => format!("{}{}", cause.explanation, recurrence(cause)),
    }
}

/// Says what the guilty entry did, with the sender of each act. Returns `None` if the mechanism is unknown.
pub(crate) fn entry_clause(cause: &Cause, fault: &Fault) -> Option<String> {
    let entry = entry_with_sender(cause.at.index, cause.by.as_deref());
    let child = negative::child_name(&fault.key(), cause.job.as_deref().unwrap_or_default());
    let Mechanism::Rule(rule) = cause.mechanism() else {
        let comma = if cause.by.is_some() { "" } else { "," };
        return Some(format!("after {entry}{comma} an allocation that had survived a purge went uncounted"));
    };
    let action = match rule {
        Rule::Base | Rule::Unexplained => return None,
        Rule::RegisterWithStatus => registered_with_status(child, cause.status.as_deref().unwrap_or_default()),
        Rule::DoublePending => format!("registered the child {child} together with its evaluation"),
        Rule::ParentRecreated => {
            let removed = if is_collection(&cause.at) { "garbage-collected" } else { "purged" };
            let mut drifts = fault.findings.iter().filter(|finding| finding.kind == FindingKind::Drift);
            let registration = drifts.find_map(|finding| finding.detail.as_deref());
            let registration = registration.unwrap_or("a later entry registered the job again");
            format!("{removed} the job while it had children, and {registration}")
        }
        Rule::StatusWithoutCount => format!("changed the status of the child {child}, but not the parent's counters"),
        Rule::ChildReregistered => {
            format!("registered the finished child {child} again, after its evaluations had been garbage-collected")
        }
        Rule::ReconcileMergedNamespaces => {
            "ran `nomad system reconcile summaries`, which also counted children in another namespace".to_owned()
        }
        Rule::LostParent => format!("registered the child {child} again without its ParentID"),
        Rule::CollectedWhileCounted => "collected allocations that the summary still counted".to_owned(),
    };
    Some(format!("{entry} {action}"))
}

/// Returns a sentence about the later entries with the same mechanism, with a space before it. It is empty without any.
fn recurrence(cause: &FaultCause) -> String {
    match cause.times {
        2.. if cause.first.rule == Rule::Base => {
            format!(
                " The backup restored at index {} had a wrong count too.",
                list(cause.entries.iter().skip(1), "and")
            )
        }
        0 | 1 => String::new(),
        2 => " 1 later entry did the same.".into(),
        n => format!(" {} later entries did the same.", number(n - 1)),
    }
}

/// Returns `description` with the cause's recurrence and proof, and a second paragraph if the cause is a known bug.
fn cause_paragraphs(description: &str, cause: &FaultCause, fault: &Fault) -> Vec<String> {
    let proof = match &cause.first.proof {
        Some(proof) => format!(" Confirmed: the count is correct in a replay with \"{}\".", proof.altered),
        None => String::new(),
    };
    let mut paragraphs = vec![format!("{description}{}{proof}", recurrence(cause))];
    let mut background = Vec::new();
    if let Some(bug) = cause.first.rule.known_bug() {
        background.push(format!("Known bug {bug}."));
    }
    // Only this mechanism has to do with elections.
    if cause.first.rule == Rule::RegisterWithStatus
        && let Some(change) = &fault.leader_change
    {
        background
            .push(format!("It usually follows a leader election; the last one was at entry {}.", change.at.index));
    }
    if !background.is_empty() {
        paragraphs.push(background.join(" "));
    }
    paragraphs
}

/// Returns a warning if the fault's first entry may never have been committed, so that the remedy may not be needed.
fn commit_warning(fault: &Fault) -> Option<String> {
    let index = fault.since.at.index;
    let is_unsure = fault.findings.first()?.committed == Some(Committed::Unknown);
    is_unsure.then(|| {
        format!(
            "But first look at a newer copy of the log: entry {index} is near the end of this one, and if it was never \
             committed, the cluster does not have this fault."
        )
    })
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

/// Says what to do about a fault. The list is empty if it has healed, or if no remedy could be checked.
pub(crate) fn remedy(fault: &Fault) -> Vec<String> {
    if fault.wrong_now && fault.is_harmless() {
        return vec![HARMLESS.to_owned()];
    }
    let Some(Remedy { command, checked, upgrade_first: upgrade, breaks, namesakes }) = &fault.remedy else {
        return Vec::new();
    };
    let when_to_run = if namesakes.is_empty() {
        String::new()
    } else {
        format!(
            " It ignores namespaces: run it when no job named {} has a pending or running child in any namespace.",
            list(namesakes, "or")
        )
    };
    let merged = fault.causes.iter().any(|cause| cause.first.rule == Rule::ReconcileMergedNamespaces);
    let mut words = match checked {
        RemedyCheck::BreaksOthers => {
            let jobs = list(breaks.iter().map(job_name), "and");
            vec![format!("Do not run `{command}` now: the counts of {jobs} would be wrong after it.{when_to_run}")]
        }
        RemedyCheck::DoesNotRepair => {
            vec![format!("`{command}` does no harm now, but does not repair this count either.{when_to_run}")]
        }
        RemedyCheck::Repairs => {
            let first = match upgrade {
                Some(version) => format!("To repair: upgrade to Nomad {version} or newer, then run `{command}`."),
                None if merged => format!(
                    "To repair: run `{command}` again. It works now because no job with this ID has a pending or running \
                     child in another namespace. To prevent it, do not use one job ID in two namespaces."
                ),
                None => format!("To repair: run `{command}`."),
            };
            vec![first, RECONCILE_SIDE_EFFECT.into()]
        }
    };
    match upgrade {
        Some(_) if *checked == RemedyCheck::Repairs => {
            words.insert(1, "Without the upgrade, the next launch breaks the count again.".into());
        }
        Some(version) => {
            words.push(format!(
                "Upgrade to Nomad {version} or newer before that: until then, each launch breaks the count again."
            ));
        }
        None => {}
    }
    words
}

/// Returns the hint that takes the place of a remedy which was not tried on the last state with all its jobs.
#[doc(hidden)]
pub fn unverified_remedy(report: &AuditReport) -> Option<String> {
    let mut hint = report.faults.iter().find_map(unverified_remedy_of)?;
    if report.evidence.store == LEDGER {
        hint += " This remedy was not checked, because that needs a log or a backup to replay.";
    } else if let Some(index) = report.evidence.stopped_at {
        hint += &format!(" This remedy was not checked, because the replay ended at entry {index}.");
    }
    if let Some((Fault { wrong_now: true, .. }, advice)) = upgrade_advice(report) {
        hint += &format!(" {advice}");
    }
    Some(hint)
}

/// Returns the first fault that would come back without an upgrade, and a sentence about it.
pub(super) fn upgrade_advice(report: &AuditReport) -> Option<(&Fault, String)> {
    let rules: Version = report.evidence.rules.parse().ok()?;
    let (fault, version) = report.faults.iter().find_map(|fault| Some((fault, remedy::upgrade(fault, rules)?)))?;
    Some((fault, format!("Upgrade to Nomad {version} or newer: until then, a launch can break a count again.")))
}

/// Returns `None` if the fault needs no repair, or if its remedy was checked.
pub(crate) fn unverified_remedy_of(fault: &Fault) -> Option<String> {
    if !fault.wrong_now || fault.is_harmless() || fault.remedy.is_some() {
        return None;
    }
    Some(format!(
        "`{}` may repair this, but it ignores namespaces. First check that no periodic or parameterized job with a \
         pending or running child has the same ID as a job in another namespace.",
        remedy::RECONCILE
    ))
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

pub(crate) fn finding_prose(finding: &Finding) -> Prose {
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
    let job = finding.job.as_ref().or(finding.parent.as_ref()).zip(finding.namespace.as_ref());
    let job = job.map(|(id, namespace)| job_name(&JobKey::new(namespace.clone(), id.clone())) + ": ");
    let group = finding.group.as_ref().map(|group| format!("group {group}, ")).unwrap_or_default();
    let what = match (finding.counter, &finding.detail) {
        (Some(counter), _) => format!("{group}{counter} is {}", first_count(finding)),
        (None, Some(detail)) => detail.clone(),
        (None, None) => finding.kind.name().replace('_', " "),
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
