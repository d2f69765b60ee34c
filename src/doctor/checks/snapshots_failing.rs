//! The server has left several snapshots unfinished since its last finished one (docs/nomad/storage.md 9.2).

use super::*;
use crate::doctor::types::commands::NextCommand;
use crate::evidence::snapshot::FailedSnapshots;

/// Two restarts can interrupt two snapshots, but more failures mean that the server cannot write any.
const TOLERATED_FAILURES: usize = 2;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct SnapshotsFailing {
    failed_snapshots: usize,
    /// The entry and the time of the last attempt.
    last_attempt: Mark,
}

impl Check for SnapshotsFailing {
    const INFO: CheckInfo = CheckInfo { noun: Some("failing snapshots"), ..CheckInfo::new("snapshots_failing") };
    const GATE: GateRole = GateRole::NotAboutJobs;
    const CONTINUITY: Continuity = Continuity {
        hiding_time: HidingTime::Never,
        end_in_gap: EndInGap::Within,
        ending: Ending::WithSymptom,
        reload: None,
    };

    fn server_files<'e>(files: &'e ServerFiles, cluster: &'e ClusterView<'e>) -> Option<LazyDiagnosis<'e>> {
        let FailedSnapshots { first, last, count } = files.failed_snapshots?;
        found(move || {
            // A snapshot that the leader sends can be ahead of the log.
            let index = first.index.min(cluster.now.index);
            let time = Some(cluster.now.time.map_or(first.time, |now| now.min(first.time)));
            let last_attempt = Mark { index: last.index, time: Some(last.time), or_earlier: false };
            Diagnosis::new(
                Mark { index, time, or_earlier: false },
                SnapshotsFailing { failed_snapshots: count, last_attempt },
            )
            .effect_if(count > TOLERATED_FAILURES, SymptomEffect::Stuck)
            .magnitude(count)
            .next(NextCommand::EntryTypes)
        })
    }

    fn can_judge_files(files: &ServerFiles) -> bool {
        files.are_snapshots_listed
    }

    fn words(&self, tense: Tense) -> String {
        format!("{}failed to finish {} snapshots in a row", tense.pick("has ", ""), self.failed_snapshots)
    }

    fn reason(&self, wording: Wording) -> Option<String> {
        let time = self.last_attempt.time.map(|time| format!("{}, ", wording.time(time))).unwrap_or_default();
        let effect = wording
            .tense
            .pick("; until one succeeds, the log is not compacted, so check the disk of raft/snapshots", "");
        Some(format!("the last attempt was at {time}entry {}{effect}", self.last_attempt.index))
    }
}
