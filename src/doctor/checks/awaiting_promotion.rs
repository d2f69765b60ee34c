//! The canaries are healthy, and only a person can promote them.

use super::*;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct AwaitingPromotion {
    version: u64,
    canaries: usize,
}

impl Check for AwaitingPromotion {
    const INFO: CheckInfo = CheckInfo::new("awaiting_promotion", "healthy canaries without `auto_promote`");

    fn job<'e>(job: &'e CheckedJob<'e>) -> Option<LazyDiagnosis<'e>> {
        let last = job.deployments().pop().filter(|last| last.status == "running")?;
        let groups =
            last.groups.iter().map(|(_, group)| group).filter(|group| group.desired_canaries > 0 && !group.promoted);
        let are_healthy = groups.map(|group| group.healthy >= group.desired_canaries).reduce(|a, b| a && b)?;
        if !are_healthy || last.description.contains("automatic promotion") {
            return None;
        }
        found(move || {
            let own =
                job.unsettled.iter().filter(|alloc| alloc.row.deployment_id == last.id && !alloc.row.is_terminal());
            let canaries: Vec<_> = own.filter(|alloc| alloc.row.health.is_some_and(|health| health.canary)).collect();
            let since = canaries.iter().filter_map(|alloc| alloc.tracked.healthy).max_by_key(|at| at.index);
            let symptom = AwaitingPromotion { version: last.job_version, canaries: canaries.len() };
            Diagnosis::new(since.unwrap_or(job.cluster.by_now()), symptom)
                .about(job, JobInquiry::Promotion(last))
                .in_allocs(canaries.iter().map(|alloc| alloc.row))
                .in_deployment(last)
        })
    }

    fn words(&self, tense: Tense) -> String {
        format!("{} for promotion", tense.pick("waits", "waited"))
    }

    fn reason(&self, Wording { tense, .. }: Wording) -> Option<String> {
        Some(format!(
            "version {} {} {}",
            self.version,
            tense.has(),
            counted(self.canaries, "healthy canary allocation")
        ))
    }
}
