//! A ledger mentions the entries that could not be replayed, as their log does.

use rusqlite::Connection;
use tempfile::tempdir;

use crate::ledger::file::released;
use crate::support::commands::{fixture, run, run_to};
use crate::support::synth::bolt::Layout;
use crate::support::synth::history::{Entry, LogType};
use crate::support::synth::write_entries;

const WARNING: &str = "entries of a type that these rules do not know, at index 45:";

#[test]
#[ignore = "runs in CI"]
fn each_answer_whose_range_has_an_unknown_entry_is_unsure() {
    let dir = tempdir().unwrap();
    let [db, out] = ["ledger.db", "out"].map(|name| dir.path().join(name).to_str().unwrap().to_owned());
    run_to(3, &["audit", "--keep-specs", "--db", &db, &fixture("reports/ledger-forgets-unknown-entry/raft.tar.xz")]);
    let answer = |code, line: &str| run_to(code, &line.split_whitespace().chain([&*db]).collect::<Vec<_>>());
    for line in [
        "",
        "history",
        "history --since 46",
        "doctor edge",
        "doctor edge --since 46",
        "why edge",
        "why 45",
        "spec edge",
        "report --format markdown",
    ] {
        assert_eq!(answer(3, line).stderr.matches(WARNING).count(), 1, "{line}");
    }
    assert!(run_to(3, &["export", "--format", "csv", "-o", &out, &db]).stderr.contains(WARNING));
    assert!(answer(3, "report --format markdown").stdout.contains("at index 45"));
    assert!(answer(3, "audit").stdout.contains("entry 45"));
    assert!(answer(3, "timeline").stderr.contains(WARNING));
    for line in ["info", "history --allow-incomplete"] {
        assert!(answer(0, line).stderr.contains(WARNING), "{line}");
    }
    for line in ["history --until 44", "doctor edge --until 44", "why 44"] {
        assert!(!answer(0, line).stderr.contains(WARNING), "{line}");
    }
    answer(2, "history no-such-job");
}

#[test]
#[ignore = "runs in CI"]
fn each_kind_of_entry_gets_the_warning_and_the_exit_code_of_its_log() {
    let kinds: [(&str, &[u8], i32); 5] = [
        ("unknown", &[79, 0x80], 3),
        ("to be ignored", &[0x80 + 79, 0x80], 0),
        ("of Nomad Enterprise", &[68, 0x80], 3),
        ("undecodable", &[4, 0xc1], 3),
        ("empty", &[], 3),
    ];
    for (kind, data, code) in kinds {
        let dir = tempdir().unwrap();
        let [log, db] = ["raft.db", "ledger.db"].map(|name| dir.path().join(name).to_str().unwrap().to_owned());
        let entry = Entry { index: 1, term: 1, kind: LogType::Command, data: data.to_vec(), appended_at: None };
        write_entries(log.as_ref(), Layout::default(), &[entry], 1).unwrap();
        run(&["audit", "--db", &db, &log]);
        assert_eq!(
            run_to(code, &["history", "-q", &db]).stderr,
            run_to(code, &["history", "-q", &log]).stderr,
            "{kind}"
        );
        assert_eq!(run(&["info", &db]).code, run(&["info", &log]).code, "{kind}");
    }
}

/// No released ledger has such an entry, so the rows are made up.
#[test]
fn older_schemas_mention_such_an_entry_too() {
    for schema in [4, 7, 10, 14] {
        let (_dir, db) = released(schema, "horizontal_hey");
        let rows = "UPDATE entry SET type = '79', outcome = 'unknown_type' WHERE idx = 45;
                    INSERT INTO finding (kind, severity, idx, term, entry, lasts)
                    VALUES ('unknown_type', 'error', 45, 2, '79', 0)";
        Connection::open(&db).unwrap().execute_batch(rows).unwrap();
        assert!(run_to(3, &["history", "--until", "50", &db]).stderr.contains(WARNING), "schema {schema}");
    }
}
