//! Describes a fault as a headline, a table of its entries and labelled facts, for a terminal and for a page.
//!
//! A fact leaves out what the table shows, and what the facts of an earlier fault in the same answer have said.

use super::cause::{self, has_same_causes, is_unknown};
use super::names::JobNames;
use super::period::{dated_count, period_without_negatives};
use super::repair::RepairAdvice;
use super::rows::{self, EntryLine};
use super::{list, repeated_negatives, wrong_counts};
use crate::audit::answer::AuditAnswer;
use crate::audit::fault::negative::{SubtractedChild, child_name};
use crate::audit::fault::table::{FaultTable, is_entry};
use crate::audit::fault::{Fault, FaultCause, first_negatives};
use crate::audit::finding::Finding;
use crate::cluster::words::times;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FaultFacts {
    /// A line such as `horizontal_hey: Running is -18, should be 0`.
    pub headline: String,
    /// This is empty for a fault of a task group, and for one without a known entry.
    pub entries: Vec<EntryLine>,
    pub facts: Vec<FaultFact>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FaultFact {
    pub kind: FactKind,
    pub label: &'static str,
    pub text: String,
    /// A command that follows the text.
    pub command: Option<&'static str>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FactKind {
    Period,
    Cause,
    Proof,
    Negative,
    Bug,
    Repair,
    Note,
}

impl FactKind {
    fn label(self) -> &'static str {
        match self {
            FactKind::Period => "Since",
            FactKind::Cause => "Cause",
            FactKind::Proof => "Proof",
            FactKind::Negative => "Negative",
            FactKind::Bug => "Bug",
            FactKind::Repair => "Repair",
            FactKind::Note => "Note",
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FaultDetail {
    /// The period, the causes and the first negative counts.
    Brief,
    Usual,
    /// The usual facts, and the later negative counts.
    All,
}

/// Describes the faults of one answer, in the order in which it shows them.
pub struct FaultDescriber<'a> {
    answer: &'a AuditAnswer,
    names: JobNames,
    /// The first fault that was described for each cause and remedy.
    explained: Vec<&'a Fault>,
}

impl<'a> FaultDescriber<'a> {
    pub fn new(answer: &'a AuditAnswer) -> Self {
        FaultDescriber { answer, names: JobNames::in_report(answer.report()), explained: Vec::new() }
    }

    pub fn names(&self) -> &JobNames {
        &self.names
    }

    pub fn headline(&self, fault: &Fault) -> String {
        format!("{}: {}", self.names.of(&fault.key()), wrong_counts(fault))
    }

    /// Returns the headline and the fault's entries, for a list with one line for each fault.
    pub fn one_line(&self, fault: &Fault) -> String {
        let since = &fault.since.at;
        let earlier = if since.is_state() { " or earlier" } else { "" };
        let entries = match &fault.until {
            Some(end) => format!("entries {}{earlier} to {}", since.index, end.index()),
            None => format!("since entry {}{earlier}", since.index),
        };
        format!("{} ({entries})", self.headline(fault))
    }

    /// Returns true unless the description of an earlier fault has this one's mechanism and advice.
    pub fn needs_description(&self, fault: &Fault) -> bool {
        self.explained_like(fault).is_none() || self.answer.scoped_verdict().commit_warning(fault).is_some()
    }

    fn explained_like(&self, fault: &Fault) -> Option<&'a Fault> {
        self.explained.iter().copied().find(|earlier| {
            has_same_causes(earlier, fault) && earlier.wrong_now == fault.wrong_now && earlier.remedy == fault.remedy
        })
    }

    pub fn describe(&mut self, fault: &'a Fault, detail: FaultDetail) -> FaultFacts {
        let like = self.explained_like(fault);
        if like.is_none() {
            self.explained.push(fault);
        }
        let headline = self.headline(fault);
        let fault = self.answer.steps.completed(fault);
        let table = match detail {
            FaultDetail::Brief => None,
            FaultDetail::Usual | FaultDetail::All => FaultTable::of(fault, self.answer.steps.of(&fault.key())),
        };
        let mut facts = FactList { describer: self, fault, like, table: table.as_ref(), detail, facts: Vec::new() };
        facts.add_period();
        facts.add_causes();
        facts.add_negatives();
        if detail != FaultDetail::Brief {
            facts.add_bugs();
            facts.add_repair();
        }
        let entries = table.as_ref().map(|table| rows::lines(fault, table)).unwrap_or_default();
        FaultFacts { headline, entries, facts: facts.facts }
    }
}

/// Collects the facts of one fault.
struct FactList<'f> {
    describer: &'f FaultDescriber<'f>,
    fault: &'f Fault,
    /// An earlier fault of the answer with the same causes and the same remedy.
    like: Option<&'f Fault>,
    table: Option<&'f FaultTable<'f>>,
    detail: FaultDetail,
    facts: Vec<FaultFact>,
}

