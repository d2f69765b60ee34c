//! A ledger that the recorder of 0.4.0 wrote continues with the same problems, incidents and pages.
//! `fixtures/ledgers/recorder-174e3611/README.md` describes the recording.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use super::Metrics;
use super::following::Serving;
use crate::ledger::file::released;
use crate::support::archives::unpack_into;
use crate::support::commands::{fixture, run_to};
use crate::support::readable::readable_files;

const LOG: &str = "ledgers/recorder-174e3611/raft.tar.xz";
const END_OF_LEDGER: f64 = 2379.0;
const END_OF_LOG: f64 = 2407.0;

/// The jq expression with which 0.4.0 wrote `ids.txt`.
const IDS_AND_STARTS: &str = r#"
    (.problems[] | "problem \(.id) \(.incident) \(.object) \(.since.index) \(.since.time) \(.open)"),
    (.incidents[] | "incident \(.id) \(.since.index) \(.since.time) \(.open)")"#;

/// An open error, as `raftscope_error_start_index` reports it.
#[derive(Debug, PartialEq)]
struct PagedError<'a> {
    error: &'a str,
    incident: &'a str,
    page: &'a str,
    start: f64,
}

/// The errors that 0.4.0 reports for `pay`, `mail` and `cart`.
const PAGED_ERRORS: [PagedError<'static>; 3] = [
    PagedError { error: "962e08ab4de1", incident: "31d38e9a1015", page: "e4600e4267b9", start: 2298.0 },
    PagedError { error: "a7d90e75df55", incident: "3efcadba4c2f", page: "02821abcebeb", start: 2311.0 },
    PagedError { error: "ae90bd5e6a99", incident: "fafa66814111", page: "00b6fa8fdd9a", start: 2296.0 },
];

#[track_caller]
fn assert_released_pages(metrics: &Metrics) {
    let samples = metrics.samples("error_start_index");
    let mut errors: Vec<_> = samples
        .iter()
        .map(|sample| PagedError {
            error: &sample.labels["error"],
            incident: &sample.labels["incident"],
            page: &sample.labels["page"],
            start: sample.value,
        })
        .collect();
    errors.sort_by_key(|paged| paged.error);
    assert_eq!(errors, PAGED_ERRORS);
}

#[track_caller]
fn assert_released_ids(ledger: &str, last_index: f64) {
    let recorded = fs::read_to_string(fixture("ledgers/recorder-174e3611/ids.txt")).unwrap();
    let listed = run_to(1, &["doctor", "--all", "-r", "--jq", IDS_AND_STARTS, ledger]).stdout;
    assert_eq!(listed.lines().collect::<BTreeSet<_>>(), recorded.lines().collect::<BTreeSet<_>>());

    let open = run_to(1, &["doctor", "-r", "--jq", r#".problems[] | "\(.id) \(.object) \(.since.index)""#, ledger]);
    assert_eq!(
        open.stdout.lines().collect::<BTreeSet<_>>(),
        BTreeSet::from(["fa48a3572651 cart 2296", "1f26c2e49909 pay 2298", "4368a6a99504 mail 2311"])
    );

    let metrics = Metrics::of(&[ledger]);
    assert_eq!(metrics.value("last_index"), Some(last_index));
    assert_released_pages(&metrics);
}

fn has_planted_secret(folder: &Path) -> bool {
    readable_files(folder).iter().any(|(_, text)| text.contains("PLANTED"))
}

#[test]
#[ignore = "runs in CI"]
fn an_audit_continues_the_ledger_with_its_ids_and_starts() {
    let (dir, ledger) = released(11, "recorder");
    assert_released_ids(&ledger, END_OF_LEDGER);
    run_to(0, &["audit", "--db", &ledger, &fixture(LOG)]);
    assert_released_ids(&ledger, END_OF_LOG);
    assert!(!has_planted_secret(dir.path()));
}

#[test]
#[ignore = "runs in CI"]
fn a_recorder_continues_the_ledger_with_its_ids_and_starts() {
    let (dir, ledger) = released(11, "recorder");
    let server = tempfile::tempdir().unwrap();
    unpack_into(fixture(LOG), server.path());
    assert!(has_planted_secret(server.path()));
    // The first recorder takes over from 0.4.0, and the second resumes from what the first one wrote.
    for _ in 0..2 {
        let recorder = Serving::start(&["audit", "--db", &ledger], &server.path().join("raft"));
        let served = recorder.scrape_until(|metrics| metrics.value("last_index") == Some(END_OF_LOG));
        recorder.following.terminate();
        assert_released_pages(&served);
        assert_released_ids(&ledger, END_OF_LOG);
    }
    assert!(!has_planted_secret(dir.path()));
}
