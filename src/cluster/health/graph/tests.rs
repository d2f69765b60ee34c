//! Tests which jobs count as the providers of a service or a plugin.

use serde_json::{Value, json};

use super::*;
use crate::cluster::model::JobModel;
use crate::cluster::model::dependencies::services_needed;
use crate::rows::Row;
use crate::types::Index;

fn at(entry: u64) -> Mark {
    Mark::at(Index(entry), 0)
}

fn key(job: &str) -> JobKey {
    let (namespace, id) = job.split_once('/').unwrap_or(("default", job));
    JobKey::new(namespace, id)
}

fn spec(job: &str, task: Value) -> Row {
    Row::from(json!({"Namespace": &*key(job).namespace, "TaskGroups": [{"Tasks": [task]}]}))
}

fn declare(graph: &mut DependencyGraph, job: &str, service: Value) {
    graph.declare(&key(job), &JobModel::of(&spec(job, json!({"Services": [service]}))).offers(), at(1));
}

fn needs(job: &str, template: &str) -> Vec<DependencyNeed> {
    services_needed(JobModel::of(&spec(job, json!({"Templates": [{"EmbeddedTmpl": template}]}))).tasks())
}

/// Returns the providers of the first service that a job's template names. A withdrawn provider is in parentheses.
fn providers(graph: &DependencyGraph, job: &str, template: &str) -> String {
    let name = |provider: &Provider| {
        if provider.withdrawn.is_some() { format!("({})", provider.job.id) } else { provider.job.id.to_string() }
    };
    graph.providers(&needs(job, template)[0]).into_iter().map(name).collect::<Vec<_>>().join(" ")
}

#[test]
fn only_a_consul_service_crosses_the_namespaces_of_nomad() {
    let mut graph = DependencyGraph::default();
    declare(&mut graph, "data/in-consul", json!({"Name": "pg"}));
    declare(&mut graph, "data/in-nomad", json!({"Name": "pg", "Provider": "nomad"}));
    assert_eq!(providers(&graph, "shop/api", "pg.service.consul"), "in-consul");
    assert_eq!(providers(&graph, "shop/api", "{{ nomadService `pg` }}"), "");
    assert_eq!(providers(&graph, "data/api", "{{ nomadService `pg` }}"), "in-nomad");
}

#[test]
fn a_service_with_two_providers_is_down_once_both_are() {
    let mut graph = DependencyGraph::default();
    declare(&mut graph, "main", json!({"Name": "pg", "Tags": ["primary"]}));
    declare(&mut graph, "spare", json!({"Name": "pg"}));
    let last_to_fail = |name: &str, down: &[(&str, u64)]| {
        let since =
            |provider: &Provider| down.iter().find(|(job, _)| provider.job == key(job)).map(|(_, entry)| at(*entry));
        ProviderOutage::of_all(&graph.providers(&needs("api", name)[0]), since).map(|last| &*last.provider.job.id)
    };
    assert_eq!(last_to_fail("pg.service.consul", &[("main", 5)]), None);
    assert_eq!(last_to_fail("pg.service.consul", &[("main", 5), ("spare", 7)]), Some("spare"));
    assert_eq!(last_to_fail("pg.service.consul", &[("main", 9), ("spare", 7)]), Some("main"));
    assert_eq!(last_to_fail("primary.pg.service.consul", &[("main", 5)]), Some("main"));
    assert_eq!(last_to_fail("outside.service.consul", &[("main", 5), ("spare", 7)]), None);
}

#[test]
fn a_version_withdraws_only_what_it_no_longer_offers() {
    let mut graph = DependencyGraph::default();
    declare(&mut graph, "db", json!({"Name": "pg", "Tags": ["primary"]}));
    declare(&mut graph, "db", json!({"Name": "pg"}));
    assert_eq!(providers(&graph, "api", "pg.service.consul"), "db");
    assert_eq!(providers(&graph, "api", "primary.pg.service.consul"), "(db)");
    graph.retain(|withdrawn| withdrawn.is_none());
    graph.declare(&key("db"), &[], at(2));
    assert_eq!(providers(&graph, "api", "pg.service.consul"), "(db)");
    declare(&mut graph, "db", json!({"Name": "pg"}));
    assert_eq!(providers(&graph, "api", "pg.service.consul"), "db");
    graph.declare_unknown(&key("db"));
    assert_eq!(providers(&graph, "api", "pg.service.consul"), "");
}

#[test]
fn a_walk_through_a_cycle_ends() {
    let edges = [("web", "api"), ("api", "auth"), ("auth", "api"), ("auth", "db"), ("db", "outside"), ("peer", "peer")];
    let mut graph = DependencyGraph::default();
    for (job, _) in edges {
        declare(&mut graph, job, json!({"Name": job}));
    }
    let needs_of = |job: &JobKey| {
        let outgoing = edges.iter().filter(|(user, _)| key(user) == *job);
        outgoing.flat_map(|(user, service)| needs(user, &format!("{service}.service.consul"))).collect()
    };
    let upstream =
        |job| graph.upstream_of(&key(job), needs_of).iter().map(|job| &*job.id).collect::<Vec<_>>().join(" ");
    assert_eq!(["web", "api", "db", "peer"].map(upstream), ["api auth db", "api auth db", "", "peer"]);
}

#[test]
fn a_monolith_provides_both_parts_of_a_plugin() {
    let mut graph = DependencyGraph::default();
    for role in ["controller", "monolith", "node"] {
        let spec = spec(role, json!({"CSIPluginConfig": {"ID": "disk", "Type": role}}));
        graph.declare(&key(role), &JobModel::of(&spec).offers(), at(1));
    }
    let jobs = |part: JobDependency| {
        graph.providers(&part.into()).iter().map(|provider| &*provider.job.id).collect::<Vec<_>>()
    };
    assert_eq!(jobs(JobDependency::Controller("disk".into())), ["controller", "monolith"]);
    assert_eq!(jobs(JobDependency::NodePlugin("disk".into())), ["monolith", "node"]);
}
