//! Describes what changed in a job, on a node, or in a policy or a similar object, with one phrase for each change.

use std::collections::HashSet;

use super::counted;
use super::settings::{from_to, setting_change};
use crate::cluster::acts::job_changes::{ChangedBlock, JobChange, JobField, JobMap, MapKeyChange};
use crate::cluster::acts::node_changes::{DriverState, NodeChange, NodeField, NodeValue};
use crate::cluster::acts::object_changes::ObjectChange;
use crate::cluster::model::derived::INHERITED_BY_TASKS;

/// If not all phrases fit, each block gets at most this many, so that it leaves room for the other blocks.
const SETTINGS_PER_BLOCK: usize = 3;

/// Returns a phrase for each changed field. If there are many, the last phrase counts the rest.
pub(crate) fn job_changes(changes: &[JobChange]) -> Vec<String> {
    first_job_changes(changes, 12)
}

/// Returns true for a block that Nomad copies from a job to its groups, or from a group to its tasks. Its change would
/// otherwise be listed once for each copy.
fn is_inherited(change: &JobChange) -> bool {
    match change {
        JobChange::Block { block, .. } => *block == ChangedBlock::Update,
        JobChange::Field { name, .. } => name == INHERITED_BY_TASKS,
        _ => false,
    }
}

/// Returns at most `shown` phrases, and one more that counts the other fields.
pub(crate) fn first_job_changes(changes: &[JobChange], shown: usize) -> Vec<String> {
    let mut blocks = Vec::new();
    let mut seen = HashSet::new();
    let mut unlisted = 0_usize;
    for change in changes {
        let mut block = job_change(change);
        if is_inherited(change) {
            block.retain(|phrase| seen.insert(phrase.clone()));
        }
        blocks.push(block);
        unlisted = unlisted.saturating_add(match change {
            JobChange::Others(count) => *count,
            _ => change.settings().map_or(0, |settings| settings.unlisted),
        });
    }
    let total: usize = blocks.iter().map(Vec::len).sum();
    let per_block = if total <= shown { shown } else { SETTINGS_PER_BLOCK };
    let mut phrases: Vec<_> =
        blocks.into_iter().flat_map(|block| block.into_iter().take(per_block)).take(shown).collect();
    unlisted = unlisted.saturating_add(total - phrases.len());
    match unlisted {
        0 => {}
        _ if phrases.is_empty() => phrases.push(counted(unlisted, "field")),
        _ => phrases.push(format!("and {}", counted(unlisted, "more field"))),
    }
    phrases
}

fn job_change(change: &JobChange) -> Vec<String> {
    let prefix = |within: &Option<String>| within.as_ref().map(|name| format!("{name} ")).unwrap_or_default();
    let phrase = match change {
        JobChange::Block { within, settings, .. } | JobChange::Field { within, settings, .. }
            if !settings.is_empty() =>
        {
            return settings.listed.iter().map(|setting| prefix(within) + &setting_change(setting)).collect();
        }
        JobChange::Count { group, from, to } => format!("{group} {from} → {to}"),
        JobChange::Group { name, is_added } => format!("group {name} {}", added(*is_added)),
        JobChange::Task { name, is_added } => format!("task {name} {}", added(*is_added)),
        JobChange::Value { within, field, from, to, revealed, .. } => {
            let [from, to] = match revealed {
                Some(values) => [&*values.from, &*values.to],
                None => [from, to].map(|value| value.as_deref().unwrap_or_default()),
            };
            format!("{}{} {}", prefix(within), job_field(*field), from_to(from, short_image(from, to)))
        }
        JobChange::Block { within, block, .. } => prefix(within) + job_block(*block),
        JobChange::Key { within, map, key, revealed: Some(values), .. } => {
            format!("{}{} {key} {}", prefix(within), job_map(*map), from_to(&values.from, &values.to))
        }
        JobChange::Key { within, map, key, how, .. } => {
            let map = job_map(*map);
            let how = match how {
                MapKeyChange::Added => "added",
                MapKeyChange::Removed => "removed",
                MapKeyChange::Changed => "changed",
            };
            format!("{}{map} {key} {how}", prefix(within))
        }
        JobChange::Field { within, name, .. } => prefix(within) + name,
        JobChange::Submitter => "the same job came from another token, which makes a new version".to_owned(),
        JobChange::Derived => "settings that Nomad derives changed".to_owned(),
        JobChange::Others(_) => return Vec::new(),
    };
    vec![phrase]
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

/// Returns only the tag of the new image if its repository is the same, as in `redis:7.2 → 7.4`.
fn short_image<'n>(old: &str, new: &'n str) -> &'n str {
    match (old.rsplit_once(':'), new.rsplit_once(':')) {
        (Some((old_repository, _)), Some((repository, tag))) if old_repository == repository && !tag.contains('/') => {
            tag
        }
        _ => new,
    }
}

/// Returns a phrase for each change.
pub(crate) fn node_changes(changes: &[NodeChange]) -> Vec<String> {
    let phrase = |change: &NodeChange| match change {
        NodeChange::Value { field, from, to } => format!("{} {}", node_field(field), node_value(from, to)),
        NodeChange::Driver { name, state } => match state {
            DriverState::Healthy => format!("driver {name} healthy"),
            DriverState::Unhealthy(None) => format!("driver {name} unhealthy"),
            DriverState::Unhealthy(Some(why)) => format!("driver {name} unhealthy ({why})"),
            DriverState::Undetected => format!("driver {name} no longer detected"),
        },
        NodeChange::Capacity { resource, from, to, .. } => {
            format!("{} {from} → {}", resource.noun(), resource.amount(*to))
        }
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
