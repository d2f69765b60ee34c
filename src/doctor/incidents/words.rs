//! The sentence of an incident: what its problems share, and how much is down.

use std::collections::BTreeSet;

use jiff::SignedDuration;

use super::grouping::Bond;
use super::nodes::{self, SharedPlace};
use super::objects;
use crate::doctor::checks::CheckId;
use crate::doctor::{Problem, ProblemCause, ProblemObject};
use crate::health::thresholds::SUDDEN_LOSS;
use crate::words::{Tense, counted, first_of, time_span};

pub(super) struct Parts<'a> {
    pub all: &'a [&'a Problem],
    /// The open ones, or all if none is open. The most telling is first.
    pub current: &'a [&'a Problem],
    /// Those of them that have the bond.
    pub leads: &'a [&'a Problem],
    pub bond: &'a Bond,
    pub cause: Option<&'a ProblemCause>,
    /// No other open problem has the check of the leading ones.
    pub is_alone: bool,
}

pub(super) struct Wording {
    pub text: String,
    pub names: Vec<String>,
    pub names_cause: bool,
}

pub(super) fn of(parts: &Parts<'_>) -> Option<Wording> {
    let first = *parts.leads.first().or(parts.current.first())?;
    let tense = if first.open { Tense::Present } else { Tense::Past };
    let names = |problems: &[&Problem]| Vec::from_iter(objects(problems).into_iter().map(|(_, name)| name));
    if objects(parts.current).len() == 1 {
        let first = *parts.current.first()?;
        let shared = nodes::shared(&[first]).filter(|place| matches!(place, SharedPlace::Trait { .. }));
        let place = shared.map(|place| format!("; {}", self::place(&place, &Parts { leads: &[first], ..*parts })));
        return Some(Wording {
            text: first.text.clone() + &place.unwrap_or_default(),
            names: Vec::new(),
            names_cause: false,
        });
    }
    let count = objects(parts.leads).len();
    let shared = match parts.bond {
        Bond::Error(place) if count > 1 => {
            error(parts, tense)
                + &place.as_ref().map(|place| format!("; {}", self::place(place, parts))).unwrap_or_default()
        }
        Bond::Place(place) if count > 1 => {
            let error =
                first.links.error.as_ref().map(|error| format!("; for {}, {}", first.object_name(), error.text));
            format!(
                "{}{}: {}{}",
                several(parts.leads, tense),
                within(parts.leads),
                self::place(place, parts),
                error.unwrap_or_default()
            )
        }
        _ => {
            let cause = parts.cause.filter(|cause| cause.through.is_none() && cause.version.is_none());
            // What is wrong with a volume does not follow from its cause as plainly.
            let cause = cause.filter(|_| ![ProblemObject::Volume, ProblemObject::Plugin].contains(&first.object_kind));
            let text = format!(
                "{}{}",
                cause.map_or(&first.text, |cause| &cause.text),
                impact(parts.current, cause.is_none().then_some(first), tense)
            );
            return Some(Wording { text, names: names(parts.current), names_cause: cause.is_some() });
        }
    };
    let rest = if first.object_kind == ProblemObject::Job {
        outages(parts.current, count, tense)
    } else {
        impact(parts.current, None, tense)
    };
    let has_recovered = rest.is_empty()
        && first.check == CheckId::NodeDown.name()
        && parts.all.iter().any(|problem| problem.object_kind == ProblemObject::Job);
    let rest = if has_recovered && first.open { "; their allocations were replaced".to_owned() } else { rest };
    Some(Wording { text: shared + &rest, names: names(parts.leads), names_cause: false })
}

/// `20 jobs cannot start`.
fn several(leads: &[&Problem], tense: Tense) -> String {
    let checks = BTreeSet::from_iter(leads.iter().map(|problem| &*problem.check));
    let check = checks.first().filter(|_| checks.len() == 1).and_then(|name| CheckId::named(name));
    let noun = match leads.first().map(|lead| lead.object_kind) {
        Some(ProblemObject::Job) => "job",
        Some(ProblemObject::Node) => "node",
        Some(ProblemObject::Variable) => "variable",
        _ => "object",
    };
    format!(
        "{} {}",
        counted(objects(leads).len(), noun),
        check.and_then(|check| check.info().plural_words(tense)).unwrap_or(tense.pick("fail", "failed"))
    )
}

fn error(parts: &Parts<'_>, tense: Tense) -> String {
    let errors = Vec::from_iter(parts.leads.iter().filter_map(|lead| lead.links.error.as_ref()));
    let text = errors
        .first()
        .map(|first| if errors.iter().all(|error| error.text == first.text) { &first.text } else { &first.pattern });
    format!("{}: {}", several(parts.leads, tense), text.map_or("", String::as_str))
}

