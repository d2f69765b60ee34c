//! Finds out when a run of `nomad-restart` began, and how and when it ended.
//!
//! A run writes its record before each batch, and that write is the batch's *intent*. The label of a write gives the
//! run's status. Early versions wrote no labels, so their ending is inferred from the size of the encrypted record.

use super::driven::{DriverRecord, RecordWrite, SILENCE};
use super::judge::{RestartJudge, duration};
use super::labels::{deciding_write, is_still_valid};
use super::requests::DrivenRun;
use super::{Batch, Member, Restart, RestartStatus};
use crate::fsm::id::Id;
use crate::types::Index;

/// The record holds a start time for each allocation under way. It shrinks by at least this when one is done.
const START_TIME_BYTES: i64 = 25;

enum Ending<'w> {
    /// The status, with the write that shows it.
    Known(RestartStatus, &'w RecordWrite),
    /// The reason why the ending is unknown.
    Unknown(String),
}

impl DriverRecord {
    /// Builds the restart of one run. `next` is the write that announced the first batch of the job's next run.
    pub(super) fn restart(&self, judge: &RestartJudge<'_>, run: DrivenRun, next: Option<Index>) -> Restart {
        let mut restart = judge.traced(run.batches);
        restart.driver.entries = run.intents;
        let Some((batch, intent)) = restart.batches.last().zip(restart.driver.entries.last()) else { return restart };
        let Some((intent, later)) = self.split_at(*intent) else { return restart };
        restart.driver.run_id = intent.run().map(str::to_owned);
        let mut finished = batch.finished;
        let ending = if intent.label.is_some() {
            let writes = self.writes_of(&restart.driver);
            restart.started = writes.first().and_then(|write| write.at.time).or(restart.started);
            let last = deciding_write(&writes, RecordWrite::ends_for_good).unwrap_or(intent);
            // `None` is less than any time, so this is the later of the known times.
            finished = finished.max(last.at.time);
            labelled(last, judge)
        } else {
            let later = later.iter().take_while(|write| next.is_none_or(|next| write.at.index < next));
            self.inferred(&restart, batch, intent, later, judge)
        };
        restart.notes.retain(|note| *note != judge.cut_off_note());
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
        if restart.cut_off {
            restart.notes.push(judge.cut_off_note());
            finished = None;
        }
        restart.finished = finished;
        restart.duration = duration(restart.started, restart.finished);
        restart
    }

    /// Infers the ending of a run without labels, from its last batch and the writes after that batch's `intent`.
    fn inferred<'w>(
        &self,
        restart: &Restart,
        batch: &Batch,
        intent: &'w RecordWrite,
        later: impl Iterator<Item = &'w RecordWrite>,
        judge: &RestartJudge<'_>,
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
        let mut failures = batch.members.iter().filter_map(|member| self.failures.get(current_alloc(member)));
        let has_failed = failures.any(|index| (batch.first..last.at.index).contains(index));
        // A failure adds a note to the record.
        if has_failed && batch_end.is_none() && last.size > intent.size {
            return Ending::Known(RestartStatus::Failed, last);
        }
        let closing = batch_end.unwrap_or(last);
        let is_back = |member: &Member| {
            member.back.is_some_and(|back| back.index < closing.at.index)
                && judge.counts.ran_until(current_alloc(member), closing.at.index)
        };
        let is_member = |id: &Id| restart.batches.iter().flat_map(|batch| &batch.members).any(|m| m.alloc == *id);
        let due = judge.counts.running_through(&judge.counts.group_names(), restart.first, restart.first);
        if batch.members.iter().all(is_back) && due.iter().all(is_member) && closing.size <= intent.size {
            return Ending::Known(RestartStatus::Complete, closing);
        }
        match self.job_stops.iter().find(|stop| **stop > batch.first) {
            Some(stop) if *stop < last.at.index => Ending::Unknown(format!("the job was stopped at entry {stop}")),
            None if last.age(judge.end) < SILENCE => Ending::Known(RestartStatus::Running, last),
            _ => silent(last),
        }
    }
}

fn labelled<'w>(last: &'w RecordWrite, judge: &RestartJudge<'_>) -> Ending<'w> {
    match &last.label {
        Some(label) if is_still_valid(&label.status, last.age(judge.end)) => Ending::Known(label.status.clone(), last),
        _ => silent(last),
    }
}

fn silent(last: &RecordWrite) -> Ending<'_> {
    Ending::Unknown(format!("its encrypted record was last written at entry {}", last.at.index))
}

/// Returns the replacement of a member, or its original allocation if it has none.
fn current_alloc(member: &Member) -> &Id {
    member.replacement.as_ref().unwrap_or(&member.alloc)
}
