//! Applies a filter to the problems of a diagnosis.

use std::borrow::Cow;

use crate::audit::answer::selection::AuditedEvidence;
use crate::cluster::acts::ActValidity;
use crate::doctor::{DoctorReport, Problem};
use crate::error::Error;
use crate::ledger::LedgerFile;
use crate::query::filter::Filter;
use crate::replay::Replay;
use crate::types::Index;

/// The evidence in which problems were found.
#[derive(Clone, Copy)]
pub enum ProblemSource<'s> {
    Log(&'s Replay),
    Ledger(&'s LedgerFile),
}

impl ProblemSource<'_> {
    /// Keeps the problems that match the name and all conditions of the filter.
    pub fn select(self, report: &mut DoctorReport, filter: &Filter) -> Result<(), Error> {
        let replay = match self {
            ProblemSource::Log(replay) => Some(replay),
            ProblemSource::Ledger(_) => None,
        };
        let without_sender = filter.without_sender();
        report.filter(&without_sender, replay)?;
        // That call has kept every problem of a named token or volume.
        if let Some(conditions) = without_sender.conditions_beside_object() {
            report.filter(&conditions, replay)?;
        }
        if filter.needs_sender() {
            for problem in std::mem::take(&mut report.problems) {
                if filter.matches_sender(&self.sender_of_cause(&problem, filter)?) {
                    report.problems.push(problem);
                }
            }
        }
        Ok(())
    }

    /// Returns the sender in the form that the filter compares, or empty text if it is unknown.
    fn sender_of_cause(self, problem: &Problem, filter: &Filter) -> Result<Cow<'static, str>, Error> {
        let Some(cause) = &problem.cause else { return Ok("".into()) };
        // The cause of a wrong count has no accessor, and names no server, client or workload.
        if problem.is_wrong_count()
            && let Some(sender) = self.sender_of_entry(cause.index, filter)?
        {
            return Ok(sender);
        }
        Ok(filter.shown_sender(cause.by.as_deref().unwrap_or_default(), cause.accessor.as_deref().unwrap_or_default()))
    }

    fn sender_of_entry(self, entry: Index, filter: &Filter) -> Result<Option<Cow<'static, str>>, Error> {
        let acts = match self {
            ProblemSource::Log(replay) => return Ok(replay.sender(entry, filter)),
            ProblemSource::Ledger(ledger) => match ledger.acts_at(entry) {
                // A problem can outlast the retention of its entry.
                Err(Error::OutOfEvidence(_) | Error::Usage(_)) => return Ok(None),
                acts => acts?,
            },
        };
        let first = acts.iter().find(|act| act.validity <= ActValidity::Unproven && !act.is_gap());
        Ok(first.map(|act| filter.shown_sender(&act.sender.to_string(), act.sender.accessor())))
    }
}
