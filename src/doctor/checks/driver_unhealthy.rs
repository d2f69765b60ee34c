//! A node is up, but one of its drivers is unhealthy or is no longer detected.

use std::fmt;

use super::*;
use crate::cluster::health::nodes::NodeDriver;
use crate::cluster::model::statuses::{HasStatus, NodeStatus};

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct DriverUnhealthy {
    drivers: NameList<BrokenDriver>,
    /// True if no driver of the node works.
    has_none: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
struct BrokenDriver {
    name: String,
    is_detected: bool,
    /// What the client says about the driver's health.
    description: Option<String>,
}

impl fmt::Display for BrokenDriver {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let why = if self.is_detected { self.description.as_deref().unwrap_or("unhealthy") } else { "not detected" };
        write!(f, "{} ({why})", self.name)
    }
}

impl Check for DriverUnhealthy {
    const INFO: CheckInfo = CheckInfo {
        plural: Some(PluralPhrase { present: "have a broken driver", past: "had a broken driver" }),
        blocks_others: true,
        is_restated_by: |act| matches!(act, ActChange::Reregistered { .. }),
        is_reported_late: true,
        ..CheckInfo::new("driver_unhealthy")
    };
    const GATE: GateRole = GateRole::NotAboutJobs;
    const CONTINUITY: Continuity = Continuity {
        hiding_time: HidingTime::UpTo(jiff::SignedDuration::ZERO),
        end_in_gap: EndInGap::Within,
        ending: Ending::WithSymptom,
        reload: None,
    };

    fn node<'e>(node: CheckedNode<'e>) -> Option<LazyDiagnosis<'e>> {
        let broken =
            node.tracked.drivers.iter().filter(|driver| !node.is_down() && !node.tracked.can_run(&driver.name));
        // A client lists every driver that it has looked for, so an undetected one counts only if it once worked.
        let was_there =
            |driver: &&NodeDriver| driver.is_detected || nodes::driver_failure(node, &driver.name).is_some();
        let broken: Vec<_> = broken.filter(was_there).collect();
        let has_none = node.row.status() == NodeStatus::Ready && node.tracked.lacks_every_driver();
        if broken.is_empty() && !has_none {
            return None;
        }
        found(move || {
            let act = broken
                .iter()
                .filter_map(|driver| nodes::driver_failure(node, &driver.name))
                .min_by_key(|act| act.index);
            let drivers = if broken.is_empty() { node.tracked.drivers.iter().collect::<Vec<_>>() } else { broken };
            let since = match &act {
                Some(act) => act.at(),
                None => last_report(node, &drivers).unwrap_or(node.cluster.now).as_upper_bound(),
            };
            let states = NameList::of(drivers.iter().map(|driver| BrokenDriver {
                name: driver.name.clone(),
                is_detected: driver.is_detected,
                description: if driver.is_detected { driver.description.clone() } else { None },
            }));
            let text = states.to_string();
            let error = SharedError::reported(&text, &node.cluster.error(&text), &[&node.tracked.name]);
            let is_needed =
                (has_none && node.takes_work()) || drivers.iter().any(|driver| is_in_use(node, &driver.name));
            Diagnosis::new(since, DriverUnhealthy { drivers: states, has_none })
                .effect_if(is_needed, SymptomEffect::delay(since))
                .with_error(error)
                .set_by(|| act)
        })
    }

    fn words(&self, tense: Tense) -> String {
        let what = if self.has_none { "no working driver" } else { "a driver that does not work" };
        format!("{} {what}", tense.has())
    }

    fn reason(&self, _: Wording) -> Option<String> {
        Some(self.drivers.to_string())
    }
}

/// Returns when the client last reported on one of these drivers.
fn last_report(node: CheckedNode<'_>, drivers: &[&NodeDriver]) -> Option<Mark> {
    let checked =
        drivers.iter().map(|driver| driver.updated).filter(|at| at.time.is_some()).max_by_key(|at| at.time)?;
    // A client registers some seconds after it has checked its drivers, and the log dates the problem by that entry.
    let registered = Mark::at(node.row.indexes.modify, node.row.status_updated_at.saturating_mul(1_000_000_000));
    if registered.is_within(REPORT_DELAY, checked) {
        return Some(Mark { time: registered.time.max(checked.time), ..checked });
    }
    Some(checked)
}

/// Returns true if an allocation on the node has a task with this driver.
fn is_in_use(node: CheckedNode<'_>, driver: &str) -> bool {
    let cluster = node.cluster;
    cluster.state.as_far_as_known(|| cluster.allocs_on(&node.row.id)).any(|CheckedAlloc { row, .. }| {
        let group = cluster.health.job(&row.job_key).needs.as_ref().and_then(|needs| needs.group(&row.task_group));
        group.is_some_and(|group| group.tasks.iter().any(|task| task.driver == driver))
    })
}
