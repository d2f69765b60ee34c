//! Problems that happen again and again. A list folds them, and the totals name the jobs in which they go on.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::hash::Hash;
use std::mem::{Discriminant, discriminant};

use foldhash::HashMap;
use jiff::SignedDuration;

use super::clock::ViewClock;
use super::incident::IncidentView;
use super::report::DoctorReport;
use crate::cluster::health::Mark;
use crate::cluster::health::series::EventSeries;
use crate::cluster::health::thresholds::SeriesLimits;
use crate::cluster::words::{Tense, first_few, length_class};
use crate::doctor::cluster::acts::{ActChange, ChangedObject};
use crate::doctor::problems::check::ProblemCheck;
use crate::doctor::problems::ending::EndingKind;
use crate::doctor::problems::identity::ProblemKey;
use crate::doctor::problems::problem::Problem;
use crate::doctor::types::period::Period;
use crate::doctor::types::terms::{ProblemObject, ProblemSeverity};
use crate::doctor::types::wording::{Audience, Wording};
use crate::types::JobKey;

/// Fewer repeats than this are easy to read one by one.
const FEWEST_FOLDED: usize = 4;
/// A problem keeps returning once one series has it this many times.
const FEWEST_RETURNS: usize = 3;
/// The longest gap allows for a daily job that fails in every other run.
const RETURNS: SeriesLimits =
    SeriesLimits { longest_gap: SignedDuration::from_hours(72), shortest_calm: SignedDuration::from_mins(5) };

/// Sums up the repeats of an incident or a problem. A list shows only the first.
#[derive(Clone, Copy, Debug)]
pub struct RepeatSummary {
    count: usize,
    since: Mark,
    until: Mark,
    longest: Period,
}

impl RepeatSummary {
    /// Returns `None` if the periods are too few to fold.
    fn of(periods: &[Period]) -> Option<Self> {
        if periods.len() < FEWEST_FOLDED {
            return None;
        }
        Some(RepeatSummary {
            count: periods.len(),
            since: periods.iter().map(|period| period.since).min_by_key(|at| at.index)?,
            until: periods.iter().filter_map(|period| period.until).max_by_key(|at| at.index)?,
            longest: *periods.iter().max_by_key(|period| period.seconds())?,
        })
    }

    /// Returns the words that follow a subject, such as `happened 50 times between …`.
    pub fn words(&self, moment: impl Fn(Mark) -> String) -> String {
        let longest =
            self.longest.length_words().map(|length| format!("; the longest lasted {length}")).unwrap_or_default();
        format!("happened {} times between {}, and {}{longest}", self.count, moment(self.since), moment(self.until))
    }
}

/// What two problems must share to be repeats of each other. Their times, counts and versions may differ.
#[derive(PartialEq, Eq, Hash)]
struct RepeatKey<'p> {
    key: ProblemKey,
    check: &'p ProblemCheck,
    is_outage: bool,
    is_error: bool,
    length_class: i64,
    error: Option<String>,
    cause: Option<RepeatedCause<'p>>,
}

#[derive(PartialEq, Eq, Hash)]
struct RepeatedCause<'p> {
    is_proven: bool,
    sender: Option<&'p str>,
    act: Option<(&'p ChangedObject, Discriminant<ActChange>)>,
}

impl<'p> RepeatKey<'p> {
    fn of(problem: &'p Problem) -> Self {
        let cause = problem.cause.as_ref().map(|cause| RepeatedCause {
            is_proven: cause.is_proven(),
            sender: cause.accessor.as_deref().or(cause.by.as_deref()),
            act: cause.act.as_deref().map(|act| (&act.object, discriminant(&act.change))),
        });
        RepeatKey {
            key: problem.record.key(),
            check: &problem.record.check,
            is_outage: problem.outage,
            is_error: problem.severity == ProblemSeverity::Error,
            length_class: length_class(problem.seconds.unwrap_or(0)),
            error: error_of(problem),
            cause,
        }
    }
}

/// Returns the pattern of the problem's error, or else the way in which its task or its run ended.
fn error_of(problem: &Problem) -> Option<String> {
    if let Some(error) = &problem.record.links.clues.error {
        return Some(error.pattern.clone());
    }
    let wording = Wording { tense: Tense::Past, audience: Audience::Program };
    problem.record.stage_facts().find_map(|stage| match stage.symptom.outcome_words() {
        Some(outcome) => Some(outcome),
        None => Some(wording.failure(stage.symptom.failure()?)),
    })
}

/// Groups the items that have the same key. Both the groups and their items keep their order.
fn grouped<T, K: Eq + Hash>(items: impl Iterator<Item = T>, mut key_of: impl FnMut(&T) -> K) -> Vec<Vec<T>> {
    let mut positions: HashMap<K, usize> = HashMap::default();
    let mut groups: Vec<Vec<T>> = Vec::new();
    for item in items {
        let position = *positions.entry(key_of(&item)).or_insert(groups.len());
        match groups.get_mut(position) {
            Some(group) => group.push(item),
            None => groups.push(vec![item]),
        }
    }
    groups
}

