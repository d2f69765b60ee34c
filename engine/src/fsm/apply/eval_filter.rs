//! Deletes evaluations by a filter (docs/nomad/fsm.md 2.9). The leader has checked the filter, so it is never a reason
//! to refuse the entry.
//!
//! The leader splits one request into "pages", and writes an entry for each. An entry has the filter, the number of
//! matches that the leader has counted, and the ID at which the page begins. The replay evaluates the filter itself,
//! and reports a doubt if its own count does not fit the leader's.

use serde_json::Value;

use super::*;
use crate::entry::body::eval::EvalDelete;
use crate::filter_expression::FilterExpression;
use crate::types::shapes;

const STRUCT_NAME: &str = "Evaluation";

/// The leader writes another entry after this many matches.
const FULL_PAGE: i64 = 728;

/// The name of a field, and a function that reads it from a row.
type KeptField = (&'static str, fn(&Eval) -> Value);

/// The fields that a row keeps in memory. The usual filters need no others, and so read no evidence.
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
    let read = shapes::named(STRUCT_NAME)?.fields.iter().filter(|field| filter.reads(field.name));
    read.map(|field| KEPT_FIELDS.iter().find(|(name, _)| *name == field.name)).collect()
}

impl Txn<'_> {
    /// Deletes one page of evaluations, oldest first. The statuses of jobs and the table's index stay as they are.
    pub(super) fn delete_evals_by_filter(&mut self, request: &EvalDelete<'_>) -> ApplyResult {
        // The limit is the number of matches that the leader has counted, so it is a check on our own count.
        let limit = request.per_page;
        let Ok(filter) = FilterExpression::parse(&request.filter) else {
            return self.in_doubt(ReplayDoubt::UnknownFilter { limit });
        };
        let kept = kept_fields(&filter);
        let mut rows: Vec<Arc<Eval>> = self.state.evals().cloned().collect();
        rows.sort_by(|a, b| (a.indexes.create, &a.id).cmp(&(b.indexes.create, &b.id)));
        let first_id = Id::new(&request.next_token);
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
            if eval.id >= first_id && deleted < limit {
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

    /// Returns true if the filter matches an evaluation. An error, such as an unknown field, counts as no match. `kept`
    /// has the fields that the filter reads, or is `None` if the evaluation must be read from the evidence.
    fn matches(&self, eval: &Eval, filter: &FilterExpression, kept: Option<&[&KeptField]>) -> bool {
        let row = match kept {
            Some(fields) => Some(fields.iter().map(|(name, value)| (*name, value(eval))).collect()),
            None => self.lookup.whole_eval(eval),
        };
        let Some(row) = row else { return false };
        filter.matches_struct(STRUCT_NAME, &row, &|| self.switch(Rules::filter_allows_missing_key)) == Ok(true)
    }

    /// Returns true if an evaluation is no longer needed. That is so if its job is gone, stopped or dead, or if none of
    /// its allocations runs or counts towards a reschedule policy.
    fn may_be_deleted(&self, eval: &Eval, allocs: &[Arc<Alloc>]) -> bool {
        let Some(job) = self.state.job(&eval.job) else { return true };
        if job.stop || job.status == "dead" {
            return true;
        }
        allocs.iter().all(|alloc| match alloc.client_status.as_str() {
            "running" | "unknown" => false,
            "failed" => !self.is_needed_for_rescheduling(job, alloc),
            _ => true,
        })
    }

    /// Returns true if a failed allocation still counts towards the reschedule policy of its group.
    fn is_needed_for_rescheduling(&self, job: &Job, alloc: &Alloc) -> bool {
        let group = job.groups.iter().find(|group| group.name == alloc.task_group);
        if !group.is_some_and(|group| group.reschedules) {
            return false;
        }
        let is_replaced = !alloc.next.is_empty() && self.state.was_rescheduled(alloc);
        !is_replaced || self.state.reschedules_without_limit(job, &alloc.task_group)
    }
}
