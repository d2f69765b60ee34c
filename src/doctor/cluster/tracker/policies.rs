//! Remembers the ACL policies that were bound to a workload, and were then deleted or changed. Such a policy can
//! explain why a task may no longer read a variable.
//!
//! The rules of a policy are not parsed. Their quoted texts include the paths and the capabilities, which is enough.

use std::collections::VecDeque;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::Tracker;
use crate::cluster::acts::senders::Sender;
use crate::cluster::health::Mark;
use crate::cluster::health::stored::StoredValues;
use crate::cluster::model::constraints::is_glob_match;
use crate::fsm::state::State;
use crate::fsm::table::{RowKey, TableName, TableRow};
use crate::rows::{Row, StateRow};
use crate::types::JobKey;

/// Beyond this many policies, the oldest are forgotten.
const KEPT: usize = 1000;

#[derive(Default, Serialize, Deserialize)]
pub struct TrackedPolicies(VecDeque<WithdrawnPolicy>);

/// A policy that was changed or deleted, and so may no longer grant a workload what it did.
#[derive(Serialize, Deserialize)]
pub struct WithdrawnPolicy {
    pub name: String,
    pub at: Mark,
    pub by: Option<Sender>,
    pub is_deletion: bool,
    /// The job to which the policy was bound. Its ID is empty for all jobs of the namespace.
    job: JobKey,
    /// The quoted texts of its old rules, among which are the patterns of the variables that it covered.
    before: Vec<String>,
    /// The quoted texts of its new rules, if it is still bound to the same jobs and grants as much.
    after: Vec<String>,
}

impl WithdrawnPolicy {
    /// Returns true if the policy covered the variable, and no longer does in the same way.
    pub fn covered(&self, path: &str) -> bool {
        let covers = |texts: &[String]| texts.iter().any(|pattern| pattern != "*" && is_glob_match(pattern, path));
        let has_wildcard = |texts: &[String]| texts.iter().any(|pattern| pattern == "*");
        if covers(&self.before) {
            !covers(&self.after)
        } else {
            has_wildcard(&self.before) && !has_wildcard(&self.after)
        }
    }
}

impl TrackedPolicies {
    /// Returns the withdrawn policies that were bound to the job, to its parent or to its namespace, the oldest first.
    pub fn withdrawn_from<'p>(&'p self, job: &'p JobKey) -> impl DoubleEndedIterator<Item = &'p WithdrawnPolicy> {
        self.0.iter().filter(|policy| {
            let is_named =
                |id: &str| job.id.strip_prefix(id).is_some_and(|rest| rest.is_empty() || rest.starts_with('/'));
            policy.job.namespace == job.namespace && (policy.job.id.is_empty() || is_named(&policy.job.id))
        })
    }
}

fn quoted_texts(policy: &Row) -> Vec<String> {
    policy.text("Rules").split('"').skip(1).step_by(2).map(str::to_owned).collect()
}

impl Tracker {
    /// Notes that the current entry has changed or deleted the policy whose row was `before`.
    pub(super) fn policy_changed(
        &mut self,
        key: &RowKey,
        before: &Arc<TableRow>,
        by: Option<Sender>,
        state: &State,
        stored: &StoredValues<'_>,
    ) {
        let read =
            |row: &Arc<TableRow>| StateRow::Other(TableName::AclPolicies, key.clone(), row.clone()).build(stored).ok();
        let Some(old) = read(before).filter(|old| !old["JobACL"].text("Namespace").is_empty()) else { return };
        let new = state.row(TableName::AclPolicies, key).and_then(read);
        let before = quoted_texts(&old);
        let grants_reading = |texts: &Vec<String>| texts.iter().any(|text| text == "read" || text == "write");
        let after = new.as_ref().filter(|new| new["JobACL"] == old["JobACL"]).map(quoted_texts).filter(grants_reading);
        if self.policies.0.len() == KEPT {
            self.policies.0.pop_front();
        }
        self.policies.0.push_back(WithdrawnPolicy {
            name: key.id.to_string(),
            at: self.health.now(),
            by,
            is_deletion: new.is_none(),
            job: JobKey::new(old["JobACL"].text("Namespace"), old["JobACL"].text("JobID")),
            before,
            after: after.unwrap_or_default(),
        });
    }
}
