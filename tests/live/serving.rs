//! `doctor` against real HTTP services. The truth is whether a service answers, and not whether its task runs.
//!
//! A seed has 20 situations on one small cluster. Recording it takes two minutes; judging it needs no server.
//! `docs/internals/judges.md` has the commands.

mod answer;
mod cluster;
mod jobs;
mod judge;
mod observer;
mod record;
mod run;
mod situation;
mod tolerances;
mod truth;
mod verdict;

use std::path::{Path, PathBuf};

use crate::seeds::{SeededTest, recording};
use verdict::{Score, Verdict};

/// Prints every verdict, and returns the recordings that failed.
fn judge_all(root: &Path, seeds: &[u64]) -> Vec<PathBuf> {
    let mut total = Score::default();
    let mut failed = Vec::new();
    for &seed in seeds {
        let dir = recording(root, seed);
        let verdict = Verdict::of(&dir);
        println!("seed {seed}:\n{verdict}");
        total.add(&verdict.score);
        if !verdict.is_pass() {
            failed.push(dir);
        }
    }
    println!("{} of {} seeds failed:\n{total}", failed.len(), seeds.len());
    failed
}

#[test]
#[ignore = "needs Nomad 1.11.3, Consul 1.7.3 and Python"]
fn agrees_with_the_services() {
    let failed =
        SeededTest { usual_seeds: &[1], side_by_side: 2, record: run::record, judge: judge_all }.record_and_judge();
    assert!(failed.is_empty(), "the services contradict doctor; the recordings are in {failed:#?}");
}
