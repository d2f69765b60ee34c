//! Computes the key `.jobs` of `diff --rules A --rules B`, which lists the jobs whose status or counts differ at the
//! end.

use std::collections::BTreeMap;
use std::sync::Arc;

use raftscope::entry::message_type::MessageTypes;
use raftscope::fsm::state::State;
use raftscope::query::filter::JobFact;
use raftscope::query::questions::timeline::{JobView, changed_jobs, differing_jobs};
use raftscope::replay::clock::EntryRef;
use raftscope::replay::{Rebased, Replay, Replayed, Subscriber};
use raftscope::types::{Index, JobKey, Term};
use serde::Serialize;

use crate::cli::args::selection::Selection;
use crate::cli::error::CommandError;

/// A job that differs between the replays A and B.
#[derive(Serialize)]
pub struct JobApart {
    namespace: Arc<str>,
    job: Arc<str>,
    /// The job has differed ever since this entry.
    since: EntryRef,
    a: Option<JobView>,
    b: Option<JobView>,
}

/// Both replays must have run. If a job differs, they run again to find out since when.
pub fn jobs_apart(replays: &mut [Replay; 2], selection: &Selection) -> Result<Vec<JobApart>, CommandError> {
    let differing = differing_jobs(replays[0].state(), replays[1].state());
    if differing.is_empty() {
        return Ok(Vec::new());
    }
    let changes = differing.into_keys().map(|job| (job, Vec::new())).collect();
    let mut recorder = ChangeRecorder { changes, side: 0, types: &selection.types };
    for (side, replay) in replays.iter_mut().enumerate() {
        recorder.side = side;
        replay.rewind()?;
        replay.run(&mut [&mut recorder])?;
    }
    let mut jobs = Vec::new();
    for (key, changes) in recorder.changes {
        let Some(difference) = compare(&key, changes) else { continue };
        let Some(job) = replays.iter().find_map(|replay| replay.state().job(&key)) else { continue };
        let parent = Some((&*job.parent_id).into());
        let status = Some(job.status.as_str().into());
        if selection.wants_job(JobFact { parent, status, ..JobFact::of(&key) }, &difference.since, replays[0].last()) {
            jobs.push(difference);
        }
    }
    jobs.truncate(selection.limit.unwrap_or(usize::MAX));
    Ok(jobs)
}

/// Finds the entry since which a job has differed without a break. Returns `None` if it is the same at the end.
fn compare(key: &JobKey, mut changes: Vec<JobChange>) -> Option<JobApart> {
    changes.sort_by_key(|change| change.at.index);
    let mut views = [None, None];
    let mut since = None;
    for same_entry in changes.chunk_by(|a, b| a.at.index == b.at.index) {
        for change in same_entry {
            views[change.side] = change.view.as_ref();
        }
        if views[0] == views[1] {
            since = None;
        } else if since.is_none() {
            since = same_entry.first();
        }
    }
    let [a, b] = views.map(|view| view.cloned());
    Some(JobApart { namespace: key.namespace.clone(), job: key.id.clone(), since: since?.at.clone(), a, b })
}

struct JobChange {
    /// This is 0 for the replay A, and 1 for B.
    side: usize,
    at: EntryRef,
    view: Option<JobView>,
}

struct ChangeRecorder<'t> {
    changes: BTreeMap<JobKey, Vec<JobChange>>,
    side: usize,
    types: &'t MessageTypes,
}

impl Subscriber for ChangeRecorder<'_> {
    fn base(&mut self, state: &State, index: Index, term: Term) {
        for (key, changes) in &mut self.changes {
            let view = JobView::of(state.job(key).map(|job| &**job), state.summary(key).map(|summary| &**summary));
            changes.push(JobChange { side: self.side, at: EntryRef::snapshot(index, term), view });
        }
    }

    fn rebase(&mut self, rebased: Rebased<'_>) {
        self.base(rebased.state, rebased.index, rebased.term);
    }

    fn entry(&mut self, entry: Replayed<'_>) {
        for (key, view) in changed_jobs(&entry) {
            if let Some(changes) = self.changes.get_mut(&key) {
                changes.push(JobChange { side: self.side, at: EntryRef::of(entry.record, self.types), view });
            }
        }
    }
}
