//! Makes the answer of `audit` from the findings in a ledger.
//!
//! The stored findings are joined into faults and selected by the code that serves a log. The answer also has
//! *omissions*, which are clauses about what only a log could show.

use std::borrow::Cow;
use std::collections::{BTreeSet, HashSet};
use std::ops::ControlFlow;

use rusqlite::{Connection, Result as Sqlite};

use super::faults::{EarlyEnd, FaultRows, entry_after_older_copy};
use super::jobs::entry_of;
use super::{StoredCounts, findings};
use crate::audit::Audited;
use crate::audit::answer::AuditAnswer;
use crate::audit::answer::broken::BrokenCount;
use crate::audit::answer::json_log::JsonLogScope;
use crate::audit::answer::scope::{AuditScope, CheckedJobs, FinalSummary};
use crate::audit::answer::selection::AuditedEvidence;
use crate::audit::answer::tally::AuditedEntries;
use crate::audit::baseline::AcceptedFindings;
use crate::audit::draft::DraftReport;
use crate::audit::fault::rewind::CountHistory;
use crate::audit::fault::{Fault, job_of, negative};
use crate::audit::finding::{Finding, FindingKind, Until};
use crate::audit::report::{AuditPlan, AuditReport, EvidenceSummary, FailOn, LEDGER, MissingEntries, ReplayBase};
use crate::audit::verdict::AuditDoubt;
use crate::cluster::words::counted;
use crate::error::Error;
use crate::ledger::reader::gaps::StateGaps;
use crate::ledger::store::meta::MetaKey;
use crate::ledger::unrecorded::Unrecorded;
use crate::ledger::{LedgerError, LedgerFile, LedgerGap, disputed, store};
use crate::query::filter::{Filter, JobFact};
use crate::replay::clock::EntryRef;
use crate::replay::notes::Notes;
use crate::types::{Index, JobKey};

impl LedgerFile {
    /// Returns the answer for a range without entries.
    #[doc(hidden)]
    pub fn audit_of_nothing(&self) -> Result<AuditAnswer, LedgerError> {
        let summary = self.query(|conn| self.evidence_summary(conn))?;
        Ok(AuditAnswer::judge(DraftReport::new(summary, Audited::default()), FailOn::default(), None))
    }

    /// Returns the counts that an entry made wrong. A ledger does not have those that it only made worse.
    #[doc(hidden)]
    pub fn counts_broken_by(&self, entry: Index) -> Result<Vec<BrokenCount>, LedgerError> {
        let children = self.query(|conn| store::finding::negative_children(conn, entry))?;
        Ok(BrokenCount::by_entry(entry, &self.query(findings::read)?, &children))
    }

    fn evidence_summary(&self, conn: &Connection) -> Sqlite<EvidenceSummary> {
        let rivals = store::meta::get(conn, MetaKey::RivalsOfGuess)?.unwrap_or_default();
        Ok(EvidenceSummary {
            path: self.name.clone(),
            store: LEDGER.to_owned(),
            first_index: store::entry::first_index(conn)?,
            last_index: store::entry::last_index(conn)?,
            base: ReplayBase { kind: "empty", ..ReplayBase::default() },
            rules: store::meta::get(conn, MetaKey::Rules)?.unwrap_or_default(),
            rules_from: LEDGER.to_owned(),
            rules_also_possible: rivals.split_whitespace().map(str::to_owned).collect(),
            ..EvidenceSummary::default()
        })
    }
}

