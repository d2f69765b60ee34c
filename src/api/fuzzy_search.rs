//! The search by a part of a name, behind the search box of the web UI.

use std::collections::BTreeMap;

use serde::Deserialize;
use serde_json::{Map, json};

use super::ApiCall;
use super::reply::{ApiError, ApiResult};
use super::request::invalid;
use crate::entry::redact::Secrecy;
use crate::fsm::table::TableName;
use crate::rows::{Row, StateRow};

const CONTEXTS: &[&str] = &["jobs", "allocs", "nodes", "node_pools", "namespaces", "plugins", "vars"];
const SHORTEST_TEXT: usize = 2;
const MATCH_LIMIT: usize = 100;

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Search {
    text: String,
    context: String,
}

/// The best match sorts first.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Match {
    offset: usize,
    length: usize,
    name: String,
    /// The IDs that lead to the object, the outermost first.
    scope: Vec<String>,
}

struct Matches {
    /// In lower case.
    text: String,
    by_kind: BTreeMap<&'static str, Vec<Match>>,
}

impl Matches {
    fn offer(&mut self, kind: &'static str, name: &str, scope: &[&str]) {
        if let Some(offset) = name.to_lowercase().find(&self.text) {
            let scope = scope.iter().map(ToString::to_string).collect();
            self.by_kind.entry(kind).or_default().push(Match { offset, length: name.len(), name: name.into(), scope });
        }
    }

    fn offer_job(&mut self, job: &Row) {
        let namespace = job.text("Namespace");
        let id = job.text("ID");
        self.offer("jobs", job.text("Name"), &[namespace, id]);
        for group in job.list("TaskGroups") {
            let scope = [namespace, id, group.text("Name")];
            self.offer("groups", group.text("Name"), &[namespace, id]);
            for service in group.list("Services") {
                self.offer("services", service.text("Name"), &scope);
            }
            for task in group.list("Tasks") {
                self.offer("tasks", task.text("Name"), &scope);
            }
        }
    }
}

pub(super) fn by_name(call: &ApiCall<'_>) -> ApiResult {
    let Search { text, context } = serde_json::from_slice(&call.request.body)
        .map_err(|error| ApiError::BadRequest(format!("invalid search: {error}")))?;
    if text.len() < SHORTEST_TEXT {
        return Err(invalid("search text", &text, "at least two characters"));
    }
    let mut found = Matches { text: text.to_lowercase(), by_kind: BTreeMap::new() };
    for context in if context == "all" { CONTEXTS.to_vec() } else { vec![&*context] } {
        search(call, context, &mut found)?;
    }
    let mut matches = Map::new();
    let mut truncations = Map::new();
    for (kind, mut list) in found.by_kind {
        list.sort();
        truncations.insert(kind.into(), (list.len() > MATCH_LIMIT).into());
        let best = list.iter().take(MATCH_LIMIT).map(|found| json!({"ID": found.name, "Scope": found.scope}));
        matches.insert(kind.into(), best.collect());
    }
    call.reply_as(&json!({"Matches": matches, "Truncations": truncations}).into(), Secrecy::Open)
}

fn search(call: &ApiCall<'_>, context: &str, found: &mut Matches) -> ApiResult<()> {
    let state = call.state;
    let request = call.request;
    let names = |table| state.rows(table).map(|(key, _)| key);
    match context {
        "jobs" => {
            for job in state.jobs().filter(|job| request.matches_namespace(&job.key)) {
                found.offer_job(&call.build(StateRow::Job(job.clone()))?);
            }
        }
        "allocs" => {
            // A name is the job, the group and a number. Only the number needs the allocation's body.
            let has_number = found.text.contains(|c: char| c.is_ascii_digit() || "[]".contains(c));
            for alloc in state.allocs().filter(|alloc| request.matches_namespace(&alloc.job_key)) {
                let stem = format!("{}.{}", alloc.job_key.id, alloc.task_group).to_lowercase();
                let is_full = found.by_kind.get("allocs").is_some_and(|list| list.len() > MATCH_LIMIT);
                if !is_full && (has_number || stem.contains(&found.text)) {
                    let row = crate::rows::bodies::object(&call.bodies, "Allocation", Some(alloc.origin))?;
                    found.offer("allocs", row.text("Name"), &[&alloc.job_key.namespace, &alloc.id.to_string()]);
                }
            }
        }
        "nodes" => {
            for node in state.nodes() {
                let row = call.build(StateRow::Node(node.clone()))?;
                found.offer("nodes", row.text("Name"), &[row.text("ID")]);
            }
        }
        "node_pools" => {
            for key in names(TableName::NodePools) {
                found.offer("node_pools", &key.id, &[&key.id]);
            }
        }
        "namespaces" => {
            for key in names(TableName::Namespaces) {
                found.offer("namespaces", &key.id, &[]);
            }
        }
        "plugins" => {
            for key in names(TableName::CsiPlugins) {
                found.offer("plugins", &key.id, &[]);
            }
        }
        "vars" => {
            for key in names(TableName::Variables).filter(|key| request.matches_namespace(key)) {
                found.offer("vars", &key.id, &[&key.namespace, &key.id]);
            }
        }
        other => return Err(invalid("search context", other, &format!("{} or all", CONTEXTS.join(", ")))),
    }
    Ok(())
}
