//! Checks that evidence suits a question, and warns if it may be that of another cluster or server than the user meant.

use crate::error::Error;
use crate::evidence::Evidence;
use crate::evidence::coverage::PartialSource;
use crate::fsm::table::TableName;
use crate::query::questions::identity::{ClusterChange, UnlistedServer};
use crate::replay::notes::Notes;
use crate::support::shell::quote;

/// Says what to look for in evidence that has just been opened.
#[derive(Clone, Copy, Debug)]
pub struct EvidenceChecks {
    /// Evidence with only stubs of jobs is refused.
    pub needs_specifications: bool,
    /// This is `None` if the caller has warned of the identity already.
    pub identity: Option<IdentityChecks>,
}

/// Says which doubts about the identity of the evidence get a warning. None of them changes a verdict.
#[derive(Clone, Copy, Debug)]
pub struct IdentityChecks {
    /// The evidence passes from one cluster to another.
    pub cluster_change: bool,
    /// The command diagnoses the server itself. It warns if the server is not among the members of its cluster, which
    /// needs `cluster_change` as well. The diagnosis decides whether unfinished snapshots get a warning.
    pub diagnoses_server: bool,
}

impl EvidenceChecks {
    pub fn run(self, evidence: &Evidence, mut notes: impl Notes) -> Result<(), Error> {
        if self.needs_specifications {
            require_specifications(evidence)?;
        }
        if let Some(identity) = self.identity {
            identity.run(evidence, &mut notes);
        }
        if let Some(json) = evidence.log.facts().json
            && notes.wants_details()
        {
            for loss in json.losses() {
                notes.note(loss);
            }
        }
        Ok(())
    }
}

impl IdentityChecks {
    /// An error is ignored here, because the command reports a log that it cannot read.
    pub fn run(self, evidence: &Evidence, mut notes: impl Notes) {
        warn_of_search(evidence, &mut notes);
        if !self.diagnoses_server
            && let Some(warning) = evidence.failed_snapshots_warning()
        {
            notes.warn(warning);
        }
        if !self.cluster_change {
            return;
        }
        for change in ClusterChange::find_all(evidence).unwrap_or_default() {
            notes.warn(change.to_string());
        }
        if self.diagnoses_server
            && let Ok(Some(server)) = UnlistedServer::find(evidence)
        {
            notes.warn(server.to_string());
        }
    }
}

/// Warns of what the search for the log has passed over. A quiet success would hide that the wrong log may have been
/// read.
pub(super) fn warn_of_search(evidence: &Evidence, mut notes: impl Notes) {
    for warning in evidence.log.facts().search_warnings {
        notes.warn_despite_quiet(warning.clone());
    }
}

/// Fails if the evidence has only stubs of jobs, from which a command would read empty specifications.
fn require_specifications(evidence: &Evidence) -> Result<(), Error> {
    let Some(coverage) = evidence.coverage() else { return Ok(()) };
    if coverage.source != PartialSource::Bundle && !coverage.of(TableName::Jobs).stubs {
        return Ok(());
    }
    Err(Error::Usage(format!(
        "{}: this {} has no job specifications, so only `raftscope audit`, `state` and `info` can read it; for other \
         commands, take a backup with `nomad operator snapshot save`, or give a server's data directory",
        quote(&evidence.window.path),
        coverage.source
    )))
}
