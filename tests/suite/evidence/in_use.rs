//! Reads a raft.db and a write-ahead log while they are being written. Every read that succeeds must be whole.

use std::fs;
use std::ops::ControlFlow;
use std::path::Path;
use std::thread;
use std::time::Duration;

use crate::support::synth::bolt::{Db, Layout, Transaction};
use crate::support::synth::history::{Entry, LogType};
use crate::support::synth::put;
use crate::support::synth::wal::Wal;
use raftscope::evidence::{EvidenceError, Scanned};
use raftscope::replay;
use raftscope::types::Index;

/// Entries that a compaction leaves.
const TRAILING: u64 = 500;
/// The writer waits for the reader after each round, so it cannot get arbitrarily far ahead on a busy machine.
const WRITES_PER_ROUND: usize = 25;
/// This many rounds include a compaction of either kind of log.
const ROUNDS: usize = 32;

/// Everything about an entry follows from its index, so that each read can be judged by itself.
fn payload(index: u64) -> Vec<u8> {
    let len = (index * 37 % 3000) as usize + 8;
    index.to_be_bytes().into_iter().cycle().take(len).collect()
}

fn entry(index: u64) -> Entry {
    Entry { index, term: 1 + index / 1000, kind: LogType::Command, data: payload(index), appended_at: None }
}

/// Creates a raft.db. Each call of the result appends a few entries, and compacts the log if it has grown long.
fn bolt_writer(path: &Path) -> impl FnMut() + Send {
    let mut db = Db::create(path, Layout::default()).unwrap();
    db.syncs = false;
    let mut transaction = Transaction::default();
    for index in 1..=TRAILING {
        put(&mut transaction, &entry(index));
    }
    db.commit(transaction).unwrap();
    let mut first = 1;
    let mut next = TRAILING + 1;
    move || {
        let mut transaction = Transaction::default();
        for index in next..next + 1 + next % 5 {
            put(&mut transaction, &entry(index));
        }
        next += 1 + next % 5;
        if next - first > 3 * TRAILING {
            for index in first..next - TRAILING {
                transaction.delete("logs", &index.to_be_bytes());
            }
            first = next - TRAILING;
        }
        let pending = db.write_pages(transaction).unwrap();
        // A server waits for the disk here, when the pages are written but no meta page refers to them.
        thread::sleep(Duration::from_millis(1));
        pending.finish().unwrap();
    }
}

/// Creates a write-ahead log with more segments than a reader keeps open. Each call of the result appends a few entries.
/// Some calls also compact the log, or replace its end with the same entries, as a new leader does.
fn wal_writer(path: &Path) -> impl FnMut() + Send {
    let mut wal = Wal::create(path, 8 << 10).unwrap();
    while wal.bounds().1 <= TRAILING {
        append(&mut wal, 5);
    }
    move || {
        let (first, next) = wal.bounds();
        append(&mut wal, 1 + next % 5);
        if next - first > 4 * TRAILING {
            wal.drop_before(next - 3 * TRAILING).unwrap();
        }
        if next % 97 == 0 {
            wal.drop_after(next - 20).unwrap();
            append(&mut wal, 20);
        }
    }
}

fn append(wal: &mut Wal, count: u64) {
    let next = wal.bounds().1;
    wal.append(&(next..next + count).map(entry).collect::<Vec<_>>()).unwrap();
}

/// Reads and checks every entry once, and returns the first index.
fn read_all(path: &Path) -> Result<Index, EvidenceError> {
    let evidence = replay::open(path)?;
    let (first, last) = evidence.log.bounds().unwrap();
    let mut next = first.0;
    evidence.log.scan(Index(0)..=Index(u64::MAX), &mut |met| {
        match met {
            Scanned::Entry(record) => {
                assert_eq!(record.index.0, next);
                assert_eq!(record.term.0, 1 + next / 1000);
                assert!(record.data == payload(next), "entry {next}");
                next += 1;
            }
            Scanned::Damaged(damage) => panic!("{damage:?} in {:?}", evidence.window),
        }
        ControlFlow::Continue(())
    })?;
    assert!(next > last.0, "ended at {next} before {last}");
    for index in (first.0..=last.0).step_by(61) {
        // What a compaction has removed meanwhile is no longer there, and never something else.
        if let Some(data) = evidence.log.data(Index(index))? {
            assert!(data == payload(index), "entry {index}");
        }
    }
    Ok(first)
}

/// Returns false if the writer overtook the read, which must give an error and not half an answer.
fn is_read_accepted(path: &Path) -> bool {
    match read_all(path) {
        Ok(_) => true,
        Err(EvidenceError::Unreadable { detail, .. }) if detail.contains("server") => false,
        Err(error) => panic!("{error}"),
    }
}

fn read_beside(path: &Path, mut write: impl FnMut() + Send) {
    let mut accepted = 0;
    for _ in 0..ROUNDS {
        thread::scope(|scope| {
            let writer = scope.spawn(|| {
                for _ in 0..WRITES_PER_ROUND {
                    write();
                    thread::sleep(Duration::from_millis(1));
                }
            });
            loop {
                accepted += usize::from(is_read_accepted(path));
                if writer.is_finished() {
                    break;
                }
            }
        });
    }
    assert!(accepted >= 3, "only {accepted} reads were accepted");
    assert!(read_all(path).unwrap() > Index(1), "the log was never compacted");
}

#[test]
#[ignore = "runs in CI"]
fn every_accepted_read_beside_a_writer_is_whole() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("raft.db");
    read_beside(&path, bolt_writer(&path));
}

#[test]
#[ignore = "runs in CI"]
fn every_accepted_read_of_segments_that_come_and_go_is_whole() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("wal");
    read_beside(&path, wal_writer(&path));
}

#[test]
#[cfg(target_os = "linux")]
fn reading_holds_no_lock() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("raft.db");
    let mut db = Db::create(&path, Layout::default()).unwrap();
    let mut transaction = Transaction::default();
    for index in 1..=50 {
        put(&mut transaction, &entry(index));
    }
    db.commit(transaction).unwrap();
    let evidence = replay::open(&path).unwrap();
    let mut looked = 0;
    evidence
        .log
        .scan(Index(0)..=Index(u64::MAX), &mut |_| {
            // What a starting server does: it waits for ever where anybody holds even a shared lock.
            let file = fs::File::options().write(true).open(&path).unwrap();
            rustix::fs::flock(&file, rustix::fs::FlockOperation::NonBlockingLockExclusive).unwrap();
            rustix::fs::flock(&file, rustix::fs::FlockOperation::Unlock).unwrap();
            looked += 1;
            ControlFlow::Continue(())
        })
        .unwrap();
    assert_eq!(looked, 50);
}
