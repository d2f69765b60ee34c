//! Finds the jobs whose summary and allocations may be from different moments.
//!
//! A debug bundle has several captures, each of which reads the lists of Nomad's API once. A capture reads the jobs
//! with their summaries in one request, and the allocations in another. If a job changes between the two, its summary
//! disagrees with its allocations although nothing is wrong. A disagreement therefore counts only if the lists prove
//! that it existed at one moment. There are two such proofs:
//!
//! - An earlier capture has the same summary and the same counts of allocations. One of the two lists of allocations
//!   was then read between the two lists of jobs, while the summary did not change.
//! - Each list has a row that is at least as new as the job's rows in the other list, so both reads saw those rows.
//!   That does not rule out that an allocation was deleted in between, which would leave the summary too high. A
//!   summary that is too high therefore also needs a capture in which no list has a row that is newer than the jobs.
//!
//! The counts of a parent's children need no proof, because they come from one list.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use serde::Deserialize;

use super::lists::{ALLOCATIONS, EVALUATIONS, JOBS, NODES, UnusableList};
use crate::evidence::place::Dir;
use crate::types::JobKey;

#[derive(Clone, Copy, Default, PartialEq, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct GroupCounts {
    running: i64,
    starting: i64,
    unknown: i64,
}

#[derive(Default, PartialEq, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct SummaryStub {
    summary: Option<BTreeMap<String, GroupCounts>>,
    create_index: u64,
    modify_index: u64,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct JobStub {
    #[serde(rename = "ID")]
    id: String,
    namespace: String,
    job_summary: Option<SummaryStub>,
    create_index: u64,
    modify_index: u64,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
pub(super) struct AllocStub {
    namespace: String,
    #[serde(rename = "JobID")]
    job_id: String,
    task_group: String,
    client_status: String,
    create_index: u64,
    modify_index: u64,
}

impl AllocStub {
    fn job(&self) -> JobKey {
        JobKey::new(&*self.namespace, &*self.job_id)
    }
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct AnyRow {
    modify_index: u64,
}

#[derive(Default)]
struct JobCounts {
    create_index: u64,
    summary: SummaryStub,
    /// The counts of each task group, recomputed from the list of allocations.
    recount: BTreeMap<String, GroupCounts>,
    /// The index of the last change to any of the job's allocations.
    newest_alloc: u64,
    /// True if a live allocation is older than the job. Its stub does not show whether it belongs to a purged job of
    /// that name.
    has_older_alloc: bool,
}

impl JobCounts {
    /// Returns the stored and the recounted value of each counter.
    fn stored_and_counted(&self) -> impl Iterator<Item = (i64, i64)> {
        self.summary.summary.iter().flatten().flat_map(|(name, stored)| {
            let counted = self.recount.get(name).copied().unwrap_or_default();
            [(stored.running, counted.running), (stored.starting, counted.starting), (stored.unknown, counted.unknown)]
        })
    }

    fn has_disagreement(&self) -> bool {
        self.stored_and_counted().any(|(stored, counted)| stored != counted)
    }

    fn count(&mut self, alloc: AllocStub) {
        self.newest_alloc = self.newest_alloc.max(alloc.modify_index);
        if !["running", "pending", "unknown"].contains(&&*alloc.client_status) {
            return;
        }
        if alloc.create_index < self.create_index {
            self.has_older_alloc = true;
            return;
        }
        let group = self.recount.entry(alloc.task_group).or_default();
        match &*alloc.client_status {
            "running" => group.running += 1,
            "pending" => group.starting += 1,
            _ => group.unknown += 1,
        }
    }
}

/// The counts of the jobs in one capture.
#[derive(Default)]
pub(super) struct CaptureCounts {
    jobs: HashMap<JobKey, JobCounts>,
    /// The index of the last change to any job or summary. The list of jobs was read after this entry.
    newest_job: u64,
    /// The index of the last change to any allocation, or `None` if the list of allocations cannot be used.
    newest_alloc: Option<u64>,
    /// The index of the last change to any evaluation or node. Each report of a client changes its node.
    newest_other: u64,
    namespaces_of_allocations: BTreeSet<String>,
}

impl CaptureCounts {
    /// Fails if the list of jobs cannot be used.
    pub fn read(capture: &Dir) -> Result<Self, UnusableList> {
        let mut counts = CaptureCounts::default();
        JOBS.each_row(capture, &mut |row| {
            counts.add_job(row.parse()?);
            Ok(())
        })?;
        counts.newest_alloc = Some(0);
        let allocations_read = ALLOCATIONS.each_row(capture, &mut |row| {
            counts.add_alloc(row.parse()?);
            Ok(())
        });
        if allocations_read.is_err() {
            counts.newest_alloc = None;
        }
        for list in [EVALUATIONS, NODES] {
            let list_read = list.each_row(capture, &mut |row| {
                let AnyRow { modify_index } = row.parse()?;
                counts.newest_other = counts.newest_other.max(modify_index);
                Ok(())
            });
            if list_read.is_err() {
                // The list may have had a row of any age.
                counts.newest_other = u64::MAX;
            }
        }
        Ok(counts)
    }

    fn add_job(&mut self, JobStub { id, namespace, job_summary, create_index, modify_index }: JobStub) {
        let summary = job_summary.unwrap_or_default();
        self.newest_job = self.newest_job.max(modify_index).max(summary.modify_index);
        self.jobs.insert(JobKey::new(namespace, id), JobCounts { create_index, summary, ..JobCounts::default() });
    }

    fn add_alloc(&mut self, alloc: AllocStub) {
        self.newest_alloc = Some(self.newest_alloc.unwrap_or(0).max(alloc.modify_index));
        self.namespaces_of_allocations.insert(alloc.namespace.clone());
        if let Some(job) = self.jobs.get_mut(&alloc.job()) {
            job.count(alloc);
        }
    }

    pub fn has_allocations(&self) -> bool {
        self.newest_alloc.is_some()
    }

    pub fn namespaces_of_jobs(&self) -> BTreeSet<String> {
        self.jobs.keys().map(|job| job.namespace.to_string()).collect()
    }

    pub fn namespaces_of_allocations(&self) -> BTreeSet<String> {
        self.namespaces_of_allocations.clone()
    }

    /// Returns the CreateIndex of the allocation's job, unless the allocation is older than the job of that name.
    pub fn job_create_index(&self, alloc: &AllocStub) -> Option<u64> {
        self.jobs.get(&alloc.job()).map(|job| job.create_index).filter(|created| *created <= alloc.create_index)
    }

    /// Returns the jobs whose summary disagrees with their allocations, without proof that it did so at one moment.
    pub fn changed_jobs(&self, earlier: Option<&CaptureCounts>) -> BTreeSet<JobKey> {
        let Some(newest_alloc) = self.newest_alloc else { return BTreeSet::new() };
        let is_quiet = newest_alloc.max(self.newest_other) <= self.newest_job;
        let mut changed = BTreeSet::new();
        for (key, job) in self.jobs.iter().filter(|(_, job)| job.has_disagreement()) {
            let before = earlier.and_then(|earlier| earlier.jobs.get(key));
            // These are the two proofs that the top of this file describes.
            let has_lasted =
                before.is_some_and(|before| before.summary == job.summary && before.recount == job.recount);
            let is_one_moment = job.newest_alloc <= self.newest_job
                && job.summary.modify_index <= newest_alloc
                && (is_quiet || job.stored_and_counted().all(|(stored, counted)| stored <= counted));
            if job.has_older_alloc || !(has_lasted || is_one_moment) {
                changed.insert(key.clone());
            }
        }
        changed
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{from_value, json};

    use super::*;

    /// A capture in which the summary of `web` was written at `written`, and counts `running` allocations. The
    /// allocations that do run were last changed at `allocs`. Another job and its allocation were last changed at 50.
    fn capture(running: i64, written: u64, allocs: &[u64], newest_other: u64) -> CaptureCounts {
        let mut counts = CaptureCounts { newest_other, ..CaptureCounts::default() };
        for (id, running, written, allocs) in [("web", running, written, allocs), ("other", 1, 50, &[50])] {
            let summary = json!({"Summary": {"g": {"Running": running}}, "CreateIndex": 5, "ModifyIndex": written});
            let job = json!({"ID": id, "Namespace": "n", "JobSummary": summary, "CreateIndex": 5, "ModifyIndex": 5});
            counts.add_job(from_value(job).unwrap());
            for changed in allocs {
                let alloc = json!({
                    "Namespace": "n", "JobID": id, "TaskGroup": "g", "ClientStatus": "running",
                    "CreateIndex": changed, "ModifyIndex": changed,
                });
                counts.add_alloc(from_value(alloc).unwrap());
            }
        }
        counts
    }

    #[test]
    fn a_disagreement_counts_only_with_proof_that_it_was_there_at_one_moment() {
        for (case, newer, earlier, is_changed) in [
            ("they agree", capture(1, 60, &[70], 70), None, false),
            ("an allocation started after the jobs were read", capture(1, 20, &[20, 60], 0), None, true),
            ("the summary is newer than the allocations", capture(2, 60, &[20], 0), None, true),
            ("too low, and both are old", capture(0, 20, &[20], 70), None, false),
            ("too high in a quiet cluster", capture(2, 20, &[20], 50), None, false),
            ("too high, and an allocation may have been deleted", capture(2, 20, &[20], 70), None, true),
            ("too high in two captures", capture(2, 20, &[20], 70), Some(capture(2, 20, &[20], 70)), false),
            ("right in the earlier capture", capture(2, 20, &[20], 70), Some(capture(2, 20, &[20, 20], 70)), true),
            ("an allocation is older than the job", capture(1, 20, &[3], 0), Some(capture(1, 20, &[3], 0)), true),
        ] {
            assert_eq!(!newer.changed_jobs(earlier.as_ref()).is_empty(), is_changed, "{case}");
        }
    }
}
