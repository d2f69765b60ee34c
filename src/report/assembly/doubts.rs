//! Lists a Markdown report's *doubts*: the reasons why problems can be missing from it, or be wrong.

use crate::audit::report::AuditReport;
use crate::audit::words;
use crate::cluster::words::abridged;
use crate::doctor::DoctorReport;
use crate::error::Error;
use crate::ledger::{LedgerFile, LedgerSpan};
use crate::replay::Replay;
use crate::types::Index;

pub(super) fn of_replay(replay: &Replay, audit: &AuditReport, diagnosis: &DoctorReport) -> Vec<String> {
    let mut doubts = Vec::new();
    if !audit.evidence.altered.is_empty() {
        doubts.push(format!("this is not what happened: the log was altered ({})", audit.evidence.altered.join("; ")));
    }
    doubts.extend(audit.findings.iter().filter(|finding| finding.is_about_evidence()).map(words::finding));
    if let Some(limits) = &diagnosis.coverage
        && !limits.short_text.is_empty()
    {
        doubts.push(limits.short_text.clone());
    } else if !diagnosis.is_answered() {
        doubts.push("a problem could hide in the part of the evidence that is missing or unreadable".to_owned());
    }
    doubts.extend(replay.doubts_after(Index(0)));
    if let Some(doubt) = unknown_before_base(replay.base.index(), replay.since().unwrap_or_default()) {
        doubts.push(doubt);
    }
    doubts
}

/// `unrecorded` says what the ledger lacks apart from its gaps.
pub(super) fn of_ledger(ledger: &LedgerFile, span: &LedgerSpan, unrecorded: Vec<String>) -> Result<Vec<String>, Error> {
    let (first, _) = span.entries.unwrap_or_default();
    let gaps = span.gaps.iter().map(|gap| format!("the ledger lacks {gap}, and a problem could hide there"));
    let mut doubts =
        abridged(gaps.collect(), |count| format!("the ledger has {count} more gaps; see `raftscope info --json`"));
    doubts.extend(unrecorded);
    if let Some(doubt) = unknown_before_base(ledger.first_examined()?.index, first) {
        doubts.push(doubt);
    }
    Ok(doubts)
}

/// Returns a doubt if the report's period, which begins at the entry `first`, reaches back to the oldest known state.
/// That state is the one after the entry `base`.
fn unknown_before_base(base: Index, first: Index) -> Option<String> {
    if base == Index(0) || base < first.prev() {
        return None;
    }
    Some(format!("which problems had ended by entry {base}: the evidence has no older state"))
}
