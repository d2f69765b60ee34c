//! A node is up, but one of its drivers is unhealthy or is no longer detected.

use super::*;
use crate::doctor::tracker::nodes::NodeDriver;

pub struct DriverUnhealthy;

impl Check for DriverUnhealthy {
    fn name(&self) -> &'static str {
        "driver_unhealthy"
    }

    #[cfg(test)]
    fn manual(&self) -> ManualRow {
        ManualRow {
            finds: "a driver that is unhealthy or no longer detected",
            severity: ManualSeverity::WarningIf(
                "the node has another, and no service or system job on it uses this one",
            ),
        }
    }

    fn of_several(&self, tense: Tense) -> Option<&'static str> {
        Some(tense.pick("have a broken driver", "had a broken driver"))
    }

    fn blocks_others(&self) -> bool {
        true
    }

    fn node<'e>(&self, node: CheckedNode<'e>) -> Option<Symptom<'e>> {
        let broken =
            node.tracked.drivers.iter().filter(|driver| !node.is_down() && !node.tracked.can_run(&driver.name));
        // A client lists every driver that it has looked for.
        let was_there =
            |driver: &&NodeDriver| driver.is_detected || causes::nodes::driver_failure(node, &driver.name).is_some();
        let broken = Vec::from_iter(broken.filter(was_there));
        let has_none = node.row.status == "ready" && node.tracked.lacks_every_driver();
        if broken.is_empty() && !has_none {
            return None;
        }
        symptom(move || {
            let cause = broken
                .iter()
                .filter_map(|driver| causes::nodes::driver_failure(node, &driver.name))
                .min_by_key(|cause| cause.index);
            let drivers = if broken.is_empty() { Vec::from_iter(&node.tracked.drivers) } else { broken };
            let reported =
                drivers.iter().map(|driver| driver.updated).filter(|at| at.time.is_some()).max_by_key(|at| at.time);
            let since = cause.as_ref().map_or(reported.unwrap_or(node.cluster.now).at_the_latest(), |cause| cause.at());
            let state = |driver: &&NodeDriver| match &driver.description {
                _ if !driver.is_detected => format!("{} (not detected)", driver.name),
                Some(why) => format!("{} ({why})", driver.name),
                None => format!("{} (unhealthy)", driver.name),
            };
            let states = listed(drivers.iter().map(state));
            let error = SharedError::telling(&states, &[&node.tracked.name]);
            let what = if has_none { "no working driver" } else { "a driver that does not work" };
            Diagnosis::error(since, move |t| format!("{} {what}: {states}", t.has()))
                .warning_if(!has_none && !drivers.iter().any(|driver| is_in_use(node, &driver.name)))
                .with_error(error)
                .because(|| cause)
        })
    }
}

fn is_in_use(node: CheckedNode<'_>, driver: &str) -> bool {
    let cluster = node.cluster;
    cluster.tracker.allocs_on(&node.row.id).filter_map(|id| cluster.state.alloc(id)).any(|alloc| {
        let group = cluster.tracker.job(&alloc.job_key).needs.as_ref().and_then(|needs| needs.group(&alloc.task_group));
        group.is_some_and(|group| group.tasks.iter().any(|task| task.driver == driver))
    })
}
