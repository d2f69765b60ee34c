//! Remembers the pool and the versions of each node, which most requests about a node leave out.

use std::cell::OnceCell;

use super::ActReader;
use crate::cluster::acts::node_changes::{self, NodeSetting};
use crate::cluster::acts::node_facts::{NodeArrival, NodeFacts};
use crate::fsm::id::Id;
use crate::fsm::row::{Node, Origin};
use crate::rows::Row;
use crate::types::Index;

pub(super) struct PoolMember {
    pool: String,
    /// The entry of the node's first registration, or of the first one that the evidence has.
    joined: Index,
    origin: Origin,
    /// The versions are read when a new node is compared with this one. They are `None` if that fails.
    versions: OnceCell<Option<Vec<NodeSetting>>>,
}

impl PoolMember {
    pub fn of(node: &Node) -> Self {
        let pool = node_changes::pool_or_default(&node.node_pool).to_owned();
        PoolMember { pool, joined: node.indexes.create, origin: node.origin, versions: OnceCell::new() }
    }
}

impl ActReader<'_> {
    pub(super) fn pool_facts(&self, id: &Id) -> Option<Box<NodeFacts>> {
        Some(Box::new(NodeFacts { pool: self.pool_members.get(id)?.pool.clone(), arrival: None }))
    }

    /// Returns true if a state or an earlier entry shows that the node joined before the current entry.
    pub(super) fn had_joined(&self, id: &Id) -> bool {
        self.pool_members.get(id).is_some_and(|member| member.joined < self.at.index)
    }

    /// Notes a registration, whose node is `row` at `origin`. `has_joined` is true if the state shows that this is the
    /// node's first registration. For an unreplayed entry, the next snapshot can show that instead.
    pub(super) fn enter_pool(&mut self, id: &Id, row: &Row, origin: Origin, has_joined: bool) -> Box<NodeFacts> {
        let pool = node_changes::pool(row).to_owned();
        let joined = if has_joined { None } else { self.pool_members.get(id).map(|member| member.joined) };
        let is_first = has_joined || joined == Some(self.at.index);
        let arrival = is_first.then(|| self.arrival(&pool, row));
        let joined = joined.map_or(self.at.index, |joined| joined.min(self.at.index));
        self.pool_members
            .insert(id.clone(), PoolMember { pool: pool.clone(), joined, origin, versions: OnceCell::new() });
        Box::new(NodeFacts { pool, arrival })
    }

    /// Compares the versions of a new node with those of the nodes that joined its pool earlier.
    fn arrival(&self, pool: &str, row: &Row) -> NodeArrival {
        let others = || self.pool_members.values().filter(|other| other.joined < self.at.index && other.pool == pool);
        if others().next().is_none() {
            return NodeArrival { is_first_in_pool: true, ..NodeArrival::default() };
        }
        let may_have = |other: &PoolMember, version: &NodeSetting| {
            let read = || self.struct_row("Node", other.origin).as_ref().map(node_changes::versions);
            other.versions.get_or_init(read).as_ref().is_none_or(|versions| versions.contains(version))
        };
        let is_known = |version: &NodeSetting| others().any(|other| may_have(other, version));
        let (known_versions, new_versions) = node_changes::versions(row).into_iter().partition(is_known);
        NodeArrival { new_versions, known_versions, is_first_in_pool: false }
    }
}
