//! Finds the counts in the text of a problem, and compares them with the API.

use std::ops::RangeInclusive;
use std::sync::LazyLock;

use regex_lite::{Captures, Regex};

use super::history::History;
use super::record::{Allocation, Deployment, Job, JobKey, Sample};
use crate::doctor_json::Problem;

#[derive(Clone, Copy, Debug, PartialEq)]
enum Measure {
    Running,
    Nodes,
    Failing,
    Healthy,
    Restarts,
}

#[derive(Debug, PartialEq)]
pub struct Count<'t> {
    pub phrase: &'t str,
    measure: Measure,
    part: usize,
    whole: Option<usize>,
    group: Option<&'t str>,
}

/// A reading of the API that would make a count true.
struct Reading {
    part: RangeInclusive<usize>,
    whole: Option<usize>,
}

impl Reading {
    fn exact(part: usize, whole: usize) -> Self {
        Reading { part: part..=part, whole: Some(whole) }
    }

    fn describe(&self) -> String {
        let least = self.part.start();
        let most = self.part.end();
        let part = if least == most { least.to_string() } else { format!("{least} to {most}") };
        self.whole.map_or_else(|| part.clone(), |whole| format!("{part} of {whole}"))
    }
}

static PHRASES: LazyLock<[(Measure, Regex); 5]> = LazyLock::new(|| {
    let phrases = [
        (Measure::Running, r"(?<part>\d+) of (?<whole>\d+) running"),
        (Measure::Nodes, r"runs on (?<part>\d+) of (?<whole>\d+) nodes?"),
        (Measure::Failing, r"in (?<part>\d+) of (?<whole>\d+) allocations?"),
        (Measure::Healthy, r"(?<part>\d+) of (?<whole>\d+) healthy"),
        (Measure::Restarts, r"(?<part>\d+) restarts?"),
    ];
    phrases
        .map(|(measure, phrase)| (measure, Regex::new(&format!(r"\b{phrase}\b( in group (?<group>[\w-]+))?")).unwrap()))
});

/// The counts that describe the present.
pub fn counts_in(text: &str) -> Vec<Count<'_>> {
    let counts = PHRASES.iter().flat_map(|(measure, pattern)| {
        let is_current = |found: &Captures<'_>| !text[..found.get(0).unwrap().start()].ends_with("at worst ");
        pattern.captures_iter(text).filter(is_current).map(|found| Count {
            phrase: found.get(0).unwrap().as_str(),
            measure: *measure,
            part: found["part"].parse().unwrap(),
            whole: found.name("whole").map(|number| number.as_str().parse().unwrap()),
            group: found.name("group").map(|name| name.as_str()),
        })
    });
    counts.collect()
}

/// What an ended problem says of its worst moment.
#[derive(Debug, PartialEq)]
pub struct LowestCount<'t> {
    pub running: usize,
    pub wanted: usize,
    pub group: Option<&'t str>,
}

pub fn lowest_count_in(text: &str) -> Option<LowestCount<'_>> {
    static PHRASE: LazyLock<Regex> = LazyLock::new(|| {
        Regex::new(r"at worst (?:ran on )?(\d+) of (\d+) (?:running|nodes?)(?: in group ([\w-]+))?").unwrap()
    });
    let found = PHRASE.captures(text)?;
    let group = found.get(3).map(|name| name.as_str());
    Some(LowestCount { running: found[1].parse().unwrap(), wanted: found[2].parse().unwrap(), group })
}

/// The number in a phrase such as `restarted 4 times`.
pub fn times_in(text: &str, verb: &str) -> Option<usize> {
    let (_, rest) = text.split_once(&format!("{verb} "))?;
    rest.split_once(" times")?.0.parse().ok()
}

