//! Reads the tables whose rows do not belong to jobs. A table that cannot be read stays missing, and ends no diagnosis.

use std::collections::BTreeSet;

use serde::Deserialize;
use serde::de::IgnoredAny;
use serde_json::value::RawValue;

use super::api::{ApiPath, ListedRow, NamedRow};
use super::extent::in_namespaces;
use super::failure::{LiveError, RequestFailure, unless};
use super::jobs::JobSpecs;
use super::lists::JobLists;
use super::rights::NamespaceRight;
use super::{LivePurpose, ReadMode, ReadPlan};
use crate::evidence::answers::AnsweredState;
use crate::evidence::coverage::{CoveredRows, TableCoverage};
use crate::fsm::table::TableName;

#[derive(Deserialize)]
pub(super) struct RowAddress {
    #[serde(rename = "ID", default)]
    pub id: String,
    #[serde(rename = "Namespace", default)]
    pub namespace: String,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct SchedulerAnswer {
    scheduler_config: Box<RawValue>,
}

/// The rows of one table as JSON, and how much of the table they are.
pub(super) struct ReadTable {
    pub rows: Vec<String>,
    pub coverage: TableCoverage,
}

impl ReadTable {
    fn of<T>(rows: &[ListedRow<T>], coverage: TableCoverage) -> Self {
        ReadTable { rows: rows.iter().map(|row| row.text().to_owned()).collect(), coverage }
    }

    fn into_stubs(mut self) -> Self {
        self.coverage.stubs = !self.rows.is_empty();
        self
    }
}

fn whole() -> TableCoverage {
    TableCoverage::of(CoveredRows::All)
}

/// Returns a warning for each table that could not be read although the token may.
pub(super) fn add(
    plan: &ReadPlan<'_>,
    lists: &JobLists,
    specs: &JobSpecs,
    namespaces: &[ListedRow<NamedRow>],
    state: &mut AnsweredState,
) -> Result<Vec<String>, LiveError> {
    use TableName::*;
    let mut warnings = Vec::new();
    for table in
        [Namespaces, Nodes, SchedulerConfig, Variables, RootKeys, HostVolumes, CsiVolumes, CsiPlugins, AclTokens]
    {
        let is_needed = match plan.mode {
            ReadMode::Once => plan.purpose.needs(table),
            ReadMode::Polling => table == Nodes && lists.have_job_on_every_node(),
        };
        if table != Namespaces && !is_needed {
            continue;
        }
        let (read, right) = match table {
            Namespaces => (Ok(plan.namespaces(namespaces)), None),
            Nodes => (plan.nodes(lists), Some("node read")),
            SchedulerConfig => (plan.scheduler(), Some("operator read")),
            Variables => (plan.variables(), Some(NamespaceRight::ListVariables.name())),
            HostVolumes => (plan.host_volumes(), Some(NamespaceRight::ReadHostVolumes.name())),
            CsiVolumes => (plan.csi_volumes(lists, specs), Some("csi-read-volume")),
            CsiPlugins if !plan.can_skip_csi(specs) => (plan.csi_plugins(), Some("plugin read")),
            AclTokens if plan.rights.is_management() => {
                (plan.plain(&ApiPath::new("acl/tokens")).map(ReadTable::into_stubs), None)
            }
            // A diagnosis could not use the root keys, because the list of variables does not say which key each has.
            RootKeys if *plan.purpose != LivePurpose::Diagnosis => {
                (plan.plain(&ApiPath::new("operator/keyring/keys")), None)
            }
            _ => continue,
        };
        match read {
            Ok(ReadTable { rows, coverage }) => {
                rows.iter().try_for_each(|row| state.add_text(table, row))?;
                state.coverage.set(table, coverage);
            }
            Err(error) if error.is_denied() => {
                let missing_right = right.map(str::to_owned);
                state.coverage.set(table, TableCoverage { missing_right, ..TableCoverage::of(CoveredRows::Missing) });
            }
            // An older release of Nomad lacks the endpoint.
            Err(error) if error.is_missing() => {}
            Err(error) => warnings.push(error.to_string()),
        }
    }
    Ok(warnings)
}

impl ReadPlan<'_> {
    fn plain(&self, path: &ApiPath) -> Result<ReadTable, LiveError> {
        Ok(ReadTable::of(&self.api.list::<IgnoredAny>("other tables", path)?, whole()))
    }

