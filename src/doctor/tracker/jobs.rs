//! What each job's evaluations and children have shown.

use std::collections::VecDeque;

use super::Tracker;
use crate::acts::job_key;
use crate::doctor::Mark;
use crate::doctor::problem::MINUTE;
use crate::doctor::stored::StoredValues;
use crate::entry::body::details::EvalDetails;
use crate::entry::body::eval::EvalBody;
use crate::fsm::id::Id;
use crate::fsm::row::{Eval, Job};
use crate::fsm::state::State;
use crate::replay::Replayed;
use crate::types::{Index, JobKey};

/// So many evaluations of one job within [`FLOOD_WINDOW`] are a flood.
const FLOOD: usize = 50;
pub const FLOOD_WINDOW: i64 = MINUTE;

#[derive(Debug, Default)]
pub struct TrackedJob {
    pub unplaced: Option<Unplaced>,
    pub evals: Option<Box<EvalRate>>,
    pub failed_runs: Option<Box<FailedRuns>>,
    /// The entry that launched the newest child that succeeded.
    pub last_success: Index,
    /// The oldest launch of a periodic job that has not ended.
    pub live_launch: Option<JobKey>,
}

/// Evaluations that could not place everything, without a successful one between them.
#[derive(Debug)]
pub struct Unplaced {
    pub since: Mark,
    pub last: Index,
    pub latest: Id,
    /// It outlives the others.
    pub blocked: Id,
    /// A later evaluation reported no failure. It may not have tried, as after a failed deployment.
    pub is_superseded: bool,
}

#[derive(Debug, Default)]
pub struct EvalRate {
    /// When those of the last minute were made, up to [`FLOOD`] of them.
    pub recent: VecDeque<Mark>,
    pub flood: Option<Flood>,
}

#[derive(Debug)]
pub struct Flood {
    pub since: Mark,
    pub count: usize,
    pub trigger: String,
}

/// The newest children of a job, which all failed.
#[derive(Debug)]
pub struct FailedRuns {
    pub since: Mark,
    pub first_launch: Index,
    pub count: usize,
    pub last: FailedRun,
}

#[derive(Debug)]
pub struct FailedRun {
    pub child: JobKey,
    pub launch: Index,
    pub alloc: Id,
    pub group: Box<str>,
    /// The name of the task and what became of it, if its client said so.
    pub task: Box<str>,
    pub words: String,
}

impl TrackedJob {
    fn note_placement(&mut self, id: Id, status: &str, at: Mark) {
        self.unplaced.take_if(|unplaced| unplaced.is_superseded);
        let (latest, blocked) = Default::default();
        let new = Unplaced { since: at, last: at.index, latest, blocked, is_superseded: false };
        let unplaced = self.unplaced.get_or_insert(new);
        if status == "blocked" {
            unplaced.blocked = id.clone();
        }
        (unplaced.last, unplaced.latest) = (at.index, id);
    }

    fn note_success(&mut self) {
        self.unplaced.iter_mut().for_each(|unplaced| unplaced.is_superseded = true);
    }

    fn note_new_eval(&mut self, eval: &Eval, at: Mark) {
        // A large rollout makes many evaluations.
        if eval.triggered_by == "deployment-watcher" {
            return;
        }
        let EvalRate { recent, flood } = &mut **self.evals.get_or_insert_default();
        recent.push_back(at);
        while recent.len() > FLOOD || recent.front().is_some_and(|old| at.since(*old).is_none_or(|t| t >= FLOOD_WINDOW))
        {
            recent.pop_front();
        }
        let trigger = || eval.triggered_by.to_string();
        *flood = recent.front().filter(|_| recent.len() == FLOOD).map(|&since| match flood.take() {
            Some(flood) => Flood { count: flood.count + 1, trigger: trigger(), ..flood },
            None => Flood { since, count: FLOOD, trigger: trigger() },
        });
    }
}

impl Tracker {
    fn job_mut(&mut self, key: &JobKey) -> &mut TrackedJob {
        self.jobs.entry(key.clone()).or_default()
    }

    pub(super) fn evaluated(&mut self, eval: &EvalBody<'_>) {
        let (key, now) = (|| job_key(&eval.namespace, &eval.job_id), self.now);
        match (&*eval.status, eval.failed_groups.0) {
            ("blocked" | "complete", true) => self.job_mut(&key()).note_placement(Id::new(&eval.id), &eval.status, now),
            ("complete", false) => self.jobs.get_mut(&key()).into_iter().for_each(|tracked| tracked.note_success()),
            _ => {}
        }
    }

    pub(super) fn job_changes(&mut self, Replayed { net, state, .. }: &Replayed<'_>) {
        let now = self.now;
        for eval in net.evals.iter().filter(|row| row.before.is_none()).filter_map(|row| row.after) {
            if state.job(&eval.job).is_some_and(|job| job.parent_id.is_empty()) {
                self.job_mut(&eval.job).note_new_eval(eval, now);
            }
        }
        for row in &net.jobs {
            if row.after.is_none() || row.before.is_none() {
                self.jobs.remove(row.key);
            }
            let [was_live, is_live] = [row.before, row.after].map(|job| job.is_some_and(|job| job.status != "dead"));
            if let Some(child) = row.after.or(row.before).filter(|_| was_live != is_live) {
                self.child_changed(child, is_live, state);
            }
        }
    }

