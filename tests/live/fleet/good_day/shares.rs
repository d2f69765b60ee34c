//! Compares the review of a day's ledger with the samples of the API.

use std::path::Path;
use std::process::Command;

use crate::fleet::evidence::Evidence;
use crate::fleet::truth::{Sample, Truth};
use crate::sampled_shares::{ServiceSample, disagreements, review_cells};
use crate::seeds::judged_program;

#[derive(Default)]
pub struct ShareVerdict {
    pub services: usize,
    pub disagreements: Vec<String>,
}

pub fn judge(recording: &Path, truth: &Truth) -> ShareVerdict {
    let dir = tempfile::tempdir().unwrap();
    let ledger = dir.path().join("ledger.db");
    run(&["audit", "--exit-zero", "--db", ledger.to_str().unwrap()], &Evidence::WholeLog.path(recording));
    let [first, .., last] = &truth.samples[..] else { panic!("the day has no samples") };
    let range = [format!("--since={}", first.index), format!("--until={}", last.index)];
    let report =
        |names: &[&str]| run(&[&["report", "--format=markdown", &range[0], &range[1]], names].concat(), &ledger);
    let of_all = report(&[]);
    // The report ends with the last entry, which can be older than the last sample.
    let samples = &truth.samples[..=truth.samples.partition_point(|sample| sample.index < last.index)];
    // The interval is measured, so that a busy machine does not fail the test. Samples are dated in whole seconds.
    let interval = 1 + samples.windows(2).map(|pair| pair[1].second - pair[0].second).max().unwrap();

    let mut verdict = ShareVerdict::default();
    for job in last.services.keys() {
        let own = Vec::from_iter(samples.iter().filter_map(|sample| of_service(sample, job)));
        if own.iter().filter(|sample| sample.wanted > 0).count() < 2 {
            continue;
        }
        let is_folded = review_cells(&of_all, job).is_none();
        let markdown = if is_folded { report(&[job]) } else { of_all.clone() };
        let cells = review_cells(&markdown, job).unwrap_or_else(|| panic!("the review lacks {job}"));
        verdict.services += 1;
        verdict.disagreements.extend(disagreements(job, &cells, &own, interval.into()));
    }
    assert!(verdict.services > 0, "{} has no service", recording.display());
    verdict
}

fn of_service(sample: &Sample, job: &str) -> Option<ServiceSample> {
    let capacity = sample.services.get(job)?;
    Some(ServiceSample { second: sample.second.into(), working: capacity.working, wanted: capacity.wanted })
}

fn run(args: &[&str], path: &Path) -> String {
    let output = Command::new(judged_program()).args(args).arg(path).output().unwrap();
    assert!(output.status.success(), "{args:?}\n{}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).unwrap()
}
