//! Tests that a ledger loses nothing. The tests cover gaps, copies that arrive in any order, retention, and recording
//! while the log grows.

mod any_order;
mod compacted_copies;
mod copies;
mod corrections;
mod cuts;
mod faults;
mod following;
mod gaps;
mod handovers;
mod merging;
mod missing_entries;
mod old_faults;
mod order_of_copies;
mod problems;
mod rebuilds;
mod restarts;
mod retention;
mod reused_secret;
mod review;
mod rival_copies;
mod running_counts;
mod same_answers;
mod stepping;
mod stored_facts;

use std::fs::{self, Permissions};

use tempfile::TempDir;

use crate::ledger::queries::query;
use crate::support::commands::{Output, fixture, run_to};
use crate::support::memo::Memo;
use crate::support::shown::answer_in;

/// Every event that stands for one entry.
const ACTS: &str = "SELECT idx, term, time, kind, done_by, accessor, namespace, job, object, text, scope
                      FROM event WHERE until_idx IS NULL ORDER BY idx, id";
const DISPUTED: &str = "SELECT value FROM meta WHERE key GLOB 'disputed_*'";
const GAPS: &str = "SELECT first_idx, last_idx FROM gap ORDER BY 1";
const TIMELINE: &str = "SELECT * FROM v_timeline ORDER BY idx, namespace, job";
const CHILDREN: &str = "SELECT * FROM v_children ORDER BY from_idx, namespace, parent";
const FAULTS: &str = "SELECT namespace, job, idx, until_idx, lasts, cause_rule, cause_idx FROM fault ORDER BY 1, 2, 3";
const PROBLEMS: &str =
    "SELECT check_name, object, idx, until_idx, cause_idx, cause_by FROM problem ORDER BY 1, 2, 3, 4";

fn copy(name: &str) -> String {
    fixture(&format!("servers/production/{name}.tar.xz"))
}

struct TestLedger {
    dir: TempDir,
    path: String,
}

impl TestLedger {
    fn new() -> Self {
        let dir = tempfile::tempdir().unwrap();
        TestLedger { path: dir.path().join("ledger.db").to_str().unwrap().to_owned(), dir }
    }

    /// Returns a private copy of the ledger that `record` writes. Only the first call with a key runs `record`.
    fn recorded_once(key: &str, record: impl FnOnce(&TestLedger)) -> Self {
        static FILES: Memo<(Vec<u8>, Permissions)> = Memo::new();
        let (bytes, permissions) = FILES.get(key, || {
            let original = TestLedger::new();
            record(&original);
            (fs::read(&original.path).unwrap(), fs::metadata(&original.path).unwrap().permissions())
        });
        let ledger = TestLedger::new();
        fs::write(&ledger.path, bytes).unwrap();
        fs::set_permissions(&ledger.path, permissions).unwrap();
        ledger
    }

    /// Returns the ledger of a log that never changes.
    fn of_fixture(path: &str) -> Self {
        TestLedger::recorded_once(path, |ledger| _ = ledger.add(&[path]))
    }

    fn of(copies: &[&str]) -> Self {
        TestLedger::recorded_once(&copies.join(" "), |ledger| {
            for name in copies {
                ledger.add(&[&copy(name)]);
            }
        })
    }

    fn add(&self, args: &[&str]) -> Output {
        run_to(0, &[&["audit", "--exit-zero", "--keep-specs", "--db", &self.path], args].concat())
    }

    /// Runs a command on the ledger.
    fn answer(&self, code: i32, args: &[&str]) -> Output {
        run_to(code, &[args, &[&self.path]].concat())
    }

    /// Runs a command line on the ledger with a relative path, so that a snapshot can show the answer.
    #[track_caller]
    fn portable_answer(&self, code: i32, line: &str) -> Output {
        answer_in(&self.dir, code, &format!("{line} ledger.db"))
    }

    fn query(&self, sql: &str) -> String {
        query(&self.path, sql)
    }

    #[track_caller]
    fn assert_like(&self, other: &TestLedger, queries: &[&str]) {
        for sql in queries {
            let ours = self.query(sql);
            let theirs = other.query(sql);
            for (ours, theirs) in ours.lines().zip(theirs.lines()) {
                assert_eq!(ours, theirs, "{sql}");
            }
            assert_eq!(ours.lines().count(), theirs.lines().count(), "{sql}");
        }
    }
}
