//! Tests the comparison of two registrations of a node, through the phrases that describe its changes.

use serde_json::{Value, json};

use super::*;
use crate::cluster::words::node_changes;

fn described(before: Value, after: Value) -> Vec<String> {
    node_changes(&changes(&before.into(), &after.into()))
}

#[test]
fn a_meta_value_is_shown_only_if_it_is_short_and_no_credential() {
    let meta = json!({"a": "x".repeat(24), "b": "x".repeat(25), "db_password": "hunter2", "env": "prod", "url": "http://me:pw@host"});
    assert_eq!(
        described(json!({"Meta": {"env": "test", "pci": "true"}}), json!({"Meta": meta})),
        [
            "meta a set to xxxxxxxxxxxxxxxxxxxxxxxx",
            "meta b added",
            "meta db_password added",
            "meta env test → prod",
            "meta pci removed (was true)",
            "meta url added",
        ]
    );
}

#[test]
fn a_new_fingerprint_is_not_a_change() {
    let node = |free, time| {
        let drivers = json!({"exec": {"Detected": true, "Healthy": true, "UpdateTime": time}});
        json!({"Attributes": {"unique.storage.bytesfree": free}, "Drivers": drivers})
    };
    assert!(described(node("1", 1), node("2", 2)).is_empty());
    assert!(described(json!({"NodePool": ""}), json!({"NodePool": "default"})).is_empty());
}

#[test]
fn a_changed_driver_hides_the_changes_of_its_attributes() {
    let docker = |healthy| json!({"docker": {"Detected": true, "Healthy": healthy, "HealthDescription": "no daemon"}});
    let before = json!({"Drivers": docker(true), "Attributes": {"driver.docker.version": "27", "os.version": "12"}});
    let after = json!({"Drivers": docker(false), "Attributes": {"os.version": "13"}, "NodeClass": "gpu"});
    assert_eq!(
        described(before, after),
        ["class set to gpu", "driver docker unhealthy (no daemon)", "attribute os.version 12 → 13"]
    );
}

#[test]
fn versions_and_capacity_come_first_and_drift_is_left_out() {
    let node = |version: &str, memory: i64, disk: i64| {
        let attributes = json!({
            "cpu.modelname": version,
            "memory.totalbytes": memory.to_string(),
            "nomad.version": version,
            "unique.storage.bytesfree": disk.to_string(),
        });
        let resources = json!({"Memory": {"MemoryMB": memory}, "Disk": {"DiskMB": disk}});
        Row::from(json!({"Attributes": attributes, "NodeResources": resources}))
    };
    let listed = |after: Row| node_changes(&significant(&changes(&node("1", 8000, 9000), &after)));
    assert!(listed(node("1", 7999, 7000)).is_empty());
    assert_eq!(listed(node("1", 4000, 900)), ["memory 8000 → 4000 MB", "disk space 9000 → 900 MB"]);
    assert_eq!(listed(node("2", 8000, 9000)), ["attribute nomad.version 1 → 2", "attribute cpu.modelname 1 → 2"]);
}
