//! Turns the findings that a ledger has stored into those of an audit that ends at any of its entries.
//!
//! A stored finding has only its first and its last numbers. But a ledger also has each change of each job, so
//! [`CountHistory`] can compute the counts of each parent at every entry in between. A ledger has no allocations, so a
//! task group's counter is taken to be wrong by as much as it was at first.

use std::collections::{BTreeSet, HashMap, HashSet};

use crate::audit::answer::reconstructed::ReconstructedRanges;
use crate::audit::detect::children::account::{ParentAccount, SentEntry};
use crate::audit::detect::jobs::MAX_WAIT_ENTRIES;
use crate::audit::fault::{self, Fault, FinalJobs, WrongCount};
use crate::audit::finding::{Finding, FindingKind, Severity, Until};
use crate::query::questions::timeline::{JobView, StoredJob, StoredJobChange};
use crate::replay::counts::{ChildCounts, ChildMove, CountEvent, KnownStatus};
use crate::types::{Index, JobKey};

/// A job and the account of its children after one entry.
#[derive(Clone, Default)]
struct CountStep {
    index: Index,
    view: Option<JobView>,
    account: ParentAccount,
    /// True if the ledger has followed the job's counters since they started at zero.
    is_followed_since_creation: bool,
}

impl CountStep {
    fn change_job(&mut self, change: &StoredJobChange) {
        self.view = change.after.as_ref().map(|job| job.view.clone());
        let mut events = Vec::new();
        if change.is_from_snapshot {
            self.is_followed_since_creation = false;
            self.account.excuse_dead_children(0);
        } else if change.before.is_none() {
            self.is_followed_since_creation = self.account.is_parent_removed();
            events.push(CountEvent::ParentCreated);
        }
        events.push(match &self.view {
            Some(view) => CountEvent::Stored(view.children),
            None => CountEvent::ParentRemoved { stopped_at: None },
        });
        self.account.record(&SentEntry::default(), &events);
    }

    /// Applies the change of a child. This moves only the actual counts, because a ledger has the change of the stored
    /// counts in the parent's row.
    fn change_child(&mut self, parent: &JobKey, change: &StoredJobChange) {
        let status = |job: &Option<StoredJob>| match job {
            Some(job) if job.parent.as_ref() == Some(&parent.id) => KnownStatus::Is(job.view.status.clone()),
            _ => KnownStatus::Absent,
        };
        let before = status(&change.before);
        let after = status(&change.after);
        let actual = after.count() - before.count();
        let child = change.job.clone();
        let moved =
            ChildMove { child, before, after, stored: ChildCounts::ZERO, actual, error: -actual, miscount: None };
        self.account.record(&SentEntry::default(), &[CountEvent::ChildMoved(moved)]);
    }

    fn stored(&self, finding: &Finding) -> Option<i64> {
        let view = self.view.as_ref()?;
        fault::counter_value(finding, view.children, view.groups.as_ref()?)
    }

    /// Returns the finding's counter, with the value that it should have.
    fn count(&self, finding: &Finding) -> Option<WrongCount> {
        let stored = self.stored(finding)?;
        let should_be = match finding.children_counter() {
            Some(counter) => self.account.balance().actual[counter].exact()?,
            None if finding.kind == FindingKind::GroupDrift => stored.saturating_sub(finding.value?).max(0),
            None => 0,
        };
        Some(WrongCount::new(stored, should_be))
    }

    /// Judges a wrong count of children again, because it can become harmless.
    fn severity(&self, finding: &Finding) -> Severity {
        let mut account = self.account.clone();
        // Only the audit of the log has seen how old the children in a snapshot are.
        if finding.is_harmless() && !self.is_followed_since_creation {
            account.excuse_dead_children(i64::MAX);
        }
        account.severity()
    }
}

/// The counts of the jobs that have findings, up to the end of an audit.
pub(crate) struct CountHistory {
    steps: HashMap<JobKey, Vec<CountStep>>,
    /// The ledger has only some children in these ranges, so a change in one of them counts at the end of its range.
    reconstructed: ReconstructedRanges,
    /// The jobs that are known to be neither periodic nor parameterized at the end.
    pub plain_jobs: HashSet<JobKey>,
}

impl CountHistory {
    pub fn of_jobs(jobs: &BTreeSet<JobKey>, reconstructed: ReconstructedRanges) -> Self {
        CountHistory {
            steps: jobs.iter().map(|job| (job.clone(), Vec::new())).collect(),
            reconstructed,
            plain_jobs: HashSet::new(),
        }
    }

    /// The changes must come in order of index.
    pub fn add(&mut self, change: &StoredJobChange) {
        if let Some(step) = self.step_at(&change.job, change.index) {
            step.change_job(change);
        }
        let jobs = change.before.iter().chain(&change.after);
        for parent in jobs.filter_map(|job| job.parent.clone()).collect::<BTreeSet<_>>() {
            let parent = JobKey::new(change.job.namespace.clone(), parent);
            if let Some(step) = self.step_at(&parent, change.index) {
                step.change_child(&parent, change);
            }
        }
    }

