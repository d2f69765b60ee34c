//! `history`, `why` and `spec` say of a cluster what they say of its backup.

use serde_json::Value;

use super::reproducible;
use super::server::{PlayedCluster, Token, recorded, recorded_answer};
use crate::support::commands::run_to;
use crate::support::shown::{joined, messages_of};
use crate::support::transcript::snapshot;

/// Returns the recorded cluster without submitted files. It also gives any part of a recorded list.
pub fn cluster() -> PlayedCluster {
    PlayedCluster::changed(Token::Recommended, |path, answer| {
        if answer.status != 501 {
            return;
        }
        let (list, query) = path.split_once('?').unwrap_or((path, ""));
        let parameter = |key: &str| query.split('&').find_map(|pair| pair.strip_prefix(key)?.strip_prefix('='));
        let namespace = parameter("namespace").unwrap_or("%2A");
        let whole = path.split("&prefix=").next().unwrap().replace(&format!("namespace={namespace}"), "namespace=%2A");
        let fields = if whole == "allocations?namespace=%2A" { "&resources=true" } else { "" };
        *answer = recorded_answer(Token::Recommended, &(whole + fields));
        if list.ends_with("/submission") {
            answer.set(404, "job source not found");
        } else if answer.status == 200 {
            let is_asked = |row: &Value| {
                (namespace == "%2A" || row["Namespace"] == namespace)
                    && super::text(&row["ID"]).starts_with(parameter("prefix").unwrap_or_default())
            };
            answer.edit(|rows| rows.as_array_mut().unwrap().retain(is_asked));
        }
    })
}

fn of_backup(line: &str) -> String {
    run_to(0, &line.split(' ').chain([&*recorded("backup.snap")]).collect::<Vec<_>>()).stdout
}

#[test]
#[ignore = "runs in CI"]
fn a_cluster_gives_the_answers_of_its_backup() {
    let cluster = cluster();
    for question in ["history", "history shop/api", "history web", "why shop/api", "why web"] {
        let line = format!("{question} --format ndjson --jq [.time,.index,.text]");
        let live = cluster.run_line(0, &line).stdout;
        assert!(!live.is_empty(), "{question}");
        assert_eq!(live, of_backup(&line).replace(", before the log begins", ""), "{question}");
    }
    let job = |text: String| serde_json::from_str::<Value>(&text).unwrap();
    for line in ["spec --json web", "spec --json --version 0 shop/api"] {
        assert_eq!(job(cluster.run_line(0, line).stdout), job(of_backup(line)), "{line}");
    }
}

#[test]
fn why_prefers_a_crashed_allocation_to_one_that_was_stopped_later() {
    let cluster = PlayedCluster::changed(Token::Recommended, |path, answer| {
        if path.starts_with("allocation/") && answer.body.contains(r#""ClientStatus":"complete""#) {
            answer.edit(|alloc| alloc["ModifyIndex"] = 999.into());
        }
    });
    snapshot!(reproducible([cluster.run_line(0, "why shop/api")]));
}

/// Returns the notes of `why JOB` after a change to one allocation.
fn why_after(job: &str, id: &'static str, change: fn(&mut Value)) -> String {
    let cluster = PlayedCluster::changed(Token::Recommended, move |path, answer| {
        if path.starts_with(&format!("allocation/{id}")) {
            answer.edit(change);
        }
    });
    cluster.run_line(0, &format!("why {job}")).stderr
}

#[test]
fn why_prefers_a_crashed_allocation_to_its_stopped_replacement() {
    let notes = why_after("shop/api", "42eee0c6", |alloc| {
        alloc["ClientStatus"] = "complete".into();
        alloc["DesiredStatus"] = "stop".into();
        alloc["ModifyIndex"] = 200.into();
    });
    snapshot!(reproducible([notes]));
}

#[test]
fn why_does_not_take_an_allocation_with_another_name_for_a_replacement() {
    let notes = why_after("shop/api", "154b7f89", |alloc| {
        alloc["Name"] = "api.api[1]".into();
        alloc["ClientStatus"] = "running".into();
        alloc["DesiredStatus"] = "run".into();
        alloc["CreateIndex"] = 200.into();
        alloc["ModifyIndex"] = 200.into();
    });
    snapshot!(reproducible([notes]));
}

#[test]
fn why_prefers_a_restarting_allocation_to_a_healthy_one() {
    let notes = why_after("web", "73e556a4", |alloc| {
        for task in alloc["TaskStates"].as_object_mut().unwrap().values_mut() {
            task["Restarts"] = 2.into();
        }
    });
    snapshot!(reproducible([notes]));
}

#[test]
fn the_id_of_an_allocation_reads_only_its_job() {
    let cluster = cluster();
    snapshot!(reproducible([cluster.run_line(0, "why 87b4f799")]));
    assert!(cluster.requests().iter().all(|request| !request.contains("job/web")));
}

#[test]
fn a_token_that_may_not_list_tokens_is_not_told_that_there_are_none() {
    snapshot!(reproducible([messages_of(cluster().run_line(0, "why web"))]));
}

#[test]
fn why_names_evidence_that_is_not_a_log() {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, of_backup("state")).unwrap();
    let mut shown = Vec::new();
    for (what, code) in [("max claims reached", 1), ("panic: log not found", 1), ("20", 3)] {
        shown.push(messages_of(run_to(code, &["why", what, file.path().to_str().unwrap()])));
    }
    snapshot!(joined(shown));
}
