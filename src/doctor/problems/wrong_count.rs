//! A job's summary counts wrong. The audit finds that; here its faults become problems.

use super::links::ProblemLinks;
use super::problem::Problem;
use crate::audit::fault::{DatedEntry, Fault, FaultEnd};
use crate::audit::mechanism::Mechanism;
use crate::audit::words::{FaultWords, entry_clause};
use crate::doctor::causes::cause::ProblemCause;
use crate::doctor::causes::evidence::CauseEvidence;
use crate::doctor::checks::support::commands::NextCommand;
use crate::doctor::checks::support::terms::ProblemObject;
use crate::fsm::table::RowKey;
use crate::health::Mark;

pub fn problem(fault: &Fault) -> Problem {
    let known = fault.causes.first().and_then(|cause| Some((cause, entry_clause(&cause.first)?)));
    let cause = known.map(|(cause, clause)| {
        let by = cause.first.by.as_deref().map(str::to_owned);
        let sender = by.as_ref().map(|by| format!(", sent by {by}")).unwrap_or_default();
        let at = Mark { index: cause.first.at.index, time: cause.time.map(|at| at.time), or_earlier: false };
        // If the audit has not seen the purge, it names the entry that made the count wrong in its place.
        let lacks_purge = cause.first.mechanism() == Mechanism::SurvivedPurge && at.index >= fault.since.at.index;
        let evidence = if lacks_purge { CauseEvidence::UnseenActs } else { CauseEvidence::SetState };
        ProblemCause { by, ..ProblemCause::of_text(at, clause + &sender) }.judged_by(evidence)
    });
    let next = NextCommand::Audit { has_healed_too: !fault.wrong_now };
    let job = RowKey::new(fault.namespace.to_string(), fault.parent.to_string());
    Problem {
        open: fault.wrong_now,
        namespace: Some(fault.namespace.to_string()),
        until: fault.until.as_ref().map(|until| match until {
            FaultEnd::Entry(entry) => mark(entry),
            FaultEnd::Between { .. } => Mark::at(until.index(), 0).at_the_latest(),
        }),
        text: FaultWords::of(fault, None).headline,
        cause,
        next: next.line(),
        links: ProblemLinks { next: Some(next), ..ProblemLinks::default() },
        ..Problem::new(Problem::WRONG_COUNT, ProblemObject::Job, &job, mark(&fault.since))
    }
}

fn mark(entry: &DatedEntry) -> Mark {
    Mark { index: entry.at.index, time: entry.time.map(|at| at.time), or_earlier: *entry.at.entry == *"snapshot" }
}
