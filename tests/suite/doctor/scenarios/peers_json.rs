//! What the next start does with `peers.json`. Each verdict here was observed on Nomad 1.7.7 and 1.11.3.

use super::*;
use crate::support::commands::{fixture, run};

const ID: &str = "0eb2faaa-0000-0000-0000-000000000001";
const READY: &str = r#"[{"id": "$ID", "address": "192.0.2.1:4647", "non_voter": false}]"#;

fn server_with(peers: &str) -> Story {
    let mut story = Story::new();
    story.put_file("node-id", ID).put_file("raft/version", "3").put_file("raft/peers.info", "");
    story.put_file("raft/peers.json", peers.replace("$ID", ID));
    story
}

pub fn peers_json_unusable(check: &mut Scenario) {
    let mut story = server_with(READY);
    story.remove_file("node-id");
    check.spares(
        story.clone().remove_file("raft/peers.json").remove_file("raft/peers.info"),
        "server",
        "it has no file",
    );

    story.remove_file("raft/peers.info");
    check.fires(&story, "server", Error).has_no_cause();

    let before = story.clone();
    check.ends_in_ledger(&before, story.remove_file("raft/peers.json").elect_leader());
}

#[test]
fn each_unusable_form_is_an_error_with_its_own_reason() {
    let mut reasons = String::new();
    for peers in [
        "\n",
        "\u{feff}[]",
        "[\n{\"id\": \"$ID\", \"address\": \"a\"},\n]",
        r#"{"id": "$ID", "address": "a"}"#,
        r#"[{"id": "$ID", "address": "a", "non_voter": "false"}]"#,
        r#"["192.0.2.1:4647"]"#,
        "null",
        r#"[{"id": "$ID", "address": "a", "non_voter": true}]"#,
        r#"[{"address": "a"}]"#,
        r#"[{"id": "$ID", "address": "a"}, null]"#,
        r#"[{"id": "$ID", "address": "a"}, {"id": "$ID", "address": "b"}]"#,
        r#"[{"id": "$ID", "address": "a"}, {"id": "other", "address": "a"}]"#,
        r#"[{"id": "0EB2FAAA-0000-0000-0000-000000000001", "address": "a"}]"#,
    ] {
        let output = server_with(peers).answer_to(&["doctor", "--json"]);
        assert_eq!((output.code, output.stderr.contains("peers.json")), (1, false), "{peers}: {}", output.stderr);
        reasons += &format!("{}\n", output.json()["problems"][0]["text"].as_str().unwrap());
    }
    snapshot!(reasons);
}

#[test]
fn a_file_that_nomad_accepts_gets_only_a_note() {
    let mut stories = [
        r#"[{"ID": "other", "Id": "$ID", "Address": "192.0.2.1", "non_voter": null, "NonVoter": true}] EOF"#,
        r#"[{"id": "$ID", "address": "a"}, {"id": "2", "address": "b\u001b"}, {"id": "3", "address": "c"}]"#,
        r#"["192.0.2.1:4647"]"#,
        READY,
        READY,
    ]
    .map(server_with);
    stories[2].put_file("raft/version", "2");
    stories[3].remove_file("raft/version");
    stories[4].remove_file("node-id");
    let mut notes = String::new();
    for story in stories {
        let output = story.answer_to(&["doctor", "--json"]);
        assert_eq!(output.json()["problems"], json!([]));
        notes.extend(output.stderr.split_inclusive('\n').filter(|line| line.contains("peers.json")));
    }
    snapshot!(notes);
}

#[test]
fn a_partial_copy_does_not_show_that_peers_info_is_missing() {
    let mut story = server_with(READY);
    let output = story.remove_file("raft/peers.info").remove_file("raft/version").answer_to(&["doctor", "--json"]);
    assert_eq!(output.json()["problems"], json!([]));
    assert!(output.stderr.contains("neither peers.info nor version"), "{}", output.stderr);
}

#[test]
fn the_recorded_servers_that_recovered_are_ready() {
    for version in ["1.7.7", "1.11.3"] {
        let output = run(&["doctor", "--json", &fixture(&format!("reports/peers-json-ready/{version}.tar.xz"))]);
        assert_eq!(output.stderr.lines().filter(|line| line.contains("peers.json")).count(), 1, "{}", output.stderr);
        assert!(output.json()["problems"].as_array().unwrap().iter().all(|problem| problem["object"] != "server"));
    }
}
