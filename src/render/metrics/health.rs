//! Derives the metrics about the evidence and about raftscope itself, which say how far the other metrics can be
//! trusted.

use std::time::Instant;

use jiff::Timestamp;

use super::Observation;
use super::families::{Families, unix_seconds};

/// The progress of a follower, which reads the log of a running server as it grows.
#[derive(Clone, Copy, Debug, Default)]
pub struct FollowerHealth {
    /// The time at which the follower last read the log and brought its diagnosis up to date.
    pub(super) last_diagnosis: Option<Timestamp>,
    /// The time at which the follower last saw the log grow.
    pub(super) last_growth: Option<Instant>,
    pub(super) failed_reads: u64,
}

pub(super) fn add_evidence(families: &mut Families, observation: &Observation) {
    let report = &observation.report;
    let help = "Problems that began after this entry are known from their start.";
    families.gauge("first_index", help, observation.first_index.0 as f64);
    families.gauge("last_index", "The last entry that was diagnosed.", report.at.index.0 as f64);
    families.gauge("gaps", "Ranges of entries that the log or the ledger lacks.", observation.gaps as f64);
    let help = "1 if no problem can hide in missing or unreadable entries.";
    families.gauge("evidence_complete", help, f64::from(u8::from(report.complete)));
    let help = "0 if the run could not answer its question, so that the lack of an incident proves nothing.";
    families.gauge("answered", help, f64::from(u8::from(report.is_answered() && report.is_examined)));
    if let Some(unreadable) = &observation.unreadable {
        let help = "Entries that cannot be decoded, or have an unknown type.";
        families.gauge("unreadable_entries", help, unreadable.all as f64);
        let help = "The unreadable entries that belong to Nomad Enterprise.";
        families.gauge("enterprise_entries", help, unreadable.of_enterprise as f64);
    }
    families.gauge("ledger_size_bytes", "The size of the ledger.", observation.ledger_bytes.map(|bytes| bytes as f64));
}

pub(super) fn add_single_run(families: &mut Families, observation: &Observation, now: Timestamp) {
    add_freshness(families, false, Some(now), age_by_clock(observation, now));
}

pub(super) fn add_follower(
    families: &mut Families,
    observation: Option<&Observation>,
    follower: &FollowerHealth,
    now: Timestamp,
) {
    // Once the follower has seen an entry arrive, it needs neither the entry's time nor the leader's clock.
    let age = match follower.last_growth {
        Some(arrival) => Some(arrival.elapsed().as_secs_f64()),
        None => observation.and_then(|observation| age_by_clock(observation, now)),
    };
    add_freshness(families, true, follower.last_diagnosis, age);
    families.counter("read_errors_total", "Reads of the log that failed.", follower.failed_reads);
}

/// Returns the age of the last entry in seconds, from the time in that entry.
fn age_by_clock(observation: &Observation, now: Timestamp) -> Option<f64> {
    observation.last_entry_time.map(|time| now.duration_since(time).as_secs_f64().max(0.0))
}

fn add_freshness(families: &mut Families, is_following: bool, last_diagnosis: Option<Timestamp>, age: Option<f64>) {
    families.gauge("following", "1 for a follower, 0 for a single run.", f64::from(u8::from(is_following)));
    let help = "When the metrics were last brought up to date; 0 until the first replay has ended.";
    families.gauge("diagnosis_timestamp_seconds", help, last_diagnosis.map_or(0.0, unix_seconds));
    let help = "The age of the last entry. A leader writes one at least every minute.";
    families.gauge("last_entry_age_seconds", help, age.map(|age| (age * 1000.0).round() / 1000.0));
}
