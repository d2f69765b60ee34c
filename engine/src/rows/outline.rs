//! The fields that filters choose a row by. For the large tables, the state has them all.

use super::{Bodies, Row, RowError, StateRow, set_indexes};
use crate::fsm::row::Indexes;

impl StateRow {
    /// The row with at least its indexes, its status, and the IDs of itself and what it belongs to.
    #[doc(hidden)]
    pub fn outline(&self, bodies: &dyn Bodies) -> Result<Row, RowError> {
        Ok(match self {
            StateRow::Job(job) | StateRow::JobVersion(_, job) => {
                let texts = [
                    ("ID", &*job.key.id),
                    ("Namespace", &job.key.namespace),
                    ("ParentID", &job.parent_id),
                    ("Status", job.status.as_str()),
                ];
                let mut row = indexed(&texts, job.indexes);
                row.set("JobModifyIndex", job.job_modify_index.0);
                row
            }
            StateRow::Summary(key, summary) => {
                indexed(&[("JobID", &key.id), ("Namespace", &key.namespace)], summary.indexes)
            }
            StateRow::Eval(eval) => {
                let texts = [
                    ("ID", &*eval.id.to_string()),
                    ("Namespace", &eval.job.namespace),
                    ("JobID", &eval.job.id),
                    ("NodeID", &eval.node_id.to_string()),
                    ("DeploymentID", &eval.deployment_id.to_string()),
                    ("Status", eval.status.as_str()),
                ];
                indexed(&texts, eval.indexes)
            }
            StateRow::Alloc(alloc) => {
                let texts = [
                    ("ID", &*alloc.id.to_string()),
                    ("Namespace", &alloc.job_key.namespace),
                    ("JobID", &alloc.job_key.id),
                    ("EvalID", &alloc.eval_id.to_string()),
                    ("NodeID", &alloc.node_id.to_string()),
                    ("DeploymentID", &alloc.deployment_id.to_string()),
                ];
                indexed(&texts, alloc.indexes)
            }
            _ => self.build(bodies)?,
        })
    }
}

fn indexed(texts: &[(&'static str, &str)], indexes: Indexes) -> Row {
    let mut row = Row::object(texts.iter().copied());
    set_indexes(&mut row, indexes);
    row
}
