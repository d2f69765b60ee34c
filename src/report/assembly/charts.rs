//! Replays a log a second time, and chooses the charts of its HTML page.

use std::borrow::Cow;
use std::cmp::Reverse;

use super::{HtmlOptions, ReplayDriver, ReportRequest, entries};
use crate::audit::answer::AuditAnswer;
use crate::audit::report::AuditReport;
use crate::audit::words;
use crate::audit::words::verdict::ScopedVerdict;
use crate::cluster::words::capitalized;
use crate::entry::redact::Redactor;
use crate::error::Error;
use crate::query::filter::{EntryType, Facts, Filter, JobFact};
use crate::replay::Replay;
use crate::report::postmortem::PostMortem;
use crate::report::track::Tracks;
use crate::report::{Chart, LogView, ReportPage};
use crate::types::{Index, JobKey, Term};

/// The parents without faults that get a chart, even if the filter leaves them out.
#[derive(Clone, Copy)]
pub struct ChartChoice<'c> {
    /// The parents with these IDs are drawn first.
    pub jobs: &'c [String],
    pub all: bool,
}

impl ChartChoice<'_> {
    fn names(&self, parent: &JobKey) -> bool {
        self.jobs.iter().any(|job| **job == *parent.id)
    }

    fn wants(&self, parent: &JobKey) -> bool {
        self.all || self.names(parent)
    }

    fn check(&self, tracks: &Tracks) -> Result<(), Error> {
        match self.jobs.iter().find(|job| !tracks.parents.keys().any(|parent| *parent.id == ***job)) {
            Some(job) => Err(Error::Usage(format!(
                "--job {job}: this log has no such periodic or parameterized job; for a report on one job, leave out \
                 --job, and give the name before PATH"
            ))),
            None => Ok(()),
        }
    }
}

impl ReportRequest<'_> {
    pub(super) fn page_with_charts(
        &self,
        audit: AuditAnswer,
        mortem: &PostMortem,
        replay: &mut Replay,
        options: HtmlOptions<'_>,
        driver: impl ReplayDriver,
    ) -> Result<ReportPage, Error> {
        let AuditAnswer { mut report, scope, .. } = audit;
        let mut tracks = Tracks::new(self.types.clone())
            .with_reconstruction(replay)
            .since(replay.since().unwrap_or_default())
            .thinned_for(&report);
        let redactor = if options.shows_secrets { Redactor::showing() } else { Redactor::hiding() };
        let linked = entries::linked(&report, mortem, replay.base.index());
        let entries = entries::explain(linked, replay, &mut tracks, self.types, redactor, driver)?;
        driver.replay_to(replay, replay.range.1, &mut [&mut tracks])?;
        tracks.add_last_ranges();
        let left_out: Vec<_> = tracks.finish_thinning().into_iter().collect();
        options.charts.check(&tracks)?;
        let reconstructed = &scope.reconstructed;
        let counted =
            reconstructed.0.iter().map(|range| range.first_index.prev()).fold(replay.base.index(), Index::min);
        let first = replay.since().unwrap_or(counted.max(Index(1)));
        let events = events(&report, &tracks, replay);
        let found = charts_of_faults(&report, &mut tracks);
        let mut others = other_charts(&mut tracks, options.charts, self.filter, first);
        if mortem.diagnosis().is_for_one_object() {
            // Which other jobs are known to be wrong depends on which were read, so the page leaves them out.
            let wrong = std::mem::take(&mut report.wrong_outside_filter);
            others.retain(|chart| chart.parent.as_ref().is_none_or(|job| !wrong.contains(job)));
        }
        let mut types: Vec<_> = tracks.types.into_iter().map(|(name, tally)| (name.to_string(), tally)).collect();
        types.sort_by_key(|(_, tally)| Reverse(tally.bytes));
        let mut jobs: Vec<_> = tracks.jobs.iter().map(|(job, tally)| (words::job_name(job), *tally)).collect();
        jobs.sort_by_key(|(_, tally)| Reverse(tally.entries));
        let log = LogView {
            range: (first, tracks.reached.unwrap_or(first).max(first)),
            cluster: Chart { changes: tracks.cluster, ..Chart::default() },
            found,
            others,
            terms: tracks.terms.into_iter().filter(|span| span.last_index >= first).collect(),
            bands: Vec::new(),
            times: tracks.times.into_iter().filter(|(index, _)| *index >= first).collect(),
            events,
            types,
            jobs,
            entries,
        };
        let is_filtered = !self.filter.is_empty();
        let mut totals = ScopedVerdict { report: &report, scope: &scope }.totals();
        if let Some(clause) = reconstructed.clause() {
            totals += &format!(" {}.", capitalized(&clause));
        }
        Ok(ReportPage {
            totals,
            is_filtered,
            secrets_shown: options.shows_secrets,
            left_out,
            ..ReportPage::new(report, log)
        })
    }
}

