//! What is wrong with jobs, nodes and the cluster, since when, and what led to it.
//!
//! [`Doctor`] subscribes to a replay, and examines what each entry touched. The work has these layers, and a layer
//! imports only from those above it.
//!
//! | folder | its question |
//! | --- | --- |
//! | `cluster/` | What does the cluster look like now, and what do its errors say? |
//! | `settings/` | Which setting of a job explains what Nomad does? |
//! | `types/` | In which terms is a symptom described? |
//! | `checks/` | Which symptoms are there? |
//! | `severity/` | Should somebody act now? |
//! | `causes/` | Which act explains a symptom, and how surely? |
//! | `problems/` | What do outputs and ledgers get to know about a problem? |
//! | `advice/` | What should a person do? |
//! | `endings/` | Which act ended a problem, if any did? |
//! | `episodes/` | When does a problem begin, change and end? |
//! | `incidents/` | Which problems belong together? |
//! | `status/` | How is a job or a node doing, apart from its problems? |
//! | `view/` | How is it said? |
//! | `gate/` | Does a deploy work? |
//!
//! `continuation.rs` lets a doctor go on where an earlier one stopped, and `watch.rs` follows a growing log.
//! `limits.rs` says what partial evidence has left unchecked, and `server_files.rs` examines the files beside the log.

mod advice;
mod causes;
mod checks;
mod cluster;
mod continuation;
mod endings;
mod episodes;
#[cfg(feature = "live")]
mod gate;
mod incidents;
mod limits;
mod problems;
mod server_files;
mod settings;
mod severity;
mod status;
mod types;
mod view;
mod watch;

use std::sync::Arc;
use std::time::Duration;

use crate::cluster::acts::revealed_values::SecretValues;
use crate::cluster::acts::{ActReader, Scope, Subject, decode, is_launch};
use crate::cluster::coverage::topics;
pub use crate::cluster::health::Mark;
use crate::cluster::health::TrackedRequest;
#[doc(hidden)]
pub use crate::cluster::health::live_checks::LiveChecks;
use crate::cluster::health::outages::ShortfallQueue;
use crate::cluster::health::stored::StoredValues;
use crate::cluster::health::thresholds::RECENT_ELECTIONS;
use crate::cluster::health::timeline::JobAvailability;
use crate::cluster::model::scheduler::SchedulerRules;
use crate::entry::message::Message;
use crate::evidence::server_files::ServerFiles;
use crate::evidence::snapshot::SnapshotInfo;
use crate::evidence::{Evidence, Record};
use crate::fsm::state::State;
use crate::replay::clock::{self, EntryTime};
use crate::replay::{Rebased, Replay, Replayed, Subscriber};
use crate::rows::Bodies;
use crate::types::{Index, JobKey, Term};
pub(crate) use advice::final_pass;
pub use causes::cause::{CauseBasis, ProblemCause};
#[cfg(test)]
pub(crate) use checks::CheckId;
pub(crate) use checks::EndingSign;
pub use cluster::errors::ExternalSystem;
use cluster::targets::{self, CheckTarget};
use cluster::tracker::Tracker;
use cluster::view::{ChangeSource, ClusterView};
pub(crate) use episodes::DescriptionSource;
pub(crate) use episodes::RecordedProblems;
pub(crate) use episodes::revisions::ProblemRevision;
use episodes::revisions::Revisions;
use episodes::schedule::{Agenda, Schedule};
use episodes::{CheckGap, Episodes};
#[cfg(feature = "live")]
pub(crate) use gate::moment::DeployMoment;
#[cfg(feature = "live")]
pub(crate) use gate::rules::{GateClock, GateMemory, judge as judge_deploy};
#[cfg(feature = "live")]
pub(crate) use gate::submission::SubmissionReceipt;
pub use incidents::Incident;
pub(crate) use incidents::page_id;
pub(crate) use limits::DoctorQuestion;
#[doc(hidden)]
pub use problems::headline::ViewHeadline;
#[doc(hidden)]
pub use problems::hint::ProblemHint;
pub(crate) use problems::identity::ProblemKey;