impl<'p> IncidentView<'p> {
    /// Keeps only the first of the ended incidents that have the same problems, and of the same problems in each.
    pub fn fold_repeats(views: Vec<Self>) -> Vec<Self> {
        // Each distinct key gets a number, because a set of numbers can itself be a key.
        let mut numbers: HashMap<RepeatKey<'p>, usize> = HashMap::default();
        let mut number_of = |problem: &'p Problem| {
            let next = numbers.len();
            *numbers.entry(RepeatKey::of(problem)).or_insert(next)
        };
        let numbered = views.into_iter().enumerate();
        let mut kept = Vec::new();
        for mut alike in grouped(numbered, |(_, view)| view.problems().map(&mut number_of).collect::<BTreeSet<_>>()) {
            let repeats = RepeatSummary::of(&alike.iter().map(|(_, view)| view.whole_period).collect::<Vec<_>>());
            if repeats.is_some() {
                alike.truncate(1);
            }
            for (position, mut view) in alike {
                view.repeats = repeats;
                view.fold_problems();
                kept.push((position, view));
            }
        }
        kept.sort_by_key(|(position, _)| *position);
        kept.into_iter().map(|(_, view)| view).collect()
    }

    fn fold_problems(&mut self) {
        let mut hidden: BTreeSet<&str> = BTreeSet::new();
        for alike in grouped(self.problems(), |problem| RepeatKey::of(problem)) {
            let periods: Vec<_> = alike.iter().map(|problem| problem.record.period(self.clock.now)).collect();
            if let Some(repeats) = RepeatSummary::of(&periods)
                && let Some((&shown, rest)) = alike.split_first()
            {
                self.folded.push((shown, repeats));
                hidden.extend(rest.iter().map(|&problem| problem.id.as_str()));
            }
        }
        self.others.retain(|problem| !hidden.contains(problem.id.as_str()));
    }

    /// Returns the summary of the incident's problems that were folded into this one.
    pub fn repeats_of(&self, problem: &Problem) -> Option<RepeatSummary> {
        self.folded.iter().find(|(shown, _)| std::ptr::eq(*shown, problem)).map(|(_, repeats)| *repeats)
    }
}

impl DoctorReport {
    /// Returns the occurrences of each problem that a job has had often enough to count as returning.
    fn repeated_problems(&self) -> impl Iterator<Item = Vec<&Problem>> {
        let faults = self
            .distinct_problems()
            .filter(|problem| problem.object_kind == ProblemObject::Job && has_gone_wrong(problem));
        grouped(faults, |problem| problem.record.key()).into_iter().filter(|alike| alike.len() >= FEWEST_RETURNS)
    }

    pub(crate) fn jobs_with_repeats(&self) -> BTreeSet<JobKey> {
        self.repeated_problems().filter_map(|alike| Some(alike.first()?.record.object_key())).collect()
    }

    /// Returns a sentence that names the jobs whose problems keep returning, if there are any.
    #[doc(hidden)]
    pub fn returning_words(&self) -> Option<String> {
        let mut jobs: BTreeMap<String, EventSeries> = BTreeMap::new();
        for mut problems in self.repeated_problems() {
            problems.sort_by_key(|problem| problem.since.index);
            let (Some(series), Some(last)) = (self.ongoing_series(&problems), problems.last()) else { continue };
            let longest = jobs.entry(last.object_name()).or_insert(series);
            if series.count > longest.count {
                *longest = series;
            }
        }
        if jobs.is_empty() {
            return None;
        }
        let mut jobs: Vec<_> = jobs.into_iter().collect();
        jobs.sort_by_key(|(_, series)| Reverse(series.count));
        let clock = ViewClock { cites_entries: false, ..self.clock() };
        let names: Vec<_> = jobs
            .into_iter()
            .map(|(name, series)| {
                let since = clock.moment(series.first).map(|time| format!(" since {time}")).unwrap_or_default();
                format!("{name} ({} times{since})", series.count)
            })
            .collect();
        Some(format!("Problems keep returning in {}.", first_few(&names)))
    }

    /// Returns the last series among these problems, which are in order, unless it is short or has clearly stopped.
    fn ongoing_series(&self, problems: &[&Problem]) -> Option<EventSeries> {
        let series = EventSeries::last_of(problems.iter().map(|problem| problem.since), RETURNS)?;
        let last = problems.last()?;
        let was_given_up = last.ending.as_ref().is_some_and(|ending| ending.kind == EndingKind::GivenUp);
        if was_given_up || (!last.open && self.taken_down.contains(&last.record.object_key())) {
            return None;
        }
        let last_seen = last.until.unwrap_or(self.at);
        (series.count >= FEWEST_RETURNS && self.at.is_within(series.calm(), last_seen)).then_some(series)
    }
}

/// Returns true for a fault. A wait that is part of each deploy, such as that for a promotion, returns by design.
fn has_gone_wrong(problem: &Problem) -> bool {
    problem.record.links.is_fault || problem.record.is_outage() || problem.severity == ProblemSeverity::Error
}
