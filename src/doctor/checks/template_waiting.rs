//! A task does not start because its template waits for a value.

use super::*;
use crate::doctor::causes::ActWords;
use crate::doctor::causes::tasks::{template_variable, untried_version, variable_key};
use crate::doctor::tracker::acts::ActTarget;

/// How a client begins to name a variable: `nomad.var.block(path@namespace.region)`.
const VARIABLE: &str = "nomad.var.block(";

pub struct TemplateWaiting;

impl Check for TemplateWaiting {
    fn name(&self) -> &'static str {
        "template_waiting"
    }

    fn role(&self) -> CheckRole {
        CheckRole::ExplainsShortfall
    }

    fn job<'e>(&self, job: &'e JobView<'e>) -> Option<Symptom<'e>> {
        let live = job.allocs.iter().filter(|alloc| !alloc.row.is_terminal() && !job.row.stop);
        let tasks = live.flat_map(|alloc| alloc.tracked.tasks.iter().map(move |task| (*alloc, task)));
        let waits: Vec<_> = tasks.filter_map(|(alloc, task)| Some((alloc, task, task.waiting.as_deref()?))).collect();
        let (alloc, task, wait) = *waits.iter().min_by_key(|(.., wait)| wait.since.index)?;
        symptom(move || {
            let message = job.spec_of(alloc).map(|spec| wait.message.without_secrets_of(&spec));
            let missing = message.as_deref().map_or("a value", |text| text.trim_start_matches("Missing: "));
            let missing = listed(missing.split(", ").map(|value| match value.strip_prefix(VARIABLE) {
                Some(variable) => format!("the variable {}", variable.split(['@', ')']).next().unwrap_or(variable)),
                None => value.to_owned(),
            }));
            let deletion = move |variable: &str| {
                let key = variable_key(variable.split(')').next()?, &job.row.key);
                let words = ActWords { verb: "deleted", object: &template_variable(&key), rest: "" };
                job.cluster.deletion(&ActTarget::Variable(key), words).filter(|cause| cause.index < wait.since.index)
            };
            Diagnosis::error(wait.since, format!("is blocked: a template of task {} is missing {missing}", task.name))
                .because(move || {
                    let deleted = wait.message.unredacted().split(VARIABLE).skip(1).find_map(deletion);
                    deleted.or_else(|| untried_version(job, alloc, task, wait.since))
                })
                .in_allocs(waits.iter().map(|(alloc, ..)| alloc.row))
                .next_why(&alloc.row.id)
        })
    }
}
