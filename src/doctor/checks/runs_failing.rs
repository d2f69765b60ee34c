//! The newest children of a periodic or parameterized job all failed, were killed or timed out.

use super::*;
use crate::cluster::health::parent_runs::{ChildRun, FailedRuns, RunCountCertainty};
use crate::cluster::health::run_tally::SUCCESSES_TO_RECOVER;
use crate::cluster::health::runs::{RunEnd, RunOutcome};
use crate::fsm::id::Id;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct RunsFailing {
    /// How many runs have failed in a row.
    count: usize,
    /// Says whether garbage collection or a gap can have hidden further runs.
    #[serde(default, skip_serializing_if = "RunCountCertainty::is_exact")]
    certainty: RunCountCertainty,
    /// How the last of these runs ended.
    pub outcome: RunOutcome,
    /// True if a few runs have succeeded between these failures.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    has_successes: bool,
}

impl Check for RunsFailing {
    const INFO: CheckInfo =
        CheckInfo { is_series: true, family: CheckFamily::FailedRuns, ..CheckInfo::new("runs_failing") };
    const GATE: GateRole = GateRole::FailedRuns;
    const CONTINUITY: Continuity = Continuity {
        hiding_time: HidingTime::Unknown,
        end_in_gap: EndInGap::Within,
        ending: Ending::WithSigns(ending_signs),
        reload: Some(reload),
    };

    fn job<'e>(job: &'e CheckedJob<'e>) -> Option<LazyDiagnosis<'e>> {
        let runs = job.tracked.runs().failing.as_ref()?;
        let tally = job.tracked.runs().tally;
        // Some dispatched runs fail by design. The usual rate does not end a problem that is already open.
        let is_usual = !job.is_scheduled() && tally.fails_as_usual() && !job.open.has_failing_runs;
        if job.row.stop || !job.row.is_parent() || is_usual {
            return None;
        }
        found(move || {
            let key = &job.row.key;
            let last = &runs.last;
            let failure = if let RunOutcome::Failed(failure) = &last.end.outcome { failure.as_ref() } else { None };
            let task = failure.map_or("", |failure| &failure.task);
            let message = failure.and_then(|failure| failure.issue.message());
            let symptom = RunsFailing {
                count: runs.count,
                certainty: runs.certainty,
                outcome: last.end.outcome.clone(),
                has_successes: tally.is_mostly_failing,
            };
            let error = message
                .map(|text| SharedError::reported(text, &job.cluster.error(text), &[&key.id, &last.group, task]));
            let diagnosis = Diagnosis::new(runs.since, symptom)
                .with_error(error)
                .with_client_error(message.map(|text| job.cluster.error(text)))
                .magnitude(runs.count)
                .effect(effect(job, runs))
                .in_child(&last.child)
                .in_alloc_of(&last.end);
            let cause_query = match last.end.outcome {
                // No single drain or preemption explains why several runs were killed.
                RunOutcome::Killed(_) if runs.count > 1 => None,
                RunOutcome::Killed(_) => run_unfinished::kill_of(job.cluster, &last.end),
                _ => Some(JobCauseQuery::FailedRuns(runs)),
            };
            diagnosis.about(job, cause_query)
        })
    }

    fn words(&self, tense: Tense) -> String {
        let has_gaps = self.certainty == RunCountCertainty::WithGaps;
        let runs = match (self.count, tense) {
            (1, Tense::Present) if !has_gaps => "its last run".to_owned(),
            (1, _) => "one run".to_owned(),
            (count, _) if has_gaps => format!("{count} runs"),
            (count, Tense::Present) => format!("its last {count} runs"),
            (count, Tense::Past) => format!("{count} runs in a row"),
        };
        let runs = if self.certainty.is_exact() { runs } else { format!("at least {runs}") };
        match &self.outcome {
            _ if self.has_successes => "failed in most of its recent runs".to_owned(),
            RunOutcome::Failed(_) => format!("failed in {runs}"),
            outcome if self.count == 1 => format!("did not complete {runs}, which {}", outcome.words()),
            outcome => format!("did not complete {runs}; the last one {}", outcome.words()),
        }
    }

    fn outcome_words(&self) -> Option<String> {
        Some(self.outcome.words())
    }

    fn failure(&self) -> Option<&FailedTaskFacts> {
        let RunOutcome::Failed(failure) = &self.outcome else { return None };
        failure.as_ref()
    }

