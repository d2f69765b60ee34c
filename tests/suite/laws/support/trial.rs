//! Gives a law of the commands what it needs for one recording: seeded choices, a folder for files, and a ledger.

use std::path::{Path, PathBuf};

use tempfile::TempDir;

use super::answer::{Rows, quoted, run_line};
use super::recording::{Recording, dice_for, is_exhaustive};
use super::tally::{Tally, WHOLE_LAW, try_law};
use crate::support::dice::Dice;
use crate::support::run::Output;

/// An exhaustive run asks this many times as many questions about a recording.
const WIDENING: usize = 6;

pub struct Trial<'t> {
    pub recording: &'t Recording,
    pub tally: &'t mut Tally,
    dice: Dice,
    folder: &'t Path,
    /// Tells the files of this recording from those of the others.
    number: usize,
}

/// After a violation, the ledgers and baselines that its command lines name stay in `target/tmp/`.
pub fn run_trials(paths: Vec<PathBuf>, check: fn(&mut Trial<'_>)) {
    let folder = TempDir::with_prefix_in("law-", env!("CARGO_TARGET_TMPDIR")).unwrap().keep();
    let mut number = 0;
    try_law(&[WHOLE_LAW], &paths, |path, tally| {
        let Some(recording) = Recording::open(path) else {
            assert!(is_exhaustive(), "{} has no complete timeline", path.display());
            println!("skipped {}, which is incomplete or has no jobs", path.display());
            return;
        };
        number += 1;
        check(&mut Trial { recording: &recording, tally, dice: dice_for(path), folder: &folder, number });
    });
    std::fs::remove_dir_all(folder).unwrap();
}

impl Trial<'_> {
    pub fn output(&self, line: &str) -> Output {
        run_line(line, &self.recording.path)
    }

    pub fn rows(&mut self, line: &str) -> Rows {
        let recording = self.recording;
        self.rows_from(line, &recording.path)
    }

    /// The laws ask only valid questions, so a refusal is a violation.
    pub fn rows_from(&mut self, line: &str, path: &str) -> Rows {
        let rows = Rows::of(line, path);
        if let Some(refusal) = &rows.refusal {
            self.tally.require(false, refusal, &[&rows.line]);
        }
        rows
    }

    /// Returns a path for a file that belongs to this recording.
    pub fn file(&self, name: &str) -> String {
        format!("{}/{}-{name}", self.folder.display(), self.number)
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
        self.draw(1, cases.into_iter().collect::<Vec<_>>()).pop()
    }

    /// Draws `count` cases for a sample, and more for an exhaustive run.
    pub fn some<T>(&mut self, count: usize, cases: impl IntoIterator<Item = T>) -> Vec<T> {
        self.draw(if is_exhaustive() { count * WIDENING } else { count }, cases.into_iter().collect::<Vec<_>>())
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
        let moments = self.draw(2, self.recording.moments().into_iter().collect::<Vec<_>>());
        (*moments.iter().min().unwrap(), *moments.iter().max().unwrap())
    }
}
