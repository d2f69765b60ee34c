//! Decides where a run takes over the faults of each parent, if the ledger has no state for the entries before its base.
//!
//! The run's findings replace the ledger's from the base on, and a parent's faults as soon as the run knows its error.
//! A stored fault continues only if the run also has a fault at that index, so any later fault is a new one.

use std::collections::BTreeMap;

use rusqlite::{Connection, Result as Sqlite, params};

use super::findings::AuditedSpan;
use super::sql::{CachedQueries, index, int};
use crate::audit::fault::Fault;
use crate::audit::finding::Counter;
use crate::audit::words::{changed_error, job_name};
use crate::fsm::state::State;
use crate::replay::counts::{Balance, ChildCounts};
use crate::replay::reconstruct::CountedStretch;
use crate::types::{Index, JobKey};

#[derive(Default)]
pub(super) struct CountHandover {
    /// The ledger's last state before the base, or 0 if it has none.
    known: Index,
    base: Index,
    parents: BTreeMap<JobKey, ParentHandover>,
}

struct ParentHandover {
    /// The first index at which the run knows whether the counts are wrong.
    at: Index,
    /// The error at the base, without what the entries after the ledger's last state are known to have added.
    inherited_error: ChildCounts,
}

impl CountHandover {
    pub fn new(known: Index, base: Index, state: &State, stretches: &[CountedStretch]) -> Self {
        let mut handover = CountHandover { known, base, parents: BTreeMap::new() };
        for job in state.jobs().filter(|job| job.is_parent()) {
            // A parent has no counts just before its creation, even if the entry that removed it is lost.
            let at = if job.indexes.create > known { job.indexes.create.prev().min(base) } else { base };
            let inherited_error = Balance::in_state(&job.key, state).error;
            handover.parents.insert(job.key.clone(), ParentHandover { at, inherited_error });
        }
        for stretch in stretches {
            handover.add_stretch(stretch);
        }
        handover
    }

    fn add_stretch(&mut self, stretch: &CountedStretch) {
        let start = self.known.max(stretch.start.index);
        for (parent, balance) in stretch.balances_after(start) {
            self.observe(parent, start, &balance);
        }
        for (index, entry) in stretch.entries.range(self.known.next()..) {
            for (parent, step) in &entry.parents {
                let own = self.observe(parent, *index, &step.after);
                own.inherited_error = own.inherited_error - step.explained_error();
            }
        }
    }

    fn observe(&mut self, parent: &JobKey, index: Index, balance: &Balance) -> &mut ParentHandover {
        let removed = ParentHandover { at: self.base, inherited_error: ChildCounts::UNKNOWN };
        let own = self.parents.entry(parent.clone()).or_insert(removed);
        if balance.error.live().exact().is_some() {
            own.at = own.at.min(index);
        }
        own
    }

    /// Returns true if the run has seen the parent without a fault after the ledger's last state, and before this fault.
    pub fn is_new(&self, fault: &Fault) -> bool {
        self.parents.get(&fault.key()).is_some_and(|own| own.at < self.base && own.at < fault.since.at.index)
    }

    /// Returns the span of each parent whose faults are not replaced in the `common` span. `end` is the run's
    /// last entry.
    pub fn spans(
        &self,
        conn: &Connection,
        faults: &[Fault],
        common: AuditedSpan,
        end: Index,
    ) -> Sqlite<BTreeMap<JobKey, AuditedSpan>> {
        let mut spans = BTreeMap::new();
        if common.from != self.base && common.resumes.is_none() {
            return Ok(spans);
        }
        let stored = StoredFault::ending_after(conn, self.known.min(common.from), common)?;
        if common.from == self.base {
            let found = faults.iter().flat_map(|fault| &fault.findings).filter(|finding| finding.reaches(self.known));
            let found = found.filter_map(|finding| Some((finding.parent_key()?, finding.at.index)));
            for (parent, first) in found.chain(stored.iter().map(|fault| (fault.job.clone(), self.base))) {
                if let Some(own) = self.parents.get(&parent) {
                    let span = spans.entry(parent).or_insert(common);
                    span.from = span.from.min(own.at.min(first).max(self.known));
                }
            }
        }
        // A newer copy can have reconstructed faults between the end of this run and the ledger's next state.
        for later in stored.iter().filter(|fault| fault.since > common.from && fault.until > end) {
            let is_open_here = faults.iter().any(|fault| fault.wrong_now && fault.key() == later.job);
            if common.resumes.is_some() && (later.since > end || is_open_here) {
                let resumes = if later.may_be_older { later.since } else { later.since.prev() };
                let span = spans.entry(later.job.clone()).or_insert(common);
                span.resumes = span.resumes.map(|known| known.min(resumes.max(end)));
            }
        }
        Ok(spans)
    }

    /// Returns a warning for each counter of a continued fault whose error has changed in a way that no entry explains.
    pub fn unexplained_changes(&self, conn: &Connection, faults: &[Fault]) -> Sqlite<Vec<String>> {
        let sql = "SELECT coalesce(sum(final_value) FILTER (WHERE counter = ?), 0) FROM finding
                    WHERE lasts = 1 AND kind = 'drift' AND namespace = ? AND parent = ? AND +idx <= ?
                    GROUP BY parent HAVING min(final_value NOT NULL OR counter = 'Dead')";
        let mut warnings = Vec::new();
        for fault in faults.iter().filter(|fault| fault.wrong_now && fault.since.at.index <= self.base) {
            let Some(own) = self.parents.get(&fault.key()) else { continue };
            for counter in [Counter::Pending, Counter::Running] {
                let subject = params![counter.name(), fault.namespace, fault.parent, int(self.known.0)];
                if let Some((stored, inherited)) = conn.value(sql, subject)?.zip(own.inherited_error[counter].exact())
                    && stored != inherited
                    && !self.is_new(fault)
                {
                    warnings.push(format!(
                        "{}: {} across entries {} to {}, which could not all be counted; a new fault may lie there",
                        job_name(&fault.key()),
                        changed_error(counter, stored, inherited),
                        self.known.next(),
                        self.base
                    ));
                }
            }
        }
        Ok(warnings)
    }
}

struct StoredFault {
    job: JobKey,
    since: Index,
    may_be_older: bool,
    /// For a fault that lasts, this is later than every entry.
    until: Index,
}

impl StoredFault {
    /// Reads the faults about children that begin before the ledger resumes.
    fn ending_after(conn: &Connection, first: Index, common: AuditedSpan) -> Sqlite<Vec<StoredFault>> {
        let sql = "SELECT namespace, job, idx, entry IS 'snapshot', until_idx FROM fault
                    WHERE (lasts = 1 OR (lasts = 0 AND until_idx > ?)) AND +idx < ? AND groups = '{}'";
        conn.rows(sql, [int(first.0), common.resumes.map_or(i64::MAX, |resumes| int(resumes.0))], |row| {
            Ok(StoredFault {
                job: JobKey::new(row.get_ref(0)?.as_str()?, row.get_ref(1)?.as_str()?),
                since: index(row.get(2)?),
                may_be_older: row.get(3)?,
                until: index(row.get::<_, Option<i64>>(4)?.unwrap_or(i64::MAX)),
            })
        })
    }
}
