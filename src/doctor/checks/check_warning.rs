//! A health check does not pass, although its job can do without that allocation or still has time.

use super::support::unsound_check::UnsoundCheck;
use super::*;
use crate::cluster::health::counts::AllocPhase;
use crate::cluster::health::live_checks::CheckHealth;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct CheckWarning {
    #[serde(flatten)]
    check: UnsoundCheck,
    /// Set if the check fails in new allocations that still have time, and none of their version and group passes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    new_version: Option<u64>,
    /// The group of those new allocations, if the job has several.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    group: Option<String>,
}

impl Check for CheckWarning {
    const INFO: CheckInfo = CheckInfo {
        rank: CheckRank::SideEffect,
        plural: Some(PluralPhrase { present: "do not pass a health check", past: "did not pass a health check" }),
        ..CheckInfo::new("check_warning")
    };
    const GATE: GateRole = GateRole::OnlyNewErrors;
    const CONTINUITY: Continuity = Continuity {
        hiding_time: HidingTime::Unknown,
        end_in_gap: EndInGap::Within,
        ending: Ending::WithSymptom,
        reload: None,
    };

    fn job<'e>(job: &'e CheckedJob<'e>) -> Option<LazyDiagnosis<'e>> {
        // Only a running cluster has the results of health checks.
        job.cluster.health.live_checks.as_ref()?;
        // The check `check_failing` reports a failure in a group that is short of allocations.
        let is_minor = |alloc: &CheckedAlloc<'e>| match alloc.tracked.check_health {
            CheckHealth::Starting | CheckHealth::Doubtful => false,
            CheckHealth::Failing => alloc.tracked.phase == Some(AllocPhase::Failing) && !job.is_group_short(*alloc),
            _ => job.check_results(*alloc).is_some_and(|checks| checks.unsound().next().is_some()),
        };
        let mut allocs = failing_in_new_version(job);
        let new_version = allocs.first().map(CheckedAlloc::version);
        if allocs.is_empty() {
            allocs.extend(job.allocs().filter(is_minor));
        }
        allocs.sort_by_key(|alloc| (alloc.tracked.check_health != CheckHealth::Failing, &alloc.row.id));
        let first = *allocs.first()?;
        let check = UnsoundCheck::of(job, &allocs)?;
        found(move || {
            let group = (new_version.is_some() && job.row.groups.len() > 1).then(|| first.row.task_group.to_string());
            let mut diagnosis = job.diagnose_checks(first, &allocs, CheckWarning { check, new_version, group });
            if new_version.is_some() {
                diagnosis.finding.since = first.tracked.running_since().unwrap_or(diagnosis.finding.since);
            }
            diagnosis
        })
    }

    fn words(&self, tense: Tense) -> String {
        let state = format!("{} not pass a health check", tense.pick("does", "did"));
        let group = self.group.as_ref().map(|name| format!("group {name} in ")).unwrap_or_default();
        match self.new_version {
            Some(version) => format!("{state} in any allocation of {group}version {version} yet"),
            None => state,
        }
    }

    fn reason(&self, wording: Wording) -> Option<String> {
        Some(self.check.words(wording.tense))
    }
}

impl Symptom {
    /// Returns true if a new version, which still has time, does not pass a health check.
    pub fn is_early_check_failure(&self) -> bool {
        matches!(self, Symptom::CheckWarning(warning) if warning.new_version.is_some())
    }
}

/// Returns the new allocations that fail a check, unless another of their version and group passes or may pass it.
fn failing_in_new_version<'e>(job: &CheckedJob<'e>) -> Vec<CheckedAlloc<'e>> {
    // The failure of a task says more than the check that fails with it.
    let has_failing_task =
        |alloc: &CheckedAlloc<'e>| job.failing_tasks().iter().any(|failing| failing.alloc.row.id == alloc.row.id);
    let current =
        job.allocs().filter(|alloc| alloc.version() == job.row.version && job.check_results(*alloc).is_some());
    let (mut new, others): (Vec<_>, Vec<_>) =
        current.partition(|alloc| alloc.tracked.check_health == CheckHealth::Starting);
    new.retain(|alloc| {
        let is_alone = others.iter().all(|other| other.row.task_group != alloc.row.task_group);
        has_failed_check(job, *alloc) && !has_failing_task(alloc) && is_alone
    });
    new
}

/// Returns true if a health check of a new allocation has run and failed. Consul also calls a check critical before it
/// has run, so that needs an answer or enough time.
fn has_failed_check<'e>(job: &CheckedJob<'e>, alloc: CheckedAlloc<'e>) -> bool {
    let worst = job.check_results(alloc).and_then(|checks| checks.unsound().next());
    let has_had_time = alloc.tracked.running_since().is_some_and(|at| job.cluster.has_passed(TIME_TO_PASS_CHECKS, at));
    worst.is_some_and(|check| {
        check.is_fatal() && (has_had_time || check.http_code.is_some() || !check.response.is_empty())
    })
}