/// How soon after each other nodes failed, if that is soon.
fn within(leads: &[&Problem]) -> String {
    let starts = || leads.iter().map(|lead| lead.since).filter(|since| since.time.is_some());
    let span = starts()
        .max_by_key(|at| at.time)
        .zip(starts().min_by_key(|at| at.time))
        .and_then(|(last, first)| last.since(first));
    let is_event = leads.iter().all(|lead| lead.check == CheckId::NodeDown.name());
    span.filter(|span| is_event && SignedDuration::from_nanos(*span) < SUDDEN_LOSS)
        .map(|span| format!(" within {}", if span <= 1_000_000_000 { "a second".to_owned() } else { time_span(span) }))
        .unwrap_or_default()
}

fn place(place: &SharedPlace, parts: &Parts<'_>) -> String {
    let (texts, nodes) = match place {
        SharedPlace::Node(name) => return format!("only on node {name}"),
        SharedPlace::Trait { texts, nodes } => (first_of(texts, 3), *nodes),
    };
    let affected = BTreeSet::from_iter(parts.leads.iter().flat_map(|lead| &lead.evidence.nodes)).len();
    let on = if parts.leads.iter().any(|lead| lead.object_kind == ProblemObject::Job) { "only on " } else { "" };
    match affected < nodes {
        true => format!("{on}{affected} of the {nodes} nodes with {texts}"),
        false if on.is_empty() => {
            format!("every node with {texts}{}", if parts.is_alone { ", and no other" } else { "" })
        }
        false => format!("only on the {nodes} nodes with {texts}"),
    }
}

/// The names of the jobs that have these problems.
struct AffectedJobs {
    all: Vec<String>,
    /// Those with an outage.
    down: Vec<String>,
}

impl AffectedJobs {
    fn of(problems: &[&Problem], except: Option<&Problem>) -> Self {
        let is_other = |problem: &Problem| {
            except
                .is_none_or(|own| (own.object_kind, own.object_name()) != (problem.object_kind, problem.object_name()))
        };
        let jobs = || problems.iter().filter(|problem| problem.object_kind == ProblemObject::Job && is_other(problem));
        let [all, down] = [objects(jobs()), objects(jobs().filter(|problem| problem.outage))]
            .map(|jobs| jobs.into_iter().map(|(_, name)| name).collect());
        AffectedJobs { all, down }
    }
}

/// `; 14 of them have nothing running`. The sentence has mentioned so many jobs.
fn outages(problems: &[&Problem], mentioned: usize, tense: Tense) -> String {
    let AffectedJobs { all, down } = AffectedJobs::of(problems, None);
    let more = match all.len().saturating_sub(mentioned) {
        0 => String::new(),
        more => format!("; {more} more {} affected", are(more, tense)),
    };
    match down.len() {
        0 => more,
        down if down == all.len() => format!("{more}; none of them {} anything running", tense.has()),
        down => format!("{more}; {down} of them {} nothing running", tense.have(down)),
    }
}

/// `; 7 jobs are affected, and 1 has nothing running`. A few jobs are named.
fn impact(problems: &[&Problem], mentioned: Option<&Problem>, tense: Tense) -> String {
    const NAMED: usize = 3;
    let AffectedJobs { mut all, down } = AffectedJobs::of(problems, mentioned);
    let (jobs, nothing) = (all.len(), format!("{} nothing running", tense.have(down.len())));
    if jobs <= NAMED {
        all.retain(|job| !down.contains(job));
        let affected = format!("{} affected", are(all.len(), tense));
        let clauses = [(down, nothing), (all, affected)].into_iter().filter(|(names, _)| !names.is_empty());
        return clauses.map(|(names, state)| format!("; {} {state}", joined(&names))).collect();
    }
    let noun =
        if mentioned.is_some_and(|problem| problem.object_kind == ProblemObject::Job) { "other job" } else { "job" };
    let first = problems
        .iter()
        .filter(|problem| problem.object_kind == ProblemObject::Job)
        .min_by_key(|problem| problem.since.index);
    let is_of_all =
        |first: &&&Problem| objects(problems.iter().filter(|problem| problem.check == first.check)).len() == jobs;
    let check = first.filter(is_of_all).and_then(|first| CheckId::named(&first.check));
    let state = check
        .and_then(|check| check.info().plural_words(tense))
        .map_or_else(|| format!("{} affected", are(jobs, tense)), str::to_owned);
    let affected = format!("; {} {state}", counted(jobs, noun));
    match down.len() {
        0 => affected,
        down if down == jobs => format!("{affected}, and {nothing}"),
        down => format!("{affected}, and {down} {nothing}"),
    }
}

/// `a, b and c`.
fn joined(names: &[String]) -> String {
    match names.split_last() {
        Some((last, others @ [_, ..])) => format!("{} and {last}", others.join(", ")),
        _ => names.concat(),
    }
}

fn are(number: usize, tense: Tense) -> &'static str {
    if number == 1 { tense.is() } else { tense.pick("are", "were") }
}
