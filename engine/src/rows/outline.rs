//! Builds the *outline* of a row, which has only the fields that filters select rows by.
//!
//! For the large tables, the state holds all those fields, so an outline needs no read of the evidence.

use super::{Bodies, Row, RowError, StateRow, set_indexes};
use crate::fsm::row::Indexes;

impl StateRow {
    /// Returns a row with at least its indexes, its status, its ID and the IDs of the objects that it belongs to.
    #[doc(hidden)]
    pub fn outline(&self, bodies: &dyn Bodies) -> Result<Row, RowError> {
        Ok(match self {
            StateRow::Job(job) | StateRow::JobVersion(_, job) => {
                let fields = [
                    ("ID", &*job.key.id),
                    ("Namespace", &job.key.namespace),
                    ("ParentID", &job.parent_id),
                    ("Status", job.status.as_str()),
                ];
                let mut row = with_indexes(&fields, job.indexes);
                row.set("JobModifyIndex", job.job_modify_index.0);
                row
            }
            StateRow::Summary(key, summary) => {
                with_indexes(&[("JobID", &key.id), ("Namespace", &key.namespace)], summary.indexes)
            }
            StateRow::Eval(eval) => {
                let fields = [
                    ("ID", &*eval.id.to_string()),
                    ("Namespace", &eval.job.namespace),
                    ("JobID", &eval.job.id),
                    ("NodeID", &eval.node_id.to_string()),
                    ("DeploymentID", &eval.deployment_id.to_string()),
                    ("Status", eval.status.as_str()),
                ];
                with_indexes(&fields, eval.indexes)
            }
            StateRow::Alloc(alloc) => {
                let fields = [
                    ("ID", &*alloc.id.to_string()),
                    ("Namespace", &alloc.job_key.namespace),
                    ("JobID", &alloc.job_key.id),
                    ("EvalID", &alloc.eval_id.to_string()),
                    ("NodeID", &alloc.node_id.to_string()),
                    ("DeploymentID", &alloc.deployment_id.to_string()),
                ];
                with_indexes(&fields, alloc.indexes)
            }
            _ => self.build(bodies)?,
        })
    }
}

fn with_indexes(fields: &[(&'static str, &str)], indexes: Indexes) -> Row {
    let mut row = Row::object(fields.iter().copied());
    set_indexes(&mut row, indexes);
    row
}
