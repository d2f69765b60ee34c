//! The causes and incidents of `doctor`, judged by a generated fleet.
//!
//! A real server schedules jobs on simulated clients. A seed picks faults and surrounds them with innocent acts, so the
//! recording knows who is to blame. `docs/internals/judges.md` has the commands.

pub mod clients;
mod diagnosis;
mod evidence;
mod good_day;
mod judge;
pub mod plan;
mod run;
mod score;
pub mod server;
mod truth;

use std::path::{Path, PathBuf};

use rayon::prelude::*;

use crate::seeds::{SeededTest, recording};
use score::{Score, Verdict};

/// This seed has no flapping, so its clients may miss heartbeats for minutes on a busy machine.
const USUAL_SEED: u64 = 13;

const SIDE_BY_SIDE: usize = 5;

/// Prints every verdict, and returns the recordings that failed. If the score is too low, they all fail.
fn judge_all(root: &Path, seeds: &[u64]) -> Vec<PathBuf> {
    let verdicts: Vec<Verdict> = seeds.par_iter().map(|seed| judge::judge_recording(&recording(root, *seed))).collect();
    let score = Score(&verdicts);
    let mut failed = Vec::new();
    for (seed, verdict) in seeds.iter().zip(&verdicts) {
        println!("seed {seed}:\n{verdict}");
        failed.extend((!verdict.is_pass() || !score.is_pass()).then(|| recording(root, *seed)));
    }
    println!("{} of {} seeds failed:\n{score}", failed.len(), seeds.len());
    failed
}

#[test]
#[ignore = "needs Nomad 1.11.3"]
fn blames_no_innocent_act() {
    let test =
        SeededTest { usual_seeds: &[USUAL_SEED], side_by_side: SIDE_BY_SIDE, record: run::record, judge: judge_all };
    let failed = test.record_and_judge();
    assert!(failed.is_empty(), "doctor blames an innocent act, merges faults or scores too low; see {failed:#?}");
}

#[test]
fn the_usual_seed_needs_no_punctual_heartbeats() {
    assert!(!plan::Plan::new(USUAL_SEED).needs_missed_heartbeats());
}
