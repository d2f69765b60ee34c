//! What a follower keeps, reads and tells its subscribers.

use std::time::Duration;

use raftscope::evidence::{Damage, Record};
use raftscope::follow::{FollowPlan, FollowStep, Follower, StartCause};
use raftscope::fsm::table::TableName;
use raftscope::replay::{Replay, Replayed, Subscriber};
use raftscope::rows;
use raftscope::types::Index;
use tempfile::TempDir;

use super::{BACKENDS, server};
use crate::support::synth::dispatches::Dispatches;
use crate::support::synth::history::{Entry, LogType};
use crate::support::synth::server::{Backend, StandInServer};

#[derive(Default)]
struct Heard {
    entries: Vec<u64>,
    gaps: Vec<(u64, u64)>,
}

impl Subscriber for Heard {
    fn entry(&mut self, entry: Replayed<'_>) {
        self.unreplayed(entry.record);
    }

    fn wants_unreplayed(&self) -> bool {
        true
    }

    fn unreplayed(&mut self, record: &Record<'_>) {
        self.entries.push(record.index.0);
    }

    fn damage(&mut self, damage: &Damage) {
        self.gaps.push((damage.first.unwrap().0, damage.last.unwrap().0));
    }
}

/// A follower that has replayed the first ten entries.
struct Lab {
    server: StandInServer,
    log: Dispatches,
    follower: Follower,
    replay: Replay,
    heard: Heard,
    _dir: TempDir,
}

impl Lab {
    fn new(backend: Backend) -> Self {
        let (dir, mut server) = server(backend);
        let mut log = Dispatches::new(100);
        server.append(&log.take(9));
        let mut follower = Follower::new(dir.path(), FollowPlan::default());
        let replay = follower.start(()).unwrap().unwrap();
        let mut lab = Lab { server, log, follower, replay, heard: Heard::default(), _dir: dir };
        assert_eq!(lab.advance(), FollowStep::Grew);
        lab
    }

    fn append(&mut self, dispatches: usize) {
        self.server.append(&self.log.take(dispatches));
    }

    fn snapshot(&mut self) {
        self.server.snapshot(self.log.index, self.log.term, &self.log.state());
    }

    /// A gap takes two steps.
    fn advance(&mut self) -> FollowStep {
        let mut steps = (0..2).map(|_| self.follower.advance(&mut self.replay, &mut [&mut self.heard], ()).unwrap());
        steps.find(|step| *step != FollowStep::Idle).unwrap_or(FollowStep::Idle)
    }
}

#[test]
#[ignore = "runs in CI"]
fn rows_outlive_compactions_and_old_evidence_is_released() {
    for mut lab in BACKENDS.map(Lab::new) {
        for round in 0..15 {
            lab.append(20);
            assert_eq!(lab.advance(), FollowStep::Grew, "round {round}");
            lab.snapshot();
            lab.server.compact(1);
            for (id, row) in rows::all(TableName::Jobs, lab.replay.state()) {
                assert_eq!(row.build(&lab.follower.bodies()).unwrap().text("Name"), &*id.key.id);
            }
            let (first, last) = lab.replay.evidence.log.bounds().unwrap();
            assert!(last.0 - first.0 <= 50 && lab.replay.evidence.snapshots.len() <= 3, "{first} to {last}");
        }
        assert_eq!(lab.heard.entries, (1..=lab.log.index).collect::<Vec<_>>());
    }
}

#[test]
fn entries_are_copied_while_the_caller_is_busy() {
    for mut lab in BACKENDS.map(Lab::new) {
        lab.follower = lab.follower.reading_ahead(Duration::from_millis(5));
        for _ in 0..4 {
            lab.append(5);
            let is_copied = |_| {
                std::thread::sleep(Duration::from_millis(5));
                lab.replay.evidence.log.data(Index(lab.log.index)).unwrap().is_some()
            };
            assert!((0..10_000).any(is_copied));
            lab.snapshot();
            lab.server.compact(1);
        }
        assert_eq!(lab.replay.evidence.log.bounds(), Some((Index(1), Index(10))));
        assert_eq!(lab.advance(), FollowStep::Grew);
        assert_eq!(lab.heard.entries, (1..=30).collect::<Vec<_>>());
    }
}

