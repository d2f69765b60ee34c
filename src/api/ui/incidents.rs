//! Converts a diagnosis to the JSON that the web UI's panel of incidents shows, with links to the pages of jobs and
//! nodes.

use std::collections::{BTreeMap, BTreeSet};

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use serde::Serialize;

use crate::doctor::{
    CauseAttribution, DoctorReport, Incident, JobCondition, Mark, Problem, ProblemObject, ProblemSeverity, ProblemView,
    ViewClock,
};
use crate::fsm::id::Id;
use crate::fsm::state::State;
use crate::render::text::visible;
use crate::replay::Replay;
use crate::rows::{LogBodies, StateRow};
use crate::run::diagnosis::ClusterDiagnosis;
use crate::types::Index;

/// A page gets at most this many incidents.
const MAX_INCIDENTS: usize = 200;
/// A page gets at most this many problems, links, repairs and hints for each incident.
const MAX_PER_INCIDENT: usize = 100;

/// The characters to escape in one segment of a URL's path.
const SEGMENT: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'_').remove(b'.');

/// What `doctor` says of the cluster, a job or a node at one moment.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct PageDiagnosis {
    /// False if a problem could hide in missing or unreadable entries.
    complete: bool,
    /// True if `doctor` calls the job or node healthy.
    healthy: bool,
    /// A sentence about the state of the job or node, apart from its problems.
    summary: Option<String>,
    /// The closing sentences of the answer, which include the moment and any doubt about the evidence.
    totals: String,
    open_incidents: usize,
    incidents: Vec<PageIncident>,
    /// The worst open problem of every job and node, by the path of its page. It is never shortened.
    worst_problems: BTreeMap<String, WorstProblem>,
}

#[derive(Serialize)]
struct WorstProblem {
    severity: ProblemSeverity,
    text: String,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct PageIncident {
    #[serde(flatten)]
    description: PageDescription,
    /// The start of the incident, if its headline is about a problem that began later.
    earlier_start: Option<PageMoment>,
    /// When the cause happened, if the headline names it.
    cause_at: Option<PageMoment>,
    part_of: Option<String>,
    members: Shortened<PageDescription>,
    /// The jobs and nodes that have the problems, and then the nodes on which the problems show.
    objects: Shortened<PageLink>,
    next: Option<String>,
    repairs: Shortened<String>,
    /// The note of each of the `repairs`, in the same order.
    repair_notes: Shortened<Option<String>>,
    hints: Shortened<String>,
}

/// The description of an incident, or of one of its problems.
#[derive(Serialize)]
struct PageDescription {
    severity: ProblemSeverity,
    headline: String,
    reason: Option<String>,
    length: Option<String>,
    since: PageMoment,
    attributions: Vec<PageAttribution>,
    /// The path of the page of its job or node.
    page: Option<String>,
}

#[derive(Serialize)]
struct PageAttribution {
    /// The sentence about the cause, without a full stop.
    sentence: String,
    at: Option<PageMoment>,
}

#[derive(Serialize)]
struct PageMoment {
    index: Index,
    text: String,
}

#[derive(Serialize)]
struct PageLink {
    name: String,
    page: String,
}

/// The first [`MAX_PER_INCIDENT`] items of a list, and the number of items that were left out.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Shortened<T> {
    items: Vec<T>,
    left_out: usize,
}

impl<T> Shortened<T> {
    fn of<S>(all: impl ExactSizeIterator<Item = S>, convert: impl FnMut(S) -> T) -> Self {
        let left_out = all.len().saturating_sub(MAX_PER_INCIDENT);
        Shortened { items: all.take(MAX_PER_INCIDENT).map(convert).collect(), left_out }
    }
}

impl PageDiagnosis {
    /// Converts a diagnosis. `replay` must be at the moment of that diagnosis.
    pub(super) fn new(diagnosis: &ClusterDiagnosis, replay: &Replay) -> Self {
        let report = &diagnosis.report;
        let layout =
            PageLayout { clock: report.clock(), state: replay.state(), bodies: LogBodies::of(&replay.evidence) };
        let incidents = report.incidents(true);
        PageDiagnosis {
            complete: report.complete,
            healthy: report.answer.healthy_since.is_some()
                && report.answer.condition.is_none_or(|condition| condition == JobCondition::Healthy),
            summary: report.answer.summary.as_ref().map(|summary| format!("{}.", visible(summary))),
            totals: totals(diagnosis),
            open_incidents: incidents.len(),
            incidents: incidents.iter().take(MAX_INCIDENTS).map(|incident| layout.incident(incident, report)).collect(),
            worst_problems: worst_problems(&report.problems),
        }
    }
}

fn worst_problems(problems: &[Problem]) -> BTreeMap<String, WorstProblem> {
    let mut open: Vec<_> = problems.iter().filter(|problem| problem.open).collect();
    // Errors sort before warnings, and the first problem of each page is kept.
    open.sort_by_key(|problem| !problem.is_open_error());
    let mut worst = BTreeMap::new();
    for problem in open {
        if let Some(page) = page_of(problem) {
            worst
                .entry(page)
                .or_insert_with(|| WorstProblem { severity: problem.severity, text: printable(&problem.text) });
        }
    }
    worst
}

