//! The checks, one file each. "Add a check" in docs/internals/recipes.md has the steps for a new one.

mod allocs_lost;
pub mod answer;
pub mod awaiting_promotion;
mod cannot_start;
mod check_failing;
mod check_warning;
mod checks_failed;
mod claim_stuck;
mod continuity;
mod crash_loop;
mod deployment_failed;
mod deployment_paused;
pub mod deployment_reverted;
mod deployment_stalled;
mod drain_unfinished;
mod driver_unhealthy;
mod duplicate_name;
mod eval_flood;
mod evals_failing;
mod frequent_elections;
mod frequent_restarts;
mod frequent_rollbacks;
mod group_replaced;
mod info;
mod interrupted;
mod key_not_in_keystore;
mod launches_blocked;
pub mod launches_missed;
mod misplaced;
mod missing_key;
mod missing_volume;
mod node_down;
mod node_flapping;
mod node_id_shared;
mod node_ineligible;
mod peers_json_unusable;
mod plugin_unhealthy;
mod preempted;
mod registration_rejected;
mod reschedules_exhausted;
mod run_unfinished;
mod runs_failing;
mod schedule_unreadable;
mod scheduler_paused;
mod service_unregistered;
mod snapshots_failing;
mod stale_service;
mod still_running;
mod stopped_in_bulk;
pub mod support;
mod task_failed;
mod tasks_ended;
mod template_waiting;
mod token_expired;
mod too_few_running;
mod unplaceable;
mod volume_unreachable;
mod voter_lost;
mod waiting_for_scheduler;

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use crate::cluster::acts::short;
use crate::cluster::health::Mark;
use crate::cluster::health::runs::FailedTaskFacts;
use crate::cluster::health::thresholds::*;
use crate::cluster::words::{Tense, counted, time_span};
use crate::doctor::cluster::acts::{ActChange, ChangedObject};
use crate::doctor::cluster::job::{CheckedAlloc, CheckedJob, OpenProblems, RunningCopies};
use crate::doctor::cluster::nodes;
use crate::doctor::cluster::tracker::Tracker;
use crate::doctor::cluster::tracker::tokens::TrackedToken;
use crate::doctor::cluster::view::{CheckedNode, CheckedObject, ClusterView};
use crate::doctor::settings::NomadReaction;
use crate::doctor::types::cause_query::JobCauseQuery;
use crate::doctor::types::effect::SymptomEffect;
use crate::doctor::types::name_list::NameList;
use crate::doctor::types::shared_error::SharedError;
use crate::doctor::types::terms::ProblemObject;
use crate::doctor::types::wording::{SymptomPhrase, Wording};
use crate::evidence::server_files::ServerFiles;
use crate::fsm::table::{RowKey, TableRow};
use crate::types::{Index, JobKey};
use answer::diagnosis::{Diagnosis, LazyDiagnosis, found};
pub(crate) use continuity::{Continuity, EndInGap, Ending, EndingSign, HidingTime, RecordedSymptom, UnseenSymptom};
pub(crate) use info::{CheckFamily, CheckInfo, CheckRank, CheckRole, GateRole, PluralPhrase, Silence};
pub(crate) use runs_failing::FailedRunCount;
use support::failures::FailureScope;

/// A check looks for one symptom. The type that implements it holds the facts of that symptom, which ledgers store.
///
/// A check has one function for each kind of object that can have its symptom. The function returns `None` if the
/// object does not have the symptom now. Checks have no memory: whatever they need from the past is in the record of
/// health or in the tracker. They run after every entry that touches an object, so slow work belongs inside [`found`].
trait Check {
    const INFO: CheckInfo;
    const GATE: GateRole;
    const CONTINUITY: Continuity;

    /// What stands between the words and the reason when they form one sentence.
    const BEFORE_REASON: &'static str = ": ";

    /// Returns the words that follow the name of the object in a headline, such as `is crash-looping`.
    fn words(&self, tense: Tense) -> String;

    /// Returns what explains the symptom, such as `task main ended with exit code 3`.
    fn reason(&self, wording: Wording) -> Option<String> {
        Some(wording.failure(self.failure()?))
    }

    /// Returns how a task failed, if the symptom says that.
    fn failure(&self) -> Option<&FailedTaskFacts> {
        None
    }

    /// Returns which allocations have the failure, and when they are tried again, if the symptom says that.
    fn scope(&self) -> Option<&FailureScope> {
        None
    }

    fn scope_mut(&mut self) -> Option<&mut FailureScope> {
        None
    }