#[doc(hidden)]
pub use problems::node_table::{NodeTable, NodeTableRow};
#[doc(hidden)]
pub use problems::output::{OutputOrigin, QuotedOutput, RolledBackOutput};
#[cfg(feature = "live")]
pub(crate) use problems::output::{OutputSource, QuotedRun};
pub use problems::problem::{Problem, ProblemShortfall, ProblemStage};
#[doc(hidden)]
pub use problems::reasoning::JudgedCandidate;
pub(crate) use problems::record::ProblemRecord;
pub use problems::repair::ProblemRepair;
#[doc(hidden)]
pub use problems::repair::RepairKind;
pub(crate) use problems::running_counts::RunningCounts;
pub(crate) use problems::wrong_count;
use status::StatusLog;
pub(crate) use status::gaps::{EndEvidence, StateGap};
pub(crate) use status::stops::{JobStop, StopLog};
pub(crate) use status::{HealthStatus, IdleAct, IdleReason, StatusChange};
#[doc(hidden)]
pub use types::period::Period;
pub(crate) use types::period::{Length, SECOND};
pub use types::terms::{ProblemEvidence, ProblemObject, ProblemSeverity};
#[doc(hidden)]
pub use view::attribution::{AttributionWords, CauseAttribution};
#[doc(hidden)]
pub use view::clock::ViewClock;
pub(crate) use view::command_source::CommandSource;
#[doc(hidden)]
pub use view::ending::EndingView;
#[doc(hidden)]
pub use view::gate_verdict::{GateOutcome, GateVerdict};
#[doc(hidden)]
pub use view::incident::{IncidentView, ProblemView};
#[doc(hidden)]
pub use view::lookup::IdPrefix;
#[doc(hidden)]
pub use view::repeats::RepeatSummary;
pub use view::report::DoctorReport;
pub(crate) use view::summary::StatusSummary;
#[doc(hidden)]
pub use view::summary::{JobCondition, StatusDetail, StatusWords};
#[doc(hidden)]
pub use view::totals::ProblemTotals;
#[doc(hidden)]
pub use watch::IncidentWatch;

/// Once in this many entries, the doctor forgets what it knows of deleted jobs and nodes.
const SWEEP_ENTRIES: u64 = 4096;

/// Finds the problems in a replay. Its memory follows what is alive, apart from the resolved problems.
pub struct Doctor<'b> {
    /// Reads the fields that the state's rows leave in the log.
    stored: StoredValues<'b>,
    reader: ActReader<'b>,
    /// What the checks need to know of the past.
    tracker: Tracker,
    /// The problems that are open, and those that have ended since they were last forgotten.
    episodes: Episodes,
    now: Mark,
    /// `None` unless somebody wants status summaries.
    statuses: Option<StatusLog>,
    /// `None` unless somebody wants the times in which jobs were stopped.
    pub(crate) stops: Option<StopLog>,
    snapshots: Vec<SnapshotInfo>,
    schedule: Schedule,
    /// True once the replay has handed over its first state.
    has_base: bool,
    /// True if the doctor has taken over the memory in a checkpoint.
    has_resumed: bool,
    /// True if the evidence lacks some tables or rows, as a printed state or a running cluster can.
    has_partial_state: bool,
}

