//! Tests the reader of Consul with made-up answers about one allocation.

use serde::de::DeserializeOwned;
use serde_json::{Value, from_value, json};

use super::*;

const ALLOC: &str = "4eb65d47-bab8-1e75-4f2c-eae3a13d11fc";

fn service(name: &str, checks: Value) -> ServiceSpec {
    from_value(json!({"Name": name, "PortLabel": "http", "Checks": checks})).unwrap()
}

fn placed(spec: &ServiceSpec) -> PlacedService<'_> {
    PlacedService { group: "app", task: None, namespace: None, is_lasting: true, ports: &[], spec }
}

fn service_id(name: &str) -> String {
    format!("_nomad-task-{ALLOC}-group-app-{name}-http")
}

fn result(service: &str, name: &str, status: &str) -> Value {
    json!({"CheckID": format!("_nomad-check-{service}{name}"), "Node": "oak", "Name": name, "Status": status,
           "ServiceID": service_id(service), "ServiceName": service})
}

fn critical_node(node: &str, id: &str) -> Value {
    json!({"CheckID": id, "Node": node, "Name": id, "Status": "critical", "ServiceID": "", "ServiceName": ""})
}

fn with(mut result: Value, field: &str, value: &str) -> Value {
    result[field] = json!(value);
    result
}

/// A transport that answers each path with a function. An answer that is null or a string causes an error.
struct Answers<F>(F);

impl<F: Fn(&str) -> Value> ConsulTransport for Answers<F> {
    type Error = serde_json::Error;

    fn says(error: &serde_json::Error, words: &str) -> bool {
        error.to_string().contains(words)
    }

    fn object<T: DeserializeOwned>(&self, path: &str) -> serde_json::Result<T> {
        from_value(self.0(path))
    }
}

fn read<'j>(services: &[PlacedService<'j>], answer: impl Fn(&str) -> Value) -> AllocHealth<'j> {
    let options = ReadOptions { searches_datacenters: true, ..ReadOptions::default() };
    ConsulReader::read(Answers(answer), &[ALLOC], options).unwrap().health_of(ALLOC, services)
}

fn health<'j>(specs: &'j [ServiceSpec], results: &[Value]) -> AllocHealth<'j> {
    read(&specs.iter().map(placed).collect::<Vec<_>>(), |_| json!(results))
}

fn required(health: &AllocHealth<'_>) -> Vec<Option<bool>> {
    health.seen.iter().map(|check| health.is_required(check)).collect()
}

fn origins(health: &AllocHealth<'_>) -> Vec<CheckOrigin> {
    health.seen.iter().map(SeenCheck::origin).collect()
}

#[test]
fn one_result_counts_for_only_one_check() {
    let specs = ["${JOB}", "${JOB}-metrics"].map(|name| service(name, json!([{"Name": "up"}])));
    let results = ["a-metrics", "a-metrics-metrics"].map(|name| result(name, "up", "passing"));
    assert!(health(&specs, &results).unseen.is_empty());
    assert_eq!(health(&specs, &results[..1]).unseen.iter().map(|check| &check.service).collect::<Vec<_>>(), ["${JOB}"]);
}

#[test]
fn a_result_leaves_its_check_to_a_result_that_fits_no_other() {
    let specs = [service("web", json!([{"Name": "db-${A}"}, {"Name": "${A}-1"}]))];
    assert!(health(&specs, &["db-1", "db-2"].map(|name| result("web", name, "passing"))).unseen.is_empty());
}

#[test]
fn identical_checks_share_a_result_and_an_ephemeral_task_needs_none() {
    let specs = [service("web", json!([{"Name": "up"}, {"Name": "up"}]))];
    assert!(health(&specs, &[result("web", "up", "passing")]).unseen.is_empty());
    assert!(read(&[PlacedService { is_lasting: false, ..placed(&specs[0]) }], |_| json!([])).unseen.is_empty());
}

#[test]
fn checks_with_one_name_are_told_apart_by_their_paths_or_stay_undecided() {
    let checks = json!([{"Name": "up", "Path": "/ok"}, {"Name": "up", "Path": "/leader/ok", "OnUpdate": "ignore"}]);
    let specs = [service("web", checks)];
    let judged = |first_status: &str, output: &str| {
        let results = [result("web", "up", first_status), with(result("web", "up", "critical"), "Output", output)];
        required(&health(&specs, &results))
    };
    assert_eq!(judged("passing", "HTTP GET http://a/leader/ok: 500"), [Some(true), Some(false)]);
    assert_eq!(judged("passing", "Get \"http://a/ok\": EOF"), [Some(false), Some(true)]);
    assert_eq!(judged("passing", ""), [Some(true), None]);
    assert_eq!(judged("critical", ""), [Some(true), Some(true)]);
}

#[test]
fn checks_with_one_name_are_told_apart_by_their_ports() {
    let spec = service("web", json!([{"Name": "up"}, {"Name": "up", "PortLabel": "leader", "OnUpdate": "ignore"}]));
    let ports: Vec<AllocPort> =
        from_value(json!([{"Label": "http", "Value": 80}, {"Label": "leader", "Value": 8080}])).unwrap();
    for (output, is_required) in [("dial tcp [::1]:80: refused", true), ("HTTP GET http://a:8080/ok: 500", false)] {
        let results = json!([with(result("web", "up", "critical"), "Output", output), result("web", "up", "passing")]);
        let health = read(&[PlacedService { ports: &ports, ..placed(&spec) }], |_| results.clone());
        assert_eq!(required(&health), [Some(is_required), Some(!is_required)]);
    }
}

