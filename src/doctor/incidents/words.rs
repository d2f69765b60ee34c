//! The headline of an incident: what its problems share, and how much harm it does.
//!
//! Counts cover the whole incident. A problem can end without a recovery, as when a dead node is purged, so a headline
//! says how many objects are still affected, and never that the others have recovered.

use std::collections::{BTreeMap, BTreeSet};

use foldhash::HashMap;

use super::group::{Commonality, Group};
use super::harm::{self, AffectedJobs, counted_objects, noun, shared_error};
use super::members::IncidentMember;
use super::nodes::{self, SharedPlace, TraitSpread};
use super::{count_objects, object_of};
use crate::cluster::acts::job_name;
use crate::cluster::acts::operations::OperationKind;
use crate::cluster::health::Mark;
use crate::cluster::health::thresholds::SUDDEN_LOSS;
use crate::cluster::words::{Tense, counted, first_of, time_bound};
use crate::doctor::causes::cause::ProblemCause;
use crate::doctor::checks::CheckFamily;
use crate::doctor::cluster::acts::CauseIdentity;
use crate::doctor::cluster::acts::ChangedObject;
use crate::doctor::problems::check::ProblemCheck;
use crate::doctor::problems::headline::fits_headline;
use crate::doctor::problems::problem::Problem;
use crate::doctor::problems::record::ProblemRecord;
use crate::doctor::types::name_list::NameList;
use crate::doctor::types::period::SECOND;
use crate::doctor::types::terms::ProblemObject;
use crate::doctor::types::wording::Audience;

/// All that the headline of one incident is made from.
pub(super) struct IncidentFacts<'a> {
    pub group: &'a Group<'a>,
    /// The open problems, or all if none is open. The most prominent is first.
    pub current: &'a [&'a IncidentMember<'a>],
    /// The leading problems among `current`.
    pub current_leads: &'a [&'a IncidentMember<'a>],
    pub cause: Option<&'a ProblemCause>,
    pub cluster: &'a ClusterProblems<'a>,
}

/// What the words for one incident need to know of all the others.
#[derive(Default)]
pub(super) struct ClusterProblems<'p> {
    /// How many problems of each check are open.
    open_checks: HashMap<&'p ProblemCheck, usize>,
    /// The problems in which each act is the proven cause of a stage.
    hit_by: HashMap<CauseIdentity, Vec<&'p ProblemRecord>>,
}

impl<'p> ClusterProblems<'p> {
    pub fn new(problems: &'p [Problem]) -> Self {
        let mut all = ClusterProblems::default();
        for Problem { record: problem, .. } in problems {
            if problem.open {
                *all.open_checks.entry(&problem.check).or_default() += 1;
            }
            for cause in problem.stage_facts().filter_map(|stage| stage.cause()).filter(|cause| cause.is_proven()) {
                all.hit_by.entry(cause.identity()).or_default().push(problem);
            }
        }
        all
    }
}

/// The text of an incident. People get a headline in its place, and the reason apart from that.
#[derive(Clone, Debug, Default)]
pub(in crate::doctor) struct IncidentWords {
    pub text: String,
    /// The objects that the text counts first.
    pub names: Vec<String>,
    /// The ID of the problem with whose sentence the text begins.
    pub quoted: Option<String>,
    pub headline: String,
    /// For an incident of one object, this has only what the reason of its problem lacks.
    pub reason: Option<String>,
    /// What the counts and times leave out.
    pub caveat: Option<String>,
    /// True if the headline begins with the cause.
    pub names_cause: bool,
    /// True if the headline counts jobs, and gives neither their cause nor their place.
    pub only_counts_jobs: bool,
    /// What the headline adds to that of the problem which it quotes.
    pub harm_to_others: String,
}

impl IncidentWords {
    /// Returns the reason and then the caveat, for an output that has no place for a note.
    pub fn reason_with_caveat(&self) -> Option<String> {
        let clauses: Vec<_> = self.reason.iter().chain(&self.caveat).cloned().collect();
        joined(&clauses)
    }
}

fn joined(clauses: &[String]) -> Option<String> {
    (!clauses.is_empty()).then(|| clauses.join("; "))
}

