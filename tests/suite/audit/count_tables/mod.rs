//! Short histories of the periodic job `etl`, each with all that raftscope knows of its counts.
//!
//! The text files in this folder have one table for each history, with an empty line between tables:
//!
//! | line | meaning |
//! | --- | --- |
//! | `# TEXT` | The comment says what the table shows. |
//! | `rules 1.0.4` | The servers have this version, and not 1.11.3. |
//! | `infer` | The audit is not told the version. |
//! | `3 place a` | Entry 3 does one of the steps in `cluster.rs`. |
//! | `- 3 place a` | The entry happened, but the log lacks it. |
//! | `snapshot`, `ledger` | A snapshot or a ledger has the state after the entry above. |
//! | `snapshot damaged`, `snapshot term 2` | The snapshot has an unreadable record, or is from another term. |
//! | `until` | The audit ends with the entry above. |
//! | `~ TEXT`, `! TEXT` | The explanations contain this text, or do not contain it. |
//! | `= TEXT` | The audit has this finding. A table lists all of them. |
//!
//! A reconstructed entry is followed by Pending, Running and Dead, by the moves that `logs` would list, and by the
//! statuses that `timeline` would list. Those counts must also agree with a replay of all entries. `BLESS=1` rewrites
//! these columns and the findings. The cause `base at N` means that no entry explains the error that is known at index N.

mod answer;
mod cluster;
mod snapshot;

use std::fs;
use std::path::Path;

use raftscope::replay::ReplayPlan;
use raftscope::replay::range::LogMoment;
use raftscope::types::Index;

use crate::support::synth::server::{Backend, StandInServer};
use answer::Answer;
use cluster::Cluster;

/// Plays the lines of a table, and audits the evidence that they leave.
fn play(lines: &[&str]) -> Answer {
    let version = lines.iter().find_map(|line| line.strip_prefix("rules ")).unwrap_or("1.11.3");
    let mut plan = ReplayPlan { rules: version.parse().unwrap(), from_nothing: true, ..ReplayPlan::default() };
    let mut cluster = Cluster::new(version);
    let folder = tempfile::tempdir().unwrap();
    let mut server = StandInServer::new(folder.path(), Backend::Bolt);
    let mut entries = Vec::new();
    let mut anchor = None;
    for line in lines {
        match line.split_whitespace().collect::<Vec<_>>().as_slice() {
            [] | ["#" | "~" | "!" | "rules", ..] => {}
            ["snapshot"] => server.snapshot(cluster.last(), cluster.term, &snapshot::encode(cluster.state())),
            ["snapshot", "damaged"] => {
                server.snapshot(cluster.last(), cluster.term, &snapshot::damaged(cluster.state()));
            }
            ["snapshot", "term", term] => {
                server.snapshot(cluster.last(), term.parse().unwrap(), &snapshot::encode(cluster.state()));
            }
            ["infer"] => plan.rules = ReplayPlan::default().rules,
            ["ledger"] => anchor = Some(snapshot::anchor(Index(cluster.last()), cluster.state())),
            ["until"] => plan.range.until = Some(LogMoment::At(cluster.last())),
            ["-", index, step @ ..] => _ = cluster.apply(index.parse().unwrap(), step),
            [index, step @ ..] => entries.push(cluster.apply(index.parse().unwrap(), step)),
        }
    }
    server.append(&entries);
    drop(server);
    Answer::new(folder.path(), &plan, anchor.as_ref(), cluster)
}

/// Returns the table with raftscope's answers in place of the expected ones.
fn answered(table: &str) -> String {
    let given = table.lines().filter(|line| !line.starts_with('='));
    let given: Vec<_> = given.map(|line| line.split('|').next().unwrap().trim_end()).collect();
    let answer = play(&given);
    let explanations = answer.explanations();
    let mut lines = Vec::new();
    for line in given {
        let (first_word, text) = line.trim_start().split_once(' ').unwrap_or_default();
        if let "~" | "!" = first_word {
            assert_eq!(explanations.contains(text), first_word == "~", "{line}\n{explanations}\n{table}");
        }
        match first_word.parse().ok().and_then(|index| answer.columns(Index(index))) {
            Some(columns) => lines.push(format!("{line:40} | {columns}")),
            None => lines.push(line.to_owned()),
        }
    }
    lines.extend(answer.findings().iter().map(|finding| format!("= {finding}")));
    let answered = lines.join("\n");
    assert_eq!(answer.first_false_balance(), None, "\n{answered}");
    answered
}

fn check(file: &str) {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/suite/audit/count_tables").join(file);
    let text = fs::read_to_string(&path).unwrap().replace("\r\n", "\n");
    let tables = text.trim_end().split("\n\n");
    if std::env::var_os("BLESS").is_some() {
        return fs::write(path, tables.map(answered).collect::<Vec<_>>().join("\n\n") + "\n").unwrap();
    }
    for table in tables {
        let answered = answered(table);
        assert!(answered == table, "{file} has:\n{table}\n\nraftscope says:\n{answered}");
    }
}

#[test]
fn a_snapshot_proves_the_moves_of_older_children() {
    check("older_children.txt");
}

#[test]
fn counts_carry_on_from_where_they_are_known() {
    check("known_counts.txt");
}

#[test]
fn doubtful_entries_give_no_false_counts() {
    check("doubts.txt");
}

#[test]
fn a_fault_gets_only_the_cause_that_the_evidence_shows() {
    check("causes.txt");
}

#[test]
fn a_fault_lasts_across_a_hole_until_the_evidence_ends_it() {
    check("holes.txt");
}