impl<'b> Doctor<'b> {
    /// Returns a doctor for a replay that has not run yet.
    pub fn new(replay: &Replay, bodies: &'b dyn Bodies) -> Self {
        // The entries before the base can use tokens that are older than the log.
        let mut stored = StoredValues::new(bodies);
        let mut tracker = Tracker::default();
        stored.scheduler = SchedulerRules::of(replay.chosen.rules.version);
        stored.learn_variables(replay.state());
        tracker.load_tokens(replay.state(), &stored);
        Doctor {
            stored,
            reader: ActReader::of_log(replay, bodies, Scope::Cluster),
            tracker,
            episodes: Episodes::default(),
            now: Mark::default(),
            statuses: None,
            stops: None,
            snapshots: snapshots_of(&replay.evidence),
            schedule: Schedule::default(),
            has_base: false,
            has_resumed: false,
            has_partial_state: replay.state().coverage().is_some(),
        }
    }

    /// Decides whether causes show the secret values that an update changed. The replay must not have run yet. A doctor
    /// whose problems reach a metric or a ledger must not show them.
    #[doc(hidden)]
    pub fn set_secret_values(&mut self, values: SecretValues) {
        self.stored.secret_values = values;
    }

    /// Returns the last entry or snapshot that was examined.
    pub fn now(&self) -> Mark {
        self.now
    }

    /// Returns the resolved problems and the open ones. `state` is that of the replay.
    pub fn problems(&self, state: &State) -> Vec<Problem> {
        let mut problems = self.problems_after(Duration::ZERO, state, DescriptionSource::Checks);
        final_pass(&mut problems);
        problems.into_iter().map(|problem| problem.render(self.now)).collect()
    }

    /// Returns the problems as they would be after `quiet` passes without a new entry. They have yet to be weighed
    /// against each other by [`final_pass`]. This changes nothing, so what the doctor says of an entry never depends on
    /// when that was read.
    pub(crate) fn problems_after(
        &self,
        quiet: Duration,
        state: &State,
        source: DescriptionSource,
    ) -> Vec<ProblemRecord> {
        let now = self.now.after(quiet);
        self.episodes.problems(&self.cluster_at(now, state), &self.schedule.outstanding(now), source)
    }

