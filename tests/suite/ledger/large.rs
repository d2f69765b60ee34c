//! A ledger with more events than one page.

use std::sync::LazyLock;

use jiff::{SignedDuration, Timestamp};
use raftscope::ledger::{LedgerFile, LedgerReader};
use raftscope::replay::range::Range;
use tempfile::TempDir;

use crate::support::commands::{fixture, refused, run_to};

const FIRST: u64 = 438;
const LAST: u64 = 120_000;

/// Returns a private copy of the large ledger.
fn ledger() -> (TempDir, String) {
    static BYTES: LazyLock<Vec<u8>> = LazyLock::new(ledger_bytes);
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("ledger.db").to_str().unwrap().to_owned();
    std::fs::write(&path, &*BYTES).unwrap();
    (dir, path)
}

/// Continues a real ledger with an entry a second. Every tenth has three events, and the last of them names a new job.
fn ledger_bytes() -> Vec<u8> {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("ledger.db").to_str().unwrap().to_owned();
    run_to(0, &["audit", "--db", &path, &fixture("night-1/server.tar.gz")]);
    let more = format!(
        "WITH RECURSIVE n (idx) AS (SELECT {FIRST} UNION ALL SELECT idx + 1 FROM n WHERE idx < {LAST})
         INSERT INTO entry SELECT idx, 2, 'LogCommand', NULL, 1, strftime('%FT%T.000000000Z', '2027-01-01', idx || ' seconds'),
                                  'applied', NULL, '' FROM n;
         INSERT INTO event (idx, time, kind, namespace, job, text, scope)
         SELECT idx, appended_at, 'updated', 'default', iif(idx = {LAST}, 'latecomer', 'busy'), value, 'cluster'
           FROM entry, json_each('[1, 2, 3]') WHERE idx >= {FIRST} AND idx % 10 = 0 ORDER BY idx, value;
         UPDATE source SET last_idx = {LAST}"
    );
    rusqlite::Connection::open(&path).unwrap().execute_batch(&more).unwrap();
    std::fs::read(path).unwrap()
}

#[test]
#[ignore = "slow"]
fn small_pages_have_each_event_once_and_do_not_block_a_writer() {
    let (_dir, path) = ledger();
    let ledger = LedgerFile::open(path.as_ref()).unwrap().unwrap();
    let writer = rusqlite::Connection::open(&path).unwrap();
    let span = ledger.event_span(&Range { since: Some(FIRST.to_string().parse().unwrap()), until: None }, ()).unwrap();
    let mut seen = Vec::new();
    let read = ledger.history(None, &span, |page| {
        assert!(page.len() < 5000);
        writer.execute_batch("BEGIN EXCLUSIVE; COMMIT").unwrap();
        seen.extend(page.iter().map(|event| format!("{} {}", event.index, event.text)));
        Ok(())
    });
    read.unwrap();
    let expected =
        (FIRST.next_multiple_of(10)..=LAST).step_by(10).flat_map(|index| (1..=3).map(move |n| format!("{index} {n}")));
    assert!(seen.into_iter().eq(expected));
}

#[test]
#[ignore = "slow"]
fn a_name_on_the_last_page_is_found_and_suggested() {
    let (_dir, path) = ledger();
    assert_eq!(run_to(0, &["history", "latecomer", "--format", "ndjson", &path]).stdout.lines().count(), 3);
    refused(&["history", "latecommer", &path], &["did you mean `latecomer`"]);
    assert!(LedgerFile::open(path.as_ref()).unwrap().unwrap().haystack("busy", None).unwrap().len() < 100);
}

#[test]
#[ignore = "slow"]
fn times_select_their_own_entries() {
    let (_dir, path) = ledger();
    let ledger = LedgerFile::open(path.as_ref()).unwrap().unwrap();
    let start: Timestamp = "2027-01-01T00:00:00Z".parse().unwrap();
    let time = |index: u64| Some((start + SignedDuration::from_secs(index as i64)).to_string().parse().unwrap());
    for since in (500..60_000).step_by(4999) {
        let until = LAST - since;
        let (from, to) = ledger.span(&Range { since: time(since), until: time(until) }, ()).unwrap().entries.unwrap();
        assert_eq!((from.0, to.0), (since, until), "{since}");
    }
}

#[test]
#[ignore = "runs in CI"]
fn the_released_reader_has_the_events_of_all_pages() {
    let (_dir, path) = ledger();
    let reader = LedgerReader::open(path.as_ref()).unwrap().unwrap();
    let added = reader.events.iter().filter(|event| event.index.0 >= FIRST).count();
    assert_eq!(added as u64, 3 * (LAST / 10 - FIRST / 10));
    assert!(reader.events.is_sorted_by_key(|event| event.index));
    let (from, to) = reader.resolve(&Range::default(), ()).unwrap().unwrap();
    assert_eq!((from.0, to.0), (1, LAST));
}
