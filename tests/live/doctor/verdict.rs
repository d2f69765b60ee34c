//! Collects every mismatch, and counts what was checked.

use std::collections::BTreeMap;
use std::fmt;

use jiff::Timestamp;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Rule {
    /// `doctor` answers for the entry that it was asked about.
    Answers,
    /// A job that has been short or unhealthy for long has an open problem.
    FindsAilments,
    ErrorsHaveCounterparts,
    ControlsHaveNoErrors,
    CountsAreTrue,
    ProblemsHaveIncidents,
    IdsAreStable,
    /// An outage keeps its ID and its start through every symptom and its repair.
    OutagesKeepTheirStart,
    OneProblemPerOutage,
    StartsAreTrue,
    EndsAreTrue,
    DurationsAreTrue,
    /// `shortfall` has the fewest allocations that worked, and the time at that count.
    ShortfallsAreTrue,
    /// An ended problem has the fewest allocations that ran.
    LowestCountsAreTrue,
    ConditionsAreTrue,
    HealthySinceIsTrue,
    FindsRestarts,
    FindsRollbacks,
    FindsKilledRuns,
    FindsSlowStops,
    /// The API shows the restarts, rollbacks, unfinished runs and slow stops that are reported.
    ReportsHaveCounterparts,
}

impl Rule {
    /// Every run gives occasion to check these.
    const COMMON: [Rule; 15] = [
        Rule::Answers,
        Rule::FindsAilments,
        Rule::ErrorsHaveCounterparts,
        Rule::ControlsHaveNoErrors,
        Rule::CountsAreTrue,
        Rule::ProblemsHaveIncidents,
        Rule::IdsAreStable,
        Rule::OutagesKeepTheirStart,
        Rule::OneProblemPerOutage,
        Rule::StartsAreTrue,
        Rule::EndsAreTrue,
        Rule::DurationsAreTrue,
        Rule::ShortfallsAreTrue,
        Rule::ConditionsAreTrue,
        Rule::HealthySinceIsTrue,
    ];

    /// These depend on faults or repairs that a run may lack.
    const RARE: [Rule; 6] = [
        Rule::LowestCountsAreTrue,
        Rule::FindsRestarts,
        Rule::FindsRollbacks,
        Rule::FindsKilledRuns,
        Rule::FindsSlowStops,
        Rule::ReportsHaveCounterparts,
    ];
}

/// The error is the complaint.
pub type Outcome = Result<(), String>;

pub fn require(holds: bool, complaint: impl FnOnce() -> String) -> Outcome {
    if holds { Ok(()) } else { Err(complaint()) }
}

/// A time of day for a complaint, in UTC.
pub fn clock(time: i64) -> String {
    Timestamp::from_nanosecond(time.into()).unwrap().strftime("%H:%M:%S%.1f").to_string()
}

/// A run fails if it checks a common rule less often.
const FEWEST_CHECKS: usize = 5;

#[derive(Clone, Copy, Default)]
struct Tally {
    checked: usize,
    failed: usize,
}

#[derive(Default)]
pub struct Score(BTreeMap<Rule, Tally>);

impl Score {
    pub fn add(&mut self, other: &Score) {
        for (rule, tally) in &other.0 {
            let sum = self.0.entry(*rule).or_default();
            sum.checked += tally.checked;
            sum.failed += tally.failed;
        }
    }

    fn of(&self, rule: Rule) -> Tally {
        self.0.get(&rule).copied().unwrap_or_default()
    }
}

impl fmt::Display for Score {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        Rule::COMMON.into_iter().chain(Rule::RARE).try_for_each(|rule| {
            let Tally { checked, failed } = self.of(rule);
            writeln!(f, "  {rule:?}: {failed} of {checked} checks failed")
        })
    }
}

#[derive(Default)]
pub struct Verdict {
    pub score: Score,
    /// By rule and subject: each complaint with the entries at which it was made.
    mismatches: BTreeMap<(Rule, String), Vec<Mismatch>>,
}

struct Mismatch {
    complaint: String,
    entries: Vec<u64>,
}

impl Verdict {
    pub fn note(&mut self, rule: Rule, subject: &str, entry: u64, outcome: Outcome) {
        let tally = self.score.0.entry(rule).or_default();
        tally.checked += 1;
        let Err(complaint) = outcome else { return };
        tally.failed += 1;
        let known = self.mismatches.entry((rule, subject.to_owned())).or_default();
        match known.iter_mut().find(|mismatch| mismatch.complaint == complaint) {
            Some(mismatch) => mismatch.entries.push(entry),
            None => known.push(Mismatch { complaint, entries: vec![entry] }),
        }
    }

    fn neglected_rules(&self) -> impl Iterator<Item = Rule> {
        Rule::COMMON.into_iter().filter(|rule| self.score.of(*rule).checked < FEWEST_CHECKS)
    }

    pub fn is_pass(&self) -> bool {
        self.mismatches.is_empty() && self.neglected_rules().next().is_none()
    }
}

impl fmt::Display for Verdict {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.score)?;
        for rule in self.neglected_rules() {
            writeln!(f, "✗ {rule:?} was checked fewer than {FEWEST_CHECKS} times")?;
        }
        for ((rule, subject), mismatches) in &self.mismatches {
            writeln!(f, "✗ {rule:?}: {subject}")?;
            for Mismatch { complaint, entries } in mismatches {
                writeln!(f, "    {complaint}; at entries {entries:?}")?;
            }
        }
        Ok(())
    }
}
