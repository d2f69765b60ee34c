//! `report` on a ledger: its problems, their timeline and the review of the period.

use std::path::Path;

use raftscope::diagnosis::{ClusterDiagnosis, DiagnosisQuestion, DiagnosisSource, diagnose};
use raftscope::doctor::DoctorReport;
use raftscope::error::Error;
use raftscope::history::Wanted;
use raftscope::ledger::LedgerFile;
use raftscope::report::acts::PersonActs;
use raftscope::report::html::{self, LedgerEvidence};
use raftscope::report::markdown::{self, ReportSource};
use raftscope::report::postmortem::{PostMortem, start_at};
use raftscope::report::review::PeriodReview;

use super::text::not_listed_before;
use super::{MadePage, ReportCommand, fitted};
use crate::cli::args::source::ledger;
use crate::cli::output::terminal::Reporter;

impl ReportCommand {
    pub(super) fn of_ledger(&self, ledger: &LedgerFile, path: &Path, reporter: &Reporter) -> Result<MadePage, Error> {
        if self.prove {
            return Err(Error::Usage("--prove needs a log to replay, not a ledger".into()));
        }
        let span = ledger::asked_span(ledger, &self.selection, &self.replay, reporter)?;
        let review = PeriodReview::of_ledger(ledger, &span, &self.selection.filter)?;
        let source = DiagnosisSource::Ledger { ledger, span: &span, has_ended_too: true };
        let ClusterDiagnosis { mut report, unlisted, doubts, .. } =
            diagnose(source, &DiagnosisQuestion::for_report(&self.selection.filter, path), reporter)?;
        let (rows, first) = (&self.selection, span.entries.unwrap_or_default().0);
        let open = |report: &DoctorReport| report.problems.iter().filter(|problem| problem.open).count();
        let all_open = unlisted + open(&report);
        report.problems.retain(|problem| problem.until.is_none_or(|until| until.index >= first));
        report.problems.truncate(rows.limit.unwrap_or(usize::MAX));
        let (wanted, mut acts) = (Wanted::default(), PersonActs::new(&rows.filter, report.at.index));
        acts.operations = ledger.operations(None, &span)?;
        ledger.acts(&wanted, &span, &mut |page| {
            page.iter().filter(|act| wanted.takes_act(act)).for_each(|act| acts.add(act));
            Ok(())
        })?;
        let (unlisted, complete) = (all_open - open(&report), report.complete);
        let start = start_at(first, |index| ledger.mark(index).map(|mark| mark.time))?;
        let mortem = PostMortem::of_person_acts(report, unlisted, acts, Some(start))
            .about(&rows.filter, rows.limit)
            .with_review(review);
        let is_filtered = !rows.filter.is_empty();
        let text = if self.is_markdown() {
            let gaps = span.gaps.iter().map(|gap| format!("the ledger lacks {gap}, and a problem could hide there"));
            let doubts = gaps.chain(doubts).chain(not_listed_before(ledger.first_examined()?.index, first)).collect();
            markdown::post_mortem(&mortem, &ReportSource { doubts, is_filtered })
        } else {
            let evidence = LedgerEvidence { gaps: &span.gaps, doubts: &doubts, is_filtered };
            fitted(|parts| html::of_ledger(&evidence, &mortem, parts))
        };
        Ok(MadePage { text, complete, is_empty: span.entries.is_none() })
    }
}
