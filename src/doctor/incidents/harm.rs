//! The part of a headline that says what has happened to the jobs of an incident.

use std::collections::{BTreeMap, BTreeSet};

use super::members::IncidentMember;
use super::{count_objects, object_of};
use crate::doctor::checks::support::excerpt::{common_words, excerpt};
use crate::doctor::checks::support::terms::ProblemObject;
use crate::words::{Tense, counted};

/// A headline names this many jobs, and counts them if there are more.
pub(super) const MAX_NAMED: usize = 3;

pub(super) struct JobHarm<'m> {
    /// The most prominent problem of each job.
    jobs: Vec<&'m IncidentMember<'m>>,
    /// The names of the jobs that have nothing running.
    down: Vec<String>,
    /// One of those jobs has allocations that run between two crashes.
    is_some_unsteady: bool,
}

impl<'m> JobHarm<'m> {
    /// The `members` are in order of prominence. Those that are not about jobs are ignored.
    pub fn of<'a>(members: impl Iterator<Item = &'a &'m IncidentMember<'m>>) -> Self
    where
        'm: 'a,
    {
        let mut jobs = BTreeMap::new();
        let mut down = Vec::new();
        for member in members.copied().filter(|member| member.is_job()) {
            jobs.entry(object_of(member.problem)).or_insert(member);
            down.extend(member.problem.outage.then_some(member));
        }
        let is_some_unsteady = down.iter().any(|job| runs_between_crashes(job));
        JobHarm { jobs: jobs.into_values().collect(), down: names(&down), is_some_unsteady }
    }

    fn running(&self) -> &'static str {
        if self.is_some_unsteady { "running steadily" } else { "running" }
    }

    /// `; 7 jobs are affected, and 1 has nothing running`. `subject` makes `7 jobs` of the number.
    pub fn words(&self, subject: impl Fn(usize) -> String, tense: Tense) -> String {
        self.clauses(subject, tense).iter().flat_map(|clause| ["; ", clause.as_str()]).collect()
    }

    pub fn clauses(&self, subject: impl Fn(usize) -> String, tense: Tense) -> Vec<String> {
        let nothing = format!("{} nothing {}", tense.have(self.down.len()), self.running());
        if self.jobs.len() <= MAX_NAMED {
            let mut others = names(&self.jobs);
            others.retain(|job| !self.down.contains(job));
            let affected = format!("{} affected", are(others.len(), tense));
            let clauses = [(&self.down, nothing), (&others, affected)].into_iter().filter(|(jobs, _)| !jobs.is_empty());
            return clauses.map(|(jobs, state)| format!("{} {state}", crate::words::joined(jobs))).collect();
        }
        let affected = format!("{} {}", subject(self.jobs.len()), state(&self.jobs, tense));
        vec![match self.down.len() {
            0 => affected,
            down if down == self.jobs.len() => format!("{affected}, and {nothing}"),
            down => format!("{affected}, and {down} {nothing}"),
        }]
    }

    /// Returns a clause such as `; they lack 23 allocations`, if all problems are open and no job is down.
    pub fn missing_allocations(&self) -> Option<String> {
        let missing = self.jobs.iter().map(|job| {
            let supply = job.problem.links.facts.as_ref()?.supply.as_ref()?;
            (job.problem.open && supply.group.is_none()).then(|| supply.capacity().missing())
        });
        let missing = missing.collect::<Option<Vec<_>>>()?.into_iter().fold(0, i64::saturating_add);
        let lack = if self.jobs.len() == 1 { "it lacks" } else { "they lack" };
        (missing > 0 && self.down.is_empty()).then(|| format!("; {lack} {}", counted(missing, "allocation")))
    }

    /// `; 14 of them have nothing running`, for a sentence that has already counted `mentioned` of the jobs.
    /// `has_others` is true if that sentence has also counted jobs whose problems have ended.
    pub fn words_after(&self, mentioned: usize, has_others: bool, tense: Tense) -> String {
        let more = match self.jobs.len().saturating_sub(mentioned) {
            0 => String::new(),
            more => format!("; {more} more {} affected", are(more, tense)),
        };
        let running = self.running();
        match self.down.len() {
            0 => more,
            down if more.is_empty() && !has_others && down == self.jobs.len() && down > 1 => {
                format!("; none of them {} anything {running}", tense.has())
            }
            down if more.is_empty() => format!("; {down} of them {} nothing {running}", tense.have(down)),
            down => format!("{more}; {down} in all {} nothing {running}", tense.have(down)),
        }
    }
}

fn runs_between_crashes(job: &IncidentMember<'_>) -> bool {
    let supply = job.problem.links.facts.as_ref().and_then(|facts| facts.supply.as_ref());
    supply.map_or(job.first_failure().is_some(), |supply| supply.running > 0)
}

