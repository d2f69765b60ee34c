//! Reads the tables whose rows do not belong to jobs. A table that cannot be read is marked as missing, and the
//! diagnosis goes on without it.

use std::collections::BTreeSet;

use serde::Deserialize;
use serde::de::IgnoredAny;
use serde_json::value::RawValue;

use super::api::{ApiPath, ListedRow, NamedRow};
use super::failure::{LiveError, RequestFailure, none_if};
use super::jobs::JobSpecs;
use super::lists::{JobLists, OfJob};
use super::rights::NamespaceRight;
use super::scope::in_namespaces;
use super::{LivePurpose, ReadMode, ReadPlan};
use crate::evidence::answers::AnsweredState;
use crate::evidence::coverage::{CoveredRows, TableCoverage};
use crate::fsm::table::TableName;

/// With at most this many nodes, any issue with a job is reason enough to read them all.
const FEW_NODES: usize = 128;

/// The fields of a listed row that are needed to request the whole row.
#[derive(Deserialize)]
pub(super) struct RowAddress {
    #[serde(rename = "ID", default)]
    pub id: String,
    #[serde(rename = "Namespace", default)]
    pub namespace: String,
    #[serde(rename = "ModifyIndex", default)]
    modify_index: u64,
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

    fn has_all_ids<'i>(&self, mut ids: impl Iterator<Item = &'i String>) -> bool {
        let rows = self.rows.iter().filter_map(|row| serde_json::from_str::<RowAddress>(row).ok());
        let read: BTreeSet<_> = rows.map(|row| row.id).collect();
        ids.all(|id| read.contains(id))
    }

    /// Marks the rows as stubs, which are the shortened rows of a list.
    fn into_stubs(mut self) -> Self {
        self.coverage.stubs = !self.rows.is_empty();
        self
    }
}

fn all_rows() -> TableCoverage {
    TableCoverage::of(CoveredRows::All)
}

pub(super) struct TableAnswer {
    table: TableName,
    read: Result<ReadTable, LiveError>,
    /// The right that the table needs.
    right: Option<&'static str>,
}

pub(super) fn read(
    plan: &ReadPlan<'_>,
    lists: &JobLists,
    specs: &JobSpecs,
    namespaces: &[ListedRow<NamedRow>],
) -> Result<Vec<TableAnswer>, LiveError> {
    use TableName::*;
    let tables = [
        Namespaces,
        Nodes,
        SchedulerConfig,
        Variables,
        RootKeys,
        HostVolumes,
        CsiVolumes,
        CsiPlugins,
        AclTokens,
        NodePools,
    ];
    let answers = plan.api.each("other tables", &tables, |&table| {
        let is_needed = match plan.mode {
            _ if table == NodePools => *plan.purpose == LivePurpose::Diagnosis && lists.may_have_queued_job(),
            ReadMode::Once => plan.purpose.needs(table),
            ReadMode::Polling => table == Nodes && lists.have_job_on_every_node(),
        };
        if table != Namespaces && !is_needed {
            return Ok(None);
        }
        let (read, right) = match table {
            Namespaces => (Ok(plan.namespaces(namespaces)), None),
            Nodes if plan.mode == ReadMode::Polling => (plan.polled_nodes(), Some("node read")),
            Nodes => (plan.nodes(lists), Some("node read")),
            NodePools => (plan.node_pools(), Some("node_pool read")),
            SchedulerConfig => (plan.scheduler(), Some("operator read")),
            Variables => (plan.variables(), Some(NamespaceRight::ListVariables.name())),
            HostVolumes => (plan.host_volumes(), Some(NamespaceRight::ReadHostVolumes.name())),
            CsiVolumes => (plan.csi_volumes(lists, specs), Some("csi-read-volume")),
            CsiPlugins if !plan.can_skip_csi(specs) => (plan.csi_plugins(), Some("plugin read")),
            AclTokens if plan.rights.is_management() => {
                (plan.plain_list(&ApiPath::new("acl/tokens")).map(ReadTable::into_stubs), None)
            }
            // A diagnosis could not use the root keys, because the list of variables does not say which key each has.
            RootKeys if *plan.purpose != LivePurpose::Diagnosis => {
                (plan.plain_list(&ApiPath::new("operator/keyring/keys")), None)
            }
            _ => return Ok(None),
        };
        Ok(Some(TableAnswer { table, read, right }))
    })?;
    Ok(answers.into_iter().flatten().collect())
}

