//! Incidents and their problems in words, on as few lines as they allow.

use jiff::Timestamp;
use raftscope::doctor::{
    CauseAttribution, DoctorReport, Incident, Mark, Problem, ProblemCause, ProblemObject, ProblemSeverity,
};
use raftscope::render::text::{visible, wrapped};
use raftscope::render::{Style, Tone, table};
use raftscope::words::times::{self, TimeStyle};
use raftscope::words::{self, counted};

use crate::cli::terminal;

/// Longer lines are hard to read.
const LONGEST: usize = 110;
/// Without `--all`, an incident lists up to `PER_INCIDENT` problems. If it has more, it lists up to `NAMES` names
/// instead.
const PER_INCIDENT: usize = 4;
const NAMES: usize = 3;
/// If the terminal is too short for any layout, `IN_FULL` incidents keep their causes. Up to `HEADLINES` more get a
/// headline.
const IN_FULL: usize = 3;
const HEADLINES: usize = 12;

/// How much is said of an incident.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Detail {
    /// No suggested command, no further problems, and no empty line.
    Short,
    Usual,
    /// Every problem.
    All,
}

pub struct ProblemText<'t> {
    report: &'t DoctorReport,
    style: &'t Style,
    /// Other times need no date and zone if they have those of this one.
    reference: Option<Timestamp>,
    pub text: String,
}

impl<'t> ProblemText<'t> {
    pub fn new(report: &'t DoctorReport, style: &'t Style) -> Self {
        ProblemText { report, style, reference: report.at.time, text: String::new() }
    }

    /// For output that has no totals, which would give the date and the zone.
    pub fn with_full_times(self) -> Self {
        ProblemText { reference: None, ..self }
    }

    pub fn open(&mut self, all: bool) {
        const TOTALS_AND_PROMPT: usize = 3;
        let incidents = self.report.incidents(true);
        let height = terminal::height().filter(|_| !all && self.style.width.is_some());
        let start = self.text.len();
        let fits = |text: &str| height.is_none_or(|height| text.lines().count() + TOTALS_AND_PROMPT <= height);
        incidents.iter().for_each(|incident| self.incident(incident, if all { Detail::All } else { Detail::Usual }));
        let most = incidents.len().min(height.unwrap_or(0));
        for in_full in (1..=most).rev().chain([IN_FULL.min(incidents.len())]) {
            if fits(&self.text) {
                break;
            }
            self.text.truncate(start);
            let (first, rest) = incidents.split_at(in_full);
            first.iter().for_each(|incident| self.incident(incident, Detail::Short));
            if !rest.is_empty() {
                self.heading("Also open (--all has the causes):");
            }
            self.headlines(rest, "--all");
        }
    }

    /// The open problems of a report that has only those that have changed.
    pub fn news(&mut self) {
        self.report.incidents(true).iter().for_each(|incident| self.incident(incident, Detail::Usual));
    }

    fn heading(&mut self, words: &str) {
        self.text += &table::painted(words, Tone::Heading, self.style.color);
        self.text.push('\n');
    }

