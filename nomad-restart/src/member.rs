//! One allocation of the present batch, from the request until it, or its replacement, is up.

use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant, SystemTime};

use crate::api::Api;
use crate::health::{Observation, up_word};
use crate::http::Error;
use crate::model::{Alloc, Group};
use crate::observe::{JobNow, Observer};
use crate::record::{HEARTBEAT, Intent, Record};
use crate::registration::LOOK;
use crate::settings::Scope;
use crate::source::Source;
use crate::unreplaced;

pub struct Member {
    pub intent: Intent,
    /// When the wait for it began.
    pub since: Instant,
    call: Call,
    origin: Origin,
    /// The allocation that is up, and since when.
    up: Option<(String, Instant)>,
    evaluated: Option<Instant>,
}

#[derive(Clone, Copy, PartialEq)]
pub enum Origin {
    FirstDriver,
    /// Somebody resumed the restart before this batch.
    LaterDriver,
    /// An earlier driver left it unfinished. Whatever failed then may have been repaired.
    Inherited,
}

enum Call {
    /// With the time of the plan. Unlike `Instant`, it counts a suspended laptop.
    Planned(SystemTime),
    Sent(JoinHandle<Result<(), Error>>),
    Arrived,
    Denied,
    /// Nobody knows whether the request arrived. Nothing has been visible since then.
    Lost {
        since: Instant,
        why: String,
    },
}

pub enum Progress {
    Sent,
    Waiting(String),
    Up {
        alloc: String,
        is_checked: bool,
    },
    /// A batch allocation did its work after the restart.
    Finished,
    Gone(String),
    /// Nothing happened to it. It goes back to the planner, since the budget may have changed.
    Untouched(String),
    Failed {
        alloc: String,
        why: String,
    },
}

impl Member {
    pub fn new(intent: Intent, origin: Origin) -> Member {
        let since = Instant::now();
        let call = match origin {
            // Whoever wrote the intent may have died before the call, or after it.
            Origin::Inherited => Call::Lost { since, why: "its last driver saw no answer".into() },
            _ => Call::Planned(SystemTime::now()),
        };
        Member { intent, since, call, origin, up: None, evaluated: None }
    }

    pub fn is_untouched(&self) -> bool {
        matches!(self.call, Call::Planned(_) | Call::Denied)
    }

    pub fn is_up(&self) -> bool {
        self.up.is_some()
    }

    pub fn is_calling(&self) -> bool {
        matches!(&self.call, Call::Sent(thread) if !thread.is_finished())
    }

    /// Nobody could watch it for a time, which counts neither for nor against it.
    pub fn discount(&mut self, time: Duration) {
        self.since = (self.since + time).min(Instant::now());
        self.up = None;
    }

    pub fn advance(&mut self, observer: &mut Observer, now: &JobNow, record: &Record) -> Result<Progress, Error> {
        let scope = &record.settings.scope;
        let Some(alloc) = now.alloc(&self.intent.alloc) else {
            return Ok(Progress::Gone("it no longer exists".into()));
        };
        if let Call::Planned(time) = self.call {
            if !time.elapsed().is_ok_and(|age| age < HEARTBEAT) {
                return Ok(Progress::Untouched("the plan is out of date".into()));
            }
            let system_job = now.job.is_system().then(|| record.job.clone());
            let (api, scope, alloc) = (observer.api.clone(), scope.clone(), alloc.clone());
            self.call = Call::Sent(thread::spawn(move || request(&api, &scope, &alloc, system_job.as_deref())));
            return Ok(Progress::Sent);
        }
        self.take_answer()?;
        let up = self.up.take();
        let mut present = alloc;
        while self.follows(present, scope)
            && let Some(next) = now.successor(present, record.last_index)
        {
            present = next;
        }
        let group = now.job.group(&alloc.task_group);
        let mut is_checked = group.is_some_and(Group::has_any_checks);
        let progress = if !present.is_live() || present.is_leaving() || present.has_failed() {
            self.ended(observer.api, now, present, record)?
        } else {
            let seen = observer.restarted(&now.job, present)?;
            is_checked = seen.is_checked(record.excused());
            match self.pending_call(observer, &seen, scope)? {
                Some(progress) => progress,
                None => self.judge(&seen, now, record, up),
            }
        };
        let deadline = record.settings.healthy_deadline;
        // One that came up just in time still has to stay up.
        let grace = if self.up.is_some() { record.settings.min_healthy_time.0 } else { Duration::ZERO };
        let limit = deadline.0 + group.map(Group::shutdown).unwrap_or_default() + grace;
        Ok(match progress {
            Progress::Waiting(why) if self.since.elapsed() >= limit => {
                failed(present, &format!("is not {} after {deadline}: {why}", up_word(is_checked)))
            }
            progress => progress,
        })
    }

