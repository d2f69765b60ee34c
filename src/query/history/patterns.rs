//! Computes the pattern of an act, which all its repeats have in common. The functions named `blank…` erase the details
//! in which repeats can differ.

use std::cell::OnceCell;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::LazyLock;

use regex_lite::{Captures, Regex};

use crate::cluster::acts::issue::TaskIssue;
use crate::cluster::acts::{
    Act, ActSummary, Action, AllocAction, DeploymentAction, EvalAction, JobAction, JobPart, JobTarget, NodeTarget,
    ReportedIssue, RunEnding, ShortfallCause, ShortfallOutcome, ShortfallSummary, TaskRestart, parent_by_name,
};
use crate::cluster::words::{InstanceKind, length_class};
use crate::fsm::id::Id;

/// A pattern is a hash of an act without the details that each repeat has anew, such as IDs, versions and durations.
/// It is slow to compute, so each act gets its pattern on demand, and only once.
pub(super) struct ActPatterns<'a> {
    acts: &'a [Act],
    patterns: Vec<OnceCell<u64>>,
}

impl<'a> ActPatterns<'a> {
    pub fn new(acts: &'a [Act]) -> Self {
        ActPatterns { acts, patterns: vec![OnceCell::new(); acts.len()] }
    }

    pub fn at(&self, position: usize) -> u64 {
        *self.patterns[position].get_or_init(|| {
            let act = &self.acts[position];
            let mut action = act.action.clone();
            blank(&mut action);
            // Actions have no `Hash`, but their debug form has every field.
            hash_of(format!("{:?}", (action, &act.sender, act.effect, act.validity)))
        })
    }
}

/// The allocation, run or similar object that an act names. A repeat of the act can name a different one.
#[derive(PartialEq, Eq, Hash)]
pub(super) struct ActInstance {
    pub kind: InstanceKind,
    id: String,
}

impl ActInstance {
    pub fn of(act: &Act) -> Option<Self> {
        blank(&mut act.action.clone())
    }
}

fn instance(kind: InstanceKind, id: impl ToString) -> Option<ActInstance> {
    Some(ActInstance { kind, id: id.to_string() })
}

pub(super) fn hash_of(value: impl Hash) -> u64 {
    let mut hasher = DefaultHasher::new();
    value.hash(&mut hasher);
    hasher.finish()
}

/// Removes the details in which repeats can differ, and returns the instance that the action named.
fn blank(action: &mut Action) -> Option<ActInstance> {
    match action {
        Action::Job(target, action) => blank_job(target, action),
        Action::Alloc(part, action) => blank_alloc(part, action),
        Action::Eval(part, action) => {
            blank_eval(action);
            blank_part(InstanceKind::Evaluation, part)
        }
        Action::Deployment(part, action) => {
            blank_deployment(action);
            blank_part(InstanceKind::Deployment, part)
        }
        Action::Summary(_, ActSummary::Shortfall(shortfall)) => blank_shortfall(shortfall),
        Action::Summary(_, ActSummary::Restarted(restart)) => {
            restart.id.clear();
            restart.steps.clear();
            restart.nanos = None;
            restart.record = None;
            None
        }
        _ => None,
    }
}

fn blank_part(kind: InstanceKind, part: &mut JobPart) -> Option<ActInstance> {
    if let Some(parent) = part.job.as_ref().and_then(parent_by_name) {
        part.job = Some(parent);
    }
    instance(kind, std::mem::take(&mut part.id))
}

fn blank_node(node: &mut NodeTarget) -> Option<ActInstance> {
    node.name.clear();
    instance(InstanceKind::Node, std::mem::take(&mut node.id))
}

fn blank_job(target: &mut JobTarget, action: &mut JobAction) -> Option<ActInstance> {
    match action {
        JobAction::LostAllocs { node, allocs, is_absent, .. } => {
            allocs.fill(Id::default());
            // A system job stays absent from a node, so the reader needs its name.
            return if *is_absent { None } else { blank_node(node.as_mut()?) };
        }
        JobAction::BackOnNode { alloc, .. } => return instance(InstanceKind::Allocation, std::mem::take(alloc)),
        JobAction::LaunchedLate { seconds } => *seconds = length_class(*seconds),
        JobAction::RunEnded { ending, nanos, .. } => blank_ending(ending, nanos),
        JobAction::Launched | JobAction::LaunchForced | JobAction::Dispatched | JobAction::Collected => {}
        _ => return None,
    }
    let run = std::mem::replace(&mut target.key, target.parent.clone()?);
    instance(InstanceKind::Run, &run.id)
}

fn blank_alloc(part: &mut JobPart, action: &mut AllocAction) -> Option<ActInstance> {
    match action {
        // Somebody chose this allocation, or nothing shows that it belongs with any other.
        AllocAction::Stopped | AllocAction::Rescheduled | AllocAction::Restarted => return None,
        _ if part.job.is_none() => return None,
        AllocAction::Placed { name, replaces, .. } => {
            *replaces = Id::default();
            if part.job.as_ref().and_then(parent_by_name).is_some() {
                name.clear();
            }
        }
        AllocAction::Replaced { by } => *by = Id::default(),
        AllocAction::TaskRestart(TaskRestart { after, issue, .. }) => {
            if let Some(write) = after {
                write.index = 0;
            }
            if let Some(issue) = issue {
                blank_issue(issue);
            }
        }
        AllocAction::TaskIssue(ReportedIssue { what, .. }) => blank_issue(what),
        AllocAction::Ended { ending, nanos, .. } => blank_ending(ending, nanos),
        _ => {}
    }
    blank_part(InstanceKind::Allocation, part)
}

