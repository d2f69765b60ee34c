//! Says which counts one entry broke, for `why`.

use std::fmt;
use std::sync::Arc;

use serde::Serialize;

use crate::audit::fault::job_of;
use crate::audit::fault::negative::NegativeChildren;
use crate::audit::finding::{Counter, Finding, FindingKind, Rule};
use crate::audit::words::{first_count, job_name};
use crate::types::{Index, JobKey};

/// An item of `broken_counts` in the JSON of `why`.
#[derive(Debug, Serialize)]
pub struct BrokenCount {
    namespace: Arc<str>,
    job: Arc<str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    group: Option<Arc<str>>,
    counter: &'static str,
    effect: EntryEffect,
    /// The entry since which the count has been wrong.
    since: Index,
    #[serde(skip)]
    first_count: String,
}

#[derive(Clone, Copy, Debug, Serialize)]
#[serde(rename_all = "snake_case")]
enum EntryEffect {
    Broke,
    /// The count went wrong at a later entry, as it does when a purged parent is registered again.
    LedTo,
    Worsened,
    /// The entry took the count below zero, through a child that the evidence does not identify.
    WentNegative,
}

impl BrokenCount {
    pub fn by_entry<'f>(
        entry: Index,
        findings: impl IntoIterator<Item = &'f Finding>,
        children: &NegativeChildren,
    ) -> Vec<Self> {
        // The explanation of an entry already shows the counts after the move of each known child. A negative count
        // is therefore listed only if the child behind it is unknown.
        let lacks_child = |finding: &Finding| finding.detail.is_some() && children.of(finding).is_empty();
        let listed =
            findings.into_iter().filter(|finding| finding.kind != FindingKind::Negative || lacks_child(finding));
        let mut counts: Vec<_> = listed.filter_map(|finding| BrokenCount::new(entry, finding)).collect();
        counts.sort_by_key(|count| (count.since, count.counter == Counter::Dead.name()));
        counts
    }

    /// Returns `None` if the finding is not about a count, or if the entry played no part in it.
    fn new(entry: Index, finding: &Finding) -> Option<Self> {
        let job = job_of(finding)?;
        let mut later_causes = finding.worsened.iter().filter(|(cause, _)| cause.rule != Rule::Base);
        let effect = if finding.kind == FindingKind::Negative {
            if finding.at.index != entry {
                return None;
            }
            EntryEffect::WentNegative
        } else if finding.at.index == entry && !finding.at.is_state() {
            EntryEffect::Broke
        } else if finding.cause.as_ref().is_some_and(|cause| cause.at.index == entry && cause.rule != Rule::Base) {
            EntryEffect::LedTo
        } else if later_causes.any(|(_, entries)| entries.contains(&entry)) {
            EntryEffect::Worsened
        } else {
            return None;
        };
        Some(BrokenCount {
            namespace: job.namespace.clone(),
            job: job.id.clone(),
            group: finding.group.clone(),
            counter: finding.counter?,
            effect,
            since: finding.at.index,
            first_count: first_count(finding),
        })
    }
}

/// Displays a predicate, whose subject is the entry.
impl fmt::Display for BrokenCount {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let BrokenCount { counter, since, first_count, .. } = self;
        let job = job_name(&JobKey::new(self.namespace.clone(), self.job.clone()));
        let owner = match &self.group {
            Some(group) => format!("group {group} of {job}"),
            None => job,
        };
        match self.effect {
            EntryEffect::Broke => write!(f, "broke a count of {owner}: {counter} is {first_count}"),
            EntryEffect::LedTo => {
                write!(f, "led to a wrong count of {owner} at entry {since}: {counter} is {first_count}")
            }
            EntryEffect::WentNegative => {
                write!(f, "took a count of {owner} below zero: {counter} is {first_count}")
            }
            EntryEffect::Worsened => write!(f, "added to the error in {counter} of {owner}"),
        }
    }
}
