//! Reads the steps of a timeline in order, and says which outages and shortfalls they show.
//!
//! A *shortfall* lasts while fewer allocations are known to work than are wanted. An *outage* is one or more shortfalls
//! without a steady run between them: it goes on through retries and through the short runs between two crashes. Once
//! the tasks have run steadily, the outage is over, and its end is the moment at which the last of them began to work.

use std::sync::Arc;

use jiff::SignedDuration;
use serde::{Deserialize, Serialize};

use super::counts::{GroupAllocs, ServiceState};
use super::working_count::WorkingCount;
use super::{OutageDepth, Step};
use crate::cluster::health::Mark;
use crate::cluster::health::losses::{Loss, LossKind};
use crate::cluster::health::thresholds::{SHORTEST_OUTAGE, TIME_TO_PLACE};

/// What the steps up to some moment show.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct OutageHistory {
    /// The current or last outage.
    pub outage: Option<Box<Outage>>,
    /// The groups that have worked since the job began to want them.
    pub groups: Vec<GroupHistory>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Outage {
    pub since: Mark,
    /// True if the outage began because a working allocation was lost, rather than because the job asked for more.
    pub began_with_loss: bool,
    pub depth: OutageDepth,
    /// `None` while too few allocations work.
    pub recovery: Option<Recovery>,
    /// The previous recovery, if the job is short again only because it now wants more allocations.
    pub(super) before_growth: Option<Recovery>,
    /// `None` while the job lacks nothing.
    pub(super) shortfall: Option<Shortfall>,
}

/// Everything that the job wants has worked since `at`.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct Recovery {
    pub at: Mark,
    /// The outage is over when this much time has passed since `at` without another loss.
    pub probation: SignedDuration,
}

/// An unbroken time in which too few allocations were known to work.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Shortfall {
    pub from: Mark,
    /// `None` while it lasts.
    pub until: Option<Mark>,
    /// The counts at the first moment at which the fewest allocations worked.
    pub fewest: WorkingCount,
    /// The job has had another count for a part of the time.
    pub has_varied: bool,
    /// `None` if no allocation was lost, and the job only waits for what it asked for.
    pub loss: Option<Loss>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct GroupHistory {
    pub name: Arc<str>,
    wanted: i64,
    /// The current or last outage.
    pub outage: Option<Box<GroupOutage>>,
}

/// An unbroken time in which no allocation of a group that had been working was known to work.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct GroupOutage {
    pub group: Arc<str>,
    pub since: Mark,
    pub until: Option<Mark>,
    /// Since when the group has been down. It is `None` if its last state in this time was unknown.
    pub down_since: Option<Mark>,
    /// How many allocations the group wanted when the outage began.
    pub wanted: i64,
    /// The working group that a new version of the job removed in favour of this one.
    pub replaced_group: Option<Arc<str>>,
}

impl Outage {
    /// Without times, nothing shows how long a task has run, so the outage is over as soon as everything works.
    pub fn is_over(&self, now: Mark) -> bool {
        self.recovery.is_some_and(|recovery| !now.is_within(recovery.probation, recovery.at))
    }

    pub(super) fn begin(since: Mark, began_with_loss: bool) -> Box<Self> {
        Box::new(Outage {
            since,
            began_with_loss,
            depth: OutageDepth::default(),
            recovery: None,
            before_growth: None,
            shortfall: None,
        })
    }

    /// Takes a step in which the job lacks nothing.
    fn recover(&mut self, step: &Step, news: &mut Vec<Shortfall>) {
        let was_brief =
            self.shortfall.as_ref().is_some_and(|shortfall| step.at.is_within(TIME_TO_PLACE, shortfall.from));
        self.end_shortfall(step.at, news);
        self.depth.follow(step);
        self.recovery = Some(match self.before_growth.take() {
            Some(earlier) if was_brief => Recovery { probation: earlier.probation.max(step.probation), ..earlier },
            _ => Recovery { at: self.recovery.map_or(step.at, |recovery| recovery.at), probation: step.probation },
        });
    }

    /// Ends the current shortfall, if there is one, and returns the loss that began it.
    fn end_shortfall(&mut self, at: Mark, news: &mut Vec<Shortfall>) -> Option<Loss> {
        let ended = Shortfall { until: Some(at), ..self.shortfall.take()? };
        news.push(ended.clone());
        ended.loss
    }

