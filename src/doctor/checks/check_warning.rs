//! A health check does not pass, although its job can do without that allocation or still has time.

use super::support::unsound_check::UnsoundCheck;
use super::*;
use crate::health::counts::AllocPhase;
use crate::health::live_checks::CheckVerdict;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct CheckWarning {
    #[serde(flatten)]
    check: UnsoundCheck,
    /// Set if the check fails in new allocations that still have time, and none of their version and group passes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    new_version: Option<u64>,
}

impl CheckWarning {
    pub fn is_about_new_version(&self) -> bool {
        self.new_version.is_some()
    }
}

impl Check for CheckWarning {
    const INFO: CheckInfo = CheckInfo {
        rank: CheckRank::SideEffect,
        plural: Some(PluralPhrase { present: "do not pass a health check", past: "did not pass a health check" }),
        ..CheckInfo::new(
            "check_warning",
            "with `--live`, a health check that only warns, that deployments ignore, that fails in a spare \
             allocation, or that no allocation of a new version has passed yet",
        )
    };

    fn job<'e>(job: &'e CheckedJob<'e>) -> Option<LazyDiagnosis<'e>> {
        job.cluster.health.live_checks.as_ref()?;
        let is_minor = |alloc: &CheckedAlloc<'e>| match alloc.tracked.check_verdict {
            CheckVerdict::Starting | CheckVerdict::Doubtful => false,
            CheckVerdict::Failing => alloc.tracked.phase == Some(AllocPhase::Failing) && !job.is_group_short(*alloc),
            _ => job.check_results(*alloc).is_some_and(|checks| checks.unsound().next().is_some()),
        };
        let mut allocs = failing_in_new_version(job);
        let new_version = allocs.first().map(CheckedAlloc::version);
        if allocs.is_empty() {
            allocs.extend(job.allocs().filter(is_minor));
        }
        allocs.sort_by_key(|alloc| (alloc.tracked.check_verdict != CheckVerdict::Failing, &alloc.row.id));
        let (first, check) = (*allocs.first()?, UnsoundCheck::of(job, &allocs)?);
        found(move || {
            let mut diagnosis = job.diagnose_checks(first, &allocs, CheckWarning { check, new_version });
            if new_version.is_some() {
                diagnosis.since = first.tracked.running_since().unwrap_or(diagnosis.since);
            }
            diagnosis
        })
    }

    fn words(&self, tense: Tense) -> String {
        let state = format!("{} not pass a health check", tense.pick("does", "did"));
        match self.new_version {
            Some(version) => format!("{state} in any allocation of version {version} yet"),
            None => state,
        }
    }

    fn reason(&self, wording: Wording) -> Option<String> {
        Some(self.check.words(wording.tense))
    }
}

/// Returns the new allocations that fail a check, unless another of their version and group passes or may pass it.
fn failing_in_new_version<'e>(job: &CheckedJob<'e>) -> Vec<CheckedAlloc<'e>> {
    // The failures of its tasks say more about a job than the checks that fail with them.
    if !job.failing_tasks().is_empty() {
        return Vec::new();
    }
    let current =
        job.allocs().filter(|alloc| alloc.version() == job.row.version && job.check_results(*alloc).is_some());
    let (mut new, others): (Vec<_>, Vec<_>) =
        current.partition(|alloc| alloc.tracked.check_verdict == CheckVerdict::Starting);
    new.retain(|alloc| {
        let worst = job.check_results(*alloc).and_then(|checks| checks.unsound().next());
        // Consul calls a check critical before it has run.
        worst.is_some_and(|check| check.is_fatal() && (check.http_code.is_some() || !check.response.is_empty()))
            && others.iter().all(|other| other.row.task_group != alloc.row.task_group)
    });
    new
}
