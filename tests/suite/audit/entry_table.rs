//! The table of the entries behind a fault agrees with `timeline`, and a ledger gives the same one as its log.

use std::path::Path;

use raftscope::audit::fault::Fault;
use raftscope::audit::finding::FindingKind;
use raftscope::audit::words::facts::{FaultDescriber, FaultDetail};
use raftscope::audit::words::rows::{EntryLine, EntryRow, RowCount};
use raftscope::auditor::{AuditAnswer, audit_path};
use serde_json::Value;
use tempfile::tempdir;

use crate::support::cases::{fixture, fixtures};
use crate::support::commands::{run, run_line};
use crate::support::recordings::logs;
use crate::support::run::on_terminal;
use crate::support::transcript::snapshot;

fn tables(answer: &AuditAnswer) -> Vec<(&Fault, Vec<EntryLine>)> {
    let mut describer = FaultDescriber::new(answer);
    answer.report().faults.iter().map(|fault| (fault, describer.describe(fault, FaultDetail::Usual).entries)).collect()
}

fn rows(lines: &[EntryLine]) -> impl Iterator<Item = &EntryRow> {
    lines.iter().filter_map(|line| match line {
        EntryLine::Entry(row) => Some(row),
        EntryLine::Omitted(_) => None,
    })
}

/// Returns the counts that `timeline` gives a fault's job after an entry.
fn counts_in_timeline(timeline: &[Value], fault: &Fault, index: u64) -> [Option<i64>; 3] {
    let is_of_job = |row: &&Value| row["namespace"] == *fault.namespace && row["job"] == *fault.parent;
    let row = timeline.iter().filter(is_of_job).rfind(|row| row["index"].as_u64().unwrap() <= index);
    ["Pending", "Running", "Dead"].map(|counter| row.and_then(|row| row["children"][counter].as_i64()))
}

/// Checks the tables of one log, and returns the number of their rows.
fn check_tables(path: &Path) -> usize {
    let Ok(answer) = audit_path(path) else { return 0 };
    let of_log = tables(&answer);
    if of_log.is_empty() {
        return 0;
    }
    let path = path.to_str().unwrap();
    let timeline = run(&["timeline", "--format", "ndjson", path]).ndjson();
    for (fault, lines) in &of_log {
        assert!(lines.len() <= 8, "{path}: {lines:#?}");
        for row in rows(lines).filter(|row| !matches!(row.counts[0], RowCount::None | RowCount::Unknown)) {
            let shown = row.counts.map(|count| match count {
                RowCount::Right(count) | RowCount::Wrong(count) => Some(count),
                RowCount::None | RowCount::Unknown => None,
            });
            assert_eq!(shown, counts_in_timeline(&timeline, fault, row.index.0), "{path}: {row:?}");
        }
        let mut negatives = fault.findings.iter().filter(|f| f.kind == FindingKind::Negative && f.group.is_none());
        if let Some(negative) = negatives.find(|finding| finding.detail.is_some()) {
            assert!(rows(lines).any(|row| row.index == negative.at.index), "{path}: {lines:#?}");
        }
    }

    let dir = tempdir().unwrap();
    let db = dir.path().join("ledger.db");
    run(&["audit", "--db", db.to_str().unwrap(), path]);
    let from_ledger = audit_path(&db).unwrap();
    let lines = |tables: &[(&Fault, Vec<EntryLine>)]| tables.iter().map(|(_, lines)| lines.clone()).collect::<Vec<_>>();
    assert_eq!(lines(&tables(&from_ledger)), lines(&of_log), "{path}");
    of_log.iter().map(|(_, lines)| lines.len()).sum()
}

#[test]
fn the_tables_of_small_logs_agree_with_timeline_and_with_their_ledgers() {
    for log in ["oracles/dispatch_running", "oracles/child_loses_parent", "compacted/purge/raft.tar.xz"] {
        assert!(check_tables(&fixture(log)) >= 2, "{log}");
    }
}

#[test]
#[ignore = "slow"]
fn the_tables_of_every_recording_agree_with_timeline_and_with_their_ledgers() {
    let mut paths = logs(&fixtures());
    paths.push(fixture("compacted/parts/random.tar.xz"));
    assert!(paths.iter().map(|path| check_tables(path)).sum::<usize>() > 400);
}

#[test]
fn the_answer_for_horizontal_hey_fits_80_by_24() {
    let path = fixture("horizontal_hey");
    let output = on_terminal(80, 24, &[("NO_COLOR", "1")], &["audit", "--no-pager", path.to_str().unwrap()]);
    let lines: Vec<_> = output.stdout.lines().map(str::trim_end).collect();
    assert!(lines.iter().any(|line| line.contains("1504")), "{}", output.stdout);
    assert!(lines.len() < 24 && lines.iter().all(|line| line.chars().count() <= 80), "{}", output.stdout);
}

#[test]
fn many_faults_begin_with_a_list_in_which_no_two_jobs_have_one_name() {
    snapshot!(run_line(1, "audit reports/counts-hard-to-follow/raft.tar.xz"));
}

#[test]
fn a_job_that_the_list_leaves_unexplained_is_explained_by_its_name() {
    snapshot!(run_line(1, "audit culled reports/purged-parents/raft.tar.xz"));
}
