//! Tests the answers about children that were dispatched with `-id-prefix-template`.

use jiff::ToSpan;
use serde_json::{Value, json};
use tempfile::{TempDir, tempdir};

use crate::support::cases::parse_ndjson;
use crate::support::commands::run_to;
use crate::support::story::{JobSpec, Story, batch, service};
use crate::support::transcript::snapshot;

const PREFIXES: [&str; 4] = ["2027-01", "feature/login", "nightly/periodic-7", "a/b/dispatch-c"];

fn build() -> JobSpec {
    batch("build").job(json!({"ParameterizedJob": {"Payload": "optional"}}))
}

/// Returns a story in which one child of `build` is running, and the ID of that child.
fn with_running_child(prefix: &str) -> (Story, String) {
    let mut story = Story::new();
    let child = story.submit(&build()).dispatch("build", prefix);
    let alloc = story.place(&child, "ash");
    story.complete_evals(&child).start(alloc);
    (story, child)
}

fn without_parent(child: &str) -> &str {
    child.strip_prefix("build/").unwrap()
}

struct StoryLedger {
    path: String,
    _dir: TempDir,
}

impl StoryLedger {
    fn of(story: &Story) -> Self {
        let dir = tempdir().unwrap();
        let path = dir.path().join("ledger.db").display().to_string();
        story.answer_to(&["audit", "--exit-zero", "--db", &path]).expect_code(0);
        StoryLedger { path, _dir: dir }
    }

    fn answer(&self, arguments: &[&str]) -> String {
        run_to(0, &[arguments, &[&self.path]].concat()).stdout
    }
}

#[test]
fn history_lists_a_dispatch_under_its_parent() {
    let histories = PREFIXES
        .map(|prefix| with_running_child(prefix).0.answer_to(&["history", "--all", "build"]).expect_code(0).stdout);
    snapshot!(histories.join("\n"));
}

#[test]
#[ignore = "runs in CI"]
fn the_name_that_history_prints_finds_the_child() {
    for prefix in PREFIXES {
        let (story, child) = with_running_child(prefix);
        let ledger = StoryLedger::of(&story);
        let expected = story.answer_to(&["history", &child]).expect_code(0).stdout;
        assert!(expected.contains(without_parent(&child)), "{expected}");
        assert_eq!(story.answer_to(&["history", without_parent(&child)]).stdout, expected);
        // The first line says where the log or the ledger begins.
        let table = |answer: &str| answer.split_once('\n').unwrap().1.to_owned();
        assert_eq!(table(&ledger.answer(&["history", &child])), table(&expected));
        assert_eq!(table(&ledger.answer(&["history", without_parent(&child)])), table(&expected));
    }
}

#[test]
fn a_mistyped_name_with_a_slash_gets_a_suggestion() {
    let mut story = Story::new();
    snapshot!(story.submit(&service("team/frontend")).answer_to(&["history", "team/frontned"]).expect_code(2));
}

#[test]
#[ignore = "runs in CI"]
fn a_filter_for_the_parent_selects_the_child() {
    for prefix in PREFIXES {
        let (story, child) = with_running_child(prefix);
        let state = story.answer_to(&["state", "--json", "--filter", "parent=build"]).expect_code(0).json();
        assert_eq!(state["Allocs"][0]["JobID"], child);
        let entries = |filter: &str| story.answer_to(&["logs", "--json", "--filter", filter]).expect_code(0).json();
        assert_eq!(entries("parent=build"), entries(&format!("job={child}")));
        let arguments = ["history", "--all", "--filter", "parent=build", "--format", "ndjson"];
        let of_log = story.answer_to(&arguments).expect_code(0).ndjson();
        // The act of an allocation has only the ID of its job, and this prefix lets that ID name two parents.
        assert!(of_log.iter().any(|event| event["kind"] == "placed") || prefix.contains("/dispatch-"), "{of_log:?}");
        for events in [of_log, parse_ndjson(&StoryLedger::of(&story).answer(&arguments))] {
            let dispatch = events.iter().find(|event| event["kind"] == "dispatched").unwrap();
            assert!(dispatch["text"].as_str().unwrap().contains(without_parent(&child)), "{dispatch}");
        }
    }
}

#[test]
#[ignore = "runs in CI"]
fn a_ledger_knows_the_burst_that_a_child_belongs_to() {
    let mut story = Story::new();
    story.submit(&build());
    let children: Vec<_> = PREFIXES.iter().cycle().take(40).map(|prefix| story.dispatch("build", prefix)).collect();
    let ledger = StoryLedger::of(&story);
    let histories: Vec<String> = children[20..24].iter().map(|child| ledger.answer(&["history", child])).collect();
    snapshot!(histories.join("\n"));
}

#[test]
#[ignore = "runs in CI"]
fn every_answer_about_a_wrong_count_has_the_whole_name_of_the_child() {
    for prefix in PREFIXES {
        // A leader before Nomad 1.0.6 gives each child the status of its parent.
        let mut story = Story::new();
        let child = story.submit(&build().job(json!({"Status": "running"}))).dispatch("build", prefix);
        let audit: Value = story.answer_to(&["audit", "--json"]).expect_code(1).json();
        let entry = audit["faults"][0]["since"]["index"].to_string();
        for arguments in [&["audit"][..], &["doctor"], &["why", &entry], &["report", "--format", "markdown"]] {
            let text = story.answer_to(arguments).stdout;
            let names: Vec<_> = text.split_whitespace().filter(|word| word.contains("-1767225600-")).collect();
            assert!(!names.is_empty(), "{arguments:?}: {text}");
            assert!(names.iter().all(|name| name.contains(without_parent(&child))), "{arguments:?}: {text}");
        }
    }
}

#[test]
fn doctor_names_the_overdue_run_that_holds_the_capacity() {
    let mut story = Story::new();
    story.submit(&build().memory(3000));
    let quick = story.dispatch("build", "main");
    let alloc = story.place(&quick, "ash");
    story.complete_evals(&quick).start(alloc).wait(5.seconds()).succeed(alloc);
    let slow = story.dispatch("build", "feature/login");
    let alloc = story.place(&slow, "ash");
    story.complete_evals(&slow).start(alloc).wait(1.minute());
    let later = story.dispatch("build", "feature/search");
    let alloc = story.place(&later, "birch");
    story.complete_evals(&later).start(alloc).wait(30.minutes());
    story.submit(&service("web").memory(2000)).find_no_memory("web").wait(10.minutes());
    snapshot!(story.answer_to(&["doctor"]).expect_code(1).grep(without_parent(&slow)));
}

#[test]
#[ignore = "runs in CI"]
fn a_review_counts_the_runs_of_the_parent() {
    let mut story = Story::new();
    story.submit(&build());
    for prefix in PREFIXES {
        let child = story.dispatch("build", prefix);
        let alloc = story.place(&child, "ash");
        story.complete_evals(&child).start(alloc).wait(1.minute()).succeed(alloc);
    }
    let review = StoryLedger::of(&story).answer(&["report", "--format", "markdown"]);
    assert!(review.contains("| build | 4 |") && !review.contains("build/dispatch"), "{review}");
}
