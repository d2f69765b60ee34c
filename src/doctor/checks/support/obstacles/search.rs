//! Looks through the cluster for what an evaluation of one group leaves unnamed.

use std::collections::BTreeMap;

use super::{Detail, LaterAct, NodeArrival};
use crate::acts::placement::{Obstacle, UnplacedGroup};
use crate::acts::{job_name, short};
use crate::doctor::checks::support::name_list::NameList;
use crate::doctor::checks::support::terms::{NeededObject, ProblemObject};
use crate::doctor::checks::support::unfit_node::Unfitness;
use crate::doctor::cluster::errors::SchedulerFilter;
use crate::doctor::cluster::job::{CheckedJob, csi_volumes};
use crate::doctor::cluster::tracker::storage::VolumeHolder;
use crate::doctor::cluster::view::{CheckedNode, ClusterView};
use crate::fsm::row::Alloc;
use crate::fsm::table::{TableName, global};
use crate::health::Mark;
use crate::health::acts::{ActTarget, RecentAct};
use crate::health::fit::Objection;
use crate::health::nodes::NodeTurnKind;
use crate::model::needs::GroupNeeds;
use crate::model::resources::Resource;
use crate::rows::Row;

pub(super) struct ClusterSearch<'s, 'e> {
    pub job: &'e CheckedJob<'e>,
    pub needs: &'s GroupNeeds,
    pub spec: &'s Row,
    pub evaluated: Mark,
}

