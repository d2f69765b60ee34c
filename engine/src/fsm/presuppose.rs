//! Adds placeholders for the rows that an entry refers to, in a state that lacks everything older than the log.
//!
//! To "presuppose" a row is to assume that it existed before the log begins. The origin of such a row is the entry with
//! index 0, which no log has.

use std::sync::Arc;

use super::id::Word;
use super::row::{Job, Source};
use super::table::{Detail, TableName, global};
use super::{Fsm, Txn};
use crate::entry::body::job::JobBody;
use crate::types::{Index, JobKey};

impl Fsm {
    /// Adds a job without a specification, with a summary that counts from zero.
    pub(crate) fn presuppose_job(&mut self, key: &JobKey) {
        if self.state.job(key).is_none() {
            self.presuppose_job_from(key, &JobBody::default());
            self.presuppose_row(TableName::Namespaces, &key.namespace, None);
        }
    }

    /// Adds a running job whose body is in the payload of index 0, with a summary that counts from zero.
    pub(crate) fn presuppose_job_from(&mut self, key: &JobKey, body: &JobBody<'_>) {
        let mut txn = Txn::new(&mut self.state, &self.rules, Source::Entry(Index(0)), &[]);
        let job = Job { key: key.clone(), status: Word::RUNNING, ..txn.job_row(body, false) };
        txn.ensure_summary(&job);
        self.state.put_job(key, Some(Arc::new(job)));
        self.state.clear_journal();
    }

    pub(crate) fn presuppose_namespace_and_pool(&mut self, job: &JobBody<'_>) {
        self.presuppose_row(TableName::Namespaces, &job.namespace, None);
        self.presuppose_row(TableName::NodePools, &job.node_pool, None);
    }

    /// Adds a row to a table without namespaces. `body` is the offset of the row's value in the payload of index 0.
    pub(crate) fn presuppose_row(&mut self, table: TableName, name: &str, body: Option<u64>) {
        let mut txn = Txn::new(&mut self.state, &self.rules, Source::Entry(Index(0)), &[]);
        txn.put_row(table, &global(name), txn.new_row(body, Detail::Nothing));
        self.state.clear_journal();
    }
}