impl StoredCounts<'_> {
    pub(crate) fn audit(
        &self,
        plan: &AuditPlan<'_>,
        baseline: Option<&dyn AcceptedFindings>,
        wants_summary: bool,
        notes: impl Notes,
    ) -> Result<AuditAnswer, Error> {
        let ledger = self.ledger;
        let mut omissions = self.omissions()?;
        let mut findings = ledger.query(findings::read)?;
        // A restart never heals, so it would fail every later audit, although that has not asked for restarts.
        let restarts = findings.extract_if(.., |finding| finding.kind == FindingKind::RestartBelowThreshold).count();
        if restarts > 0 {
            omissions.push(format!(
                "the table `finding` also has {} that --min-running found",
                counted(restarts, "restart")
            ));
        }
        let children = ledger.query(|conn| store::finding::negative_children(conn, self.to))?;
        // Older ledgers did not store the detail of a negative count.
        for finding in findings.iter_mut().filter(|finding| finding.detail.is_none()) {
            finding.detail = negative::clause(finding, children.of(finding));
        }
        let end = ledger.query(|conn| self.early_end(conn, &findings))?;
        let audited = ledger.query(|conn| self.audited(conn, findings, end.as_ref()))?;
        let summary = ledger.query(|conn| self.summary(conn, &audited))?;
        let mut draft = DraftReport::of_range(summary, audited, self.from, notes);
        let begins_before_base = self.from > Index(0) && self.from <= self.base;
        if begins_before_base {
            draft.doubts.push(AuditDoubt::MissingEntries);
        }
        if !ledger.query(|conn| store::job_row::has_any_up_to(conn, self.to))? {
            draft.note_lack_of_jobs();
        }
        let json_log = JsonLogScope::of_ledger(ledger.excerpt());
        draft.doubts.extend(json_log.doubt(plan.filter));
        plan.narrow(&mut draft, self.from, self)?;
        draft.restores = ledger.query(|conn| store::states::restores(conn, self.from, self.to))?;
        let answer = AuditAnswer::judge(draft, plan.fail_on, baseline);

        let report = &answer.report;
        omissions.extend(ledger.query(|conn| omissions_of_faults(conn, report, end.as_ref()))?);
        if report.faults.iter().any(|fault| self.gaps.iter().any(|gap| outlasts(fault, gap))) {
            omissions.push(
                "a count that is wrong on both sides of a gap may have healed in it, and gone wrong again for another \
                 reason"
                    .into(),
            );
        }
        if wants_summary {
            omissions
                .push("only a log explains each count of the job's summary; `raftscope timeline` lists them".into());
        }
        // An entry before the range decides the counts in it too.
        let disputed_entries = ledger.query(|conn| store::meta::disputed(conn, self.to))?;
        if let Some(clause) = disputed::clause(&disputed_entries) {
            omissions.push(clause);
        }
        let checked = Some(ledger.query(|_| self.checked_jobs(report, plan.filter))?);
        let entries = Some(ledger.query(|conn| self.entry_tally(conn, report))?);
        let reconstructed = self.reconstructed.clone();
        let scope =
            AuditScope { checked, entries, reconstructed, disputed_entries, json_log, omissions, ..answer.scope };
        let steps = ledger.query(|conn| super::steps::read(conn, &report.faults, self.to))?;
        Ok(AuditAnswer { children, steps, scope, reached: self.reached, last: ledger.last, ..answer })
    }

    /// An entry without a state is taken as counted, because the audit that wrote it has reconstructed its counts.
    fn entry_tally(&self, conn: &Connection, report: &AuditReport) -> Sqlite<AuditedEntries> {
        let gaps = self.ledger.gaps.iter().filter(|gap| gap.first_index <= self.to);
        let ends_without_state = store::states::count_unreplayed(conn, self.reached, self.to)? > 0;
        Ok(AuditedEntries {
            replayed: report.evidence.entries,
            counted: store::states::count_unreplayed(conn, Index(0), self.to)?.unsigned_abs(),
            missing: gaps.map(|gap| gap.last_index.min(self.to).0 - gap.first_index.0 + 1).sum(),
            last: if ends_without_state { self.to } else { self.reached },
            ends_without_state,
        })
    }

    fn checked_jobs(&self, report: &AuditReport, filter: &Filter) -> Sqlite<CheckedJobs> {
        let jobs = self.final_jobs()?;
        let summaries = jobs.iter().filter_map(|(key, job)| {
            let parent = job.parent.as_deref().unwrap_or(&key.id);
            let groups = job.view.groups.as_deref()?;
            Some(FinalSummary { key, parent, status: Some(job.view.status.as_str()), groups, job: None })
        });
        Ok(CheckedJobs::select(summaries, report, filter))
    }

    /// Returns `None` if the range reaches the ledger's last state.
    fn early_end(&self, conn: &Connection, findings: &[Finding]) -> Sqlite<Option<EarlyEnd>> {
        let last = store::states::last_index(conn)?.unwrap_or_default();
        if self.reached == store::states::last_up_to(conn, last)? {
            return Ok(None);
        }
        let later = findings.iter().filter(|f| f.at.index > self.to && f.kind != FindingKind::Negative);
        let dormant_causes = later.filter_map(|finding| Some(finding.cause.as_ref()?.at.index)).collect();
        Ok(Some(EarlyEnd { index: self.to, dormant_causes }))
    }

    /// Joins the stored findings into faults, as they were at the end of the range.
    fn audited(&self, conn: &Connection, mut found: Vec<Finding>, end: Option<&EarlyEnd>) -> Sqlite<Audited> {
        found.retain(|finding| self.is_open_ended || finding.at.index <= self.to);
        let gaps = StateGaps::read(conn)?;
        for finding in &mut found {
            gaps.date_state(&mut finding.at);
        }
        let mut parents = store::count_row::parents_at(conn, self.to)?;
        parents.extend(found.iter().filter_map(Finding::parent_key));
        let jobs: BTreeSet<_> = found.iter().filter_map(job_of).collect();
        let mut history = CountHistory::of_jobs(&jobs, self.reconstructed.clone());
        if !jobs.is_empty() {
            history.plain_jobs = self.plain_jobs(conn, end.is_some())?;
            self.each_change(Some(&jobs), &mut |change| {
                if change.index <= self.reached {
                    history.add(change);
                }
                Ok(ControlFlow::Continue(()))
            })?;
        }
        let (mut faults, mut findings) = history.rewind(found, self.reached, end.map(|end| end.index));
        let stored = FaultRows::read(conn)?;
        for fault in &mut faults {
            stored.complete(fault, end, self);
            if let Some(next) = entry_after_older_copy(conn, fault)? {
                fault.lose_track_after(next.prev());
            }
        }
        self.add_gaps(&mut findings)?;
        Ok(Audited { faults, findings, parents: parents.into_iter().collect(), ..Audited::default() })
    }

    /// Returns jobs that are not parents at the end of the range. The audit ignores their counts of children.
    fn plain_jobs(&self, conn: &Connection, ends_early: bool) -> Sqlite<HashSet<JobKey>> {
        let jobs = if ends_early {
            store::health::former_parents_at(conn, self.to)?
        } else {
            store::finding::former_parents(conn)?
        };
        Ok(jobs.into_iter().collect())
    }

    /// Describes the evidence, as far as the range reaches.
    fn summary(&self, conn: &Connection, audited: &Audited) -> Sqlite<EvidenceSummary> {
        let mut summary = self.ledger.evidence_summary(conn)?;
        summary.entries = store::states::count_replayed(conn, self.base, self.to)?.unsigned_abs();
        // In a ledger of backups, the verdict is that of the last one.
        let base = if summary.entries == 0 { self.reached } else { self.base };
        if base > Index(0) {
            summary.base = ReplayBase { kind: "snapshot", index: base, term: store::states::term_at(conn, base)? };
        }
        if let Some(rules) = store::snapshot::earlier_rules(conn, self.to)? {
            summary.rules = rules;
        }
        for gap in self.ledger.gaps.iter().filter(|gap| gap.last_index <= self.base) {
            summary.gaps.push(MissingEntries { first_index: gap.first_index, last_index: gap.last_index });
        }
        for finding in &audited.findings {
            summary.undecodable += u64::from(finding.kind == FindingKind::UndecodableEntry);
            summary.rejected += u64::from(finding.kind == FindingKind::RejectedEntry);
            if let Some(last_index) = finding.last_index {
                summary.gaps.push(MissingEntries { first_index: finding.at.index, last_index });
                if finding.at.index > self.reached {
                    summary.stopped_at =
                        Some(if self.reconstructed.contains(self.to) { self.to } else { self.reached });
                }
            }
        }
        Ok(summary)
    }

    fn has_matching_entry(&self, conn: &Connection, filter: &Filter) -> Sqlite<bool> {
        let (first, last) = filter.index_bounds(self.from.max(self.base.next()), self.ledger.last);
        store::entry::has_wanted(conn, first..=last.min(self.reached), |entry| {
            self.matches(filter, &entry.to_ref(), Vec::new())
        })
    }

    /// Returns true if the filter selects a change of a job in the range, or a job as it is at the end.
    fn has_matching_job(&self, conn: &Connection, filter: &Filter) -> Sqlite<bool> {
        let mut has_match = false;
        let jobs = self.each_change(None, &mut |change| {
            let status = change.after.as_ref().map(|job| job.view.status.as_str().into());
            let job = JobFact { parent: Some(change.parent().into()), status, ..JobFact::of(&change.job) };
            has_match = change.index >= self.from
                && !change.is_from_snapshot
                && filter.asks_for(&job)
                && self.matches(filter, &entry_of(conn, change)?, vec![job]);
            Ok(if has_match { ControlFlow::Break(()) } else { ControlFlow::Continue(()) })
        })?;
        if has_match {
            return Ok(true);
        }
        let end = EntryRef::snapshot(self.reached, store::states::term_at(conn, self.reached)?);
        let parents = store::count_row::parents_at(conn, self.to)?;
        Ok(jobs.iter().any(|(key, job)| {
            // Findings about a parent name it as both job and parent.
            let parent = job.parent.as_deref().unwrap_or(if parents.contains(key) { &key.id } else { "" });
            let status = Some(job.view.status.as_str().into());
            self.matches(filter, &end, vec![JobFact { parent: Some(parent.into()), status, ..JobFact::of(key) }])
        }))
    }
}

