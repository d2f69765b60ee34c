//! Reads the logs of failing tasks, and quotes them and the responses of failing checks. No decision depends on these
//! texts.
//!
//! `runs.rs` finds the run of a task that is to be quoted, and `rollback.rs` the allocation of a version that was
//! rolled back. `earlier.rs` finds a failure that is no longer a problem. `quoter.rs` makes the quotations.

mod earlier;
mod quoter;
mod rollback;
mod runs;

use std::collections::{BTreeMap, BTreeSet, HashSet};

use super::LiveCluster;
use super::api::{ApiEndpoint, ApiPath, LiveProgress, NomadApi};
use super::clients::{ClientAnswer, ClientFailure};
use super::failure::{ApiOwner, LiveError};
use crate::cluster::acts::job_name;
use crate::cluster::acts::revealed_values::SecretValues;
use crate::cluster::health::live_checks::silence_in_words;
use crate::cluster::health::stored::StoredValues;
use crate::cluster::model::JobModel;
use crate::cluster::words::{counted, first_few};
use crate::doctor::{CommandSource, DoctorReport, OutputSource, QuotedOutput, RolledBackOutput};
use crate::entry::body::details::AllocDetails;
use crate::error::Error;
use crate::fsm::row::Alloc;
use crate::replay::Replay;
use crate::replay::notes::Notes;
use crate::rows::LogBodies;
use crate::support::task_output::{BothStreams, LONGEST_READ, OutputHider, decode_log, needs_longer_read};
use quoter::AllocQuoter;

/// The output is read for at most this many problems.
const MAX_PROBLEMS: usize = 100;
/// The first request for a log reads this many bytes from its end.
const TAIL: usize = 8 << 10;
const MAX_RESPONSES: usize = 2;

/// What a failed allocation of the named job printed, if no open problem quotes it.
pub struct FailedAllocOutput {
    /// The ID of the allocation's job, which can be a run of the named one.
    pub job: String,
    pub output: Vec<QuotedOutput>,
    /// The command that prints the whole stream.
    pub next: String,
}

/// The part of the answer that gets a quotation.
#[derive(Clone, Copy)]
enum QuoteTarget {
    /// The problem at this position in the report.
    Problem(usize),
    RolledBack,
    EarlierFailure,
}

