//! Reads the logs of failing tasks, and quotes them and the responses of failing checks. No decision depends on these
//! texts.
//!
//! `runs.rs` finds the run of a task that is to be quoted, and `rollback.rs` the allocation of a version that was
//! rolled back. `quoter.rs` makes the quotations.

mod quoter;
mod rollback;
mod runs;

use std::collections::{BTreeMap, BTreeSet, HashSet};

use super::LiveCluster;
use super::api::{ApiEndpoint, ApiPath, LiveProgress, NomadApi};
use super::clients::{ClientAnswer, ClientFailure};
use super::failure::{ApiOwner, LiveError};
use crate::acts::job_name;
use crate::acts::revealed_values::SecretValues;
use crate::doctor::{DoctorReport, OutputSource, RolledBackOutput};
use crate::entry::body::details::AllocDetails;
use crate::error::Error;
use crate::fsm::row::Alloc;
use crate::health::live_checks::silence_in_words;
use crate::health::stored::StoredValues;
use crate::model::JobModel;
use crate::quoting::{BothStreams, LONGEST_READ, OutputHider, decode_log, needs_longer_read};
use crate::replay::Replay;
use crate::replay::notes::Notes;
use crate::rows::LogBodies;
use crate::words::{counted, first_few};
use quoter::AllocQuoter;

/// The output is read for at most this many problems.
const MOST_PROBLEMS: usize = 100;
/// This many bytes at the end of a log are read first.
const TAIL: usize = 8 << 10;
const MOST_RESPONSES: usize = 2;

/// An allocation whose output is wanted.
struct Question<'r> {
    /// The position of its problem in the report, or `None` for a version that was rolled back.
    position: Option<usize>,
    alloc: &'r Alloc,
    source: OutputSource,
}