/// Takes the track of each job that has a fault out of `tracks`.
fn charts_of_faults(report: &AuditReport, tracks: &mut Tracks) -> Vec<Chart> {
    let mut found: Vec<Chart> = Vec::new();
    for fault in &report.faults {
        let parent = Some(fault.key());
        let findings = fault.findings.iter().cloned();
        match found.iter_mut().find(|chart| chart.parent == parent) {
            Some(chart) => chart.findings.extend(findings),
            None => {
                let changes = tracks.parents.remove(&fault.key()).unwrap_or_default();
                found.push(Chart { parent, changes, findings: findings.collect() });
            }
        }
    }
    for chart in &mut found {
        chart.findings.sort_by_key(|finding| finding.at.index);
    }
    found
}

/// Takes the tracks of the remaining parents. The named ones come first, and then the busiest.
fn other_charts(tracks: &mut Tracks, choice: ChartChoice<'_>, filter: &Filter, first: Index) -> Vec<Chart> {
    // Each child of a job that is periodic and dispatched counts as a parent too.
    tracks.parents.retain(|parent, changes| {
        choice.wants(parent) || changes.iter().any(|change| change.counts.is_some_and(|counts| counts != [0; 3]))
    });
    let is_asked_for = |(parent, changes): (JobKey, _)| {
        let mut facts = Facts::of(first, Term(0), EntryType::Snapshot);
        let [namespace, job] = [&parent.namespace, &parent.id].map(|text| Some(Cow::Borrowed(&**text)));
        facts.add_job(JobFact { namespace, parent: job.clone(), job, status: None });
        let is_asked_for = choice.wants(&parent) || filter.is_empty() || filter.matches(&facts, first);
        is_asked_for.then_some(Chart { parent: Some(parent), changes, findings: Vec::new() })
    };
    let mut others: Vec<Chart> = std::mem::take(&mut tracks.parents).into_iter().filter_map(is_asked_for).collect();
    let is_named = |chart: &Chart| chart.parent.as_ref().is_some_and(|parent| choice.names(parent));
    let changes = |chart: &Chart| chart.changes.len() + tracks.dropped_changes(chart.parent.as_ref());
    others.sort_by_cached_key(|chart| Reverse((is_named(chart), changes(chart))));
    others
}

/// Returns the marks above the charts: snapshots, restores, reconciles and gaps.
fn events(report: &AuditReport, tracks: &Tracks, replay: &Replay) -> Vec<(Index, &'static str)> {
    let usable = replay.evidence.snapshots.iter().filter(|snapshot| snapshot.is_usable());
    let mut events: Vec<_> = usable.map(|snapshot| (snapshot.info().index, "snapshot")).collect();
    events.retain(|(index, _)| !report.restores.contains(index));
    events.extend(report.restores.iter().map(|index| (*index, "restore")));
    events.extend(tracks.reconciles.iter().map(|index| (*index, "reconcile")));
    events.extend(report.evidence.gaps.iter().map(|gap| (gap.first_index, "gap")));
    events.sort();
    events.dedup();
    events
}