    /// Returns how many evaluations wait for the scheduler, if the symptom says that. The number changes with nearly
    /// every entry, so a ledger stores it apart from the other facts.
    fn backlog(&self) -> Option<usize> {
        None
    }

    fn set_backlog(&mut self, _evals: usize) {}

    /// Returns the jobs that provide the broken object, such as a plugin. The answer about each of them has the problem.
    /// `is_ended_warning` is true if the problem is only a warning and has ended, so that a check can leave it out there.
    fn providing_jobs(&self, _is_ended_warning: bool) -> &[JobKey] {
        &[]
    }

    /// Returns true if the reason says what to change. A check overrides this if that depends on its facts.
    fn has_answer_in_reason(&self) -> bool {
        Self::INFO.has_answer_in_reason
    }

    /// Returns true if the words say what the tasks are doing. A check overrides this if that depends on its facts.
    fn describes_tasks(&self) -> bool {
        Self::INFO.describes_tasks
    }

    /// Returns how a run ended, if the symptom is about runs. Problems are repeats only if they agree in this.
    fn outcome_words(&self) -> Option<String> {
        None
    }

    /// Completes the facts of a job's symptom that began at `since`, when the check no longer finds it.
    fn note_end(&mut self, _job: &JobKey, _since: Mark, _cluster: &ClusterView<'_>) {}

    /// Returns true if garbage collection before the replay's first state can have hidden a start before `since`.
    fn may_have_begun_unseen(_job: &CheckedJob<'_>, _since: Mark) -> bool {
        false
    }

    /// Returns true if the problem of a node or of the servers stays open after garbage collection has removed its symptom.
    fn outlasts_collection(_cluster: &ClusterView<'_>) -> bool {
        false
    }

    /// Tells the next examination of a job that this check has had a problem of its own open since a moment.
    fn note_open_problem(_open: &mut OpenProblems, _since: Mark) {}

    /// Tells the next examination of a job that its current or last outage got this check's symptom at an entry.
    fn note_stage_of_outage(_open: &mut OpenProblems, _start: Index) {}

    fn job<'e>(_job: &'e CheckedJob<'e>) -> Option<LazyDiagnosis<'e>> {
        None
    }

    fn node(_node: CheckedNode<'_>) -> Option<LazyDiagnosis<'_>> {
        None
    }

    fn scheduler<'e>(_cluster: &'e ClusterView<'e>) -> Option<LazyDiagnosis<'e>> {
        None
    }

    /// The row is a service registration, a variable, a volume, a claim on a volume, or a CSI plugin.
    fn row<'e>(_key: &'e RowKey, _row: &'e TableRow, _cluster: &'e ClusterView<'e>) -> Option<LazyDiagnosis<'e>> {
        None
    }

    fn token<'e>(_token: &'e TrackedToken, _cluster: &'e ClusterView<'e>) -> Option<LazyDiagnosis<'e>> {
        None
    }

    fn servers<'e>(_cluster: &'e ClusterView<'e>) -> Option<LazyDiagnosis<'e>> {
        None
    }

    /// The files have no history, so this runs only after the server's last entry.
    fn server_files<'e>(_files: &'e ServerFiles, _cluster: &'e ClusterView<'e>) -> Option<LazyDiagnosis<'e>> {
        None
    }

    /// Returns false if the copy lacks what the check needs to see. An open problem then stays open.
    fn can_judge_files(_files: &ServerFiles) -> bool {
        true
    }

    /// Returns a remark on files that are not a problem, as a sentence without a full stop.
    fn note_on_files(_files: &ServerFiles) -> Option<String> {
        None
    }

    /// A check overrides this if it also looks at jobs that were purged or collected.
    fn run<'e>(object: CheckedObject<'e>, cluster: &'e ClusterView<'e>) -> Option<LazyDiagnosis<'e>> {
        match object {
            CheckedObject::Job(job) => Self::job(job),
            CheckedObject::RemovedJob(_) => None,
            CheckedObject::Node(node) => Self::node(node),
            CheckedObject::Scheduler => Self::scheduler(cluster),
            CheckedObject::Row(key, row) => Self::row(key, row, cluster),
            CheckedObject::Token(token) => Self::token(token, cluster),
            CheckedObject::Servers => Self::servers(cluster),
            CheckedObject::ServerFiles(files) => Self::server_files(files, cluster),
        }
    }

    fn phrase(&self, wording: Wording) -> SymptomPhrase {
        SymptomPhrase { state: self.words(wording.tense), separator: Self::BEFORE_REASON, reason: self.reason(wording) }
    }
}