    fn may_have_begun_unseen(job: &CheckedJob<'_>, _: Mark) -> bool {
        job.tracked.runs().failing.as_ref().is_some_and(|runs| !runs.certainty.is_exact())
    }

    fn note_open_problem(open: &mut OpenProblems, _: Mark) {
        open.has_failing_runs = true;
    }
}

fn effect(job: &CheckedJob<'_>, runs: &FailedRuns) -> SymptomEffect {
    let tally = job.tracked.runs().tally;
    let since = runs.since;
    if tally.is_mostly_failing {
        return SymptomEffect::Stuck;
    }
    if job.row.periodic.is_some() {
        let time_to_next_launch =
            |failed| Some(job.model()?.periodic().launches_after(failed).next()?.duration_since(failed));
        let next_launch = runs.last.end.at.time.and_then(time_to_next_launch);
        // A run can take minutes to use up its attempts, so the one after a failed run counts from its first failure.
        let live = job.tracked.runs().live_launch.as_ref().and_then(|key| job.cluster.state.job(key));
        let is_failing_again = live.is_some_and(|run| {
            run.indexes.create > runs.last.launch
                && CheckedJob::new(job.cluster, run).allocs().any(|alloc| alloc.failures().next().is_some())
        });
        return SymptomEffect::FailedLaunches { since, count: runs.count + usize::from(is_failing_again), next_launch };
    }
    let children = job.cluster.state.summary(&job.row.key).and_then(|summary| summary.children);
    let running = children
        .and_then(|counts| usize::try_from(counts.running).ok())
        .unwrap_or(0)
        .min(job.tracked.runs().under_way());
    SymptomEffect::FailedDispatches {
        since,
        count: tally.streak as usize,
        running,
        chance: tally.chance_of_streak(),
        is_usual: tally.fails_as_usual(),
    }
}

/// How many runs have failed. A ledger adds up the counts of several replays.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct FailedRunCount {
    pub count: usize,
    pub certainty: RunCountCertainty,
}

impl Symptom {
    /// Returns `None` unless the symptom is that runs fail.
    pub fn failed_runs(&self) -> Option<FailedRunCount> {
        let Symptom::RunsFailing(runs) = self else { return None };
        Some(FailedRunCount { count: runs.count, certainty: runs.certainty })
    }

    pub fn set_failed_runs(&mut self, failed: FailedRunCount) {
        if let Symptom::RunsFailing(runs) = self {
            runs.count = failed.count;
            runs.certainty = failed.certainty;
        }
    }
}

/// One success ends a streak of failures. A job that has had successes all along needs several.
fn ending_signs(unseen: UnseenSymptom<'_>) -> Vec<EndingSign> {
    let has_successes = matches!(unseen.symptom, Some(Symptom::RunsFailing(runs)) if runs.has_successes);
    let successes = if has_successes { SUCCESSES_TO_RECOVER } else { 1 };
    vec![EndingSign::RunsSucceeded(successes), EndingSign::JobStopped, EndingSign::Restore]
}

/// Garbage collection removes failed runs, but they still count.
fn reload(recorded: RecordedSymptom<'_>, tracker: &mut Tracker) {
    let RecordedSymptom { object: parent, since, evidence, state, .. } = recorded;
    let (count, certainty, outcome) = match recorded.symptom {
        Symptom::RunsFailing(runs) => (runs.count, runs.certainty, runs.outcome.clone()),
        Symptom::Older(older) => {
            (count_in_older_words(&older.words).unwrap_or(1), RunCountCertainty::Exact, RunOutcome::Failed(None))
        }
        _ => return,
    };
    if state.job(&parent).is_none() {
        return;
    }
    let Some(child) = evidence.jobs.first() else { return };
    let Some(alloc) = evidence.allocations.first() else { return };
    let child = JobKey::new(parent.namespace.clone(), &**child);
    let end = RunEnd::new(outcome, since, Id::new(alloc));
    // The launches have been collected, and the first failure is the closest entry that is known.
    let last = ChildRun { child, launch: since.index, group: Box::default(), end };
    let runs = FailedRuns { since, first_launch: since.index, count, certainty, last };
    tracker.health.reload_failed_runs(&parent, runs, recorded.known_through, state);
}

/// The ledgers of 0.3.0 and earlier have the number of failed runs only in their sentence.
fn count_in_older_words(words: &str) -> Option<usize> {
    let (count, _) = words.strip_prefix("failed in its last ")?.split_once(" runs")?;
    count.parse().ok()
}
