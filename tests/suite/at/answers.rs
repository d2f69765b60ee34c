//! What the API answers, and what it refuses.

use std::process::Stdio;

use serde_json::json;

use super::{MONDAY, Served, at};
use crate::common::planted_secrets;

const NIGHT: &str = "night-1/backup.snap";

#[test]
fn the_summary_is_that_of_the_moment() {
    for (index, running) in [("1608", 0), ("1609", -1)] {
        let api = Served::start(&mut at(index, "horizontal_hey"));
        assert_eq!(api.get("job/horizontal_hey/summary")["Children"]["Running"], running);
        let child = api.request("GET", "job/horizontal_hey%2Fperiodic-1610940918");
        assert_eq!(child.status, if index == "1609" { 200 } else { 404 });
        assert_eq!(child.header("x-nomad-index"), Some(index));
    }
}

#[test]
fn lists_follow_namespaces_and_prefixes() {
    let api = Served::start(&mut at("-1", MONDAY));
    assert_eq!(api.ids("jobs?region=global&pretty"), ["billing", "web"]);
    assert_eq!(api.ids("jobs?namespace=shop"), ["cart"]);
    assert_eq!(api.ids("jobs?namespace=%2A"), ["billing", "web", "cart"]);
    assert_eq!(api.ids("jobs?namespace=*&prefix=w"), ["web"]);
    assert_eq!(api.get("vars?prefix=app")[0]["Path"], "app/db");
}

#[test]
fn pages_add_up_to_the_list() {
    let api = Served::start(&mut at("-1", NIGHT));
    for list in ["jobs?", "allocations?", "evaluations?reverse=true&", "deployments?", "nodes?"] {
        let (mut ids, mut next) = (Vec::new(), Some(String::new()));
        while let Some(token) = next {
            let path = format!("{list}namespace=*&per_page=2&next_token={token}");
            let page = api.ids(&path);
            assert!((1..=2).contains(&page.len()) && !ids.contains(&page[0]), "{path}");
            ids.extend(page);
            next = api.request("GET", &path).header("x-nomad-nexttoken").map(str::to_owned);
        }
        assert_eq!(ids, api.ids(&format!("{list}namespace=*")));
    }
}

#[test]
fn versions_come_with_their_differences() {
    let api = Served::start(&mut at("-1", "reports/two-backups/tuesday.snap"));
    let group = &api.get("job/web/versions?diffs=true")["Diffs"][0]["TaskGroups"][0];
    assert_eq!(group["Fields"], json!([{"Type": "Edited", "Name": "Count", "Old": "1", "New": "3"}]));
}

#[test]
fn a_refusal_says_why() {
    let api = Served::start(&mut at("-1", MONDAY));
    for (method, path, status, words) in [
        ("DELETE", "job/web", 405, "read-only"),
        ("GET", "client/fs/logs/x", 501, "does not hold task logs"),
        ("GET", "client/stats", 501, "does not hold live statistics"),
        ("GET", "var/app/db", 501, "encrypted"),
        ("GET", "acl/tokens", 501, "/v1/acl/tokens is not served"),
        ("GET", "job/web/scale", 501, "is not served"),
        ("GET", "jobs?filter=x", 400, "\"filter\" is not supported"),
        ("GET", "jobs?per_page=many", 400, "invalid per_page"),
        ("GET", "jobs?next_token=x", 400, "invalid next_token"),
        ("GET", "jobs?region=mars", 400, "from region \"global\""),
        ("GET", "job/%ff", 404, "job not found"),
    ] {
        let answer = api.request(method, path);
        assert!(answer.status == status && answer.body.contains(words), "{path}: {} {}", answer.status, answer.body);
    }
}

#[test]
fn a_blocking_query_is_answered_at_once_and_a_loop_of_them_ends() {
    let mut api = Served::start(at("-1", MONDAY).stderr(Stdio::piped()));
    assert_eq!([(); 4].map(|()| api.request("GET", "jobs?index=24&wait=10m").status), [200, 200, 200, 400]);
    assert_eq!(api.ids("jobs?index=23"), ["billing", "web"]);
    let notes = api.process.stderr.take().unwrap();
    drop(api);
    assert!(std::io::read_to_string(notes).unwrap().contains("the state is fixed at entry 24"));
}

#[test]
fn a_node_has_an_address_only_right_after_its_lookup() {
    let api = Served::start(&mut at("-1", NIGHT));
    let id = &api.ids("nodes")[0];
    let address = || api.get(&format!("node/{id}"))["HTTPAddr"].as_str().unwrap().to_owned();
    assert_eq!(address(), "");
    api.get(&format!("nodes?prefix={id}"));
    assert!(address().contains(':'));
    assert_eq!(address(), "");
}

#[test]
fn an_old_node_has_its_resources_in_the_current_form() {
    let node = &Served::start(&mut at("100", "horizontal_hey")).get("nodes?resources=true")[0];
    assert_eq!(node["NodeResources"]["Cpu"]["CpuShares"], 8000);
    assert_eq!(node["ReservedResources"]["Memory"]["MemoryMB"], 0);
}

fn all_answers(api: &Served) -> String {
    let mut paths = Vec::from(["vars", "services", "namespaces", "acl/policies"].map(String::from));
    for (list, details) in [
        ("jobs?meta=true", "job/* job/*/versions?diffs=true job/*/submission?version=0 job/*/allocations"),
        ("allocations", "allocation/*"),
        ("evaluations", "evaluation/*"),
        ("nodes", "node/* node/*/allocations"),
    ] {
        paths.push(list.into());
        paths.extend(api.ids(list).iter().flat_map(|id| details.split(' ').map(|path| path.replace('*', id))));
    }
    paths.iter().map(|path| api.request("GET", path).body).collect()
}

#[test]
fn secrets_are_hidden_unless_asked_for() {
    let found = |flags: &[&str]| {
        let answers = all_answers(&Served::start(at("23", "secrets/raft.db").args(flags)));
        planted_secrets().into_iter().filter(|secret| answers.contains(secret)).collect::<Vec<_>>()
    };
    assert_eq!(found(&[]), [""; 0]);
    // Those of the two jobs and their file. Tokens and keys are never served.
    assert_eq!(found(&["--unsafe-show-secrets"]).len(), 10);
}
