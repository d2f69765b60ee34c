//! What the API answers, and what it refuses.

use std::io::{ErrorKind, Read, Write};
use std::os::unix::net::UnixStream;
use std::process::Stdio;

use serde_json::{Value, json};

use super::{Answer, MONDAY, Served, at};
use crate::support::commands::planted_secrets;

const NIGHT: &str = "night-1/backup.snap";

#[test]
#[ignore = "runs in CI"]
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
#[ignore = "runs in CI"]
fn pages_add_up_to_the_list() {
    let api = Served::start(&mut at("-1", NIGHT));
    for list in ["jobs?", "allocations?", "evaluations?reverse=true&", "deployments?", "nodes?"] {
        let mut ids = Vec::new();
        let mut next = Some(String::new());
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
        ("GET", "job/web/actions", 501, "is not served"),
        ("GET", "agent/self", 501, "does not hold the live state of an agent"),
        ("GET", "namespaces?filter=x", 400, "\"filter\" is not supported"),
        ("GET", "jobs?filter=x", 400, "invalid filter \"x\": expected =="),
        ("GET", "jobs?filter=Nope==x", 400, "there is no field \"Nope\""),
        ("GET", "jobs?index=24&wait=soon", 400, "invalid wait"),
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
fn a_blocking_query_stays_open_until_its_time_is_up() {
    let api = Served::start(&mut at("-1", MONDAY));
    let mut waiting = UnixStream::connect(&api.socket).unwrap();
    write!(waiting, "GET /v1/jobs?index=24 HTTP/1.0\r\n\r\n").unwrap();
    for _ in 0..5 {
        assert_eq!(api.ids("jobs?index=24&wait=10ms"), ["billing", "web"]);
    }
    assert_eq!(api.ids("jobs?index=23"), ["billing", "web"]);
    waiting.set_nonblocking(true).unwrap();
    assert_eq!(waiting.read(&mut [0]).unwrap_err().kind(), ErrorKind::WouldBlock);
}

#[test]
fn the_monitor_of_an_unfinished_deployment_ends() {
    let mut api = Served::start(at("-1", NIGHT).stderr(Stdio::piped()));
    let path =
        format!("deployment/{}?index=9999&wait=1ms", api.ids("deployments?namespace=*&filter=Status==running")[0]);
    assert_eq!([(); 4].map(|()| api.request("GET", &path).status), [200, 200, 200, 400]);
    let notes = api.process.stderr.take().unwrap();
    drop(api);
    assert!(std::io::read_to_string(notes).unwrap().contains("the state is fixed at entry"));
}

#[test]
fn a_filter_sees_whole_rows_but_no_secrets() {
    let api = Served::start(&mut at("-1", MONDAY));
    assert_eq!(api.ids("jobs?namespace=*&filter=Namespace!=default"), ["cart"]);
    assert_eq!(api.ids("jobs?filter=TaskGroups.0.Count==1+and+ID+contains+e"), ["web"]);
    assert_eq!(api.ids("jobs?filter="), ["billing", "web"]);
    let path = "jobs?filter=any+TaskGroups.0.Tasks.0.Env+as+k,v+%7Bv+not+matches+%22%5E.Env%23%22%7D";
    let found = |flags: &[&str]| Served::start(at("23", "oracles/secrets/raft.db").args(flags)).ids(path).len();
    assert!(found(&[]) == 0 && found(&["--unsafe-show-secrets"]) > 0);
}

#[test]
fn job_statuses_list_parents_and_on_request_their_children() {
    let api = Served::start(&mut at("1609", "horizontal_hey"));
    let parent = &api.get("jobs/statuses?filter=ID==horizontal_hey")[0];
    let children = api.ids("jobs/statuses?include_children=true&filter=ParentID==horizontal_hey");
    assert_eq!(children[0], "horizontal_hey/periodic-1610940918");
    assert_eq!(parent["ChildStatuses"].as_array().unwrap().len(), children.len());
    let chosen = api.send("POST", "jobs/statuses", r#"{"jobs": [{"id": "horizontal_hey"}, {"id": "gone"}]}"#);
    assert_eq!(chosen.json(), json!([parent]));
}

/// The values are those of Nomad 1.11.3 after it restored this backup.
#[test]
fn a_volume_has_its_claims_and_the_health_of_its_plugin() {
    let api = Served::start(&mut at("-1", "reports/csi-stuck-claim/backup.snap"));
    let volumes = api.get("volumes?type=csi");
    let facts = |row: &Value| json!([row["ID"], row["CurrentWriters"], row["NodesHealthy"], row["Schedulable"]]);
    assert_eq!(
        [&volumes[0], &volumes[1]].map(facts),
        [json!(["orders-data", 1, 1, true]), json!(["wiki-data", 0, 1, true])]
    );
    assert_eq!(api.get("plugin/csi/mockdisk")["Allocations"][1]["ID"], "d0fe8f65-a1d0-5f72-ca18-041e20591bb9");
}

/// As above. The job has two allocations and a canary.
#[test]
fn the_scale_of_a_job_leaves_out_canaries() {
    let status = Served::start(&mut at("-1", NIGHT)).get("job/frontend/scale?namespace=prod");
    assert_eq!(["Desired", "Placed", "Running", "Healthy"].map(|key| &status["TaskGroups"]["app"][key]), [2; 4]);
}

#[test]
fn the_leader_is_known_only_if_it_is_the_only_voter() {
    let alone = Served::start(&mut at("-1", MONDAY));
    assert_eq!(json!([alone.get("status/leader")]), alone.get("status/peers"));
    let three = Served::start(&mut at("-1", "oracles/real-2.0.5/s1"));
    assert_eq!(three.get("agent/members")["Members"][2]["Status"], "unknown");
    assert!(three.request("GET", "status/leader").body.contains("does not hold which server was the leader"));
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

/// The bodies of all that `get` answers for a path after `/v1/`.
pub(super) fn all_answers(get: impl Fn(&str) -> Answer) -> String {
    let lists = "vars services namespaces acl/policies node/pools jobs/statuses volumes/claims agent/members";
    let mut paths: Vec<_> = lists.split(' ').map(String::from).collect();
    for (list, details) in [
        ("jobs?meta=true", "job/* job/*/versions?diffs=true job/*/submission?version=0 job/*/allocations"),
        ("jobs", "job/*/scale job/*/services"),
        ("scaling/policies", "scaling/policy/*"),
        ("volumes?type=csi", "volume/csi/*"),
        ("volumes?type=host", "volume/host/*"),
        ("plugins?type=csi", "plugin/csi/*"),
        ("allocations", "allocation/* allocation/*/services"),
        ("evaluations", "evaluation/*"),
        ("nodes", "node/* node/*/allocations"),
    ] {
        paths.push(list.into());
        for row in get(list).json().as_array().unwrap() {
            paths.extend(details.split(' ').map(|path| path.replace('*', row["ID"].as_str().unwrap())));
        }
    }
    paths.iter().map(|path| get(path).body).collect()
}

#[test]
fn secrets_are_hidden_unless_asked_for() {
    let found = |flags: &[&str]| {
        let api = Served::start(at("23", "oracles/secrets/raft.db").args(flags));
        let answers = all_answers(|path| api.request("GET", path));
        planted_secrets().into_iter().filter(|secret| answers.contains(secret)).collect::<Vec<_>>()
    };
    assert_eq!(found(&[]), [""; 0]);
    // These are the secrets of the two jobs, their file and a volume's mount flags. Tokens and keys are never served.
    assert_eq!(found(&["--unsafe-show-secrets"]).len(), 11);
}
