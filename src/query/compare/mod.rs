//! Checks whether the servers of one cluster hold the same log and load the same state, and finds where they diverge
//! (docs/nomad/storage.md 7, 4).
//!
//! `server.rs` reads the log of each server, and `tally.rs` compares the logs index by index. `separation.rs` finds
//! the differences that come from a time as separate clusters, and `voters.rs` counts majorities. `judge.rs` derives the
//! verdict from the tally, and `report.rs` defines the result. As a separate step, `states.rs` compares the states that
//! the servers would load at their next start.

mod judge;
mod report;
mod separation;
mod server;
mod states;
mod tally;
mod voters;

use crate::evidence::EvidenceError;

pub use report::{
    CommitProof, CommitSummary, Comparison, ComparisonVerdict, Configuration, Difference, DifferenceKind, Holders,
    Missing, Newest, ServerSummary, Shared, Standing, Why,
};
pub use server::ServerLog;
pub use states::compare_states;

/// Compares the logs of two or more servers.
///
/// Each raft.db or write-ahead log is assumed to come from a different server of the cluster.
pub fn compare(given: &[ServerLog]) -> Result<Comparison, EvidenceError> {
    let (servers, logs): (Vec<_>, Vec<_>) = given.iter().map(server::ComparedServer::read).collect::<Result<_, _>>()?;
    let mut tally = tally::ComparisonTally::new(servers, &logs);
    // Walk all logs in step. A row has what each server holds at the lowest index that is still unread.
    let mut logs: Vec<_> = logs.into_iter().map(|log| log.into_iter().peekable()).collect();
    while let Some(index) = logs.iter_mut().filter_map(|log| log.peek().map(|(index, _)| *index)).min() {
        let row: Vec<_> = logs
            .iter_mut()
            .map(|log| log.next_if(|(at, _)| *at == index).map(|(_, fingerprint)| fingerprint))
            .collect();
        tally.row(index, &row);
    }
    Ok(judge::judge(tally))
}