impl LiveCluster {
    /// Adds to each open problem what one of its allocations has printed. `replay` is that of the cluster's evidence.
    pub fn quote_output(
        &self,
        report: &mut DoctorReport,
        replay: &Replay,
        secret_values: SecretValues,
        mut notes: impl Notes,
    ) -> Result<(), Error> {
        let bodies = LogBodies::of(&replay.evidence);
        let stored = StoredValues::new(&bodies);
        let mut questions = self.questions(report, replay, &stored);
        if questions.len() > MOST_PROBLEMS {
            let more = counted(questions.split_off(MOST_PROBLEMS).len(), "further problem");
            notes.warn(format!("the output for {more} was not read; name a job to see its own"));
        }
        let node_of = |question: &Question<'_>| question.alloc.node_id.to_string();
        let answers = self.api.ask_clients("logs of clients", &questions, node_of, |one| logs_of(&self.api, one))?;
        self.api.report(LiveProgress::Done);
        // This sends no request. It only gives the token for Consul, which a task can print too.
        let consul = ApiEndpoint::from_environment(ApiOwner::Consul).ok();
        let endpoints = Vec::from_iter([&self.api.endpoint].into_iter().chain(&consul));
        let mut failures = BTreeMap::<String, Vec<String>>::new();
        for ClientAnswer { item: Question { position, alloc, source }, result: logs } in answers {
            // Without the job, its secrets could not be hidden.
            let Some(of_alloc) = &alloc.job else { continue };
            let Some(job) = stored.job(of_alloc.origin) else { continue };
            let hider = (secret_values == SecretValues::Hidden).then(|| OutputHider::for_job(&job));
            let mut quoter = AllocQuoter { endpoints: &endpoints, hider, alloc: &alloc.id };
            let checks = self.checks.of(&alloc.id).into_iter().flat_map(|checks| checks.unsound()).take(MOST_RESPONSES);
            let mut tasks = Vec::new();
            for (task, streams) in source.tasks.iter().zip(logs.iter().flatten()) {
                tasks.extend(quoter.quote_task(task, streams, runs::period(&stored, alloc, task, source.run)));
            }
            let responses = checks.filter_map(|check| quoter.quote_response(&check.name, &check.response));
            let quotes = Vec::from_iter(responses.chain(tasks));
            let region = JobModel::of(&job).region();
            if let Some(problem) = position.and_then(|position| report.problems.get_mut(position)) {
                problem.quote(quotes, region);
                if matches!(logs, Err(ClientFailure::Gone)) {
                    problem.note_deleted_logs(&alloc.id);
                }
            } else {
                report.rolled_back = RolledBackOutput::new(of_alloc.version, quotes, region, &alloc.job_key.namespace);
            }
            if let Err(reason) = logs {
                let is_disabled = |task: &&String| {
                    JobModel::of(&job).task(&alloc.task_group, task).is_some_and(|task| task.has_logs_disabled())
                };
                let words = match source.tasks.iter().find(is_disabled) {
                    Some(task) if reason == ClientFailure::Gone => format!("the task {task} has its logs disabled"),
                    _ => failure_words(reason, &stored.value(alloc.origin).read::<AllocDetails<'_>>().node_name),
                };
                failures.entry(words).or_default().push(job_name(&alloc.job_key));
            }
        }
        for (reason, jobs) in failures {
            notes.warn(format!("the output of {} is unknown, because {reason}", first_few(&jobs)));
        }
        report.limit_quotes(self.job.is_some() || report.condition.is_some());
        report.suggest_without_log(true);
        Ok(())
    }

    fn questions<'r>(&self, report: &DoctorReport, replay: &'r Replay, stored: &StoredValues<'_>) -> Vec<Question<'r>> {
        let of_problems = report.problems.iter().enumerate();
        let of_problems = of_problems.filter_map(|(at, problem)| Some((Some(at), problem.output_source()?.clone())));
        let rolled_back = self.job.as_ref().and_then(|job| rollback::output_source(job, replay.state(), stored));
        let mut seen = HashSet::new();
        let mut questions = Vec::new();
        for (position, source) in of_problems.chain(rolled_back.map(|source| (None, source))) {
            if let Some(alloc) = replay.state().alloc(&source.alloc)
                && seen.insert(&alloc.id)
            {
                questions.push(Question { position, alloc, source });
            }
        }
        questions
    }
}

fn failure_words(failure: ClientFailure, node: &str) -> String {
    let words = match failure {
        ClientFailure::Denied => "the token lacks the right \"read-logs\"",
        ClientFailure::Silent => &silence_in_words(&BTreeSet::from([node.to_owned()])),
        ClientFailure::Skipped => "too many other clients do not answer; name the job to see it",
        ClientFailure::Gone => "the client no longer has it",
        ClientFailure::Refused => "Nomad answers the request for it with an error",
        ClientFailure::OutOfTime => "other clients have used up the time; name the job to see it",
    };
    words.to_owned()
}

/// Returns the logs of each task of a question. A stream that the client refuses does not cost the other one.
fn logs_of(api: &NomadApi, question: &Question<'_>) -> Result<Vec<BothStreams<String>>, LiveError> {
    let mut logs = Vec::new();
    for task in &question.source.tasks {
        let stderr = end_of_log(api, question.alloc, task, "stderr")?;
        let stdout = match end_of_log(api, question.alloc, task, "stdout") {
            Err(error) if !error.is_timeout() && !stderr.trim().is_empty() => String::new(),
            other => other?,
        };
        logs.push(BothStreams { stderr, stdout });
    }
    Ok(logs)
}

fn end_of_log(api: &NomadApi, alloc: &Alloc, task: &str, stream: &str) -> Result<String, LiveError> {
    let read = |length: usize| {
        let path = ApiPath::of("client/fs/logs", &alloc.id.to_string(), "").in_namespace(&*alloc.job_key.namespace);
        let path = path.with("task", task).with("type", stream).with("plain", "true");
        api.bytes_of_client(&path.with("origin", "end").with("offset", &length.to_string()))
    };
    let tail = read(TAIL)?;
    let is_cut = tail.len() >= TAIL;
    let text = decode_log(&tail, is_cut);
    let has_lost_long_line = text.len() < TAIL / 2;
    if is_cut
        && (has_lost_long_line || needs_longer_read(&text))
        && let Ok(longer) = read(LONGEST_READ)
        && longer.len() > tail.len()
    {
        return Ok(decode_log(&longer, longer.len() >= LONGEST_READ));
    }
    Ok(text)
}
