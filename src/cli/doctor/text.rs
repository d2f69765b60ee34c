//! Problems in words, on as few lines as they allow.

use jiff::Timestamp;
use raftscope::doctor::{DoctorReport, Incident, Mark, Problem, ProblemCause, ProblemObject, ProblemSeverity};
use raftscope::render::text::{visible, wrapped};
use raftscope::render::{Style, Tone, table};

use crate::cli::terminal;
use raftscope::words::times::{self, TimeStyle};

/// Longer lines are hard to read.
const LONGEST: usize = 110;
/// Without `--all`, so many problems are listed under one cause.
const PER_CAUSE: usize = 4;
/// On a terminal that is too short, so many incidents stay in full, and so many more get a headline.
const IN_FULL: usize = 3;
const HEADLINES: usize = 12;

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
        let incidents = self.report.incidents(true);
        let height = terminal::height().filter(|_| !all && self.style.width.is_some());
        let start = self.text.len();
        for in_full in (0..=incidents.len().min(height.unwrap_or(usize::MAX))).rev() {
            self.text.truncate(start);
            let (first, rest) = incidents.split_at(in_full);
            first.iter().for_each(|incident| self.incident(incident, if all { usize::MAX } else { PER_CAUSE }));
            if !rest.is_empty() {
                self.heading("Also open (--all has the causes):");
            }
            self.headlines(rest, "--all");
            const TOTALS_AND_PROMPT: usize = 3;
            if in_full <= IN_FULL || height.is_none_or(|height| self.text.lines().count() + TOTALS_AND_PROMPT <= height)
            {
                break;
            }
        }
    }

    fn heading(&mut self, words: &str) {
        self.text += &table::painted(words, Tone::Heading, self.style.color);
        self.text.push('\n');
    }

    /// One line for each incident; `more` is what to type for the rest.
    pub fn headlines(&mut self, incidents: &[Incident<'_>], more: &str) {
        for incident in incidents.iter().take(HEADLINES) {
            let Some((first, others)) = incident.problems.split_first() else { continue };
            let others = if others.is_empty() { String::new() } else { format!("; also {}", summary(others)) };
            self.signed(0, worst(incident).unwrap_or(first), &format!("{}{others}", first.text));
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
        incidents.iter().for_each(|incident| self.incident(incident, usize::MAX));
    }

    fn incident(&mut self, incident: &Incident<'_>, most: usize) {
        let Some(worst) = worst(incident) else { return };
        let Some(cause) = incident.cause.filter(|_| incident.problems.len() > 1) else { return self.problem(worst) };
        self.signed(0, worst, &self.cause(cause));
        let (shown, rest) = incident.problems.split_at(incident.problems.len().min(most));
        for problem in shown {
            self.signed(2, problem, &format!("{} ({})", headline(problem), self.span(problem)));
        }
        if !rest.is_empty() {
            self.line(4, &format!("and {}; see --all", summary(rest)));
        }
        self.next(worst);
    }

    fn problem(&mut self, problem: &Problem) {
        self.signed(0, problem, &headline(problem));
        let cause = match &problem.cause {
            Some(cause) if problem.check == Problem::WRONG_COUNT => format!("The cause: {}.", cause.text),
            Some(cause) if cause.index == problem.since.index => format!("It began when {}.", cause.text),
            Some(cause) => format!("Before that, {}.", self.cause(cause)),
            None => "The cause is unknown.".to_owned(),
        };
        self.line(2, &self.span(problem));
        self.line(2, &cause);
        self.next(problem);
    }

    /// Commands are copied, so they are not wrapped.
    fn next(&mut self, problem: &Problem) {
        if problem.open {
            let next = format!("  Next: {}", visible(&problem.next));
            self.text += &table::painted(&next, Tone::Dim, self.style.color);
            self.text.push('\n');
        }
        self.text.push('\n');
    }

    /// `2 errors and 1 warning`; `None` if no problem is open.
    pub fn open_count(&self) -> Option<String> {
        let open = self.report.problems.iter().filter(|problem| problem.open).count();
        match self.report.problems.iter().filter(|problem| problem.is_open_error()).count() {
            _ if open == 0 => None,
            0 => Some(counted(open, "warning")),
            errors if errors == open => Some(counted(open, "error")),
            errors => Some(format!("{} and {}", counted(errors, "error"), counted(open - errors, "warning"))),
        }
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

    fn cause(&self, cause: &ProblemCause) -> String {
        format!("{} ({})", cause.text, self.mark(cause.at()))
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

/// A problem is worded while it is open. The mark keeps one that has ended from reading as the present.
fn headline(problem: &Problem) -> String {
    if problem.open { problem.text.clone() } else { format!("[resolved] {}", problem.text) }
}

fn worst<'p>(incident: &Incident<'p>) -> Option<&'p Problem> {
    incident.problems.iter().copied().min_by_key(|problem| problem.severity)
}

/// `2 problems of prod/cache`, `397 problems of 199 jobs`.
fn summary(problems: &[&Problem]) -> String {
    let mut names: Vec<String> = problems.iter().map(|problem| problem.object_name()).collect();
    names.sort_unstable();
    names.dedup();
    let noun = if problems.iter().all(|problem| problem.object_kind == ProblemObject::Job) { "job" } else { "object" };
    let owners = if names.len() <= 3 { names.join(", ") } else { counted(names.len(), noun) };
    format!("{} of {owners}", counted(problems.len(), "problem"))
}

fn counted(number: usize, noun: &str) -> String {
    format!("{number} {noun}{}", if number == 1 { "" } else { "s" })
}
