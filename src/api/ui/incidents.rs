//! Lays out the views of incidents for a page, and links them to the pages of their jobs and nodes.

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

/// A page gets at most this many incidents, and this many problems, links and repairs of each.
const MAX_INCIDENTS: usize = 200;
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
    /// What is true of the job or node apart from its problems.
    summary: Option<String>,
    /// The sentences that end the answer, among them the moment and any doubt about the evidence.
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
    account: PageAccount,
    /// The start of the incident, if its headline is about a problem that began later.
    earlier_start: Option<PageMoment>,
    /// When the cause happened, if the headline names it.
    cause_at: Option<PageMoment>,
    part_of: Option<String>,
    members: Shortened<PageAccount>,
    /// The jobs and nodes that have the problems, and then the nodes on which the problems show.
    objects: Shortened<PageLink>,
    next: Option<String>,
    repairs: Shortened<String>,
    /// The note of each of the `repairs`, in the same order.
    repair_notes: Shortened<Option<String>>,
    hints: Shortened<String>,
}

/// What is said of an incident, or of one of its problems.
#[derive(Serialize)]
struct PageAccount {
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
    /// It has no full stop.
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

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Shortened<T> {
    items: Vec<T>,
    left_out: usize,
}

impl<T> Shortened<T> {
    fn of<S>(all: impl ExactSizeIterator<Item = S>, shown: impl FnMut(S) -> T) -> Self {
        let left_out = all.len().saturating_sub(MAX_PER_INCIDENT);
        Shortened { items: all.take(MAX_PER_INCIDENT).map(shown).collect(), left_out }
    }
}

impl PageDiagnosis {
    /// `replay` is at the moment of the diagnosis.
    pub(super) fn new(diagnosis: &ClusterDiagnosis, replay: &Replay) -> Self {
        let report = &diagnosis.report;
        let layout =
            PageLayout { clock: report.clock(), state: replay.state(), bodies: LogBodies::of(&replay.evidence) };
        let incidents = report.incidents(true);
        PageDiagnosis {
            complete: report.complete,
            healthy: report.answer.healthy_since.is_some()
                && report.answer.condition.is_none_or(|it| it == JobCondition::Healthy),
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
    open.sort_by_key(|problem| !problem.is_open_error());
    let mut worst = BTreeMap::new();
    for problem in open {
        if let Some(page) = page_of(problem) {
            worst
                .entry(page)
                .or_insert_with(|| WorstProblem { severity: problem.severity, text: shown(&problem.text) });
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
        let account = PageAccount {
            severity: view.severity,
            headline: shown(&view.headline.to_string()),
            reason: view.reason.as_deref().map(shown),
            length: view.period.length(),
            since: self.moment(since),
            attributions: self.attributions(attributions),
            page: view.lead.into_iter().chain(incident.problems.iter().copied()).find_map(page_of),
        };
        PageIncident {
            account,
            earlier_start: view.earlier_start.map(|start| self.moment(start)),
            cause_at: view.cause_in_headline.filter(|at| at.index != since.index).map(|at| self.moment(at)),
            part_of: view.part_of.as_deref().map(shown),
            members: Shortened::of(view.members(), |member| self.member(&member)),
            objects: self.objects(&incident.problems),
            next: view.next.map(shown),
            repairs: Shortened::of(view.repairs.iter(), |repair| shown(&repair.command)),
            repair_notes: Shortened::of(view.repairs.iter(), |repair| repair.note.as_deref().map(shown)),
            hints: Shortened::of(view.hints.iter(), |hint| shown(&hint.to_string())),
        }
    }

    fn member(&self, view: &ProblemView<'_>) -> PageAccount {
        PageAccount {
            severity: view.problem.severity,
            headline: shown(&view.headline.to_string()),
            reason: view.reason.as_deref().map(shown),
            length: view.period.length(),
            since: self.moment(view.period.since),
            attributions: self.attributions(&view.attributions),
            page: page_of(view.problem),
        }
    }

    fn attributions(&self, attributions: &[CauseAttribution<'_>]) -> Vec<PageAttribution> {
        let words = attributions.iter().map(|attribution| attribution.words(self.clock.today));
        words.map(|it| PageAttribution { sentence: shown(&it.sentence), at: it.at.map(|at| self.moment(at)) }).collect()
    }

    fn moment(&self, mark: Mark) -> PageMoment {
        PageMoment { index: mark.index, text: mark.words(self.clock.today) }
    }

    fn objects(&self, problems: &[&Problem]) -> Shortened<PageLink> {
        let owners = problems.iter().filter_map(|problem| {
            let kind = if problem.object_kind == ProblemObject::Node { "node " } else { "" };
            Some(PageLink { name: format!("{kind}{}", problem.object_name()), page: page_of(problem)? })
        });
        let nodes: BTreeSet<_> = problems.iter().flat_map(|problem| &problem.evidence.nodes).collect();
        let nodes = nodes.into_iter().filter_map(|id| {
            let name = node_name(&Id::new(id), self.state, &self.bodies)?;
            Some(PageLink { name: format!("node {name}"), page: node_page(id) })
        });
        let mut pages = BTreeSet::new();
        let links: Vec<_> = owners.chain(nodes).filter(|link| pages.insert(link.page.clone())).collect();
        Shortened::of(links.into_iter(), |link| PageLink { name: shown(&link.name), ..link })
    }
}

/// `None` if the state lacks the node, or its row cannot be read.
pub(super) fn node_name(id: &Id, state: &State, bodies: &LogBodies<'_>) -> Option<String> {
    Some(StateRow::Node(state.node(id)?.clone()).build(bodies).ok()?.text("Name").to_owned())
}

fn shown(text: &str) -> String {
    visible(text).into()
}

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
