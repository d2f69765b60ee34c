//! Deletions of evaluations. Nomad accepts them only while its broker is paused.

use std::collections::BTreeSet;

use serde_json::json;

use super::Operator;
use crate::agent::text;

const LISTING: &str = "evaluations?namespace=*";

/// Returns filters of every form that the language has.
pub fn filters() -> Vec<&'static str> {
    include_str!("filters.txt").lines().collect()
}

impl Operator<'_> {
    fn eval_rows(&self, listing: &str) -> BTreeSet<String> {
        self.rows(listing).iter().map(|eval| format!("Evals {}", text(eval, "ID"))).collect()
    }

    /// The listing must have every evaluation that the filter can match.
    pub(super) fn delete_evals_by_filter(&mut self, filter: &str, listing: &str) {
        let before = self.eval_rows(listing);
        self.send("delete evaluations by filter", "DELETE", "evaluations", json!({"Filter": filter}));
        let deleted: Vec<_> = before.difference(&self.eval_rows(listing)).cloned().collect();
        self.put_at_stake(&deleted);
    }

    pub(super) fn eval_act(&mut self) {
        self.configure_scheduler(true);
        if self.one_in(3) {
            let eval = self.any(LISTING, |_| true);
            self.send("delete an evaluation", "DELETE", "evaluations", json!({"EvalIDs": [eval["ID"]]}));
        } else {
            let filter = self.pick(&filters());
            self.delete_evals_by_filter(filter, LISTING);
        }
        self.configure_scheduler(false);
    }
}
