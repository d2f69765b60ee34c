//! WHAT: whatever a person has at hand, and what it names in this log.

use super::Event;
use super::search::Search;
pub use crate::acts::Subject;
use crate::acts::{Act, senders};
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

/// A filter for a stream of events. A search for `text` finds the same among those that pass as among all.
pub(crate) fn relevant_to<'t>(text: &'t str, namespace: Option<&'t str>) -> impl FnMut(&Event) -> bool + 't {
    let mut search = Search::new(text, namespace);
    move |event| search.learns_from(&Act::of_event(event.clone()))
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
    let search = Search::through(haystack, text, None)?;
    // Only the prefix asks for a job: a mistyped token must not pass for one.
    let is_job = text.starts_with("job:");
    let is_sender = |subject: &Subject| matches!((subject, is_job), (Subject::Token(..), _) | (Subject::Job(_), true));
    match search.best(is_sender)? {
        Subject::Token(accessor, name) => Ok(if accessor.is_empty() { name } else { accessor }),
        Subject::Job(key) => Ok(senders::workload_name(&key)),
        other => Err(Error::Usage(format!("`{text}` is not a token but {other}"))),
    }
}

pub fn find_job(text: &str, namespace: Option<&str>, haystack: Haystack<'_>) -> Result<JobKey, Error> {
    match Search::through(haystack, text, namespace)?.best(|subject| matches!(subject, Subject::Job(_)))? {
        Subject::Job(key) => Ok(key),
        other => Err(Error::Usage(format!("`{text}` is not a job but {other}"))),
    }
}
