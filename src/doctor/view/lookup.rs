//! Finds the problems that the ID of a page, an incident or a problem stands for.
//!
//! A *page* is the alert that an object's problems send to the person on call.

use std::collections::{BTreeSet, HashSet};
use std::ops::RangeInclusive;

use super::report::DoctorReport;
use crate::cluster::words::first_few;
use crate::doctor::incidents::incident_id;
use crate::doctor::problems::problem::Problem;
use crate::doctor::types::terms::ProblemSeverity;
use crate::error::Error;

/// The ID of a page, an incident or a problem, or the beginning of one.
#[derive(Clone, Debug)]
pub struct IdPrefix(String);

impl IdPrefix {
    /// Returns `None` if no such ID can begin with the text. Fewer than four digits are more likely a job's name, such as `db`.
    pub fn parse(text: &str) -> Option<Self> {
        const DIGITS: RangeInclusive<usize> = 4..=12;
        let fits = DIGITS.contains(&text.len()) && text.bytes().all(|byte| byte.is_ascii_hexdigit());
        fits.then(|| IdPrefix(text.to_ascii_lowercase()))
    }

    pub(crate) fn matches(&self, id: &str) -> bool {
        id.starts_with(&self.0)
    }

    /// Fails if the prefix fits more than one of the IDs that it has matched.
    pub(crate) fn check_unique<'i>(&self, ids: impl Iterator<Item = &'i String>) -> Result<(), Error> {
        match &ids.cloned().collect::<BTreeSet<_>>().into_iter().collect::<Vec<_>>()[..] {
            [] | [_] => Ok(()),
            ids => Err(Error::Usage(format!("`{}` can be {}; write more of it", self.0, first_few(ids)))),
        }
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum IdKind {
    Problem,
    Incident,
    Page,
}

/// Returns the IDs that lead to a problem. An incident that has joined an older one had the ID that its first problem gave it.
fn ids_of(problem: &Problem) -> [(IdKind, String); 4] {
    [
        (IdKind::Problem, problem.id.clone()),
        (IdKind::Incident, incident_id(&problem.record)),
        (IdKind::Page, problem.record.page_id()),
        (IdKind::Page, problem.record.error_id()),
    ]
}

impl DoctorReport {
    /// Keeps only the problem or the incident that has this ID. Returns false, and changes nothing, if none has it.
    ///
    /// The pages of one object have one ID. That ID stands for all its incidents if `wants_earlier_pages` is true, and
    /// otherwise for the ones that page now, or else for the last one that did.
    pub(crate) fn keep_identified(&mut self, prefix: &IdPrefix, wants_earlier_pages: bool) -> Result<bool, Error> {
        let mut ids = BTreeSet::new();
        let mut kind = None;
        let mut matches = Vec::new();
        for problem in &self.problems {
            for (matched_kind, id) in ids_of(problem).into_iter().filter(|(_, id)| prefix.matches(id)) {
                ids.insert(id);
                kind = Some(matched_kind);
                matches.push(problem);
            }
        }
        prefix.check_unique(ids.iter())?;
        let Some(kind) = kind else { return Ok(false) };
        let mut incidents: HashSet<_> = matches.iter().map(|problem| problem.incident.clone()).collect();
        if kind == IdKind::Page && !wants_earlier_pages {
            incidents = latest_paged(&self.problems, &incidents);
        }
        self.problems.retain(|problem| match kind {
            IdKind::Problem => ids.contains(&problem.id),
            IdKind::Incident | IdKind::Page => incidents.contains(&problem.incident),
        });
        Ok(true)
    }
}

/// Returns the incidents that have an open error, or else the incident whose last error ended last. Warnings count only
/// if there was no error.
fn latest_paged(problems: &[Problem], incidents: &HashSet<String>) -> HashSet<String> {
    let members = || problems.iter().filter(|problem| incidents.contains(&problem.incident));
    let recency = |problem: &Problem| {
        (problem.severity == ProblemSeverity::Error, problem.open, problem.until.map(|until| until.index))
    };
    let latest = members().map(recency).max();
    members().filter(|problem| Some(recency(problem)) == latest).map(|problem| problem.incident.clone()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_prefix_of_two_ids_is_refused() {
        let prefix = IdPrefix::parse("AB12").unwrap();
        let ids = ["ab12cd", "ab12cd", "ab12ef"].map(String::from);
        assert!(prefix.check_unique(ids.iter().take(2)).is_ok());
        assert!(prefix.check_unique(ids.iter()).unwrap_err().to_string().contains("write more of it"));
    }
}