/// An older release stored this symptom as text. The doctor shows it if garbage collection has removed the evidence.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct OlderSymptom {
    pub check: CheckId,
    pub words: String,
}

/// Declares [`CheckId`] and [`Symptom`], each with one variant for each check.
macro_rules! checks {
    ($($module:ident::$check:ident,)*) => {
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
        #[serde(rename_all = "snake_case")]
        pub(crate) enum CheckId {
            $($check,)*
        }

        /// What a check has found, as facts.
        #[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
        #[serde(rename_all = "snake_case")]
        pub(crate) enum Symptom {
            $($check($module::$check),)*
            Older(OlderSymptom),
        }

        $(impl From<$module::$check> for Symptom {
            fn from(facts: $module::$check) -> Self {
                Symptom::$check(facts)
            }
        })*

        /// These functions forward to the item of [`Check`] that has the same name.
        impl CheckId {
            pub const ALL: &[CheckId] = &[$(CheckId::$check,)*];

            pub fn info(self) -> &'static CheckInfo {
                match self { $(CheckId::$check => &$module::$check::INFO,)* }
            }

            #[cfg_attr(not(feature = "live"), expect(dead_code, reason = "only a running cluster has a gate"))]
            pub fn gate(self) -> GateRole {
                match self { $(CheckId::$check => $module::$check::GATE,)* }
            }

            pub fn continuity(self) -> &'static Continuity {
                match self { $(CheckId::$check => &$module::$check::CONTINUITY,)* }
            }

            pub fn run<'e>(self, object: CheckedObject<'e>, cluster: &'e ClusterView<'e>) -> Option<LazyDiagnosis<'e>> {
                match self { $(CheckId::$check => $module::$check::run(object, cluster),)* }
            }

            pub fn may_have_begun_unseen(self, job: &CheckedJob<'_>, since: Mark) -> bool {
                match self { $(CheckId::$check => $module::$check::may_have_begun_unseen(job, since),)* }
            }

            pub fn outlasts_collection(self, cluster: &ClusterView<'_>) -> bool {
                match self { $(CheckId::$check => $module::$check::outlasts_collection(cluster),)* }
            }

            pub fn can_judge_files(self, files: &ServerFiles) -> bool {
                match self { $(CheckId::$check => $module::$check::can_judge_files(files),)* }
            }

            pub fn note_on_files(self, files: &ServerFiles) -> Option<String> {
                match self { $(CheckId::$check => $module::$check::note_on_files(files),)* }
            }

            pub fn note_open_problem(self, open: &mut OpenProblems, since: Mark) {
                match self { $(CheckId::$check => $module::$check::note_open_problem(open, since),)* }
            }

            pub fn note_stage_of_outage(self, open: &mut OpenProblems, start: Index) {
                match self { $(CheckId::$check => $module::$check::note_stage_of_outage(open, start),)* }
            }
        }

        /// These functions forward to the method of [`Check`] that has the same name.
        impl Symptom {
            pub fn check(&self) -> CheckId {
                match self {
                    $(Symptom::$check(_) => CheckId::$check,)*
                    Symptom::Older(older) => older.check,
                }
            }

            pub fn phrase(&self, wording: Wording) -> SymptomPhrase {
                match self {
                    $(Symptom::$check(facts) => Check::phrase(facts, wording),)*
                    Symptom::Older(older) => SymptomPhrase { state: older.words.clone(), separator: "", reason: None },
                }
            }

            pub fn failure(&self) -> Option<&FailedTaskFacts> {
                match self { $(Symptom::$check(facts) => facts.failure(),)* Symptom::Older(_) => None }
            }

            pub fn scope(&self) -> Option<&FailureScope> {
                match self { $(Symptom::$check(facts) => facts.scope(),)* Symptom::Older(_) => None }
            }

            pub fn scope_mut(&mut self) -> Option<&mut FailureScope> {
                match self { $(Symptom::$check(facts) => facts.scope_mut(),)* Symptom::Older(_) => None }
            }

            pub fn backlog(&self) -> Option<usize> {
                match self { $(Symptom::$check(facts) => facts.backlog(),)* Symptom::Older(_) => None }
            }

            pub fn set_backlog(&mut self, evals: usize) {
                match self { $(Symptom::$check(facts) => facts.set_backlog(evals),)* Symptom::Older(_) => {} }
            }

            pub fn providing_jobs(&self, is_ended_warning: bool) -> &[JobKey] {
                match self {
                    $(Symptom::$check(facts) => facts.providing_jobs(is_ended_warning),)*
                    Symptom::Older(_) => &[],
                }
            }

            pub fn has_answer_in_reason(&self) -> bool {
                match self {
                    $(Symptom::$check(facts) => facts.has_answer_in_reason(),)*
                    Symptom::Older(_) => self.check().info().has_answer_in_reason,
                }
            }

            pub fn describes_tasks(&self) -> bool {
                match self {
                    $(Symptom::$check(facts) => facts.describes_tasks(),)*
                    Symptom::Older(_) => self.check().info().describes_tasks,
                }
            }

            pub fn outcome_words(&self) -> Option<String> {
                match self { $(Symptom::$check(facts) => facts.outcome_words(),)* Symptom::Older(_) => None }
            }

            pub fn note_end(&mut self, job: &JobKey, since: Mark, cluster: &ClusterView<'_>) {
                match self { $(Symptom::$check(facts) => facts.note_end(job, since, cluster),)* Symptom::Older(_) => {} }
            }
        }
    };
}

