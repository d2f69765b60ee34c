//! Why a job finds no node, as the facts of a symptom.
//!
//! The scheduler reports only the first unmet need of each node. raftscope therefore compares each group with the nodes
//! itself, and names the unmet needs of the *nearest* nodes, which lack the least. If that comparison cannot explain
//! the failure, the scheduler's own reasons are quoted.

mod later_acts;
mod one_node;
mod quoted;

use serde::{Deserialize, Serialize};

pub(crate) use one_node::UnfitNode;

use crate::cluster::acts::job_name;
use crate::cluster::acts::placement::{Obstacle, UnplacedGroup};
use crate::cluster::health::Mark;
use crate::cluster::placement::nearest::NearestNodes;
use crate::cluster::placement::need::{Hurdle, Lack, Need};
use crate::cluster::placement::reason::ReasonScope;
use crate::cluster::placement::request::NodeFit;
use crate::cluster::words::Tense;
use crate::doctor::cluster::job::{CheckedJob, csi_volumes};
use crate::doctor::cluster::refusal::Blocker;
use crate::doctor::types::name_list::NameList;
use crate::doctor::types::shared_error::SharedError;
use crate::doctor::types::terms::{NeededObject, ProblemObject};
use crate::doctor::types::wording::Wording;
use crate::fsm::row::Origin;
use crate::fsm::table::{TableName, global};
use later_acts::LaterAct;
use quoted::QuotedReason;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Obstacles {
    groups: Vec<GroupObstacles>,
    /// The evaluation that could not place these groups.
    evaluated: Mark,
    /// The acts since then that the scheduler has not answered.
    later_acts: NameList<LaterAct>,
    /// A broken node, volume or plugin that is in the way.
    #[serde(skip)]
    pub needed: Option<NeededObject>,
    /// The IDs of the nodes that lack a system job.
    #[serde(skip)]
    pub lacking: Vec<String>,
    /// The names of those nodes.
    lacking_names: NameList,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct GroupObstacles {
    /// The name of the group, if the job has several.
    name: Option<String>,
    /// The version of the allocation that found no node, if that allocation is a canary.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    canary_of: Option<u64>,
    /// `None` if the comparison cannot explain the refusal. The scheduler's reasons are then quoted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    compared: Option<ComparedGroup>,
    /// The nodes that would fit, and why each takes no work.
    absent: NameList<AbsentNode>,
    /// The scheduler's own reasons.
    reasons: Vec<QuotedReason>,
    pool: String,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
struct AbsentNode {
    name: String,
    /// Why the node takes no work, such as `down` or `draining`.
    #[serde(rename = "standing")]
    status_word: String,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct ComparedGroup {
    group: String,
    #[serde(flatten)]
    pub nodes: NearestNodes,
}

/// Why one group cannot be placed, as JSON has it.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub(crate) struct GroupPlacement {
    #[serde(flatten)]
    pub compared: ComparedGroup,
    /// The reasons that the scheduler gave.
    scheduler: Vec<String>,
}

impl Obstacles {
    pub fn of<'e>(job: &'e CheckedJob<'e>, groups: Vec<UnplacedGroup>, evaluated: Mark) -> Self {
        job.cluster.state.as_far_as_known(|| Obstacles::of_version(job, version_at(job, evaluated), groups, evaluated))
    }

    fn of_version<'e>(job: &'e CheckedJob<'e>, origin: Origin, groups: Vec<UnplacedGroup>, evaluated: Mark) -> Self {
        let cluster = job.cluster;
        let all_needs = if origin == job.row.origin { job.needs() } else { cluster.stored.needs(origin) };
        let mut obstacles_of_groups = Vec::new();
        let mut needed = None;
        let mut later_acts = Vec::new();
        if job.row.job_modify_index > evaluated.index {
            later_acts.push(LaterAct::Version { number: job.row.version, entry: job.row.job_modify_index });
        }
        for group in groups {
            let needs = all_needs.group(&group.name);
            let demand = cluster.stored.demand(origin, &group.name.as_str().into());
            let mut obstacles = GroupObstacles {
                name: (job.row.groups.len() > 1).then(|| group.name.clone()),
                canary_of: (origin == job.row.origin && job.lacks_canary(&group.name)).then_some(job.row.version),
                compared: None,
                absent: NameList::of([]),
                reasons: group
                    .obstacles
                    .iter()
                    .map(|obstacle| QuotedReason::new(obstacle.clone(), needs, demand))
                    .collect(),
                pool: needs.map(|needs| needs.pool.clone()).unwrap_or_default(),
            };
            job.with_next_alloc(origin, &group.name, |next| {
                let fits = next.compare_sample();
                obstacles.compared =
                    next.nearest(&fits).map(|nodes| ComparedGroup { group: group.name.clone(), nodes });
                if let (None, Some(needs)) = (&obstacles.compared, needs) {
                    obstacles.absent = absent_nodes(&next.compare_all());
                    later_acts.extend(later_acts::since(evaluated.index, job, &group, needs, next));
                }
                if needed.is_none() {
                    needed = broken_storage(job, &group.name);
                }
                if needed.is_none() && !group.lacks_room() {
                    needed = broken_node(&fits);
                }
            });
            obstacles_of_groups.push(obstacles);
        }
        let lacking = || job.tracked.allocs.groups.iter().flat_map(|group| group.lacking.keys());
        Obstacles {
            groups: obstacles_of_groups,
            evaluated,
            later_acts: NameList::of(later_acts),
            needed,
            lacking: lacking().map(ToString::to_string).collect(),
            lacking_names: NameList::of(lacking().map(|node| cluster.former_name(node))),
        }
    }

    /// Returns true if a volume has been registered since the evaluation. Before Nomad 2.0.5, that does not wake the
    /// scheduler.
    pub fn needs_evaluation(&self) -> bool {
        self.later_acts.shown().any(|act| matches!(act, LaterAct::VolumeRegistered { .. }))
    }

    /// Returns true if a node that fits has become usable since the evaluation.
    pub fn has_new_node(&self) -> bool {
        self.later_acts.shown().any(|act| matches!(act, LaterAct::Node { objection: None, .. }))
    }

    pub fn words(&self, wording: Wording) -> String {
        let tense = wording.tense;
        let reasons_tense = if self.later_acts.is_empty() { tense } else { Tense::Past };
        let mut words =
            self.groups.iter().map(|group| group.words(reasons_tense, tense)).collect::<Vec<_>>().join("; ");
        if !self.later_acts.is_empty() {
            let time = self.evaluated.time.map(|time| wording.time(time));
            let cites_entry = time.is_none() || wording.audience.cites_entries();
            let entry = cites_entry.then(|| format!("entry {}", self.evaluated.index));
            let when = time.into_iter().chain(entry).collect::<Vec<_>>().join(", ");
            let acts = self.later_acts.words(|act| act.words(wording));
            words += &format!("; that reason {} old: the scheduler gave it at {when}, before {acts}", tense.is());
        }
        if self.lacking_names.is_empty() { words } else { format!("{words}; missing on {}", self.lacking_names) }
    }

    pub fn is_compared(&self) -> bool {
        self.groups.iter().any(|group| group.compared.is_some())
    }

    /// Returns the groups that the comparison explains. `has_failed_eval` says whether the scheduler has given reasons.
    pub fn placements(&self, has_failed_eval: bool) -> impl Iterator<Item = GroupPlacement> {
        self.groups.iter().filter_map(move |group| {
            let quoted = if has_failed_eval { &group.reasons[..] } else { &[] };
            let scheduler = quoted.iter().map(|reason| reason.words(Tense::Present)).collect();
            Some(GroupPlacement { compared: group.compared.clone()?, scheduler })
        })
    }

    /// Returns the names of the groups that found no node.
    pub fn group_names<'s>(&'s self, job: &CheckedJob<'s>) -> impl Iterator<Item = &'s str> + use<'s> {
        let only = job.row.groups.first().map(|group| &*group.name);
        self.groups.iter().filter_map(move |group| group.name.as_deref().or(only))
    }

    /// Returns the version of the job that the reasons are about.
    pub fn version(&self, job: &CheckedJob<'_>) -> Origin {
        version_at(job, self.evaluated)
    }

    /// Returns the obstacle by which the job can belong to one incident with others.
    pub fn error(&self) -> Option<SharedError> {
        let mut error = self.groups.first()?.error()?;
        if !self.later_acts.is_empty() {
            for text in [&mut error.text, &mut error.pattern] {
                text.push_str(", but that reason is old");
            }
        }
        Some(error)
    }
}

