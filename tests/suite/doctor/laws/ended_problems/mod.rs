//! A post-mortem agrees with the rows of the replayed state.
//!
//! The claims come from the program. The truth comes from `facts` and `working`, which do not use the record of health.

mod counts;
mod facts;
mod listing;
mod recoveries;
mod runs;
mod starts;
mod working;

use std::path::PathBuf;
use std::sync::LazyLock;

use super::support::answer::{Answer, Problem, ask, command};
use super::support::recording::{Effort, chosen_folder};
use crate::support::cases::fixtures;
use crate::support::recordings::logs;
use facts::{Facts, job_key};
use listing::ListedProblem;

const SAMPLE: [&str; 12] = [
    "reports/degraded-since-too-early",
    "reports/drain-dip-blamed-on-canary",
    "reports/finished-run-called-starting",
    "reports/impact-hides-group-outage",
    "reports/periodic-start-failure-ended",
    "reports/recovery-credited-to-other-node",
    "reports/restore-revives-ended-run",
    "reports/returning-client-stale-services",
    "reports/revert-invents-failed-checks",
    "reports/runs-under-way",
    "reports/unhealthy-time-at-count",
    "reports/wrong-password-in-four-jobs",
];

/// What `doctor --all` says about a recording, and what its rows show.
struct PostMortem {
    path: PathBuf,
    answer: Answer,
    listed: Vec<ListedProblem>,
    facts: Facts,
}

static POST_MORTEMS: LazyLock<Vec<PostMortem>> = LazyLock::new(|| {
    let folders = match Effort::of_run() {
        Effort::Sample => SAMPLE.map(|folder| fixtures().join(folder)).to_vec(),
        _ => vec![chosen_folder().unwrap_or_else(fixtures)],
    };
    folders.iter().flat_map(|folder| logs(folder)).filter_map(PostMortem::read).collect()
});

impl PostMortem {
    fn read(path: PathBuf) -> Option<Self> {
        let answer = Answer::try_ask(&path, None).filter(|answer| answer.complete)?;
        let facts = Facts::replay(&path, answer.problems.iter().filter_map(job_key).collect())?;
        let listed = listing::parse(&ask(&["doctor", "--all"], &path));
        Some(PostMortem { path, answer, listed, facts })
    }

    fn describe(&self, problem: &Problem, finding: &str) -> String {
        let Problem { subject, lead, .. } = problem;
        format!("{}\n{subject}, {} from {}: {finding}", command(&self.path, None), lead.check, lead.since)
    }
}