    /// One line for each incident; `more` is what to type for the rest.
    pub fn headlines(&mut self, incidents: &[Incident<'_>], more: &str) {
        for incident in incidents.iter().take(HEADLINES) {
            let Some(first) = incident.problems.first() else { continue };
            let text = if incident.is_whole { incident.text } else { &first.text };
            self.signed(0, worst(incident).unwrap_or(first), text);
        }
        let rest: Vec<&Problem> = incidents.iter().skip(HEADLINES).flat_map(|i| i.problems.iter().copied()).collect();
        if !rest.is_empty() {
            self.line(2, &format!("and {}; see {more}", summary(&rest)));
        }
        if !incidents.is_empty() {
            self.text.push('\n');
        }
    }

    pub fn resolved(&mut self) {
        let incidents = self.report.incidents(false);
        if !incidents.is_empty() {
            self.heading("Ended:");
        }
        incidents.iter().for_each(|incident| self.incident(incident, Detail::All));
    }

    fn incident(&mut self, incident: &Incident<'_>, detail: Detail) {
        let (Some(worst), Some((first, others))) = (worst(incident), incident.problems.split_first()) else { return };
        let is_one_object =
            others.iter().all(|other| (&other.namespace, &other.object) == (&first.namespace, &first.object));
        if is_one_object || (!incident.is_whole && others.len() < PER_INCIDENT) {
            let is_all_of_it = incident.is_whole && incident.objects == 1 && first.open;
            self.signed(0, worst, &if is_all_of_it { incident.text.to_owned() } else { headline(first) });
            self.line(2, &self.span(first));
            let attributions = first.attributions();
            attributions.iter().for_each(|attribution| self.attribution(2, attribution));
            for other in others.iter().filter(|_| detail != Detail::Short) {
                self.member(other, &attributions);
            }
            if incident.objects > 1 && !incident.is_whole && first.open {
                self.line(2, &format!("Part of an incident: {}.", incident.text));
            }
        } else {
            self.shared(incident, worst, detail);
        }
        if detail != Detail::Short {
            self.commands(incident, detail);
        }
    }

    /// An incident of several objects.
    fn shared(&mut self, incident: &Incident<'_>, worst: &Problem, detail: Detail) {
        let is_listed = detail == Detail::All || (detail == Detail::Usual && incident.problems.len() <= PER_INCIDENT);
        let lead = if incident.open && !worst.open { "Earlier problems of an open incident: " } else { "" };
        self.signed(0, worst, &format!("{lead}{}", incident.text));
        let names = if is_listed { String::new() } else { format!(": {}", words::first_of(incident.names, NAMES)) };
        let since = incident.cause.filter(|_| incident.names_cause).map_or(incident.since, ProblemCause::at);
        self.line(2, &format!("{} {}{names}", if incident.names_cause { "at" } else { "since" }, self.mark(since)));
        let attributions = incident.attributions();
        for attribution in attributions.iter().filter(|one| !incident.names_cause && !one.is_unknown()) {
            self.attribution(2, attribution);
        }
        // The heading can be the sentence of the first problem.
        let members = incident
            .problems
            .iter()
            .filter(|problem| is_listed && (!problem.open || incident.quoted != Some(&problem.id)));
        members.for_each(|problem| self.member(problem, &attributions));
    }

    /// Prints a problem under a heading that has already printed the attributions `known`.
    fn member(&mut self, problem: &Problem, known: &[CauseAttribution<'_>]) {
        self.signed(2, problem, &format!("{} ({})", headline(problem), self.span(problem)));
        for attribution in problem.attributions().iter().filter(|own| own.adds_to(known)) {
            self.attribution(4, attribution);
        }
    }

    fn attribution(&mut self, indent: usize, attribution: &CauseAttribution<'_>) {
        let words = attribution.words(self.reference);
        let at = words.at.map(|at| format!(" ({})", self.mark(at))).unwrap_or_default();
        self.line(indent, &format!("{}{at}.", words.sentence));
    }

    /// Prints the suggested command of an incident, and the repairs of its problems.
    fn commands(&mut self, incident: &Incident<'_>, detail: Detail) {
        let repairs = incident.repairs();
        if let Some(next) = incident.next_command().filter(|next| !repairs.contains(next)) {
            self.command("Next", next, Tone::Dim);
        }
        let shown = if detail == Detail::All { repairs.len() } else { PER_INCIDENT };
        for repair in repairs.iter().take(shown) {
            self.command("Repair", repair, Tone::Plain);
        }
        if let more @ 1.. = repairs.len().saturating_sub(shown) {
            self.line(2, &format!("and {}; see --all", counted(more, "more repair")));
        }
        self.text.push('\n');
    }

    /// Commands are copied, so they are not wrapped.
    fn command(&mut self, label: &str, command: &str, tone: Tone) {
        self.text += &table::painted(&format!("  {label}: {}", visible(command)), tone, self.style.color);
        self.text.push('\n');
    }

    /// `2 incidents with 3 errors and 1 warning`; `None` if no problem is open.
    pub fn open_count(&self) -> Option<String> {
        let open = self.report.problems.iter().filter(|problem| problem.open).count();
        let problems = match self.report.problems.iter().filter(|problem| problem.is_open_error()).count() {
            _ if open == 0 => return None,
            0 => counted(open, "warning"),
            errors if errors == open => counted(open, "error"),
            errors => format!("{} and {}", counted(errors, "error"), counted(open - errors, "warning")),
        };
        let incidents = self.report.incidents(true).len();
        Some(if incidents < open { format!("{} with {problems}", counted(incidents, "incident")) } else { problems })
    }

    /// `unlisted` open problems do not match the filter or exceed the limit.
    pub fn totals(&mut self, unlisted: usize, all: bool) {
        let DoctorReport { problems, complete, at, .. } = self.report;
        let open = problems.iter().filter(|problem| problem.open).count();
        let mut words = match self.open_count() {
            Some(count) => count,
            None if !complete => "Nothing was found".to_owned(),
            None if unlisted > 0 => "No matching problem is open".to_owned(),
            None => "No problem is open".to_owned(),
        };
        let time = at.time.map(|time| format!("{}, ", TimeStyle::Full.of(time))).unwrap_or_default();
        words += &format!(" at {time}entry {}.", at.index);
        if unlisted > 0 {
            words += &format!(" Not listed: {}.", counted(unlisted, "open problem"));
        }
        if problems.len() > open && !all {
            words += &format!(" {} ended; see --all.", counted(problems.len() - open, "earlier problem"));
        }
        if !complete {
            words += " Part of the evidence is missing or unreadable, so a problem could hide there.";
        }
        self.line(0, &words);
    }

    /// `for 2 min, since 00:41:07, entry 232`.
    fn span(&self, problem: &Problem) -> String {
        let at_least = if problem.since.or_earlier { "at least " } else { "" };
        let lasted = problem.duration().filter(|_| !problem.since.or_earlier || problem.seconds > Some(0));
        let lasted = lasted.map(|lasted| format!("for {at_least}{lasted}, ")).unwrap_or_default();
        match problem.until {
            Some(until) => format!("{lasted}from {}, until {}", self.mark(problem.since), self.mark(until)),
            None => format!("{lasted}since {}", self.mark(problem.since)),
        }
    }

    /// The date appears only if it is not that of the last entry.
    fn mark(&self, Mark { index, time, or_earlier }: Mark) -> String {
        let time = time.map(|time| format!("{}, ", times::beside(time, self.reference))).unwrap_or_default();
        format!("{time}entry {index}{}", if or_earlier { " or earlier" } else { "" })
    }

    fn signed(&mut self, indent: usize, problem: &Problem, words: &str) {
        let (sign, tone) = match problem.severity {
            _ if !problem.open => ("-", Tone::Dim),
            ProblemSeverity::Error => ("✗", Tone::Bad),
            ProblemSeverity::Warning => ("!", Tone::Doubtful),
        };
        let at = self.text.len() + indent;
        self.line(indent + 2, words);
        if self.text.len() > at {
            self.text.replace_range(at..=at, &table::painted(sign, tone, self.style.color));
        }
    }

    /// Piped output is not wrapped, so that `grep` finds whole sentences.
    fn line(&mut self, indent: usize, words: &str) {
        let width = self.style.width.map(|width| width.min(LONGEST).saturating_sub(indent).max(20));
        for line in wrapped(&visible(words), width) {
            self.text += &format!("{:indent$}{line}\n", "");
        }
    }
}

/// The mark keeps an ended problem that is worded in the present tense from reading as open.
fn headline(problem: &Problem) -> String {
    if problem.open || problem.is_in_past_tense() {
        problem.text.clone()
    } else {
        format!("[resolved] {}", problem.text)
    }
}

fn worst<'p>(incident: &Incident<'p>) -> Option<&'p Problem> {
    incident.problems.iter().copied().min_by_key(|problem| problem.severity)
}

/// `2 problems of prod/cache`, `397 problems of 199 jobs`.
fn summary(problems: &[&Problem]) -> String {
    let mut names: Vec<String> = problems.iter().map(|problem| problem.object_name()).collect();
    names.sort();
    names.dedup();
    let noun = if problems.iter().all(|problem| problem.object_kind == ProblemObject::Job) { "job" } else { "object" };
    let owners = if names.len() <= 3 { names.join(", ") } else { counted(names.len(), noun) };
    format!("{} of {owners}", counted(problems.len(), "problem"))
}
