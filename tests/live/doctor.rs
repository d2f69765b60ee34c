//! `doctor` against a real cluster, with Nomad's API as the only judge.
//!
//! A seed mixes job shapes, healthy activity and faults. Recording a run takes three minutes; judging it takes seconds
//! and needs no server. "Real servers" in CONTRIBUTING.md has the commands.

mod ailments;
mod answer;
mod cluster;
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
use std::{env, fs, thread};

use rayon::prelude::*;

use verdict::{Score, Verdict};

const USUAL_SEEDS: [u64; 2] = [1, 2];

/// The runs mostly wait, but more than these would starve each other on a small machine.
const SIDE_BY_SIDE: usize = 4;

/// Reads a list of seeds and ranges, such as `7` or `1,5,101-120`.
fn parse_seeds(list: &str) -> Vec<u64> {
    let number = |text: &str| text.trim().parse::<u64>().expect("RAFTSCOPE_SEED is not a list such as 1,5,101-120");
    let ranges = list.split(',').map(|item| item.split_once('-').unwrap_or((item, item)));
    ranges.flat_map(|(first, last)| number(first)..=number(last)).collect()
}

fn recording(root: &Path, seed: u64) -> PathBuf {
    root.join(format!("seed-{seed}"))
}

fn recorded_seeds(root: &Path) -> Vec<u64> {
    let entries = fs::read_dir(root).unwrap_or_else(|error| panic!("{}: {error}", root.display()));
    let seed = |entry: fs::DirEntry| entry.file_name().to_str()?.strip_prefix("seed-")?.parse().ok();
    let mut seeds: Vec<u64> = entries.filter_map(|entry| seed(entry.unwrap())).collect();
    seeds.sort_unstable();
    seeds
}

fn record_side_by_side(root: &Path, seeds: &[u64]) {
    thread::scope(|scope| {
        for &seed in seeds {
            let dir = recording(root, seed);
            assert!(!dir.exists(), "{} exists; remove it first", dir.display());
            fs::create_dir_all(&dir).unwrap();
            scope.spawn(move || run::record(seed, &dir));
        }
    });
}

/// Prints every verdict, and returns the recordings that failed.
fn judge_all(root: &Path, seeds: &[u64]) -> Vec<PathBuf> {
    assert!(!seeds.is_empty(), "{} has no recordings", root.display());
    let verdicts: Vec<Verdict> = seeds.par_iter().map(|seed| judge::judge(&recording(root, *seed))).collect();
    let (mut total, mut failed) = (Score::default(), Vec::new());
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
    let chosen = env::var("RAFTSCOPE_SEED").ok().as_deref().map(parse_seeds);
    let mut scratch = tempfile::tempdir().unwrap();
    let failed = if let Some(root) = env::var_os("RAFTSCOPE_RECORDINGS").map(PathBuf::from) {
        judge_all(&root, &chosen.unwrap_or_else(|| recorded_seeds(&root)))
    } else {
        let root = env::var_os("RAFTSCOPE_KEEP").map_or_else(|| scratch.path().to_owned(), PathBuf::from);
        let seeds = chosen.unwrap_or_else(|| USUAL_SEEDS.to_vec());
        seeds.chunks(SIDE_BY_SIDE).for_each(|seeds| record_side_by_side(&root, seeds));
        if env::var_os("RAFTSCOPE_ONLY_RECORD").is_some() {
            assert_ne!(root, scratch.path(), "RAFTSCOPE_ONLY_RECORD needs RAFTSCOPE_KEEP");
            return;
        }
        judge_all(&root, &seeds)
    };
    scratch.disable_cleanup(failed.iter().any(|dir| dir.starts_with(scratch.path())));
    assert!(failed.is_empty(), "doctor disagrees with the API; the logs and records are in {failed:#?}");
}

#[test]
fn seeds_can_be_lists_and_ranges() {
    assert_eq!(parse_seeds("7"), [7]);
    assert_eq!(parse_seeds("1, 5,101-103"), [1, 5, 101, 102, 103]);
}
