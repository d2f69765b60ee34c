//! Lays out a diagnosis as text, for a terminal or a pipe.
//!
//! The library groups problems into incidents, and puts each into words as an `IncidentView`. An incident can have a
//! *lead*, the problem that its headline describes, and *members*, which are listed below it. `IncidentDetail` says
//! how much of an incident is shown, so that the open incidents can be shortened to fit the screen.

use raftscope::cluster::words::{self, counted};
use raftscope::doctor::{
    CauseAttribution, DoctorReport, EndingView, Incident, IncidentDetail, IncidentView, Mark, OutputOrigin, Problem,
    ProblemHint, ProblemObject, ProblemSeverity, ProblemView, QuotedOutput, RepeatSummary, ViewClock, ViewPeriod,
    share_lines,
};
use raftscope::render::text::{visible, wrapped};
use raftscope::render::{Style, Tone, table};
use raftscope::support::task_output::{MOST_LINES, SHORT_LINES};

use super::retries::{self, RetryCommand};
use super::tally::ProblemTally;
use crate::cli::args::source::live::EarlierFailure;
use crate::cli::output::terminal;

/// Longer lines are hard to read.
const MAX_WIDTH: usize = 120;
/// Without `--all`, an incident lists at most this many problems or repairs. If it has more problems, it gives names.
const MAX_PROBLEMS: usize = 4;
/// An incident that does not list its problems gives at most this many names or reasons.
const MAX_NAMES: usize = 3;
/// The hints for the jobs of one incident are much alike, so it lists only this many without `--all`.
const MAX_HINTS: usize = 2;
/// A list of headlines counts the incidents beyond this number.
const MAX_HEADLINES: usize = 12;

/// Builds the text of a diagnosis. Most methods append one part to `text`.
pub struct ProblemText<'t> {
    report: &'t DoctorReport,
    style: &'t Style,
    clock: ViewClock,
    is_verbose: bool,
    folds_repeats: bool,
    /// The extra rows of the screen that long commands and quoted lines take, because they are not wrapped.
    continued_rows: usize,
    pub text: String,
}

impl<'t> ProblemText<'t> {
    pub fn new(report: &'t DoctorReport, style: &'t Style) -> Self {
        ProblemText {
            report,
            style,
            clock: report.clock(),
            is_verbose: false,
            folds_repeats: false,
            continued_rows: 0,
            text: String::new(),
        }
    }

    /// Gives every time its date and zone, for output that has no totals to state them.
    pub fn with_full_times(self) -> Self {
        ProblemText { clock: ViewClock { today: None, ..self.clock }, ..self }
    }

    /// Keeps the lines that seldom matter, and cites entries even for a running cluster.
    pub fn set_verbose(&mut self) {
        self.is_verbose = true;
        self.clock.cites_entries = true;
    }

    /// Prints only one of the ended incidents or problems that are alike, and counts the others.
    pub fn fold_repeats(&mut self) {
        self.folds_repeats = true;
    }

    /// Prints the status summary of the named object, and the facts that no problem will show.
    pub fn summary(&mut self) {
        let report = self.report;
        let start = self.text.len();
        if let Some(summary) = &report.answer.summary {
            self.line(0, &format!("{summary}."));
        }
        if report.totals().open() == 0 {
            for fact in &report.answer.facts {
                if self.is_verbose || report.answer.routine_fact.as_ref() != Some(fact) {
                    self.line(0, fact);
                }
            }
        }
        if self.text.len() > start {
            self.text.push('\n');
        }
    }

