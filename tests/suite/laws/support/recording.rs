//! The recordings on which the laws of the commands are tried, with the facts about each that all these laws need.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use serde_json::Value;

use super::answer::{Rows, document, index, items, job_name, run_line, text};
use super::selection::{Effort, small_recordings};
use crate::support::cases::fixture;
use crate::support::dice::{Dice, seed};
use crate::support::memo::Memo;

/// A recording is small if its archive has at most this many bytes.
const SMALL: u64 = 32 << 10;

/// The sample has a log with a reconcile and two namespaces, a compacted log, and a backup with wrong counts.
const SAMPLE: [&str; 3] =
    ["reports/job-filters/whole.tar.xz", "reports/job-filters/compacted.tar.xz", "reports/purged-parents/backup.snap"];

/// True if the run asks many questions about all recordings that it finds.
pub fn is_exhaustive() -> bool {
    Effort::of_run() != Effort::Sample || std::env::var_os("RAFTSCOPE_CASE").is_some()
}

/// True unless `RAFTSCOPE_CASE` leaves out the case with this name.
pub fn is_wanted(name: &str) -> bool {
    std::env::var("RAFTSCOPE_CASE").ok().is_none_or(|texts| texts.split(',').any(|text| name.contains(text)))
}

/// Returns the only recording that a plain `cargo test` tries, which is a log with wrong counts.
pub fn first_recording() -> PathBuf {
    fixture("reports/status-behind-a-negative-count/raft.tar.xz")
}

pub fn more_recordings() -> Vec<PathBuf> {
    if !is_exhaustive() {
        return SAMPLE.map(fixture).into();
    }
    let mut paths = small_recordings(SMALL);
    paths.retain(|path| is_wanted(path.to_str().unwrap()));
    paths
}

/// Returns dice that depend only on the seed and on the last two parts of the path.
pub fn dice_for(path: &Path) -> Dice {
    let bytes = path.iter().rev().take(2).flat_map(|part| part.as_encoded_bytes());
    Dice(bytes.fold(seed(10_145), |hash, byte| (hash ^ u64::from(*byte)).wrapping_mul(0x100_0000_01b3)) | 1)
}

/// A log or a backup that can be replayed to its end, and that has jobs.
pub struct Recording {
    pub path: String,
    pub has_entries: bool,
    /// The rows that have a whole state to be compared with. The law of the cut judges the reconstructed ones.
    pub timeline: Rows,
    /// The indexes that have a state.
    states: Vec<RangeInclusive<u64>>,
    /// Maps each child to its parent.
    parents: BTreeMap<String, String>,
    /// The jobs that at some time had no `ParentID`.
    parentless: BTreeSet<String>,
}

impl Recording {
    pub fn open(path: &Path) -> Option<Arc<Self>> {
        static OPENED: Memo<Option<Arc<Recording>>> = Memo::new();
        let path = path.to_str().unwrap();
        OPENED.get(path, || Recording::read(path).map(Arc::new))
    }

    fn read(path: &str) -> Option<Self> {
        let info = document(&run_line("info --json", path));
        let mut timeline = Rows::of("timeline", path);
        timeline.values.retain(|row| row["reconstructed"] != true);
        if info["complete"] != true || timeline.values.is_empty() {
            return None;
        }
        let spans = items(&info["window"]["states"]).iter();
        let mut recording = Recording {
            path: path.to_owned(),
            has_entries: info["entries"] != 0,
            timeline,
            states: spans.map(|span| span["first"].as_u64().unwrap()..=span["last"].as_u64().unwrap()).collect(),
            parents: BTreeMap::new(),
            parentless: BTreeSet::new(),
        };
        for change in Rows::of("find --changes '.Jobs[] | {Namespace, ParentID}'", path).values {
            recording.learn_parent(text(&change["row"]), &change["value"]);
        }
        Some(recording)
    }

    fn learn_parent(&mut self, name: &str, job: &Value) {
        if job["ParentID"] == "" {
            self.parentless.insert(name.to_owned());
        } else if !job.is_null() {
            self.parents.insert(name.to_owned(), job_name(&job["Namespace"], &job["ParentID"]));
        }
    }

    /// Returns the parent that a job has had, or else the one that its ID names.
    pub fn parent<'r>(&'r self, job: &'r str) -> Option<&'r str> {
        if let Some(parent) = self.parents.get(job) {
            return Some(parent);
        }
        let end = job.rfind("/periodic-").max(job.rfind("/dispatch-"))?;
        Some(&job[..end]).filter(|parent| parent.contains('/'))
    }

    /// True for a child that was submitted again without its parent.
    pub fn is_detached(&self, job: &str) -> bool {
        self.parent(job).is_some() && self.parentless.contains(job)
    }

    pub fn is_job_or_child(&self, job: &str, asked: &str) -> bool {
        job == asked || self.parent(job) == Some(asked)
    }

    pub fn jobs(&self) -> BTreeSet<String> {
        self.timeline.values.iter().map(timeline_job).collect()
    }

    pub fn jobs_with_children(&self) -> BTreeSet<String> {
        self.jobs().into_iter().filter(|job| self.parents.values().any(|parent| parent == job)).collect()
    }

    pub fn has_state(&self, at: u64) -> bool {
        self.states.iter().any(|span| span.contains(&at))
    }

    /// Returns the indexes at which a job changed, including those of snapshots.
    pub fn moments(&self) -> BTreeSet<u64> {
        self.timeline.values.iter().map(index).collect()
    }

    pub fn is_snapshot(&self, at: u64) -> bool {
        self.timeline.values.iter().any(|row| index(row) == at && row["entry"] == "snapshot")
    }

    /// Returns the latest row in the timeline of each job that exists after an entry.
    pub fn jobs_at(&self, at: u64) -> BTreeMap<String, &Value> {
        let mut jobs = BTreeMap::new();
        for row in self.timeline.values.iter().filter(|row| index(row) <= at) {
            jobs.insert(timeline_job(row), row);
        }
        jobs.retain(|_, row| row["deleted"] != true);
        jobs
    }
}

pub fn timeline_job(row: &Value) -> String {
    job_name(&row["namespace"], &row["job"])
}