impl<'e> ClusterSearch<'_, 'e> {
    /// Those that the scheduler may have considered.
    fn nodes(&self) -> impl Iterator<Item = CheckedNode<'e>> {
        let has_turned =
            |node: CheckedNode<'_>| node.tracked.turns.last().is_some_and(|turn| turn.at.index > self.evaluated.index);
        self.job
            .cluster
            .nodes()
            .filter(move |node| self.needs.reaches(node.tracked) && (node.takes_work() || has_turned(*node)))
    }

    fn objections(&self, name: impl Fn(Objection<'_>) -> Option<String>) -> Vec<String> {
        self.nodes().flat_map(|node| Vec::from_iter(self.needs.objections(node.tracked).filter_map(&name))).collect()
    }

    /// The allocations on the nodes that would do otherwise.
    fn neighbours(&self) -> impl Iterator<Item = (CheckedNode<'e>, &'e Alloc)> {
        let cluster = self.job.cluster;
        let nodes = cluster.nodes().filter(|node| node.takes_work() && self.needs.may_fit(node.tracked));
        nodes.flat_map(move |node| cluster.allocs_on(&node.row.id).map(move |alloc| (node, alloc.row)))
    }

    pub fn detail(&self, obstacle: &Obstacle) -> Detail {
        let cluster = self.job.cluster;
        match obstacle {
            Obstacle::UnnamedConstraint { .. } => Detail::of_names(self.objections(|objection| match objection {
                Objection::Constraint(constraint) => Some(constraint.to_string()),
                Objection::Driver(name) => Some(format!("driver {name}")),
                Objection::HostVolume(need) => Some(format!("host volume {}", need.source)),
                Objection::Network(name) => Some(format!("network {name}")),
                Objection::Pool | Objection::Datacenter => None,
            })),
            Obstacle::MissingDriver { .. } => Detail::of_names(self.objections(|objection| {
                if let Objection::Driver(name) = objection { Some(name.to_owned()) } else { None }
            })),
            Obstacle::PortTaken { port, .. } => {
                // A system job's own allocations hold the port on the nodes that need no other.
                let is_own = |alloc: &Alloc| self.job.is_on_every_node() && alloc.job_key == self.job.row.key;
                let holders = self
                    .neighbours()
                    .filter(|(_, alloc)| !is_own(alloc))
                    .filter(|(_, alloc)| cluster.health.alloc(&alloc.id).ports.iter().any(|held| held.number == *port));
                let reserving = self
                    .nodes()
                    .filter(|node| node.tracked.reserves(*port))
                    .map(|node| format!("a reservation of {}", node.tracked.name));
                match Detail::of_names(holders.map(|(_, alloc)| job_name(&alloc.job_key)).chain(reserving)) {
                    Detail::Names(names) => Detail::Holders(names),
                    nothing => nothing,
                }
            }
            Obstacle::Exhausted { resource, .. } if resource.contains("collision") => {
                Detail::of_names(self.collisions())
            }
            Obstacle::Exhausted { resource, .. } => self.demand(resource).map_or(Detail::Nothing, Detail::Demand),
            Obstacle::NoNodes
                if !["", "all", "default"].contains(&&*self.needs.pool)
                    && cluster.state.known(|| cluster.nodes().any(|node| *node.tracked.pool == *self.needs.pool))
                        == Some(false) =>
            {
                Detail::EmptyPool(self.needs.pool.clone())
            }
            Obstacle::NoNodes => {
                let pool = Some(&self.needs.pool).filter(|pool| !["", "default"].contains(&pool.as_str()));
                Detail::Reach { datacenters: self.needs.datacenters.clone(), pool: pool.cloned() }
            }
            Obstacle::Constraint { .. } | Obstacle::Quota(_) => match SchedulerFilter::of(obstacle) {
                Some(SchedulerFilter::HostVolume) => Detail::of_names(self.host_volumes()),
                Some(SchedulerFilter::Claims) => Detail::of_names(self.claims()),
                _ => Detail::Nothing,
            },
        }
    }

    /// What one allocation of the group asks for.
    fn asked(&self, resource: Resource) -> i64 {
        self.job.cluster.stored.demand_in(self.spec, &self.needs.name).of(resource)
    }

    fn demand(&self, resource: &str) -> Option<String> {
        let resource = Resource::named(resource)?;
        let depends_on_node = resource == Resource::Cpu && self.asked(Resource::Cores) > 0;
        (!depends_on_node).then(|| resource.amount(self.asked(resource)))
    }

    /// Whether the group asks for more cores or memory than the node has in all.
    fn is_too_small(&self, node: CheckedNode<'_>) -> bool {
        let has_less = |property: &str, needed: i64| {
            node.tracked.property(property).and_then(|value| value.parse::<i64>().ok()).is_some_and(|own| own < needed)
        };
        has_less("attr.cpu.numcores", self.asked(Resource::Cores))
            || has_less("attr.memory.totalbytes", self.asked(Resource::Memory).saturating_mul(1 << 20))
    }

    /// A node on which a port is given out twice takes no allocation, not even one without ports.
    fn collisions(&self) -> Vec<String> {
        let (health, mut holders) = (self.job.cluster.health, BTreeMap::<_, Vec<String>>::new());
        for (node, alloc) in self.neighbours() {
            for port in &health.alloc(&alloc.id).ports {
                let reservation =
                    || Vec::from_iter(node.tracked.reserves(port.number).then(|| "the node's reservation".to_owned()));
                holders.entry((&node.tracked.name, port)).or_insert_with(reservation).push(job_name(&alloc.job_key));
            }
        }
        let shared = holders.into_iter().filter(|(_, holders)| holders.len() > 1);
        let words = shared.map(|((node, port), mut holders)| {
            holders.sort();
            format!("port {} on {node}, held by {}", port.number, holders.join(" and "))
        });
        words.collect()
    }

    /// Names the volumes that some node lacks or offers only for reading, and those that other jobs use. If the nodes
    /// show no such volume, it names all that the group asks for.
    fn host_volumes(&self) -> Vec<String> {
        let cluster = self.job.cluster;
        let mut words = Vec::new();
        for need in &self.needs.host_volumes {
            let source = &need.source;
            let unfit = self.nodes().filter(|node| !need.is_met_on(node.tracked));
            let (read_only, lacking): (Vec<_>, Vec<_>) =
                unfit.partition(|node| need.offers(node.tracked).next().is_some());
            let others = self.neighbours().filter(|(_, alloc)| alloc.job_key != self.job.row.key);
            let holders = NameList::of(others.filter_map(|(_, alloc)| cluster.host_volume_holder(alloc, source)));
            if !read_only.is_empty() {
                let nodes = NameList::of(read_only.iter().map(|node| &node.tracked.name));
                words.push(format!("{source} is read-only on {nodes}, but the job asks to write"));
            } else if !holders.is_empty() {
                words.push(format!("{source}, held by {holders}"));
            } else if !lacking.is_empty() {
                words.push(source.clone());
            }
        }
        if words.is_empty() { self.needs.host_volumes.iter().map(|need| need.source.clone()).collect() } else { words }
    }

    fn claims(&self) -> Vec<String> {
        let (cluster, volumes) = (self.job.cluster, csi_volumes(self.job, &self.needs.name));
        let claims = volumes.iter().flat_map(|volume| cluster.tracker.storage.claims(volume));
        claims.map(|(id, claim)| format!("held by {}", claim.holder(id, cluster))).collect()
    }

    pub fn needed(&self, group: &UnplacedGroup) -> Option<NeededObject> {
        let (cluster, storage) = (self.job.cluster, &self.job.cluster.tracker.storage);
        for volume in csi_volumes(self.job, &group.name) {
            let plugin = global(&cluster.state.row(TableName::CsiVolumes, &volume)?.volume()?.plugin_id);
            if storage.claims(&volume).any(|(_, claim)| claim.ended.is_some()) {
                return Some(NeededObject { kind: ProblemObject::Volume, name: job_name(&volume) });
            } else if storage.unhealthy_plugins.contains_key(&plugin) {
                return Some(NeededObject { kind: ProblemObject::Plugin, name: plugin.id.to_string() });
            }
        }
        let lacks_driver = |node: &CheckedNode<'_>| {
            let is_broken = |name| {
                node.tracked.lacks_every_driver() || node.tracked.driver(name).is_some_and(|driver| driver.is_detected)
            };
            !self.needs.may_fit(node.tracked)
                && self
                    .needs
                    .objections(node.tracked)
                    .all(|why| matches!(why, Objection::Driver(name) if is_broken(name)))
        };
        let broken =
            self.nodes().filter(|node| !group.lacks_room() && lacks_driver(node)).map(|node| &node.tracked.name).min();
        let is_down = |node: &CheckedNode<'_>| {
            node.is_down() && self.needs.may_fit(node.tracked) && self.needs.has_known_constraints(node.tracked)
        };
        let down =
            || cluster.nodes().filter(|node| !group.lacks_room() && is_down(node)).map(|node| &node.tracked.name).min();
        broken.or_else(down).map(|name| NeededObject { kind: ProblemObject::Node, name: name.clone() })
    }

    /// The nodes that have become usable since the evaluation, and the volumes that were registered since.
    pub fn later_acts(&self, group: &UnplacedGroup) -> Vec<LaterAct> {
        let (cluster, had_none) = (self.job.cluster, group.obstacles == [Obstacle::NoNodes]);
        let is_usable = |node: &CheckedNode<'_>| {
            node.takes_work()
                && if had_none {
                    self.needs.reaches(node.tracked)
                } else {
                    self.needs.may_fit(node.tracked) && !self.is_too_small(*node)
                }
        };
        let act = |node: CheckedNode<'_>| {
            let turn = node.tracked.last_arrival().map(|turn| match turn.kind {
                NodeTurnKind::Joined => (turn.at.index, NodeArrival::Joined),
                NodeTurnKind::Returned => (turn.at.index, NodeArrival::CameBack),
                _ => (turn.at.index, NodeArrival::BecameEligible),
            });
            let made_fit = |act: &&RecentAct| {
                act.node_changes().iter().any(|change| self.needs.was_unfit_before(change, node.tracked))
            };
            let change = cluster
                .health
                .acts
                .on(&ActTarget::NodeSetup(node.row.id.clone()))
                .iter()
                .rfind(made_fit)
                .map(|act| (act.at.index, NodeArrival::Changed));
            let (entry, change) = turn.max(change).filter(|(index, _)| *index > self.evaluated.index)?;
            let objection = self.needs.objections(node.tracked).next().map(|why| Unfitness::of(node.tracked, why));
            Some(LaterAct::Node { name: node.tracked.name.clone(), change, entry, objection })
        };
        let registered = csi_volumes(self.job, &group.name).into_iter().filter_map(|volume| {
            let entry = cluster.state.row(TableName::CsiVolumes, &volume)?.indexes.create;
            (entry > self.evaluated.index).then(|| LaterAct::VolumeRegistered { name: volume.id.to_string(), entry })
        });
        cluster.nodes().filter(is_usable).filter_map(act).chain(registered).collect()
    }
}

impl ClusterView<'_> {
    /// The allocation as a holder of this host volume, if it asks for the volume.
    pub(in crate::doctor) fn host_volume_holder(&self, alloc: &Alloc, volume: &str) -> Option<VolumeHolder> {
        let group = alloc.job.as_ref()?.groups.iter().find(|group| group.name == alloc.task_group)?;
        group.host_volumes.iter().find(|request| *request.source == *volume)?;
        let (job, node) = (Some(job_name(&alloc.job_key)), Some(self.host_of(alloc)));
        Some(VolumeHolder { alloc: short(&alloc.id), job, node, since: alloc.indexes.create, or_earlier: false })
    }
}
