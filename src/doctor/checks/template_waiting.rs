//! A task does not start because its template waits for a value.

use std::fmt;

use super::*;
use crate::cluster::model::templates::variable_key;
use crate::doctor::types::places::Place;
use crate::fsm::table::TableName;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct TemplateWaiting {
    task: String,
    missing: NameList<MissingValue>,
    /// The nodes on which a system job has the symptom.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    nodes: Option<NameList>,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum MissingValue {
    /// The client's name for the value, such as `vault.read(kv/web)`.
    Other(String),
    /// A Nomad variable. If it `exists`, it is older than the allocation that waits for it.
    Variable { path: String, exists: bool },
}

impl MissingValue {
    /// `value` is the client's name for something that a template of the allocation waits for.
    fn of(value: &str, job: &CheckedJob<'_>, alloc: CheckedAlloc<'_>) -> Self {
        let error = job.cluster.error(value);
        let Some(variable) = error.variables.first() else { return MissingValue::Other(value.to_owned()) };
        let key = variable_key(variable, &job.row.key);
        let state = &job.cluster.state;
        let row = state.as_far_as_known(|| state.row(TableName::Variables, &key));
        let exists = row.is_some_and(|row| row.indexes.create < alloc.row.indexes.create);
        MissingValue::Variable { path: key.id.to_string(), exists }
    }
}

impl fmt::Display for MissingValue {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            MissingValue::Other(name) => f.write_str(name),
            MissingValue::Variable { path, exists: false } => write!(f, "the variable {path}"),
            MissingValue::Variable { path, exists: true } => {
                write!(f, "the variable {path} (it exists, so the task may not be allowed to read it)")
            }
        }
    }
}

impl Check for TemplateWaiting {
    const INFO: CheckInfo = CheckInfo {
        role: CheckRole::ExplainsShortfall,
        plural: Some(PluralPhrase { present: "are blocked", past: "were blocked" }),
        noun: Some("blocked template"),
        has_answer_in_reason: true,
        is_clear_from_details: true,
        ..CheckInfo::new("template_waiting")
    };
    const GATE: GateRole = GateRole::OnlyNewErrors;
    const CONTINUITY: Continuity = Continuity {
        hiding_time: HidingTime::Unknown,
        end_in_gap: EndInGap::Within,
        ending: Ending::WithSymptom,
        reload: None,
    };

    fn job<'e>(job: &'e CheckedJob<'e>) -> Option<LazyDiagnosis<'e>> {
        let live = job.unsettled().iter().filter(|alloc| !alloc.row.is_terminal() && !job.row.stop);
        let tasks = live.flat_map(|alloc| alloc.tracked.tasks.iter().map(move |task| (*alloc, task)));
        let waits: Vec<_> = tasks.filter_map(|(alloc, task)| Some((alloc, task, task.waiting.as_deref()?))).collect();
        let (alloc, task, wait) = *waits.iter().min_by_key(|(.., wait)| wait.since.index)?;
        found(move || {
            let message = job.quote(alloc, &wait.message);
            let missing = message.as_deref().map_or("a value", |text| text.trim_start_matches("Missing: "));
            let missing = NameList::of(missing.split(", ").map(|value| MissingValue::of(value, job, alloc)));
            let error = job.reported_error(&format!("a template is missing {missing}"), alloc, &task.name);
            let error = error.about(missing.to_string());
            let nodes = job.nodes_to_name(waits.iter().map(|(alloc, ..)| *alloc));
            Diagnosis::new(wait.since, TemplateWaiting { task: task.name.to_string(), missing, nodes })
                .effect(SymptomEffect::Blocked { since: wait.since })
                .about(job, JobCauseQuery::Delay(alloc))
                .with_client_error(Some(job.cluster.error(wait.message.unredacted())))
                .with_error(error)
                .at(job.place(&waits.iter().map(|(alloc, ..)| &alloc.row.node_id).collect()).map(Place::only_pool))
                .in_allocs(waits.iter().map(|(alloc, ..)| alloc.row))
                .next_why(&alloc.row.id)
        })
    }

    fn words(&self, tense: Tense) -> String {
        format!("{} blocked", tense.is())
    }

    fn reason(&self, Wording { tense, .. }: Wording) -> Option<String> {
        let nodes = self.nodes.as_ref().map(|nodes| format!("; on {nodes}")).unwrap_or_default();
        Some(format!("a template of task {} {} missing {}{nodes}", self.task, tense.is(), self.missing))
    }
}