impl FactList<'_> {
    fn add(&mut self, kind: FactKind, text: String) {
        self.add_as(kind, kind.label(), text);
    }

    fn add_as(&mut self, kind: FactKind, label: &'static str, text: String) {
        self.facts.push(FaultFact { kind, label, text, command: None });
    }

    fn add_period(&mut self) {
        let label = if self.fault.until.is_some() { "When" } else { FactKind::Period.label() };
        self.add_as(FactKind::Period, label, period_without_negatives(self.fault).to_string());
    }

    fn add_causes(&mut self) {
        let fault = self.fault;
        if fault.causes.is_empty() {
            self.add(FactKind::Cause, cause::without_cause(fault));
        }
        for cause in &fault.causes {
            let is_counted = self.table.is_some_and(|table| table.accounts_for(cause));
            let recurrence = if is_counted { String::new() } else { cause::recurrence(cause) };
            self.add(FactKind::Cause, format!("{}{recurrence}", self.cause_text(cause)));
            if let Some(proof) = &cause.first.proof {
                self.add(FactKind::Proof, cause::proof_clause(proof));
            }
        }
        if let Some(sentence) = cause::without_recount(fault)
            && self.like.is_none()
        {
            self.add(FactKind::Note, sentence.to_owned());
        }
    }

    fn cause_text(&self, cause: &FaultCause) -> String {
        if let Some(like) = self.like
            && is_unknown(cause)
            && like.causes.iter().any(|earlier| earlier.explanation == cause.explanation)
        {
            return format!("unknown, as for {}", self.describer.names.of(&like.key()));
        }
        if self.like.is_some() || self.detail == FaultDetail::Brief {
            return cause::brief(cause, self.fault);
        }
        // The table and the line before this one have already named the entry.
        let is_named = self.table.is_some() && cause.first.at == self.fault.since.at;
        match cause::without_entry(cause, self.fault) {
            Some(sentence) if is_named => sentence,
            _ => cause.explanation.clone(),
        }
    }

    fn add_negatives(&mut self) {
        let fault = self.fault;
        let described = first_negatives::among(fault.findings.iter().filter(|finding| finding.detail.is_some()));
        let undescribed = fault.later_negatives().filter(|finding| finding.detail.is_none());
        let mut negatives: Vec<&Finding> = described.chain(undescribed).collect();
        negatives.sort_by_key(|finding| finding.at.index);
        for finding in negatives {
            if let Some(text) = self.negative_text(finding) {
                self.add(FactKind::Negative, text);
            }
        }
        let answer = self.describer.answer;
        if self.detail == FaultDetail::All {
            let may_lack_some = !answer.report().complete || !answer.scoped_verdict().omissions().is_empty();
            if let Some(sentence) = repeated_negatives(fault, may_lack_some) {
                self.add_as(FactKind::Negative, "Again", sentence);
            }
        }
    }

    /// Returns `None` if the table and the cause say all that is known of a first negative count.
    fn negative_text(&self, finding: &Finding) -> Option<String> {
        let Some(clause) = &finding.detail else {
            return Some(format!("{}, since {}", finding.counter?, dated_count(&(&finding.at).into())));
        };
        let index = finding.at.index;
        let has_counts = self.table.is_some_and(|table| table.has_counts_at(index));
        let is_later = index > self.fault.since.at.index;
        let time = match finding.at.time {
            Some(time) if is_later && (has_counts || is_entry(&finding.at)) => format!("{}, ", times::of_entry(time)),
            _ => String::new(),
        };
        let children = self.describer.answer.children.of(finding);
        if !has_counts || children.is_empty() {
            return Some(format!("{time}{clause}"));
        }
        let is_in_cause = |child: &SubtractedChild| {
            let mut causes = self.fault.causes.iter().map(|cause| &cause.first);
            causes.any(|cause| cause.at.index == index && cause.job.as_deref() == Some(child.job()))
        };
        if children.iter().all(is_in_cause) {
            return None;
        }
        // The row has only the statuses that the counters show.
        if !children.iter().all(SubtractedChild::left_counted_status) {
            return Some(format!("{time}{clause}"));
        }
        let parent = self.fault.key();
        let names = list(children.iter().map(|child| child_name(&parent, child.job())), "and");
        Some(format!("{time}entry {index} subtracted {names} from {}", finding.counter?))
    }

    fn add_bugs(&mut self) {
        for cause in &self.fault.causes {
            if let Some(bug) = cause.first.rule.known_bug() {
                // A table has the election if it explains the fault.
                match cause::election(cause, self.fault) {
                    Some(election) if self.table.is_none() => self.add(FactKind::Bug, format!("{bug}. {election}")),
                    _ => self.add(FactKind::Bug, bug.to_owned()),
                }
            }
        }
    }

    fn add_repair(&mut self) {
        let Some(RepairAdvice { preparation, command, mut notes }) =
            RepairAdvice::of(self.fault, &self.describer.names)
        else {
            return;
        };
        if let Some(like) = self.like {
            self.add(FactKind::Repair, format!("the same as for {}", self.describer.names.of(&like.key())));
            notes.clear();
        } else if command.is_some() {
            let text = preparation.map(|preparation| format!("{preparation}, then run")).unwrap_or_default();
            self.facts.push(FaultFact { kind: FactKind::Repair, label: FactKind::Repair.label(), text, command });
        } else {
            self.add(FactKind::Repair, std::mem::take(&mut notes).join(" "));
        }
        if let Some(warning) = self.describer.answer.scoped_verdict().commit_warning(self.fault) {
            self.add_as(FactKind::Note, "Warning", warning);
        }
        if !notes.is_empty() {
            self.add(FactKind::Note, notes.join(" "));
        }
    }
}