pub(super) fn fails(member: &IncidentMember<'_>) -> bool {
    member.first_failure().is_some() && member.error().is_some()
}

/// Returns the most precise phrase that is true of all these problems, such as `are crash-looping`.
pub(super) fn state(members: &[&IncidentMember<'_>], tense: Tense) -> String {
    let count = count_objects(members);
    let check = members.first().and_then(|first| first.check);
    let check = check.filter(|check| count > 1 && members.iter().all(|member| member.check == Some(*check)));
    match check.and_then(|check| check.info().plural_words(tense)) {
        Some(phrase) => phrase.to_owned() + &reason_of_deployments(members).unwrap_or_default(),
        None if count > 1 && members.iter().all(|member| fails(member)) => tense.pick("fail", "failed").to_owned(),
        None => format!("{} affected", are(count, tense)),
    }
}

/// Returns ` (unhealthy allocations)`, if these are all failed deployments for which Nomad gives the same reason.
fn reason_of_deployments(members: &[&IncidentMember<'_>]) -> Option<String> {
    let reasons = members.iter().map(|member| {
        member.problem.links.facts.as_ref()?.described_stages().next()?.symptom.reason_of_failed_deployment()
    });
    let reasons = reasons.collect::<Option<BTreeSet<_>>>()?;
    if reasons.len() == 1 { Some(format!(" ({})", reasons.first()?)) } else { None }
}

/// Returns the error of all these problems, with `…` for the words in which they differ.
pub(super) fn shared_error<'p>(members: &[&IncidentMember<'p>]) -> Option<&'p str> {
    let errors = members.iter().map(|member| member.error()).collect::<Option<Vec<_>>>()?;
    let first = errors.first()?;
    if errors.iter().all(|error| error.text == first.text) {
        return Some(&first.text);
    }
    errors.iter().all(|error| error.pattern == first.pattern).then_some(&first.pattern)
}

/// Returns the telling part of [`shared_error`], in which the names and addresses that all have in common stay.
fn shared_excerpt(members: &[&IncidentMember<'_>]) -> Option<String> {
    shared_error(members)?;
    let errors = members.iter().filter_map(|member| Some(member.error()?.text.as_str()));
    Some(excerpt(&common_words(errors)).into_owned())
}

/// Returns the line under the headline of several `subjects`. It has their `place`, and the error of the problems
/// `with_error` if they have the same one. Otherwise it has the error of the `example`.
pub(super) fn reason(
    subjects: &[&IncidentMember<'_>],
    place: Option<&str>,
    with_error: &[&IncidentMember<'_>],
    example: Option<&IncidentMember<'_>>,
) -> Option<String> {
    let error = shared_excerpt(with_error);
    let shared = Vec::from_iter(place.into_iter().chain(error.as_deref())).join("; ");
    let of_all = (!shared.is_empty()).then(|| match count_objects(subjects) {
        1 => format!("{}: {shared}", names(subjects).concat()),
        2 => format!("the {}: {shared}", counted_objects(subjects)),
        _ => format!("all {}: {shared}", counted_objects(subjects)),
    });
    let of_example = example.filter(|_| error.is_none()).and_then(|example| {
        Some(format!("for {}, {}", example.problem.object_name(), excerpt(&example.error()?.text)))
    });
    let clauses = Vec::from_iter(of_all.into_iter().chain(of_example));
    (!clauses.is_empty()).then(|| clauses.join("; "))
}

pub(super) fn noun(kind: ProblemObject) -> &'static str {
    match kind {
        ProblemObject::Job => "job",
        ProblemObject::Node => "node",
        ProblemObject::Service => "service",
        ProblemObject::Variable => "variable",
        ProblemObject::Volume => "volume",
        _ => "object",
    }
}

/// `20 jobs`.
pub(super) fn counted_objects(members: &[&IncidentMember<'_>]) -> String {
    let kinds = BTreeSet::from_iter(members.iter().map(|member| noun(member.problem.object_kind)));
    counted(count_objects(members), kinds.first().filter(|_| kinds.len() == 1).unwrap_or(&"object"))
}

/// Returns the name of each object once, sorted by kind and name.
pub(super) fn names(members: &[&IncidentMember<'_>]) -> Vec<String> {
    let objects = members.iter().map(|member| (member.problem.object_kind, member.problem.object_name()));
    BTreeSet::from_iter(objects).into_iter().map(|(_, name)| name).collect()
}

pub(super) fn are(number: usize, tense: Tense) -> &'static str {
    if number == 1 { tense.is() } else { tense.pick("are", "were") }
}
