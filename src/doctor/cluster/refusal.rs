//! Says what is in the way of a group that found no node, as the search for a cause needs it.
//!
//! There are two sources: the reasons that the scheduler wrote into its evaluation, and raftscope's own comparison of
//! the group with each node (`placement.rs`).

use super::job::CheckedJob;
use crate::cluster::acts::placement::{Obstacle, UnplacedGroup, of_stored};
use crate::cluster::model::resources::Resource;
use crate::cluster::placement::need::{Hurdle, Lack, Need};
use crate::cluster::placement::reason::NeedReason;
use crate::fsm::row::Eval;

/// A group for which the scheduler has found no node.
pub struct RefusedGroup {
    pub name: String,
    /// What keeps the group from its nearest nodes. The first blocker matters most.
    pub blockers: Vec<Blocker>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Blocker {
    Resource(Resource),
    Port(i64),
    /// Something else is used up, such as a quota or the devices.
    OtherLimit,
    /// The group may have only so many allocations on one node, or for one value of a property.
    Distinct,
    HostVolume,
    /// The CSI volume with this name cannot take another claim.
    Claims(String),
    /// The CSI volume with this name, or its plugin, cannot be used.
    CsiVolume(String),
    Device,
    /// The constraint has this text.
    Constraint(String),
    /// The node is down or ineligible.
    AbsentNode,
    Other,
}

impl<'e> CheckedJob<'e> {
    /// Returns the last evaluation that could not place everything.
    pub fn refusing_eval(&self) -> Option<&'e Eval> {
        let state = &self.cluster.state;
        let unplaced = self.tracked.unplaced.as_ref()?;
        state.eval(&unplaced.latest).or_else(|| state.eval(&unplaced.blocked)).map(|eval| &**eval)
    }

    /// Returns the groups that an evaluation could not place, with the scheduler's reasons.
    pub fn groups_refused_by(&self, eval: &Eval) -> Vec<UnplacedGroup> {
        let mut groups = of_stored(eval.origin, self.cluster.stored);
        // An evaluation loses its reasons when it is tried again and its plans are rejected.
        if groups.is_empty()
            && let Some(name) = self.unplaced_group()
        {
            groups.push(UnplacedGroup { name: name.to_owned(), obstacles: Vec::new() });
        }
        groups
    }
}

impl RefusedGroup {
    /// Returns the first group that the job's last evaluation could not place.
    pub fn first_of<'e>(job: &'e CheckedJob<'e>) -> Option<Self> {
        let groups = job.groups_refused_by(job.refusing_eval()?);
        Some(RefusedGroup::of(job, groups.first()?))
    }

    /// Finds the blockers of a group. If the scheduler says that room was lacking, that counts, because it saw the
    /// nodes when the problem began. Its other reasons count only if the comparison has no answer, because they include
    /// the reasons of nodes that were far from fitting.
    pub fn of<'e>(job: &'e CheckedJob<'e>, group: &UnplacedGroup) -> Self {
        let mut blockers: Vec<_> = group.obstacles.iter().map(Blocker::quoted).collect();
        if group.lacks_room() {
            blockers.truncate(1);
        } else if let Some(Some(nearest)) =
            job.with_next_alloc(job.row.origin, &group.name, |next| next.nearest(&next.compare_sample()))
        {
            blockers = nearest.reasons().into_iter().map(Blocker::of).collect();
        } else {
            // The scheduler applies its own rules only to the nodes that meet the job's constraints, so the nodes that
            // those rules refused came closer.
            blockers.sort_by_key(|blocker| match blocker {
                Blocker::Distinct | Blocker::Claims(_) => 0,
                Blocker::Constraint(_) | Blocker::Other => 2,
                _ => 1,
            });
        }
        RefusedGroup { name: group.name.clone(), blockers }
    }

    /// Returns the blocker that matters most.
    pub fn closest(&self) -> &Blocker {
        self.blockers.first().unwrap_or(&Blocker::Other)
    }

    pub fn lacks_room(&self) -> bool {
        matches!(self.closest(), Blocker::Resource(_) | Blocker::Port(_) | Blocker::OtherLimit)
    }

    pub fn scarce_resource(&self) -> Option<Resource> {
        if let Blocker::Resource(resource) = self.closest() { Some(*resource) } else { None }
    }

    /// Returns true if the nearest nodes suit the group, but can each hold only so many of its allocations.
    pub fn limits_count(&self) -> bool {
        matches!(self.closest(), Blocker::Port(_) | Blocker::Distinct | Blocker::Claims(_) | Blocker::HostVolume)
    }

    /// Returns true if other allocations are in the way, and not a requirement that the nodes fail to meet.
    pub fn is_crowded_out(&self) -> bool {
        self.lacks_room() || matches!(self.closest(), Blocker::Distinct | Blocker::Claims(_))
    }
}