/// Returns the version of the job that an evaluation has tried to place, which need not be the newest.
fn version_at(job: &CheckedJob<'_>, evaluated: Mark) -> Origin {
    if job.row.job_modify_index <= evaluated.index {
        return job.row.origin;
    }
    let tried = job.own_history().jobs().rfind(|version| version.job_modify_index < evaluated.index);
    tried.map_or(job.row.origin, |version| version.origin)
}

fn absent_nodes(fits: &[NodeFit<'_>]) -> NameList<AbsentNode> {
    let absent = fits.iter().filter(|fit| !fit.node.takes_work && fit.is_certainly_right_kind());
    NameList::of(
        absent.map(|fit| AbsentNode { name: fit.node.name.clone(), status_word: fit.node.status_word.clone() }),
    )
}

/// Returns a volume of the group that has a stuck claim, or the unhealthy plugin of one.
fn broken_storage(job: &CheckedJob<'_>, group: &str) -> Option<NeededObject> {
    let cluster = job.cluster;
    let storage = &job.cluster.tracker.storage;
    for volume in csi_volumes(job, group) {
        let plugin = global(&cluster.state.row(TableName::CsiVolumes, &volume)?.volume()?.plugin_id);
        if storage.claims(&volume).any(|(_, claim)| claim.ended.is_some()) {
            return Some(NeededObject { kind: ProblemObject::Volume, name: job_name(&volume) });
        } else if storage.unhealthy_plugins.contains_key(&plugin) {
            return Some(NeededObject { kind: ProblemObject::Plugin, name: plugin.id.to_string() });
        }
    }
    None
}

/// Returns a node that would fit if its drivers worked, or else one that would fit if it were up.
fn broken_node(fits: &[NodeFit<'_>]) -> Option<NeededObject> {
    let lacks_only_drivers = |fit: &NodeFit<'_>| {
        !fit.is_usable()
            && fit.unmet.iter().filter(|unmet| unmet.hurdle() != Hurdle::Full).all(|unmet| {
                matches!(unmet.need, Need::Driver { .. })
                    && (unmet.has.lack == Lack::Unhealthy || fit.node.lacks_every_driver())
            })
    };
    let broken =
        fits.iter().filter(|fit| lacks_only_drivers(fit) || (fit.node.is_down && fit.is_certainly_right_kind()));
    let node = broken.map(|fit| fit.node).min_by_key(|node| (node.is_down, &node.name))?;
    Some(NeededObject { kind: ProblemObject::Node, name: node.name.clone() })
}

impl GroupObstacles {
    fn error(&self) -> Option<SharedError> {
        let pool =
            if ["", "default"].contains(&&*self.pool) { String::new() } else { format!(" in node pool {}", self.pool) };
        let reasons = self.compared.as_ref().map(|compared| compared.nodes.reasons()).unwrap_or_default();
        // The deciding need is one that no node meets, or else one that is not merely the author's choice of nodes.
        let deciding = reasons.iter().min_by_key(|reason| {
            (
                reason.scope == ReasonScope::Some,
                reason.scope == ReasonScope::Some && reason.hurdle() == Hurdle::Excluded,
            )
        });
        let Some(reason) = deciding else { return self.quoted_error(&pool) };
        if let Need::Resource { name, .. } = reason.need {
            // Several resources can be short, and the comparison fails whenever an allocation has just ended. The
            // scheduler's word is steadier.
            let text = format!("{} was exhausted{pool}", name.name());
            let compared = SharedError { is_shortage: true, ..SharedError::exact(&text) };
            return Some(self.quoted_error(&pool).filter(|error| error.is_shortage).unwrap_or(compared));
        }
        let is_on_some = reason.scope == ReasonScope::Some;
        let nodes = if is_on_some { &reason.nodes.names[..] } else { &[] };
        Some(SharedError {
            pattern: format!("{} {}{pool}", reason.need.noun(), serde_json::to_string(&(&reason.lack, nodes)).ok()?),
            is_distinctive: !is_on_some || reason.hurdle() != Hurdle::Excluded,
            ..SharedError::exact(&reason.shared_words())
        })
    }

    /// Returns the scheduler's reason for the nodes that came closest. `pool` is the clause that names the node pool.
    fn quoted_error(&self, pool: &str) -> Option<SharedError> {
        let is_filter = |reason: &QuotedReason| {
            matches!(Blocker::quoted(&reason.obstacle), Blocker::Constraint(_) | Blocker::Other)
        };
        let is_named = |reason: &&QuotedReason| !matches!(reason.obstacle, Obstacle::UnnamedConstraint { .. });
        let closest =
            self.reasons.iter().filter(is_named).min_by_key(|reason| is_filter(reason)).or(self.reasons.first())?;
        Some(SharedError {
            is_shortage: matches!(closest.obstacle, Obstacle::Exhausted { .. }),
            // A constraint is known to exclude every node only if the scheduler names nothing else.
            is_distinctive: !is_filter(closest) || self.reasons.iter().filter(is_named).count() == 1,
            ..SharedError::exact(&(closest.shared_words() + pool))
        })
    }

    /// The reasons are in the past tense once they are outdated, but the absent nodes are always described as they are
    /// now.
    fn words(&self, of_reasons: Tense, of_nodes: Tense) -> String {
        let absent = self.absent.words(|node| format!("{} {} {}", node.name, of_nodes.is(), node.status_word));
        let quoted = self.reasons.iter().map(|reason| reason.words(of_reasons));
        let words = match &self.compared {
            Some(compared) => compared.nodes.words(of_reasons),
            None if absent.is_empty() => quoted.collect::<Vec<_>>().join(", "),
            None => quoted.chain([absent]).collect::<Vec<_>>().join(", "),
        };
        match (self.canary_of, &self.name) {
            (Some(version), Some(name)) => format!("for a canary of version {version} in group {name}, {words}"),
            (Some(version), None) => format!("for a canary of version {version}, {words}"),
            (None, Some(name)) => format!("for group {name}, {words}"),
            (None, None) => words,
        }
    }
}
