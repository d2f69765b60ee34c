//! Seeded runs that are recorded once, and can be judged again without a server. `docs/internals/judges.md`
//! describes the environment variables.

use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::{env, fs, thread};

pub struct SeededTest {
    pub usual_seeds: &'static [u64],
    /// How many seeds are recorded at once.
    pub side_by_side: usize,
    /// Records one seed into an empty folder.
    pub record: fn(u64, &Path),
    /// Judges these seeds of a folder, and returns the recordings that failed.
    pub judge: fn(&Path, &[u64]) -> Vec<PathBuf>,
}

/// The build of raftscope that is judged.
pub fn judged_program() -> OsString {
    env::var_os("RAFTSCOPE_PROGRAM").unwrap_or_else(|| env!("CARGO_BIN_EXE_raftscope").into())
}

pub fn recording(root: &Path, seed: u64) -> PathBuf {
    root.join(format!("seed-{seed}"))
}

/// Reads a list of seeds and ranges, such as `7` or `1,5,101-120`.
fn parse_seeds(list: &str) -> Vec<u64> {
    let number = |text: &str| text.trim().parse::<u64>().expect("RAFTSCOPE_SEED is not a list such as 1,5,101-120");
    let ranges = list.split(',').map(|item| item.split_once('-').unwrap_or((item, item)));
    ranges.flat_map(|(first, last)| number(first)..=number(last)).collect()
}

fn recorded_seeds(root: &Path) -> Vec<u64> {
    let entries = fs::read_dir(root).unwrap_or_else(|error| panic!("{}: {error}", root.display()));
    let seed = |entry: fs::DirEntry| entry.file_name().to_str()?.strip_prefix("seed-")?.parse().ok();
    let mut seeds: Vec<u64> = entries.filter_map(|entry| seed(entry.unwrap())).collect();
    seeds.sort_unstable();
    assert!(!seeds.is_empty(), "{} has no recordings", root.display());
    seeds
}

impl SeededTest {
    /// Returns the recordings that failed. Their files are kept.
    pub fn record_and_judge(&self) -> Vec<PathBuf> {
        let chosen = env::var("RAFTSCOPE_SEED").ok().as_deref().map(parse_seeds);
        if let Some(root) = env::var_os("RAFTSCOPE_RECORDINGS").map(PathBuf::from) {
            return (self.judge)(&root, &chosen.unwrap_or_else(|| recorded_seeds(&root)));
        }
        let mut scratch = tempfile::tempdir().unwrap();
        let root = env::var_os("RAFTSCOPE_KEEP").map_or_else(|| scratch.path().to_owned(), PathBuf::from);
        let only_records = env::var_os("RAFTSCOPE_ONLY_RECORD").is_some();
        assert!(!only_records || root != scratch.path(), "RAFTSCOPE_ONLY_RECORD needs RAFTSCOPE_KEEP");
        let seeds = chosen.unwrap_or_else(|| self.usual_seeds.to_vec());
        for seeds in seeds.chunks(self.side_by_side) {
            self.record_side_by_side(&root, seeds);
        }
        let failed = if only_records { Vec::new() } else { (self.judge)(&root, &seeds) };
        scratch.disable_cleanup(failed.iter().any(|dir| dir.starts_with(scratch.path())));
        failed
    }

    fn record_side_by_side(&self, root: &Path, seeds: &[u64]) {
        thread::scope(|scope| {
            for &seed in seeds {
                let dir = recording(root, seed);
                assert!(!dir.exists(), "{} exists; remove it first", dir.display());
                fs::create_dir_all(&dir).unwrap();
                scope.spawn(move || (self.record)(seed, &dir));
            }
        });
    }
}

#[test]
fn seeds_can_be_lists_and_ranges() {
    assert_eq!(parse_seeds("7"), [7]);
    assert_eq!(parse_seeds("1, 5,101-103"), [1, 5, 101, 102, 103]);
}
