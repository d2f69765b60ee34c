//! During a batch, the driver reports what becomes of each member, and what else goes down.

use std::time::{Duration, Instant};

use jiff::Timestamp;

use super::{Driver, Halt};
use crate::delay::RestartDelay;
use crate::event::EventKind;
use crate::health::up_word;
use crate::http::Error;
use crate::member::Progress;
use crate::model::{Alloc, Deployment, short};
use crate::observe::JobNow;
use crate::overlap::{self, Bystanders};
use crate::plan::GroupNow;
use crate::say::is_yes;
use crate::settings::OnError;
use crate::source::Source;
use crate::unreplaced;

/// The least time between two lines on the wait for one allocation.
const QUIET: Duration = Duration::from_secs(5);
/// How often to send a request that has no effect.
const ATTEMPTS: usize = 3;

impl Driver<'_> {
    pub(super) fn watch_batch(&mut self, now: &JobNow) -> Result<(), Halt> {
        self.report_overlaps(now)?;
        for id in self.batch() {
            let Some(member) = self.members.iter_mut().find(|member| member.intent.alloc == id) else { continue };
            let progress = member.advance(&mut self.observer, now, &self.record)?;
            let took = member.since.elapsed();
            match progress {
                Progress::Sent => {
                    let text =
                        if self.record.settings.scope.replace { "stopping, to be replaced" } else { "restarting" };
                    self.say.fact(EventKind::Restarting, &[&id], text);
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
                    self.say.fact(EventKind::Repeated, &[&id], &format!("did not restart ({why}); trying again"));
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
                self.say.fact(EventKind::Overlap, &[&alloc.id], &text);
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

    fn batch(&self) -> Vec<String> {
        self.members.iter().map(|member| member.intent.alloc.clone()).collect()
    }

    /// Says why an allocation takes its time. Reasons change quickly during a start, so only `--verbose` prints them all.
    fn explain(&mut self, id: &str, why: String, took: Duration) {
        let last = self.reasons.get(id);
        let quiet = last.map_or(took, |(_, time)| time.elapsed());
        if last.is_none_or(|(said, _)| *said != why) && (self.say.verbose || quiet >= QUIET) {
            self.say.fact(EventKind::Waiting, &[id], &format!("waiting: {why}"));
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
        self.say.fact(EventKind::Gone, &[id], &format!("needs no restart: {why} (gone)"));
        self.gone += 1;
        self.remove(id);
    }

    pub(super) fn drop_batch(&mut self, why: &str) {
        for id in self.batch() {
            self.gone(&id, why);
        }
    }

    fn finish(&mut self, id: &str, is_checked: bool, text: &str) {
        self.remove(id);
        self.record.restarted.push(id.to_owned());
        (self.record.checked, self.record.batch_ended) = (is_checked, Some(Timestamp::now()));
        self.say.fact(EventKind::up(is_checked), &[id], &format!("{text} ({})", self.record.progress()));
    }

    /// `culprit` is the member's allocation or its replacement.
    fn member_failed(&mut self, now: &JobNow, member: &str, culprit: Option<&Alloc>, why: &str) -> Result<(), Halt> {
        let id = culprit.map_or(member, |alloc| &alloc.id);
        self.say.fact(EventKind::Failed, &[id], why);
        if let Some(alloc) = culprit {
            // Without the allocation's own version of the job, the latest one has to show which values are secret.
            let latest = now.job.group(&alloc.task_group).cloned().unwrap_or_default();
            let group = self.observer.own_group(&now.job, alloc).unwrap_or(latest);
            for (time, text) in alloc.last_events(&group, 4) {
                self.say.fact(EventKind::TaskEvent, &[id], &format!("{} {text}", time.strftime("%H:%M:%S")));
            }
        }
        if self.record.settings.on_error == OnError::Ask
            && (self.say.yes || is_yes(&self.ask("Go on with the others? [y/N]")?))
        {
            self.say.fact(EventKind::Skipped, &[id], "left as it is; going on as far as --min-running allows");
            self.record.skipped.extend(self.record.restarting.iter().find(|intent| intent.alloc == member).cloned());
            self.record.batch_ended = Some(Timestamp::now());
            self.remove(member);
            return Ok(());
        }
        // The restart has failed whether or not these requests work.
        self.warn_of(&unreplaced::find(self.observer.api, now, &self.record.settings.scope).unwrap_or_default());
        let halt = self.stop(&format!("{} {why}", short(id)));
        if let Some(delay) = culprit.and_then(|alloc| RestartDelay::of(alloc, Timestamp::now())) {
            let text = format!("The {delay}. After the repair, a new restart with --replace starts it at once.");
            self.say.fact(EventKind::Advice, &[id], &text);
        } else if culprit.is_some_and(|alloc| alloc.is_live() && !alloc.has_failed()) {
            let command = format!("nomad alloc restart {}{}", self.say.location_options(), short(id));
            self.say.fact(EventKind::Advice, &[id], &format!("If it needs another start after the repair: {command}"));
        }
        Err(halt)
    }
}
