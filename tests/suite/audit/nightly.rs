//! A quiet nightly run speaks when it has something to say, and keeps its exit code.

use jiff::{SignedDuration, Timestamp};
use regex_lite::Regex;
use serde_json::{Value, json};
use tempfile::TempDir;

use crate::support::transcript::snapshot;
use crate::support::typed_log::{TypedLog, barrier, cluster_id, command, launch, launch_as_running, parent, purge};

/// A log that grows, and the ledger of its nightly runs.
struct Nights {
    entries: Vec<Value>,
    folder: TempDir,
}

impl Nights {
    fn new() -> Self {
        Nights { entries: vec![cluster_id(), parent("cron")], folder: TempDir::new().unwrap() }
    }

    /// Adds the entries, and after them one that is `minutes` old.
    fn grow(&mut self, entries: impl IntoIterator<Item = Value>, minutes: i64) {
        let mut last = barrier();
        last["AppendedAt"] = (Timestamp::now() - SignedDuration::from_mins(minutes)).to_string().into();
        self.entries.extend(entries);
        self.entries.push(last);
    }

    /// Returns all that a run prints.
    #[track_caller]
    fn audit(&self, code: i32) -> String {
        let ledger = self.folder.path().join("ledger.db");
        let line = format!("audit --quiet --fail-on new --db {}", ledger.display());
        let ran = TypedLog::new(self.entries.clone()).run_line(code, &line);
        ran.stdout + &ran.stderr
    }
}

/// Replaces the times in a text, because these logs end relative to the clock.
fn without_times(text: &str) -> String {
    Regex::new(r"(\d{4}-\d\d-\d\d[ T])?\d\d:\d\d:\d\d(\.\d+)?").unwrap().replace_all(text, "TIME").into_owned()
}

fn reconcile() -> Value {
    command("ReconcileJobSummaries", json!({}))
}

#[test]
fn a_log_that_has_stood_still_for_an_hour_gets_a_warning() {
    let mut nights = Nights::new();
    nights.grow([], 120);
    assert_eq!(nights.audit(0), "");
    snapshot!(without_times(&nights.audit(0)));

    nights.grow([], 90);
    assert_eq!(nights.audit(0), "");
    nights.grow([], 10);
    assert_eq!(nights.audit(0), "");
    assert_eq!(nights.audit(0), "");
}

#[test]
fn a_fault_that_came_and_went_is_mentioned_once() {
    let mut nights = Nights::new();
    nights.grow([launch_as_running("cron", 100), reconcile()], 0);
    assert_eq!(nights.audit(0), "");

    nights.grow([launch_as_running("cron", 200), reconcile()], 0);
    snapshot!(without_times(&nights.audit(0)));
    nights.grow([], 0);
    assert_eq!(nights.audit(0), "");
}

#[test]
fn the_end_of_a_reported_fault_is_no_news() {
    let mut nights = Nights::new();
    nights.grow([launch("cron", 100), purge("cron"), parent("cron")], 0);
    nights.audit(1);
    nights.grow([launch_as_running("cron", 200), reconcile()], 0);
    assert_eq!(nights.audit(0), "");
}
