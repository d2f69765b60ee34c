//! Finds what the templates of a task read.

use std::collections::BTreeSet;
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

/// Returns the functions and keywords in the actions of a task's templates, without strings, fields and variables.
pub(crate) fn names_in_actions(task: &Row) -> BTreeSet<&str> {
    let tokens = task.list("Templates").iter().flat_map(actions_of).flat_map(tokens_of);
    tokens.filter(|token| token.starts_with(char::is_alphabetic)).collect()
}

/// Returns the parts of a template that lie between its delimiters, without those that are comments.
pub(crate) fn actions_of(template: &Row) -> Vec<&str> {
    let delimiter = |field, default| Some(template.text(field)).filter(|own| !own.is_empty()).unwrap_or(default);
    let (left, right) = (delimiter("LeftDelim", "{{"), delimiter("RightDelim", "}}"));
    let (mut text, mut actions) = (template.text("EmbeddedTmpl"), Vec::new());
    while let Some((_, start)) = text.split_once(left) {
        text = start;
        while let Some(token) = tokens_of(text).next()
            && !text.starts_with(right)
        {
            text = text.strip_prefix(token).unwrap_or_default();
        }
        actions.extend(start.strip_suffix(text));
    }
    actions.retain(|action| !action.trim_start_matches(['-', ' ']).starts_with("/*"));
    actions
}

/// Splits a text into comments, strings, names and single characters. A comment or a string can contain delimiters.
fn tokens_of(text: &str) -> impl Iterator<Item = &str> {
    const PATTERN: &str = r#"(?s)/\*.*?(?:\*/|$)|"(?:[^"\\]|\\.)*"?|`[^`]*`?|[.$]?\w+|."#;
    static TOKEN: LazyLock<Option<Regex>> = LazyLock::new(|| Regex::new(PATTERN).ok());
    TOKEN.iter().flat_map(move |token| token.find_iter(text)).map(|token| token.as_str())
}

fn templates<'r>(spec: &'r Row, group: &'r str, task: &'r str) -> impl Iterator<Item = &'r Row> {
    let groups = spec.list("TaskGroups").iter().filter(move |row| row.text("Name") == group);
    let tasks = groups.flat_map(|group| group.list("Tasks")).filter(move |row| row.text("Name") == task);
    tasks.flat_map(|task| task.list("Templates"))
}

fn variables_of(template: &Row, job: &JobKey) -> Vec<RowKey> {
    static CALL: LazyLock<Option<Regex>> =
        LazyLock::new(|| Regex::new(r#"nomadVar(?:Exists)?\s+["`]([^"`]+)["`]"#).ok());
    let calls =
        actions_of(template).into_iter().flat_map(|action| CALL.iter().flat_map(|call| call.captures_iter(action)));
    calls.filter_map(|call| Some(variable_key(call.get(1)?.as_str(), job))).collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_a_function_in_an_action_is_a_call() {
        let calls_key = |template| names_in_actions(&Row::from(json!({"Templates": [template]}))).contains("key");
        for text in [r#"a={{ key "a" }}"#, "{{key `a`}}", r#"{{ "a" | key }}"#, r#"{{ with (key (print "a" $b)) }}"#] {
            assert!(calls_key(json!({"EmbeddedTmpl": text})), "{text}");
        }
        for text in [r#"key "a" {{ env "b" }}"#, r#"{{ env "my key" }}"#, "{{ $key }}{{ .key }}", "{{/* key */}}"] {
            assert!(!calls_key(json!({"EmbeddedTmpl": text})), "{text}");
        }
        for text in [r#"{{- /* {{ key "a" }} */ -}}"#, r#"{{ print "}} {{ key }}" }}"#, "{{ é", "{{ `key"] {
            assert!(!calls_key(json!({"EmbeddedTmpl": text})), "{text}");
        }
        let with_brackets = |text| json!({"EmbeddedTmpl": text, "LeftDelim": "[[", "RightDelim": "]]"});
        assert!(calls_key(with_brackets("[[ key `a` ]]")) && !calls_key(with_brackets("{{ key `a` }}")));
    }

    #[test]
    fn a_variable_in_a_comment_or_in_plain_text_is_not_read() {
        let text = r#"# nomadVar "a" {{/* {{ nomadVar "b" }} */}} {{ with nomadVar "c" }}"#;
        let read = variables_of(&Row::from(json!({"EmbeddedTmpl": text})), &JobKey::new("default", "web"));
        assert_eq!(read, [RowKey::new("default", "c")]);
    }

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