impl Blocker {
    /// Converts a reason from raftscope's own comparison.
    fn of(reason: &NeedReason) -> Self {
        match &reason.need {
            Need::Resource { name, .. } => Blocker::Resource(*name),
            Need::Port { number } => Blocker::Port(*number),
            Need::DistinctHosts | Need::DistinctProperty { .. } => Blocker::Distinct,
            Need::HostVolume { .. } => Blocker::HostVolume,
            Need::ReadyNode => Blocker::AbsentNode,
            Need::CsiVolume { name, .. } if reason.lack == Lack::InUse => Blocker::Claims(name.clone()),
            Need::CsiVolume { name, .. }
            | Need::CsiPlugin { volume: name, .. }
            | Need::Topology { volume: name, .. } => Blocker::CsiVolume(name.clone()),
            Need::Constraint { text, .. } | Need::Feature { text, .. } => Blocker::Constraint(text.clone()),
            _ if reason.hurdle() == Hurdle::Full => Blocker::OtherLimit,
            Need::Device { .. } => Blocker::Device,
            _ => Blocker::Other,
        }
    }

    /// Converts a reason of the scheduler. Evaluations list the scheduler's own rules among the job's constraints. Only
    /// the start of such a text counts, because the rest has the user's names.
    pub fn quoted(obstacle: &Obstacle) -> Self {
        match obstacle {
            Obstacle::Exhausted { resource, .. } => {
                Resource::named(resource).map_or(Blocker::OtherLimit, Blocker::Resource)
            }
            Obstacle::PortTaken { port, .. } => Blocker::Port(*port),
            Obstacle::Quota(_) => Blocker::OtherLimit,
            Obstacle::Constraint { text, .. } => match text.split(' ').take(5).collect::<Vec<_>>()[..] {
                ["distinct_hosts" | "distinct_property:", ..] => Blocker::Distinct,
                ["missing", "compatible", "host", "volumes"] => Blocker::HostVolume,
                ["CSI", "volume", name, "has", "exhausted"] => Blocker::Claims(name.to_owned()),
                ["CSI", "volume", name, ..] | ["missing", "CSI", _, name] => Blocker::CsiVolume(name.to_owned()),
                ["missing", "devices"] => Blocker::Device,
                _ => Blocker::Constraint(text.clone()),
            },
            Obstacle::MissingDriver { .. } | Obstacle::UnnamedConstraint { .. } | Obstacle::NoNodes => Blocker::Other,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_value_of_a_constraint_is_no_rule_of_the_scheduler() {
        let quoted = |text: &str| Blocker::quoted(&Obstacle::Constraint { text: text.to_owned(), nodes: 1 });
        for text in ["${meta.team} = claims", "${meta.role} = distinct_hosts"] {
            assert_eq!(quoted(text), Blocker::Constraint(text.to_owned()));
        }
        assert_eq!(quoted("distinct_hosts"), Blocker::Distinct);
        assert_eq!(quoted("missing CSI Volume claims"), Blocker::CsiVolume("claims".to_owned()));
        assert_eq!(
            quoted("CSI volume data has exhausted its available writer claims"),
            Blocker::Claims("data".to_owned())
        );
    }
}
