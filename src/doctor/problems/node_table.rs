//! The comparison of an unplaced group with every node, which `doctor -v` shows. No ledger stores it.

use serde::Serialize;

use super::record::ProblemRecord;
use crate::cluster::placement::nearest::{EqualNodes, equal_nodes};
use crate::cluster::placement::need::Need;
use crate::cluster::placement::reason::{NeedReason, ReasonScope};
use crate::cluster::words::first_of;

use crate::doctor::cluster::job::CheckedJob;
use crate::doctor::cluster::view::ClusterView;
use crate::types::JobKey;

const SHOWN_NAMES: usize = 3;

#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct NodeTable {
    pub group: String,
    /// The nearest nodes are first.
    sets: Vec<NodeSet>,
}

/// Nodes that fail to meet the same needs.
#[derive(Clone, Debug, PartialEq, Serialize)]
struct NodeSet {
    nodes: Vec<String>,
    /// True if the group fits these nodes. It is `None` if that is unknown.
    fits: Option<bool>,
    unmet: Vec<TableEntry>,
    /// The needs that could not be judged.
    unknown: Vec<Need>,
}

#[derive(Clone, Debug, PartialEq, Serialize)]
struct TableEntry {
    #[serde(flatten)]
    reason: NeedReason,
    /// The most that one of the nodes has free of an exhausted resource.
    #[serde(skip_serializing_if = "Option::is_none")]
    free: Option<i64>,
}

/// One unmet need in words. Only the first row of a set of nodes names them.
pub struct NodeTableRow {
    pub nodes: String,
    pub need: String,
    pub has: String,
}

impl NodeSet {
    fn of(EqualNodes { example, all }: EqualNodes<'_>) -> Self {
        let mut nodes: Vec<_> = all.iter().map(|fit| fit.node.name.clone()).collect();
        nodes.sort();
        let unmet = example.unmet.iter().map(|unmet| TableEntry {
            reason: NeedReason::of(unmet, all.iter().copied(), ReasonScope::Some),
            free: all.iter().filter_map(|fit| Some(fit.find(unmet)?.has.amounts?.free)).max(),
        });
        let fits = if example.unmet.is_empty() { example.is_certain.then_some(true) } else { Some(false) };
        let unknown = example.unknown.iter().copied().cloned().collect();
        NodeSet { nodes, fits, unmet: unmet.collect(), unknown }
    }
}

impl NodeTable {
    pub fn rows(&self) -> Vec<NodeTableRow> {
        let mut rows = Vec::new();
        for set in &self.sets {
            let first_row = rows.len();
            let row = |need: String, has: &str| NodeTableRow { nodes: String::new(), need, has: has.to_owned() };
            rows.extend(set.unmet.iter().map(|entry| row(entry.reason.need.label(), &entry.reason.cell(entry.free))));
            rows.extend(set.unknown.iter().map(|need| row(need.label(), "unknown")));
            if rows.len() == first_row {
                rows.push(row(
                    "none found".to_owned(),
                    if set.fits.is_some() { "all that was compared" } else { "unknown" },
                ));
            }
            if let Some(row) = rows.get_mut(first_row) {
                row.nodes = first_of(&set.nodes, SHOWN_NAMES);
            }
        }
        rows
    }
}

impl ProblemRecord {
    /// Compares each group that cannot be placed now with the nodes.
    pub(in crate::doctor) fn compare_nodes(&mut self, job: &JobKey, cluster: &ClusterView<'_>) {
        let mut tables = Vec::new();
        for stage in self.stage_facts().filter(|stage| stage.until.is_none()) {
            let Some(symptom) = stage.symptom.as_unplaceable() else { continue };
            let Some(row) = cluster.state.untraced().job(job) else { continue };
            let job = CheckedJob::new(cluster, row);
            for group in symptom.obstacles.group_names(&job) {
                tables.extend(job.with_next_alloc(symptom.obstacles.version(&job), group, |next| {
                    let sets = equal_nodes(&next.compare_all()).into_iter().map(NodeSet::of).collect();
                    NodeTable { group: group.to_owned(), sets }
                }));
            }
        }
        tables.retain(|table| !table.sets.is_empty());
        self.links.node_tables = tables;
    }
}
