//! Applies ReconcileJobSummaries, which recomputes the summary of every job (docs/nomad/fsm.md 2.12).

use super::*;

impl Txn<'_> {
    pub(super) fn reconcile_job_summaries(&mut self) -> ApplyResult {
        let mut jobs: Vec<Arc<Job>> = self.state.jobs().cloned().collect();
        jobs.sort_by(|a, b| a.key.cmp(&b.key));
        let children = count_children(&jobs);
        for job in &jobs {
            let row = if job.is_parent() {
                if self.state.summary(&job.key).is_none() {
                    continue;
                }
                let counted = children.get(&*job.key.id).copied().unwrap_or_default();
                Summary {
                    groups: Vec::new(),
                    children: Some(counted),
                    indexes: self.new_indexes(Some(job.indexes.create)),
                }
            } else {
                self.recount(job)
            };
            self.state.put_summary(&job.key, Some(Arc::new(row)));
        }
        self.bump_index("job_summary");
        // Nomad runs its scheduler after it has written the summaries, so this error leaves them in place
        // (docs/nomad/fsm.md 8).
        if !self.switch(|rules| rules.sysbatch) && jobs.iter().any(|job| job.kind == "sysbatch" && !job.is_parent()) {
            refuse!("unknown scheduler 'sysbatch'");
        }
        Ok(Outcome::Applied)
    }

    /// Computes a job's summary from its allocations. Queued stays unknown, because a scheduler inside the server
    /// decides it.
    fn recount(&self, job: &Job) -> Summary {
        let mut row =
            Summary { groups: Vec::new(), children: None, indexes: self.new_indexes(Some(job.indexes.create)) };
        for group in job.groups.iter() {
            row.ensure_group(&group.name);
        }
        for alloc in self.state.allocs_of(&job.key) {
            if alloc.job.as_ref().is_none_or(|copy| copy.create_index != job.indexes.create) {
                continue;
            }
            row.ensure_group(&alloc.task_group);
            let Some(group) = row.group_mut(&alloc.task_group) else { continue };
            match alloc.client_status.as_str() {
                "failed" => group.failed += 1,
                "lost" => group.lost += 1,
                "unknown" if self.switch(|rules| rules.unknown_client_status) => group.unknown += 1,
                "complete" => group.complete += 1,
                "running" => group.running += 1,
                "pending" => group.starting += 1,
                _ => {}
            }
        }
        for (_, group) in &mut row.groups {
            *group = GroupSummary { queued: None, ..*group };
        }
        row
    }
}

/// Counts the children by their ParentID alone. All releases add up the children of parents that have the same ID in
/// different namespaces.
fn count_children(jobs: &[Arc<Job>]) -> HashMap<&str, Children> {
    let mut counts: HashMap<&str, Children> = HashMap::new();
    for job in jobs.iter().filter(|job| !job.parent_id.is_empty()) {
        if let Some(counter) = counts.entry(&*job.parent_id).or_default().counter_mut(&job.status) {
            *counter += 1;
        }
    }
    counts
}