    fn namespaces(&self, listed: &[ListedRow<NamedRow>]) -> ReadTable {
        let rows = if self.rights.sees_all_namespaces() { CoveredRows::All } else { CoveredRows::Filtered };
        ReadTable::of(listed, TableCoverage::of(rows))
    }

    fn each_whole(&self, what: &'static str, paths: &[ApiPath]) -> Result<Vec<String>, LiveError> {
        let rows =
            self.api.each(what, paths, |path| unless(self.api.get::<Box<RawValue>>(path), LiveError::is_missing))?;
        Ok(rows.into_iter().flatten().map(|row| Box::<str>::from(row).into()).collect())
    }

    /// The list lacks the attributes and the events of nodes. One job needs only its own nodes, unless it wants all.
    fn nodes(&self, lists: &JobLists) -> Result<ReadTable, LiveError> {
        let (ids, coverage) = if self.extent.family.is_some() && !lists.have_job_on_every_node() {
            let ids = BTreeSet::from_iter(lists.allocs.iter().map(|alloc| alloc.node_id.clone()));
            (ids, self.coverage_of(&self.access.details, lists))
        } else {
            let listed = self.api.list::<RowAddress>("nodes", &ApiPath::new("nodes"))?;
            (listed.iter().map(|node| node.id.clone()).collect(), whole())
        };
        let paths = Vec::from_iter(ids.iter().map(|id| ApiPath::of("node", id, "")));
        Ok(ReadTable { rows: self.each_whole("nodes", &paths)?, coverage })
    }

    fn scheduler(&self) -> Result<ReadTable, LiveError> {
        let answer: SchedulerAnswer = self.api.get(&ApiPath::new("operator/scheduler/configuration"))?;
        Ok(ReadTable { rows: vec![answer.scheduler_config.get().to_owned()], coverage: whole() })
    }

    /// Returns the coverage of a list that Nomad filters by this right without saying so.
    fn coverage_by(&self, right: NamespaceRight, has_rows: bool) -> TableCoverage {
        let read = self.rights.namespaces.iter().filter(|namespace| self.access.details.covers(namespace));
        match self.access.details.rows {
            CoveredRows::All if self.rights.has_everywhere(right) => whole(),
            _ if read.clone().all(|namespace| self.rights.has_in(namespace, right)) => {
                TableCoverage::of(in_namespaces(read.cloned().collect()))
            }
            _ => {
                let rows = if has_rows { CoveredRows::Filtered } else { CoveredRows::Missing };
                TableCoverage { missing_right: Some(right.name().to_owned()), ..TableCoverage::of(rows) }
            }
        }
    }

    /// Reads the paths and the times of variables, and never their content.
    fn variables(&self) -> Result<ReadTable, LiveError> {
        let path = ApiPath::new("vars").in_namespace(self.extent.listed_namespace());
        let listed = self.api.list::<IgnoredAny>("variables", &path)?;
        let table = ReadTable::of(&listed, self.coverage_by(NamespaceRight::ListVariables, !listed.is_empty()));
        // Apart from the key, the stubs have all that a diagnosis reads.
        Ok(if *self.purpose == LivePurpose::Diagnosis { table } else { table.into_stubs() })
    }

    fn host_volumes(&self) -> Result<ReadTable, LiveError> {
        let path = ApiPath::new("volumes").with("type", "host").in_namespace(self.extent.listed_namespace());
        // Before 1.10, Nomad has no such volumes, and answers without a body.
        let is_too_old = |error: &LiveError| matches!(error.failure(), Some(RequestFailure::Empty));
        let Some(listed) = unless(self.api.list::<RowAddress>("volumes", &path), is_too_old)? else {
            return Ok(ReadTable { rows: Vec::new(), coverage: whole() });
        };
        // This list can include namespaces that the token may not read.
        let readable = listed.iter().filter(|row| self.rights.has_in(&row.namespace, NamespaceRight::ReadHostVolumes));
        let paths =
            Vec::from_iter(readable.map(|row| ApiPath::of("volume/host", &row.id, "").in_namespace(&*row.namespace)));
        let coverage = self.coverage_by(NamespaceRight::ReadHostVolumes, !paths.is_empty());
        Ok(ReadTable { rows: self.each_whole("volumes", &paths)?, coverage })
    }
}