/// The phrases that say what the objects of an incident have in common.
struct SharedTraits<'a> {
    /// The number of objects and their state, such as `20 jobs cannot start`.
    count: String,
    place: Option<PlaceWords>,
    /// The problems whose error is quoted, if they have the same.
    with_error: &'a [&'a IncidentMember<'a>],
    /// The problem whose error is quoted otherwise.
    example: Option<&'a IncidentMember<'a>>,
}

/// The words for a place, such as `only on node birch` or `every node with datacenter = west`.
struct PlaceWords {
    whole: String,
    /// This form gives only the first of the traits that the nodes share.
    short: String,
}

impl SharedTraits<'_> {
    /// Returns the clauses after the count, each with its separator.
    fn whole_details(&self) -> String {
        let place = self.place.as_ref().map(|place| &*place.whole);
        let error = shared_error(self.with_error);
        let mut text = error.into_iter().chain(place).collect::<Vec<_>>().join("; ");
        if !text.is_empty() {
            text.insert_str(0, ": ");
        }
        if error.is_none()
            && let Some(example) = self.example
            && let Some(its_error) = example.error()
        {
            text += &format!("; for {}, {}", example.problem.object_name(), its_error.text);
        }
        text
    }
}

impl<'a> IncidentFacts<'a> {
    /// Chooses what the headline is about: one object, many with something in common, the cause, a provider, or the
    /// leading problem with the harm to other jobs.
    pub fn headline(&self) -> Option<IncidentWords> {
        let first = *self.current.first()?;
        if count_objects(self.current) == 1 {
            return Some(self.of_one_object(first));
        }
        let lead = self.current_leads.first().copied().unwrap_or(first);
        if !self.group.is_plain() && count_objects(&self.group.leads) > 1 {
            return Some(self.of_many_objects(&self.group.leads));
        }
        if let Some(cause) = self.cause.filter(|cause| can_lead(cause, lead)) {
            return Some(self.of_cause(cause));
        }
        if let Some(root) = self.cause.and_then(|cause| cause.through.as_deref())
            && self.current.iter().all(|member| member.is_job() && member.problem.object_name() != root)
        {
            return Some(self.of_dependants(root));
        }
        let jobs: Vec<_> = self.group.leads.iter().copied().filter(|lead| lead.is_job()).collect();
        let has_operation = self.cause.is_some_and(|cause| cause.operation.is_some());
        if count_objects(&jobs) > 1 && (lead.is_job() || has_operation) {
            return Some(self.of_many_objects(&jobs));
        }
        let others = self.current.iter().copied().filter(|job| object_of(job.problem) != object_of(lead.problem));
        let others = AffectedJobs::of(&others.collect::<Vec<_>>());
        let noun = if lead.is_job() { "other job" } else { "job" };
        let harm_to_others = after_semicolon(others.words(|count| counted(count, noun), self.tense()).as_deref());
        let text = lead.rendered.text.clone() + &harm_to_others;
        let headline = headline_of(lead) + &harm_to_others;
        let quoted = Some(lead.problem.id.clone());
        let names = harm::names(self.current);
        Some(IncidentWords { text, names, quoted, headline, harm_to_others, ..IncidentWords::default() })
    }

    fn tense(&self) -> Tense {
        if self.current.iter().any(|member| member.problem.open) { Tense::Present } else { Tense::Past }
    }

    /// Counts the objects of one kind that led the incident, and whose problems have all ended while it goes on.
    fn count_past(&self, kind: ProblemObject) -> usize {
        let current: BTreeSet<_> = self.current.iter().map(|member| object_of(member.problem)).collect();
        let leads = self.group.leads.iter().filter(|lead| lead.problem.object_kind == kind);
        let past = leads.map(|lead| object_of(lead.problem)).filter(|object| !current.contains(object));
        past.collect::<BTreeSet<_>>().len()
    }

    /// Returns a clause such as `10 other jobs were affected earlier`.
    fn earlier(&self, kind: ProblemObject) -> Option<String> {
        let count = self.count_past(kind);
        let others = counted(count, &format!("other {}", noun(kind)));
        (count > 0).then(|| format!("{others} {} affected earlier", harm::are(count, Tense::Past)))
    }

