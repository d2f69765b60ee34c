//! Runs `doctor --all` on a log, a backup or a printed state.

use std::path::Path;

use crate::laws::support::answer::program;
use crate::support::doctor_json::Answer;
use crate::support::run::run_build;

/// Returns `None` if the program refuses the evidence.
pub fn try_diagnose(path: &Path, until: Option<u64>) -> Option<Answer> {
    let until = until.map(|index| format!("--until={index}"));
    let arguments = ["doctor", "--all", "--json", path.to_str().unwrap()].into_iter().chain(until.as_deref());
    let output = run_build(&program(), arguments);
    assert!(output.code >= 0, "a signal ended {}", output.line);
    if output.stdout.is_empty() {
        return None;
    }
    Some(serde_json::from_str(&output.stdout).unwrap_or_else(|error| panic!("{}: {error}", output.line)))
}

/// The command line that shows an answer to a person.
pub fn command(path: &Path, until: Option<u64>) -> String {
    let until = until.map(|index| format!(" --until {index}")).unwrap_or_default();
    format!("{} doctor --all{until} {}", program().display(), path.display())
}

/// A key that may be missing would read as missing for ever if it were renamed, and the laws would not notice.
mod tests {
    use super::*;
    use crate::support::cases::fixture;
    use crate::support::commands::{self, run_to};
    use crate::support::doctor_json::{Basis, Cause, Condition, Problem};

    const RECORDINGS: [&str; 3] =
        ["post-mortem/acl-end.tar.xz", "vault-night/server.tar.gz", "reports/stopped-job-stays-pending/raft.tar.xz"];

    #[test]
    #[ignore = "runs in CI"]
    fn real_problems_fill_every_optional_field() {
        let answers = RECORDINGS.map(|name| try_diagnose(&fixture(name), None).unwrap());
        let problems: Vec<&Problem> = answers.iter().flat_map(|answer| &answer.problems).collect();
        assert!(problems.iter().all(|problem| problem.id.is_some() && problem.incident.is_some()));
        let has = |is_set: fn(&Problem) -> bool| problems.iter().any(|problem| is_set(problem));
        assert!(has(|problem| problem.subject.namespace.is_some()));
        assert!(has(|problem| problem.lead.since.or_earlier));
        assert!(has(|problem| problem.lead.until.is_some_and(|until| until.time.is_some())));
        assert!(has(|problem| !problem.stages.is_empty()));
        assert!(has(|problem| problem.seconds.is_some()));
        assert!(has(|problem| problem.shortfall.is_some_and(|lowest| lowest.seconds.is_some())));
        assert!(has(|problem| problem.shortfall.is_some_and(|lowest| lowest.unknown > 0)));
        assert!(has(|problem| problem.shortfall.is_some_and(|lowest| lowest.partial)));
        assert!(has(|problem| problem.availability.is_some()));
        assert!(has(|problem| problem.ending.as_ref().is_some_and(|ending| ending.act.is_some())));
        assert!(has(|problem| problem.outside_log.is_some()));
        assert!(has(|problem| problem.repair.is_some()));
        assert!(has(|problem| !problem.evidence.allocations.is_empty()));
        assert!(has(|problem| !problem.evidence.deployments.is_empty()));

        let causes: Vec<&Cause> = problems.iter().flat_map(|problem| problem.causes()).collect();
        assert!(causes.iter().any(|cause| cause.basis == Basis::Proven));
        assert!(causes.iter().any(|cause| cause.by.is_some()));
        assert!(causes.iter().any(|cause| cause.version.is_some()));
        assert!(causes.iter().any(|cause| cause.through.is_some()));
        assert!(causes.iter().any(|cause| cause.operation.is_some()));
        assert!(causes.iter().any(|cause| cause.act.as_ref().is_some_and(|act| act.object.id.is_some())));
        assert!(answers.iter().flat_map(|answer| &answer.incidents).any(|incident| incident.cause.is_some()));
    }

    #[test]
    fn the_answer_about_a_healthy_job_has_its_verdict() {
        let log = commands::fixture("reports/wrong-password-in-four-jobs/raft.tar.xz");
        let answer: Answer = serde_json::from_value(run_to(0, &["doctor", "--json", "api", &log]).json()).unwrap();
        assert_eq!(answer.condition, Some(Condition::Healthy));
        assert_eq!(answer.healthy_since.map(|since| since.index), Some(121));
        assert!(!answer.summary.is_empty());
    }
}
