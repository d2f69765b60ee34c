//! Why the scheduler found no node: its own reasons, the names that they leave out, and what has outdated them.

mod search;

use super::Mark;
use super::checked_job::CheckedJob;
use super::diagnosis::listed;
use super::links::{NeededObject, SharedError};
use super::needs::GroupNeeds;
use crate::acts::placement::{Obstacle, UnplacedGroup};
use crate::fsm::state::fold;
use crate::words::{Tense, times};
use search::ClusterSearch;

pub(super) struct Obstacles {
    groups: Vec<GroupObstacles>,
    evaluated: Mark,
    /// The acts since then that the scheduler has not answered, a phrase each.
    later_acts: Vec<String>,
    /// A broken node, volume or plugin that is in the way.
    pub needed: Option<NeededObject>,
    /// The IDs of the nodes that lack a system job.
    pub lacking: Vec<String>,
    lacking_names: String,
}

struct GroupObstacles {
    /// Set if the job has several.
    name: Option<String>,
    /// The nodes that would fit, and why each takes no work.
    absent: Vec<AbsentNode>,
    reasons: Vec<Reason>,
    pool: String,
}

struct AbsentNode {
    name: String,
    standing: String,
}

struct Reason {
    obstacle: Obstacle,
    detail: Detail,
}

enum Detail {
    Nothing,
    Names(String),
    /// `600 MB`.
    Demand(String),
    EmptyPool(String),
}

impl Obstacles {
    pub fn of<'e>(job: &'e CheckedJob<'e>, groups: Vec<UnplacedGroup>, evaluated: Mark) -> Self {
        let cluster = job.cluster;
        // The scheduler may not have seen the newest version yet.
        let mut versions = cluster.state.versions(&fold(&job.row.key)).iter();
        let tried = versions.rfind(|version| version.key == job.row.key && version.job_modify_index < evaluated.index);
        let origin = tried.map_or(job.row.origin, |version| version.origin);
        let all_needs = if origin == job.row.origin { job.needs() } else { cluster.stored.needs(origin) };
        let (spec, unknown) = (cluster.stored.job(origin).unwrap_or_default(), GroupNeeds::default());
        let mut found = Obstacles {
            groups: Vec::new(),
            evaluated,
            later_acts: Vec::new(),
            needed: None,
            lacking: Vec::new(),
            lacking_names: String::new(),
        };
        if job.row.job_modify_index > evaluated.index {
            found
                .later_acts
                .push(format!("the job got version {} (entry {})", job.row.version, job.row.job_modify_index));
        }
        for group in groups {
            let needs = all_needs.group(&group.name).unwrap_or(&unknown);
            let search = ClusterSearch { job, needs, spec: &spec, evaluated };
            found.later_acts.extend(search.later_acts(&group));
            found.needed = found.needed.or_else(|| search.needed(&group));
            let absent = cluster.nodes().filter(|node| {
                !node.takes_work() && needs.may_fit(node.tracked) && needs.has_known_constraints(node.tracked)
            });
            found.groups.push(GroupObstacles {
                absent: absent
                    .map(|node| AbsentNode { name: node.tracked.name.clone(), standing: node.standing().to_owned() })
                    .collect(),
                reasons: group
                    .obstacles
                    .into_iter()
                    .map(|obstacle| Reason { detail: search.detail(&obstacle), obstacle })
                    .collect(),
                name: (job.row.groups.len() > 1).then_some(group.name),
                pool: needs.pool.clone(),
            });
        }
        let lacking = || job.tracked.allocs.groups.iter().flat_map(|group| group.lacking.keys());
        found.lacking = lacking().map(ToString::to_string).collect();
        found.lacking_names = listed(lacking().map(|node| cluster.former_name(node)));
        found
    }

    pub fn words(&self, tense: Tense) -> String {
        let reasons_tense = if self.later_acts.is_empty() { tense } else { Tense::Past };
        let mut words = Vec::from_iter(self.groups.iter().map(|group| group.words(reasons_tense, tense))).join("; ");
        if !self.later_acts.is_empty() {
            let when = self.evaluated.time.map(|time| format!("{}, ", times::in_utc(time))).unwrap_or_default();
            let acts = listed(self.later_acts.iter().cloned());
            words += &format!(
                "; that reason {} old: the scheduler gave it at {when}entry {}, before {acts}",
                tense.is(),
                self.evaluated.index
            );
        }
        if self.lacking.is_empty() { words } else { format!("{words}; missing on {}", self.lacking_names) }
    }

    /// The obstacle of the nodes that came closest.
    pub fn error(&self) -> Option<SharedError> {
        let group = self.groups.first()?;
        let Reason { obstacle, detail } = group.reasons.first()?;
        let detail = if let Detail::Demand(_) = detail { &Detail::Nothing } else { detail };
        let pool = Some(&group.pool)
            .filter(|pool| !["", "default"].contains(&pool.as_str()) && !matches!(detail, Detail::EmptyPool(_)));
        let pool = pool.map(|pool| format!(" in node pool {pool}")).unwrap_or_default();
        let old = if self.later_acts.is_empty() { "" } else { ", but that reason is old" };
        Some(SharedError::exact(&format!(
            "{}{pool}{old}",
            detail.added_to(obstacle.without_counts(Tense::Past), Tense::Past)
        )))
    }
}

impl GroupObstacles {
    fn words(&self, of_reasons: Tense, of_nodes: Tense) -> String {
        let absent =
            listed(self.absent.iter().map(|node| format!("{} {} {}", node.name, of_nodes.is(), node.standing)));
        let reasons =
            self.reasons.iter().map(|reason| reason.detail.added_to(reason.obstacle.words(of_reasons), of_reasons));
        let words = Vec::from_iter(reasons.chain(Some(absent).filter(|absent| !absent.is_empty()))).join(", ");
        self.name.as_ref().map_or(words.clone(), |name| format!("for group {name}, {words}"))
    }
}

impl Detail {
    fn of_names(names: impl IntoIterator<Item = String>) -> Self {
        Some(listed(names)).filter(|names| !names.is_empty()).map_or(Detail::Nothing, Detail::Names)
    }

    fn added_to(&self, words: String, tense: Tense) -> String {
        match self {
            Detail::Nothing => words,
            Detail::Names(names) => format!("{words} ({names})"),
            Detail::Demand(demand) => format!("{words} (it {} {demand})", tense.pick("needs", "needed")),
            Detail::EmptyPool(pool) => format!("node pool {pool} {} no nodes", tense.has()),
        }
    }
}
