//! What to say of a job, a node or a volume that has no open problem.

use super::checked_job::{CheckedJob, TO_WARN};
use super::checks::deployment_reverted;
use super::condition::{JobCondition, JobProgress};
use super::supply::Supply;
use super::view::{ClusterView, Occasion};
use super::{Doctor, DoctorReport, Mark, ProblemObject};
use crate::acts::object::ObjectKind;
use crate::acts::{Act, Action, JobAction, JobEdit, NodeAction, Rollback, Subject, job_name};
use crate::fsm::state::State;
use crate::fsm::table::TableName;
use crate::types::JobKey;
use crate::words::{Tense, counted, first_few, times};

pub struct Health {
    /// `web`, `node birch`.
    name: String,
    kind: ProblemObject,
    state: HealthState,
    /// Only a replay knows it.
    job: Option<JobProgress>,
}

enum HealthState {
    /// Since this moment, or since the end of its last problem.
    Healthy { since: Mark, detail: Option<String> },
    /// What follows the name.
    Other(String),
}

impl Doctor<'_> {
    /// `None` for something that no longer exists, or that has no health.
    #[doc(hidden)]
    pub fn health(&self, subject: &Subject, state: &State) -> Option<Health> {
        let cluster =
            &ClusterView::new(state, &self.tracker, &self.stored, &self.reader.senders, self.now, Occasion::Entry);
        match subject {
            Subject::Job(key) => {
                let (condition, state) = of_job(cluster, key)?;
                let row = cluster.state.job(key)?;
                let job = Some(JobProgress { condition, version: row.version, submitted: row.job_modify_index });
                Some(Health { name: job_name(key), kind: ProblemObject::Job, state, job })
            }
            Subject::Node(id, _) => {
                let node = cluster.node(id)?;
                let arrival = node.tracked.last_arrival().map_or(self.now.at_the_latest(), |turn| turn.at);
                let state = match node.row.status.as_str() {
                    "ready" => HealthState::Healthy {
                        since: arrival,
                        detail: Some(format!(
                            "it has {}",
                            counted(cluster.tracker.allocs_on(id).count(), "allocation")
                        )),
                    },
                    status if node.is_down() => HealthState::Other(format!("was drained, and is {status}")),
                    status => HealthState::Other(format!("is {status}")),
                };
                Some(Health {
                    name: format!("node {}", node.tracked.name),
                    kind: ProblemObject::Node,
                    state,
                    job: None,
                })
            }
            Subject::Object(volume) => {
                state.row(volume.kind.table(), &volume.key)?;
                let holders = match volume.kind {
                    ObjectKind::CsiVolume => Vec::from_iter(
                        cluster.tracker.storage.claims(&volume.key).map(|(id, claim)| claim.holder(id, cluster)),
                    ),
                    ObjectKind::HostVolume => {
                        let own = state.row(TableName::HostVolumes, &volume.key)?.host_volume()?;
                        let allocs = cluster.tracker.allocs_on(&own.node_id).filter_map(|id| state.alloc(id));
                        let mut holders =
                            Vec::from_iter(allocs.filter_map(|alloc| cluster.host_volume_holder(alloc, &own.name)));
                        holders.sort();
                        holders
                    }
                    _ => return None,
                };
                let words = if holders.is_empty() {
                    "is not in use".to_owned()
                } else {
                    format!("is held by {}", first_few(&holders))
                };
                Some(Health {
                    name: format!("volume {}", volume.name),
                    kind: ProblemObject::Volume,
                    state: HealthState::Other(words),
                    job: None,
                })
            }
            Subject::Token(_, name) => {
                let words = "has no problem; --by shows the problems that it caused".to_owned();
                Some(Health {
                    name: format!("ACL token {name}"),
                    kind: ProblemObject::Token,
                    state: HealthState::Other(words),
                    job: None,
                })
            }
            _ => None,
        }
    }
}

fn of_job(cluster: &ClusterView<'_>, key: &JobKey) -> Option<(JobCondition, HealthState)> {
    let (job, tracked) = (cluster.state.job(key)?, cluster.tracker.job(key));
    let checked = CheckedJob::new(cluster, job);
    let is_between_runs = checked.unplaced_group().is_none() && checked.starting().all(|alloc| alloc.is_between_runs());
    let is_short = checked.short_since().is_some() && !is_between_runs;
    let supply = Supply::of(job, tracked).map(|supply| supply.words(Tense::Present));
    // A new version has no deployment until the scheduler has seen it.
    let is_deploying = cluster.state.deployments_of(key).any(|deployment| deployment.is_active())
        || checked.pending_evals().any(|eval| eval.triggered_by == "job-register");
    let other = |words: &str| {
        HealthState::Other(supply.as_ref().map_or_else(|| words.to_owned(), |supply| format!("{words}: {supply}")))
    };
    Some(match tracked.allocs.complete {
        _ if job.is_parent() => {
            let runs = cluster.state.children(key).filter(|child| child.status != "dead").count();
            // A snapshot does not show the runs that were collected.
            let is_older = tracked.submitted.index <= cluster.tracker.replayed_from.index;
            let since = if is_older { cluster.tracker.replayed_from.at_the_latest() } else { tracked.submitted };
            let detail = Some(format!("{} under way", counted(runs, "run")));
            (JobCondition::Healthy, HealthState::Healthy { since, detail })
        }
        _ if job.status == "dead" => (JobCondition::Finished, other("has finished")),
        _ if is_deploying => (JobCondition::Deploying, other("is being deployed")),
        since if !is_short => {
            let since = since.unwrap_or(cluster.now.at_the_latest());
            let Some(rollback) = deployment_reverted::rollback(&checked) else {
                return Some((JobCondition::Healthy, HealthState::Healthy { since, detail: supply }));
            };
            let history = format!("it {}", (rollback.diagnose(&checked).text)(Tense::Past));
            let detail = Some(supply.map_or_else(|| history.clone(), |supply| format!("{supply}; {history}")));
            (JobCondition::RolledBack, HealthState::Healthy { since, detail })
        }
        _ => (JobCondition::Starting, other("is starting")),
    })
}

