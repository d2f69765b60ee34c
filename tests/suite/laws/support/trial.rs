//! Tries one law on one recording after another.

use std::path::PathBuf;

use tempfile::TempDir;

use super::answer::{Rows, ask, quoted};
use super::recording::{Recording, dice_for, is_exhaustive};
use super::tally::Tally;
use crate::support::dice::Dice;
use crate::support::run::Output;

/// An exhaustive run asks this many times as many questions about a recording.
const WIDENING: usize = 6;

pub struct Trial<'t> {
    pub recording: &'t Recording,
    pub tally: &'t mut Tally,
    dice: Dice,
    folder: &'t TempDir,
    /// Tells the files of this recording from those of the others.
    number: usize,
}

/// After a violation, the ledgers and baselines that its command lines name stay in `target/tmp/`.
pub fn try_law(paths: Vec<PathBuf>, check: fn(&mut Trial<'_>)) {
    let mut tally = Tally::default();
    let folder = TempDir::with_prefix_in("law-", env!("CARGO_TARGET_TMPDIR")).unwrap();
    for (number, path) in paths.iter().enumerate() {
        let Some(recording) = Recording::open(path) else {
            assert!(is_exhaustive(), "{} has no complete timeline", path.display());
            println!("skipped {}, which is incomplete or has no jobs", path.display());
            continue;
        };
        check(&mut Trial { recording: &recording, tally: &mut tally, dice: dice_for(path), folder: &folder, number });
    }
    let kept = folder.keep();
    tally.finish();
    std::fs::remove_dir_all(kept).unwrap();
}

impl Trial<'_> {
    pub fn ask(&self, line: &str) -> Output {
        ask(line, &self.recording.path)
    }

    pub fn rows(&mut self, line: &str) -> Rows {
        let recording = self.recording;
        self.rows_from(line, &recording.path)
    }

    /// The laws ask only valid questions, so a refusal is a violation.
    pub fn rows_from(&mut self, line: &str, path: &str) -> Rows {
        let rows = Rows::ask(line, path);
        if let Some(refusal) = &rows.refusal {
            self.tally.require(false, refusal, &[&rows.line]);
        }
        rows
    }

    /// Returns a path for a file that belongs to this recording.
    pub fn file(&self, name: &str) -> String {
        format!("{}/{}-{name}", self.folder.path().display(), self.number)
    }

    /// Returns the path of the recording's ledger, which the first call writes.
    pub fn ledger(&mut self) -> String {
        let path = self.file("ledger.db");
        if !std::fs::exists(&path).unwrap() {
            self.rows(&format!("audit --db {}", quoted(&path)));
        }
        path
    }

    pub fn one<T>(&mut self, cases: impl IntoIterator<Item = T>) -> Option<T> {
        self.draw(1, Vec::from_iter(cases)).pop()
    }

    /// Draws `count` cases for a sample, and more for an exhaustive run.
    pub fn some<T>(&mut self, count: usize, cases: impl IntoIterator<Item = T>) -> Vec<T> {
        self.draw(if is_exhaustive() { count * WIDENING } else { count }, Vec::from_iter(cases))
    }

    fn draw<T>(&mut self, count: usize, mut cases: Vec<T>) -> Vec<T> {
        (0..count.min(cases.len())).map(|_| cases.swap_remove(self.dice.below(cases.len()))).collect()
    }

    /// Draws a parent if there is one, and any other job.
    pub fn jobs(&mut self) -> Vec<String> {
        let parent = self.one(self.recording.jobs_with_children());
        let other = self.one(self.recording.jobs().into_iter().filter(|job| Some(job) != parent.as_ref()));
        parent.into_iter().chain(other).collect()
    }

    /// Draws two moments in order. They can be equal.
    pub fn span(&mut self) -> (u64, u64) {
        let moments = self.draw(2, Vec::from_iter(self.recording.moments()));
        (*moments.iter().min().unwrap(), *moments.iter().max().unwrap())
    }
}
