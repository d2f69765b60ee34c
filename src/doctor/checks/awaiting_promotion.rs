//! The canaries are healthy, and only a person can promote them.

use super::*;

pub struct AwaitingPromotion;

impl Check for AwaitingPromotion {
    fn name(&self) -> &'static str {
        "awaiting_promotion"
    }

    #[cfg(test)]
    fn manual(&self) -> ManualRow {
        ManualRow { finds: "healthy canaries without `auto_promote`", severity: ManualSeverity::Warning }
    }

    fn job<'e>(&self, job: &'e CheckedJob<'e>) -> Option<Symptom<'e>> {
        let last = job.deployments().pop().filter(|last| last.status == "running")?;
        let groups =
            last.groups.iter().map(|(_, group)| group).filter(|group| group.desired_canaries > 0 && !group.promoted);
        let are_healthy = groups.map(|group| group.healthy >= group.desired_canaries).reduce(|a, b| a && b)?;
        if !are_healthy || last.description.contains("automatic promotion") {
            return None;
        }
        symptom(move || {
            let own =
                job.unsettled.iter().filter(|alloc| alloc.row.deployment_id == last.id && !alloc.row.is_terminal());
            let canaries: Vec<_> = own.filter(|alloc| alloc.row.health.is_some_and(|health| health.canary)).collect();
            let since = canaries.iter().filter_map(|alloc| alloc.tracked.healthy).max_by_key(|at| at.index);
            let healthy = counted(canaries.len(), "healthy canary allocation");
            let text = move |t: Tense| {
                format!(
                    "{} for promotion: version {} {} {healthy}",
                    t.pick("waits", "waited"),
                    last.job_version,
                    t.has()
                )
            };
            Diagnosis::warning(since.unwrap_or(job.cluster.by_now()), text)
                .because(|| causes::versions::deployed(job.cluster, last))
                .in_allocs(canaries.iter().map(|alloc| alloc.row))
                .in_deployment(last)
                .next_nomad("deployment promote", &job.row.key.namespace, &short(&last.id))
        })
    }
}