    fn views(&self, open: bool) -> Vec<IncidentView<'t>> {
        let mut views: Vec<_> =
            self.report.incidents(open).iter().map(|incident| self.report.view_of(incident, self.clock)).collect();
        if !self.is_verbose {
            for view in &mut views {
                view.shorten(self.report);
            }
        }
        views
    }

    /// Adds the open incidents. Without `all`, they are shortened if they do not fit the screen.
    pub fn open_incidents(&mut self, all: bool) {
        const TOTALS_AND_PROMPT: usize = 3;
        let mut views = self.views(true);
        let start = self.text.len();
        let retries = retries::take_from(&mut views);
        let earlier_rows = self.rows();
        for view in &views {
            self.incident(view, if all { IncidentDetail::All } else { IncidentDetail::Usual });
        }
        self.retries(&retries, if all { usize::MAX } else { MAX_HEADLINES });
        if all || self.style.width.is_none() {
            return;
        }
        let Some(height) = terminal::height() else { return };
        let room = height.saturating_sub(TOTALS_AND_PROMPT);
        if self.rows() > room {
            self.text.truncate(start);
            // A short screen has no room for the list of retries, so these views keep the commands in their hints.
            self.shortened(&self.views(true), room.saturating_sub(earlier_rows));
        }
    }

    fn retries(&mut self, retries: &[RetryCommand], limit: usize) {
        if retries.is_empty() {
            return;
        }
        self.line(0, "Hint: Once the fault is fixed, the job's command makes Nomad try again without waiting:");
        for retry in retries.iter().take(limit) {
            self.unwrapped(&format!("  {}", visible(&retry.command)), Tone::Plain);
            self.reason(4, retry.note.as_deref());
        }
        self.count_omitted(retries.len().saturating_sub(limit), "more command");
        self.text.push('\n');
    }

    fn count_omitted(&mut self, count: usize, noun: &str) {
        if count > 0 {
            self.line(2, &format!("and {}; see --all", counted(count, noun)));
        }
    }

    /// Counts the rows that the text takes on the screen, where a long command continues in the next row.
    fn rows(&self) -> usize {
        self.text.lines().count() + self.continued_rows
    }

    /// Shortens the incidents to `room` lines, and says what was left out.
    fn shortened(&mut self, views: &[IncidentView<'_>], room: usize) {
        let height = |position: usize, detail| {
            let mut trial = ProblemText { text: String::new(), continued_rows: 0, ..*self };
            if let Some(view) = views.get(position) {
                trial.incident(view, detail);
            }
            trial.rows()
        };
        let claims: Vec<_> = views.iter().map(IncidentView::claim).collect();
        let details = share_lines(room.saturating_sub(1), &claims, height);
        for (view, detail) in views.iter().zip(&details) {
            self.incident(view, *detail);
        }
        let mut omitted = 0;
        let mut omits_error = false;
        for (claim, detail) in claims.iter().zip(&details) {
            if *detail == IncidentDetail::Omitted {
                omitted += 1;
                omits_error |= claim.is_error;
            }
        }
        let kind = if omits_error { "" } else { " with only warnings" };
        let names: Vec<_> =
            self.report.problems.iter().filter(|problem| problem.open).map(Problem::object_name).collect();
        let is_one_object = names.iter().all(|name| Some(name) == names.first());
        let command = if is_one_object { "--all" } else { "`doctor NAME`" };
        self.heading(&match omitted {
            0 => format!("Details are left out; see {command}."),
            count => format!("For details, see {command}. --all adds {}{kind}.", counted(count, "incident")),
        });
    }

    /// Adds the open incidents for `--follow`, whose report has only the problems that have changed.
    pub fn news(&mut self) {
        for view in self.views(true) {
            self.incident(&view, IncidentDetail::Usual);
        }
    }

    fn heading(&mut self, words: &str) {
        self.text += &table::painted(words, Tone::Heading, self.style.color);
        self.text.push('\n');
    }

    /// Adds the headline and the reason of each incident. `more` is the command that shows the rest.
    pub fn headlines(&mut self, incidents: &[Incident<'_>], more: &str) {
        for incident in incidents.iter().take(MAX_HEADLINES) {
            self.incident(&incident.view(self.clock), IncidentDetail::Reason);
        }
        let rest: Vec<&Problem> =
            incidents.iter().skip(MAX_HEADLINES).flat_map(|incident| incident.problems.iter().copied()).collect();
        if !rest.is_empty() {
            self.line(2, &format!("and {}; see {more}", count_with_objects(&rest)));
        }
        if !incidents.is_empty() {
            self.text.push('\n');
        }
    }

    pub fn ended_incidents(&mut self) {
        let mut views = self.views(false);
        if self.folds_repeats {
            views = IncidentView::fold_repeats(views);
        }
        if !views.is_empty() {
            self.heading("Ended:");
        }
        for view in &views {
            self.incident(view, IncidentDetail::All);
        }
    }

    /// Adds one incident. Each level of `detail` includes the levels below it.
    fn incident(&mut self, view: &IncidentView<'_>, detail: IncidentDetail) {
        if detail >= IncidentDetail::Headline {
            self.line_with_sign(0, view.is_open.then_some(view.severity), &view.headline.to_string());
        }
        if detail >= IncidentDetail::Reason {
            self.reason(2, view.reason.as_deref());
            for fact in view.facts_in(self.report) {
                self.line(2, fact);
            }
        }
        let is_few = view.names.is_empty()
            || view.has_quoted_members()
            || view.members().len() + usize::from(view.lead.is_some()) <= MAX_PROBLEMS;
        let lists_members = detail == IncidentDetail::All || (detail == IncidentDetail::Usual && is_few);
        let quoted_problem = if lists_members { view.lead } else { view.quoted_problem() };
        if detail >= IncidentDetail::BestLine
            && let Some(problem) = quoted_problem
        {
            if !view.names.is_empty() && view.lead.is_none_or(|lead| lead.object != problem.object) {
                self.line(2, &format!("Output of {}:", problem.object_name()));
            }
            self.output(2, &problem.output, detail);
        }
        if detail >= IncidentDetail::Causes {
            self.times_and_causes(view, if lists_members { &[] } else { view.names }, detail);
        }
        self.repeats(2, "This problem", view.lead.and_then(|lead| view.repeats_of(lead)));
        if lists_members {
            for member in view.members() {
                self.member(&member);
                self.repeats(4, "This problem", view.repeats_of(member.problem));
            }
        }
        self.repeats(2, "An incident like this", view.repeats);
        if detail == IncidentDetail::MemberReasons {
            for reason in view.members().filter_map(|member| member.reason).take(MAX_NAMES) {
                self.line(2, &reason);
            }
        }
        if detail >= IncidentDetail::Usual
            && let Some(whole) = &view.part_of
        {
            self.line(2, &format!("Part of an incident: {whole}."));
        }
        if detail >= IncidentDetail::Commands {
            self.commands(view, detail);
        }
    }

    fn repeats(&mut self, indent: usize, subject: &str, repeats: Option<RepeatSummary>) {
        if let Some(repeats) = repeats {
            let words = repeats.words(|mark| self.mark(mark));
            self.line(indent, &format!("{subject} {words}. -v lists them all."));
        }
    }

    fn reason(&mut self, indent: usize, reason: Option<&str>) {
        if let Some(reason) = reason {
            self.line(indent, reason);
        }
    }

    /// Quotes what a task has printed. A single quotation of stderr needs no label, and the shortest forms have none.
    fn output(&mut self, indent: usize, quotes: &[QuotedOutput], detail: IncidentDetail) {
        let max_lines = match detail {
            IncidentDetail::MemberReasons | IncidentDetail::Usual | IncidentDetail::All => MOST_LINES,
            IncidentDetail::Background => SHORT_LINES,
            _ => 1,
        };
        let quotes = QuotedOutput::best_of(quotes, max_lines);
        for quote in &quotes {
            if detail >= IncidentDetail::Causes && (quotes.len() > 1 || quote.origin != OutputOrigin::Stderr) {
                self.line(indent, &format!("From the {}:", quote.label()));
            }
            self.quoted_lines(indent, &quote.excerpt);
        }
    }

    fn quoted_lines(&mut self, indent: usize, lines: &[String]) {
        for line in lines {
            self.unwrapped(&format!("{:indent$}| {}", "", visible(line)), Tone::Plain);
        }
    }

    /// Quotes the output of the named job that belongs to no open problem.
    pub fn earlier_output(&mut self, failure: Option<&EarlierFailure>) {
        if let Some(EarlierFailure { job, output, next }) = failure
            && let Some(first) = output.first()
        {
            let heading = format!("Allocation {} of {job} printed this before its task failed:", first.allocation);
            self.quotation(&heading, output, next);
        }
        if let Some(rolled_back) = &self.report.answer.rolled_back {
            let heading = format!("Version {} printed this before it was rolled back:", rolled_back.version);
            self.quotation(&heading, &rolled_back.output, &rolled_back.next);
        }
    }

    /// Tries ever shorter forms of a quotation, until the text takes at most half of the terminal's rows.
    fn quotation(&mut self, heading: &str, quotes: &[QuotedOutput], next: &str) {
        if quotes.iter().all(|quote| quote.excerpt.is_empty()) {
            return;
        }
        let start = self.text.len();
        let continued_rows = self.continued_rows;
        for detail in [IncidentDetail::Usual, IncidentDetail::Background, IncidentDetail::BestLine] {
            self.text.truncate(start);
            self.continued_rows = continued_rows;
            self.line(0, heading);
            self.output(2, quotes, detail);
            self.command("Next", next, Tone::Dim);
            if terminal::height().is_none_or(|height| self.rows() <= height / 2) {
                break;
            }
        }
        self.text.push('\n');
    }

    /// Prints the end of each stream that was read.
    pub fn last_lines(&mut self, failure: Option<&EarlierFailure>) {
        let report = self.report;
        if let Some(rolled_back) = &report.answer.rolled_back {
            self.last_lines_of(&format!("version {}", rolled_back.version), &rolled_back.output);
        }
        if let Some(failure) = failure {
            self.last_lines_of(&failure.job, &failure.output);
        }
        for problem in &report.problems {
            self.last_lines_of(&problem.object_name(), &problem.output);
        }
    }

    fn last_lines_of(&mut self, owner: &str, quotes: &[QuotedOutput]) {
        for quote in quotes.iter().filter(|quote| !quote.last_lines.is_empty()) {
            self.line(0, &format!("Last lines of the {} ({owner}, {}):", quote.label(), quote.allocation));
            self.quoted_lines(2, &quote.last_lines);
            self.text.push('\n');
        }
    }

    fn times_and_causes(&mut self, view: &IncidentView<'_>, names: &[String], detail: IncidentDetail) {
        let mut times = self.period(view.period);
        if let Some(start) = view.earlier_start {
            times += &format!("; the incident began at {}", self.mark(start));
        }
        times += &view.later_end_words(|end| self.mark(end));
        if let Some(cause) = view.cause_in_headline
            && cause.index != view.period.since.index
        {
            // A node fails before Nomad misses its heartbeat, so the effects can come first.
            let verb = match (cause.time, view.period.since.time) {
                (Some(cause_time), Some(start)) if cause_time > start => "was noticed",
                _ => "was",
            };
            times += &format!(" (the cause {verb} at {})", self.mark(cause));
        }
        if !names.is_empty() {
            times += &format!(": {}", words::first_of(names, MAX_NAMES));
        }
        if self.clock.moment(view.period.since).is_some() || view.earlier_start.is_some() || !names.is_empty() {
            self.line(2, &times);
        }
        for attribution in &view.attributions {
            let is_shown = if attribution.is_background() {
                detail >= IncidentDetail::Background
            } else {
                view.cause_in_headline.is_none()
            };
            if is_shown {
                self.attribution(2, attribution);
            }
        }
        self.ending(2, view.ending);
    }

    fn member(&mut self, member: &ProblemView<'_>) {
        let problem = member.problem;
        let is_dated = self.clock.moment(member.period.since).is_some();
        let period = if is_dated { format!(" ({})", self.period(member.period)) } else { String::new() };
        self.line_with_sign(2, problem.open.then_some(problem.severity), &format!("{}{period}", member.headline));
        self.reason(4, member.reason.as_deref());
        self.output(4, &problem.output, IncidentDetail::Usual);
        for attribution in &member.attributions {
            self.attribution(4, attribution);
        }
        self.ending(4, member.ending);
    }

    fn ending(&mut self, indent: usize, ending: Option<EndingView<'_>>) {
        if let Some(ending) = ending {
            self.line(indent, &format!("{}.", ending.sentence(self.clock.today)));
        }
    }

    fn attribution(&mut self, indent: usize, attribution: &CauseAttribution<'_>) {
        let words = attribution.words(self.clock.today);
        let at = words.at.and_then(|at| self.clock.moment(at)).map(|at| format!(" ({at})")).unwrap_or_default();
        self.line(indent, &format!("{}{at}.", words.sentence));
    }

    /// Adds the candidate causes of each listed problem. Stages (symptoms) with the same candidates share one list.
    pub fn reasoning(&mut self, all: bool) {
        for problem in self.report.problems.iter().filter(|problem| all || problem.open) {
            let informative: Vec<_> = problem
                .stages
                .iter()
                .filter(|stage| stage.check == problem.check || !stage.candidates.is_empty())
                .collect();
            for stages in informative.chunk_by(|a, b| a.candidates == b.candidates) {
                let Some(first) = stages.first() else { continue };
                let symptoms = stages.iter().map(|stage| stage.check.replace('_', " ")).collect::<Vec<_>>().join(", ");
                self.line(
                    0,
                    &format!("Reasoning for {} ({symptoms}; since {}):", problem.object_name(), self.mark(first.since)),
                );
                if first.candidates.is_empty() {
                    self.line(2, "No candidate is known.");
                }
                for candidate in &first.candidates {
                    self.line(2, &format!("{}: {} ({}).", candidate.label(), candidate.text, self.mark(candidate.at)));
                    for clause in &candidate.evidence_for {
                        self.line(4, &format!("For: {clause}."));
                    }
                    for clause in &candidate.evidence_against {
                        self.line(4, &format!("Against: {clause}."));
                    }
                }
                self.text.push('\n');
            }
        }
    }

    /// Prints the suggested command of an incident, and the repairs and hints of its problems.
    fn commands(&mut self, view: &IncidentView<'_>, detail: IncidentDetail) {
        if let Some(next) = view.next {
            self.command("Next", next, Tone::Dim);
        }
        let shown = match detail {
            IncidentDetail::All => usize::MAX,
            IncidentDetail::Usual => MAX_PROBLEMS,
            _ => 1,
        };
        for repair in view.repairs.iter().take(shown) {
            self.command("Repair", &repair.command, Tone::Plain);
            self.reason(4, view.note_of(repair));
        }
        self.count_omitted(view.repairs.len().saturating_sub(shown), "more repair");
        if detail < IncidentDetail::Usual {
            return;
        }
        let shown = if detail == IncidentDetail::All { usize::MAX } else { MAX_HINTS };
        for hint in view.hints.iter().take(shown) {
            self.hint(hint);
        }
        self.count_omitted(view.hints.len().saturating_sub(shown), "more hint");
        self.text.push('\n');
    }

    /// A command that would be broken between lines gets a line of its own.
    fn hint(&mut self, hint: &ProblemHint) {
        let start = self.text.len();
        self.line(2, &format!("Hint: {hint}"));
        let Some(command) = hint.command.as_deref().map(visible) else { return };
        if self.text.get(start..).is_some_and(|lines| lines.contains(&*command)) {
            return;
        }
        self.text.truncate(start);
        self.line(2, format!("Hint: {}", hint.before).trim_end());
        self.unwrapped(&format!("    {command}"), Tone::Plain);
        if let Some(rest) = hint.after.strip_prefix(' ') {
            self.line(2, rest);
        }
    }

    /// Commands are copied, so they are not wrapped.
    fn command(&mut self, label: &str, command: &str, tone: Tone) {
        self.unwrapped(&format!("  {label}: {}", visible(command)), tone);
    }

    fn unwrapped(&mut self, line: &str, tone: Tone) {
        if let Some(width) = self.style.width {
            self.continued_rows += line.chars().count().saturating_sub(1) / width.max(1);
        }
        self.text += &table::painted(line, tone, self.style.color);
        self.text.push('\n');
    }

    pub fn totals(&mut self, tally: &ProblemTally) {
        let mut words = tally.outcome.clone();
        if let Some(moment) =
            (ViewClock { today: None, ..self.clock }).moment(Mark { or_earlier: false, ..self.report.at })
        {
            words += &format!(" at {moment}");
        }
        words.push('.');
        if let Some(unlisted) = &tally.unlisted {
            words += &format!(" Not listed: {unlisted}.");
        }
        if let Some(returning) = &tally.returning {
            words += &format!(" {returning}");
        }
        if let Some(ended) = &tally.ended {
            words += &format!(" {ended}; see --all.");
        }
        let doubt = match &self.report.coverage {
            Some(limits) if !self.is_verbose && !limits.text.is_empty() => Some(&*limits.short_text),
            _ => self.report.doubt_words(),
        };
        if let Some(doubt) = doubt.filter(|doubt| !doubt.is_empty()) {
            words += &format!(" {doubt}");
        }
        if let Some(origin) = &tally.origin {
            words += &format!(" {origin}");
        }
        self.line(0, &words);
    }

    /// Returns a phrase such as `for 2 min, since 00:41:07, entry 232`.
    fn period(&self, period: ViewPeriod) -> String {
        let lasted = period.length().map(|length| format!("for {length}, ")).unwrap_or_default();
        if let Some([earliest, latest]) = period.ended_between().map(|ends| ends.map(|end| self.mark(end))) {
            return format!(
                "{lasted}from {}; it ended between {earliest}, and {latest}{}",
                self.mark(period.since),
                period.doubt()
            );
        }
        match period.until {
            Some(until) => format!("{lasted}from {}, until {}", self.mark(period.since), self.mark(until)),
            None => format!("{lasted}since {}", self.mark(period.since)),
        }
    }

    /// Describes a moment. The date appears only if it differs from that of the last entry.
    fn mark(&self, mark: Mark) -> String {
        self.clock.moment(mark).unwrap_or_else(|| "an unknown time".to_owned())
    }

    /// Adds a line that begins with the sign of its severity, which is `None` for something that has ended.
    fn line_with_sign(&mut self, indent: usize, severity: Option<ProblemSeverity>, words: &str) {
        let (sign, tone) = match severity {
            None => ("-", Tone::Dim),
            Some(ProblemSeverity::Error) => ("✗", Tone::Bad),
            Some(ProblemSeverity::Warning) => ("!", Tone::Doubtful),
        };
        let at = self.text.len() + indent;
        // The sign replaces a space of the indentation, so that its colour does not affect the wrapping.
        self.line(indent + 2, words);
        if self.text.len() > at {
            self.text.replace_range(at..=at, &table::painted(sign, tone, self.style.color));
        }
    }

    /// Piped output is not wrapped, so that `grep` finds whole sentences.
    fn line(&mut self, indent: usize, words: &str) {
        let width = self.style.width.map(|width| width.min(MAX_WIDTH).saturating_sub(indent).max(20));
        for line in wrapped(&visible(words), width) {
            self.text += &format!("{:indent$}{line}\n", "");
        }
    }
}

/// Returns a phrase such as `2 problems of prod/cache` or `397 problems of 199 jobs`.
fn count_with_objects(problems: &[&Problem]) -> String {
    let mut names: Vec<String> = problems.iter().map(|problem| problem.object_name()).collect();
    names.sort();
    names.dedup();
    let noun = if problems.iter().all(|problem| problem.object_kind == ProblemObject::Job) { "job" } else { "object" };
    let owners = if names.len() <= 3 { names.join(", ") } else { counted(names.len(), noun) };
    format!("{} of {owners}", counted(problems.len(), "problem"))
}
