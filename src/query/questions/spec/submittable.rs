//! Removes from a stored job and its file what cannot be submitted again.

use std::mem::take;

use crate::cluster::model::derived::prepare_for_submission;
use crate::cluster::model::fields::JobLevel;
use crate::fsm::row::is_on_every_node;
use crate::rows::Row;

/// Converts the row of a job to the form that the API accepts.
pub(super) fn submitted(row: Row) -> Row {
    // Servers keep two fields of a job's own update block, which pace a system job. The rest is in its groups.
    let pace = ["MaxParallel", "Stagger"].map(|key| (key, row["Update"].int(key)));
    let mut job = without(row, "Update");
    if let Row::Object(fields) = &mut job {
        fields.retain(|(key, _)| !JobLevel::Job.is_set_by_nomad(key));
    }
    if job.list("TaskGroups").iter().all(|group| group["Update"].is_object()) {
        job.set("Update", Row::object(pace.into_iter().filter(|pair| *pair != ("Stagger", 0))));
    }
    let is_system = is_on_every_node(job.text("Type"));
    for group in job.list_mut("TaskGroups") {
        prepare_for_submission(group);
        if is_system {
            // Servers write an empty reschedule policy into sysbatch jobs, but refuse it in a submitted job.
            *group = without(take(group), "ReschedulePolicy");
        }
    }
    job
}

/// Removes the fields in `keys`, which are separated by spaces, and all null fields at any depth.
pub(super) fn without(value: Row, keys: &str) -> Row {
    match value {
        Row::Object(fields) => {
            let kept = fields
                .into_iter()
                .filter(|(key, value)| !value.is_null() && !keys.split_whitespace().any(|other| other == *key));
            Row::object(kept.map(|(key, value)| (key, without(value, ""))))
        }
        Row::List(items) => items.into_iter().map(|item| without(item, "")).collect(),
        other => other,
    }
}

/// Empties the quotes in which a job file sets the tokens of its submitter. A task's environment can have a key of the
/// same name, but it is nested more deeply and stays.
pub(super) fn without_tokens(source: &str) -> String {
    const TOKENS: &[&str] = &["vault_token", "consul_token", "VaultToken", "ConsulToken"];
    let mut kept = String::with_capacity(source.len());
    let mut rest = source;
    while let Some((at, name)) = TOKENS.iter().filter_map(|name| Some((rest.find(name)?, name))).min() {
        let (before, after) = rest.split_at(at + name.len());
        kept.push_str(before);
        rest = after;
        let depth = kept.matches('{').count().saturating_sub(kept.matches('}').count());
        let Some((equals, value)) = after.strip_prefix('"').unwrap_or(after).split_once('"') else { continue };
        if depth <= 2 && matches!(equals.trim(), "=" | ":") {
            kept.push_str(after.strip_suffix(value).unwrap_or_default());
            rest = value.find('"').map_or("", |end| value.split_at(end).1);
        }
    }
    kept + rest
}

#[cfg(test)]
mod tests {
    use super::without_tokens;

    #[test]
    fn a_file_loses_the_tokens_of_its_submitter_and_nothing_else() {
        let file = r#"job "a" {
  vault_token  = "s.1"
  group "g" { task "t" { env { vault_token = "the job's own" } } }
  consul_token = ""
}"#;
        assert_eq!(without_tokens(file), file.replace("s.1", ""));
        assert_eq!(without_tokens(r#"{"Job":{"VaultToken": "x","ID":"a"}}"#), r#"{"Job":{"VaultToken": "","ID":"a"}}"#);
    }
}
