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

use std::path::{Path, PathBuf};
use std::sync::{Arc, LazyLock};

use super::support::diagnosis::command;
use super::support::recording::Recording;
use crate::laws::support::answer::stdout_of;
use crate::laws::support::selection::sampled_logs;
use crate::support::doctor_json::{Answer, Problem};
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
    answer: Arc<Answer>,
    listed: Vec<ListedProblem>,
    facts: Facts,
}

static POST_MORTEMS: LazyLock<Vec<PostMortem>> =
    LazyLock::new(|| sampled_logs(&SAMPLE).iter().filter_map(|path| PostMortem::read(path)).collect());

impl PostMortem {
    fn read(path: &Path) -> Option<Self> {
        let Recording { path, answer, .. } = Recording::open(path)?;
        let facts = Facts::replay(&path, answer.problems.iter().filter_map(job_key).collect())?;
        let listed = listing::parse(&stdout_of(&["doctor", "--all"], &path));
        Some(PostMortem { path, answer, listed, facts })
    }

    fn describe(&self, problem: &Problem, finding: &str) -> String {
        let Problem { subject, lead, .. } = problem;
        format!("{}\n{subject}, {} from {}: {finding}", command(&self.path, None), lead.check, lead.since)
    }
}
