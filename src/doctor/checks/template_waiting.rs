//! A task does not start because its template waits for a value.

use super::*;
use crate::doctor::causes::tasks::{VARIABLE, of_template, variable_key};
use crate::fsm::table::TableName;

pub struct TemplateWaiting;

impl Check for TemplateWaiting {
    fn name(&self) -> &'static str {
        "template_waiting"
    }

    #[cfg(test)]
    fn manual(&self) -> ManualRow {
        ManualRow { finds: "a template that waits for a variable, secret or service", severity: ManualSeverity::Error }
    }

    fn role(&self) -> CheckRole {
        CheckRole::ExplainsShortfall
    }

    fn of_several(&self, tense: Tense) -> Option<&'static str> {
        Some(tense.pick("are blocked", "were blocked"))
    }

    fn job<'e>(&self, job: &'e CheckedJob<'e>) -> Option<Symptom<'e>> {
        let live = job.unsettled.iter().filter(|alloc| !alloc.row.is_terminal() && !job.row.stop);
        let tasks = live.flat_map(|alloc| alloc.tracked.tasks.iter().map(move |task| (*alloc, task)));
        let waits: Vec<_> = tasks.filter_map(|(alloc, task)| Some((alloc, task, task.waiting.as_deref()?))).collect();
        let (alloc, task, wait) = *waits.iter().min_by_key(|(.., wait)| wait.since.index)?;
        symptom(move || {
            let message = job.spec_of(alloc).map(|spec| wait.message.without_secrets_of(&spec));
            let missing = message.as_deref().map_or("a value", |text| text.trim_start_matches("Missing: "));
            let missing = listed(missing.split(", ").map(|value| match value.strip_prefix(VARIABLE) {
                Some(variable) => {
                    let key = variable_key(variable.split(')').next().unwrap_or(variable), &job.row.key);
                    let row = job
                        .cluster
                        .state
                        .row(TableName::Variables, &key)
                        .filter(|row| row.indexes.create < alloc.row.indexes.create);
                    let hint =
                        if row.is_some() { " (it exists, so the task may not be allowed to read it)" } else { "" };
                    format!("the variable {}{hint}", key.id)
                }
                None => value.to_owned(),
            }));
            let error = job.telling_error(&format!("a template is missing {missing}"), alloc, &task.name);
            Diagnosis::error(wait.since, move |t| {
                format!("{0} blocked: a template of task {1} {0} missing {missing}", t.is(), task.name)
            })
            .because(move || of_template(job, alloc, task))
            .with_error(error)
            .in_allocs(waits.iter().map(|(alloc, ..)| alloc.row))
            .next_why(&alloc.row.id)
        })
    }
}