fn totals(ClusterDiagnosis { report, unlisted, .. }: &ClusterDiagnosis) -> String {
    let mut words = format!("{} at {}.", report.outcome_words(*unlisted), report.at.words(None));
    if let Some(ended) = report.totals().ended_words() {
        words += &format!(" {ended}.");
    }
    if let Some(doubt) = report.doubt_words() {
        words += &format!(" {doubt}");
    }
    words
}

struct PageLayout<'r> {
    clock: ViewClock,
    state: &'r State,
    bodies: LogBodies<'r>,
}

impl PageLayout<'_> {
    fn incident(&self, incident: &Incident<'_>, report: &DoctorReport) -> PageIncident {
        let mut view = incident.view(self.clock);
        view.shorten(report);
        let since = view.period.since;
        let attributions = if view.cause_in_headline.is_some() { &[][..] } else { &view.attributions };
        let description = PageDescription {
            severity: view.severity,
            headline: printable(&view.headline.to_string()),
            reason: view.reason.as_deref().map(printable),
            length: view.period.length_words(),
            since: self.moment(since),
            attributions: self.attributions(attributions),
            page: view.lead.and_then(page_of).or_else(|| incident.problems.iter().copied().find_map(page_of)),
        };
        PageIncident {
            description,
            earlier_start: view.earlier_start.map(|start| self.moment(start)),
            cause_at: view.cause_in_headline.filter(|at| at.index != since.index).map(|at| self.moment(at)),
            part_of: view.part_of.as_deref().map(printable),
            members: Shortened::of(view.members(), |member| self.member(&member)),
            objects: self.objects(&incident.problems),
            next: view.next.map(printable),
            repairs: Shortened::of(view.repairs.iter(), |repair| printable(&repair.command)),
            repair_notes: Shortened::of(view.repairs.iter(), |repair| repair.note.as_deref().map(printable)),
            hints: Shortened::of(view.hints.iter(), |hint| printable(&hint.to_string())),
        }
    }

    fn member(&self, view: &ProblemView<'_>) -> PageDescription {
        PageDescription {
            severity: view.problem.severity,
            headline: printable(&view.headline.to_string()),
            reason: view.reason.as_deref().map(printable),
            length: view.period.length_words(),
            since: self.moment(view.period.since),
            attributions: self.attributions(&view.attributions),
            page: page_of(view.problem),
        }
    }

    fn attributions(&self, attributions: &[CauseAttribution<'_>]) -> Vec<PageAttribution> {
        let convert = |attribution: &CauseAttribution<'_>| {
            let words = attribution.words(self.clock.today);
            PageAttribution { sentence: printable(&words.sentence), at: words.at.map(|at| self.moment(at)) }
        };
        attributions.iter().map(convert).collect()
    }

    fn moment(&self, mark: Mark) -> PageMoment {
        PageMoment { index: mark.index, text: mark.words(self.clock.today) }
    }

    /// Returns links to the jobs and nodes that have the problems, and then to the nodes on which the problems show.
    fn objects(&self, problems: &[&Problem]) -> Shortened<PageLink> {
        let mut links = Vec::new();
        let mut linked_pages = BTreeSet::new();
        for problem in problems {
            if let Some(page) = page_of(problem)
                && linked_pages.insert(page.clone())
            {
                let kind = if problem.object_kind == ProblemObject::Node { "node " } else { "" };
                links.push(PageLink { name: format!("{kind}{}", problem.object_name()), page });
            }
        }
        let nodes: BTreeSet<_> = problems.iter().flat_map(|problem| &problem.evidence.nodes).collect();
        for id in nodes {
            let page = node_page(id);
            if let Some(name) = node_name(&Id::new(id), self.state, &self.bodies)
                && linked_pages.insert(page.clone())
            {
                links.push(PageLink { name: format!("node {name}"), page });
            }
        }
        Shortened::of(links.into_iter(), |link| PageLink { name: printable(&link.name), ..link })
    }
}

/// Returns the name of a node, or `None` if the state lacks the node or its row cannot be read.
pub(super) fn node_name(id: &Id, state: &State, bodies: &LogBodies<'_>) -> Option<String> {
    Some(StateRow::Node(state.node(id)?.clone()).build(bodies).ok()?.text("Name").to_owned())
}

/// Escapes the control characters and invisible characters in a text.
fn printable(text: &str) -> String {
    visible(text).into()
}

/// Returns the path of the web UI's page for the job or node that has a problem.
fn page_of(problem: &Problem) -> Option<String> {
    match problem.object_kind {
        ProblemObject::Job => {
            let namespace = problem.namespace.as_deref().unwrap_or("default");
            let [job, namespace] = [&*problem.object, namespace].map(|name| utf8_percent_encode(name, SEGMENT));
            Some(format!("/ui/jobs/{job}@{namespace}"))
        }
        ProblemObject::Node => problem.evidence.nodes.first().map(|id| node_page(id)),
        _ => None,
    }
}

fn node_page(id: &str) -> String {
    format!("/ui/clients/{}", utf8_percent_encode(id, SEGMENT))
}