fn blank_ending(ending: &mut RunEnding, nanos: &mut Option<i64>) {
    *nanos = None;
    if let RunEnding::Failed(Some(issue)) = ending {
        blank_issue(&mut issue.what);
    }
}

fn blank_issue(issue: &mut TaskIssue) {
    if let Some(message) = issue.message_mut() {
        *message = error_pattern(message);
    }
}

/// Matches the details that each repeat of an error has anew. It also matches an image, which is in backticks, so that
/// the tag of an image is not taken for an ID.
static VARYING_DETAIL: LazyLock<Option<Regex>> = LazyLock::new(|| {
    const IMAGE: &str = "`[^` ]*`";
    const UUID: &str = r"\b[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}\b";
    const HEX_ID: &str = r"\b[0-9a-f]{8,}\b";
    const TIME: &str = r"\b(?:\d{4}[-/]\d\d[-/]\d\d[T ])?\d\d:\d\d:\d\d(?:\.\d+)?Z?\b";
    const DURATION: &str = r"\b(?:\d+(?:\.\d+)?(?:ns|us|µs|ms|s|m|h))+\b";
    const IPV4: &str = r"\b\d{1,3}(?:\.\d{1,3}){3}(?::\d+)?\b";
    const IPV6: &str = r"\[[0-9a-f]*:[0-9a-f:]+\](?::\d+)?";
    Regex::new(&[IMAGE, UUID, HEX_ID, TIME, DURATION, IPV4, IPV6].join("|")).ok()
});

/// Returns an error without its IDs, times, durations and addresses. Any other number stays, because it can be a status
/// code or part of a name.
fn error_pattern(message: &str) -> String {
    let Some(detail) = &*VARYING_DETAIL else { return message.to_owned() };
    let masked = |found: &Captures<'_>| if found[0].starts_with('`') { found[0].to_owned() } else { "…".to_owned() };
    detail.replace_all(message, masked).into_owned()
}

fn blank_eval(action: &mut EvalAction) {
    action.waits_until = None;
    if let Some(answer) = &mut action.answer {
        answer.placed.fill(Id::default());
        answer.stopped.fill(Id::default());
    }
}

fn blank_deployment(action: &mut DeploymentAction) {
    match action {
        DeploymentAction::Started { version } | DeploymentAction::Reverted { to: version } => *version = 0,
        // Nomad's description of a rollback has the version in it.
        DeploymentAction::Ended { description, .. } => description.retain(|letter| !letter.is_ascii_digit()),
        _ => {}
    }
}

fn blank_shortfall(shortfall: &mut ShortfallSummary) -> Option<ActInstance> {
    shortfall.times = 0;
    shortfall.has_varied = false;
    if let ShortfallOutcome::Lasted { nanos: Some(nanos) } = &mut shortfall.outcome {
        *nanos = length_class(*nanos / 1_000_000_000);
    }
    match shortfall.cause.as_mut()? {
        ShortfallCause::Drain(node) | ShortfallCause::LostNode(node) => blank_node(node),
        ShortfallCause::Deployment { version, .. } => instance(InstanceKind::Deployment, std::mem::take(version)),
        ShortfallCause::StoppedByScheduler(id)
        | ShortfallCause::Preemption(id)
        | ShortfallCause::Request(id)
        | ShortfallCause::Failure(id)
        | ShortfallCause::Restart(id)
        | ShortfallCause::End(id)
        | ShortfallCause::FailedChecks(id) => instance(InstanceKind::Allocation, std::mem::take(id)),
    }
}

#[cfg(test)]
mod tests {
    use super::error_pattern;

    #[test]
    fn errors_are_repeats_only_if_they_differ_in_ids_times_and_addresses() {
        for (first, second, are_repeats) in [
            ("read tcp 10.0.0.1:40112->10.0.0.9:443: reset", "read tcp 10.0.3.7:51870->10.0.0.9:443: reset", true),
            (
                "open /alloc/7bf19917-abcd-4e01-8a6f-0123456789ab/x",
                "open /alloc/0c1d2e3f-1234-4e01-bbbb-ffffffffffff/x",
                true,
            ),
            (
                "container deadbeef exited at 11:04:38 after 1.5s",
                "container 90092d9e exited at 11:05:14 after 12s",
                true,
            ),
            ("Failed to pull `web:1`: manifest unknown", "Failed to pull `web:1`: connection refused", false),
            ("Failed to pull `web:1`: manifest unknown", "Failed to pull `web:2`: manifest unknown", false),
            ("Failed to pull `web:deadbeef`", "Failed to pull `web:90092d9e`", false),
            ("get release-2.txt: not found", "get release-3.txt: not found", false),
            ("missing nomad/jobs/db1", "missing nomad/jobs/db2", false),
            ("failed with status=403", "failed with status=503", false),
            ("2027-01-04T16:31:35.1Z [::1]:4001 1m30s", "2027-01-05T01:02:03Z [fd00::2]:4002 250ms", true),
            ("bad response code: 503", "bad response code: 403", false),
            ("open /alloc/7bf19917/a.conf: denied", "open /alloc/7bf19917/b.conf: denied", false),
        ] {
            assert_eq!(error_pattern(first) == error_pattern(second), are_repeats, "{first} / {second}");
        }
    }
}
