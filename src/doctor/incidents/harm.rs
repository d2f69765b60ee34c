//! The part of a headline that says what has happened to the jobs of an incident.

use std::collections::{BTreeMap, BTreeSet};

use super::members::IncidentMember;
use super::{count_objects, object_of};
use crate::cluster::words::{Tense, counted, joined};

use crate::doctor::problems::harm::JobHarm;
use crate::doctor::types::excerpt::{common_words, excerpt};
use crate::doctor::types::terms::ProblemObject;

/// A headline names this many jobs, and counts them if there are more.
pub(super) const MAX_NAMED: usize = 3;

/// The problem that has done the most harm to each job of an incident.
pub(super) struct AffectedJobs<'m>(Vec<&'m IncidentMember<'m>>);

/// The jobs that have the same harm, and the words for it, such as `have nothing running`.
struct HarmedJobs {
    names: Vec<String>,
    state: String,
}

impl<'m> AffectedJobs<'m> {
    /// The `members` are in order of prominence. Those that are not about jobs are ignored.
    pub fn of(members: &[&'m IncidentMember<'m>]) -> Self {
        let mut jobs = BTreeMap::new();
        for member in members.iter().copied().filter(|member| member.is_job()) {
            let worst = jobs.entry(object_of(member.problem)).or_insert(member);
            *worst = std::cmp::min_by_key(*worst, member, |member| member.problem.harm());
        }
        AffectedJobs(jobs.into_values().collect())
    }

    /// Returns the jobs that are down, and then the jobs that have a group down.
    fn down(&self, tense: Tense) -> Vec<HarmedJobs> {
        let mut all = Vec::new();
        for harm in [JobHarm::Down, JobHarm::GroupDown] {
            let jobs: Vec<_> = self.0.iter().copied().filter(|job| job.problem.harm() == harm).collect();
            let mut counts = jobs.iter().filter_map(|job| job.problem.working_count());
            let loss = match harm {
                JobHarm::GroupDown => "a group down",
                _ if counts.any(|count| count.counts_working) => "nothing working",
                _ => "nothing running",
            };
            if !jobs.is_empty() {
                all.push(HarmedJobs { names: names(&jobs), state: format!("{} {loss}", tense.have(jobs.len())) });
            }
        }
        all
    }

    fn is_all_known(&self) -> bool {
        self.0.iter().all(|job| job.problem.harm() != JobHarm::Unknown)
    }

    /// Returns a clause such as `3 of them have nothing running`. An exact number would say that the other jobs are
    /// better off, so the clause has one only if that is known.
    fn count(&self, HarmedJobs { names, state }: &HarmedJobs, among: &str) -> String {
        if self.is_all_known() {
            format!("{}{among} {state}", names.len())
        } else if names.len() <= MAX_NAMED {
            format!("{} {state}", joined(names))
        } else {
            format!("at least {}{among} {state}", names.len())
        }
    }

    /// Returns words such as `7 jobs are affected, and 1 has nothing running`. `subject` makes `7 jobs` of the number.
    pub fn words(&self, subject: impl Fn(usize) -> String, tense: Tense) -> Option<String> {
        let down = self.down(tense);
        if self.0.len() > MAX_NAMED {
            let affected = format!("{} {}", subject(self.0.len()), state(&self.0, tense));
            return Some(match &down[..] {
                [all] if all.names.len() == self.0.len() => format!("{affected}, and {}", all.state),
                [some] if self.is_all_known() => format!("{affected}, and {}", self.count(some, "")),
                _ => affected + &self.words_after(self.0.len(), false, tense),
            });
        }
        let mut clauses: Vec<_> = down.iter().map(|jobs| format!("{} {}", joined(&jobs.names), jobs.state)).collect();
        let others: Vec<_> = self.0.iter().copied().filter(|job| job.problem.harm() > JobHarm::GroupDown).collect();
        if !others.is_empty() {
            clauses.push(format!("{} {} affected", joined(&names(&others)), are(others.len(), tense)));
        }
        (!clauses.is_empty()).then(|| clauses.join("; "))
    }

