//! Hindsight agrees. A proof that later evidence refutes must be withdrawn. Each withdrawal shows a rule that was too
//! bold, so `withdrawals.txt` lists them all, and `BLESS=1` rewrites that list.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;

use super::support::copy::LogCopy;
use super::support::diagnosis::command;
use super::support::outcomes::Outcomes;
use super::support::proofs::Proof;
use super::support::recording::{Recording, recordings};
use crate::laws::support::selection::{Effort, chosen_folder};
use crate::laws::support::tally::{Rule, Tally, try_law};
use crate::support::doctor_json::{Answer, Basis};

const REFUTED: Rule = Rule { text: "no refuted deploy stays proven", minimum: 5 };
const STAYS: Rule = Rule { text: "a proof stays, or its withdrawal is listed", minimum: 30 };
const CURRENT: Rule = Rule { text: "a listed withdrawal still takes place", minimum: 0 };

const LIST: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/suite/doctor/laws/withdrawals.txt");
/// The list depends on the moments, so every effort and every seed tries the same ones.
const MAX_MOMENTS: usize = 8;

fn check_refutations(recording: &Recording, outcomes: &Outcomes<'_>, tally: &mut Tally) {
    for problem in &recording.answer.problems {
        let proven = problem.causes().filter(|cause| cause.basis == Basis::Proven && cause.through.is_none());
        for (act, version) in proven.filter_map(|cause| Some((cause.index, cause.version?))).collect::<BTreeMap<_, _>>()
        {
            let Some(found) = outcomes.refutations(&problem.subject, version, act..problem.lead.end()) else {
                continue;
            };
            tally.check(REFUTED, found.is_empty(), || {
                let command = command(&recording.path, None);
                format!("{}: {}: entry {act} is proven despite {found:?}\n{command}", recording.name, problem.subject)
            });
        }
    }
}

/// Chooses among the first and last entries of the stages, where the evidence for a cause is least and most.
fn moments(answer: &Answer) -> Vec<u64> {
    let stages = answer.problems.iter().flat_map(|problem| problem.symptoms());
    let mut moments: BTreeSet<_> = stages.flat_map(|stage| [stage.since.index, stage.end() - 1]).collect();
    moments.retain(|index| (1..answer.at.index).contains(index));
    let step = moments.len().div_ceil(MAX_MOMENTS).max(1);
    moments.into_iter().step_by(step).collect()
}

struct ProofHistory {
    proven_at: u64,
    withdrawn_at: Option<u64>,
}

fn follow_proofs(recording: &Recording, copy: &LogCopy) -> BTreeMap<Proof, ProofHistory> {
    let earlier: Vec<_> =
        moments(&recording.answer).into_iter().filter_map(|index| copy.try_diagnose(Some(index))).collect();
    let mut histories = BTreeMap::new();
    for (position, answer) in earlier.iter().enumerate() {
        for proof in answer.proofs() {
            let mut later = earlier[position + 1..].iter().chain([&*recording.answer]);
            let withdrawn_at = later.find(|later| !later.upholds(&proof)).map(|later| later.at.index);
            histories.entry(proof).or_insert(ProofHistory { proven_at: answer.at.index, withdrawn_at });
        }
    }
    histories
}

#[test]
#[ignore = "slow"]
fn hindsight_agrees() {
    let is_blessing = std::env::var_os("BLESS").is_some() && chosen_folder().is_none();
    let effort = if is_blessing { Effort::Everything } else { Effort::of_run() };
    let list = fs::read_to_string(LIST).unwrap();
    let mut withdrawals = BTreeSet::new();
    try_law(&[REFUTED, STAYS, CURRENT], &recordings(effort, |_| true), |recording, tally| {
        let log = recording.read();
        check_refutations(recording, &Outcomes::of(&log), tally);
        let prefix = format!("{}: ", recording.name);
        let listed: Vec<_> = list.lines().filter(|line| line.starts_with(&prefix)).collect();
        for (proof, history) in follow_proofs(recording, &LogCopy::write(recording, "unpacked", log)) {
            let line = format!("{prefix}{}: entry {}", proof.subject, proof.act);
            let is_accepted = is_blessing || listed.contains(&line.as_str());
            tally.check(STAYS, history.withdrawn_at.is_none() || is_accepted, || {
                let blame = recording.answer.blame(&proof.subject);
                let commands = [Some(history.proven_at), history.withdrawn_at].map(|at| command(&recording.path, at));
                format!("{line} was proven, and the last answer has {blame:?}\n{}", commands.join("\n"))
            });
            if history.withdrawn_at.is_some() {
                withdrawals.insert(line);
            }
        }
        for line in listed {
            tally.check(CURRENT, is_blessing || withdrawals.contains(line), || format!("{line}\nBLESS=1 removes it"));
        }
    });
    println!("{} proofs were withdrawn", withdrawals.len());
    if is_blessing {
        fs::write(LIST, withdrawals.into_iter().map(|line| line + "\n").collect::<String>()).unwrap();
    }
}