/// An allocation whose output is wanted.
struct OutputRequest<'r> {
    target: QuoteTarget,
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
    ) -> Result<Option<FailedAllocOutput>, Error> {
        let bodies = LogBodies::of(&replay.evidence);
        let stored = StoredValues::new(&bodies);
        let mut requests = self.requests(report, replay, &stored);
        if requests.len() > MAX_PROBLEMS {
            let more = counted(requests.split_off(MAX_PROBLEMS).len(), "further problem");
            notes.warn(format!("the output for {more} was not read; name a job to see its own"));
        }
        let node_of = |request: &OutputRequest<'_>| request.alloc.node_id.to_string();
        let answers =
            self.api.ask_clients("logs of clients", &requests, node_of, |request| logs_of(&self.api, request))?;
        self.api.report(LiveProgress::Done);
        // This sends no request. It only gives the token for Consul, which a task can print too.
        let consul = ApiEndpoint::from_environment(ApiOwner::Consul).ok();
        let endpoints: Vec<_> = [&self.api.endpoint].into_iter().chain(&consul).collect();
        let mut failures = BTreeMap::<String, Vec<String>>::new();
        let mut earlier = None;
        let mut has_quotes = false;
        for ClientAnswer { item: OutputRequest { target, alloc, source }, result: logs } in answers {
            // Without the job, its secrets could not be hidden.
            let Some(alloc_job) = &alloc.job else { continue };
            let Some(job) = stored.job(alloc_job.origin) else { continue };
            if source.tasks.iter().any(|task| JobModel::of(&job).task(&alloc.task_group, task).is_none()) {
                let reason = "its job was not read, so its secrets could not be hidden";
                failures.entry(reason.to_owned()).or_default().push(job_name(&alloc.job_key));
                continue;
            }
            let hider = (secret_values == SecretValues::Hidden).then(|| OutputHider::for_job(&job));
            let mut quoter = AllocQuoter { endpoints: &endpoints, hider, alloc: &alloc.id };
            let checks = self.checks.of(&alloc.id).into_iter().flat_map(|checks| checks.unsound()).take(MAX_RESPONSES);
            let mut tasks = Vec::new();
            for (task, streams) in source.tasks.iter().zip(logs.iter().flatten()) {
                tasks.extend(quoter.quote_task(task, streams, runs::period(&stored, alloc, task, source.run)));
            }
            let responses = checks.filter_map(|check| quoter.quote_response(&check.name, &check.response));
            let quotes: Vec<_> = responses.chain(tasks).collect();
            let region = JobModel::of(&job).region();
            let command = QuotedOutput::logs_command(&quotes, region, &alloc.job_key.namespace);
            let next = command.map(|command| command.line());
            has_quotes |= !quotes.is_empty();
            match target {
                QuoteTarget::Problem(position) => {
                    let Some(problem) = report.problems.get_mut(*position) else { continue };
                    problem.quote(quotes, region);
                    if matches!(logs, Err(ClientFailure::Gone)) {
                        problem.note_deleted_logs(&alloc.id);
                    }
                }
                QuoteTarget::RolledBack => {
                    report.answer.rolled_back =
                        next.map(|next| RolledBackOutput { version: alloc_job.version, output: quotes, next });
                }
                QuoteTarget::EarlierFailure => {
                    earlier =
                        next.map(|next| FailedAllocOutput { job: alloc.job_key.id.to_string(), output: quotes, next });
                }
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
        if let Some(job) = &self.job
            && !has_quotes
            && failures.is_empty()
            && report.answer.gate.is_none()
        {
            let reason = if requests.is_empty() {
                earlier::reason_for_no_source(job, replay.state())
            } else {
                "none could be found"
            };
            notes.note(format!("no output of {} is quoted, because {reason}", job_name(job)));
        }
        for (reason, jobs) in failures {
            notes.warn(format!("the output of {} is unknown, because {reason}", first_few(&jobs)));
        }
        let earlier_quotes = earlier.as_mut().map(|failure| failure.output.as_mut_slice()).unwrap_or_default();
        report.limit_quotes(self.job.is_some() || report.answer.condition.is_some(), earlier_quotes);
        report.suggest(CommandSource::Cluster { has_output: true });
        Ok(earlier)
    }

    /// Chooses the allocations to quote, each at most once.
    fn requests<'r>(
        &self,
        report: &DoctorReport,
        replay: &'r Replay,
        stored: &StoredValues<'_>,
    ) -> Vec<OutputRequest<'r>> {
        let mut sources = Vec::new();
        for (position, problem) in report.problems.iter().enumerate() {
            if let Some(source) = problem.output_source() {
                sources.push((QuoteTarget::Problem(position), source.clone()));
            }
        }
        if let Some(job) = &self.job
            && let Some(source) = rollback::output_source(job, replay.state(), stored)
        {
            sources.push((QuoteTarget::RolledBack, source));
        }
        let mut seen = HashSet::new();
        let mut requests = Vec::new();
        for (target, source) in sources {
            if let Some(alloc) = replay.state().alloc(&source.alloc)
                && seen.insert(&alloc.id)
            {
                requests.push(OutputRequest { target, alloc, source });
            }
        }
        let quoted: Vec<_> = requests.iter().map(|request| request.alloc).collect();
        // When the user waits for one deploy, earlier failures do not explain its result.
        if report.answer.gate.is_none()
            && let Some(job) = &self.job
            && let Some(source) = earlier::output_source(job, self.asked_id.as_deref(), &quoted, replay.state(), stored)
            && let Some(alloc) = replay.state().alloc(&source.alloc)
            && seen.insert(&alloc.id)
        {
            requests.push(OutputRequest { target: QuoteTarget::EarlierFailure, alloc, source });
        }
        requests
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

/// Reads the logs of each task of a request. If only stdout is refused, stderr is still returned unless it is blank.
fn logs_of(api: &NomadApi, request: &OutputRequest<'_>) -> Result<Vec<BothStreams<String>>, LiveError> {
    let mut logs = Vec::new();
    for task in &request.source.tasks {
        let stderr = end_of_log(api, request.alloc, task, "stderr")?;
        let stdout = match end_of_log(api, request.alloc, task, "stdout") {
            Err(error) if !error.is_timeout() && !stderr.trim().is_empty() => String::new(),
            other => other?,
        };
        logs.push(BothStreams { stderr, stdout });
    }
    Ok(logs)
}

/// Reads the end of a log, and asks again for more if that part is too short to quote from.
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
