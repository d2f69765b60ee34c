//! Audits a log, a state or a ledger in one call, and returns one answer.
//!
//! ```text
//! start → replay → prove the causes → read older copies → save to the ledger → try the remedy → filter → verdict
//! ```
//!
//! [`crate::audit`] finds the faults, and [`crate::ledger::record`] saves them. This module puts those steps in order.
//! `running.rs` has an audit in progress, which is also used by the commands that drive a replay themselves.
//! `unfiltered.rs` has the last two steps. `continuous.rs` follows a running server, with the steps in `following.rs`.

#[doc(hidden)]
pub mod continuous;
mod following;
mod older;
mod request;
mod running;
mod unfiltered;

use std::path::Path;

#[doc(hidden)]
pub use self::{
    request::{AuditRequest, OtherCopies},
    running::Auditor,
};
#[doc(inline)]
pub use crate::audit::answer::AuditAnswer;
#[doc(inline)]
pub use crate::audit::answer::faults::{JobFault, NegativeCount};
#[doc(inline)]
pub use crate::audit::fault::negative::SubtractedChild;
use crate::error::Error;
use crate::ledger::StoredCounts;
use crate::query::filter::Filter;
use crate::replay::notes::Notes;
use crate::replay::{Replay, ReplayPlan, Subscriber};
use crate::rows::LogBodies;
use crate::run::input::{Input, InputOptions};
use crate::run::replaying;
use unfiltered::UnfilteredAudit;

/// Audits a server's data directory, a copy of its log, a backup or a ledger. It finds the faults that
/// `raftscope audit PATH` prints, but gives none of that command's warnings.
pub fn audit_path(path: impl AsRef<Path>) -> Result<AuditAnswer, Error> {
    let path = path.as_ref();
    let everything = Filter::default();
    let plan = ReplayPlan::default();
    let request = AuditRequest::new(&everything, &plan.types);
    let input = Input::at(vec![path.to_owned()], true)?;
    if let Some(ledger) = input.ledger() {
        return match ledger.counts(&plan.range, ())? {
            Some(counts) => audit(AuditSource::Ledger(&counts), &request, ()),
            None => Ok(ledger.audit_of_nothing()?),
        };
    }
    match input.open(InputOptions::default(), ())?.start_replay(&plan, request.start_options(), ())? {
        Some(mut replay) => audit(AuditSource::Replay(&mut replay), &request, ()),
        None => AuditAnswer::of_nothing(path),
    }
}

#[doc(hidden)]
pub enum AuditSource<'s> {
    /// The replay of a log or a state must be at its base. The audit leaves it at the end of its range.
    Replay(&'s mut Replay),
    Ledger(&'s StoredCounts<'s>),
}

/// Audits evidence that the caller has opened.
#[doc(hidden)]
pub fn audit(source: AuditSource<'_>, request: &AuditRequest<'_>, mut notes: impl Notes) -> Result<AuditAnswer, Error> {
    let answer = match source {
        AuditSource::Ledger(counts) => {
            counts.check_last_state()?;
            counts.audit(&request.plan, request.baseline, request.explains_summary, &mut notes)?
        }
        AuditSource::Replay(replay) => {
            replay.check_last_state()?;
            audit_all_jobs(replay, request, &mut [], &mut notes)?.into_answer(request, replay)?
        }
    };
    request.plan.warn_of_filter(&answer.report, answer.last, notes);
    Ok(answer)
}

/// Runs the replay, and returns its results before the filter. `companions` see the same entries. If there are any, the
/// replay's version must have been inferred already.
pub(crate) fn audit_all_jobs(
    replay: &mut Replay,
    request: &AuditRequest<'_>,
    companions: &mut [&mut dyn Subscriber],
    mut notes: impl Notes,
) -> Result<UnfilteredAudit, Error> {
    let evidence = replay.evidence.clone();
    let bodies = LogBodies::of(&evidence);
    let mut auditor = Auditor::start(*request, replay, &bodies, request.open_ledger(replay)?)?;
    // A lazy inference already replays the entries up to the next snapshot, which can be all of them, with the likeliest
    // rules. If those rules prove wrong, the auditor starts over. The next step replays whatever remains.
    replay.settle_rules(replay.range.1, &mut auditor, &mut notes)?;
    replaying::run(replay, &mut auditor.subscribers(companions), &mut notes)?;
    auditor.finish(replay, notes)
}
