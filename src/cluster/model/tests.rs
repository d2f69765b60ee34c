//! Tests how the model reads jobs that are incomplete or unusual.

use jiff::SignedDuration;
use serde_json::{Value, json};

use super::JobModel;
use super::needs::JobNeeds;
use super::settings::{DEFAULT_HEALTHY_DEADLINE, GroupSettings, RescheduleLimit};
use super::statuses::{ClientStatus, DeploymentStatus};
use crate::evidence::msgpack::Reader;
use crate::rows::Row;

fn needs(job: Value) -> JobNeeds {
    JobNeeds::decode(Reader::at(&rmp_serde::to_vec(&job).unwrap(), 0))
}

fn job_with(group: Value) -> Row {
    Row::from(json!({"TaskGroups": [group]}))
}

#[test]
fn a_job_that_cannot_be_decoded_is_unknown() {
    assert!(needs(json!({"TaskGroups": [{"Name": "web"}]})).is_known());
    for job in [json!("web"), json!({"TaskGroups": [{"Name": "web", "Tasks": 7}]}), json!({"ID": "stub"})] {
        assert!(needs(job.clone()).groups().is_none(), "{job}");
    }
}

#[test]
fn a_missing_field_has_the_default_of_nomad() {
    let needs = needs(json!({"TaskGroups": [{"Name": "web", "Services": [{"Name": "web", "Checks": [{}]}]}]}));
    let group = needs.group("web").unwrap();
    assert_eq!(group.healthy_deadline, DEFAULT_HEALTHY_DEADLINE);
    assert!(group.checks.are_in_consul && !group.checks.are_in_nomad);
}

#[test]
fn a_task_is_found_only_in_its_own_group() {
    let group = |name, image| json!({"Name": name, "Tasks": [{"Name": "app", "Config": {"image": image}}]});
    let row = Row::from(json!({"TaskGroups": [group("web", "web:1"), group("db", "db:1")]}));
    let image = |group| JobModel::of(&row).task(group, "app")?.image();
    assert_eq!(["web", "db", "app"].map(image), [Some("web:1"), Some("db:1"), None]);
}

#[test]
fn an_image_without_a_fixed_tag_is_pulled_at_each_start() {
    for (image, expected) in [("web:1", false), ("web:latest", true), ("hub:5000/web", true), ("web:${TAG}", true)] {
        let row = job_with(json!({"Tasks": [{"Config": {"image": image}}]}));
        assert_eq!(JobModel::of(&row).tasks().next().unwrap().may_pull_at_each_start(), expected, "{image}");
    }
}

#[test]
fn an_unlimited_policy_ignores_its_attempts() {
    let limit = |is_unlimited| {
        let policy = json!({"Attempts": 2, "Interval": 1_000_000_000, "Unlimited": is_unlimited});
        let row = job_with(json!({"ReschedulePolicy": policy, "Tasks": [{}]}));
        JobModel::of(&row).groups().find_map(GroupSettings::of).unwrap().reschedule_limit()
    };
    assert_eq!(limit(true), None);
    assert_eq!(limit(false), Some(RescheduleLimit { attempts: 2, interval: SignedDuration::from_secs(1) }));
}

#[test]
fn a_new_status_is_not_mistaken_for_a_known_one() {
    assert_eq!(ClientStatus::named("unknown"), ClientStatus::Disconnected);
    assert_eq!(ClientStatus::named("suspended"), ClientStatus::Other);
    assert!(!DeploymentStatus::named("suspended").has_ended());
}
