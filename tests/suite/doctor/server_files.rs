//! A problem of the files beside the log belongs to the last entry, and a ledger follows it from copy to copy.

use serde_json::{Value, json};
use tempfile::tempdir;

use crate::support::commands::run;
use crate::support::story::Story;

fn story_without_its_key() -> Story {
    let mut story = Story::new();
    story.add_root_key("active").put_file(&Story::key_file("other"), "");
    story
}

fn problems(ledger: &str, options: &[&str]) -> Value {
    let query = "[.problems[] | {id, open, since: .since.index, until: .until.index}]";
    run(&[&["doctor", "--all", "--jq", query], options, &[ledger]].concat()).json()
}

#[test]
fn an_earlier_moment_ignores_the_files() {
    let mut story = story_without_its_key();
    let earlier = (story.next_index() - 1).to_string();
    story.elect_leader();
    assert_eq!(story.answer_to(&["doctor", "--json"]).json()["problems"][0]["check"], "key_not_in_keystore");
    assert_eq!(story.answer_to(&["doctor", "--json", "--until", &earlier]).json()["problems"], json!([]));
}

#[test]
fn a_stored_problem_keeps_its_id_until_a_copy_shows_its_end() {
    let dir = tempdir().unwrap();
    let ledger = dir.path().join("ledger.db");
    let ledger = ledger.to_str().unwrap();
    let mut story = story_without_its_key();
    let start = story.next_index() - 1;
    story.answer_to(&["audit", "--db", ledger]);
    let id = story.answer_to(&["doctor", "--json"]).json()["problems"][0]["id"].clone();
    let open = json!([{"id": id, "open": true, "since": start, "until": null}]);
    assert_eq!(problems(ledger, &[]), open);

    story.wait(jiff::Span::new().minutes(1)).answer_to(&["audit", "--db", ledger]);
    assert_eq!(problems(ledger, &[]), open, "a later copy has the same files");
    story.remove_file(&Story::key_file("other")).elect_leader().answer_to(&["audit", "--db", ledger]);
    assert_eq!(problems(ledger, &[]), open, "a later copy has only the log");
    story.put_file("raft/peers.info", "").elect_leader().answer_to(&["audit", "--db", ledger]);
    assert_eq!(problems(ledger, &[]), open, "a later copy has no keystore");

    let end = story.next_index();
    story.put_file(&Story::key_file("active"), "").elect_leader().answer_to(&["audit", "--db", ledger]);
    assert_eq!(problems(ledger, &[]), json!([{"id": id, "open": false, "since": start, "until": end}]));
    assert_eq!(problems(ledger, &["--until", &(end - 1).to_string()]), open);
    assert_eq!(problems(ledger, &["--until", &(start - 1).to_string()]), json!([]));
}

#[test]
fn a_copy_of_only_the_log_in_its_directory_ends_no_problem() {
    let dir = tempdir().unwrap();
    let ledger = dir.path().join("ledger.db");
    let ledger = ledger.to_str().unwrap();
    let files = [
        "raft/peers.info",
        "raft/peers.json",
        "raft/snapshots/2-2-1767225600020.tmp/meta.json",
        "raft/snapshots/2-3-1767225600030.tmp/meta.json",
    ];
    let mut whole = Story::new();
    whole.put_file("node-id", "").wait(jiff::Span::new().minutes(1));
    let mut partial = whole.clone();
    for file in files {
        whole.put_file(file, "");
    }
    whole.answer_to(&["audit", "--db", ledger]);
    partial.elect_leader().answer_to(&["audit", "--db", ledger]);
    let query = "[.problems[] | select(.open) | .check] | sort";
    let open = run(&["doctor", "--jq", query, ledger]).json();
    assert_eq!(open, json!(["peers_json_unusable", "snapshots_failing"]));
}