    fn follow_shortfall(&mut self, step: &Step, working_count: WorkingCount, news: &mut Vec<Shortfall>) {
        if let Some(current) = self.shortfall.as_mut().filter(|current| current.goes_on(step, &working_count)) {
            if working_count.is_worse_than(&current.fewest) {
                current.fewest = working_count;
            } else if current.has_varied || working_count.capacity().is_same_known_count(current.fewest.capacity()) {
                return;
            }
            current.has_varied = true;
        } else {
            let earlier_loss = self.end_shortfall(step.at, news);
            let loss = step.loss.clone().or(earlier_loss);
            self.shortfall =
                Some(Shortfall { from: step.at, until: None, fewest: working_count, has_varied: false, loss });
        }
        if let Some(shortfall) = &self.shortfall {
            news.push(shortfall.clone());
        }
    }
}

impl Shortfall {
    /// Returns true if the step continues this shortfall. A loss begins a new shortfall, so that it is not blamed for
    /// the time before it. A failed check does so even after another loss, because it refutes a run that seemed to end
    /// that loss. A time with allocations in an unknown state is never joined to one without.
    fn goes_on(&self, step: &Step, working_count: &WorkingCount) -> bool {
        let has_new_reason =
            step.loss.as_ref().is_some_and(|loss| self.loss.is_none() || loss.kind == LossKind::FailedChecks);
        !has_new_reason && (working_count.unknown > 0) == (self.fewest.unknown > 0)
    }
}

impl GroupOutage {
    /// Returns true if the outage has ended, and was long enough to be listed.
    pub fn was_long(&self) -> bool {
        self.until.and_then(|until| until.elapsed(self.since)).is_some_and(|lasted| lasted >= SHORTEST_OUTAGE)
    }
}

impl GroupHistory {
    pub(super) fn in_outage(group: &GroupAllocs, since: Mark, replaced_group: Option<Arc<str>>) -> Self {
        let GroupAllocs { name, wanted, .. } = group.clone();
        let down_since = (group.state() == ServiceState::Down).then_some(since);
        let outage = GroupOutage { group: name.clone(), since, until: None, down_since, wanted, replaced_group };
        GroupHistory { name, wanted, outage: Some(Box::new(outage)) }
    }

    fn follow(&mut self, group: &GroupAllocs, at: Mark) {
        self.wanted = group.wanted;
        match (self.outage.as_mut().filter(|outage| outage.until.is_none()), group.state()) {
            (Some(outage), ServiceState::Down) => outage.down_since = outage.down_since.or(Some(at)),
            (Some(outage), ServiceState::Unknown) => outage.down_since = None,
            (Some(outage), _) => outage.until = Some(at),
            (None, ServiceState::Down | ServiceState::Unknown) => *self = GroupHistory::in_outage(group, at, None),
            (None, _) => {}
        }
    }
}

impl OutageHistory {
    /// Reads the next step. `news` gets each shortfall that begins, deepens or ends with it.
    pub fn follow(&mut self, step: &Step, news: &mut Vec<Shortfall>) {
        self.follow_groups(step);
        let working_count = match step.working_count() {
            Some(working_count) if step.is_short() => working_count,
            _ => {
                if let Some(outage) = &mut self.outage
                    && !outage.is_over(step.at)
                {
                    outage.recover(step, news);
                }
                return;
            }
        };
        self.outage.take_if(|outage| outage.is_over(step.at) && !step.is_repeat);
        let outage = self.outage.get_or_insert_with(|| Outage::begin(step.at, step.loss.is_some()));
        let recovery = outage.recovery.take().or(outage.before_growth);
        outage.before_growth =
            if step.loss.is_none() && step.state() == ServiceState::Degraded { recovery } else { None };
        outage.depth.follow(step);
        outage.follow_shortfall(step, working_count, news);
    }

    fn follow_groups(&mut self, Step { at, groups, .. }: &Step) {
        let mut new_groups: foldhash::HashMap<_, _> = groups.iter().map(|group| (&*group.name, group)).collect();
        let removed: Vec<_> = self.groups.extract_if(.., |history| !new_groups.contains_key(&*history.name)).collect();
        // Each group that has a history takes the step, and leaves `new_groups`. One that wants nothing is forgotten.
        self.groups.retain_mut(|history| {
            let Some(group) = new_groups.remove(&*history.name).filter(|group| group.wanted > 0) else { return false };
            history.follow(group, *at);
            true
        });
        let is_nothing_left = groups.iter().all(|group| group.working == 0);
        for group in groups.iter().filter(|group| group.wanted > 0 && new_groups.contains_key(&*group.name)) {
            if group.working > 0 {
                self.groups.push(GroupHistory { name: group.name.clone(), wanted: group.wanted, outage: None });
            } else if let Some(replaced) = removed.iter().find(|old| is_nothing_left || old.wanted == group.wanted) {
                // A new group takes the place of a removed one if it has the same count, or if nothing else is left.
                self.groups.push(GroupHistory::in_outage(group, *at, Some(replaced.name.clone())));
            }
        }
    }
}
