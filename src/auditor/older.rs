//! Looks for the causes of faults in copies that end before the audited log begins.

use super::request::OtherCopies;
use crate::audit::report::AuditReport;
use crate::error::Error;
use crate::replay::range::Range;
use crate::replay::{Replay, ReplayPlan, ReplaySource};

/// Looks for missing causes in the paths that end before the replayed entries begin. Returns a note for each find.
pub(super) fn take_origins(
    report: &mut AuditReport,
    replay: &Replay,
    copies: OtherCopies<'_>,
) -> Result<Vec<String>, Error> {
    let mut notes = Vec::new();
    if !report.faults.iter().any(|fault| fault.wrong_now && fault.since.at.is_state()) {
        return Ok(notes);
    }
    let first = report.evidence.first_index.unwrap_or(replay.base.index());
    let plan = ReplayPlan { range: Range::default(), ..copies.plan.clone() };
    for path in copies.paths {
        let source = ReplaySource::open_unverified(path, ())?;
        if let Some(last) = source.evidence.window.last_index.filter(|last| *last < first)
            && let Ok(Some(mut older)) = source.replay(&plan, ())
            && report.take_origins(replay.state(), &mut older)?
        {
            notes.push(format!(
                "the causes up to entry {last} come from {}, which ends with the same errors; any missing entry after \
                     it could have repaired a count and broken it again",
                path.display()
            ));
        }
    }
    Ok(notes)
}
