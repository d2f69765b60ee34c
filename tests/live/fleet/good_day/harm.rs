//! What the samples of a day show: the outages that must be listed, and the harm that may be an error.
//!
//! Harm is measured, and not taken from the plan. A busy machine can therefore turn a harmless deploy into real harm
//! without failing the test. The only exception is a shortfall by design, which never allows an error.

use crate::fleet::truth::{ActKind, Capacity, Sample, Truth};

// All these times are in seconds.
/// A service that has had nothing working for this long must be listed.
const LISTED_AFTER: u32 = 10;
/// A service that wants several allocations may be an error if none has worked for this long.
const ALL_DOWN_LIMIT: u32 = 30;
/// Any shortfall may be an error after this long.
const SHORTFALL_LIMIT: u32 = 300;
/// Samples have whole seconds, and a task runs for up to two seconds after it was told to stop.
const MARGIN: u32 = 3;
/// A service has worked once it has run for this long, which no task that crashes at its start does.
const WORKED_AFTER: u32 = 8;
/// An error may stay open for this long after the recovery, until the new tasks have run steadily.
const SETTLING: u32 = 60;

/// A series of samples in which one condition holds for a service.
pub struct Stretch<'a> {
    pub job: &'a str,
    /// The last sample before the stretch.
    before: &'a Sample,
    pub samples: &'a [Sample],
    /// The first sample after the stretch, or the last one of the day.
    after: &'a Sample,
}

impl Stretch<'_> {
    pub fn least_seconds(&self) -> u32 {
        self.samples[self.samples.len() - 1].second - self.samples[0].second
    }

    /// Returns the earliest second at which the stretch may have lasted for `seconds`, if it ever did.
    fn reaches(&self, seconds: u32) -> Option<u32> {
        let second = self.before.second + seconds - MARGIN;
        (second <= self.after.second).then_some(second)
    }
}

/// A period in which a job or a node may have an error, although no fault has hit it.
pub struct Excuse<'a> {
    pub object: &'a str,
    pub first_second: u32,
    pub last_second: u32,
}

/// The second of the first sample that includes this entry.
pub fn second_of(truth: &Truth, index: u64) -> u32 {
    let position = truth.samples.partition_point(|sample| sample.index < index);
    truth.samples[position.min(truth.samples.len() - 1)].second
}

fn stretches(truth: &Truth, applies: fn(Capacity) -> bool) -> Vec<Stretch<'_>> {
    let all = &truth.samples;
    let mut found = Vec::new();
    for job in all[0].services.keys() {
        let mut start: usize = 0;
        for samples in all.chunk_by(|one, next| applies(one.services[job]) == applies(next.services[job])) {
            let end = start + samples.len();
            if applies(samples[0].services[job]) {
                let before = &all[start.saturating_sub(1)];
                found.push(Stretch { job, before, samples, after: &all[end.min(all.len() - 1)] });
            }
            start = end;
        }
    }
    found
}

/// The stretches in which a service that had worked had nothing working. A start from zero does not count.
fn outages(truth: &Truth) -> Vec<Stretch<'_>> {
    let runs = stretches(truth, |capacity| capacity.working > 0);
    let mut outages = stretches(truth, Capacity::is_down);
    outages.retain(|outage| {
        let mut earlier =
            runs.iter().filter(|run| run.job == outage.job && run.after.second <= outage.samples[0].second);
        outage.before.services[outage.job].wanted > 0 && earlier.any(|run| run.samples.len() > WORKED_AFTER as usize)
    });
    outages
}

pub fn outages_to_list(truth: &Truth) -> Vec<Stretch<'_>> {
    outages(truth).into_iter().filter(|outage| outage.least_seconds() >= LISTED_AFTER + MARGIN).collect()
}

/// The nodes that went down with an allocation of the service, during the stretch or just before it.
fn lost_nodes<'a>(truth: &'a Truth, stretch: &Stretch<'_>) -> Vec<&'a str> {
    let period = stretch.before.second.saturating_sub(MARGIN)..=stretch.after.second;
    let losses = truth.acts.iter().filter(|act| {
        act.kind == ActKind::MissHeartbeat
            && act.displaced.contains(stretch.job)
            && period.contains(&second_of(truth, act.index))
    });
    losses.map(|act| act.object.as_str()).collect()
}

pub fn excuses(truth: &Truth) -> Vec<Excuse<'_>> {
    let outages = outages(truth);
    let mut excuses = Vec::new();
    for shortfall in stretches(truth, Capacity::is_short) {
        if truth.by_design.contains_key(shortfall.job) {
            continue;
        }
        let nodes = lost_nodes(truth, &shortfall);
        let period = shortfall.before.second..shortfall.after.second;
        let mut starts: Vec<_> = shortfall.reaches(SHORTFALL_LIMIT).into_iter().collect();
        for outage in
            outages.iter().filter(|outage| outage.job == shortfall.job && period.contains(&outage.before.second))
        {
            if !nodes.is_empty() {
                starts.extend(outage.reaches(LISTED_AFTER));
            } else if outage.before.services[outage.job].wanted > 1 {
                starts.extend(outage.reaches(ALL_DOWN_LIMIT));
            }
        }
        let Some(first_second) = starts.into_iter().min() else { continue };
        for object in nodes.into_iter().chain([shortfall.job]) {
            excuses.push(Excuse { object, first_second, last_second: period.end + SETTLING });
        }
    }
    excuses
}