    /// Returns a clause such as `; they lack 23 allocations`, if all problems are open and no job is down.
    pub fn missing_allocations(&self) -> Option<String> {
        let missing = self.0.iter().map(|job| {
            let working_count = job.problem.working_count()?;
            (job.problem.open && job.problem.harm() == JobHarm::Degraded && working_count.group.is_none())
                .then(|| working_count.capacity().missing())
        });
        let missing = missing.collect::<Option<Vec<_>>>()?.into_iter().fold(0, i64::saturating_add);
        let lack = if self.0.len() == 1 { "it lacks" } else { "they lack" };
        (missing > 0).then(|| format!("; {lack} {}", counted(missing, "allocation")))
    }

    /// Returns clauses such as `; 14 of them have nothing running`, for a sentence that has already counted `mentioned`
    /// of the jobs. `has_others` is true if that sentence has also counted jobs whose problems have ended.
    pub fn words_after(&self, mentioned: usize, has_others: bool, tense: Tense) -> String {
        let more = self.0.len().saturating_sub(mentioned);
        let mut text = if more == 0 { String::new() } else { format!("; {more} more {} affected", are(more, tense)) };
        for jobs in self.down(tense) {
            text += &if more == 0 && !has_others && mentioned > 1 && jobs.names.len() == mentioned {
                format!("; they {}", jobs.state)
            } else {
                format!("; {}", self.count(&jobs, if more == 0 { " of them" } else { " in all" }))
            };
        }
        text
    }
}

/// Returns true if a task of the job has failed with a known error.
pub(super) fn fails(member: &IncidentMember<'_>) -> bool {
    member.first_failure().is_some() && member.error().is_some()
}

/// Returns the most precise phrase that is true of all these problems, such as `are crash-looping`.
pub(super) fn state(members: &[&IncidentMember<'_>], tense: Tense) -> String {
    let count = count_objects(members);
    let check = members.first().and_then(|first| first.check);
    let check = check.filter(|check| count > 1 && members.iter().all(|member| member.check == Some(*check)));
    match check.and_then(|check| check.info().plural_words(tense)) {
        Some(_) if members.iter().any(|member| is_unconfirmed_stop(member)) => "may have been working".to_owned(),
        Some(phrase) => phrase.to_owned() + &reason_of_deployments(members).unwrap_or_default(),
        None if count > 1 && members.iter().all(|member| fails(member)) => tense.pick("fail", "failed").to_owned(),
        None => format!("{} affected", are(count, tense)),
    }
}

fn is_unconfirmed_stop(member: &IncidentMember<'_>) -> bool {
    member.problem.stage_facts().any(|stage| stage.symptom.is_unconfirmed_stop())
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

/// Returns the informative part of [`shared_error`], in which the names and addresses that all have in common stay.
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
    let shared = place.into_iter().chain(error.as_deref()).collect::<Vec<_>>().join("; ");
    let of_all = (!shared.is_empty()).then(|| match count_objects(subjects) {
        1 => format!("{}: {shared}", names(subjects).concat()),
        2 => format!("the {}: {shared}", counted_objects(subjects)),
        _ => format!("all {}: {shared}", counted_objects(subjects)),
    });
    let example = if error.is_some() { None } else { example };
    let of_example = example.and_then(|example| {
        let name = example.problem.object_name();
        let error = excerpt(&example.error()?.text);
        // A problem that has ended keeps the error of only one moment.
        Some(if example.problem.open {
            format!("for {name}, {error}")
        } else {
            format!("one reason for {name}: {error}")
        })
    });
    let clauses: Vec<_> = of_all.into_iter().chain(of_example).collect();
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

/// Returns words such as `20 jobs`, or `20 objects` if they are of different kinds.
pub(super) fn counted_objects(members: &[&IncidentMember<'_>]) -> String {
    let kinds: BTreeSet<_> = members.iter().map(|member| noun(member.problem.object_kind)).collect();
    let kind = match kinds.first() {
        Some(kind) if kinds.len() == 1 => kind,
        _ => "object",
    };
    counted(count_objects(members), kind)
}

/// Returns the name of each object once, sorted by kind and name.
pub(super) fn names(members: &[&IncidentMember<'_>]) -> Vec<String> {
    let objects = members.iter().map(|member| (member.problem.object_kind, member.problem.object_name()));
    objects.collect::<BTreeSet<_>>().into_iter().map(|(_, name)| name).collect()
}

pub(super) fn are(number: usize, tense: Tense) -> &'static str {
    if number == 1 { tense.is() } else { tense.pick("are", "were") }
}
