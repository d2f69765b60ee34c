//! Reads from plans and clients' reports how each allocation fared, and finds the evidence that clears a deploy. It
//! shares no code with `doctor`, and it knows only two cases that leave no doubt.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use super::packed::Packed;
use crate::follow::recordings::Playback;
use crate::support::doctor_json::Subject;
use crate::support::synth::requests::kind::{ALLOC_CLIENT_UPDATE, PLAN};

#[derive(Debug)]
pub enum Refutation {
    /// The job was given its earlier tasks again, and they failed in the same way.
    UndoneInVain,
    /// The version works on other nodes, and another job has the same error on a node where it fails.
    NodesAtFault,
}

#[derive(PartialEq)]
enum Failure {
    Exit(u64),
    /// The innermost error, which Go puts after the last colon.
    Driver(String),
}

struct Outcome<'l> {
    job: Subject,
    version: u64,
    group: String,
    tasks: Packed<'l>,
    node: String,
    was_healthy: bool,
    first_failure: Option<Failure>,
    failed_at: u64,
}

/// The outcomes by the ID of their allocation.
pub struct Outcomes<'l>(BTreeMap<String, Outcome<'l>>);

impl<'l> Outcomes<'l> {
    pub fn of(log: &'l Playback) -> Self {
        let mut outcomes = Outcomes(BTreeMap::new());
        for entry in log.entries.values() {
            if let Some(plan) = Packed::request(entry, PLAN) {
                for alloc in plan.get("AllocsUpdated").items() {
                    outcomes.place(alloc, plan.get("Job"));
                }
            }
            if let Some(update) = Packed::request(entry, ALLOC_CLIENT_UPDATE) {
                for alloc in update.get("Alloc").items() {
                    outcomes.report(alloc, entry.index);
                }
            }
        }
        outcomes
    }

    fn place(&mut self, alloc: &Packed<'l>, job_of_plan: &Packed<'l>) {
        let job = if alloc.get("Job").pairs().is_empty() { job_of_plan } else { alloc.get("Job") };
        let name = alloc.get("TaskGroup").text();
        let mut groups = job.get("TaskGroups").items().iter();
        let Some(group) = groups.find(|group| group.get("Name").text() == name) else { return };
        self.0.entry(alloc.get("ID").text().to_owned()).or_insert_with(|| Outcome {
            job: alloc.job("JobID"),
            version: job.get("Version").number().unwrap_or_default(),
            group: name.to_owned(),
            tasks: group.get("Tasks").clone(),
            node: alloc.get("NodeID").text().to_owned(),
            was_healthy: false,
            first_failure: None,
            failed_at: 0,
        });
    }

    fn report(&mut self, alloc: &Packed<'_>, index: u64) {
        let Some(outcome) = self.0.get_mut(alloc.get("ID").text()) else { return };
        outcome.was_healthy |= alloc.get("DeploymentStatus").get("Healthy").is_true();
        if outcome.first_failure.is_none()
            && let Some(failure) = alloc.get("TaskStates").pairs().iter().find_map(|(_, task)| first_failure(task))
        {
            outcome.first_failure = Some(failure);
            outcome.failed_at = index;
        }
    }

    /// Returns `None` if no task of the version failed during these entries.
    pub fn refutations(&self, job: &Subject, version: u64, during: Range<u64>) -> Option<Vec<Refutation>> {
        let failed: Vec<_> =
            self.0.values().filter(|one| one.first_failure.is_some() && during.contains(&one.failed_at)).collect();
        let blamed: Vec<_> = failed.iter().filter(|one| one.job == *job && one.version == version).collect();
        let first = blamed.iter().min_by_key(|one| one.failed_at)?;
        let alike: Vec<_> = failed.iter().filter(|one| one.first_failure == first.first_failure).collect();
        let group: Vec<_> = self.0.values().filter(|one| one.job == *job && one.group == first.group).collect();
        let mut refutations = Vec::new();

        let earlier = group.iter().filter(|one| one.version < version).max_by_key(|one| one.version);
        if let Some(earlier) = earlier
            && earlier.tasks != first.tasks
            && alike.iter().any(|one| one.job == *job && one.version > version && one.tasks == earlier.tasks)
        {
            refutations.push(Refutation::UndoneInVain);
        }

        let nodes: BTreeSet<_> = blamed.iter().map(|one| &one.node).collect();
        let mut elsewhere = group.iter().filter(|one| one.version == version && !nodes.contains(&one.node));
        if matches!(first.first_failure, Some(Failure::Driver(_)))
            && elsewhere.any(|one| one.was_healthy && one.first_failure.is_none())
            && alike.iter().any(|one| one.job != *job && nodes.contains(&one.node))
        {
            refutations.push(Refutation::NodesAtFault);
        }
        Some(refutations)
    }
}

fn first_failure(task: &Packed<'_>) -> Option<Failure> {
    for event in task.get("Events").items() {
        match (event.get("Type").text(), event.get("ExitCode").number()) {
            ("Killing" | "Restart Signaled", _) => return None,
            ("Terminated", Some(code @ 1..)) => return Some(Failure::Exit(code)),
            ("Driver Failure", _) => {
                return Some(Failure::Driver(event.get("DisplayMessage").text().rsplit(": ").next()?.to_owned()));
            }
            _ => {}
        }
    }
    None
}