    /// Returns the job's step for this entry, which starts as a copy of the one before. Returns `None` for a job
    /// without findings.
    fn step_at(&mut self, job: &JobKey, index: Index) -> Option<&mut CountStep> {
        let index = self.reconstructed.next_state(index).unwrap_or(index);
        let steps = self.steps.get_mut(job)?;
        if steps.last().is_none_or(|last| last.index < index) {
            steps.push(CountStep { index, ..steps.last().cloned().unwrap_or_default() });
        }
        steps.last_mut()
    }

    /// Returns the faults and the other findings. `last_state` is the last index with all counts, and `end` is `None`
    /// if the audit ends where the ledger does.
    pub fn rewind(
        &self,
        mut findings: Vec<Finding>,
        last_state: Index,
        end: Option<Index>,
    ) -> (Vec<Fault>, Vec<Finding>) {
        findings.retain(|finding| end.is_none_or(|end| is_found_by(finding, end)));
        for finding in &mut findings {
            // A lasting finding that is still open at `end` loses any later end that the ledger has.
            let is_cut =
                finding.until.is_some() && end.is_some_and(|end| finding.end().is_none_or(|until| until > end));
            if is_cut {
                finding.until = Some(Until::Never);
                finding.until_entry = None;
                finding.ended = None;
            }
            if let Some(job) = fault::job_of(finding) {
                let first_state = self.reconstructed.next_state(finding.at.index).unwrap_or(finding.at.index);
                let has_state = first_state <= end.unwrap_or(last_state);
                let steps: &[CountStep] = match self.steps.get(&job) {
                    Some(steps) if has_state => steps,
                    _ => &[],
                };
                let start = end.map_or(first_state, |end| first_state.min(end));
                recount(finding, steps, start, is_cut);
            }
        }
        findings.sort_by(|a, b| a.order().cmp(&b.order()));
        fault::join(findings, &FinalCounts { history: self, last_state })
    }
}

struct FinalCounts<'h> {
    history: &'h CountHistory,
    last_state: Index,
}

impl FinalJobs for FinalCounts<'_> {
    fn shows_counter(&self, job: &JobKey, finding: &Finding) -> bool {
        // The last state says nothing about a finding that began after it.
        let may_exist = finding.at.index > self.last_state || self.counter(job, finding).is_some();
        may_exist && (finding.group.is_some() || !self.history.plain_jobs.contains(job))
    }

    fn counter(&self, job: &JobKey, finding: &Finding) -> Option<i64> {
        self.history.steps.get(job)?.last()?.stored(finding)
    }
}

/// Returns true if an audit that ends at `end` has the finding. An overdue job or evaluation is reported late, under
/// the entry at which its wait began.
fn is_found_by(finding: &Finding, end: Index) -> bool {
    let is_wait = finding.kind == FindingKind::Orphan && finding.parent.is_none() && finding.until.is_some();
    finding.at.index.0.saturating_add(if is_wait { MAX_WAIT_ENTRIES } else { 0 }) <= end.0
}

/// Returns the numbers with which a finding began, if they were known.
fn first_count(finding: &Finding) -> Option<WrongCount> {
    match finding.kind {
        FindingKind::Negative => Some(WrongCount::new(finding.value?, 0)),
        _ => Some(WrongCount::new(finding.stored?, finding.recount?)),
    }
}

/// Follows a wrong counter through the steps of its job, from the first whole state since the finding began. The
/// finding keeps its stored last numbers, unless `is_cut` says that the audit ends while it is open.
fn recount(finding: &mut Finding, steps: &[CountStep], first_state: Index, is_cut: bool) {
    let mut count = if first_state == finding.at.index { first_count(finding) } else { None };
    let mut severity = None;
    let start = steps.partition_point(|step| step.index <= first_state).saturating_sub(1);
    let is_before_end = |step: &&CountStep| finding.end().is_none_or(|end| step.index.max(first_state) < end);
    for step in steps.iter().skip(start).take_while(is_before_end) {
        if let Some(later) = step.count(finding).filter(|later| later.now != later.should_be) {
            count.get_or_insert(later).becomes(later.now, later.should_be);
            severity = Some(step.severity(finding));
        }
    }
    finding.count = count;
    // Older releases have stored a harmless count as an error.
    if finding.kind == FindingKind::Drift && (is_cut || !finding.is_harmless()) {
        finding.severity = severity.unwrap_or(finding.severity);
    }
    if is_cut && finding.kind == FindingKind::Negative {
        finding.min_value = count.map(|count| count.worst).or(finding.value);
    } else if is_cut {
        finding.final_value = count.map(|count| count.now.saturating_sub(count.should_be));
    }
}
