//! Reads the specifications of jobs from a ledger.

use std::collections::BTreeSet;

use super::{LedgerFile, LedgerSpan};
use crate::cluster::words::kind;
use crate::ledger::unrecorded::Unrecorded;
use crate::ledger::{LedgerError, LedgerGap, LedgerProblem, store};
use crate::query::questions::spec::JobSpec;
use crate::types::{Index, JobKey};

/// Why a job can have had a later specification than the ledger's.
#[non_exhaustive]
pub struct SpecDoubts {
    /// The gaps after the last index at which the job's version is known.
    pub gaps: Vec<LedgerGap>,
    /// An entry that changed the job, and whose specification no run kept.
    pub unkept: Option<Index>,
}

impl LedgerFile {
    /// Returns a warning if an older schema left specifications out. Fails if the ledger has none at all.
    pub fn unrecorded_specs(&self) -> Result<Option<String>, LedgerError> {
        self.read(|conn| self.require_specs().and_then(|()| Ok(Unrecorded::Specs.warning(conn)?)))
    }

    fn require_specs(&self) -> Result<(), LedgerProblem> {
        if store::spec::has_any(&self.conn)? { Ok(()) } else { Err(LedgerProblem::WithoutSpecs) }
    }

    /// Returns the doubts about a job's specification at the end of `span`.
    pub fn spec_doubts(&self, key: &JobKey, span: &LedgerSpan) -> Result<SpecDoubts, LedgerError> {
        let (_, until) = span.entries.unwrap_or_default();
        self.read(|conn| {
            let newest = store::spec::last_index(conn, key, until)?;
            // A snapshot after a gap shows the job's version, whatever happened in between.
            let confirmed = store::job_row::last_snapshot_with(conn, key, until)?;
            let last_sure = newest.into_iter().chain(confirmed).max();
            let mut gaps = span.gaps.clone();
            gaps.retain(|gap| last_sure.is_none_or(|sure| sure < gap.last_index.min(until)));
            let later_entries = newest.map_or(Index(0), Index::next)..=until;
            let change = store::event::search::last_change_of_spec(conn, key, later_entries)?;
            Ok(SpecDoubts { gaps, unkept: change.map(|event| event.index) })
        })
    }

    /// Returns the wanted version of a job, or its newest, right after the entry `until`. Returns `None` if the ledger
    /// does not have it.
    pub fn spec(&self, key: &JobKey, version: Option<u64>, until: Index) -> Result<Option<JobSpec>, LedgerError> {
        self.read(|_| self.read_spec(key, version, until))
    }

    /// Returns the numbers of the versions that [`LedgerFile::spec`] can give right after the entry `until`.
    #[doc(hidden)]
    pub fn spec_versions(&self, key: &JobKey, until: Index) -> Result<BTreeSet<u64>, LedgerError> {
        self.query(|conn| store::spec::versions(conn, key, until))
    }

    /// Returns the entry that gave a job its specification at `until`, or removed the job, if that entry is not proven
    /// to be committed.
    #[doc(hidden)]
    pub fn unproven_spec(&self, key: &JobKey, spec: &JobSpec, until: Index) -> Result<Option<Index>, LedgerError> {
        self.read(|conn| {
            let made = store::spec::last_index_of_version(conn, key, spec.version, until)?;
            let unproven = self.unproven()?;
            let mut entries = made.into_iter().chain(spec.purged.map(|(at, _)| at));
            Ok(entries.find(|at| unproven.contains(*at)))
        })
    }

    fn read_spec(&self, key: &JobKey, version: Option<u64>, until: Index) -> Result<Option<JobSpec>, LedgerProblem> {
        self.require_specs()?;
        let conn = &self.conn;
        let Some(mut spec) = store::spec::find(conn, key, version, until)? else { return Ok(None) };
        let newest = store::spec::last_index(conn, key, until)?.unwrap_or_default();
        if let Some(event) = store::event::search::last_removal_or_return(conn, key, newest.next()..=until)?
            && event.kind != kind::RESTORED
        {
            spec.purged = Some((event.index, event.time));
        }
        Ok(Some(spec))
    }
}