    /// Returns the availability of each service and system job that is not stopped, in no order.
    pub(crate) fn availabilities<'s>(
        &'s self,
        state: &'s State,
    ) -> impl Iterator<Item = (&'s JobKey, JobAvailability)> {
        let availability = |job: &JobKey| JobAvailability::of(&self.tracker.health.job(job).timeline);
        let judged = state.jobs().filter(|job| topics::can_judge_health(job, state.coverage()));
        judged.filter_map(move |job| Some((&job.key, availability(&job.key)?)))
    }

    /// Returns the last snapshot that the doctor had to take its state from.
    pub(crate) fn replayed_from(&self) -> Index {
        self.tracker.health.replayed_from.index
    }

    /// Returns how many leaders were elected in the hour before `now`, as far as the entries show.
    pub(crate) fn elections_in_last_hour(&self, now: Mark) -> usize {
        self.tracker.recent_elections.iter().filter(|at| now.is_within(RECENT_ELECTIONS, **at)).count()
    }

    /// From now on, notes each change in the facts of a problem, and in the status of a job or a node.
    pub(crate) fn keep_revisions(&mut self) {
        self.episodes.revisions = Some(Revisions::default());
        self.statuses = Some(StatusLog::default());
    }

    pub(crate) fn take_statuses(&mut self) -> Vec<StatusChange> {
        self.statuses.as_mut().map(|log| std::mem::take(&mut log.changes)).unwrap_or_default()
    }

    /// From now on, passes each shortfall of a service to a history, which then needs no record of its own.
    pub(crate) fn share_shortfalls(&mut self, queue: ShortfallQueue) {
        self.tracker.health.listener = Some(queue);
    }

    /// Takes the results of the health checks of a running cluster. The replay must not have run yet.
    pub(crate) fn know_checks(&mut self, checks: Option<Arc<LiveChecks>>) {
        self.tracker.health.live_checks = checks;
    }

    /// From now on, follows the status of the subject, so that [`Doctor::summary`] can answer.
    pub(crate) fn watch(&mut self, subject: &Subject) {
        self.statuses = match subject {
            Subject::Job(key) => Some(StatusLog::of(CheckTarget::Job(key.clone()))),
            Subject::Node(id, _) => Some(StatusLog::of(CheckTarget::Node(id.clone()))),
            _ => None,
        };
    }

    /// Returns what is true of the watched subject apart from its problems. `state` is that of the replay.
    pub(crate) fn summary(&mut self, subject: Subject, state: &State) -> Option<StatusSummary> {
        let status = self.take_statuses().pop().map(|change| change.status);
        let cluster = self.cluster_at(self.now, state);
        if self.gap_of(&subject, state) == CheckGap::OwnSymptoms {
            return None;
        }
        cluster.state.known(|| StatusSummary::in_cluster(subject, status, &cluster))?
    }

    fn is_taken_down(&self, job: &JobKey, state: &State) -> bool {
        let cluster = self.cluster_at(self.now, state);
        cluster.state.known(|| status::derive::of_job(job, &cluster).is_taken_down()) == Some(true)
    }

    /// Returns what the gate needs to know of a job, or `None` if the evidence lacks the job or one of its tables.
    #[cfg(feature = "live")]
    pub(crate) fn deploy_moment(&self, key: &JobKey, state: &State) -> Option<DeployMoment> {
        let is_whole = topics::OF_EVERY_JOB.iter().all(|topic| topic.can_judge(key, state.coverage()));
        if !is_whole || !self.stored.was_all_readable() {
            return None;
        }
        let row = state.job(key)?;
        let cluster = self.cluster_at(self.now, state);
        let job = cluster::job::CheckedJob::new(&cluster, row);
        Some(DeployMoment::of(&job, &self.problems(state), self.now.time?))
    }

    pub(crate) fn take_revisions(&mut self) -> Vec<ProblemRevision> {
        self.episodes.revisions.as_mut().map(|revisions| std::mem::take(&mut revisions.list)).unwrap_or_default()
    }

    pub fn forget_resolved(&mut self) {
        self.episodes.forget_resolved();
    }

    /// Returns false if the body of a row could not be read, or the evidence lacks rows, so that a check may have
    /// missed something.
    pub fn is_complete(&self) -> bool {
        self.stored.was_all_readable() && !self.has_partial_state
    }

    /// Returns the cluster as the checks see it, for a question between two entries.
    fn cluster_at<'s>(&'s self, now: Mark, state: &'s State) -> ClusterView<'s> {
        ClusterView::new(state, &self.tracker, &self.stored, &self.reader.senders, now, ChangeSource::Entry)
    }

    fn advance(&mut self, index: Index, time: Option<EntryTime>) {
        self.now = Mark { index, time: time.map(|at| at.time).or(self.now.time), or_earlier: false };
    }

    /// Runs the checks on the targets that are due, and updates only the counts of the postponed jobs.
    fn examine(&mut self, Agenda { due, postponed }: Agenda, state: &State, change_source: ChangeSource) {
        for target in &due {
            if let CheckTarget::Job(key) = target {
                self.tracker.health.settle(key, state);
            }
        }
        let cluster =
            ClusterView::new(state, &self.tracker, &self.stored, &self.reader.senders, self.now, change_source);
        for target in &due {
            examine_target(target, &cluster, &mut self.episodes, &mut self.schedule);
            if let Some(dead) = self.episodes.dead_namesake(target, &cluster) {
                examine_target(&dead, &cluster, &mut self.episodes, &mut self.schedule);
            }
        }
        for target in std::mem::take(&mut self.episodes.unjudged) {
            self.schedule.recheck_soon(&target, self.now);
        }
        let postponed: Vec<_> = postponed.into_iter().map(CheckTarget::Job).collect();
        for target in &postponed {
            self.episodes.count(target, &cluster);
        }
        self.episodes.release_nodes(&cluster);
        if let Some(stops) = &mut self.stops {
            for target in due.iter().chain(&postponed) {
                stops.examine(target, &cluster);
            }
        }
        if let Some(statuses) = &mut self.statuses {
            for target in due.iter().chain(&postponed) {
                let is_status_known = cluster.state.known(|| statuses.note(target, &cluster)).is_some();
                if !is_status_known {
                    self.episodes.gaps.insert(target.clone(), CheckGap::OwnSymptoms);
                }
            }
        }
        self.episodes.revise(&ClusterView { change_source: ChangeSource::Entry, ..cluster }, &due);
    }

    /// Takes the state of a snapshot or a restored backup.
    fn load(&mut self, state: &State, index: Index) {
        self.stored.learn_variables(state);
        self.stored.copies.clone_from(&state.job_copies);
        let last_entry = self.tracker.health.now();
        let snapshot = self.snapshots.iter().find(|snapshot| snapshot.index == index);
        // These are the sources of the state's time, the best first.
        let of_entry = if last_entry.index == index { last_entry.time } else { None };
        let of_snapshot = snapshot.and_then(clock::taken_at).map(|at| at.time);
        let of_allocs = || Mark::at(index, state.allocs().map(|alloc| alloc.modify_time).max()?).time;
        let time = of_entry.or(of_snapshot).or(self.now.time).or_else(of_allocs);
        self.now = Mark { index, time, or_earlier: false };
        if let Some(statuses) = &mut self.statuses {
            statuses.is_after_gap = last_entry.index != index;
        }
        self.tracker.load(state, &self.stored, self.now);
        if let Some(snapshot) = snapshot {
            self.tracker.voters.load(snapshot);
        }
    }

    fn examine_all(&mut self, state: &State, change_source: ChangeSource) {
        let mut due = targets::all(state, &self.tracker);
        due.extend(self.episodes.targets());
        if let Some(statuses) = &self.statuses {
            due.extend(statuses.removed_targets(state, &self.tracker.health));
        }
        self.schedule.all_examined();
        self.examine(Agenda { due, postponed: Vec::new() }, state, change_source);
    }
}

