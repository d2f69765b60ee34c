//! Prints the answer of `audit` in the chosen format, and within the limit. `text.rs` fills in its cards.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::io::Write;

use raftscope::audit::answer::json::AnswerJson;
use raftscope::audit::finding::Finding;
use raftscope::audit::report::AuditVerdict;
use raftscope::audit::words::verdict::ScopedVerdict;
use raftscope::cluster::words::counted;
use raftscope::error::Error;
use raftscope::ledger::ReportedFindings;
use raftscope::render::Format;
use raftscope::report::{junit, sarif};
use raftscope::run::auditor::AuditAnswer;

use super::AuditCommand;
use super::text::{self, TextOptions};
use crate::cli::legacy::baseline::{self, Fingerprint};
use crate::cli::legacy::keys::{self, AuditDocument};
use crate::cli::legacy::preview::ReconcilePreview;
use crate::cli::output::terminal::Reporter;
use crate::cli::output::{pager, streams};

/// The columns of a finding in CSV.
pub(super) const COLUMNS: &str = "kind severity namespace parent job group counter value min_value stored recount final_value index \
                       term entry until until_entry type ignore_flag partial last_index detail committed leader_change \
                       cause known";

impl AuditCommand {
    pub(super) fn print(
        &self,
        answer: &AuditAnswer,
        preview: Option<&ReconcilePreview>,
        reporter: &Reporter,
    ) -> Result<(), Error> {
        let report = answer.listed();
        let output = &self.output;
        let fail_on = self.fail_on;
        match output.style.format {
            Format::Table => {
                let mut cards = Vec::new();
                if let Some(preview) = preview {
                    cards.push(preview.card());
                }
                if report.has_baseline {
                    let faults: Vec<_> = answer.report().faults.iter().collect();
                    cards.push(baseline::comparison(&faults, fail_on));
                }
                let explains_all = self.all || self.selection.name.is_some();
                let options = TextOptions {
                    fail_on,
                    lists_all: self.all,
                    explains_all,
                    is_verbose: reporter.is_verbose(),
                    has_other_problems: false,
                };
                cards.extend(text::report(answer, options));
                output.cards(&cards)
            }
            Format::Json => output.document(&AuditDocument { answer: AnswerJson::new(answer), preview }),
            Format::Ndjson => {
                output.records(COLUMNS, &keys::finding_rows(answer, self.rows(answer, reporter), !self.all))
            }
            Format::Csv => output.records(COLUMNS, self.rows(answer, reporter)),
            Format::Sarif => {
                output.document(&sarif::log_with_verdict(report, answer.scoped_verdict(), fail_on, self.all))
            }
            Format::Junit => {
                let mut out = output.stdout();
                let written = junit::write_with_verdict(report, answer.scoped_verdict(), fail_on, &mut out);
                written.and_then(|()| out.flush()).map_err(Error::Output)
            }
        }
    }

    /// Says on stderr what the audit has left out, unless the output itself says so.
    pub(super) fn warn_of_omissions(&self, verdict: ScopedVerdict<'_>, reporter: &Reporter) {
        let format = self.output.style.format;
        // With --allow-incomplete, the exit code no longer says that evidence is missing, so even a quiet run warns.
        let excused_gap = if self.replay.allow_incomplete { verdict.incompleteness() } else { None };
        let gap_reporter = if excused_gap.is_some() { &reporter.immediate() } else { reporter };
        if !matches!(format, Format::Table | Format::Json) {
            for caveat in verdict.caveats() {
                gap_reporter.warn(caveat);
            }
        } else if let Some(reason) = excused_gap
            && (verdict.scope.coverage.is_none() || reporter.is_quiet())
        {
            gap_reporter.warn(format!("the evidence is incomplete: {reason}"));
        }
        if format != Format::Table {
            for omission in verdict.omissions() {
                reporter.note(omission);
            }
        }
    }

    /// Tells the ledger which faults are no longer new. Those that the filter or the limit left out stay new.
    pub(super) fn mark_reported(&self, answer: &AuditAnswer, reporter: &Reporter) -> Result<(), Error> {
        let Some(db) = &self.db else { return Ok(()) };
        pager::finish().map_err(Error::Output)?;
        let findings = match self.output.style.format {
            // With this limit, the user has asked only for the verdict.
            _ if self.selection.limit == Some(0) => answer.report().all_findings(),
            Format::Ndjson | Format::Csv => self.rows(answer, &reporter.muted()),
            _ => answer.listed().all_findings(),
        };
        if !findings.is_empty()
            && !streams::has_lost_output()
            && let Err(error) = (ReportedFindings { findings, last: answer.reached() }).save(db)
        {
            reporter.warn(format!("the next run will report the same faults as new: {error}"));
        }
        Ok(())
    }

    /// Applies `--limit` to the lists of an answer, without changing its verdict. `rows` limits NDJSON and CSV.
    pub(super) fn apply_limit(&self, answer: &mut AuditAnswer, reporter: &Reporter) {
        let Some(mut limit) = self.selection.limit else { return };
        let format = self.output.style.format;
        if matches!(format, Format::Ndjson | Format::Csv) {
            return;
        }
        let report = answer.report();
        if limit == 0 && matches!(format, Format::Junit | Format::Sarif) && report.verdict != AuditVerdict::Clean {
            reporter.note("--limit 0 counts as 1 here, because an empty report would look like a success");
            limit = 1;
        }
        let lists_all = self.all || !matches!(format, Format::Table | Format::Sarif);
        let findings = report.findings.iter().filter(|finding| lists_all || self.fail_on.lists(finding)).count();
        for (count, noun) in [(report.faults.len(), "fault"), (findings, "other finding")] {
            if count > limit {
                let left_out = count - limit;
                let verb = if left_out == 1 { "is" } else { "are" };
                reporter.note(format!("{} {verb} not listed because of --limit", counted(left_out, noun)));
            }
        }
        answer.shorten(limit, self.fail_on);
    }

    /// Returns the rows of NDJSON and CSV, one for each finding. `--limit` keeps the findings that fail the audit
    /// first, and then the most severe ones.
    fn rows<'a>(&self, answer: &'a AuditAnswer, reporter: &Reporter) -> Vec<&'a Finding> {
        let mut rows = answer.rows(&self.request().plan);
        let limit = self.selection.max_rows();
        if rows.len() > limit {
            reporter.note(format!("--limit leaves out {}", counted(rows.len() - limit, "finding")));
            let faults = answer.listed().faults.iter().filter(|fault| self.fail_on.fails_by(fault));
            let new_findings = faults.flat_map(|fault| &fault.findings).filter(|finding| !finding.known);
            let failing: BTreeSet<_> =
                new_findings.map(|finding| (finding.at.index, Fingerprint::of(finding))).collect();
            rows.sort_by_cached_key(|finding| {
                let fails =
                    self.fail_on.fails(finding) || failing.contains(&(finding.at.index, Fingerprint::of(finding)));
                (!fails, Reverse(finding.severity))
            });
            rows.truncate(limit);
            rows.sort_by_key(|finding| finding.at.index);
        }
        rows
    }
}