#[test]
fn the_id_of_a_service_identifies_its_task() {
    let specs = ["ignore", "require_healthy"].map(|mode| service("web", json!([{"Name": "up", "OnUpdate": mode}])));
    let services = [PlacedService { task: Some("side"), ..placed(&specs[0]) }, placed(&specs[1])];
    let health = read(&services, |_| json!([result("web", "up", "critical")]));
    assert_eq!((required(&health), health.unseen[0].task), (vec![Some(true)], Some("side")));
}

#[test]
fn maintenance_is_never_taken_for_a_declared_check() {
    let specs = [service("web", json!([{"Name": "${A}", "OnUpdate": "ignore"}]))];
    let of_service = with(result("web", "Service Maintenance Mode", "critical"), "CheckID", "_service_maintenance:a");
    let health = health(&specs, &[of_service, critical_node("oak", "_node_maintenance"), critical_node("elm", "disk")]);
    assert_eq!(origins(&health), [CheckOrigin::Node, CheckOrigin::Service]);
    assert_eq!((required(&health), health.unseen.len()), (vec![Some(true); 2], 1));
}

#[test]
fn a_dead_agent_counts_unless_the_service_is_also_on_a_living_one() {
    let specs = [service("web", json!([{"Name": "up"}]))];
    let up = result("web", "up", "passing");
    let results = [critical_node("oak", "serfHealth"), up.clone(), with(up, "Node", "elm")];
    assert_eq!(origins(&health(&specs, &results[..2])), [CheckOrigin::Node, CheckOrigin::Job]);
    assert_eq!(origins(&health(&specs, &results)), [CheckOrigin::Job]);
}

#[test]
fn a_sidecar_has_checks_of_its_own_and_does_not_repeat_those_of_its_service() {
    let [with_tcp, without_tcp] = [false, true].map(|is_disabled| {
        let connect = json!({"SidecarService": {"DisableDefaultTCPCheck": is_disabled}});
        [from_value(json!({"Name": "${A}", "PortLabel": "http", "Connect": connect, "Checks": [{"Name": "up"}]}))
            .unwrap()]
    });
    let id = service_id("web");
    let alias = json!({"CheckID": format!("service:{id}-sidecar-proxy:1"), "Node": "oak", "Type": "alias",
                       "Name": format!("Connect Sidecar Aliasing {id}"), "Status": "critical",
                       "ServiceID": format!("{id}-sidecar-proxy"), "ServiceName": "web-sidecar-proxy"});
    let listening = with(with(alias.clone(), "Name", "Connect Sidecar Listening"), "Type", "tcp");
    let results = [result("web", "up", "critical"), alias, listening];
    assert_eq!(origins(&health(&with_tcp, &results)), [CheckOrigin::Job, CheckOrigin::Sidecar]);
    assert_eq!([1, 2, 3].map(|count| health(&with_tcp, &results[..count]).unseen.len()), [2, 1, 0]);
    assert!(health(&without_tcp, &results[..2]).unseen.is_empty());
}

#[test]
fn a_service_is_found_in_its_namespace_even_if_another_datacenter_fails() {
    let spec = service("web", json!([{"Name": "up"}]));
    let health = read(&[PlacedService { namespace: Some("shop"), ..placed(&spec) }], |path| match path {
        "catalog/datacenters" => json!(["home", "broken", "far"]),
        _ if path.contains("dc=broken") => Value::Null,
        _ if path.ends_with("dc=far&ns=shop") => json!([result("web", "up", "passing")]),
        // A node with the same name in another datacenter is another node.
        _ if path.contains("dc=far") => json!([]),
        _ => json!([critical_node("oak", "disk")]),
    });
    assert_eq!((origins(&health), health.unseen.len()), (vec![CheckOrigin::Job], 0));
}

#[test]
fn a_service_without_checks_has_those_of_its_node() {
    let spec = service("web", Value::Null);
    let health = read(&[placed(&spec)], |path| match path.split('?').next() {
        Some("catalog/node/oak") => json!({"Services": {service_id("web"): {}}}),
        Some("catalog/node/elm") => json!({"Services": {"consul": {}}}),
        _ => json!([critical_node("elm", "disk"), critical_node("oak", "_node_maintenance")]),
    });
    assert_eq!(health.seen.iter().map(|check| &check.result.node).collect::<Vec<_>>(), ["oak"]);
}

#[test]
fn a_service_without_checks_is_unknown_if_its_agent_is_dead_or_a_node_is_unread() {
    let spec = service("web", Value::Null);
    let is_unknown = |nodes: usize, check: &str, services: Value| {
        let checks: Value = (0..nodes).map(|node| critical_node(&node.to_string(), check)).collect();
        let answer =
            |path: &str| if path.starts_with("catalog/") { json!({"Services": services}) } else { checks.clone() };
        read(&[placed(&spec)], answer).has_unseen_node
    };
    assert!(is_unknown(1, "serfHealth", json!({service_id("web"): {}})));
    assert!(is_unknown(1, "disk", Value::Null) && is_unknown(51, "disk", json!({})));
    assert!(!is_unknown(1, "serfHealth", json!({})));
}

#[test]
fn a_refused_namespace_is_a_failure_unless_consul_has_no_namespaces() {
    let spec = service("web", json!([{"Name": "up"}]));
    for (refusal, is_failure) in [("No cluster leader", true), ("Namespaces is a Consul Enterprise feature", false)] {
        let answer = |path: &str| if path.contains("ns=shop") { json!(refusal) } else { json!([]) };
        let mut reader = ConsulReader::read(Answers(answer), &[ALLOC], ReadOptions::default()).unwrap();
        reader.health_of(ALLOC, &[PlacedService { namespace: Some("shop"), ..placed(&spec) }]);
        assert_eq!(reader.take_failure().is_some(), is_failure, "{refusal}");
    }
}
