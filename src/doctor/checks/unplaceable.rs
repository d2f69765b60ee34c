//! The scheduler finds no node for a task group.

use super::*;
use crate::acts::job_name;
use crate::acts::placement::{self, Obstacle, UnplacedGroup};
use crate::doctor::constraints::Requirements;
use crate::doctor::stored::named;
use crate::fsm::state::fold;
use crate::rows::Row;

pub struct Unplaceable;

impl Check for Unplaceable {
    fn name(&self) -> &'static str {
        "unplaceable"
    }

    fn role(&self) -> CheckRole {
        CheckRole::ExplainsShortfall
    }

    fn job<'e>(&self, job: &'e JobView<'e>) -> Option<Symptom<'e>> {
        let unplaced = job.tracked.unplaced.as_ref().filter(|_| !job.row.stop)?;
        let cluster = job.cluster;
        let eval = cluster.state.eval(&unplaced.latest).or_else(|| cluster.state.eval(&unplaced.blocked))?;
        let groups = move || placement::of_stored(eval.origin, cluster.stored);
        let is_given_up = || {
            job.row.job_modify_index < unplaced.last
                && job.allocs.last().is_none_or(|alloc| alloc.row.indexes.create < unplaced.last)
                && job.short_groups().any(|(_, counts)| counts.running + counts.starting < counts.wanted)
        };
        // Constraints are how a system job chooses its nodes.
        let is_choosy = || {
            job.allocs.iter().any(|alloc| !alloc.row.is_server_terminal())
                && !groups().iter().any(UnplacedGroup::lacks_room)
        };
        if (unplaced.is_superseded && !is_given_up()) || (job.is_on_every_node() && is_choosy()) {
            return None;
        }
        symptom(move || {
            let groups = groups();
            // The scheduler may not have seen the newest version yet.
            let tried = cluster
                .state
                .versions(&fold(&job.row.key))
                .iter()
                .rfind(|version| version.key == job.row.key && version.job_modify_index < unplaced.last);
            let spec = tried.and_then(|version| cluster.stored.job(version.origin)).unwrap_or_else(|| job.spec());
            let reasons: Vec<String> = groups.iter().map(|group| reasons(job, &spec, group)).collect();
            let siblings = job.row.parent().and_then(|parent| cluster.state.summary(&parent)?.children);
            let is_queued =
                groups.iter().all(UnplacedGroup::lacks_room) && siblings.is_some_and(|others| others.running > 0);
            Diagnosis::error(
                unplaced.since,
                format!("cannot be placed: {}{}", reasons.join("; "), job.partial_service()),
            )
            .warning_if(is_queued)
            .extent(job.scarcity())
            .because(move || causes::placement::of(job, groups.first().filter(|_| !is_queued)?, unplaced.since))
            .in_eval(&eval.id)
        })
    }
}

fn reasons<'e>(job: &'e JobView<'e>, spec: &Row, group: &UnplacedGroup) -> String {
    let needs = Requirements::of(spec, &group.name);
    let evaluated = job.tracked.unplaced.as_ref().map(|unplaced| unplaced.last);
    let was_considered =
        |node: NodeView<'_>| node.takes_work() || node.tracked.turns.last().map(|turn| turn.at.index) > evaluated;
    let nodes = || job.cluster.nodes().filter(|node| needs.reaches(*node) && was_considered(*node));
    let words = group.obstacles.iter().map(|obstacle| {
        let detail = match obstacle {
            Obstacle::UnnamedConstraint { .. } => {
                let unmet = needs.constraints.iter().filter(|c| nodes().any(|node| c.admits(node) == Some(false)));
                let drivers = nodes().flat_map(|node| needs.missing_drivers(node)).map(|name| format!("driver {name}"));
                listed(unmet.map(ToString::to_string).chain(drivers))
            }
            Obstacle::MissingDriver { .. } => listed(nodes().flat_map(|node| needs.missing_drivers(node)).cloned()),
            Obstacle::PortTaken { port, .. } => holders(job.cluster, *port, &needs),
            Obstacle::Exhausted { resource, .. } => demand(spec, &group.name, resource),
            Obstacle::NoNodes => {
                let pool = Some(&needs.pool).filter(|pool| !["", "default"].contains(&pool.as_str()));
                let pool = pool.map(|pool| format!("; node pool {pool}")).unwrap_or_default();
                format!("datacenter {}{pool}", needs.datacenters.join(", "))
            }
            Obstacle::Constraint { .. } | Obstacle::Quota(_) => String::new(),
        };
        if detail.is_empty() { obstacle.to_string() } else { format!("{obstacle} ({detail})") }
    });
    let absent = job.cluster.nodes().filter(|node| !node.takes_work() && needs.admits(*node) == Some(true));
    let absent = listed(absent.map(|node| format!("{} is {}", node.tracked.name, node.standing())));
    let words =
        Some(absent).filter(|absent| !absent.is_empty()).into_iter().chain(words).collect::<Vec<_>>().join(", ");
    if job.row.groups.len() > 1 { format!("for group {}, {words}", group.name) } else { words }
}

fn demand(spec: &Row, group: &str, resource: &str) -> String {
    let group = named(spec, "TaskGroups", group);
    let sum = |key| group.list("Tasks").iter().map(|task| task["Resources"].int(key)).fold(0, i64::saturating_add);
    match resource {
        "memory" => format!("it needs {} MB", sum("MemoryMB")),
        "cpu" if sum("Cores") == 0 => format!("it needs {} MHz", sum("CPU")),
        "disk" => format!("it needs {} MB", group["EphemeralDisk"].int("SizeMB")),
        _ => String::new(),
    }
}

/// The jobs that have the port on a node that would do otherwise.
fn holders<'e>(cluster: &'e ClusterView<'e>, port: i64, needs: &Requirements) -> String {
    let holders = cluster.state.allocs().filter(|alloc| {
        !alloc.is_client_terminal()
            && cluster.tracker.alloc(&alloc.id).ports.contains(&port)
            && cluster.node(&alloc.node_id).is_some_and(|node| node.takes_work() && needs.admits(node) != Some(false))
    });
    let names = listed(holders.map(|alloc| job_name(&alloc.job_key)));
    if names.is_empty() { names } else { format!("by {names}") }
}