    fn child_changed(&mut self, child: &Job, is_live: bool, state: &State) {
        if is_live && child.dispatched {
            return;
        }
        let Some(parent) = child.parent().filter(|parent| state.job(parent).is_some()) else { return };
        let launch = &mut self.job_mut(&parent).live_launch;
        if is_live {
            launch.get_or_insert_with(|| child.key.clone());
            return;
        }
        if launch.as_ref() == Some(&child.key) {
            let live = state.children(&parent).filter(|child| child.status != "dead");
            *launch = live.min_by_key(|child| child.indexes.create).map(|child| child.key.clone());
        }
        if !child.stop {
            self.run_ended(child, &parent, state);
        }
    }

    fn run_ended(&mut self, child: &Job, parent: &JobKey, state: &State) {
        let launch = child.indexes.create;
        let last_attempts = || state.allocs_of(&child.key).filter(|alloc| alloc.next.is_empty());
        let failed = last_attempts().filter(|alloc| alloc.client_status == "failed" && !alloc.is_server_terminal());
        let Some(alloc) = failed.min_by_key(|alloc| &alloc.id) else {
            if last_attempts().any(|alloc| alloc.client_status == "complete") {
                let tracked = self.job_mut(parent);
                tracked.last_success = tracked.last_success.max(launch);
                tracked.failed_runs.take_if(|runs| runs.last.launch <= launch);
            }
            return;
        };
        let tracked = self.alloc(&alloc.id);
        let task = tracked.tasks.iter().find(|task| task.run.is_some());
        let run = task.and_then(|task| task.run.as_ref());
        let since = run.map_or(tracked.changed, |run| run.first);
        let last = FailedRun {
            child: child.key.clone(),
            launch,
            alloc: alloc.id.clone(),
            group: (*alloc.task_group).into(),
            task: task.map(|task| task.name.clone()).unwrap_or_default(),
            words: run.map(|run| run.words.clone()).unwrap_or_default(),
        };
        let tracked = self.job_mut(parent);
        match &mut tracked.failed_runs {
            _ if launch < tracked.last_success => {}
            Some(runs) => {
                runs.count += usize::from(runs.last.launch != launch);
                if runs.last.launch <= launch {
                    runs.last = last;
                }
            }
            None => tracked.failed_runs = Some(Box::new(FailedRuns { since, first_launch: launch, count: 1, last })),
        }
    }

    pub(super) fn load_jobs(&mut self, state: &State, stored: &StoredValues<'_>) {
        self.jobs.retain(|key, _| state.job(key).is_some());
        self.jobs.values_mut().for_each(|tracked| (tracked.live_launch, tracked.evals) = (None, None));
        let mut jobs: Vec<_> = state.jobs().collect();
        jobs.sort_unstable_by_key(|job| job.indexes.create);
        for job in jobs {
            let is_live = job.status != "dead";
            let is_counted = |parent: JobKey| {
                self.job(&parent).failed_runs.as_ref().is_some_and(|runs| runs.last.launch >= job.indexes.create)
            };
            if is_live || !job.parent().is_some_and(is_counted) {
                self.child_changed(job, is_live, state);
            }
            if !job.stop && (is_live || job.parent_id.is_empty()) {
                self.load_evals(job, state, stored);
            }
        }
    }

    fn load_evals(&mut self, job: &Job, state: &State, stored: &StoredValues<'_>) {
        let mut evals: Vec<_> = state.evals_of(&job.key).filter(|e| e.indexes.create >= job.indexes.create).collect();
        evals.sort_unstable_by_key(|eval| (eval.indexes.modify, &eval.id));
        let mut tracked = TrackedJob::default();
        for eval in evals.iter().filter(|eval| eval.status == "blocked" || eval.status == "complete") {
            let value = stored.value(eval.origin);
            let body: EvalBody<'_> = value.read();
            let at = match eval.status == "blocked" {
                true => Mark::at(eval.indexes.create, value.read::<EvalDetails<'_>>().create_time),
                false => Mark::at(eval.indexes.modify, body.modify_time),
            };
            match body.failed_groups.0 {
                true => tracked.note_placement(eval.id.clone(), eval.status.as_str(), at),
                false if eval.status == "complete" => tracked.note_success(),
                false => {}
            }
        }
        if let Some(mut found) = tracked.unplaced {
            // Garbage collection may have removed earlier ones, unless the job's first evaluation is still there.
            found.since.or_earlier = evals.iter().all(|eval| eval.indexes.create > job.indexes.create);
            let known = &mut self.job_mut(&job.key).unplaced;
            let logged = known.as_ref().map(|known| known.since);
            found.since =
                logged.filter(|at| (job.indexes.create..=found.since.index).contains(&at.index)).unwrap_or(found.since);
            *known = Some(found);
        }
        if evals.len() >= FLOOD && job.parent_id.is_empty() {
            evals.sort_by_key(|eval| eval.indexes.create);
            for eval in evals {
                let at = Mark::at(eval.indexes.create, stored.value(eval.origin).read::<EvalDetails<'_>>().create_time);
                self.job_mut(&job.key).note_new_eval(eval, at);
            }
        }
    }
}
