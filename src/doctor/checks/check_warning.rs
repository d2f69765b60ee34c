//! A health check does not pass, although that takes nothing from its job that the job needs.

use super::support::unsound_check::UnsoundCheck;
use super::*;
use crate::health::counts::AllocPhase;
use crate::health::live_checks::CheckVerdict;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct CheckWarning(UnsoundCheck);

impl Check for CheckWarning {
    const INFO: CheckInfo = CheckInfo {
        rank: CheckRank::SideEffect,
        plural: Some(PluralPhrase { present: "do not pass a health check", past: "did not pass a health check" }),
        ..CheckInfo::new(
            "check_warning",
            "with `--live`, a health check that only warns, that deployments ignore, or that fails in a spare allocation",
        )
    };

    fn job<'e>(job: &'e CheckedJob<'e>) -> Option<LazyDiagnosis<'e>> {
        job.cluster.health.live_checks.as_ref()?;
        let is_minor = |alloc: &CheckedAlloc<'e>| match alloc.tracked.check_verdict {
            CheckVerdict::Starting | CheckVerdict::Doubtful => false,
            CheckVerdict::Failing => alloc.tracked.phase == Some(AllocPhase::Failing) && !job.is_group_short(*alloc),
            _ => job.check_results(*alloc).is_some_and(|checks| checks.unsound().next().is_some()),
        };
        let mut allocs = Vec::from_iter(job.allocs().filter(is_minor));
        allocs.sort_by_key(|alloc| (alloc.tracked.check_verdict != CheckVerdict::Failing, &alloc.row.id));
        let (first, check) = (*allocs.first()?, UnsoundCheck::of(job, &allocs)?);
        found(move || job.diagnose_checks(first, &allocs, CheckWarning(check)))
    }

    fn words(&self, tense: Tense) -> String {
        format!("{} not pass a health check", tense.pick("does", "did"))
    }

    fn reason(&self, wording: Wording) -> Option<String> {
        Some(self.0.words(wording.tense))
    }
}
