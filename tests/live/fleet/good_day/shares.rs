//! Compares the review of a day's ledger with the samples of the API.

use std::path::Path;
use std::process::Command;

use crate::fleet::evidence::Evidence;
use crate::fleet::truth::{Sample, Truth};
use crate::sampled_shares::{ServiceSample, disagreements, review_cells, seconds_in};
use crate::seeds::judged_program;

#[derive(Default)]
pub struct ShareVerdict {
    pub services: usize,
    pub disagreements: Vec<String>,
}

pub fn judge(recording: &Path, truth: &Truth) -> ShareVerdict {
    let dir = tempfile::tempdir().unwrap();
    let ledger = dir.path().join("ledger.db");
    printed_by(&["audit", "--exit-zero", "--db", ledger.to_str().unwrap()], &Evidence::WholeLog.path(recording));
    let [first, .., last] = &truth.samples[..] else { panic!("the day has no samples") };
    let range = [format!("--since={}", first.index), format!("--until={}", last.index)];
    let report =
        |names: &[&str]| printed_by(&[&["report", "--format=markdown", &range[0], &range[1]], names].concat(), &ledger);
    let of_all = report(&[]);
    // The report ends with the last entry, which can be older than the last sample.
    let samples = &truth.samples[..=truth.samples.partition_point(|sample| sample.index < last.index)];
    // The interval is measured, so that a busy machine does not fail the test. Samples are dated in whole seconds.
    let interval = 1 + samples.windows(2).map(|pair| pair[1].second - pair[0].second).max().unwrap();

    let mut verdict = ShareVerdict::default();
    for job in last.services.keys() {
        let own: Vec<_> = samples.iter().filter_map(|sample| of_service(sample, job)).collect();
        if own.iter().filter(|sample| sample.wanted > 0).count() < 2 {
            continue;
        }
        let is_folded = review_cells(&of_all, job).is_none();
        let markdown = if is_folded { report(&[job]) } else { of_all.clone() };
        let cells = review_cells(&markdown, job).unwrap_or_else(|| panic!("the review lacks {job}"));
        verdict.services += 1;
        verdict.disagreements.extend(disagreements(job, &cells, &own, interval.into()));
        verdict.disagreements.extend(unknown_time_disagreement(job, cells[0], samples, interval));
    }
    assert!(verdict.services > 0, "{} has no service", recording.display());
    verdict
}

fn of_service(sample: &Sample, job: &str) -> Option<ServiceSample> {
    let capacity = sample.services.get(job)?;
    // Unknown time is neither up nor down, so it is left out like the time in which nothing is wanted.
    let wanted = if capacity.is_unknown() { 0 } else { capacity.wanted };
    Some(ServiceSample { second: sample.second.into(), working: capacity.working, wanted })
}

/// Compares the unknown time in the cell "Ran" with the samples. The tolerance is that of the time down.
fn unknown_time_disagreement(job: &str, worked: &str, samples: &[Sample], interval: u32) -> Option<String> {
    let reported = worked.split_once("unknown for ").map_or(0.0, |(_, length)| seconds_in(length));
    let is_unknown = |sample: &Sample| sample.services[job].is_unknown();
    let pairs = samples.windows(2).filter(|pair| is_unknown(&pair[0]));
    let sampled: u32 = pairs.map(|pair| pair[1].second - pair[0].second).sum();
    let stretches = samples.chunk_by(|one, next| is_unknown(one) == is_unknown(next));
    let tolerance = interval * (1 + stretches.filter(|stretch| is_unknown(&stretch[0])).count() as u32);
    ((reported - f64::from(sampled)).abs() > f64::from(tolerance))
        .then(|| format!("{job}: {reported} seconds unknown, but the samples show {sampled} ± {tolerance}"))
}

#[test]
fn unknown_time_must_match_the_samples() {
    use crate::fleet::truth::Capacity;

    let sample = |second| {
        let unknown = u32::from((10..80).contains(&second));
        let capacity = Capacity { wanted: 1, working: 1 - unknown, unknown };
        Sample { second, index: second.into(), services: [("web".to_owned(), capacity)].into() }
    };
    let samples: Vec<Sample> = (0..100).map(sample).collect();
    let agrees = |worked, samples| unknown_time_disagreement("web", worked, samples, 2).is_none();
    assert!(agrees("100% of 27 s; unknown for 1 min 12 s", &samples));
    assert!(!agrees("100% of 39 s; unknown for 1 min", &samples));
    assert!(!agrees("29.29% of 1 min 39 s", &samples));
    assert!(!agrees("100% of 4 s; unknown for 5 s", &samples[..10]));
}

fn printed_by(args: &[&str], path: &Path) -> String {
    let output = Command::new(judged_program()).args(args).arg(path).output().unwrap();
    assert!(output.status.success(), "{args:?}\n{}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).unwrap()
}
