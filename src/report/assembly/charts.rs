//! Replays a log a second time, and chooses the charts of its HTML page.
//!
//! A *parent* is a periodic or parameterized job, and its *track* is the series of changes of its Pending, Running and
//! Dead counters. Each chart draws one track.

use std::borrow::Cow;
use std::cmp::Reverse;

use super::{HtmlOptions, ReportRequest, entries};
use crate::audit::answer::AuditAnswer;
use crate::audit::report::AuditReport;
use crate::audit::words;
use crate::audit::words::verdict::ScopedVerdict;
use crate::cluster::words::capitalized;
use crate::entry::redact::Redactor;
use crate::error::Error;
use crate::query::filter::{EntryType, Facts, Filter, JobFact};
use crate::replay::Replay;
use crate::replay::notes::Notes;
use crate::report::postmortem::PostMortem;
use crate::report::track::Tracks;
use crate::report::{Chart, LogView, ReportPage};
use crate::run::replaying;
use crate::types::{Index, JobKey, Term};

/// Selects parents without faults that get a chart even if the filter leaves them out.
#[derive(Clone, Copy)]
pub struct ChartChoice<'c> {
    /// The parents with these IDs are drawn first.
    pub jobs: &'c [String],
    /// True if every parent gets a chart.
    pub all: bool,
}

impl ChartChoice<'_> {
    fn is_named(&self, parent: &JobKey) -> bool {
        self.jobs.iter().any(|job| **job == *parent.id)
    }

    fn wants(&self, parent: &JobKey) -> bool {
        self.all || self.is_named(parent)
    }

    /// Fails if a named job is not among the parents of the log.
    fn check_names(&self, tracks: &Tracks) -> Result<(), Error> {
        for job in self.jobs {
            if !tracks.parents.keys().any(|parent| *parent.id == **job) {
                return Err(Error::Usage(format!(
                    "--job {job}: this log has no such periodic or parameterized job; for a report on one job, leave \
                     out --job, and give the name before PATH"
                )));
            }
        }
        Ok(())
    }
}

impl ReportRequest<'_> {
    /// Rewinds the replay and runs it again, to collect the charts and the explained entries of the page.
    pub(super) fn page_with_charts(
        &self,
        audit: AuditAnswer,
        mortem: &PostMortem,
        replay: &mut Replay,
        options: HtmlOptions<'_>,
        notes: impl Notes + Copy,
    ) -> Result<ReportPage, Error> {
        let AuditAnswer { mut report, scope, .. } = audit;
        let mut tracks = Tracks::new(self.types.clone())
            .with_reconstruction(replay)
            .since(replay.since().unwrap_or_default())
            .thinned_for(&report);
        let redactor = if options.shows_secrets { Redactor::showing() } else { Redactor::hiding() };
        let linked = entries::linked(&report, mortem, replay.base.index());
        let entries = entries::explain(linked, replay, &mut tracks, self.types, redactor, notes)?;
        replaying::run_to(replay, replay.range.1, &mut [&mut tracks], notes)?;
        tracks.add_last_ranges();
        let left_out: Vec<String> = tracks.finish_thinning().into_iter().collect();
        options.charts.check_names(&tracks)?;

        // Unless the user chose a start, the charts begin at the earliest entry whose counts are known.
        let reconstructed = &scope.reconstructed;
        let counts_known_from =
            reconstructed.0.iter().map(|range| range.first_index.prev()).fold(replay.base.index(), Index::min);
        let first = replay.since().unwrap_or(counts_known_from.max(Index(1)));
        let events = events(&report, &tracks, replay);
        let fault_charts = take_fault_charts(&report, &mut tracks);
        let mut others = take_other_charts(&mut tracks, options.charts, self.filter, first);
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
            found: fault_charts,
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

/// Returns a chart for each job that has a fault, and removes the job's track from `tracks`.
fn take_fault_charts(report: &AuditReport, tracks: &mut Tracks) -> Vec<Chart> {
    let mut charts: Vec<Chart> = Vec::new();
    for fault in &report.faults {
        let parent = Some(fault.key());
        let findings = fault.findings.iter().cloned();
        match charts.iter_mut().find(|chart| chart.parent == parent) {
            Some(chart) => chart.findings.extend(findings),
            None => {
                let changes = tracks.parents.remove(&fault.key()).unwrap_or_default();
                charts.push(Chart { parent, changes, findings: findings.collect() });
            }
        }
    }
    for chart in &mut charts {
        chart.findings.sort_by_key(|finding| finding.at.index);
    }
    charts
}

/// Empties `tracks.parents`, and returns the charts of those parents that the user asked for. The named parents come
/// first, and then the busiest.
fn take_other_charts(tracks: &mut Tracks, choice: ChartChoice<'_>, filter: &Filter, first: Index) -> Vec<Chart> {
    let mut charts = Vec::new();
    for (parent, changes) in std::mem::take(&mut tracks.parents) {
        // Each child of a job that is periodic and dispatched is a parent too, so those that never counted a child
        // are left out.
        let had_children = changes.iter().any(|change| change.counts.is_some_and(|counts| counts != [0; 3]));
        if choice.wants(&parent) || (had_children && matches_filter(filter, &parent, first)) {
            charts.push(Chart { parent: Some(parent), changes, findings: Vec::new() });
        }
    }
    charts.sort_by_cached_key(|chart| {
        let is_named = chart.parent.as_ref().is_some_and(|parent| choice.is_named(parent));
        let change_count = chart.changes.len() + tracks.dropped_changes(chart.parent.as_ref());
        Reverse((is_named, change_count))
    });
    charts
}

fn matches_filter(filter: &Filter, parent: &JobKey, index: Index) -> bool {
    let mut facts = Facts::of(index, Term(0), EntryType::Snapshot);
    facts.add_job(JobFact {
        namespace: Some(Cow::Borrowed(&*parent.namespace)),
        parent: Some(Cow::Borrowed(&*parent.id)),
        job: Some(Cow::Borrowed(&*parent.id)),
        status: None,
    });
    filter.is_empty() || filter.matches(&facts, index)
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
