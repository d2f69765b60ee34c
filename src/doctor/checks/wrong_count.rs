//! A job's summary counts wrong. The audit finds that; here its faults become problems.

use crate::audit::fault::{DatedEntry, Fault, FaultEnd};
use crate::audit::words::FaultWords;
use crate::doctor::links::ProblemLinks;
use crate::doctor::{Mark, Problem, ProblemCause, ProblemEvidence, ProblemObject, ProblemSeverity};

pub fn problem(fault: &Fault) -> Problem {
    let known = fault.causes.first().filter(|cause| cause.first.mechanism().is_known());
    let cause = known.map(|cause| {
        let sentence = cause.explanation.split(". ").next().unwrap_or_default().trim_end_matches('.');
        let by = cause.first.by.as_deref().map(str::to_owned);
        let sender = by.as_ref().map(|by| format!(", sent by {by}")).unwrap_or_default();
        let at = Mark { index: cause.first.at.index, time: cause.time.map(|at| at.time), or_earlier: false };
        let clause: String =
            sentence.char_indices().map(|(i, c)| if i == 0 { c.to_ascii_lowercase() } else { c }).collect();
        ProblemCause { by, ..ProblemCause::event(at, clause + &sender) }
    });
    Problem {
        check: Problem::WRONG_COUNT.to_owned(),
        severity: ProblemSeverity::Error,
        open: fault.wrong_now,
        namespace: Some(fault.namespace.to_string()),
        object: fault.parent.to_string(),
        object_kind: ProblemObject::Job,
        since: mark(&fault.since),
        until: fault.until.as_ref().map(|until| match until {
            FaultEnd::Entry(entry) => mark(entry),
            FaultEnd::Between { .. } => Mark::at(until.index(), 0).at_the_latest(),
        }),
        seconds: None,
        outage: false,
        text: FaultWords::of(fault, None).headline,
        cause,
        next: format!("raftscope audit{}", if fault.wrong_now { "" } else { " --all" }),
        evidence: ProblemEvidence::default(),
        stages: Vec::new(),
        shortfall: None,
        id: String::new(),
        incident: String::new(),
        links: ProblemLinks::default(),
    }
}

fn mark(entry: &DatedEntry) -> Mark {
    Mark { index: entry.at.index, time: entry.time.map(|at| at.time), or_earlier: *entry.at.entry == *"snapshot" }
}
