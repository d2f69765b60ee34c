//! The driver: restarts batch after batch.
//!
//! Every tick first reads or writes the record. It acts only if the record still says that this driver is at work, so
//! a pause, a cancellation or a takeover from anywhere reaches it within a tick.

use std::collections::HashMap;
use std::sync::mpsc::{Receiver, channel};
use std::time::{Duration, Instant};
use std::{process, thread};

use jiff::Timestamp;

use crate::delay::RestartDelay;
use crate::drain::NEXT_STOP;
use crate::health::{Observation, up_word};
use crate::http::Error;
use crate::lease::{Hold, Lease};
use crate::member::{Member, Origin, Progress};
use crate::model::{Alloc, Deployment, Group, elapsed, short};
use crate::observe::{JobNow, Observer};
use crate::overlap::{self, Bystanders};
use crate::plan::{GroupNow, Step};
use crate::record::{Intent, Record, Status};
use crate::risk::{Risk, RiskKind};
use crate::say::{Say, is_yes, prompt, quoted};
use crate::settings::{BatchWait, OnError, Period};
use crate::stall::{Milestone, Stall};
use crate::unreplaced::{self, NOTHING_RUNS, Unreplaced};

pub const TICK: Duration = Duration::from_millis(500);
/// The least time between two lines on the wait for one allocation.
const QUIET: Duration = Duration::from_secs(5);
/// How long a driver that has ended waits for its open requests.
const LAST_CALLS: Duration = Duration::from_secs(3);
/// How long to watch a job before the first batch. This gives clients time to report restarts that began just before.
const REPORT_LAG: Duration = Duration::from_secs(2);
/// How often to send a request that has no effect.
const ATTEMPTS: usize = 3;
const STOPPED: &str = "somebody stopped the job";
const PURGED: &str = "somebody purged the job";

#[derive(Clone, Copy, Debug, PartialEq)]
pub enum End {
    Complete,
    Failed,
    Cancelled,
    Paused,
    /// Another driver goes on.
    TakenOver,
}

impl From<Status> for End {
    fn from(status: Status) -> End {
        match status {
            Status::Complete => End::Complete,
            Status::Failed => End::Failed,
            Status::Cancelled => End::Cancelled,
            Status::Running | Status::Paused => End::Paused,
        }
    }
}

pub struct Driver<'a> {
    observer: Observer<'a>,
    say: &'a Say,
    interrupts: Receiver<()>,
    lease: Lease<'a>,
    record: Record,
    origin: Origin,
    members: Vec<Member>,
    /// How often the request for an allocation had no effect.
    attempts: HashMap<String, usize>,
    /// The last reason printed for waiting on an allocation, and when.
    reasons: HashMap<String, (String, Instant)>,
    /// How many members ended without coming back.
    gone: usize,
    bystanders: Option<Bystanders>,
    /// The risks that no batch has taken yet.
    risks: Vec<Risk>,
    /// What the last lines repeat.
    warnings: Vec<String>,
    has_repeated_warnings: bool,
    stall: Option<Stall>,
    next_look: Instant,
}

/// Why the loop stops.
enum Halt {
    /// The record is closed, or belongs to somebody else.
    Ended(End),
    Error(Error),
}

impl From<Error> for Halt {
    fn from(error: Error) -> Halt {
        Halt::Error(error)
    }
}

