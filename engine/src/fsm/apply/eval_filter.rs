//! Deletes evaluations by a filter (docs/nomad/fsm.md 2.9). The leader has checked the filter, so it is never a reason
//! to refuse the entry.

use serde_json::Value;

use super::*;
use crate::entry::body::eval::EvalDelete;
use crate::filter_expression::FilterExpression;
use crate::types::shapes;

const STRUCT: &str = "Evaluation";

/// The leader writes another entry after this many matches.
const FULL_PAGE: i64 = 728;

type KeptField = (&'static str, fn(&Eval) -> Value);

/// The fields that a row keeps. The usual filters need no others, and so read no evidence.
const KEPT_FIELDS: &[KeptField] = &[
    ("ID", |eval| eval.id.to_string().into()),
    ("Namespace", |eval| (*eval.job.namespace).into()),
    ("JobID", |eval| (*eval.job.id).into()),
    ("Type", |eval| eval.kind.as_str().into()),
    ("TriggeredBy", |eval| eval.triggered_by.as_str().into()),
    ("Status", |eval| eval.status.as_str().into()),
    ("Priority", |eval| eval.priority.into()),
    ("NodeID", |eval| eval.node_id.to_string().into()),
    ("DeploymentID", |eval| eval.deployment_id.to_string().into()),
];

/// Returns the fields that a filter reads, or `None` if a row lacks one of them.
fn kept_fields(filter: &FilterExpression) -> Option<Vec<&'static KeptField>> {
    let read = shapes::named(STRUCT)?.fields.iter().filter(|field| filter.reads(field.name));
    read.map(|field| KEPT_FIELDS.iter().find(|(name, _)| *name == field.name)).collect()
}

impl Txn<'_> {
    /// Deletes a page of unneeded evaluations, oldest first. Job statuses and the table's index stay as they are.
    pub(super) fn delete_evals_by_filter(&mut self, request: &EvalDelete<'_>) -> Applied {
        // The limit is the number of matches that the leader has counted, so it is a check on our own count.
        let limit = request.per_page;
        let Ok(filter) = FilterExpression::parse(&request.filter) else {
            return self.in_doubt(ReplayDoubt::UnknownFilter { limit });
        };
        let kept = kept_fields(&filter);
        let mut rows: Vec<Arc<Eval>> = self.state.evals().cloned().collect();
        rows.sort_by(|a, b| (a.indexes.create, &a.id).cmp(&(b.indexes.create, &b.id)));
        let from = Id::new(&request.next_token);
        // An allocation counts for the evaluation that it names, even if that is about another job.
        let mut allocs_of: HashMap<Id, Vec<Arc<Alloc>>> = HashMap::new();
        for alloc in self.state.allocs() {
            allocs_of.entry(alloc.eval_id.clone()).or_default().push(alloc.clone());
        }
        if request.next_token.is_empty() {
            self.state.evals_left_by_page.clear();
        }
        let mut matching = 0;
        let mut deleted = 0;
        for eval in rows {
            if deleted >= limit && limit >= FULL_PAGE {
                break;
            }
            let allocs = allocs_of.get(&eval.id).map(Vec::as_slice).unwrap_or_default();
            if !self.may_be_deleted(&eval, allocs) || !self.matches(&eval, &filter, kept.as_deref()) {
                continue;
            }
            matching += 1;
            if eval.id >= from && deleted < limit {
                self.state.put_eval(&eval.id, None);
                deleted += 1;
            }
        }
        let expected = self.expected_matches(request);
        self.state.evals_left_by_page.insert(self.index, limit.saturating_sub(deleted));
        if deleted < limit && matching < expected {
            return self.in_doubt(ReplayDoubt::FewerMatches { deleted, limit });
        }
        if limit < FULL_PAGE && matching > expected {
            return self.in_doubt(ReplayDoubt::MoreMatches { limit });
        }
        Ok(Outcome::applied_if(deleted > 0, "no evaluation matches"))
    }

    /// Returns the leader's count for this page, plus the matches that the request's earlier pages have left. A page
    /// leaves matches because it skips all IDs before its token, although it walks the evaluations by age.
    fn expected_matches(&self, request: &EvalDelete<'_>) -> i64 {
        let earlier = self.state.evals_left_by_page.range(..self.index);
        earlier.fold(request.per_page, |sum, (_, left)| sum.saturating_add(*left))
    }

    /// An error, such as an unknown field, spares the evaluation.
    fn matches(&self, eval: &Eval, filter: &FilterExpression, kept: Option<&[&KeptField]>) -> bool {
        let row = match kept {
            Some(fields) => Some(fields.iter().map(|(name, value)| (*name, value(eval))).collect()),
            None => self.lookup.whole_eval(eval),
        };
        let Some(row) = row else { return false };
        filter.matches_struct(STRUCT, &row, &|| self.switch(Rules::filter_allows_missing_key)) == Ok(true)
    }

    /// The job is gone or dead, or none of the evaluation's allocations runs or counts towards a reschedule policy.
    fn may_be_deleted(&self, eval: &Eval, allocs: &[Arc<Alloc>]) -> bool {
        let Some(job) = self.state.job(&eval.job).filter(|job| !job.stop && job.status != "dead") else {
            return true;
        };
        allocs.iter().all(|alloc| match alloc.client_status.as_str() {
            "running" | "unknown" => false,
            "failed" => {
                let group = job.groups.iter().find(|g| g.name == alloc.task_group);
                let is_replaced = !alloc.next.is_empty() && self.state.was_rescheduled(alloc);
                !group.is_some_and(|g| g.reschedules)
                    || (is_replaced && !self.state.reschedules_without_limit(job, &alloc.task_group))
            }
            _ => true,
        })
    }
}
