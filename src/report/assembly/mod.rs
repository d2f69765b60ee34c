//! Assembles a report from a log, a state or a ledger.
//!
//! Each kind of evidence yields a diagnosis and the *acts* of people, which are the events that `raftscope history`
//! lists. Together they become one [`PostMortem`], which is laid out as Markdown or as HTML. Only the HTML page of a
//! log needs a second replay: `charts.rs` follows the counts, and `entries.rs` explains the entries that the page
//! links to.

mod charts;
mod doubts;
mod entries;

use std::path::Path;
use std::sync::Arc;

use jiff::Timestamp;

use super::acts::{PersonActReader, PersonActs};
use super::html::{self, LedgerEvidence};
use super::markdown::{self, ReportSource};
use super::postmortem::{PostMortem, start_at};
use super::review::PeriodReview;
use super::{LogView, ReportPage, faults};
use crate::doctor::{DoctorReport, LiveChecks, Mark};
use crate::entry::message_type::MessageTypes;
use crate::error::Error;
use crate::ledger::{LedgerFile, LedgerSpan};
use crate::query::filter::Filter;
use crate::query::history::Wanted;
use crate::replay::Replay;
use crate::replay::clock::EntryTime;
use crate::replay::notes::Notes;
use crate::rows::LogBodies;
use crate::run::auditor::{AuditAnswer, AuditRequest};
use crate::run::diagnosis::{ClusterDiagnosis, DiagnosisQuestion, DiagnosisSource, diagnose};
use crate::types::Index;
pub use charts::ChartChoice;

/// An HTML page is shortened until it is smaller than this, so that it is easy to share.
const MAX_PAGE_BYTES: usize = 2_000_000;

pub enum ReportEvidence<'e> {
    /// The log or its range has no entries.
    Nothing,
    /// The evidence is a log or a state. The replay must not have run yet.
    Replay(&'e mut Replay),
    Ledger(&'e LedgerFile, &'e LedgerSpan),
}

pub struct ReportRequest<'r> {
    pub path: &'r Path,
    pub filter: &'r Filter,
    pub types: &'r MessageTypes,
    /// The report describes at most this many incidents and wrong counts. Its title and its totals cover them all.
    pub limit: Option<usize>,
    /// The results of health checks, if the evidence is that of a running cluster.
    pub checks: Option<&'r Arc<LiveChecks>>,
    /// The report is Markdown if this is `None`.
    pub html: Option<HtmlOptions<'r>>,
}

/// These options affect only the HTML page of a log.
#[derive(Clone, Copy)]
pub struct HtmlOptions<'o> {
    pub charts: ChartChoice<'o>,
    /// Tests the cause of each wrong count by an altered replay.
    pub prove: bool,
    pub shows_secrets: bool,
}

pub struct AssembledReport {
    pub text: String,
    pub reach: ReportReach,
}

/// Says how completely a report could answer the user's question.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReportReach {
    Complete,
    /// A fault could hide in evidence that is missing or unreadable.
    Incomplete,
    /// The filter matches problems, but nothing that the audit checks.
    NoCounts,
    /// The evidence has no entries, or the filter matches nothing.
    NothingChecked,
}

/// The entries that a report was asked about.
struct AskedPeriod<'p> {
    /// The first entry is `None` if the evidence has no log.
    first: Option<Index>,
    last: Index,
    /// Looks up the time of an entry.
    time_of: &'p dyn Fn(Index) -> Result<Option<Timestamp>, Error>,
}

/// The data that laying out a report needs besides the [`PostMortem`]. It depends on the kind of evidence.
enum EvidenceDetails<'e> {
    Nothing,
    Replay { replay: &'e mut Replay, audit: Box<AuditAnswer> },
    Ledger { ledger: &'e LedgerFile, span: &'e LedgerSpan, doubts: Vec<String> },
}

