//! Asks `doctor` about a recording at several moments, and scores its answers.

use std::collections::BTreeMap;
use std::fmt;
use std::path::Path;

use rayon::prelude::*;

use super::answer::{Question, total_downtime};
use super::judge::{self, Contradiction, Rule};
use super::record::{JobRecord, Record, SECOND, Tick};
use super::truth::{State, Truth};
use crate::doctor_json::{Answer, Availability, Problem};
use crate::sampling;

/// The time between two moments that `doctor` is asked about in a full run.
const BETWEEN_MOMENTS: i64 = 16 * SECOND;

/// Counts of situations, and sums of time at the end of the log.
#[derive(Default)]
pub struct Score {
    agreeing: usize,
    contradicted: usize,
    /// Nothing contradicts `doctor` in these situations, but a part of the truth is not in the log.
    without_trace: usize,
    /// How many situations break each rule.
    broken_rules: BTreeMap<Rule, usize>,
    /// How long the jobs were in each state.
    sampled: BTreeMap<State, i64>,
    claimed: Availability,
}

impl Score {
    pub fn add(&mut self, other: &Score) {
        self.agreeing += other.agreeing;
        self.contradicted += other.contradicted;
        self.without_trace += other.without_trace;
        for (rule, count) in &other.broken_rules {
            *self.broken_rules.entry(*rule).or_default() += count;
        }
        for (state, time) in &other.sampled {
            *self.sampled.entry(*state).or_default() += time;
        }
        self.add_claim(other.claimed);
    }

    fn add_claim(&mut self, claim: Availability) {
        self.claimed.down_seconds += claim.down_seconds;
        self.claimed.unknown_seconds += claim.unknown_seconds;
    }

    fn seconds(&self, states: &[State]) -> i64 {
        states.iter().filter_map(|state| self.sampled.get(state)).sum::<i64>() / SECOND
    }
}

impl fmt::Display for Score {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Score { agreeing, contradicted, without_trace, claimed, .. } = self;
        let all = agreeing + contradicted + without_trace;
        writeln!(
            f,
            "  {all} situations: {agreeing} agreeing, {contradicted} contradicted, {without_trace} without trace"
        )?;
        for (rule, count) in &self.broken_rules {
            writeln!(f, "  {rule:?}: {count} of {all}")?;
        }
        writeln!(
            f,
            "  sampled downtime: {} s shown by the log, {} s before a check or a heartbeat revealed it, \
             {} s in starts and short outages, {} s without trace",
            self.seconds(&[State::Down]),
            self.seconds(&[State::DownUnnoticed]),
            self.seconds(&[State::Starting, State::DownBriefly]),
            self.seconds(&[State::DownWithoutTrace]),
        )?;
        writeln!(f, "  served by lost allocations without trace: {} s", self.seconds(&[State::UpWithoutTrace]))?;
        writeln!(f, "  claimed: {} s down, {} s unknown", claimed.down_seconds, claimed.unknown_seconds)
    }
}

/// One moment of a recording, with the problems that `doctor` lists for it.
struct Moment<'a> {
    /// The ticks up to the moment.
    ticks: &'a [Tick],
    question: Question<'a>,
    answer: Answer,
}

impl<'a> Moment<'a> {
    fn new(raft: &'a Path, ticks: &'a [Tick]) -> Self {
        let question = Question { raft, index: ticks[ticks.len() - 1].index };
        Moment { ticks, question, answer: question.ask_for_problems() }
    }

    fn problems_of(&self, job: &JobRecord) -> Vec<&Problem> {
        self.answer.problems.iter().filter(|problem| problem.subject.object == job.situation.job).collect()
    }

    fn contradictions(&self, job: &JobRecord) -> Vec<Contradiction> {
        let truth = Truth::of(job, self.ticks);
        let mut found = judge::judge_problems(&truth, &self.problems_of(job));
        // Each question replays the log, so the judge asks only if the answer can be wrong.
        if judge::last_unhealthy_time(&truth).is_some() {
            found.extend(judge::judge_summary(&truth, &self.question.ask_about(&job.situation.job)));
        }
        found
    }
}

/// Returns the numbers of the ticks to ask about, in order. The last one is the end of the run.
fn ticks_to_ask_about(record: &Record) -> Vec<usize> {
    let interval = sampling::size(2, 1) * BETWEEN_MOMENTS;
    let mut chosen = vec![record.ticks.len() - 1];
    for tick in (record.ready_tick + 1..record.ticks.len()).rev() {
        if record.ticks[chosen[0]].to - record.ticks[tick].to >= interval {
            chosen.insert(0, tick);
        }
    }
    chosen
}

#[derive(Default)]
pub struct Verdict {
    pub score: Score,
    lines: Vec<String>,
}

impl Verdict {
    pub fn of(dir: &Path) -> Self {
        let record = Record::read(dir);
        let raft = dir.join("raft");
        let moments: Vec<Moment<'_>> =
            ticks_to_ask_about(&record).par_iter().map(|tick| Moment::new(&raft, &record.ticks[..=*tick])).collect();
        let mut verdict = Verdict::default();
        for job in &record.jobs {
            verdict.judge(job, &moments, record.ready_tick);
        }
        verdict
    }

    pub fn is_pass(&self) -> bool {
        self.score.contradicted == 0
    }

    /// Notes each broken rule once, with the last moment at which it was broken.
    fn judge(&mut self, job: &JobRecord, moments: &[Moment<'_>], ready_tick: usize) {
        let found: Vec<Vec<Contradiction>> = moments.par_iter().map(|moment| moment.contradictions(job)).collect();
        let mut broken = BTreeMap::new();
        for (moment, contradictions) in moments.iter().zip(found) {
            for contradiction in contradictions {
                let command = moment.question.command_line(&job.situation.job);
                broken.insert(contradiction.rule, format!("    {contradiction}\n      {command}"));
            }
        }

        let end = &moments[moments.len() - 1];
        let truth = Truth::of(job, end.ticks);
        for tick in ready_tick..end.ticks.len() {
            *self.score.sampled.entry(truth.states[tick]).or_default() += end.ticks[tick].to - end.ticks[tick - 1].to;
        }
        self.score.add_claim(total_downtime(&end.problems_of(job)));

        if !broken.is_empty() {
            self.score.contradicted += 1;
            self.lines.push(format!("  CONTRADICTED {}", job.situation));
        } else if truth.states.contains(&State::UpWithoutTrace) || truth.states.contains(&State::DownWithoutTrace) {
            self.score.without_trace += 1;
            self.lines.push(format!("  without trace {}", job.situation));
        } else {
            self.score.agreeing += 1;
        }
        for (rule, line) in broken {
            *self.score.broken_rules.entry(rule).or_default() += 1;
            self.lines.push(line);
        }
    }
}

impl fmt::Display for Verdict {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for line in &self.lines {
            writeln!(f, "{line}")?;
        }
        write!(f, "{}", self.score)
    }
}