impl Health {
    /// From the acts of a job or a node in a ledger, in order. Its problems were recorded after the entry `examined`.
    pub fn of_acts(subject: &Subject, acts: &[Act], examined: Mark, now: Mark) -> Option<Self> {
        let (name, kind) = match subject {
            Subject::Job(key) => (job_name(key), ProblemObject::Job),
            Subject::Node(_, name) => (format!("node {name}"), ProblemObject::Node),
            _ => return None,
        };
        let is_change = |act: &&Act| match subject {
            Subject::Job(key) => {
                matches!(
                    act.on_job(key).as_deref(),
                    Some(JobAction::Registered(_) | JobAction::RegisteredOrUpdated(_) | JobAction::Changed(..))
                )
            }
            _ => match &act.action {
                Action::Node(_, NodeAction::Restored(change)) => change.how == Rollback::BroughtBack,
                action => matches!(action, Action::Node(_, NodeAction::Joined | NodeAction::Back)),
            },
        };
        // A node that was drained first can be down or gone without a problem.
        let mut statuses = acts.iter().filter_map(|act| match &act.action {
            Action::Node(_, NodeAction::Status(status)) => Some(status == &"ready"),
            Action::Node(_, NodeAction::Joined | NodeAction::Back | NodeAction::Rejoined { is_back: true, .. }) => {
                Some(true)
            }
            Action::Node(_, NodeAction::Purged | NodeAction::Collected) => Some(false),
            Action::Node(_, NodeAction::Restored(change)) => {
                Some(change.status.as_ref().is_some_and(|status| status == &"ready"))
            }
            _ => None,
        });
        if kind == ProblemObject::Node && statuses.next_back() != Some(true) {
            return None;
        }
        let mark = |act: &Act| Mark { index: act.at.index, time: act.at.time.map(|at| at.time), or_earlier: false };
        let changes = || acts.iter().filter(is_change).map(mark);
        let state = match changes().next_back() {
            Some(last) if now.since(last).is_some_and(|age| age < TO_WARN) => {
                HealthState::Other(format!("has no problem so far; it last changed at {}", words(last)))
            }
            _ => {
                // A job that was stopped or purged is healthy only since it was started again.
                let is_end = |act: &Act| {
                    let Subject::Job(key) = subject else { return false };
                    matches!(
                        act.on_job(key).as_deref(),
                        Some(
                            JobAction::Stopped
                                | JobAction::Purged
                                | JobAction::Collected
                                | JobAction::Changed(JobEdit::Stopped, _)
                        )
                    )
                };
                let first = acts
                    .rsplit(is_end)
                    .next()?
                    .iter()
                    .find(is_change)
                    .map(mark)
                    .filter(|first| first.index > examined.index);
                HealthState::Healthy { since: first.unwrap_or(examined.at_the_latest()), detail: None }
            }
        };
        Some(Health { name, kind, state, job: None })
    }

    /// `report` has the problems of this object alone.
    pub fn condition(&self, report: &DoctorReport) -> Option<JobCondition> {
        self.job?.condition(report)
    }

    /// `report` has the problems of this object alone. `None` if one is open, or could hide in missing evidence.
    pub fn sentence(&self, report: &DoctorReport) -> Option<String> {
        if !report.complete || report.problems.iter().any(|problem| problem.open) {
            return None;
        }
        Some(match &self.state {
            HealthState::Healthy { since, detail } => {
                let own = report.problems.iter().filter(|problem| problem.object_kind == self.kind);
                let since = own.filter_map(|problem| problem.until).fold(*since, Mark::max_by_entry);
                let detail = detail.as_ref().map(|detail| format!(": {detail}")).unwrap_or_default();
                format!("{} has been healthy since {}{detail}", self.name, words(since))
            }
            HealthState::Other(words) => format!("{} {words}", self.name),
        })
    }
}

fn words(Mark { index, time, or_earlier }: Mark) -> String {
    let time = time.map(|time| format!("{}, ", times::TimeStyle::Full.of(time))).unwrap_or_default();
    format!("{time}entry {index}{}", if or_earlier { " or earlier" } else { "" })
}
