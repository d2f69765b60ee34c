//! A ledger that is written in two runs equals one that is written at once.
//!
//! This law runs the program on real logs, and compares every table. `ledger::growth` cuts long generated logs, and
//! compares the tables of the audit.

use serde_json::Value;

use super::support::answer::quoted;
use super::support::ledger::StoredLedger;
use super::support::trial::Trial;

law!(check);

const EXEMPT_COLUMNS: [&str; 2] = ["id", "found_idx"];

fn check(trial: &mut Trial<'_>) {
    if !trial.recording.has_entries {
        return;
    }
    let whole_path = trial.file("whole.db");
    let whole_line = write(trial, &whole_path, "");
    let whole = StoredLedger::open(whole_path);
    for cut in trial.some(1, trial.recording.moments()) {
        let path = trial.file(&format!("cut-at-{cut}.db"));
        let first = write(trial, &path, &format!("--until {cut}"));
        let second = write(trial, &path, "");
        let grown = StoredLedger::open(path);
        for table in whole.tables() {
            let what = format!("the table {table}");
            trial.tally.require_same(
                &what,
                &rows(&grown, &table),
                &rows(&whole, &table),
                &[&first, &second, &whole_line],
            );
        }
    }
}

/// Writes or extends a ledger, and returns the command line.
fn write(trial: &mut Trial<'_>, path: &str, range: &str) -> String {
    trial.rows(&format!("audit --keep-specs --db {} {range}", quoted(path))).line
}

fn rows(ledger: &StoredLedger, table: &str) -> Vec<Value> {
    let mut rows = ledger.select(&format!("SELECT * FROM {table}"));
    for row in &mut rows {
        row.as_object_mut().unwrap().retain(|column, _| !EXEMPT_COLUMNS.contains(&column.as_str()));
    }
    rows
}