impl<'a> Driver<'a> {
    /// `record` names this driver. It will replace the version `index` of the variable, or nobody gets restarted.
    pub fn new(
        observer: Observer<'a>,
        say: &'a Say,
        index: u64,
        record: Record,
        origin: Origin,
    ) -> Result<Driver<'a>, Error> {
        // Ctrl-C, and the signals that end a login or a service.
        let (sender, interrupts) = channel();
        ctrlc::set_handler(move || _ = sender.send(())).map_err(|e| Error::Other(e.to_string()))?;
        Ok(Driver {
            lease: Lease::new(observer.api, index),
            members: record.restarting.iter().map(|intent| Member::new(intent.clone(), Origin::Inherited)).collect(),
            observer,
            say,
            interrupts,
            record,
            origin,
            attempts: HashMap::new(),
            reasons: HashMap::new(),
            gone: 0,
            bystanders: None,
            risks: Vec::new(),
            warnings: Vec::new(),
            has_repeated_warnings: false,
            stall: None,
            next_look: Instant::now(),
        })
    }

    /// Restarts what is due, and says at the end how to go on and how to check what happened.
    pub fn drive(mut self, risks: Vec<Risk>) -> Result<End, Error> {
        self.risks = risks;
        let end = match self.run() {
            Halt::Ended(end) => Ok(end),
            Halt::Error(e) => Err(e),
        };
        if !self.lease.was_held() {
            return end;
        }
        if let Err(e) = &end
            && self.record.status == Status::Running
        {
            // Unlike a paused record, a failed one does not block the next start.
            self.close(if e.may_pass() { Status::Paused } else { Status::Failed }, &e.to_string());
        }
        let since = Instant::now();
        while self.members.iter().any(Member::is_calling) && since.elapsed() < LAST_CALLS {
            thread::sleep(TICK / 10);
        }
        self.repeat_warnings();
        if matches!(end, Ok(End::Paused | End::Failed) | Err(_)) && !self.record.is_over() {
            self.say.how_to_go_on();
        }
        let job = quoted(&self.record.job);
        self.say.hint(&format!("To see it in a server's log: raftscope restarts --filter job={job} /opt/nomad/data"));
        end
    }

    fn run(&mut self) -> Halt {
        let mut trouble: Option<(Instant, &str)> = None;
        let carries_on =
            format!("process {} on this machine carries on, also after the terminal closes", process::id());
        loop {
            let began = Instant::now();
            match self.tick() {
                Ok(()) => {
                    if let Some((_, server)) = trouble.take() {
                        self.say.fact("connected", &[], &format!("{server} answers again"));
                    }
                    // The record is written by now, so the ID works as soon as the launcher prints it.
                    if let Err(e) = self.say.release_launcher(&self.record.id, &carries_on) {
                        return e.into();
                    }
                }
                Err(Halt::Error(e))
                    if e.may_pass() && trouble.is_none_or(|(since, _)| since.elapsed() < self.deadline()) =>
                {
                    if trouble.is_none() {
                        self.say.fact("trouble", &[], &format!("{e}; trying again"));
                        trouble = Some((began, if matches!(e, Error::Consul(_)) { "Consul" } else { "Nomad" }));
                    }
                    self.members.iter_mut().for_each(|member| member.discount(began.elapsed() + TICK));
                }
                Err(halt) => return halt,
            }
            if let Err(halt) = self.sleep(TICK) {
                return halt;
            }
        }
    }

    fn sleep(&mut self, time: Duration) -> Result<(), Halt> {
        if self.interrupts.recv_timeout(time).is_err() {
            return Ok(());
        }
        self.say.fact("interrupted", &[], "interrupted: leaving the record paused");
        let halt = self.close(Status::Paused, "interrupted");
        self.say.still_restarting(&self.record.restarting);
        Err(halt)
    }

    fn deadline(&self) -> Duration {
        self.record.settings.healthy_deadline.0
    }

    fn tick(&mut self) -> Result<(), Halt> {
        self.sync()?;
        if Instant::now() < self.next_look {
            return Ok(());
        }
        let now = self.observer.job(&self.record.job)?.filter(|now| self.record.is_of(&now.job));
        let Some(now) = now else {
            self.drop_batch(PURGED);
            self.close(Status::Cancelled, PURGED);
            return Err(Error::Other(format!("{PURGED}; the restart has ended")).into());
        };
        if now.job.stop {
            self.drop_batch(STOPPED);
            return Err(self.fail(STOPPED));
        }
        if self.members.is_empty() { self.next_batch(&now) } else { self.watch_batch(&now) }
    }

    fn sync(&mut self) -> Result<(), Halt> {
        match self.lease.renew(&self.record)? {
            Hold::Kept => Ok(()),
            Hold::Ordered(status) => {
                self.say.fact(status.name(), &[], &format!("{} from elsewhere", status.name()));
                Err(self.close(status, ""))
            }
            Hold::Ended(status) => {
                self.say.fact(status.name(), &[], status.name());
                Err(Halt::Ended(status.into()))
            }
            Hold::TakenOver(driver) => {
                let text = format!("{driver} restarts this job now; use --attach to follow it");
                if !self.lease.was_held() {
                    return Err(Error::Other(text).into());
                }
                self.say.fact("taken_over", &[], &text);
                Err(Halt::Ended(End::TakenOver))
            }
            Hold::Deleted => {
                self.say.fact("cancelled", &[], "somebody deleted the record");
                Err(Halt::Ended(End::Cancelled))
            }
        }
    }

    /// Ends this driver's work and says so in the record. The note also gets the warnings, for those who attach later.
    fn close(&mut self, status: Status, note: &str) -> Halt {
        self.record.restarting.retain(|intent| !self.members.iter().any(|m| m.intent == *intent && m.is_untouched()));
        let notes = [note].into_iter().chain(self.warnings.iter().map(String::as_str));
        self.record.note = Vec::from_iter(notes.filter(|note| !note.is_empty())).join("; ");
        self.record.status = status;
        if let Err(e) = self.lease.release(&mut self.record) {
            self.say.fact("trouble", &[], &format!("could not write the record: {e}; it looks abandoned after 45 s"));
        }
        Halt::Ended(self.record.status.into())
    }

    fn next_batch(&mut self, now: &JobNow) -> Result<(), Halt> {
        let has_due =
            |group: &&Group| now.want(group) > 0 && now.live(&group.name).any(|alloc| self.record.is_due(alloc));
        let Some(group) = now.job.task_groups.iter().find(has_due) else {
            let scope = &self.record.settings.scope;
            let unreplaced = unreplaced::find(self.observer.api, now, scope)?;
            let is_down =
                !unreplaced.is_empty() && !now.allocs.iter().any(|alloc| alloc.is_live() && scope.covers(alloc));
            self.warn_of(&unreplaced);
            return Err(if is_down { self.fail(NOTHING_RUNS) } else { self.complete() });
        };
        if self.rests()? {
            return Ok(());
        }
        if let Some(deployment) = self.observer.api.deployment(&self.record.job)?.filter(Deployment::is_active) {
            let text = format!("waiting for deployment {}, which is {}", short(&deployment.id), deployment.status);
            let reached = Milestone::Deployment(deployment.modify_index);
            return self.stall(&text, "promote, resume or fail it", reached, Duration::ZERO);
        }
        if let Some(wait) = self.observer.drains.look(self.observer.api, now, group, &self.record)? {
            let text = format!("waiting for {}", wait.subject(&group.name));
            let reached = Milestone::Migrations(self.observer.drains.migrations());
            return self.stall(&text, wait.remedy(), reached, group.shutdown().saturating_add(NEXT_STOP));
        }
        let seen = self.observer.group(now, group)?;
        self.record.expect_readiness(&seen);
        let survey = GroupNow::new(&group.name, now.want(group), &seen, &self.record.settings, self.record.excused());
        match survey.next(|alloc| self.record.is_due(alloc)) {
            Step::Wait(why) => {
                let unreplaced = unreplaced::find(self.observer.api, now, &self.record.settings.scope)?;
                let failed = unreplaced::count_in(&unreplaced, group);
                if let Some(why) = survey.dead_end_without(failed, |alloc| self.record.is_due(alloc)) {
                    self.warn_of(&unreplaced);
                    return Err(self.fail(&why));
                }
                let remedy = "repair that, or resume with a lower --min-running";
                self.stall(&format!("waiting: {why}"), remedy, Milestone::AllocationsUp(survey.up()), group.shutdown())
            }
            Step::Stop(why) => {
                Err(self.fail(&format!("{why}; scale the group up, or resume with a lower --min-running")))
            }
            Step::Restart(batch) => {
                let intents = batch.into_iter().map(|seen| Intent::new(seen, self.record.excused())).collect();
                if self.watches_first(now, group, &seen) {
                    return Ok(());
                }
                self.record.restarting = intents;
                self.members =
                    self.record.restarting.iter().map(|intent| Member::new(intent.clone(), self.origin)).collect();
                self.record.note.clear();
                self.stall = None;
                self.bystanders = None;
                // Without checks, a group keeps serving for as long as some of its allocations are untouched.
                let is_in_batch = |alloc: &Alloc| self.record.restarting.iter().any(|intent| intent.alloc == alloc.id);
                let is_last = now.live(&group.name).all(|alloc| is_in_batch(alloc) || !self.record.is_due(alloc));
                let risks = self.risks.extract_if(.., |risk| {
                    risk.group == group.name && (is_last || matches!(risk.kind, RiskKind::NoFloor))
                });
                self.warnings.extend(risks.map(|risk| risk.at_end()));
                // The intents are in the cluster before the first call.
                self.sync()?;
                self.sleep(Duration::ZERO)?;
                self.watch_batch(now)
            }
        }
    }

    /// Whether a restart that somebody requested before this driver began could still be invisible.
    fn watches_first(&mut self, now: &JobNow, group: &Group, seen: &[Observation]) -> bool {
        let delay = seen.iter().map(Observation::hidden_delay).max().unwrap_or_default();
        if self.record.settings.floor(now.want(group)) == 0 || now.watched_for >= delay.saturating_add(REPORT_LAG) {
            return false;
        }
        if delay.is_zero() {
            self.next_look = Instant::now() + REPORT_LAG.saturating_sub(now.watched_for);
        } else {
            let (name, delay) = (&group.name, Period(delay));
            self.wait(&format!("waiting: {name}: its shutdown_delay of {delay} could hide an earlier restart"));
        }
        true
    }

    /// Whether this tick goes to `--batch-wait`.
    fn rests(&mut self) -> Result<bool, Halt> {
        let Some(ended) = self.record.batch_ended else { return Ok(false) };
        match self.record.settings.batch_wait {
            BatchWait::Fixed(wait) if elapsed(ended) < wait.0 => self.wait(&format!("waiting {wait} between batches")),
            BatchWait::Ask if !self.say.yes => {
                let answer = self.ask("Go on with the next batch? [Y/n/time to wait between batches]")?;
                match (&*answer, answer.parse()) {
                    ("" | "y" | "yes", _) => self.record.batch_ended = None,
                    ("n" | "no", _) => {
                        self.say.fact("paused", &[], &format!("paused: {}", self.record.progress()));
                        return Err(self.close(Status::Paused, "the next batch was declined"));
                    }
                    (_, Ok(wait)) => self.record.settings.batch_wait = wait,
                    (_, Err(e)) => self.say.fact("warning", &[], &e),
                }
            }
            _ => {
                self.record.batch_ended = None;
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Keeps the record alive, and obeys it, while a person thinks.
    fn ask(&mut self, question: &'static str) -> Result<String, Halt> {
        self.record.note = "waiting for an answer at the driver's terminal".into();
        let (sender, answers) = channel();
        thread::spawn(move || sender.send(prompt(question)));
        loop {
            if let Ok(answer) = answers.recv_timeout(TICK) {
                self.record.note.clear();
                return Ok(answer);
            }
            match self.sync() {
                Err(Halt::Error(e)) if e.may_pass() => {}
                synced => synced?,
            }
            self.sleep(Duration::ZERO)?;
        }
    }

    fn wait(&mut self, why: &str) {
        if self.record.note != why {
            self.say.fact("waiting", &[], why);
            why.clone_into(&mut self.record.note);
        }
        // Counting can mean a request for each allocation.
        self.next_look = Instant::now() + 2 * TICK;
    }

    /// Waits, or fails with `remedy` if the wait has made no progress for too long. `grace` extends the limit.
    fn stall(&mut self, why: &str, remedy: &str, reached: Milestone, grace: Duration) -> Result<(), Halt> {
        let waited = self.stall.get_or_insert_with(Stall::new).time_without_progress(reached);
        if waited <= self.deadline() + self.record.settings.min_healthy_time.0 + grace {
            self.wait(why);
            return Ok(());
        }
        Err(self.fail(&format!("gave up after {} s of {why}; {remedy}", waited.as_secs())))
    }

    fn watch_batch(&mut self, now: &JobNow) -> Result<(), Halt> {
        self.report_overlaps(now)?;
        for id in self.batch() {
            let Some(member) = self.members.iter_mut().find(|member| member.intent.alloc == id) else { continue };
            let progress = member.advance(&mut self.observer, now, &self.record)?;
            let took = member.since.elapsed();
            match progress {
                Progress::Sent => {
                    let text =
                        if self.record.settings.scope.replace { "stopping, to be replaced" } else { "restarting" };
                    self.say.fact("restarting", &[&id], text);
                }
                Progress::Waiting(why) => self.explain(&id, why, took),
                Progress::Up { alloc, is_checked } => {
                    let new =
                        if alloc == id { String::new() } else { format!("replaced by {}, ", self.say.id(&alloc)) };
                    self.finish(&id, is_checked, &format!("{new}{} after {} s", up_word(is_checked), took.as_secs()));
                }
                Progress::Finished => self.finish(&id, false, "ran to its end"),
                Progress::Gone(why) => self.gone(&id, &why),
                Progress::Untouched(why) => {
                    let attempts = self.attempts.entry(id.clone()).or_default();
                    *attempts += 1;
                    if *attempts >= ATTEMPTS {
                        return self.member_failed(now, &id, now.alloc(&id), &format!("did not restart: {why}"));
                    }
                    self.say.fact("repeated", &[&id], &format!("did not restart ({why}); trying again"));
                    self.remove(&id);
                }
                Progress::Failed { alloc, why } => return self.member_failed(now, &id, now.alloc(&alloc), &why),
            }
        }
        Ok(())
    }

    fn report_overlaps(&mut self, now: &JobNow) -> Result<(), Error> {
        let batch = &self.record.restarting;
        self.bystanders = self.bystanders.take().or_else(|| Bystanders::new(now, batch));
        let Some(bystanders) = &mut self.bystanders else { return Ok(()) };
        let disrupted = bystanders.disrupted(now);
        let group = now.job.group(&bystanders.group).filter(|group| !disrupted.is_empty() && now.want(group) > 0);
        if let Some(group) = group {
            let deployment = self.observer.api.deployment(&self.record.job)?.filter(Deployment::is_active);
            let mut seen = self.observer.group(now, group)?;
            // The servers may not show a member's restart yet.
            seen.retain(|seen| self.members.iter().all(|m| m.intent.alloc != seen.alloc.id || m.is_up()));
            let survey =
                GroupNow::new(&group.name, now.want(group), &seen, &self.record.settings, self.record.excused());
            for alloc in disrupted {
                let cause = overlap::cause(alloc, deployment.as_ref());
                let text = format!("{cause} during a batch; {}", survey.balance());
                self.say.fact("overlap", &[&alloc.id], &text);
                let warning = format!("{} {text}", self.say.id(&alloc.id));
                // A task in a crash loop goes down again and again.
                if !self.warnings.contains(&warning) {
                    self.warnings.push(warning);
                }
            }
        }
        bystanders.remember(now, batch);
        Ok(())
    }

    /// These warnings come first, because the note of the record is cut if it is too long.
    fn warn_of(&mut self, unreplaced: &[Unreplaced]) {
        self.warnings.splice(..0, unreplaced.iter().map(|failed| failed.text(self.say)));
    }

    fn repeat_warnings(&mut self) {
        if !std::mem::replace(&mut self.has_repeated_warnings, true) {
            self.warnings.iter().for_each(|text| self.say.fact("warning", &[], &format!("warning: {text}")));
        }
    }

    fn batch(&self) -> Vec<String> {
        self.members.iter().map(|member| member.intent.alloc.clone()).collect()
    }

    /// Says why an allocation takes its time. Reasons change quickly during a start, so only `--verbose` prints them all.
    fn explain(&mut self, id: &str, why: String, took: Duration) {
        let last = self.reasons.get(id);
        let quiet = last.map_or(took, |(_, time)| time.elapsed());
        if last.is_none_or(|(said, _)| *said != why) && (self.say.verbose || quiet >= QUIET) {
            self.say.fact("waiting", &[id], &format!("waiting: {why}"));
            self.record.note = format!("{} waiting: {why}", short(id));
            self.reasons.insert(id.to_owned(), (why, Instant::now()));
        }
    }

    fn remove(&mut self, id: &str) {
        self.members.retain(|member| member.intent.alloc != id);
        self.record.restarting.retain(|intent| intent.alloc != id);
        self.record.note.clear();
    }

    fn gone(&mut self, id: &str, why: &str) {
        self.say.fact("gone", &[id], &format!("needs no restart: {why} (gone)"));
        self.gone += 1;
        self.remove(id);
    }

    fn drop_batch(&mut self, why: &str) {
        self.batch().iter().for_each(|id| self.gone(id, why));
    }

    fn finish(&mut self, id: &str, is_checked: bool, text: &str) {
        self.remove(id);
        self.record.restarted.push(id.to_owned());
        (self.record.checked, self.record.batch_ended) = (is_checked, Some(Timestamp::now()));
        self.say.fact(up_word(is_checked), &[id], &format!("{text} ({})", self.record.progress()));
    }

    fn complete(&mut self) -> Halt {
        if !self.record.skipped.is_empty() {
            let ids: Vec<_> = self.record.skipped.iter().map(|intent| self.say.id(&intent.alloc)).collect();
            return self.fail(&format!("{} did not come back", ids.join(", ")));
        }
        let others = match self.record.total.saturating_sub(self.record.restarted.len()) {
            0 => String::new(),
            others => format!("; {others} ended or replaced by others in between"),
        };
        self.repeat_warnings();
        self.say.fact("complete", &[], &format!("done: {}{others}", self.record.progress()));
        self.close(Status::Complete, "")
    }

    /// `culprit` is the member's allocation or its replacement.
    fn member_failed(&mut self, now: &JobNow, member: &str, culprit: Option<&Alloc>, why: &str) -> Result<(), Halt> {
        let id = culprit.map_or(member, |alloc| &alloc.id);
        self.say.fact("failed", &[id], why);
        for (time, text) in culprit.map(|alloc| alloc.last_events(4)).unwrap_or_default() {
            self.say.fact("task_event", &[id], &format!("{} {text}", time.strftime("%H:%M:%S")));
        }
        if self.record.settings.on_error == OnError::Ask
            && (self.say.yes || is_yes(&self.ask("Go on with the others? [y/N]")?))
        {
            self.say.fact("skipped", &[id], "left as it is; going on as far as --min-running allows");
            self.record.skipped.extend(self.record.restarting.iter().find(|intent| intent.alloc == member).cloned());
            self.record.batch_ended = Some(Timestamp::now());
            self.remove(member);
            return Ok(());
        }
        // The restart has failed whether or not these requests work.
        self.warn_of(&unreplaced::find(self.observer.api, now, &self.record.settings.scope).unwrap_or_default());
        let halt = self.stop(&format!("{} {why}", short(id)));
        if let Some(delay) = culprit.and_then(|alloc| RestartDelay::of(alloc, Timestamp::now())) {
            self.say.hint(&format!("The {delay}. After the repair, a new restart with --replace starts it at once."));
        } else if culprit.is_some_and(|alloc| alloc.is_live() && !alloc.has_failed()) {
            let command = format!("nomad alloc restart {}{}", self.say.location_options(), short(id));
            self.say.hint(&format!("If it needs another start after the repair: {command}"));
        }
        Err(halt)
    }

    fn fail(&mut self, why: &str) -> Halt {
        self.say.fact("failed", &[], why);
        self.stop(why)
    }

    fn stop(&mut self, note: &str) -> Halt {
        self.repeat_warnings();
        let Record { total, restarted, restarting, skipped, .. } = &self.record;
        let untouched = total.saturating_sub(restarted.len() + restarting.len() + skipped.len() + self.gone);
        self.say.fact("stopped", &[], &format!("stopped: {}, {untouched} untouched", self.record.progress()));
        self.close(Status::Failed, note)
    }
}