// If several symptoms of an outage are faults, or none is, the one that is listed first here leads.
checks! {
    unplaceable::Unplaceable,
    run_unfinished::RunUnfinished,
    allocs_lost::AllocsLost,
    preempted::Preempted,
    crash_loop::CrashLoop,
    cannot_start::CannotStart,
    template_waiting::TemplateWaiting,
    reschedules_exhausted::ReschedulesExhausted,
    task_failed::TaskFailed,
    waiting_for_scheduler::WaitingForScheduler,
    group_replaced::GroupReplaced,
    too_few_running::TooFewRunning,
    interrupted::Interrupted,
    awaiting_promotion::AwaitingPromotion,
    claim_stuck::ClaimStuck,
    deployment_failed::DeploymentFailed,
    check_failing::CheckFailing,
    checks_failed::ChecksFailed,
    check_warning::CheckWarning,
    deployment_paused::DeploymentPaused,
    deployment_reverted::DeploymentReverted,
    deployment_stalled::DeploymentStalled,
    drain_unfinished::DrainUnfinished,
    driver_unhealthy::DriverUnhealthy,
    duplicate_name::DuplicateName,
    eval_flood::EvalFlood,
    evals_failing::EvalsFailing,
    frequent_elections::FrequentElections,
    frequent_restarts::FrequentRestarts,
    frequent_rollbacks::FrequentRollbacks,
    key_not_in_keystore::KeyNotInKeystore,
    launches_blocked::LaunchesBlocked,
    launches_missed::LaunchesMissed,
    misplaced::Misplaced,
    missing_key::MissingKey,
    missing_volume::MissingVolume,
    node_down::NodeDown,
    node_flapping::NodeFlapping,
    node_id_shared::NodeIdShared,
    node_ineligible::NodeIneligible,
    peers_json_unusable::PeersJsonUnusable,
    plugin_unhealthy::PluginUnhealthy,
    registration_rejected::RegistrationRejected,
    runs_failing::RunsFailing,
    schedule_unreadable::ScheduleUnreadable,
    scheduler_paused::SchedulerPaused,
    service_unregistered::ServiceUnregistered,
    snapshots_failing::SnapshotsFailing,
    stale_service::StaleService,
    still_running::StillRunning,
    stopped_in_bulk::StoppedInBulk,
    tasks_ended::TasksEnded,
    token_expired::TokenExpired,
    volume_unreachable::VolumeUnreachable,
    voter_lost::VoterLost,
}

impl Symptom {
    /// Returns true if an older release stored the symptom as a sentence, so that it has no facts.
    pub fn is_older(&self) -> bool {
        matches!(self, Symptom::Older(_))
    }
}

/// Returns the name of a check as words, such as `crash loop` for `crash_loop`. The name can be that of a check which
/// only another release has.
pub(crate) fn name_in_words(name: &str) -> String {
    name.replace('_', " ")
}

impl CheckId {
    pub fn of_family(family: CheckFamily) -> impl Iterator<Item = CheckId> {
        CheckId::ALL.iter().copied().filter(move |check| check.info().family == family)
    }

    /// Returns a noun for the symptom, such as `failed placement` for `unplaceable`.
    pub fn noun(self) -> String {
        self.info().noun.map_or_else(|| name_in_words(self.name()), str::to_owned)
    }

    pub fn is_replacement(self) -> bool {
        self.info().family == CheckFamily::Replacement
    }

    pub fn name(self) -> &'static str {
        self.info().name
    }
}