    fn of_one_object(&self, first: &IncidentMember<'_>) -> IncidentWords {
        let place = nodes::shared(&[first]).filter(|place| matches!(place, SharedPlace::Trait { .. }));
        let place = place.map(|place| self.place(&place, first).whole);
        let notes: Vec<_> = place.into_iter().chain(self.earlier(first.problem.object_kind)).collect();
        let reason = (!notes.is_empty()).then(|| notes.join("; "));
        let text = first.rendered.text.clone() + &after_semicolon(reason.as_deref());
        let quoted = Some(first.problem.id.clone());
        IncidentWords { text, quoted, headline: headline_of(first), reason, ..IncidentWords::default() }
    }

    /// Returns words such as `autoscaler drained 20 nodes of pool compute; 12 jobs cannot be placed, and 7 have nothing
    /// running`.
    fn of_cause(&self, cause: &ProblemCause) -> IncidentWords {
        let (jobs, others): (Vec<&IncidentMember<'_>>, Vec<_>) =
            self.current.iter().partition(|member| member.is_job());
        let mut text = cause.text.clone();
        if jobs.is_empty() {
            // That the nodes of a wave of drains were draining goes without saying.
            if self.tense() == Tense::Present {
                text += &format!("; {}", several(&others, Tense::Present));
            }
            let brief = brief_of_cause(&text, || several(&others, self.tense()));
            return IncidentWords { text, names: harm::names(&others), ..brief };
        }
        let were_all_changed = jobs.iter().all(|job| was_changed(job));
        let subject = |count| match &cause.operation {
            Some(operation) if were_all_changed && operation.objects == count => "all of them".to_owned(),
            Some(_) if were_all_changed => format!("{count} of them"),
            _ => counted(count, "job"),
        };
        let harm = AffectedJobs::of(&jobs);
        let earlier = after_semicolon(self.earlier(ProblemObject::Job).as_deref());
        text += &after_semicolon(harm.words(subject, self.tense()).as_deref());
        // After the size of an operation, "other jobs" would read as jobs outside it.
        let past = self.count_past(ProblemObject::Job);
        if past > 0 && self.group.leads.iter().all(|lead| was_changed(lead)) {
            text += &format!("; {past} {} no longer affected", harm::are(past, Tense::Present));
        } else {
            text += &earlier;
        }
        let only_harm = || harm.words(|count| counted(count, "job"), self.tense()).unwrap_or_default() + &earlier;
        let mut brief = brief_of_cause(&text, only_harm);
        brief.only_counts_jobs = !brief.names_cause && count_objects(&jobs) > harm::MAX_NAMED;
        let with_error: Vec<_> = jobs.iter().copied().filter(|job| job.error().is_some()).collect();
        let of_all = if count_objects(&with_error) == count_objects(&jobs) { &*with_error } else { &[] };
        // The problems of a few jobs are listed, and each says more than their error does.
        let example = with_error.iter().copied().min_by_key(|job| job.rank);
        let reason =
            if count_objects(&jobs) > harm::MAX_NAMED { harm::reason(&jobs, None, of_all, example) } else { None };
        let clauses: Vec<_> = reason.into_iter().chain(unexplained_failures(&jobs)).collect();
        brief.reason = joined(&clauses);
        brief.caveat = joined(&self.uncounted_harm(cause));
        let listed = if cause.operation.is_some() { &jobs } else { self.current };
        IncidentWords { text, names: harm::names(listed), ..brief }
    }

    /// Returns the clauses about the harm of a cause that the counts and times of an ended incident leave out.
    fn uncounted_harm(&self, cause: &ProblemCause) -> Vec<String> {
        let mut clauses = Vec::new();
        if self.tense() == Tense::Present {
            return clauses;
        }
        let counted: BTreeSet<_> = self.current.iter().map(|member| object_of(member.problem)).collect();
        let hit = self.cluster.hit_by.get(&cause.identity()).into_iter().flatten();
        let others = hit.filter(|problem| problem.is_outage() && !counted.contains(&object_of(problem)));
        let others = NameList::of(others.map(|problem| problem.object_name()));
        if !others.is_empty() {
            clauses.push(format!("it also hit jobs that are listed under other incidents: {others}"));
        }
        if cause.is_missed_heartbeat() {
            // The headline for nothing but lost allocations says this itself.
            if self.current.iter().any(|member| member.is_job() && !member.is_of(CheckFamily::LostAllocations)) {
                clauses.push("the lost allocations of system jobs are not counted".to_owned());
            }
            clauses.push(
                "the harm may have begun before Nomad missed the heartbeat, so the durations are lower bounds"
                    .to_owned(),
            );
        }
        clauses
    }

    /// Returns words such as `5 jobs that depend on store are crash-looping`, for a provider that has no problem, such
    /// as one that was stopped.
    fn of_dependants(&self, root: &str) -> IncidentWords {
        let count = count_objects(self.current);
        let harm = AffectedJobs::of(self.current).words_after(count, false, self.tense());
        let text = format!("{count} jobs that depend on {root} {}{harm}", harm::state(self.current, self.tense()));
        let example = self.current.iter().copied().find(|job| job.error().is_some());
        let reason =
            if count > harm::MAX_NAMED { harm::reason(self.current, None, self.current, example) } else { None };
        let names = harm::names(self.current);
        IncidentWords { headline: text.clone(), text, names, reason, ..IncidentWords::default() }
    }

    /// Returns words such as `22 nodes went down within 10 s (9 are still down): every node with datacenter = west`.
    fn of_many_objects(&self, leads: &[&'a IncidentMember<'a>]) -> IncidentWords {
        let objects: BTreeSet<_> = leads.iter().map(|lead| object_of(lead.problem)).collect();
        // A drain gives way to ineligibility, so an object can remain with another problem than the one that led.
        let mut remaining = BTreeMap::new();
        for member in self.current_leads.iter().chain(self.current) {
            remaining.entry(object_of(member.problem)).or_insert(*member);
        }
        let remaining: Vec<_> =
            remaining.into_iter().filter(|(key, _)| objects.contains(key)).map(|(_, member)| member).collect();
        let is_whole = remaining.len() == objects.len();
        let (subjects, tense) = if is_whole { (&*remaining, self.tense()) } else { (leads, Tense::Past) };
        let now = match self.down_now(&remaining) {
            Some(down) => down,
            None if is_whole => String::new(),
            None => still_affected(&remaining, objects.len()),
        };
        let traits = self.commonality(subjects, tense, &now);
        let jobs = AffectedJobs::of(self.current);
        let are_jobs = leads.iter().all(|lead| lead.is_job());
        let harm = if are_jobs {
            jobs.words_after(remaining.len(), !is_whole, self.tense())
        } else {
            after_semicolon(jobs.words(|count| counted(count, "job"), self.tense()).as_deref())
        };
        let SharedTraits { count, place, .. } = &traits;
        let text = format!("{count}{}{harm}", traits.whole_details());
        let harm = if are_jobs { harm + &jobs.missing_allocations().unwrap_or_default() } else { harm };
        // A place that is too long for the headline goes into the reason.
        let with_place = |place: &str| Some(format!("{count}: {place}{harm}")).filter(|text| fits_headline(text));
        let (headline, place) = match place {
            Some(place) => match with_place(&place.whole) {
                Some(headline) => (Some(headline), None),
                None => (with_place(&place.short), Some(&*place.whole)),
            },
            None => (None, None),
        };
        IncidentWords {
            text,
            names: harm::names(if remaining.is_empty() { leads } else { &remaining }),
            only_counts_jobs: are_jobs && headline.is_none() && !matches!(self.group.commonality, Commonality::Onset),
            headline: headline.unwrap_or_else(|| format!("{count}{harm}")),
            reason: harm::reason(subjects, place, traits.with_error, traits.example),
            ..IncidentWords::default()
        }
    }

    /// Returns words such as ` (5 are down now)`, for nodes that are flapping.
    fn down_now(&self, nodes: &[&IncidentMember<'_>]) -> Option<String> {
        let down = self.current.iter().filter(|member| member.problem.open && member.is_down()).count();
        let is_flapping = nodes.iter().any(|node| node.is_flapping());
        (down > 0 && is_flapping).then(|| format!(" ({down} {} down now)", harm::are(down, Tense::Present)))
    }

    /// Counts the `subjects`, and says what they have in common. `now` follows the count, and says how they stand now.
    fn commonality<'s>(&'s self, subjects: &'s [&'s IncidentMember<'s>], tense: Tense, now: &str) -> SharedTraits<'s> {
        let count = several(subjects, tense) + &sudden_loss(subjects) + now;
        let example = self.current_leads.iter().find(|lead| lead.is_job()).or(self.current_leads.first());
        let example = example.copied().unwrap_or(self.group.lead);
        let only_count = SharedTraits { count, place: None, with_error: &[], example: None };
        let leads = self.group.leads.as_slice();
        match &self.group.commonality {
            Commonality::Cause => SharedTraits { with_error: subjects, example: Some(example), ..only_count },
            Commonality::Error(place) => {
                let place = place.as_ref().map(|place| self.place(place, example));
                SharedTraits { place, with_error: leads, ..only_count }
            }
            Commonality::Place(place) => {
                SharedTraits { place: Some(self.place(place, example)), example: Some(example), ..only_count }
            }
            Commonality::Onset if example.is_node() => only_count,
            Commonality::Onset => {
                let pool = example.place().and_then(|place| place.pool.as_deref());
                let pool = pool.filter(|pool| !["", "default"].contains(pool)).map(|pool| format!(" in pool {pool}"));
                let onsets = leads
                    .iter()
                    .map(|lead| lead.first_failure().map(|stage| stage.since).unwrap_or(lead.problem.since));
                let jobs = counted(count_objects(subjects), "job");
                let count = format!("{jobs}{} began to fail{}{now}", pool.unwrap_or_default(), within(onsets));
                SharedTraits { count, with_error: leads, ..only_count }
            }
        }
    }

    fn place(&self, place: &SharedPlace, example: &IncidentMember<'_>) -> PlaceWords {
        let [whole, short] = match place {
            SharedPlace::Node(name) => [name, name].map(|name| format!("only on node {name}")),
            SharedPlace::Trait { texts, spread } => [first_of(texts, 3), texts.first().cloned().unwrap_or_default()]
                .map(|traits| self.nodes_with(&traits, *spread, example)),
        };
        PlaceWords { whole, short }
    }

    fn nodes_with(&self, traits: &str, spread: TraitSpread, example: &IncidentMember<'_>) -> String {
        let affected = spread.affected;
        let nodes = spread.nodes;
        match (example.is_job(), spread.is_all()) {
            (true, true) => format!("only on the {nodes} nodes with {traits}"),
            // A problem forgets the nodes of an attempt that Nomad has moved on from.
            (true, false) => format!("only on the {nodes} nodes with {traits}, on at least {affected} of them"),
            (false, true) if self.has_every_such_problem(example) => format!("every node with {traits}, and no other"),
            (false, true) => format!("every node with {traits}"),
            (false, false) => format!("{affected} of the {nodes} nodes with {traits}"),
        }
    }

    /// Returns true if all leading nodes have an open problem like `example`, and no other node has.
    fn has_every_such_problem(&self, example: &IncidentMember<'_>) -> bool {
        let check = &example.problem.check;
        let alike = self.current.iter().filter(|member| member.problem.open && member.problem.check == *check).count();
        alike == count_objects(&self.group.leads) && self.cluster.open_checks.get(check) == Some(&alike)
    }
}

/// Returns a clause for the jobs that an incident's cause has hit, and whose tasks then failed for an unknown reason.
fn unexplained_failures(jobs: &[&IncidentMember<'_>]) -> Option<String> {
    let unexplained = jobs.iter().filter(|job| {
        harm::fails(job) && job.rendered.attributions().first().is_some_and(|main| main.is_unexplained_stage())
    });
    let names = NameList::of(unexplained.map(|job| job.problem.object_name()));
    (!names.is_empty()).then(|| format!("it is unknown why the tasks of {names} failed"))
}

fn headline_of(member: &IncidentMember<'_>) -> String {
    member.rendered.account(Audience::Person { today: None, cites_entries: true }).headline.to_string()
}

fn after_semicolon(clause: Option<&str>) -> String {
    clause.map(|clause| format!("; {clause}")).unwrap_or_default()
}

/// `text` begins with the cause. If it is too long, the headline has only the harm, and the cause gets its own line.
fn brief_of_cause(text: &str, only_harm: impl FnOnce() -> String) -> IncidentWords {
    let names_cause = fits_headline(text);
    let headline = if names_cause { text.to_owned() } else { only_harm() };
    IncidentWords { headline, names_cause, ..IncidentWords::default() }
}

/// Returns true if a headline may begin with this cause, which makes it the cause in every reader's mind.
fn can_lead(cause: &ProblemCause, lead: &IncidentMember<'_>) -> bool {
    // The symptom of one updated job, or of a volume, says more than the act does.
    let is_plain_act = cause.through.is_none()
        && cause.version.is_none()
        && ![ProblemObject::Volume, ProblemObject::Plugin].contains(&lead.problem.object_kind);
    cause.is_proven() && (cause.operation.is_some() || is_plain_act)
}

/// Returns true if the job is one of those that an operation updated or stopped.
fn was_changed(job: &IncidentMember<'_>) -> bool {
    let Some((operation, act)) = job.operation.zip(job.problem.cause.as_ref().and_then(|cause| cause.act.as_ref()))
    else {
        return false;
    };
    matches!(operation.kind, OperationKind::JobChange { .. } | OperationKind::Stops { .. })
        && matches!(&act.object, ChangedObject::Job(key) if job_name(key) == job.problem.object_name())
}

/// Returns words such as `20 jobs cannot start`.
fn several(members: &[&IncidentMember<'_>], tense: Tense) -> String {
    let count = count_objects(members);
    let objects = counted_objects(members);
    let flapping: Vec<_> = members.iter().copied().filter(|member| member.is_flapping()).collect();
    match count_objects(&flapping) {
        flapping if (1..count).contains(&flapping) && members.iter().all(|member| member.is_silence()) => {
            format!("{objects} went down, {flapping} of them again and again")
        }
        _ => format!("{objects} {}", harm::state(members, tense)),
    }
}

/// Returns words such as ` (9 are still down)` or ` (20 still fail, and 10 no longer do)`. `all` counts the objects
/// that were ever affected.
fn still_affected(remaining: &[&IncidentMember<'_>], all: usize) -> String {
    let state = match remaining.len() {
        0 => return " (none is still affected)".to_owned(),
        _ if remaining.iter().all(|member| member.is_down()) => "down",
        _ if remaining.iter().all(|member| member.is_flapping()) => "flapping",
        count @ 2.. if remaining.iter().all(|member| harm::fails(member)) => {
            let past = all.saturating_sub(count);
            return format!(" ({count} still fail, and {past} no longer {})", if past == 1 { "does" } else { "do" });
        }
        _ => "affected",
    };
    format!(" ({} {} still {state})", remaining.len(), harm::are(remaining.len(), Tense::Present))
}

/// Says how quickly nodes went down, if that is what happened to them all.
fn sudden_loss(members: &[&IncidentMember<'_>]) -> String {
    if members.iter().all(|member| member.is_down()) {
        within(members.iter().map(|member| member.problem.since))
    } else {
        String::new()
    }
}

/// Returns words such as ` within 10 s`, or nothing if these moments are far apart or have no times.
fn within(moments: impl Iterator<Item = Mark>) -> String {
    let moments: Vec<_> = moments.collect();
    // A moment without a time sorts first, and is within no limit.
    let Some(&first) = moments.iter().min_by_key(|at| at.time) else { return String::new() };
    let last = moments.iter().copied().max_by_key(|at| at.time).unwrap_or(first);
    match last.since(first) {
        Some(..=SECOND) => " within a second".to_owned(),
        Some(nanos) if last.is_within(SUDDEN_LOSS, first) => format!(" within {}", time_bound(nanos)),
        _ => String::new(),
    }
}