/// Adds the tables to `state`, and returns a warning for each that failed although the token may read it.
pub(super) fn add(answers: Vec<TableAnswer>, state: &mut AnsweredState) -> Result<Vec<String>, LiveError> {
    let mut warnings = Vec::new();
    for TableAnswer { table, read, right } in answers {
        match read {
            Ok(ReadTable { rows, coverage }) => {
                for row in &rows {
                    state.add_text(table, row)?;
                }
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
    fn plain_list(&self, path: &ApiPath) -> Result<ReadTable, LiveError> {
        Ok(ReadTable::of(&self.api.list::<IgnoredAny>("other tables", path)?, all_rows()))
    }

    fn namespaces(&self, listed: &[ListedRow<NamedRow>]) -> ReadTable {
        // If a namespace may have been skipped, the answer must not claim to cover all jobs that the token may list.
        if self.access.has_unknown_namespace && self.scope.job.is_none() {
            return ReadTable { rows: Vec::new(), coverage: TableCoverage::of(CoveredRows::Missing) };
        }
        let rows = if self.rights.sees_all_namespaces() { CoveredRows::All } else { CoveredRows::Filtered };
        ReadTable::of(listed, TableCoverage::of(rows))
    }

    /// Reads one row from each path. `coverage` is that of the table if no request fails.
    fn read_each_row(
        &self,
        what: &'static str,
        paths: &[ApiPath],
        coverage: TableCoverage,
    ) -> Result<ReadTable, LiveError> {
        let read = |path: &ApiPath| match none_if(self.get_cached::<Box<RawValue>>(path, 0), LiveError::is_missing) {
            Err(error) if error.is_denied() => Err(error),
            answer => self.tolerate(answer),
        };
        let rows = self.api.each(what, paths, read)?;
        let coverage =
            if rows.iter().all(Option::is_some) { coverage } else { TableCoverage::of(CoveredRows::Filtered) };
        Ok(ReadTable {
            rows: rows.into_iter().flatten().flatten().map(|row| Box::<str>::from(row).into()).collect(),
            coverage,
        })
    }

    /// Reads nodes one by one, because their list lacks attributes and events. A named job needs only the nodes of its
    /// allocations, unless it runs on every node or lacks room.
    fn nodes(&self, lists: &JobLists) -> Result<ReadTable, LiveError> {
        let path = |id: &String| ApiPath::of("node", id, "");
        let reads_only_family = self.scope.family().is_some();
        let everywhere = lists.jobs.iter().filter(|job| job.kind.is_on_every_node()).map(|job| job.key());
        let unplaced = if self.is_tolerant() { lists.jobs_without_room() } else { BTreeSet::new() };
        let needs_all = self.scope.job.is_none()
            || everywhere.chain(unplaced).any(|job| reads_only_family || self.scope.is_asked_about(&job));
        let allocs = lists
            .allocs
            .iter()
            .filter(|alloc| reads_only_family || alloc.shows_issue() || self.scope.is_asked_about(&alloc.job()));
        let ids: BTreeSet<_> = allocs.map(|alloc| &alloc.node_id).collect();
        if needs_all || !reads_only_family {
            let listed = self.api.list::<RowAddress>("nodes", &ApiPath::new("nodes"))?;
            if needs_all || listed.len() <= FEW_NODES {
                let paths: Vec<_> = listed.iter().map(|node| path(&node.id)).collect();
                let mut table = self.read_each_row("nodes", &paths, all_rows())?;
                // If only the requests for unrelated nodes have failed, the table still covers the named job.
                let needed = listed.iter().map(|node| &node.id).filter(|id| ids.contains(id));
                if !needs_all && !table.coverage.has_all_rows() && table.has_all_ids(needed) {
                    table.coverage = self.coverage_of_asked(&self.access.details, lists);
                }
                return Ok(table);
            }
        }
        self.read_each_row(
            "nodes",
            &ids.into_iter().map(path).collect::<Vec<_>>(),
            self.coverage_of_asked(&self.access.details, lists),
        )
    }

    /// Returns all nodes, and asks only for those that have changed since the last poll.
    fn polled_nodes(&self) -> Result<ReadTable, LiveError> {
        let listed = self.api.list::<RowAddress>("nodes", &ApiPath::new("nodes"))?;
        let rows = self.api.each("nodes", &listed, |node| {
            let path = ApiPath::of("node", &node.id, "");
            none_if(self.get_cached::<Box<RawValue>>(&path, node.modify_index), LiveError::is_missing)
        })?;
        Ok(ReadTable { rows: rows.iter().flatten().map(|row| row.get().to_owned()).collect(), coverage: all_rows() })
    }

    /// A pool may hold back the evaluations of batch jobs. Nomad lists only the pools that the token may read.
    fn node_pools(&self) -> Result<ReadTable, LiveError> {
        let listed = self.api.list::<IgnoredAny>("node pools", &ApiPath::new("node/pools"))?;
        let rows = if self.rights.is_management() { CoveredRows::All } else { CoveredRows::Filtered };
        Ok(ReadTable::of(&listed, TableCoverage::of(rows)))
    }

    fn scheduler(&self) -> Result<ReadTable, LiveError> {
        let answer: SchedulerAnswer = self.get_cached(&ApiPath::new("operator/scheduler/configuration"), 0)?;
        Ok(ReadTable { rows: vec![answer.scheduler_config.get().to_owned()], coverage: all_rows() })
    }

    /// Returns the coverage of a list that Nomad filters by this right without saying so.
    fn coverage_by(&self, right: NamespaceRight, has_rows: bool) -> TableCoverage {
        let read = self.rights.namespaces.iter().filter(|namespace| self.access.details.covers(namespace));
        match self.access.details.rows {
            CoveredRows::All if self.rights.has_everywhere(right) => all_rows(),
            _ if read.clone().all(|namespace| self.rights.has_in(namespace, right)) => {
                TableCoverage::of(in_namespaces(read.cloned().collect()))
            }
            _ => {
                let rows = if has_rows { CoveredRows::Filtered } else { CoveredRows::Missing };
                // If the request for its rules has failed, the token may well have the right.
                let missing_right = self.rights.warning.is_none().then(|| right.name().to_owned());
                TableCoverage { missing_right, ..TableCoverage::of(rows) }
            }
        }
    }

    /// Reads the paths and the times of variables, and never their content.
    fn variables(&self) -> Result<ReadTable, LiveError> {
        let path = ApiPath::new("vars").in_namespace(self.scope.listed_namespace());
        let listed = self.api.list::<IgnoredAny>("variables", &path)?;
        let table = ReadTable::of(&listed, self.coverage_by(NamespaceRight::ListVariables, !listed.is_empty()));
        // The stubs lack only the encryption key's ID, which a diagnosis can do without.
        Ok(if *self.purpose == LivePurpose::Diagnosis { table } else { table.into_stubs() })
    }

    fn host_volumes(&self) -> Result<ReadTable, LiveError> {
        let path = ApiPath::new("volumes").with("type", "host").in_namespace(self.scope.listed_namespace());
        // Before 1.10, Nomad has no such volumes, and answers without a body.
        let is_too_old = |error: &LiveError| matches!(error.failure(), Some(RequestFailure::Empty));
        let Some(listed) = none_if(self.api.list::<RowAddress>("volumes", &path), is_too_old)? else {
            return Ok(ReadTable { rows: Vec::new(), coverage: all_rows() });
        };
        // This list can include namespaces that the token may not read.
        let readable = listed.iter().filter(|row| self.rights.has_in(&row.namespace, NamespaceRight::ReadHostVolumes));
        let paths: Vec<_> =
            readable.map(|row| ApiPath::of("volume/host", &row.id, "").in_namespace(&*row.namespace)).collect();
        let coverage = self.coverage_by(NamespaceRight::ReadHostVolumes, !paths.is_empty());
        self.read_each_row("volumes", &paths, coverage)
    }

    pub(super) fn has_host_volumes(&self) -> bool {
        self.host_volumes().is_ok_and(|table| !table.rows.is_empty())
    }
}
