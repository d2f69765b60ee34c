//! Gives every task and every health check of a log the same name. The tasks of one group must differ, so they get
//! numbers.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::LazyLock;

use regex_lite::{Captures, Regex};

use super::packed::Packed;
use super::renaming::edited;
use crate::follow::recordings::Playback;

const CHECK: &str = "ready";
/// These fields hold the name of a task, or a map whose keys are such names.
const TASK_FIELDS: &[&str] = &[
    "FailedSibling",
    "SignedIdentities",
    "Task",
    "TaskLifecycles",
    "TaskName",
    "TaskResources",
    "TaskStates",
    "Tasks",
    "failed_sibling",
];

static QUOTED_NAME: LazyLock<Regex> = LazyLock::new(|| Regex::new(r#"\b(check|task|sibling) "([^"]+)""#).unwrap());

/// Returns the new name of each task. It differs from those of all tasks with which it ever shares a group.
fn task_names(log: &Playback) -> BTreeMap<String, String> {
    let mut siblings = BTreeMap::<String, BTreeSet<String>>::new();
    edited(log, &mut |field, group| {
        if field == "TaskGroups" {
            let names: Vec<_> =
                group.get("Tasks").items().iter().map(|task| task.get("Name").text().to_owned()).collect();
            for name in &names {
                siblings.entry(name.clone()).or_default().extend(names.iter().cloned());
            }
        }
    });
    let mut new_names = BTreeMap::new();
    for (name, others) in siblings {
        let is_free = |candidate: &String| others.iter().all(|other| new_names.get(other) != Some(candidate));
        let free = (1..).map(|number| format!("task{number}")).find(is_free).unwrap();
        new_names.insert(name, free);
    }
    new_names
}

pub fn with_same_names(log: &Playback) -> Playback {
    let tasks = task_names(log);
    let in_message = |found: &Captures<'_>| {
        let name = if &found[1] == "check" { CHECK } else { tasks.get(&found[2]).map_or(&found[2], String::as_str) };
        format!("{} \"{name}\"", &found[1])
    };
    edited(log, &mut |field, value| {
        if field == "Checks" {
            value.set("Name", CHECK);
        } else if let ("Tasks", Some(name)) = (field, tasks.get(value.get("Name").text())) {
            value.set("Name", name.as_str());
        } else if let (true, Some(name)) = (TASK_FIELDS.contains(&field), tasks.get(value.text())) {
            *value = Packed::of(name.as_str());
        } else if value.text().contains('"') {
            *value = Packed::of(QUOTED_NAME.replace_all(value.text(), in_message).into_owned());
        }
    })
}
