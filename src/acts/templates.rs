//! Finds the variables that the templates of a task read.

use std::sync::LazyLock;

use regex_lite::Regex;

use crate::fsm::table::RowKey;
use crate::rows::Row;
use crate::types::JobKey;

/// The variables that a task's templates name outright. `spec` is the row of the job.
pub(crate) fn variables_read(job: &JobKey, spec: &Row, group: &str, task: &str) -> Vec<RowKey> {
    templates(spec, group, task).flat_map(|template| variables_of(template, job)).collect()
}

/// The variables of the templates that restart the task when they change.
pub(crate) fn variables_that_restart(job: &JobKey, spec: &Row, group: &str, task: &str) -> Vec<RowKey> {
    let restarting = templates(spec, group, task).filter(|template| template.text("ChangeMode") == "restart");
    restarting.flat_map(|template| variables_of(template, job)).collect()
}

/// Reads `path`, `path@namespace` or `path@namespace.region`.
pub(crate) fn variable_key(text: &str, job: &JobKey) -> RowKey {
    match text.split_once('@') {
        Some((path, place)) => RowKey::new(place.split('.').next().unwrap_or(place), path),
        None => RowKey::new(job.namespace.clone(), text),
    }
}

fn templates<'r>(spec: &'r Row, group: &'r str, task: &'r str) -> impl Iterator<Item = &'r Row> {
    let groups = spec.list("TaskGroups").iter().filter(move |row| row.text("Name") == group);
    let tasks = groups.flat_map(|group| group.list("Tasks")).filter(move |row| row.text("Name") == task);
    tasks.flat_map(|task| task.list("Templates"))
}

fn variables_of(template: &Row, job: &JobKey) -> Vec<RowKey> {
    static CALL: LazyLock<Option<Regex>> =
        LazyLock::new(|| Regex::new(r#"nomadVar(?:Exists)?\s+["`]([^"`]+)["`]"#).ok());
    let calls = CALL.iter().flat_map(|call| call.captures_iter(template.text("EmbeddedTmpl")));
    calls.filter_map(|call| Some(variable_key(call.get(1)?.as_str(), job))).collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_a_template_with_the_mode_restart_restarts_its_task() {
        let templates = json!([
            {"ChangeMode": "restart", "EmbeddedTmpl": r#"{{ with nomadVar "a@prod.eu" }}"#},
            {"ChangeMode": "noop", "EmbeddedTmpl": "{{ if nomadVarExists `b` }}"},
        ]);
        let spec = Row::from(json!({"TaskGroups": [{"Name": "g", "Tasks": [{"Name": "t", "Templates": templates}]}]}));
        let job = JobKey::new("default", "web");
        assert_eq!(variables_read(&job, &spec, "g", "t"), [RowKey::new("prod", "a"), RowKey::new("default", "b")]);
        assert_eq!(variables_that_restart(&job, &spec, "g", "t"), [RowKey::new("prod", "a")]);
    }
}
