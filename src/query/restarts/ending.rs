//! When a run of `nomad-restart` began, and how and when it ended.

use super::driven::{DriverRecord, RecordWrite, SILENCE};
use super::judge::{Bench, duration};
use super::labels::{deciding_write, is_still_valid};
use super::requests::DrivenRun;
use super::{Batch, Member, Restart, RestartStatus};
use crate::fsm::id::Id;
use crate::types::Index;

/// The record holds a start time for each allocation under way. It shrinks by at least this when one is done.
const START_TIME_BYTES: i64 = 25;

enum Ending<'w> {
    /// With the write that shows it.
    Known(RestartStatus, &'w RecordWrite),
    /// With the reason.
    Unknown(String),
}

impl DriverRecord {
    /// `next` is the write that announced the first batch of the job's next run.
    pub(super) fn restart(&self, bench: &Bench<'_>, run: DrivenRun, next: Option<Index>) -> Restart {
        let mut restart = bench.traced(run.batches);
        restart.driver.entries = run.intents;
        let Some((batch, intent)) = restart.batches.last().zip(restart.driver.entries.last()) else { return restart };
        let Some((intent, later)) = self.split_at(*intent) else { return restart };
        restart.driver.run_id = intent.run().map(str::to_owned);
        let mut finished = batch.finished;
        let ending = if intent.label.is_some() {
            let own = self.writes_of(&restart.driver);
            restart.started = own.first().and_then(|write| write.at.time).or(restart.started);
            let last = deciding_write(&own, RecordWrite::ends_for_good).unwrap_or(intent);
            finished = finished.max(last.at.time);
            labelled(last, bench)
        } else {
            let later = later.iter().take_while(|write| next.is_none_or(|next| write.at.index < next));
            self.inferred(&restart, batch, intent, later, bench)
        };
        restart.notes.retain(|note| *note != bench.cut_off_note());
        restart.status = match ending {
            Ending::Known(RestartStatus::Running, _) if next.is_some() => RestartStatus::unknown(),
            Ending::Known(status, write) => {
                finished = write.at.time.or(finished);
                status
            }
            Ending::Unknown(reason) => {
                restart.notes.push(format!("the log does not show how it ended: {reason}"));
                RestartStatus::unknown()
            }
        };
        restart.cut_off = restart.status == RestartStatus::Running;
        restart.notes.extend(restart.cut_off.then(|| bench.cut_off_note()));
        restart.finished = finished.filter(|_| !restart.cut_off);
        restart.duration = duration(restart.started, restart.finished);
        restart
    }

    /// The ending of a run without labels, from its last batch and the writes after the `intent` to restart that batch.
    fn inferred<'w>(
        &self,
        restart: &Restart,
        batch: &Batch,
        intent: &'w RecordWrite,
        later: impl Iterator<Item = &'w RecordWrite>,
        bench: &Bench<'_>,
    ) -> Ending<'w> {
        let shrinkage: i64 = batch.members.iter().map(|_| START_TIME_BYTES).sum();
        let mut last = intent;
        let mut batch_end = None;
        for write in later {
            if write.size <= intent.size - shrinkage {
                batch_end.get_or_insert(write);
            }
            last = write;
        }
        let failures = batch.members.iter().filter_map(|member| self.failures.get(present(member)));
        let has_failed = failures.into_iter().any(|index| (batch.first..last.at.index).contains(index));
        // A failure adds a note to the record.
        if has_failed && batch_end.is_none() && last.size > intent.size {
            return Ending::Known(RestartStatus::Failed, last);
        }
        let closing = batch_end.unwrap_or(last);
        let is_back = |member: &Member| {
            member.back.is_some_and(|back| back.index < closing.at.index)
                && bench.counts.ran_until(present(member), closing.at.index)
        };
        let is_member = |id: &Id| restart.batches.iter().flat_map(|batch| &batch.members).any(|m| m.alloc == *id);
        let due = bench.counts.running_through(&bench.counts.group_names(), restart.first, restart.first);
        if batch.members.iter().all(is_back) && due.iter().all(is_member) && closing.size <= intent.size {
            return Ending::Known(RestartStatus::Complete, closing);
        }
        match self.job_stops.iter().find(|stop| **stop > batch.first) {
            Some(stop) if *stop < last.at.index => Ending::Unknown(format!("the job was stopped at entry {stop}")),
            None if last.age(bench.end) < SILENCE => Ending::Known(RestartStatus::Running, last),
            _ => silent(last),
        }
    }
}

fn labelled<'w>(last: &'w RecordWrite, bench: &Bench<'_>) -> Ending<'w> {
    match &last.label {
        Some(label) if is_still_valid(&label.status, last.age(bench.end)) => Ending::Known(label.status.clone(), last),
        _ => silent(last),
    }
}

fn silent(last: &RecordWrite) -> Ending<'_> {
    Ending::Unknown(format!("its encrypted record was last written at entry {}", last.at.index))
}

/// The allocation that holds a member's place after the restart.
fn present(member: &Member) -> &Id {
    member.replacement.as_ref().unwrap_or(&member.alloc)
}
