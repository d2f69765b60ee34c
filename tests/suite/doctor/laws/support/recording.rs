//! The logs on which the laws of `doctor` are tried, each with its answer.

use std::path::{Path, PathBuf};
use std::sync::{Arc, LazyLock};

use raftscope::replay;

use super::diagnosis::try_diagnose;
use crate::follow::recordings::Playback;
use crate::laws::support::selection::{Effort, all_logs};
use crate::support::dice::seed;
use crate::support::doctor_json::Answer;
use crate::support::memo::Memo;
use crate::support::synth::dice::Dice;

/// A log for which `doctor` has a complete answer.
pub struct Recording {
    pub path: PathBuf,
    /// The last folder and the file name, which stay the same when the folder moves.
    pub name: String,
    /// The answer for the whole log.
    pub answer: Arc<Answer>,
}

static SHUFFLED_LOGS: LazyLock<Vec<PathBuf>> = LazyLock::new(|| {
    let mut paths = all_logs();
    // These recordings were made to mislead the doctor, so a sample takes them first.
    let is_misleading = |path: &Path| {
        ["innocent-acts/", "late-arrival/", "unchecked-proofs/"].iter().any(|folder| name_of(path).starts_with(folder))
    };
    paths.sort_by_cached_key(|path| (!is_misleading(path), dice_for(path).next()));
    paths
});

/// Returns as many recordings as the effort allows, among those that have a problem and what a law needs.
pub fn recordings(effort: Effort, is_useful: impl Fn(&Recording) -> bool) -> Vec<Recording> {
    effort.open_within_budget(&SHUFFLED_LOGS, |path| {
        Recording::open(path).filter(|recording| !recording.answer.problems.is_empty() && is_useful(recording))
    })
}

/// Returns the recordings for a law that asks few questions. A full run leaves out only the largest.
pub fn all_recordings(effort: Effort) -> Vec<Recording> {
    if effort == Effort::Sample {
        return recordings(effort, |_| true);
    }
    SHUFFLED_LOGS.iter().filter(|path| effort.affords(path)).filter_map(|path| Recording::open(path)).collect()
}

impl Recording {
    /// The laws share the answer for each log, so that the program is asked only once.
    pub fn open(path: &Path) -> Option<Self> {
        static ANSWERS: Memo<Option<Arc<Answer>>> = Memo::new();
        let answer = ANSWERS.get(path.to_str().unwrap(), || try_diagnose(path, None).map(Arc::new))?;
        answer.complete.then(|| Recording { path: path.to_owned(), name: name_of(path), answer })
    }

    pub fn read(&self) -> Playback {
        let mut log = Playback::default();
        log.add(&replay::open(&self.path).unwrap());
        log
    }

    pub fn dice(&self) -> Dice {
        dice_for(&self.path)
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
