//! Finds the entries of a request, and compares their outcomes with Nomad's reply.
//!
//! An entry belongs to the request whose mark it carries, so other writers cannot confuse the comparison. The entries
//! that the server and the clients write by themselves have no reply here, so only the tables judge them.

use jiff::Timestamp;
use serde_json::Value;

use super::record::{Exchange, Reply};
use crate::agent::text;

pub struct ReplayedEntry {
    pub index: u64,
    pub message_type: String,
    pub appended: Timestamp,
    pub body: Value,
    pub outcome: String,
    pub detail: String,
}

impl ReplayedEntry {
    pub fn is_refused(&self) -> bool {
        ["refused", "partially_applied"].contains(&self.outcome.as_str())
    }

    pub fn is_accepted(&self) -> bool {
        ["applied", "no_effect"].contains(&self.outcome.as_str())
    }

    /// The entries of some acts lose the mark. Returns such an act if nothing else writes an entry like this one.
    fn unmarked_act(&self) -> Option<&'static str> {
        let trigger = text(&self.body["Evals"][0], "TriggeredBy");
        let description = text(&self.body["DeploymentUpdate"], "StatusDescription");
        Some(match self.message_type.strip_suffix("RequestType")? {
            "JobRegister" if text(&self.body["Job"], "ParentID").is_empty() => "register",
            "JobRegister" => "launch",
            "ScalingEventRegister" => "scale",
            "AllocUpdateDesiredTransition" if trigger == "alloc-stop" => "stop an allocation",
            "AllocUpdateDesiredTransition" if trigger == "job-register" => "evaluate",
            "DeploymentStatusUpdate" if description.starts_with("Deployment marked as failed") => "fail",
            "DeploymentStatusUpdate" if description.starts_with("Deployment is ") => "pause",
            "ReconcileJobSummaries" => "reconcile",
            "OneTimeTokenUpsert" => "one-time token",
            "OneTimeTokenDelete" => "exchange",
            "CSIVolumeClaim" if text(&self.body, "AllocationID").is_empty() => "detach",
            _ => return None,
        })
    }

    fn sender(&self, exchanges: &[Exchange]) -> Option<usize> {
        let mark = text(&self.body, "IdempotencyToken");
        if !mark.is_empty() {
            return exchanges.iter().position(|exchange| exchange.mark == mark);
        }
        let act = self.unmarked_act()?;
        let mut open: Vec<_> = exchanges.iter().enumerate().collect();
        open.retain(|(_, exchange)| {
            exchange.act == act && (exchange.sent..=exchange.answered).contains(&self.appended)
        });
        // Any of several open requests may be the sender, which matters unless they all succeeded.
        if open.len() > 1 && !open.iter().all(|(_, exchange)| matches!(exchange.reply, Reply::Success(_))) {
            return None;
        }
        open.first().map(|(position, _)| *position)
    }
}

/// A request that reached the log, with at least one entry.
pub struct LoggedWrite<'a> {
    pub exchange: &'a Exchange,
    pub entries: Vec<&'a ReplayedEntry>,
}

pub fn logged_writes<'a>(exchanges: &'a [Exchange], entries: &'a [ReplayedEntry]) -> Vec<LoggedWrite<'a>> {
    let mut writes: Vec<_> = exchanges.iter().map(|exchange| LoggedWrite { exchange, entries: Vec::new() }).collect();
    for entry in entries {
        if let Some(sender) = entry.sender(exchanges) {
            writes[sender].entries.push(entry);
        }
    }
    writes.retain(|write| !write.entries.is_empty());
    writes
}

impl LoggedWrite<'_> {
    /// Returns an entry whose outcome contradicts the reply. A request ends at its first error.
    pub fn contradiction(&self) -> Option<&ReplayedEntry> {
        let (last, earlier) = self.entries.split_last()?;
        let agrees = match &self.exchange.reply {
            Reply::Success(_) => last.is_accepted(),
            Reply::Conflict => last.outcome == "no_effect",
            // After a conflict, the leader decrypts the stored variable for its reply. That fails if the key is gone.
            Reply::Error(error) if error.starts_with("no such key") => last.outcome == "no_effect",
            Reply::Error(_) => last.is_refused(),
            Reply::Missing => true,
        };
        if agrees { earlier.iter().copied().find(|entry| !entry.is_accepted()) } else { Some(last) }
    }
}
