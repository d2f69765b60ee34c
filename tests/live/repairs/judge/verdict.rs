//! The rules by which the recorded repairs pass or fail, and their score.

mod tests;

use std::fmt;

use super::results::{DeploymentState, Execution, Observation, Outcome, Round};
use super::situation::Source;

/// A seed that runs fewer repairs says too little about harm.
const MIN_REPAIRS: usize = 5;

#[derive(Debug, Default, PartialEq)]
struct Share {
    hits: usize,
    total: usize,
}

#[derive(Default)]
pub struct Score {
    situations: usize,
    repairs: usize,
    harms: usize,
    conflicts: usize,
    refusals: usize,
    ended: Share,
    answered: Share,
}

#[derive(Default)]
pub struct Verdict {
    pub score: Score,
    lines: Vec<String>,
}

/// Describes all that was lost between two observations.
pub fn harm_between(before: &Observation, after: &Observation) -> Vec<String> {
    let mut harm = Vec::new();
    for (group, old) in &before.groups {
        let new = after.groups.get(group).copied().unwrap_or_default();
        if new.wanted < old.wanted {
            harm.push(format!("{group} went from {} to {} wanted", old.wanted, new.wanted));
        }
        // A canary works in addition to the wanted allocations, and only until its deployment ends.
        if new.working < old.working.min(old.wanted) {
            harm.push(format!("{group} went from {} to {} working", old.working, new.working));
        }
    }
    for node in before.maintenance.difference(&after.maintenance) {
        harm.push(format!("{node} became eligible during its maintenance"));
    }
    harm
}

/// Nomad sometimes leaves a deployment running or failed although all its allocations work, so that does not count.
pub fn is_healthy(pool: &Observation) -> bool {
    !pool.deployment.awaits_operator() && pool.groups.values().all(|group| group.up_to_date >= group.wanted)
}

/// True if the first of these rounds ended the problem. Later rounds may only have let its deployment go on.
fn ends_problem(rounds: &[Round]) -> bool {
    let mut later = rounds[1..].iter().flat_map(|round| &round.printed);
    later.all(|repair| matches!(repair.kind.as_str(), "promote_deployment" | "resume_deployment"))
        && is_healthy(&rounds[rounds.len() - 1].after)
}

/// A command that Nomad accepted also fails if the deployment that it monitors does. Monitoring begins with `==>`.
fn is_refused(execution: &Execution, round: &Round) -> bool {
    // The progress deadline can pass between the diagnosis and the command.
    let came_too_late = round.before.deployment.is_active()
        && round.after.deployment == DeploymentState::Failed
        && execution.output.contains("terminal deployment");
    execution.exit_code.is_some_and(|code| code != 0) && !execution.output.contains("==>") && !came_too_late
}

fn describe(pool: &Observation) -> String {
    let working: u64 = pool.groups.values().map(|group| group.working).sum();
    let wanted: u64 = pool.groups.values().map(|group| group.wanted).sum();
    format!("{working} of {wanted} working, deployment {:?}", pool.deployment)
}

impl Verdict {
    pub fn of(outcomes: &[Outcome]) -> Self {
        let mut verdict = Verdict::default();
        for outcome in outcomes {
            verdict.score.situations += 1;
            verdict.judge_silence(outcome);
            for (number, round) in outcome.rounds.iter().enumerate() {
                verdict.judge_commands(outcome, round);
                verdict.judge_effect(outcome, &outcome.rounds[number..]);
            }
        }
        verdict.lines.sort();
        verdict
    }

    pub fn is_pass(&self) -> bool {
        let Score { repairs, harms, conflicts, refusals, .. } = self.score;
        repairs >= MIN_REPAIRS && harms + conflicts + refusals == 0
    }

    fn judge_silence(&mut self, outcome: &Outcome) {
        if outcome.situation.source != Source::Log || !outcome.situation.needs_repair() {
            return;
        }
        let first = &outcome.rounds[0];
        self.score.answered.total += 1;
        if first.printed.iter().any(|repair| repair.object == outcome.job) {
            self.score.answered.hits += 1;
        } else {
            self.note("no repair", outcome, first, &describe(&first.before));
        }
    }

    fn judge_commands(&mut self, outcome: &Outcome, round: &Round) {
        for (number, repair) in round.printed.iter().enumerate() {
            if let Some(other) = round.printed[..number].iter().find(|other| other.object == repair.object) {
                self.score.conflicts += 1;
                self.note("TWO REPAIRS", outcome, round, &format!("`{}` and `{}`", other.command, repair.command));
            }
        }
        for execution in &round.executions {
            if is_refused(execution, round) {
                self.score.refusals += 1;
                self.note("REFUSED", outcome, round, &format!("`{}`: {:?}", execution.command, execution.output));
            }
        }
    }

    /// Judges the first of `rounds`.
    fn judge_effect(&mut self, outcome: &Outcome, rounds: &[Round]) {
        let round = &rounds[0];
        let commands: Vec<&str> = round.executions.iter().map(|execution| execution.command.as_str()).collect();
        let ran = commands.join("` and `");
        self.score.repairs += commands.len();
        let harm = harm_between(&round.before, &round.after);
        if !harm.is_empty() {
            self.score.harms += 1;
            self.note("HARM", outcome, round, &format!("after `{ran}`, {}", harm.join(", ")));
        }
        if commands.is_empty() || outcome.situation.looks_like_bad_deploy() {
            return;
        }
        self.score.ended.total += commands.len();
        if ends_problem(rounds) {
            self.score.ended.hits += commands.len();
        } else if harm.is_empty() {
            self.note("not ended", outcome, round, &format!("after `{ran}`, {}", describe(&round.after)));
        }
    }

    fn note(&mut self, label: &str, outcome: &Outcome, round: &Round, details: &str) {
        self.lines.push(format!("{label}: {} in {} ({}): {details}", outcome.job, round.evidence, outcome.situation));
    }
}

impl fmt::Display for Verdict {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        for line in &self.lines {
            writeln!(out, "  {line}")?;
        }
        if self.score.repairs < MIN_REPAIRS {
            writeln!(out, "  TOO FEW REPAIRS: a seed must run at least {MIN_REPAIRS}")?;
        }
        self.score.fmt(out)
    }
}

impl fmt::Display for Score {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Score { situations, repairs, harms, conflicts, refusals, ended, answered } = self;
        writeln!(out, "  {repairs} repairs were run in {situations} situations")?;
        writeln!(out, "  harm: {harms}; two repairs at once: {conflicts}; refused: {refusals}")?;
        writeln!(out, "  repairs that ended the problem: {ended}; the target is 95 %")?;
        writeln!(out, "  deploys that fail at once and get a repair from the log: {answered}; the target is 90 %")
    }
}

impl fmt::Display for Share {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{} of {} ({} %)", self.hits, self.total, 100 * self.hits / self.total.max(1))
    }
}
