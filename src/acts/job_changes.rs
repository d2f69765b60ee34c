//! What an update changed in a job, in the words of its owner.

use serde_json::Value;

use crate::entry::redact::{Redactor, Secrecy};
use crate::rows::Row;

/// Fields that are said with their values, and how people call them.
const VALUES: &[(&str, &str)] = &[
    ("image", "image"),
    ("CPU", "CPU"),
    ("Cores", "cores"),
    ("MemoryMB", "memory"),
    ("MemoryMaxMB", "memory limit"),
    ("SizeMB", "disk"),
    ("Priority", "priority"),
    ("Spec", "schedule"),
    ("NodePool", "node pool"),
    ("Driver", "driver"),
];

/// Fields whose changes people want to see.
const NAMES: &[(&str, &str)] = &[
    ("Constraints", "constraints"),
    ("Affinities", "affinities"),
    ("Spreads", "spreads"),
    ("Datacenters", "datacenters"),
    ("Networks", "network"),
    ("Services", "services"),
    ("Templates", "templates"),
    ("Volumes", "volumes"),
    ("Update", "update strategy"),
    ("Config", "driver configuration"),
];

/// The changes between two rows of one job, a phrase each; empty if it stayed the same.
pub fn changes(before: &Row, after: &Row) -> Vec<String> {
    let was_stopped = before["Stop"] == Row::Bool(true);
    let mut words = JobWords { said: Vec::new(), more: 0, was_stopped, redactor: Redactor::hiding() };
    words.object(before, after, Secrecy::ROW, "");
    let JobWords { mut said, more, .. } = words;
    if more > 0 {
        let and = if said.is_empty() { "" } else { "and " };
        let fields = if said.is_empty() { "fields" } else { "more fields" };
        let (fields, _) = fields.split_at(fields.len() - usize::from(more == 1));
        said.push(format!("{and}{more} {fields}"));
    }
    said
}

/// Servers turn empty lists and maps into null, so a stored job and a submitted one differ in that.
pub(crate) fn is_same(old: &Row, new: &Row) -> bool {
    match (old, new) {
        (Row::List(old), Row::List(new)) => old.len() == new.len() && old.iter().zip(new).all(|(a, b)| is_same(a, b)),
        (Row::Object(old), Row::Object(new)) => {
            old.len() == new.len() && old.iter().zip(new).all(|(a, b)| a.0 == b.0 && is_same(&a.1, &b.1))
        }
        _ => old == new || (old.is_empty() && new.is_empty()),
    }
}

struct JobWords {
    said: Vec<String>,
    /// Changed fields that nobody has a word for.
    more: usize,
    was_stopped: bool,
    redactor: Redactor,
}

impl JobWords {
    /// `at` names the group or task if there are several.
    fn object(&mut self, before: &Row, after: &Row, secrecy: Secrecy, at: &str) {
        for (key, new, old) in after.beside(before) {
            let (old, new) = (old.unwrap_or(&Row::Null), new.unwrap_or(&Row::Null));
            match key {
                _ if is_same(old, new) => {}
                // Servers write these by themselves.
                "CreateIndex" | "JobModifyIndex" | "ModifyIndex" | "SubmitTime" | "Version" | "VersionTag" => {}
                "NomadTokenID" | "Stable" | "Status" | "StatusDescription" | "Stop" => {}
                // A stop switches scaling off until the job is started again.
                "Enabled" if self.was_stopped => {}
                _ => self.field(key, old, new, secrecy.value(key.as_bytes()).0, at),
            }
        }
    }

    fn field(&mut self, key: &str, old: &Row, new: &Row, secrecy: Secrecy, at: &str) {
        let word = |words: &[(&str, &'static str)]| words.iter().find(|(k, _)| *k == key).map(|(_, word)| *word);
        match (old, new) {
            _ if key == "Env" => self.keys("env", old, new, at),
            _ if key == "Meta" => self.keys("meta", old, new, at),
            (Row::List(old), Row::List(new)) if matches!(key, "TaskGroups" | "Tasks") => {
                self.named(key, old, new, secrecy.item(), at);
            }
            (Row::Object(_), Row::Object(_)) if key == "Config" && old["image"] != new["image"] => {
                self.object(old, new, secrecy, at);
            }
            _ if let Some(word) = word(NAMES) => self.said.push(format!("{at}{word}")),
            (Row::Object(_), Row::Object(_)) => self.object(old, new, secrecy, at),
            _ => match word(VALUES).and_then(|word| Some((word, self.text(old, secrecy)?, self.text(new, secrecy)?))) {
                Some((word, old, new)) => self.said.push(format!("{at}{word} {old} → {}", short_image(&old, &new))),
                None => self.more += 1,
            },
        }
    }

    /// `None` for a secret, and for what no line can show.
    fn text(&mut self, value: &Row, secrecy: Secrecy) -> Option<String> {
        let mut json = Vec::new();
        value.write(secrecy, &mut self.redactor, &mut json);
        match serde_json::from_slice(&json).ok().filter(|_| secrecy.hides_text().is_none())? {
            Value::Null => Some("none".to_owned()),
            Value::String(text) if text.is_empty() => Some("none".to_owned()),
            Value::String(text) => Some(text),
            Value::Number(number) => Some(number.to_string()),
            _ => None,
        }
    }

    /// The keys only: values are secret.
    fn keys(&mut self, word: &str, old: &Row, new: &Row, at: &str) {
        let mut keys = old.beside(new);
        keys.sort_by_key(|(key, ..)| *key);
        for (key, old, new) in keys {
            let what = match (old, new) {
                (None, _) => "added",
                (_, None) => "removed",
                (old, new) if old != new => "changed",
                _ => continue,
            };
            self.said.push(format!("{at}{word} {key} {what}"));
        }
    }

    /// Groups or tasks, which belong together by name.
    fn named(&mut self, key: &str, old: &[Row], new: &[Row], secrecy: Secrecy, at: &str) {
        let name = |value: &Row| value.text("Name").to_owned();
        let what = if key == "Tasks" { "task" } else { "group" };
        let is_only = old.len() == 1 && new.len() == 1;
        for item in old.iter().filter(|item| !new.iter().any(|n| name(n) == name(item))) {
            self.said.push(format!("{what} {} removed", name(item)));
        }
        for after in new {
            let name = name(after);
            let Some(before) = old.iter().find(|o| o.text("Name") == name) else {
                self.said.push(format!("{what} {name} added"));
                continue;
            };
            let (old, new) = (before.int("Count"), after.int("Count"));
            if key == "TaskGroups" && old != new {
                self.said.push(format!("{name} {old} → {new}"));
            }
            let (mut before, mut after) = (before.clone(), after.clone());
            if key == "TaskGroups" {
                before.set("Count", 0);
                after.set("Count", 0);
            }
            let at = if is_only { at.to_owned() } else { format!("{name} ") };
            self.object(&before, &after, secrecy, &at);
        }
    }
}

/// `redis:7.2 → 7.4`: the part that is the same is said once.
fn short_image<'n>(old: &str, new: &'n str) -> &'n str {
    match (old.rsplit_once(':'), new.rsplit_once(':')) {
        (Some((a, _)), Some((b, tag))) if a == b && !tag.contains('/') => tag,
        _ => new,
    }
}
