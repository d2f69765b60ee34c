//! Chooses the recordings that a run tries.

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::{LazyLock, OnceLock};

use raftscope::replay;

use super::answer::Answer;
use crate::follow::recordings::Playback;
use crate::support::cases::fixtures;
use crate::support::dice::seed;
use crate::support::full;
use crate::support::recordings::logs;
use crate::support::synth::dice::Dice;

/// An archive holds a log of about this many times its size.
const COMPRESSION: u64 = 20;

#[derive(Clone, Copy, PartialEq)]
pub enum Effort {
    Sample,
    Full,
    Everything,
}

impl Effort {
    pub fn of_run() -> Self {
        if chosen_folder().is_some() {
            Effort::Everything
        } else if full() {
            Effort::Full
        } else {
            Effort::Sample
        }
    }

    fn largest_log(self) -> u64 {
        self.budget() / 5
    }

    /// The bytes of log that one law may try. A limit on time would make the sample depend on the machine.
    fn budget(self) -> u64 {
        match self {
            Effort::Sample => 4 << 20,
            Effort::Full => 50 << 20,
            Effort::Everything => u64::MAX,
        }
    }
}

pub fn chosen_folder() -> Option<PathBuf> {
    std::env::var_os("RAFTSCOPE_RECORDINGS").map(|folder| fs::canonicalize(folder).unwrap())
}

/// A log for which `doctor` has a complete answer.
pub struct Recording {
    pub path: &'static Path,
    /// The last folder and the file name, which stay the same when the folder moves.
    pub name: String,
    /// The answer for the whole log.
    pub answer: &'static Answer,
}

/// The laws share the answer for each log, so that the program is asked only once.
struct FoundLog {
    path: PathBuf,
    answer: OnceLock<Option<Answer>>,
}

static SHUFFLED_LOGS: LazyLock<Vec<FoundLog>> = LazyLock::new(|| {
    let mut paths = logs(&chosen_folder().unwrap_or_else(fixtures));
    // These recordings were made to mislead the doctor, so a sample takes them first.
    let is_misleading = |path: &Path| {
        ["innocent-acts/", "late-arrival/", "unchecked-proofs/"].iter().any(|folder| name_of(path).starts_with(folder))
    };
    paths.sort_by_cached_key(|path| (!is_misleading(path), dice_for(path).next()));
    paths.into_iter().map(|path| FoundLog { path, answer: OnceLock::new() }).collect()
});

/// Returns as many recordings as the effort allows, among those that have a problem and what a law needs.
pub fn recordings(effort: Effort, is_useful: impl Fn(&Recording) -> bool) -> Vec<Recording> {
    let mut left = effort.budget();
    let mut chosen = Vec::new();
    for log in SHUFFLED_LOGS.iter() {
        let size = estimated_size(&log.path);
        if size > left.min(effort.largest_log()) {
            continue;
        }
        let Some(recording) = log.recording() else { continue };
        if !recording.answer.problems.is_empty() && is_useful(&recording) {
            left -= size;
            chosen.push(recording);
        }
    }
    chosen
}

/// Returns the recordings for a law that asks few questions. A full run leaves out only the largest.
pub fn all_recordings(effort: Effort) -> Vec<Recording> {
    if effort == Effort::Sample {
        return recordings(effort, |_| true);
    }
    let logs = SHUFFLED_LOGS.iter().filter(|log| estimated_size(&log.path) <= effort.largest_log());
    logs.filter_map(FoundLog::recording).collect()
}

impl FoundLog {
    fn recording(&'static self) -> Option<Recording> {
        let answer = self.answer.get_or_init(|| Answer::try_ask(&self.path, None)).as_ref()?;
        answer.complete.then(|| Recording { path: &self.path, name: name_of(&self.path), answer })
    }
}

impl Recording {
    pub fn read(&self) -> Playback {
        let mut log = Playback::default();
        log.add(&replay::open(self.path).unwrap());
        log
    }

    pub fn dice(&self) -> Dice {
        dice_for(self.path)
    }
}

/// Each recording has its own dice, so that a new fixture does not change what is tried on the others.
pub fn dice_for(path: &Path) -> Dice {
    Dice(seed(1) ^ u64::from(crc32c::crc32c(name_of(path).as_bytes())))
}

fn name_of(path: &Path) -> String {
    let file = if path.is_dir() { path.join("raft.db") } else { path.to_owned() };
    file.strip_prefix(file.ancestors().nth(2).unwrap()).unwrap().display().to_string()
}

fn estimated_size(path: &Path) -> u64 {
    if path.is_file() {
        return path.metadata().unwrap().len() * COMPRESSION;
    }
    fs::read_dir(path).unwrap().map(|entry| entry.unwrap().metadata().unwrap().len()).sum()
}
