//! Checks whether the servers of one cluster hold the same log and load the same state, and finds where they diverge
//! (docs/nomad/storage.md 7, 4).
//!
//! `server.rs` reads the log of each server, and `tally.rs` compares the logs index by index. `separation.rs` finds
//! the differences that come from a time as separate clusters. `judge.rs` derives the verdict from the tally, and
//! `report.rs` defines the result. As a separate step, `states.rs` compares the states that the servers would load at
//! their next start.

mod judge;
mod report;
mod separation;
mod server;
mod states;
mod tally;

use crate::evidence::EvidenceError;

pub use report::{
    CommitProof, CommitSummary, Comparison, ComparisonVerdict, Configuration, Difference, DifferenceKind, Holders,
    Missing, Newest, ServerSummary, Shared, Standing, Why,
};
pub use server::ServerLog;
pub use states::compare_states;

/// Compares the logs of two or more servers.
///
/// Each raft.db or write-ahead log is taken for another server of the cluster.
pub fn compare(given: &[ServerLog]) -> Result<Comparison, EvidenceError> {
    let (servers, prints): (Vec<_>, Vec<_>) =
        given.iter().map(server::ComparedServer::read).collect::<Result<_, _>>()?;
    let mut tally = tally::ComparisonTally::new(servers, &prints);
    let mut columns: Vec<_> = prints.into_iter().map(|prints| prints.into_iter().peekable()).collect();
    while let Some(index) = columns.iter_mut().filter_map(|column| Some(column.peek()?.0)).min() {
        let row: Vec<_> = columns.iter_mut().map(|column| Some(column.next_if(|(at, _)| *at == index)?.1)).collect();
        tally.row(index, &row);
    }
    Ok(judge::judge(tally))
}
