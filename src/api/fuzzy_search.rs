//! Searches for objects by a part of their name, for the search box of the web UI.

use std::collections::BTreeMap;

use serde::Deserialize;
use serde_json::{Map, json};

use super::ApiCall;
use super::reply::{ApiError, ApiResult};
use super::request::invalid;
use crate::entry::redact::Secrecy;
use crate::fsm::table::TableName;
use crate::rows::{Row, StateRow};

/// The kinds of object that a request can search. Nomad calls each a context.
const CONTEXTS: &[&str] = &["jobs", "allocs", "nodes", "node_pools", "namespaces", "plugins", "vars"];
const MIN_TEXT_LENGTH: usize = 2;
const MATCH_LIMIT: usize = 100;

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Search {
    text: String,
    context: String,
}

/// A name that contains the search text. Matches sort best first: by the text's offset in the name, then by its length.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Match {
    offset: usize,
    length: usize,
    name: String,
    /// The IDs that lead to the object, the outermost first.
    scope: Vec<String>,
}

struct Matches {
    /// The search text, in lower case.
    text: String,
    by_kind: BTreeMap<&'static str, Vec<Match>>,
}

impl Matches {
    fn add_if_matching(&mut self, kind: &'static str, name: &str, scope: &[&str]) {
        if let Some(offset) = name.to_lowercase().find(&self.text) {
            let scope = scope.iter().map(ToString::to_string).collect();
            self.by_kind.entry(kind).or_default().push(Match { offset, length: name.len(), name: name.into(), scope });
        }
    }

    /// Adds the job itself, and its groups, services and tasks, if their names match.
    fn add_parts_of_job(&mut self, job: &Row) {
        let namespace = job.text("Namespace");
        let id = job.text("ID");
        self.add_if_matching("jobs", job.text("Name"), &[namespace, id]);
        for group in job.list("TaskGroups") {
            let scope = [namespace, id, group.text("Name")];
            self.add_if_matching("groups", group.text("Name"), &[namespace, id]);
            for service in group.list("Services") {
                self.add_if_matching("services", service.text("Name"), &scope);
            }
            for task in group.list("Tasks") {
                self.add_if_matching("tasks", task.text("Name"), &scope);
            }
        }
    }
}

pub(super) fn by_name(call: &ApiCall<'_>) -> ApiResult {
    let Search { text, context } = serde_json::from_slice(&call.request.body)
        .map_err(|error| ApiError::BadRequest(format!("invalid search: {error}")))?;
    if text.len() < MIN_TEXT_LENGTH {
        return Err(invalid("search text", &text, "at least two characters"));
    }
    let mut matches = Matches { text: text.to_lowercase(), by_kind: BTreeMap::new() };
    let contexts = if context == "all" { CONTEXTS.to_vec() } else { vec![&*context] };
    for context in contexts {
        search(call, context, &mut matches)?;
    }
    let mut best_matches = Map::new();
    let mut truncations = Map::new();
    for (kind, mut list) in matches.by_kind {
        list.sort();
        truncations.insert(kind.into(), (list.len() > MATCH_LIMIT).into());
        let best = list.iter().take(MATCH_LIMIT).map(|Match { name, scope, .. }| json!({"ID": name, "Scope": scope}));
        best_matches.insert(kind.into(), best.collect());
    }
    call.reply_as(&json!({"Matches": best_matches, "Truncations": truncations}).into(), Secrecy::Open)
}

fn search(call: &ApiCall<'_>, context: &str, matches: &mut Matches) -> ApiResult<()> {
    let state = call.state;
    let request = call.request;
    let keys = |table| state.rows(table).map(|(key, _)| key);
    match context {
        "jobs" => {
            for job in state.jobs().filter(|job| request.matches_namespace(&job.key)) {
                matches.add_parts_of_job(&call.build(StateRow::Job(job.clone()))?);
            }
        }
        "allocs" => {
            // An allocation's name has the form `job.group[number]`, and the state lacks the number. So the allocation
            // is read from the evidence only if the text matches the rest of the name, or may match the number.
            let has_number = matches.text.contains(|c: char| c.is_ascii_digit() || "[]".contains(c));
            for alloc in state.allocs().filter(|alloc| request.matches_namespace(&alloc.job_key)) {
                let stem = format!("{}.{}", alloc.job_key.id, alloc.task_group).to_lowercase();
                let is_full = matches.by_kind.get("allocs").is_some_and(|list| list.len() > MATCH_LIMIT);
                if !is_full && (has_number || stem.contains(&matches.text)) {
                    let row = crate::rows::bodies::object(&call.bodies, "Allocation", Some(alloc.origin))?;
                    matches.add_if_matching(
                        "allocs",
                        row.text("Name"),
                        &[&alloc.job_key.namespace, &alloc.id.to_string()],
                    );
                }
            }
        }
        "nodes" => {
            for node in state.nodes() {
                let row = call.build(StateRow::Node(node.clone()))?;
                matches.add_if_matching("nodes", row.text("Name"), &[row.text("ID")]);
            }
        }
        "node_pools" => {
            for key in keys(TableName::NodePools) {
                matches.add_if_matching("node_pools", &key.id, &[&key.id]);
            }
        }
        "namespaces" => {
            for key in keys(TableName::Namespaces) {
                matches.add_if_matching("namespaces", &key.id, &[]);
            }
        }
        "plugins" => {
            for key in keys(TableName::CsiPlugins) {
                matches.add_if_matching("plugins", &key.id, &[]);
            }
        }
        "vars" => {
            for key in keys(TableName::Variables).filter(|key| request.matches_namespace(key)) {
                matches.add_if_matching("vars", &key.id, &[&key.namespace, &key.id]);
            }
        }
        other => return Err(invalid("search context", other, &format!("{} or all", CONTEXTS.join(", ")))),
    }
    Ok(())
}
