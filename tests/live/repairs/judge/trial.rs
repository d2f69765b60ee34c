//! Takes one situation from its script through its rounds of diagnosis and repair.

use std::collections::BTreeSet;

use serde_json::Value;

use super::diagnosis::Diagnosis;
use super::observer::{Observer, SETTLED_AFTER};
use super::pool::Pool;
use super::results::{Observation, Outcome, Round};
use super::shell::Shell;
use super::verdict::{harm_between, is_healthy};
use crate::agent::text;
use crate::dice::Dice;
use crate::fleet::plan::shuffled;

const MAX_ROUNDS: usize = 3;
/// Harm counts only after this many quiet seconds, so that a late reschedule can still make up for it.
const HARM_LASTS: u32 = 2 * SETTLED_AFTER;

enum Phase {
    AwaitingDiagnosis,
    Repairing(Vec<Shell>),
    Done,
}

pub struct Trial<'s> {
    pub outcome: Outcome,
    pool: Pool<'s>,
    observer: Observer,
    phase: Phase,
}

impl<'s> Trial<'s> {
    pub fn new(pool: Pool<'s>) -> Self {
        let outcome = Outcome {
            job: pool.plan.job.name.clone(),
            namespace: pool.plan.job.namespace.clone(),
            nodes: pool.clients.iter().map(|client| client.plan.name.clone()).collect(),
            situation: pool.plan.situation,
            rounds: Vec::new(),
        };
        Trial { outcome, pool, observer: Observer::default(), phase: Phase::AwaitingDiagnosis }
    }

    pub fn is_done(&self) -> bool {
        matches!(self.phase, Phase::Done)
    }

    pub fn has_finished_script(&self) -> bool {
        self.pool.plan.steps.is_empty()
    }

    /// A pool must settle before its diagnosis, so that the fault's own damage is not blamed on the repair.
    pub fn is_ready(&self) -> bool {
        matches!(self.phase, Phase::AwaitingDiagnosis) && self.observer.quiet_seconds >= SETTLED_AFTER
    }

    pub fn observe(&self) -> Observation {
        self.observer.observe(&self.pool)
    }

    /// `allocations` are the live allocations of the whole cluster.
    pub fn pass_second(&mut self, allocations: &[Value]) {
        // The tasks stand still until Nomad has the repair, so that a slow command meets the state that was diagnosed.
        if let Phase::Repairing(shells) = &mut self.phase
            && !shells.iter_mut().all(Shell::has_answered)
        {
            return;
        }
        let rows: Vec<&Value> = allocations.iter().filter(|row| self.pool.jobs.contains(text(row, "JobID"))).collect();
        self.observer.watch(&rows);
        self.pool.advance_clients(allocations);
        if !self.has_finished_script() {
            self.pool.advance_script();
            self.observer.quiet_seconds = 0;
        }
        if matches!(self.phase, Phase::Repairing(_)) && self.observer.quiet_seconds >= SETTLED_AFTER {
            self.finish_round();
        }
    }

    /// Runs the repairs of the pool's jobs and nodes. If an object has several, the dice choose one.
    pub fn repair(&mut self, before: Observation, diagnosis: &Diagnosis, dice: &mut Dice) {
        let mut printed = diagnosis.repairs.clone();
        printed.retain(|repair| self.pool.jobs.contains(&repair.object) || self.outcome.nodes.contains(&repair.object));
        let mut repaired = BTreeSet::new();
        let mut shells: Vec<Shell> = Vec::new();
        for repair in shuffled(&printed, dice) {
            if repaired.insert(repair.object) && shells.iter().all(|shell| shell.command != repair.command) {
                shells.push(Shell::spawn(self.pool.server, &repair.command));
            }
        }
        // A repair can start a canary, whose promotion `doctor` advises only once it has run for a minute.
        let awaits_trial = self.outcome.rounds.len() == 1 && before.deployment.awaits_operator();
        let evidence = diagnosis.evidence.clone();
        self.outcome.rounds.push(Round { evidence, printed, executions: Vec::new(), after: before.clone(), before });
        self.observer.quiet_seconds = 0;
        self.phase = if !shells.is_empty() {
            Phase::Repairing(shells)
        } else if awaits_trial {
            Phase::AwaitingDiagnosis
        } else {
            Phase::Done
        };
    }

    fn finish_round(&mut self) {
        let after = self.observe();
        let round = self.outcome.rounds.last_mut().unwrap();
        round.after = after;
        let may_recover = !is_healthy(&round.after) && self.observer.quiet_seconds < HARM_LASTS;
        if may_recover && !harm_between(&round.before, &round.after).is_empty() {
            return;
        }
        if let Phase::Repairing(shells) = std::mem::replace(&mut self.phase, Phase::Done) {
            round.executions = shells.into_iter().map(Shell::finish).collect();
        }
        if round.after.deployment.awaits_operator() && self.outcome.rounds.len() < MAX_ROUNDS {
            self.phase = Phase::AwaitingDiagnosis;
        }
    }
}
