//! A log from before the oldest known rules.

use std::fs;

use serde_json::json;

use super::info;
use crate::support::commands::{fixture, run_to};
use crate::support::shown::{answer_in_fixtures, joined, messages_of};
use crate::support::transcript::snapshot;

const VERSIONS: &str = "[.writer.at_least, .writer.before, .versions[].rules]";

#[test]
fn it_is_replayed_as_0_8_and_says_so() {
    let path = fixture("servers/stores/very-old-log.ndjson");
    assert_eq!(info(0, &path, VERSIONS), json!(["0.1.0", "0.12.0", "0.8.0"]));
    snapshot!(joined([
        answer_in_fixtures(0, "info servers/stores/very-old-log.ndjson").to_string(),
        messages_of(run_to(0, &["state", &path]))
    ]));
}

#[test]
fn its_keys_show_its_age_and_outrank_an_old_node() {
    let log = fs::read_to_string(fixture("servers/stores/very-old-log.ndjson")).unwrap();
    let dir = tempfile::tempdir().unwrap();
    let said = |log: &str| {
        let path = dir.path().join("log.ndjson");
        fs::write(&path, log).unwrap();
        run_to(0, &["info", path.to_str().unwrap()]).stdout
    };
    assert!(said(log.lines().last().unwrap()).contains("the log is older than Nomad 0.8.0)"));
    let newer = log
        .replace(r#""Drain": false"#, r#""SchedulingEligibility": "eligible""#)
        .replace(r#""ParentID""#, r#""Namespace": "default", "VaultToken": "", "ParentID""#)
        .replace(r#""Count""#, r#""ReschedulePolicy": null, "Count""#);
    assert!(said(&newer).contains("(0.8.0 to 0.11.8 fit)"), "{}", said(&newer));
}
