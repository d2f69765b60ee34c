//! `--live` for `history`, `why` and `spec`, which read what a running cluster still keeps of the past.

use raftscope::cluster::coverage::{self, QuestionScope};
use raftscope::fsm::table::TableName;
use raftscope::query::history::subject::Subject;
use raftscope::replay::Replay;

use super::live::LiveNeed;
use super::verdict::{self, Verdict};
use crate::cli::output::terminal::Reporter;

/// A question about the past, which decides the tables to read. They are read whole, even for a job without a problem.
#[derive(Clone, Copy)]
pub enum PastQuestion {
    /// Without a log, the history of a cluster consists of the versions of its jobs.
    ClusterHistory,
    ObjectHistory,
    Specification,
}

impl PastQuestion {
    pub fn need(self) -> LiveNeed {
        use TableName::*;
        match self {
            PastQuestion::ClusterHistory => LiveNeed::Tables(vec![Jobs, JobVersions, AclTokens]),
            PastQuestion::ObjectHistory => {
                let job_tables = [Jobs, JobVersions, Allocs, Evals, Deployments, ServiceRegistrations];
                let other_tables = [Nodes, AclTokens, Variables, HostVolumes, CsiVolumes, CsiPlugins];
                LiveNeed::History([job_tables, other_tables].concat())
            }
            PastQuestion::Specification => LiveNeed::Tables(vec![Jobs, JobVersions, JobSubmissions]),
        }
    }
}

/// Returns the verdict of a history from a cluster, and warns of the rows that it needed and could not read.
pub fn judge_past(replay: Replay, subject: Option<&Subject>, reporter: &Reporter) -> Verdict {
    use TableName::{Allocs, Evals, JobVersions};
    let (needed, scope): (&[_], _) = match subject {
        Some(Subject::Job(job)) => (&[JobVersions, Allocs, Evals], QuestionScope::Job(job)),
        None | Some(Subject::Token(..)) => (&[JobVersions], QuestionScope::Cluster),
        // Any other history comes from the object's own row.
        Some(_) => (&[], QuestionScope::Cluster),
    };
    let is_answered = coverage::has_rows(replay.state(), needed, scope);
    if !is_answered
        && let Some(state_coverage) = replay.state().coverage()
        && let Some(lack) = coverage::tables_in_words(state_coverage, needed)
    {
        reporter.warn(lack);
    }
    verdict::with_checked_tables(replay, is_answered, reporter)
}
