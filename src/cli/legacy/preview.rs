//! Implements `audit --preview-reconcile`, which lists the counts that `nomad system reconcile summaries` would change.

use std::sync::Arc;

use raftscope::audit::remedy;
use raftscope::audit::words::job_name;
use raftscope::fsm::row::{GroupSummary, Summary};
use raftscope::query::questions::timeline::JobView;
use raftscope::render::card::Card;
use raftscope::replay::{OlderState, Replay, Replayed, Subscriber};
use raftscope::run::auditor::AuditAnswer;
use raftscope::types::JobKey;
use serde::Serialize;

use super::blame::counts;
use crate::cli::commands::timeline::groups;
use crate::cli::error::CommandError;

#[derive(Serialize)]
#[serde(transparent)]
pub struct ReconcilePreview {
    jobs: Vec<RecountedJob>,
    #[serde(skip)]
    older_state: Option<OlderState>,
}

#[derive(Serialize)]
struct RecountedJob {
    namespace: Arc<str>,
    job: Arc<str>,
    now: JobView,
    /// The job after the reconcile.
    then: JobView,
}

impl ReconcilePreview {
    /// Applies a reconcile after the last entry of a finished replay.
    pub fn of(replay: &mut Replay, answer: &AuditAnswer) -> Result<Self, CommandError> {
        if let Some(limits) = &answer.scoped_verdict().scope.coverage
            && !answer.report().complete
        {
            return Err(CommandError::out_of_evidence(format!("--preview-reconcile needs every job. {}", limits.text)));
        }
        let mut preview = ReconcilePreview { jobs: Vec::new(), older_state: replay.older_state() };
        let end = (replay.reached.index, replay.reached.term);
        remedy::reconcile(replay.fsm(), end, &mut preview);
        preview.jobs.sort_by(|a, b| (&a.namespace, &a.job).cmp(&(&b.namespace, &b.job)));
        Ok(preview)
    }

    pub fn card(&self) -> Card {
        let what = if self.jobs.is_empty() { "no count" } else { "these counts:" };
        let mut card = Card::new(format!("`nomad system reconcile summaries` would change {what}"));
        for RecountedJob { namespace, job, now, then } in &self.jobs {
            let words = |view: &JobView| match view.children {
                Some(children) if now.children != then.children && then.children.is_some() => counts(children),
                _ => groups(view),
            };
            let name = job_name(&JobKey::new(namespace.clone(), job.clone()));
            card.sentences(format!("{name}: from {} to {}", words(now), words(then)));
        }
        if let Some(older) = self.older_state {
            card.sentences(format!("This preview does not show the present, because {older}."));
        }
        card
    }
}

impl Subscriber for ReconcilePreview {
    fn entry(&mut self, entry: Replayed<'_>) {
        for row in &entry.net.summaries {
            let (Some(job), Some(before), Some(after)) = (entry.state.job(row.key), row.before, row.after) else {
                continue;
            };
            // A reconcile always drops the groups of a parent and the children of any other job.
            let differs = if job.is_parent() {
                before.children != after.children
            } else {
                nonzero_groups(before).ne(nonzero_groups(after))
            };
            if differs
                && let Some(now) = JobView::of(Some(job), Some(before))
                && let Some(then) = JobView::of(Some(job), Some(after))
            {
                self.jobs.push(RecountedJob {
                    namespace: row.key.namespace.clone(),
                    job: row.key.id.clone(),
                    now,
                    then,
                });
            }
        }
    }
}

/// Returns the groups that count anything. Queued is left out, because a scheduler inside the server decides it.
fn nonzero_groups(summary: &Summary) -> impl Iterator<Item = (&str, GroupSummary)> {
    let groups = summary.groups.iter().map(|(name, group)| (&**name, GroupSummary { queued: None, ..*group }));
    groups.filter(|(_, group)| *group != GroupSummary { queued: None, ..GroupSummary::default() })
}