    fn take_answer(&mut self) -> Result<(), Error> {
        self.call = match std::mem::replace(&mut self.call, Call::Denied) {
            Call::Sent(thread) if thread.is_finished() => match thread.join() {
                Ok(Ok(())) => Call::Arrived,
                // Nomad also answers 404 while it cannot reach the client.
                Ok(Err(e)) if e.may_pass() || e.is_missing() => {
                    Call::Lost { since: Instant::now(), why: e.to_string() }
                }
                Ok(Err(e)) => return Err(e),
                Err(_) => Call::Lost { since: Instant::now(), why: "the request broke off".into() },
            },
            call => call,
        };
        Ok(())
    }

    /// Whether to judge the allocation's replacement instead. A new failure stops the restart even if Nomad replaces it.
    fn follows(&self, alloc: &Alloc, scope: &Scope) -> bool {
        self.origin == Origin::Inherited
            || ["lost", "unknown"].contains(&&*alloc.client_status)
            || (scope.replace && (alloc.id == self.intent.alloc || !alloc.has_failed()))
    }

    /// Judges an allocation that has ended, or is about to, and has no replacement to follow.
    fn ended(&mut self, api: &Api, now: &JobNow, alloc: &Alloc, record: &Record) -> Result<Progress, Error> {
        let (scope, is_system) = (&record.settings.scope, now.job.is_system());
        if alloc.client_status == "complete" && !alloc.is_leaving() && now.job.is_batch() {
            let ran_again = alloc.id != self.intent.alloc || alloc.started() > self.intent.started;
            return Ok(if ran_again { Progress::Finished } else { Progress::Gone("it ended by itself".into()) });
        }
        let gone = Progress::Gone(match &*alloc.desired_description {
            "" => "somebody stopped it".into(),
            description => description.into(),
        });
        if !self.follows(alloc, scope) {
            return Ok(match alloc.has_failed() {
                true => failed(alloc, "its tasks failed"),
                false if alloc.is_leaving() => gone,
                false => failed(alloc, "its tasks ended"),
            });
        }
        let Some(group) = now.job.group(&alloc.task_group) else { return Ok(gone) };
        let others =
            now.live(&group.name).filter(|other| other.id != alloc.id && !other.is_leaving() && !other.is_canary());
        let is_unwanted = match is_system {
            true => alloc.client_status == "lost" || (!scope.replace && alloc.is_leaving()),
            false => others.count() >= group.count,
        };
        if is_unwanted {
            return Ok(gone);
        }
        let evaluations = api.evaluations(&record.job)?;
        let latest = evaluations.iter().filter(|e| e.status != "blocked").max_by_key(|e| e.create_index);
        let blocked = evaluations.iter().filter(|e| e.status == "blocked");
        let shortage = blocked.chain(latest).find_map(|e| e.shortage(&group.name));
        if is_system && scope.replace && self.evaluated.is_none_or(|time| time.elapsed() > LOOK) {
            // The scheduler has had its chance twice, and no longer wants the job on this node.
            let is_declined = shortage.is_none() && latest.is_some_and(|e| e.status == "complete");
            if self.origin == Origin::Inherited
                && self.evaluated.is_some()
                && is_declined
                && alloc.client_status == "complete"
            {
                return Ok(gone);
            }
            api.evaluate(&record.job)?;
            self.evaluated = Some(Instant::now());
        }
        if alloc.awaits_replacement()
            && !self.is_calling()
            && unreplaced::find(api, now, scope)?
                .iter()
                .flat_map(|group| &group.allocs)
                .any(|other| other.id == alloc.id)
        {
            return Ok(failed(alloc, "its tasks failed"));
        }
        let waiting = || format!("{} is {} and has no replacement yet", alloc.short(), alloc.client_status);
        Ok(Progress::Waiting(shortage.unwrap_or_else(waiting)))
    }

