//! Records what limits the audit of a log in JSON, which somebody may have filtered or written by hand.
//!
//! An *excerpt* is such a log that lacks entries on purpose. Its replay assumes the objects that it does not create.

use serde::Serialize;

use crate::audit::finding::Rule;
use crate::audit::report::AuditReport;
use crate::audit::verdict::AuditDoubt;
use crate::cluster::words::{capitalized, json_log};
use crate::evidence::excerpt::Excerpt;
use crate::query::filter::{Filter, JobFact};
use crate::replay::Replay;
use crate::types::JobKey;

/// The limits of a log in JSON. The fields are keys in the JSON of `audit`. Any other evidence has the default value.
#[derive(Clone, Debug, Default, Serialize)]
pub struct JsonLogScope {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub excerpt: Option<Excerpt>,
    /// The parents that never appear, although their children do.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    missing_parents: Vec<JobKey>,
    /// A clause for each entry that had no effect.
    #[serde(skip)]
    pub(crate) without_effect: Vec<String>,
    /// True if no server has such a log, so that no newer copy can show whether an entry was committed.
    #[serde(skip)]
    pub(crate) is_edited: bool,
}

impl JsonLogScope {
    /// Collects the limits of a replay, which must have reached the end of its range.
    pub(crate) fn after_replay(replay: &Replay) -> Self {
        let log = &replay.evidence.log;
        let unused = replay.unused_entries();
        let may_be_handwritten =
            log.facts().json.is_some_and(|json| json.begins_with_command) || replay.chosen.is_guess();
        JsonLogScope {
            excerpt: log.facts().excerpt.cloned(),
            missing_parents: unused.missing_parents.keys().cloned().collect(),
            without_effect: json_log::without_effect(replay),
            is_edited: may_be_handwritten || log.facts().excerpt.is_some(),
        }
    }

    pub(crate) fn of_ledger(excerpt: Option<&Excerpt>) -> Self {
        JsonLogScope { excerpt: excerpt.cloned(), is_edited: excerpt.is_some(), ..JsonLogScope::default() }
    }

    /// Returns a doubt if the filter asks for a parent that an excerpt only assumes.
    pub(crate) fn doubt(&self, filter: &Filter) -> Option<AuditDoubt> {
        let is_asked_for =
            |parent: &JobKey| filter.asks_for(&JobFact { parent: Some((*parent.id).into()), ..JobFact::of(parent) });
        let excerpt = self.excerpt.as_ref()?;
        if excerpt.assumed_parents.iter().any(is_asked_for) { Some(AuditDoubt::AssumedParent) } else { None }
    }

    /// Returns the lines that follow the totals of the report.
    pub(crate) fn sentences(&self, report: &AuditReport) -> Vec<String> {
        let mut clauses = self.without_effect.clone();
        if let Some(excerpt) = &self.excerpt {
            clauses.extend(json_log::assumptions(excerpt));
            clauses.extend(elections_before_faults(excerpt, report));
            if report.faults.iter().any(|fault| fault.remedy.is_some()) {
                clauses.push("the repair was checked only for the jobs in the excerpt".to_owned());
            }
        }
        clauses.iter().map(|clause| format!("{}.", capitalized(clause))).collect()
    }
}

/// Returns a clause for each election that came before a fault, but whose entry the excerpt lacks. A fault itself names
/// its election only if that entry is known.
fn elections_before_faults(excerpt: &Excerpt, report: &AuditReport) -> Vec<String> {
    let causes = report.faults.iter().flat_map(|fault| &fault.causes).map(|cause| &cause.first);
    let terms: Vec<_> =
        causes.filter(|cause| cause.rule == Rule::RegisterWithStatus).map(|cause| cause.at.term).collect();
    let elections = excerpt.elections.iter().filter(|election| terms.contains(&election.term));
    elections
        .map(|election| {
            format!(
                "this bug usually follows a leader election; that of term {} was between entries {} and {}",
                election.term, election.after_index, election.before_index
            )
        })
        .collect()
}