#[test]
fn an_installed_snapshot_leaves_exactly_its_gap() {
    for mut lab in BACKENDS.map(Lab::new) {
        lab.log.take(20);
        lab.snapshot();
        assert_eq!(lab.advance(), FollowStep::Idle);
        lab.append(2);
        assert_eq!(lab.advance(), FollowStep::Grew);
        assert_eq!((&lab.heard.gaps[..], &lab.heard.entries[9..]), (&[(11, 30)][..], &[10, 31, 32][..]));
        assert_eq!(lab.replay.state().jobs().count(), 32);
    }
}

#[test]
fn a_gap_without_a_snapshot_is_told_once_and_the_next_snapshot_ends_it() {
    let mut lab = Lab::new(Backend::Bolt);
    lab.log.take(5);
    for _ in 0..2 {
        lab.append(1);
        assert_eq!(lab.advance(), FollowStep::Grew);
    }
    assert_eq!((&lab.heard.gaps[..], &lab.heard.entries[10..]), (&[(11, 15)][..], &[16, 17][..]));
    lab.snapshot();
    assert_eq!(lab.advance(), FollowStep::StartOver);
    lab.replay = lab.follower.start(()).unwrap().unwrap();
    lab.advance();
    assert_eq!(lab.replay.state().jobs().count(), 17);
}

#[test]
fn entries_that_a_restore_deletes_unread_are_rescued_or_reported() {
    for (segment_bytes, gaps) in [(1 << 20, vec![]), (1 << 10, vec![(12, 14)])] {
        let mut lab = Lab::new(Backend::Wal { segment_bytes });
        let backup = lab.log.state();
        for _ in 0..3 {
            lab.append(1);
        }
        lab.server.snapshot(14, 2, &backup);
        lab.server.append(&[Entry { index: 15, term: 2, kind: LogType::Noop, data: Vec::new(), appended_at: None }]);
        assert_eq!(lab.advance(), FollowStep::Grew);
        assert_eq!((lab.heard.entries.contains(&13), lab.replay.state().jobs().count()), (gaps.is_empty(), 10));
        assert_eq!(lab.heard.gaps, gaps);
    }
}

#[test]
fn a_snapshot_that_disagrees_starts_over_once() {
    let mut lab = Lab::new(Backend::Bolt);
    let stale = lab.log.state();
    lab.append(1);
    lab.advance();
    lab.server.snapshot(11, 2, &stale);
    assert_eq!((lab.advance(), lab.follower.cause()), (FollowStep::StartOver, StartCause::Reinterpreted));
    lab.replay = lab.follower.start(()).unwrap().unwrap();
    assert_eq!([lab.advance(), lab.advance()], [FollowStep::Grew, FollowStep::Idle]);
    assert_eq!(lab.replay.state().jobs().count(), 10);
}

#[test]
fn committed_only_holds_back_what_nothing_proves() {
    let (dir, mut server) = server(Backend::Bolt);
    let mut log = Dispatches::new(100);
    let mut follower = Follower::new(dir.path(), FollowPlan { committed_only: true, ..FollowPlan::default() });
    server.append(&log.take(4));
    assert!(follower.start(()).unwrap().is_none());
    server.snapshot(5, 2, &log.state());
    server.append(&log.clone().take(3));
    let mut replay = follower.start(()).unwrap().unwrap();
    assert_eq!(follower.advance(&mut replay, &mut [], ()).unwrap(), FollowStep::Grew);
    log.term = 3;
    server.append(&log.take(1));
    assert_eq!(follower.advance(&mut replay, &mut [], ()).unwrap(), FollowStep::Idle);
    server.snapshot(6, 3, &log.state());
    assert_eq!(follower.advance(&mut replay, &mut [], ()).unwrap(), FollowStep::Grew);
    assert_eq!((replay.reached.index, replay.reached.term.0), (Index(6), 3));
}

#[cfg(target_os = "linux")]
#[test]
#[ignore = "runs in CI"]
fn a_step_reads_only_what_is_new() {
    let bytes_read = || {
        let counters = std::fs::read_to_string("/proc/thread-self/io").unwrap();
        counters.lines().find_map(|line| line.strip_prefix("rchar: ")).unwrap().parse::<u64>().unwrap()
    };
    for mut lab in [Backend::Bolt, Backend::Wal { segment_bytes: 64 << 20 }].map(Lab::new) {
        // About 5 MB.
        for _ in 0..100 {
            lab.append(20);
        }
        lab.advance();
        lab.append(1);
        let before = bytes_read();
        assert_eq!(lab.advance(), FollowStep::Grew);
        // After the end of a segment, a megabyte of zeros is searched for stray batches.
        assert!(bytes_read() - before < 1_500_000, "{}", bytes_read() - before);
    }
}
