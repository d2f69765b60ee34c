//! Every repair that `doctor` prints is run, in situations that were not written for it, and must do no harm.
//!
//! A real server schedules the jobs on simulated clients. Whether a task works follows from its specification and from
//! the world outside Nomad, so a repair has no scripted effect. `docs/internals/judges.md` has the commands.

mod diagnosis;
mod observer;
mod plan;
mod pool;
mod results;
mod run;
mod shell;
mod situation;
mod trial;
mod verdict;
mod world;

use std::path::{Path, PathBuf};

use crate::seeds::{SeededTest, recording};
use verdict::Verdict;

/// Prints every verdict, and returns the recordings that failed.
fn judge_all(root: &Path, seeds: &[u64]) -> Vec<PathBuf> {
    let mut failed = Vec::new();
    let mut all = Vec::new();
    for &seed in seeds {
        let dir = recording(root, seed);
        let outcomes = results::read(&dir);
        let verdict = Verdict::of(&outcomes);
        println!("seed {seed}:\n{verdict}");
        if !verdict.is_pass() {
            failed.push(dir);
        }
        all.extend(outcomes);
    }
    println!("{} of {} seeds failed:\n{}", failed.len(), seeds.len(), Verdict::of(&all).score);
    failed
}

#[test]
#[ignore = "needs Nomad 1.11.3"]
fn no_repair_does_harm() {
    let failed =
        SeededTest { usual_seeds: &[1], side_by_side: 3, record: run::record, judge: judge_all }.record_and_judge();
    assert!(failed.is_empty(), "the repairs of some seeds failed; the recordings are in {failed:#?}");
}
