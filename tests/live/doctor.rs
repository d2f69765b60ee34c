//! `doctor` against a real cluster, with Nomad's API as the only judge.
//!
//! A seed mixes job shapes, healthy activity and faults. Recording a run takes three minutes; judging it takes seconds
//! and needs no server. `docs/internals/judges.md` has the commands.

mod ailments;
mod answer;
pub mod cluster;
mod conditions;
mod counterparts;
mod counts;
mod history;
mod jobs;
mod judge;
mod observer;
mod outages;
mod plan;
mod record;
mod reports;
mod run;
mod runs;
mod spans;
mod tasks;
mod timeline;
mod tolerances;
mod verdict;

use std::path::{Path, PathBuf};

use rayon::prelude::*;

use crate::sampling;
use crate::seeds::{SeededTest, recording};
use verdict::{Score, Verdict};

const USUAL_SEEDS: &[u64] = &[1, 2];

/// The runs mostly wait, but more than these would starve each other on a small machine.
const SIDE_BY_SIDE: usize = 4;

/// Prints every verdict, and returns the recordings that failed.
fn judge_all(root: &Path, seeds: &[u64]) -> Vec<PathBuf> {
    let verdicts: Vec<Verdict> = seeds.par_iter().map(|seed| judge::judge(&recording(root, *seed))).collect();
    let mut total = Score::default();
    let mut failed = Vec::new();
    for (seed, verdict) in seeds.iter().zip(verdicts) {
        println!("seed {seed}:\n{verdict}");
        total.add(&verdict.score);
        failed.extend((!verdict.is_pass()).then(|| recording(root, *seed)));
    }
    println!("{} of {} seeds failed:\n{total}", failed.len(), seeds.len());
    failed
}

#[test]
#[ignore = "needs Nomad 1.11.3"]
fn agrees_with_the_api() {
    let usual_seeds = sampling::size(&USUAL_SEEDS[..1], USUAL_SEEDS);
    let test = SeededTest { usual_seeds, side_by_side: SIDE_BY_SIDE, record: run::record, judge: judge_all };
    let failed = test.record_and_judge();
    assert!(failed.is_empty(), "doctor disagrees with the API; the logs and records are in {failed:#?}");
}
