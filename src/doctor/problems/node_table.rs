//! The comparison of an unplaced group with every node, which `doctor -v` shows. No ledger stores it.

use serde::Serialize;

use super::problem::Problem;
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

#[derive(Clone, Debug, PartialEq, Serialize)]
struct NodeSet {
    nodes: Vec<String>,
    /// `None` if that is unknown.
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
            let mut nodes = first_of(&set.nodes, SHOWN_NAMES);
            let mut add = |need: String, has: &str| {
                rows.push(NodeTableRow { nodes: std::mem::take(&mut nodes), need, has: has.to_owned() });
            };
            for TableEntry { reason, free } in &set.unmet {
                add(reason.need.label(), &reason.cell(*free));
            }
            for need in &set.unknown {
                add(need.label(), "unknown");
            }
            if set.unmet.is_empty() && set.unknown.is_empty() {
                add("none found".to_owned(), if set.fits.is_some() { "all that was compared" } else { "unknown" });
            }
        }
        rows
    }
}

impl Problem {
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
