//! Checks that the tables of fields cover every field in `shapes.txt`, and that a change gets the right classes.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Value, json};

use super::FieldClass::*;
use super::*;
use crate::entry::redact::Secrecy;

/// A field of a struct in `shapes.txt`.
struct ShapeField {
    name: &'static str,
    kind: &'static str,
}

fn shapes() -> BTreeMap<&'static str, Vec<ShapeField>> {
    let field = |text: &'static str| {
        let mut words = text.split_whitespace();
        Some(ShapeField { name: words.next()?, kind: words.next()?.trim_end_matches(['?', '~']) })
    };
    let paragraphs = include_str!("../../../../engine/src/types/shapes.txt").split("\n\n");
    let structs = paragraphs.filter_map(|text| text.split_once(':'));
    structs.map(|(name, fields)| (name, fields.split(',').filter_map(field).collect())).collect()
}

/// Calls `visit` for each field of a job at any depth, with the path to it and the secrecy of its struct.
fn for_each_field(mut visit: impl FnMut(&[&str], &ShapeField, Secrecy)) {
    let shapes = shapes();
    let mut to_visit = vec![("Job", Vec::new(), Secrecy::ROW)];
    while let Some((name, path, secrecy)) = to_visit.pop() {
        for field in shapes.get(name).into_iter().flatten() {
            let path = [&path[..], &[field.name]].concat();
            visit(&path, field, secrecy);
            let inner = secrecy.value(field.name.as_bytes()).0.item();
            to_visit.push((field.kind.trim_matches(['[', ']', '{', '}', '?']), path, inner));
        }
    }
}

#[test]
fn every_field_of_a_job_has_a_class() {
    for (name, table) in [("Job", table::JOB), ("TaskGroup", table::GROUP), ("Task", table::TASK)] {
        let classified = table.iter().filter(|(_, classes)| !classes.is_empty() && !classes.contains(&Unknown));
        assert_eq!(
            classified.map(|(field, _)| *field).collect::<Vec<_>>(),
            shapes()[name].iter().map(|field| field.name).collect::<Vec<_>>(),
            "src/cluster/model/fields/table.rs and shapes.txt must list the same fields of {name}"
        );
    }
    let mut missing: Vec<_> = table::INSIDE_GROUP.iter().map(|(path, _)| *path).collect();
    for_each_field(|path, _, _| missing.retain(|inner| **inner != path[1..]));
    assert!(missing.is_empty(), "shapes.txt lacks {missing:?}");
}

#[test]
fn every_field_of_a_job_has_a_secrecy() {
    for_each_field(|path, field, secrecy| {
        let is_classified = matches!(field.kind, "int" | "float" | "bool") || secrecy.classifies(field.name.as_bytes());
        assert!(is_classified, "add {path:?} to a list in engine/src/entry/redact/fields.rs");
    });
}

#[test]
fn every_number_of_a_job_is_a_duration_or_is_known_not_to_be() {
    const PLAIN_NUMBERS: &str = "
        Attempts CPU Canary Cores Count CreateIndex DiskMB FailuresBeforeCritical FailuresBeforeWarning Gid IOPS
        JobModifyIndex Limit LocalBindPort LocalPathPort LocalServicePort MBits Max MaxConcurrentRequests
        MaxConnections MaxFileSizeMB MaxFiles MaxParallel MaxPendingRequests MemoryMB MemoryMaxMB Min ModifyIndex
        OutboundPort Passing Percent Port Priority SecretsMB SizeMB SuccessBeforePassing To Uid Value Version Warning
        Weight";
    let mut plain = BTreeSet::new();
    for_each_field(|path, field, _| {
        if field.kind == "int" && !blocks::is_duration(path.iter().copied()) {
            plain.insert(field.name);
        }
    });
    let known: BTreeSet<_> = PLAIN_NUMBERS.split_whitespace().collect();
    let undecided: Vec<_> = plain.symmetric_difference(&known).collect();
    assert!(undecided.is_empty(), "{undecided:?} must be either in DURATIONS of blocks.rs or in PLAIN_NUMBERS");
}

#[test]
fn every_list_of_blocks_has_a_label_and_a_singular_name() {
    const UNLABELLED: [&str; 3] = ["Listeners", "Networks", "ScalingPolicies"];
    let shapes = shapes();
    let mut faults = BTreeSet::new();
    for_each_field(|_, field, _| {
        let Some(item) = field.kind.strip_prefix('[').and_then(|kind| shapes.get(kind.trim_end_matches([']', '?'])))
        else {
            return;
        };
        let block = Row::object(item.iter().map(|field| (field.name, "text")));
        if blocks::identity(&block).is_none() && !UNLABELLED.contains(&field.name) {
            faults.insert(format!("add the label of {} to LABELS", field.name));
        }
        if blocks::name_in_job_file(field.name).ends_with('s') {
            faults.insert(format!("add {} to name_in_job_file", field.name));
        }
    });
    assert!(faults.is_empty(), "in blocks.rs, {faults:?}");
}

fn classes_of_change(groups: [Value; 2]) -> Vec<FieldClass> {
    let [old, new] = groups.map(|group| Row::from(json!({"TaskGroups": [group]})));
    let classes = [Placement, Start, Execution, Health, Schedule, Unknown].into_iter();
    classes.filter(|class| !changed_fields(&old, &new, "", *class).is_empty()).collect()
}

#[test]
fn a_change_has_the_classes_of_its_field() {
    let of_task = |task: Value| classes_of_change([json!({"Tasks": [{}]}), json!({"Tasks": [task]})]);
    assert_eq!(of_task(json!({"Secrets": [{"Path": "a"}]})), [Start, Execution, Health, Schedule]);
    assert_eq!(of_task(json!({"Env": {"A": "1"}})), [Execution, Health, Schedule]);
    assert_eq!(of_task(json!({"Services": [{"Name": "a"}]})), [Health]);
    assert_eq!(of_task(json!({"KillTimeout": 5})), []);
    assert_eq!(of_task(json!({"Sandbox": true})), [Placement, Start, Execution, Health, Schedule, Unknown]);
    assert_eq!(of_task(json!({"Sandbox": false})), []);
    assert!(of_task(json!({"LogConfig": {"Shipper": "a"}})).contains(&Unknown));
    assert_eq!(of_task(json!({"LogConfig": {"Shipper": "", "MaxFiles": 3}})), []);
    assert!(!of_task(json!({"Config": {"sandbox": true}})).contains(&Unknown));
    assert!(of_task(json!({"Services": [{"Identity": {"Audience": ["a"]}}]})).contains(&Start));
    let upstream = |port| json!({"Services": [{"Connect": {"SidecarService": {"Proxy": {"Upstreams": [{"LocalBindPort": port}]}}}}]});
    assert_eq!(classes_of_change([1, 2].map(upstream)), [Execution, Health, Schedule]);
}
