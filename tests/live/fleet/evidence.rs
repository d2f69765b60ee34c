//! The files of a recording that `doctor` is asked about.

use std::fmt::{self, Display, Formatter};
use std::path::{Path, PathBuf};

use super::truth::Truth;
use crate::sampling;

#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Evidence {
    #[default]
    WholeLog,
    /// The log begins with a snapshot from the middle of the run.
    CompactedLog,
    /// The backup is from the moment at which the compacted log begins.
    EarlyBackup,
    /// The backup was taken after the run, and after garbage collection.
    CollectedBackup,
}

impl Evidence {
    pub const ALL: [Evidence; 4] =
        [Evidence::WholeLog, Evidence::CompactedLog, Evidence::EarlyBackup, Evidence::CollectedBackup];

    pub fn path(self, recording: &Path) -> PathBuf {
        recording.join(match self {
            Evidence::WholeLog => "raft",
            Evidence::CompactedLog => "compacted",
            Evidence::EarlyBackup => "early.snap",
            Evidence::CollectedBackup => "after-gc.snap",
        })
    }

    /// The indexes at which `doctor` is asked, in order. A backup has one moment, which needs no index.
    pub fn moments(self, truth: &Truth) -> Vec<Option<u64>> {
        let mut moments = truth.moments.iter().copied();
        match self {
            Evidence::WholeLog => {
                // The score is taken at the last moment, so a sample must include it.
                let mut chosen: Vec<_> = sampling::every_nth(2, moments.rev()).map(Some).collect();
                chosen.reverse();
                chosen
            }
            Evidence::CompactedLog => {
                let first = moments.find(|index| *index > truth.compacted_from);
                first.into_iter().chain(moments.next_back()).map(Some).collect()
            }
            Evidence::EarlyBackup | Evidence::CollectedBackup => vec![None],
        }
    }
}

impl Display for Evidence {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Evidence::WholeLog => "the whole log",
            Evidence::CompactedLog => "the compacted log",
            Evidence::EarlyBackup => "the early backup",
            Evidence::CollectedBackup => "the backup after garbage collection",
        })
    }
}