    /// `None` once the old processes are gone.
    fn pending_call(
        &mut self,
        observer: &mut Observer,
        seen: &Observation,
        scope: &Scope,
    ) -> Result<Option<Progress>, Error> {
        if seen.alloc.id != self.intent.alloc {
            return Ok(None);
        }
        let old: Vec<_> = seen.old_tasks(scope, self.intent.started).collect();
        if let Call::Lost { since, why } = &mut self.call
            && (scope.replace || old.iter().any(|(_, task)| !task.is_signalled()))
        {
            if !scope.replace && observer.nomad_checks(&seen.alloc)?.is_none() {
                // While its client does not answer, the servers' view may be old.
                *since = Instant::now();
                return Ok(Some(Progress::Waiting(format!("node {} does not answer", seen.alloc.node_name))));
            }
            let is_untouched = since.elapsed() > LOOK + seen.group.shutdown_delay();
            return Ok(Some(if is_untouched {
                Progress::Untouched(why.clone())
            } else {
                Progress::Waiting(why.clone())
            }));
        }
        Ok(match scope.replace {
            true => Some(Progress::Waiting("it has not stopped yet".into())),
            false => old.first().map(|(name, _)| Progress::Waiting(format!("task {name} has not started again"))),
        })
    }

    /// `up` is from the previous look.
    fn judge(&mut self, seen: &Observation, now: &JobNow, record: &Record, up: Option<(String, Instant)>) -> Progress {
        let Observation { alloc, .. } = seen;
        let excused = record.excused() | &self.intent.unready;
        let is_checked = seen.is_checked(&excused);
        // A client judges a new allocation once and for all, so after a repair only present health counts.
        let is_new = alloc.id != self.intent.alloc && now.job.kind == "service";
        let is_binding = match self.origin {
            Origin::FirstDriver => true,
            Origin::LaterDriver => !is_checked,
            Origin::Inherited => false,
        };
        if is_new && is_binding && alloc.client_verdict() == Some(false) {
            return failed(alloc, "its client calls it unhealthy");
        }
        if let Some(why) = seen.health(&excused).problem() {
            return Progress::Waiting(why.into());
        }
        let since = up.filter(|(id, _)| *id == alloc.id).map_or_else(Instant::now, |(_, since)| since);
        self.up = Some((alloc.id.clone(), since));
        let least = record.settings.min_healthy_time;
        // A task that started once more in between has to prove itself again.
        if since.elapsed().min(seen.age) < least.0 {
            return Progress::Waiting(format!("it has to stay up for {least}"));
        }
        if is_new && alloc.client_verdict().is_none() && !(self.origin == Origin::Inherited && is_checked) {
            return Progress::Waiting(format!("the client has not yet judged its replacement {}", alloc.short()));
        }
        Progress::Up { alloc: alloc.id.clone(), is_checked }
    }
}

fn failed(alloc: &Alloc, why: &str) -> Progress {
    Progress::Failed { alloc: alloc.id.clone(), why: why.into() }
}

fn request(api: &Api, scope: &Scope, alloc: &Alloc, system_job: Option<&str>) -> Result<(), Error> {
    if scope.replace {
        api.stop(&alloc.id, scope.no_shutdown_delay)?;
        // At once, so that a pause leaves no node without its task. `Member::ended` repeats it and reports errors.
        let _ = system_job.map(|job| api.evaluate(job));
        return Ok(());
    }
    if scope.tasks.is_empty() {
        return api.restart(&alloc.id, scope.all_tasks);
    }
    // Side by side, so that a pause does not come between them.
    thread::scope(|threads| {
        let named = alloc.tasks().filter(|(name, _)| scope.names_task(name));
        let calls: Vec<_> = named.map(|(name, _)| threads.spawn(move || api.restart_task(&alloc.id, name))).collect();
        calls.into_iter().try_for_each(|call| call.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)))
    })
}
