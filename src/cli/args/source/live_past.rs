//! `--live` for `history`, `why` and `spec`, which read what a running cluster still keeps of the past.

use std::path::PathBuf;

use raftscope::coverage::{self, QuestionScope};
use raftscope::entry::message_type::MessageTypes;
use raftscope::error::Error;
use raftscope::fsm::table::TableName;
use raftscope::history::subject::Subject;
use raftscope::replay::{Purpose, Replay};

use super::live::{LiveAnswer, LiveNeed};
use crate::cli::args::flags::Query;
use crate::cli::args::range::RangeFlags;
use crate::cli::args::selection::Selection;
use crate::cli::args::source::flags::ReplayFlags;
use crate::cli::output::exit::Exit;
use crate::cli::output::terminal::Reporter;

/// The question decides which tables are read. They are read whole, also for a job without a problem.
#[derive(Clone, Copy)]
pub enum PastQuestion {
    /// Without a log, the history of a cluster consists of the versions of its jobs.
    ClusterHistory,
    ObjectHistory,
    Specification,
}

impl PastQuestion {
    fn need(self) -> LiveNeed {
        use TableName::*;
        match self {
            PastQuestion::ClusterHistory => LiveNeed::Tables(vec![Jobs, JobVersions, AclTokens]),
            PastQuestion::ObjectHistory => {
                let of_jobs = [Jobs, JobVersions, Allocs, Evals, Deployments, ServiceRegistrations];
                LiveNeed::History(
                    [of_jobs, [Nodes, AclTokens, Variables, HostVolumes, CsiVolumes, CsiPlugins]].concat(),
                )
            }
            PastQuestion::Specification => LiveNeed::Tables(vec![Jobs, JobVersions, JobSubmissions]),
        }
    }
}

pub struct ClusterPast {
    pub replay: Replay,
    /// The name to look up in the replay, if one was given.
    pub name: Option<String>,
}

impl ReplayFlags {
    /// `operands` may have a name, and no path.
    pub fn read_past(
        &self,
        question: PastQuestion,
        operands: &[PathBuf],
        namespace: Option<&str>,
        reporter: &Reporter,
    ) -> Result<ClusterPast, Error> {
        let rows = Selection::everything(MessageTypes::new());
        let mut query = Query { replay: self.clone(), range: RangeFlags::default(), rows, live: LiveAnswer::default() };
        let path = query.read_cluster("--live", operands, namespace, question.need(), reporter)?;
        let name = query.rows.name.take().map(|name| name.text);
        let replay = query.open(&path, Purpose::History, reporter)?;
        Ok(ClusterPast { replay: replay.ok_or_else(|| Error::OutOfEvidence("the cluster shows no job".into()))?, name })
    }

    /// Decides the exit code of a history from a cluster, and warns of the rows that it needed and could not read.
    pub fn judge_past(&self, replay: Replay, subject: Option<&Subject>, reporter: &Reporter) -> Exit {
        use TableName::{Allocs, Evals, JobVersions};
        let (needed, scope): (&[_], _) = match subject {
            Some(Subject::Job(job)) => (&[JobVersions, Allocs, Evals], QuestionScope::Job(job)),
            None | Some(Subject::Token(..)) => (&[JobVersions], QuestionScope::Cluster),
            // Any other history comes from the object's own row.
            Some(_) => (&[], QuestionScope::Cluster),
        };
        let is_answered = coverage::has_rows(replay.state(), needed, scope);
        if !is_answered && let Some(lack) = replay.state().coverage().and_then(|c| coverage::tables_in_words(c, needed))
        {
            reporter.warn(lack);
        }
        self.judge_tables(replay, is_answered, reporter)
    }
}