impl AuditedEvidence for StoredCounts<'_> {
    fn last_index(&self) -> Index {
        self.ledger.last
    }

    /// A ledger has the senders of acts, but not of all entries.
    fn sender(&self, _: Index, _: &Filter) -> Option<Cow<'static, str>> {
        None
    }

    fn matches_job_or_entry(&self, filter: &Filter) -> Result<bool, Error> {
        if !filter.needs_body() && self.ledger.query(|conn| self.has_matching_entry(conn, filter))? {
            return Ok(true);
        }
        Ok(self.ledger.query(|conn| self.has_matching_job(conn, filter))?)
    }
}

/// Says what the ledger cannot show of the faults in a report.
fn omissions_of_faults(conn: &Connection, report: &AuditReport, end: Option<&EarlyEnd>) -> Sqlite<Vec<String>> {
    let mut clauses = Vec::new();
    // The table of faults came with the same schema as the events.
    if let Some(last) = Unrecorded::Events.through(conn)?
        && report.faults.iter().any(|fault| fault.since.at.index <= last)
    {
        clauses.push(format!(
            "up to entry {last}, an older schema recorded only the entry that made a count wrong, and not those that \
             made it worse"
        ));
    }
    for fault in &report.faults {
        if let Some(next) = entry_after_older_copy(conn, fault)? {
            clauses.push(format!(
                "some causes before entry {next} come from an older copy; any missing entry after that copy could \
                 have repaired a count and broken it again"
            ));
            break;
        }
    }
    let mut findings = report.faults.iter().flat_map(|fault| &fault.findings);
    if let Some(end) = end
        && findings.any(|f| f.group.is_some() && f.until == Some(Until::Never) && f.at.index < end.index)
    {
        clauses.push(format!(
            "a ledger has no allocations to count at entry {}, so a task group's count is taken to be wrong by as much \
             as it was at first",
            end.index
        ));
    }
    Ok(clauses)
}

/// Returns true if a fault began before a gap, and had not ended by its last entry.
fn outlasts(fault: &Fault, gap: &LedgerGap) -> bool {
    fault.since.at.index < gap.first_index && fault.until.as_ref().is_none_or(|end| end.index() > gap.last_index)
}
