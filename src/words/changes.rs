//! The words for what changed in a job, on a node, or in a policy or the like.

use super::counted;
use crate::acts::job_changes::{ChangedBlock, JobChange, JobField, JobMap, MapKeyChange};
use crate::acts::node_changes::{DriverState, NodeChange, NodeField, NodeValue};
use crate::acts::object_changes::ObjectChange;

/// A phrase each.
pub(crate) fn job_changes(changes: &[JobChange]) -> Vec<String> {
    let at = |within: &Option<String>| within.as_ref().map(|name| format!("{name} ")).unwrap_or_default();
    let phrase = |change: &JobChange| match change {
        JobChange::Count { group, from, to } => format!("{group} {from} → {to}"),
        JobChange::Group { name, is_added } => format!("group {name} {}", added(*is_added)),
        JobChange::Task { name, is_added } => format!("task {name} {}", added(*is_added)),
        JobChange::Value { within, field, from, to, .. } => {
            let [from, to] = [from, to].map(|value| value.as_deref().unwrap_or("none"));
            format!("{}{} {from} → {}", at(within), job_field(*field), short_image(from, to))
        }
        JobChange::Block { within, block } => at(within) + job_block(*block),
        JobChange::Key { within, map, key, how } => {
            let map = job_map(*map);
            let how = match how {
                MapKeyChange::Added => "added",
                MapKeyChange::Removed => "removed",
                MapKeyChange::Changed => "changed",
            };
            format!("{}{map} {key} {how}", at(within))
        }
        JobChange::Field { within, name } => at(within) + name,
        JobChange::Others(count) if changes.len() == 1 => counted(count, "field"),
        JobChange::Others(count) => format!("and {}", counted(count, "more field")),
    };
    changes.iter().map(phrase).collect()
}

fn added(is_added: bool) -> &'static str {
    if is_added { "added" } else { "removed" }
}

pub(super) fn job_map(map: JobMap) -> &'static str {
    match map {
        JobMap::Env => "env",
        JobMap::Meta => "meta",
    }
}

pub(super) fn job_field(field: JobField) -> &'static str {
    match field {
        JobField::Image => "image",
        JobField::Cpu => "CPU",
        JobField::Cores => "cores",
        JobField::Memory => "memory",
        JobField::MemoryLimit => "memory limit",
        JobField::Disk => "disk",
        JobField::Priority => "priority",
        JobField::Schedule => "schedule",
        JobField::NodePool => "node pool",
        JobField::Driver => "driver",
    }
}

pub(super) fn job_block(block: ChangedBlock) -> &'static str {
    match block {
        ChangedBlock::Constraints => "constraints",
        ChangedBlock::Affinities => "affinities",
        ChangedBlock::Spreads => "spreads",
        ChangedBlock::Datacenters => "datacenters",
        ChangedBlock::Networks => "network",
        ChangedBlock::Services => "services",
        ChangedBlock::Templates => "templates",
        ChangedBlock::Volumes => "volumes",
        ChangedBlock::Update => "update strategy",
        ChangedBlock::Config => "driver configuration",
    }
}

/// `redis:7.2 → 7.4`: the part that is the same is said once.
fn short_image<'n>(old: &str, new: &'n str) -> &'n str {
    match (old.rsplit_once(':'), new.rsplit_once(':')) {
        (Some((a, _)), Some((b, tag))) if a == b && !tag.contains('/') => tag,
        _ => new,
    }
}

/// A phrase each.
pub(crate) fn node_changes(changes: &[NodeChange]) -> Vec<String> {
    let phrase = |change: &NodeChange| match change {
        NodeChange::Value { field, from, to } => format!("{} {}", node_field(field), node_value(from, to)),
        NodeChange::Driver { name, state } => match state {
            DriverState::Healthy => format!("driver {name} healthy"),
            DriverState::Unhealthy(None) => format!("driver {name} unhealthy"),
            DriverState::Unhealthy(Some(why)) => format!("driver {name} unhealthy ({why})"),
            DriverState::Undetected => format!("driver {name} no longer detected"),
        },
        NodeChange::Capacity { resource, from, to } => format!("{} {from} → {}", resource.noun(), resource.amount(*to)),
        NodeChange::HostVolume { name, is_added } => format!("host volume {name} {}", added(*is_added)),
    };
    changes.iter().map(phrase).collect()
}

pub(super) fn node_field(field: &NodeField) -> String {
    match field {
        NodeField::Name => "name".to_owned(),
        NodeField::Pool => "pool".to_owned(),
        NodeField::Class => "class".to_owned(),
        NodeField::Datacenter => "datacenter".to_owned(),
        NodeField::Meta(key) => format!("meta {key}"),
        NodeField::Attribute(key) => format!("attribute {key}"),
    }
}

fn node_value(from: &NodeValue, to: &NodeValue) -> String {
    use NodeValue::{Hidden, Text, Unset};
    let shown = |text: &str| if text.is_empty() { "\"\"" } else { text }.to_owned();
    match (from, to) {
        (Text(from), Text(to)) => format!("{} → {}", shown(from), shown(to)),
        (Unset | Hidden, Text(to)) => format!("set to {}", shown(to)),
        (Text(from), Unset) => format!("removed (was {})", shown(from)),
        (Unset | Hidden, Unset) => "removed".to_owned(),
        (Unset, Hidden) => "added".to_owned(),
        (Text(_) | Hidden, Hidden) => "changed".to_owned(),
    }
}

pub(crate) fn object_change(change: &ObjectChange) -> String {
    match change {
        ObjectChange::Value { field, from, to } => {
            let [from, to] = [from, to].map(|value| if value.is_empty() { "none" } else { value });
            format!("{field} {from} → {to}")
        }
        ObjectChange::Secret { field } => field.clone(),
        ObjectChange::Rules { removed, added } => match (&**removed, &**added) {
            ("", "") => "rules reformatted".to_owned(),
            ("", added) => format!("rules extended by `{added}`"),
            (removed, "") => format!("rules reduced by `{removed}`"),
            (removed, added) => format!("rules `{removed}` → `{added}`"),
        },
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use crate::acts::job_changes::changes;
    use crate::rows::Row;

    fn described(before: Value, after: Value) -> String {
        let job = |task: Value| Row::from(json!({"TaskGroups": [{"Name": "web", "Count": 1, "Tasks": [task]}]}));
        super::job_changes(&changes(&job(before), &job(after))).join(", ")
    }

    #[test]
    fn any_changed_block_of_a_job_is_named() {
        let artifact = json!({"Artifacts": [{"GetterSource": "https://example.com/index.tar.gz"}]});
        assert_eq!(described(json!({}), artifact), "Artifacts");
        let policy = |n: u8| json!({"RestartPolicy": {"Attempts": n, "Delay": n}});
        assert_eq!(described(policy(1), policy(2)), "RestartPolicy");
        let config = |n: u8| json!({"Config": {"image": format!("web:{n}"), "args": [n]}});
        assert_eq!(described(config(1), config(2)), "image web:1 → 2, driver configuration");
        let many = json!({"KillSignal": "INT", "KillTimeout": 1, "Leader": true, "ShutdownDelay": 1, "User": "web"});
        assert_eq!(described(json!({}), many), "KillSignal, KillTimeout, Leader, and 2 more fields");
    }
}
