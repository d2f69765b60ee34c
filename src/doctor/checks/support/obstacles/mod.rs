//! Why the scheduler found no node: its own reasons, the names that they leave out, and what has outdated them.

mod search;

use serde::{Deserialize, Serialize};

use super::name_list::NameList;
use super::shared_error::SharedError;
use super::terms::NeededObject;
use super::unfit_node::Unfitness;
use super::wording::Wording;
use crate::acts::placement::{Obstacle, UnplacedGroup};
use crate::doctor::cluster::job::CheckedJob;
use crate::fsm::row::Origin;
use crate::health::Mark;
use crate::types::Index;
use crate::words::Tense;
use search::ClusterSearch;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Obstacles {
    groups: Vec<GroupObstacles>,
    evaluated: Mark,
    /// The acts since then that the scheduler has not answered.
    later_acts: NameList<LaterAct>,
    /// A broken node, volume or plugin that is in the way.
    #[serde(skip)]
    pub needed: Option<NeededObject>,
    /// The IDs of the nodes that lack a system job.
    #[serde(skip)]
    pub lacking: Vec<String>,
    lacking_names: NameList,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct GroupObstacles {
    /// Set if the job has several.
    name: Option<String>,
    /// The version of the allocation that found no node, if that allocation is a canary.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    canary_of: Option<u64>,
    /// The nodes that would fit, and why each takes no work.
    absent: NameList<AbsentNode>,
    reasons: Vec<Reason>,
    pool: String,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
struct AbsentNode {
    name: String,
    standing: String,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct Reason {
    obstacle: Obstacle,
    detail: Detail,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum LaterAct {
    Version {
        number: u64,
        entry: Index,
    },
    /// The objection is why the node does not fit all the same.
    Node {
        name: String,
        change: NodeArrival,
        entry: Index,
        objection: Option<Unfitness>,
    },
    VolumeRegistered {
        name: String,
        entry: Index,
    },
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum NodeArrival {
    Joined,
    CameBack,
    BecameEligible,
    Changed,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Detail {
    Nothing,
    Names(NameList),
    /// The jobs and reservations that hold a port.
    Holders(NameList),
    /// Where the job looked for nodes.
    Reach {
        datacenters: Vec<String>,
        pool: Option<String>,
    },
    /// `600 MB`.
    Demand(String),
    EmptyPool(String),
}

impl Obstacles {
    pub fn of<'e>(job: &'e CheckedJob<'e>, groups: Vec<UnplacedGroup>, evaluated: Mark) -> Self {
        // The scheduler may not have seen the newest version yet.
        let is_outdated = job.row.job_modify_index >= evaluated.index;
        let history = is_outdated.then(|| job.own_history());
        let tried = history.and_then(|history| history.jobs().rfind(|one| one.job_modify_index < evaluated.index));
        let origin = tried.map_or(job.row.origin, |version| version.origin);
        job.cluster.state.as_far_as_known(|| Obstacles::of_version(job, origin, groups, evaluated))
    }

    /// Adds the nodes, jobs and volumes that are in the way of the version at `origin`.
    fn of_version<'e>(job: &'e CheckedJob<'e>, origin: Origin, groups: Vec<UnplacedGroup>, evaluated: Mark) -> Self {
        let cluster = job.cluster;
        let all_needs = if origin == job.row.origin { job.needs() } else { cluster.stored.needs(origin) };
        let spec = cluster.stored.job(origin);
        let (mut found, mut needed, mut later_acts) = (Vec::new(), None, Vec::new());
        if job.row.job_modify_index > evaluated.index {
            later_acts.push(LaterAct::Version { number: job.row.version, entry: job.row.job_modify_index });
        }
        for group in groups {
            let canary_of = (origin == job.row.origin && job.lacks_canary(&group.name)).then_some(job.row.version);
            let name = (job.row.groups.len() > 1).then(|| group.name.clone());
            let (Some(needs), Some(spec)) = (all_needs.group(&group.name), &spec) else {
                // Without the group's needs, only the scheduler's own reasons are known.
                let reasons =
                    group.obstacles.into_iter().map(|obstacle| Reason { obstacle, detail: Detail::Nothing }).collect();
                found.push(GroupObstacles { name, canary_of, absent: NameList::of([]), reasons, pool: String::new() });
                continue;
            };
            let search = ClusterSearch { job, needs, spec, evaluated };
            later_acts.extend(search.later_acts(&group));
            needed = needed.or_else(|| search.needed(&group));
            let absent = cluster.nodes().filter(|node| {
                !node.takes_work() && needs.may_fit(node.tracked) && needs.has_known_constraints(node.tracked)
            });
            found.push(GroupObstacles {
                absent: NameList::of(
                    absent.map(|node| AbsentNode {
                        name: node.tracked.name.clone(),
                        standing: node.standing().to_owned(),
                    }),
                ),
                reasons: Reason::all(group.obstacles, &search),
                canary_of,
                name,
                pool: needs.pool.clone(),
            });
        }
        let lacking = || job.tracked.allocs.groups.iter().flat_map(|group| group.lacking.keys());
        Obstacles {
            groups: found,
            evaluated,
            later_acts: NameList::of(later_acts),
            needed,
            lacking: lacking().map(ToString::to_string).collect(),
            lacking_names: NameList::of(lacking().map(|node| cluster.former_name(node))),
        }
    }

    /// Whether a volume has been registered since the evaluation. Before 2.0.5, that does not wake the scheduler.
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
        let mut words = Vec::from_iter(self.groups.iter().map(|group| group.words(reasons_tense, tense))).join("; ");
        if !self.later_acts.is_empty() {
            let when = self.evaluated.time.map(|time| format!("{}, ", wording.time(time))).unwrap_or_default();
            let acts = self.later_acts.words(|act| act.words(tense));
            words += &format!(
                "; that reason {} old: the scheduler gave it at {when}entry {}, before {acts}",
                tense.is(),
                self.evaluated.index
            );
        }
        if self.lacking_names.is_empty() { words } else { format!("{words}; missing on {}", self.lacking_names) }
    }

    /// The obstacle of the nodes that came closest.
    pub fn error(&self) -> Option<SharedError> {
        let group = self.groups.first()?;
        let Reason { obstacle, detail } = group.reasons.first()?;
        let detail = if let Detail::Demand(_) = detail { &Detail::Nothing } else { detail };
        let names_pool = matches!(detail, Detail::EmptyPool(_) | Detail::Reach { pool: Some(_), .. });
        let pool = Some(&group.pool).filter(|pool| !["", "default"].contains(&pool.as_str()) && !names_pool);
        let pool = pool.map(|pool| format!(" in node pool {pool}")).unwrap_or_default();
        let old = if self.later_acts.is_empty() { "" } else { ", but that reason is old" };
        let text = format!("{}{pool}{old}", detail.added_to(obstacle.without_counts(Tense::Past), Tense::Past));
        Some(SharedError { is_shortage: matches!(obstacle, Obstacle::Exhausted { .. }), ..SharedError::exact(&text) })
    }
}

impl Reason {
    /// The scheduler names a constraint only for the first node of each class. If it is the only one that excludes any
    /// node, the nodes without a named constraint are added to it.
    fn all(obstacles: Vec<Obstacle>, search: &ClusterSearch<'_, '_>) -> Vec<Reason> {
        let mut reasons = Vec::<Reason>::new();
        for obstacle in obstacles {
            let detail = search.detail(&obstacle);
            if let Obstacle::UnnamedConstraint { nodes: more } = obstacle
                && let Some(Reason { obstacle: Obstacle::Constraint { text, nodes }, .. }) = reasons.last_mut()
                && detail == Detail::of_names([text.trim().to_owned()])
            {
                *nodes = nodes.saturating_add(more);
            } else {
                reasons.push(Reason { obstacle, detail });
            }
        }
        reasons
    }
}

impl GroupObstacles {
    fn words(&self, of_reasons: Tense, of_nodes: Tense) -> String {
        let absent = self.absent.words(|node| format!("{} {} {}", node.name, of_nodes.is(), node.standing));
        let reasons =
            self.reasons.iter().map(|reason| reason.detail.added_to(reason.obstacle.words(of_reasons), of_reasons));
        let words = Vec::from_iter(reasons.chain(Some(absent).filter(|absent| !absent.is_empty()))).join(", ");
        match (self.canary_of, &self.name) {
            (Some(version), Some(name)) => format!("for a canary of version {version} in group {name}, {words}"),
            (Some(version), None) => format!("for a canary of version {version}, {words}"),
            (None, Some(name)) => format!("for group {name}, {words}"),
            (None, None) => words,
        }
    }
}

impl LaterAct {
    fn words(&self, tense: Tense) -> String {
        match self {
            LaterAct::Version { number, entry } => format!("the job got version {number} (entry {entry})"),
            LaterAct::VolumeRegistered { name, entry } => format!("volume {name} was registered (entry {entry})"),
            LaterAct::Node { name, change, entry, objection } => {
                let verb = match change {
                    NodeArrival::Joined => "joined",
                    NodeArrival::CameBack => "came back",
                    NodeArrival::BecameEligible => "became eligible",
                    NodeArrival::Changed => "changed",
                };
                let but = objection.as_ref().map(|why| format!(", but that node {}", why.words(tense)));
                format!("node {name} {verb} (entry {entry}){}", but.unwrap_or_default())
            }
        }
    }
}

impl Detail {
    fn of_names(names: impl IntoIterator<Item = String>) -> Self {
        Some(NameList::of(names)).filter(|names| !names.is_empty()).map_or(Detail::Nothing, Detail::Names)
    }

    fn added_to(&self, words: String, tense: Tense) -> String {
        match self {
            Detail::Nothing => words,
            Detail::Names(names) => format!("{words} ({names})"),
            Detail::Holders(names) => format!("{words} (by {names})"),
            Detail::Reach { datacenters, pool } => {
                let pool = pool.as_ref().map(|pool| format!("; node pool {pool}")).unwrap_or_default();
                format!("{words} (datacenter {}{pool})", datacenters.join(", "))
            }
            Detail::Demand(demand) => format!("{words} (it {} {demand})", tense.pick("needs", "needed")),
            Detail::EmptyPool(pool) => format!("node pool {pool} {} no nodes", tense.has()),
        }
    }
}