impl Count<'_> {
    /// The error is what the API says instead. `is_only_problem` is false if the job has other open problems.
    pub fn check(&self, history: History<'_>, problem: &Problem, is_only_problem: bool) -> Result<(), String> {
        self.compare(&self.readings(history, problem, is_only_problem))
    }

    /// Like [`Count::check`], for the summary of a job. `None` for a count that needs the evidence of a problem.
    pub fn check_summary(&self, sample: &Sample, key: &JobKey) -> Option<Result<(), String>> {
        let job = sample.job(key)?;
        match self.measure {
            Measure::Running => Some(self.compare(&[self.running(sample, job)])),
            Measure::Nodes => Some(self.compare(&[self.nodes(sample, job)])),
            _ => None,
        }
    }

    fn compare(&self, readings: &[Reading]) -> Result<(), String> {
        if readings.iter().any(|reading| reading.part.contains(&self.part) && reading.whole == self.whole) {
            return Ok(());
        }
        let mut readings: Vec<String> = readings.iter().map(Reading::describe).collect();
        readings.dedup();
        Err(if readings.is_empty() { "nothing of the kind".into() } else { readings.join(" or ") })
    }

    /// The count of a parent may be that of any of its children.
    fn readings(&self, history: History<'_>, problem: &Problem, is_only_problem: bool) -> Vec<Reading> {
        let now = history.now();
        let jobs = problem.job().map(|key| now.family(&key)).unwrap_or_default();
        let jobs = jobs.into_iter().filter(|job| job.periodic.is_none());
        match self.measure {
            Measure::Running => jobs.map(|job| self.running(now, job)).collect(),
            Measure::Nodes => jobs.filter(|job| job.kind == "system").map(|job| self.nodes(now, job)).collect(),
            // A problem whose symptoms have all ended describes a failure of the past.
            Measure::Failing
                if !problem.stages.is_empty() && problem.stages.iter().all(|stage| stage.until.is_some()) =>
            {
                let samples = history.newest_first().take_while(|sample| sample.time >= problem.lead.since.nanos());
                let then = samples.filter_map(|sample| Some((sample, sample.job(&problem.job()?)?)));
                then.map(|(sample, job)| self.failing(sample, job, is_only_problem)).collect()
            }
            Measure::Failing => jobs.map(|job| self.failing(now, job, is_only_problem)).collect(),
            Measure::Healthy if problem.evidence.deployments.is_empty() => {
                jobs.filter_map(|job| history.deployment_of(job)).map(|row| self.healthy(row)).collect()
            }
            Measure::Healthy => {
                let deployments = problem.evidence.deployments.iter().filter_map(|id| history.deployment(id));
                deployments.map(|row| self.healthy(row)).collect()
            }
            Measure::Restarts => {
                let allocations = problem.evidence.allocations.iter().filter_map(|id| history.allocation(id));
                let tasks = allocations.flat_map(|allocation| allocation.task_states.values());
                tasks.map(|task| Reading { part: task.restarts..=task.restarts, whole: None }).collect()
            }
        }
    }

    fn covers(&self, group: &str) -> bool {
        self.group.is_none_or(|name| name == group)
    }

    fn allocations<'s>(&self, sample: &'s Sample, job: &'s Job) -> Vec<&'s Allocation> {
        sample.allocations_of(job).filter(|allocation| self.covers(&allocation.task_group)).collect()
    }

    /// The `Count` of a system job is per node.
    fn wanted(&self, sample: &Sample, job: &Job) -> usize {
        let count: usize =
            job.task_groups.iter().filter(|group| self.covers(&group.name)).map(|group| group.count).sum();
        if job.kind == "system" { count * sample.nodes_for(job).count() } else { count }
    }

    fn running(&self, sample: &Sample, job: &Job) -> Reading {
        let running = self.allocations(sample, job).iter().filter(|allocation| allocation.is_running()).count();
        Reading::exact(running, self.wanted(sample, job))
    }

    fn nodes(&self, sample: &Sample, job: &Job) -> Reading {
        let allocations = self.allocations(sample, job);
        let runs_on =
            |node: &str| allocations.iter().any(|allocation| allocation.is_running() && allocation.node == node);
        let works_on =
            |node: &str| allocations.iter().any(|allocation| allocation.is_working() && allocation.node == node);
        // An ineligible node counts for as long as the job works there.
        let ineligible = sample.nodes.iter().filter(|node| node.is_ready() && !node.is_eligible() && job.allows(node));
        let nodes: Vec<_> = sample.nodes_for(job).chain(ineligible.filter(|node| works_on(&node.id))).collect();
        Reading::exact(nodes.iter().filter(|node| runs_on(&node.id)).count(), nodes.len())
    }

    /// The API does not say whether a task that runs again will fail again, so this gives bounds.
    fn failing(&self, sample: &Sample, job: &Job, is_only_problem: bool) -> Reading {
        let mut allocations = self.allocations(sample, job);
        allocations.retain(|allocation| allocation.is_live() || allocation.is_failed_and_unreplaced(sample));
        let may_fail = |allocation: &&&Allocation| {
            !allocation.is_working()
                || allocation.task_states.values().any(|task| task.restarts > 0 || !task.failures().is_empty())
        };
        let surely_fails = |allocation: &&&Allocation| {
            let mut stopped = allocation.task_states.values().filter(|task| task.state == "pending");
            allocation.is_live()
                && stopped.any(|task| match task.events[..] {
                    [.., ref failure, _] => task.failures().len() >= 2 && task.failures().last() == Some(&failure.time),
                    _ => false,
                })
        };
        // Several problems may divide the failing allocations among them.
        let least = if is_only_problem { allocations.iter().filter(surely_fails).count() } else { 0 };
        Reading { part: least..=allocations.iter().filter(may_fail).count(), whole: Some(self.wanted(sample, job)) }
    }

    fn healthy(&self, deployment: &Deployment) -> Reading {
        let groups = || deployment.task_groups.iter().filter(|(name, _)| self.covers(name)).map(|(_, group)| group);
        Reading::exact(groups().map(|group| group.healthy_allocs).sum(), groups().map(|group| group.wanted()).sum())
    }
}

#[test]
fn every_phrase_is_found() {
    let text =
        "1 of 3 running in group api; runs on 0 of 1 node; fails in 2 of 4 allocations, 12 restarts; 0 of 2 healthy";
    let found: Vec<_> =
        counts_in(text).iter().map(|count| (count.measure, count.part, count.whole, count.group)).collect();
    let expected = [
        (Measure::Running, 1, Some(3), Some("api")),
        (Measure::Nodes, 0, Some(1), None),
        (Measure::Failing, 2, Some(4), None),
        (Measure::Healthy, 0, Some(2), None),
        (Measure::Restarts, 12, None, None),
    ];
    assert_eq!(found, expected);
}

#[test]
fn counts_of_the_past_are_kept_apart() {
    let text = "web restarted 4 times; at worst 1 of 3 running in group api";
    assert_eq!(counts_in(text), []);
    assert_eq!(lowest_count_in(text), Some(LowestCount { running: 1, wanted: 3, group: Some("api") }));
    assert_eq!(
        lowest_count_in("at worst ran on 0 of 1 node"),
        Some(LowestCount { running: 0, wanted: 1, group: None })
    );
    assert_eq!((times_in(text, "restarted"), times_in(text, "rolled back")), (Some(4), None));
}
