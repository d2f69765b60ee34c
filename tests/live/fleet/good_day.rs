//! The severities and the outages of `doctor`, judged by a generated good day with one real fault.

mod harm;
mod judge;
mod shares;
mod verdict;

use std::path::{Path, PathBuf};

use rayon::prelude::*;

use super::plan::DayFault;
use super::run::good_day::record;
use crate::seeds::{SeededTest, recording};
use verdict::{DayScore, DayVerdict};

const USUAL_SEED: u64 = 1;

/// A day consists mostly of waiting.
const SIDE_BY_SIDE: usize = 10;

/// Prints every verdict, and returns the recordings that failed.
fn judge_all(root: &Path, seeds: &[u64]) -> Vec<PathBuf> {
    let verdicts: Vec<DayVerdict> =
        seeds.par_iter().map(|seed| judge::judge_recording(&recording(root, *seed))).collect();
    let mut failed = Vec::new();
    for (seed, verdict) in seeds.iter().zip(&verdicts) {
        println!("seed {seed}:\n{verdict}");
        if !verdict.is_pass() {
            failed.push(recording(root, *seed));
        }
    }
    println!("{} of {} seeds failed:\n{}", failed.len(), seeds.len(), DayScore(&verdicts));
    failed
}

#[test]
#[ignore = "needs Nomad 1.11.3"]
fn only_real_harm_is_an_error() {
    let failed = SeededTest { usual_seeds: &[USUAL_SEED], side_by_side: SIDE_BY_SIDE, record, judge: judge_all }
        .record_and_judge();
    assert!(failed.is_empty(), "there is a false alarm, a missed fault or outage, or a wrong share; see {failed:#?}");
}

#[test]
fn the_usual_seed_has_a_short_day() {
    assert!(DayFault::of_seed(USUAL_SEED).watched_seconds() < DayFault::DEADLINE / 2);
}
