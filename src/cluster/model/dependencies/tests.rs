//! Tests which ways of naming a service are read as a need, and which offers meet those needs.

use serde_json::{Value, json};

use super::*;

fn job(group: Value) -> Row {
    Row::from(
        json!({"Name": "store", "Region": "eu", "Meta": {"stage": "prod", "token": "hunter2"}, "TaskGroups": [group]}),
    )
}

fn needs_of(group: Value) -> Vec<DependencyNeed> {
    services_needed(JobModel::of(&job(group)).tasks())
}

fn in_template(text: &str) -> Vec<DependencyNeed> {
    needs_of(json!({"Tasks": [{"Templates": [{"EmbeddedTmpl": text}]}]}))
}

fn offer(service: Value) -> JobOffer {
    JobModel::of(&job(json!({"Services": [service]}))).offers().remove(0)
}

fn names_pg(needs: &[DependencyNeed]) -> bool {
    needs.iter().any(|need| offer(json!({"Name": "Pg", "Tags": ["primary", "v1.2"]})).may_meet(need))
}

#[test]
fn the_ways_to_name_a_consul_service() {
    for text in [
        r#"{{ service "pg" }}"#,
        r#"{{ connect "primary.pg|any" }}"#,
        r#"{{ service "v1.2.pg?ns=default@dc1~_agent" }}"#,
        "postgres://me:pw@PG.service.consul:5432/a",
        "a.service.consul,primary.pg.service.dc1.consul.",
        "${HOST:-pg.service.consul}",
        "${TAG}.pg.service.consul",
        "_pg._primary.service.consul",
        "_pg._tcp.consul",
        "pg.virtual.consul",
        "pg.connect.consul",
        "pg.ingress.consul",
        "pg.service.default.ns.default.ap.dc1.dc.consul",
    ] {
        assert!(names_pg(&in_template(text)), "{text}");
    }
}

#[test]
fn similar_names_mean_something_else() {
    for text in [
        r#"{{ nomadService "pg" }}"#,
        r#"{{ service "replica.pg" }}"#,
        r#"{{ service "pg?peer=east" }}"#,
        r#"{{ service "pg?ns=shop" }}"#,
        r#"{{ key "pg" }}"#,
        "my-pg.service.consul",
        "${STAGE}-pg.service.consul",
        "pg.service.consul.example.com",
        "_pg._replica.service.consul",
        "pg.node.consul pg.query.consul pg.service.node.consul pg.consul service.consul .consul",
        "pg.service.east.peer.consul pg.virtual.east.consul",
        "pg.service.shop.ns.consul pg.service.shop.ap.consul",
    ] {
        assert!(!names_pg(&in_template(text)), "{text}");
    }
}

#[test]
fn a_name_can_have_a_datacenter() {
    for text in [r#"{{ service "pg@west" }}"#, "pg.service.west.consul", "_pg._tcp.service.west.dc.consul"] {
        assert_eq!(in_template(text)[0].datacenter.as_deref(), Some("west"), "{text}");
    }
}

#[test]
fn a_nomad_service_is_in_the_region_of_its_reader() {
    let pg = offer(json!({"Name": "pg", "Provider": "nomad"}));
    let is_met = |text| in_template(text).iter().any(|need| pg.may_meet(need));
    assert!(is_met(r#"{{ nomadService 1 (env "NOMAD_ALLOC_ID") "pg" }}"#) && is_met(r#"{{ nomadService "pg@eu" }}"#));
    assert!(!is_met(r#"{{ nomadService "pg@us" }} {{ service "pg" }} pg.service.consul"#));
}

#[test]
fn the_environment_the_arguments_and_the_upstreams_name_services() {
    let of_task = |task| names_pg(&needs_of(json!({"Tasks": [task]})));
    assert!(of_task(json!({"Env": {"DB": "pg.service.consul"}})));
    assert!(of_task(json!({"Config": {"args": ["--db=pg.service.consul"]}})));
    assert!(!of_task(json!({"Config": {"labels": {"docs": "pg.service.consul"}}})));
    let of_upstream = |upstream| {
        let service = json!({"Connect": {"SidecarService": {"Proxy": {"Upstreams": [upstream]}}}});
        names_pg(&needs_of(json!({"Services": [service], "Tasks": [{}]})))
    };
    assert!(of_upstream(json!({"DestinationName": "pg"})));
    assert!(!of_upstream(json!({"DestinationName": "pg", "DestinationPeer": "east"})));
    assert!(!of_upstream(json!({"DestinationName": "pg", "DestinationNamespace": "shop"})));
}

#[test]
fn only_the_variables_of_the_job_are_filled_in() {
    assert_eq!(offer(json!({"Name": "${NOMAD_JOB_NAME}-${NOMAD_META_stage}"})).name, "store-prod");
    assert_eq!(offer(json!({"Name": "hook-${NOMAD_META_token}"})).name, "hook-${NOMAD_META_token}");
    let numbered = offer(json!({"Name": "pg-${NOMAD_ALLOC_INDEX}"}));
    assert!(numbered.may_be_named("pg-2") && !numbered.may_be_named("web-2"));
}

#[test]
fn an_unknown_datacenter_can_be_any() {
    for text in [
        "pg.service.${NOMAD_DC}.consul",
        r#"{{ if .A }}http://pg.service.eu-{{ env "node.datacenter" }}.consul:80{{ end }}"#,
        "pg.service.consul.{{ else }}localhost",
        r#"-{{ or .Host "pg.service.consul" }}"#,
    ] {
        let needs = in_template(text);
        assert!(names_pg(&needs) && needs[0].datacenter.is_none(), "{text}");
    }
    assert!(!names_pg(&in_template("pg-${A}.service.consul pg.${A}.service.consul pg.service.${A}.ns.consul")));
}