impl ReportRequest<'_> {
    pub fn assemble(&self, evidence: ReportEvidence<'_>, notes: impl Notes + Copy) -> Result<AssembledReport, Error> {
        let (mortem, details) = match evidence {
            ReportEvidence::Nothing => {
                let diagnosis = DoctorReport::new(Vec::new(), &[], Mark::default(), false, self.path);
                (PostMortem::of_acts(diagnosis, 0, &[], None), EvidenceDetails::Nothing)
            }
            ReportEvidence::Replay(replay) => self.examine_replay(replay, notes)?,
            ReportEvidence::Ledger(ledger, span) => self.examine_ledger(ledger, span, notes)?,
        };
        let reach = details.reach(&mortem);
        let text = match self.html {
            Some(options) => self.as_html(&mortem, details, options, notes)?,
            None => self.as_markdown(&mortem, details)?,
        };
        Ok(AssembledReport { text, reach })
    }

    fn question(&self) -> DiagnosisQuestion<'_> {
        DiagnosisQuestion { checks: self.checks, ..DiagnosisQuestion::for_report(self.filter, self.path) }
    }

    fn examine_replay<'e>(
        &self,
        replay: &'e mut Replay,
        notes: impl Notes + Copy,
    ) -> Result<(PostMortem, EvidenceDetails<'e>), Error> {
        if self.html.is_some() {
            replay.prepare_rewind();
        }
        let evidence = replay.evidence.clone();
        let bodies = LogBodies::of(&evidence);
        let mut act_reader = PersonActReader::new(replay, &bodies, self.filter);
        let mut request = AuditRequest::new(self.filter, self.types);
        request.options.prove = self.html.is_some_and(|options| options.prove);
        let source = DiagnosisSource::Log { replay, request, companion: Some(&mut act_reader) };
        let mut diagnosis = diagnose(source, &self.question(), notes)?;
        let audit = diagnosis.audit.take().ok_or_else(|| Error::Internal("the log was not audited".into()))?;
        let period = AskedPeriod {
            first: evidence.log.bounds().map(|(first, _)| replay.since().unwrap_or_default().max(first)),
            last: replay.range.1.min(replay.last()),
            time_of: &|index| Ok(EntryTime::at(&*evidence.log, index)?.map(|at| at.time)),
        };
        let mut mortem = self.post_mortem(diagnosis, act_reader.finish(replay), &period)?;
        mortem.faults = faults::describe(&audit);
        Ok((mortem, EvidenceDetails::Replay { replay, audit: Box::new(audit) }))
    }

    fn examine_ledger<'e>(
        &self,
        ledger: &'e LedgerFile,
        span: &'e LedgerSpan,
        notes: impl Notes + Copy,
    ) -> Result<(PostMortem, EvidenceDetails<'e>), Error> {
        let review = PeriodReview::of_ledger(ledger, span, self.filter)?;
        let source = DiagnosisSource::Ledger { ledger, span, has_ended_too: true };
        let mut diagnosis = diagnose(source, &self.question(), notes)?;
        let mut doubts = ledger.excerpt().map(crate::cluster::words::json_log::assumptions).unwrap_or_default();
        doubts.append(&mut diagnosis.doubts);
        let wanted = Wanted::default();
        let first = diagnosis.since.unwrap_or_default();
        let last = diagnosis.report.at.index;
        let mut acts = PersonActs::new(self.filter, last);
        acts.unexamined.ranges = ledger.unexamined_ranges()?;
        acts.unexamined.is_of_ledger = true;
        acts.operations = ledger.operations(None, span)?;
        ledger.acts(&wanted, span, &mut |page| {
            for act in page.iter().filter(|act| wanted.takes_act(act)) {
                acts.unexamined.note_act(act);
                acts.add(act);
            }
            Ok(())
        })?;
        // The entries for which the ledger has no state can still show failures.
        for entries in acts.unexamined.within(first, last) {
            ledger.each_act_in(entries, &mut |act| acts.add_failure(act))?;
        }
        let period = AskedPeriod { first: Some(first), last, time_of: &|index| Ok(ledger.mark(index)?.time) };
        let mortem = self.post_mortem(diagnosis, acts, &period)?.with_review(review);
        Ok((mortem, EvidenceDetails::Ledger { ledger, span, doubts }))
    }

    /// Joins the diagnosis and the acts, and restricts them to the period that the user asked about.
    fn post_mortem(
        &self,
        diagnosis: ClusterDiagnosis,
        mut acts: PersonActs,
        period: &AskedPeriod<'_>,
    ) -> Result<PostMortem, Error> {
        let ClusterDiagnosis { mut report, unlisted, since, .. } = diagnosis;
        let first = since.unwrap_or_default();
        report.problems.retain(|problem| problem.until.is_none_or(|until| until.index >= first));
        let start = period.first.map(|first| start_at(first, period.time_of)).transpose()?;
        let unexamined_entries = std::mem::take(&mut acts.unexamined);
        let mut mortem = PostMortem::of_person_acts(report, unlisted, acts, start);
        if let Some(start) = start {
            let (unexamined, stops) = unexamined_entries.finish(start, period.last, period.time_of)?;
            mortem.unexamined = unexamined;
            mortem.add_stops(stops);
        }
        Ok(mortem.with_checks(self.checks).about(self.filter, self.limit))
    }

    fn as_markdown(&self, mortem: &PostMortem, details: EvidenceDetails<'_>) -> Result<String, Error> {
        let is_filtered = !self.filter.is_empty() && !matches!(details, EvidenceDetails::Nothing);
        let doubts = match details {
            EvidenceDetails::Nothing => vec!["nothing was checked, because there are no entries".to_owned()],
            EvidenceDetails::Replay { replay, audit } => doubts::of_replay(replay, &audit.report, mortem.diagnosis()),
            EvidenceDetails::Ledger { ledger, span, doubts } => doubts::of_ledger(ledger, span, doubts)?,
        };
        Ok(markdown::post_mortem(mortem, &ReportSource { doubts, is_filtered }))
    }

    fn as_html(
        &self,
        mortem: &PostMortem,
        details: EvidenceDetails<'_>,
        options: HtmlOptions<'_>,
        notes: impl Notes + Copy,
    ) -> Result<String, Error> {
        Ok(match details {
            EvidenceDetails::Nothing => {
                html::page(&ReportPage::new(AuditAnswer::of_nothing(self.path)?.report, LogView::default()))
            }
            EvidenceDetails::Replay { replay, audit } => {
                let page = self.page_with_charts(*audit, mortem, replay, options, notes)?;
                shrink_to_fit(|divisor| html::post_mortem(&page, mortem, divisor))
            }
            EvidenceDetails::Ledger { span, doubts, .. } => {
                let evidence =
                    LedgerEvidence { gaps: &span.gaps, doubts: &doubts, is_filtered: !self.filter.is_empty() };
                shrink_to_fit(|divisor| html::of_ledger(&evidence, mortem, divisor))
            }
        })
    }
}

impl EvidenceDetails<'_> {
    fn reach(&self, mortem: &PostMortem) -> ReportReach {
        let has_no_entries = match self {
            EvidenceDetails::Nothing => true,
            EvidenceDetails::Replay { .. } => false,
            EvidenceDetails::Ledger { span, .. } => span.entries.is_none(),
        };
        let diagnosis = mortem.diagnosis();
        let lacks_counts = matches!(self, EvidenceDetails::Replay { audit, .. } if mortem.lacks_counts(&audit.report));
        if has_no_entries || (lacks_counts && diagnosis.problems.is_empty()) {
            ReportReach::NothingChecked
        } else if !diagnosis.is_answered() {
            ReportReach::Incomplete
        } else if lacks_counts {
            ReportReach::NoCounts
        } else {
            ReportReach::Complete
        }
    }
}

/// Draws a page with its full size budget, then with half of it, and so on, until the page is small enough. `draw`
/// receives the divisor of the budget.
fn shrink_to_fit(draw: impl Fn(usize) -> String) -> String {
    for divisor in [1, 2, 4, 8, 16, 32] {
        let page = draw(divisor);
        if page.len() < MAX_PAGE_BYTES {
            return page;
        }
    }
    draw(64)
}
