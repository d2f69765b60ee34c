//! WHAT: whatever a person has at hand, and what it names in this log.

use super::Event;
use super::search::Search;
pub use crate::acts::Subject;
use crate::error::Error;
use crate::replay::Replay;
use crate::types::JobKey;

/// Where names are looked up.
#[derive(Clone, Copy)]
pub enum Haystack<'h> {
    /// A log that has not been replayed yet: things that were deleted before its end are found as well.
    Log(&'h Replay),
    /// The events of a ledger.
    Ledger(&'h [Event]),
}

/// What `text` names: a job (`web`, `prod/web`), or anything else by its name or ID. An ID, and the name of a job, may
/// be shortened if nothing has the whole name. Jobs, nodes and tokens go before other objects of the same name, which
/// a prefix selects: `service:web`.
pub fn find(text: &str, namespace: Option<&str>, haystack: Haystack<'_>) -> Result<Subject, Error> {
    Search::through(haystack, text, namespace)?.best(|_| true)
}

/// The sender that `text` names, for [`Wanted::by`](super::Wanted::by): the accessor of an ACL token, the name that
/// several tokens share, or the workload identities of a job.
pub fn find_token(text: &str, haystack: Haystack<'_>) -> Result<String, Error> {
    Search::through(haystack, text, None)?.sender()
}

pub fn find_job(text: &str, namespace: Option<&str>, haystack: Haystack<'_>) -> Result<JobKey, Error> {
    Search::through(haystack, text, namespace)?.job_key()
}
