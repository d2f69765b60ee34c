//! A task fails because a service that its template reads is down. The cause is whatever took that service down.

use std::sync::LazyLock;

use regex_lite::Regex;

use super::cause::{ActChange, CauseLink, ChangedObject, ProblemCause};
use super::versions::VersionHistory;
use super::{placement, tasks};
use crate::acts::job_name;
use crate::doctor::cluster::job::CheckedJob;
use crate::doctor::cluster::view::ClusterView;
use crate::fsm::table::RowKey;
use crate::health::Mark;
use crate::health::services::Provider;
use crate::health::stored::named;
use crate::health::thresholds::REPORT_DELAY;
use crate::rows::Row;

/// Jobs can depend on each other in a circle.
const LONGEST_CHAIN: usize = 4;

/// The services, of Nomad or of Consul, that a task's templates name outright.
pub fn services_read(spec: &Row, group: &str, task: &str) -> Vec<String> {
    // Nomad's function can have a number and a key before the name; Consul's a tag before it, and more after it.
    const CALL: &str = r#"\bnomadService\s+(?:\d+\s+(?:\([^)]*\)|\S+)\s+)?["`]([\w.-]+)["`]|\b(?:service|connect)\s+["`](?:[\w-]+\.)?([\w-]+)["`|]"#;
    static PATTERN: LazyLock<Option<Regex>> = LazyLock::new(|| Regex::new(CALL).ok());
    let templates = named(named(spec, "TaskGroups", group), "Tasks", task).list("Templates");
    let calls =
        PATTERN.iter().flat_map(|call| templates.iter().flat_map(|t| call.captures_iter(t.text("EmbeddedTmpl"))));
    // The name in a call of Nomad's function can have a tag too.
    calls.filter_map(|call| Some(call.get(1).or(call.get(2))?.as_str().rsplit('.').next()?.to_owned())).collect()
}

/// What took down the last of these services that was down at the start of the trouble, since a suspect time.
/// `reloaded` is the restart by a template right after which the task failed. Without it, the log shows that the task reads
/// the service, but not that the task fails for lack of it.
pub fn outage(
    job: &CheckedJob<'_>,
    services: &[String],
    trouble: Mark,
    reloaded: Option<Mark>,
    is_suspect: impl Fn(Mark) -> bool,
) -> Option<ProblemCause> {
    let cluster = job.cluster;
    let of_service = |name: &String| {
        let providers = cluster.health.providers.get(&RowKey::new(job.row.key.namespace.clone(), &**name))?;
        let outages = providers.iter().map(|provider| Some((provider, down_since(cluster, provider, trouble)?)));
        let (provider, since) =
            outages.collect::<Option<Vec<_>>>()?.into_iter().max_by_key(|(_, since)| since.index)?;
        if provider.job == job.row.key || !is_suspect(since) || cluster.chain_length.get() >= LONGEST_CHAIN {
            return None;
        }
        cluster.chain_length.set(cluster.chain_length.get() + 1);
        let cause = of_provider(cluster, provider, since);
        cluster.chain_length.set(cluster.chain_length.get() - 1);
        let cause = cause.filter(|cause| cause.index <= trouble.index)?;
        let link = CauseLink::ServiceDown { service: name.clone(), reader: job_name(&job.row.key) };
        let has_restarted = reloaded.is_some_and(|at| at.index > cause.index && at.is_within(REPORT_DELAY, since));
        let is_proven = cause.is_proven() && has_restarted;
        let cause = ProblemCause { version: None, through: Some(job_name(&provider.job)), alternative: None, ..cause };
        Some(cause.proven_if(is_proven).linked(link))
    };
    services.iter().filter_map(of_service).max_by_key(|cause| cause.index)
}

/// Since when the provider had nothing that worked, if it had nothing at that moment.
fn down_since(cluster: &ClusterView<'_>, provider: &Provider, at: Mark) -> Option<Mark> {
    let group = cluster.health.job(&provider.job).allocs.group(&provider.group);
    let outage = group
        .and_then(|group| group.downtime)
        .filter(|outage| outage.until.is_none_or(|until| until.index >= at.index));
    // A snapshot dates an outage by its last change. A group that keeps failing has been down since its failures began.
    let failing_since = || {
        let job = CheckedJob::new(cluster, cluster.state.job(&provider.job)?);
        let own = job.failing_tasks().iter().filter(|failing| *failing.alloc.row.task_group == *provider.group);
        own.map(|failing| failing.run.first).min_by_key(|first| first.time)
    };
    let since =
        outage.map(|outage| if outage.from.or_earlier { failing_since().unwrap_or(outage.from) } else { outage.from });
    provider.withdrawn.or(since).filter(|since| !since.is_after(at))
}

fn of_provider<'e>(cluster: &'e ClusterView<'e>, provider: &Provider, since: Mark) -> Option<ProblemCause> {
    let (key, group) = (&provider.job, &*provider.group);
    let Some(row) = cluster.state.job(key).filter(|job| !job.stop) else { return cluster.job_removal(key) };
    let job = &CheckedJob::new(cluster, row);
    if provider.withdrawn.is_some() || job.group(group)?.count == 0 {
        return Some(VersionHistory::of(cluster, key).current_at(since.index)?.act());
    }
    if let Some(&failing) = job.failing_tasks().iter().find(|failing| *failing.alloc.row.task_group == *group) {
        return tasks::of_failure(job, failing)
            .or_else(|| Some(cluster.event(failing.run.first, ChangedObject::Job(key.clone()), ActChange::Failed)));
    }
    let allocs = job.all_allocs(group);
    let lost = allocs.iter().filter(|alloc| alloc.row.indexes.modify >= since.index);
    let displaced =
        lost.filter_map(|alloc| placement::displacement(cluster, *alloc, since.index)).max_by_key(|cause| cause.index);
    displaced.or_else(|| match job.tracked.unplaced.as_ref().filter(|unplaced| !unplaced.is_superseded) {
        Some(_) => placement::of_job(job),
        None => {
            let mut waiting = allocs.iter().filter(|alloc| !alloc.row.is_terminal());
            waiting.find_map(|alloc| alloc.tracked.tasks.iter().find_map(|task| tasks::of_template(job, *alloc, task)))
        }
    })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn the_forms_in_which_a_template_names_a_service() {
        let template = r#"{{ range nomadService "db" }} {{ range nomadService 1 (env "NOMAD_ALLOC_ID") "cache" -}}
                          {{ with service "primary.pg|any" }} {{ nomadServices }} {{ range nomadService $name }}"#;
        let task = json!({"Name": "t", "Templates": [{"EmbeddedTmpl": template}]});
        let job = Row::from(json!({"TaskGroups": [{"Name": "g", "Tasks": [task]}]}));
        assert_eq!(services_read(&job, "g", "t"), ["db", "cache", "pg"]);
    }
}
