//! Resolves a name, or the prefix of an ID, to an object in a log or a ledger.

use super::Event;
use super::search::Search;
pub use crate::cluster::acts::Subject;
use crate::error::{Error, RoomError};
use crate::query::filter::attribution::roster::JobRoster;
use crate::replay::Replay;
use crate::types::JobKey;

/// The error for a name that a running cluster lacks, with the similar name that it has.
#[doc(hidden)]
#[derive(Debug, thiserror::Error)]
#[error("{error}")]
pub struct MisspeltName {
    pub error: Error,
    pub meant: String,
}

impl RoomError for MisspeltName {}

#[cfg(feature = "live")]
impl MisspeltName {
    /// Returns the error unchanged if no name is similar.
    pub(crate) fn wrap(error: Error, meant: Option<&str>) -> Error {
        match meant {
            Some(meant) => MisspeltName { error, meant: meant.to_owned() }.into(),
            None => error,
        }
    }
}

/// Where names are looked up.
#[derive(Clone, Copy)]
pub enum Haystack<'h> {
    /// A log that has not been replayed yet: things that were deleted before its end are found as well.
    Log(&'h Replay),
    /// The events of a ledger.
    Ledger(&'h [Event]),
}

/// Resolves `text` to a job (`web`, `prod/web`), or to any other object by its name or ID. An ID or the name of a job
/// may be shortened if nothing has the whole name. Jobs, nodes and tokens take precedence over other objects of the
/// same name, which a prefix such as `service:web` selects.
pub fn find(text: &str, namespace: Option<&str>, haystack: Haystack<'_>) -> Result<Subject, Error> {
    Search::through(haystack, text, namespace)?.best(|_| true)
}

/// The sender that `text` names, for [`Wanted::by`](super::Wanted::by): the accessor of an ACL token, the name that
/// several tokens share, or the workload identities of a job.
pub fn find_token(text: &str, haystack: Haystack<'_>) -> Result<String, Error> {
    Search::for_sender(haystack, text)?.sender()
}

pub fn find_job(text: &str, namespace: Option<&str>, haystack: Haystack<'_>) -> Result<JobKey, Error> {
    Search::through(haystack, text, namespace)?.job_key()
}

/// The result of [`find_job`], with the jobs that the search has seen.
#[doc(hidden)]
pub struct JobLookup {
    pub job: Result<JobKey, Error>,
    pub roster: JobRoster,
}

impl JobLookup {
    pub fn in_log(text: &str, namespace: Option<&str>, replay: &Replay) -> Result<Self, Error> {
        JobLookup::after(Search::through(Haystack::Log(replay), text, namespace)?)
    }

    /// Fails if several jobs have the whole name, because the text is then neither a typo nor a path.
    pub(crate) fn after(search: Search<'_>) -> Result<Self, Error> {
        match search.job_key() {
            Err(error) if search.names_several_jobs() => Err(error),
            job => Ok(JobLookup { job, roster: search.roster }),
        }
    }
}

/// Returns a name such as `etl@prod`. The usual `prod/etl` can also be the ID of a job in another namespace.
#[doc(hidden)]
pub fn unambiguous_name(job: &JobKey) -> String {
    format!("{}@{}", job.id, job.namespace)
}
