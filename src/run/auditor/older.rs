//! Looks for the beginnings of faults in copies that end before the audited log begins.

use std::collections::HashMap;

use super::request::{AuditRequest, OtherCopies};
use crate::audit::fault::origin::{OlderCopies, OlderCopy};
use crate::audit::{Audit, AuditResults};
use crate::error::Error;
use crate::replay::range::Range;
use crate::replay::{Replay, ReplayPlan, ReplaySource};
use crate::rows::LogBodies;

/// Audits the older copies if a fault needs them. The results gain the entries behind those copies' faults.
pub(super) fn find(
    results: &mut AuditResults,
    request: &AuditRequest<'_>,
    replay: &Replay,
) -> Result<OlderCopies, Error> {
    let Some(OtherCopies { paths, plan }) = request.copies else { return Ok(OlderCopies::default()) };
    let unexplained = results.audited.faults.iter().filter(|fault| fault.lacks_beginning());
    let unexplained: HashMap<_, _> = unexplained.map(|fault| (fault.key(), fault)).collect();
    if unexplained.is_empty() {
        return Ok(OlderCopies::default());
    }
    let next_state = replay.base.index();
    let first = replay.evidence.window.first_index.unwrap_or(next_state);
    let plan = ReplayPlan { range: Range::default(), ..plan.clone() };
    let mut copies = Vec::new();
    for path in paths {
        let source = ReplaySource::open_unverified(path, ())?;
        let Some(last) = source.evidence.window.last_index else { continue };
        if last >= first {
            continue;
        }
        let Ok(Some(mut older)) = source.replay(&plan, ()) else { continue };
        let AuditResults { audited, children, steps, .. } = audit(&mut older, &plan)?;
        if older.state().cluster_id() != replay.state().cluster_id() {
            continue;
        }
        let mut faults = HashMap::new();
        for earlier in audited.faults.into_iter().filter(|fault| fault.wrong_now) {
            if unexplained.get(&earlier.key()).is_some_and(|later| later.continues(older.state(), replay.state())) {
                faults.insert(earlier.key(), earlier);
            }
        }
        results.children.extend(children);
        results.steps.extend(steps);
        copies.push(OlderCopy { path: path.clone(), last, next_state, faults });
    }
    Ok(OlderCopies::new(copies))
}

fn audit(replay: &mut Replay, plan: &ReplayPlan) -> Result<AuditResults, Error> {
    let evidence = replay.evidence.clone();
    let bodies = LogBodies::of(&evidence);
    let mut audit = Audit::of_log(replay, &bodies, plan.types.clone(), None);
    replay.run(&mut [&mut audit])?;
    Ok(audit.into_results(replay.state()))
}