/// Runs the checks on one target. If one of them waits for a time, the target is examined again then.
fn examine_target(target: &CheckTarget, cluster: &ClusterView<'_>, episodes: &mut Episodes, schedule: &mut Schedule) {
    episodes.examine(target, cluster);
    if let Some(time) = cluster.recheck.take() {
        schedule.recheck(time, target);
    }
}

fn snapshots_of(evidence: &Evidence) -> Vec<SnapshotInfo> {
    evidence.snapshots.iter().map(|snapshot| snapshot.info().clone()).collect()
}

/// Returns which acts to read from an entry. The doctor needs what people did, the failures of deployments, and
/// periodic launches. Other acts of a job's scope are slow to read.
fn scope_for(message: Option<&Message<'_>>) -> Scope {
    match message {
        Some(Message::DeploymentStatusUpdate(_) | Message::DeploymentAllocHealth(_)) => Scope::Job,
        Some(Message::JobRegister(register)) if register.job.as_ref().is_some_and(is_launch) => Scope::Job,
        _ => Scope::Cluster,
    }
}

impl Subscriber for Doctor<'_> {
    fn refreshed(&mut self, evidence: &Arc<Evidence>) {
        self.reader.refreshed(evidence);
        self.snapshots = snapshots_of(evidence);
    }

    fn server_files(&mut self, files: &ServerFiles, state: &State) {
        self.examine_files(files, state);
    }

    fn wants_unreplayed(&self) -> bool {
        true
    }

    fn unreplayed(&mut self, record: &Record<'_>) {
        // If no later snapshot bridges this hole in the log, the tracker must go on fitting the last state.
        if self.has_base && self.snapshots.iter().all(|taken| taken.index < record.index) {
            return;
        }
        let entry_time = EntryTime::of_record(record).map(|at| at.time);
        let time = entry_time.or(self.tracker.health.now().time);
        self.tracker.advance(Mark { index: record.index, time, or_earlier: false });
        let message = decode(record);
        self.stored.variables.learn_entry(record.data);
        self.reader.scope = scope_for(message.as_ref());
        self.reader.unreplayed(record);
        self.tracker.note_acts(self.reader.acts.drain(..), entry_time.is_some());
        let request = |message| TrackedRequest { message, data: record.data, state: None, stored: &self.stored };
        self.tracker.unreplayed(record, message.as_ref().map(request), &self.reader.senders);
    }

    fn base(&mut self, state: &State, index: Index, term: Term) {
        self.reader.base(state, index, term);
        if !std::mem::replace(&mut self.has_base, true) {
            self.load(state, index);
            self.examine_all(state, ChangeSource::Snapshot);
        }
    }

    fn rebase(&mut self, rebased: Rebased<'_>) {
        self.reader.rebase(rebased);
        self.load(rebased.state, rebased.index);
        self.examine_all(rebased.state, ChangeSource::Snapshot);
    }

    fn restore(&mut self, restored: Rebased<'_>) {
        self.reader.restore(restored);
        let mut restore = self.tracker.health.compare_with_backup(restored.before, restored.state);
        self.load(restored.state, restored.index);
        self.tracker.restored = Some(self.now);
        if restored.before.jobs().next().is_none() {
            // A cluster without jobs is being rebuilt. Whatever is wrong in its backup was wrong before.
            self.examine_all(restored.state, ChangeSource::Snapshot);
        } else {
            restore.at = self.now;
            self.tracker.health.restore = Some(restore);
            self.examine_all(restored.state, ChangeSource::Restore);
        }
        let brought_back = restored.state.nodes().filter(|node| restored.before.node(&node.id).is_none());
        self.tracker.restored_nodes = brought_back.map(|node| node.id.clone()).collect();
    }

    fn entry(&mut self, entry: Replayed<'_>) {
        let time = EntryTime::of(&entry);
        self.advance(entry.record.index, time);
        self.reader.scope = scope_for(entry.message.and_then(|message| message.as_ref().ok()));
        self.reader.entry(entry);
        self.stored.variables.learn_entry(entry.record.data);
        self.stored.copies.clone_from(&entry.state.job_copies);
        self.tracker.entry(&entry, self.now, &self.stored, &self.reader.senders);
        self.tracker.note_acts(self.reader.acts.drain(..), time.is_some());
        if self.now.index.0.is_multiple_of(SWEEP_ENTRIES) {
            self.reader.forget_unused(entry.state, self.now.index, |_| false);
            self.stored.forget_unused_demands(entry.state);
            self.tracker.forget_old();
            self.episodes.forget_old(&self.tracker.health);
        }
        let outdated = self.episodes.follow_operations(&self.tracker, self.now.index);
        self.tracker.touched.extend(outdated);
        let users = self.episodes.users_of_changed_storage(&self.tracker, entry.state);
        self.tracker.touched.extend(users);
        self.episodes.note_placements(&entry);
        let mut touched = targets::touched(&entry, &mut self.tracker);
        touched.extend(self.episodes.outdated_runs(&entry));
        let mut agenda = self.schedule.agenda(touched, &self.tracker.health, self.now);
        if self.statuses.is_some() {
            agenda.also_count(targets::parents_of_changed_runs(&entry));
        }
        let change_source = match entry.message {
            Some(Ok(Message::EvalDelete(delete))) if !delete.user_initiated => ChangeSource::Collection,
            Some(Ok(Message::DeploymentDelete(_) | Message::NodeBatchDeregister(_))) => ChangeSource::Collection,
            Some(Ok(Message::JobBatchDeregister(_))) => ChangeSource::Collection,
            _ => ChangeSource::Entry,
        };
        self.examine(agenda, entry.state, change_source);
    }
}
