//! Fills in the cards of an audit: the faults, then the other findings, and then the verdict.

use raftscope::audit::fault::Fault;
use raftscope::audit::finding::Finding;
use raftscope::audit::report::FailOn;
use raftscope::audit::words;
use raftscope::audit::words::facts::{FaultDescriber, FaultDetail, FaultFacts};
use raftscope::audit::words::names::JobNames;
use raftscope::audit::words::rows::{EntryLine, EntryRow, RowCount};
use raftscope::audit::words::verdict::{ScopedVerdict, VerdictContext};
use raftscope::cluster::words::counted;
use raftscope::render::card::{Card, CardTable, Sign, Value};
use raftscope::render::table::Heading;
use raftscope::render::{Cell, Tone};
use raftscope::run::auditor::AuditAnswer;

/// An answer with more faults than this begins with a list of them.
const MAX_UNLISTED_FAULTS: usize = 3;

/// Without `--all`, a heading lists at most this many findings.
const MAX_FINDINGS: usize = 5;

const WHAT_HAPPENED: Heading = Heading::text("What happened");

const ENTRY_HEADINGS: [Heading; 7] = [
    Heading::text(""),
    Heading::number("Index"),
    Heading::number("Term"),
    WHAT_HAPPENED,
    Heading::number("Pending"),
    Heading::number("Running"),
    Heading::number("Dead"),
];

/// The options that decide how much an answer says.
#[derive(Clone, Copy, Default)]
pub struct TextOptions {
    pub fail_on: FailOn,
    /// True with `--all`.
    pub lists_all: bool,
    /// True if every fault is explained, as for a named job.
    pub explains_all: bool,
    pub is_verbose: bool,
    /// True if the answer also lists open problems of the doctor.
    pub has_other_problems: bool,
}

/// Collects the cards of one answer.
pub struct AuditCards<'a> {
    answer: &'a AuditAnswer,
    options: TextOptions,
    describer: FaultDescriber<'a>,
    /// True once a table has starred a count.
    has_star: bool,
    /// The number of faults that have only their line in the list.
    unexplained: usize,
    pub cards: Vec<Card>,
}

/// Returns the whole answer.
pub fn report(answer: &AuditAnswer, options: TextOptions) -> Vec<Card> {
    let mut text = AuditCards::new(answer, options);
    let report = answer.listed();
    text.add_faults(&report.faults);
    text.add_hint();
    // If --limit has removed findings, a note counts them. A second count in this list would be too low.
    let is_limited = answer.report().findings.len() > report.findings.len();
    let listed = report.findings.iter().filter(|finding| options.lists_all || options.fail_on.lists(finding));
    text.add_findings(listed, options.lists_all || is_limited);
    if let Some(job) = answer.job_summary() {
        text.cards.extend(super::summary::cards(job));
    }
    let verdict = answer.scoped_verdict();
    let totals = text.with_legend(format!("{} {}", verdict.answer(), text.details()));
    // The totals are the headline if nothing comes before them.
    let tone = if text.cards.iter().all(Card::is_empty) { Tone::Heading } else { Tone::Plain };
    let limits = verdict.limits().into_iter().map(Value::from);
    text.cards.push(Card::of_sentences([Value::from(totals).toned(tone)].into_iter().chain(limits)));
    text.cards
}

/// Returns the cards for the front page, where healed faults appear only in the totals. If `open_problems` is given, as
/// in `2 errors`, the totals mention it so that they do not read as an all-clear.
pub fn overview(answer: &AuditAnswer, open_problems: Option<&str>, is_verbose: bool) -> Vec<Card> {
    let mut text = AuditCards::new(
        answer,
        TextOptions { is_verbose, has_other_problems: open_problems.is_some(), ..TextOptions::default() },
    );
    let report = answer.report();
    text.add_faults(report.faults.iter().filter(|fault| fault.wrong_now));
    text.add_hint();
    text.add_findings(report.findings.iter().filter(|finding| FailOn::default().lists(finding)), false);
    let verdict = answer.scoped_verdict();
    let totals = text.with_legend(format!("{} {}", verdict.answer(), text.details()));
    let lines = match open_problems {
        Some(problems) if verdict.is_all_clear() => vec![format!("Open now: {problems}. {}", text.details())],
        Some(problems) => vec![format!("Open now: {problems}."), totals],
        None => vec![totals],
    };
    text.cards
        .push(Card::of_sentences(lines.into_iter().chain(verdict.missing_evidence()).chain(verdict.json_limits())));
    text.cards
}

/// Returns the last lines of an audit that has followed a log.
pub fn verdict(verdict: ScopedVerdict<'_>) -> Card {
    Card::of_sentences(verdict.lines())
}

impl<'a> AuditCards<'a> {
    pub fn new(answer: &'a AuditAnswer, options: TextOptions) -> Self {
        let describer = FaultDescriber::new(answer);
        AuditCards { answer, options, describer, has_star: false, unexplained: 0, cards: Vec::new() }
    }

    pub fn names(&self) -> &JobNames {
        self.describer.names()
    }

    /// Adds the new faults, then the other open ones, and then those that have healed.
    pub fn add_faults(&mut self, faults: impl IntoIterator<Item = &'a Fault>) {
        let TextOptions { lists_all, explains_all, .. } = self.options;
        let mut faults: Vec<&Fault> = faults.into_iter().collect();
        faults.sort_by_key(|fault| (!self.is_new(fault), !fault.wrong_now));
        let has_list = faults.len() > MAX_UNLISTED_FAULTS;
        if has_list {
            let mut list = Card::default();
            for fault in &faults {
                list.member(self.headed_card(fault, &self.describer.one_line(fault)));
            }
            self.cards.push(list);
        }
        for fault in faults {
            if has_list && !explains_all && !self.describer.needs_description(fault) {
                self.unexplained += 1;
                continue;
            }
            let detail = if lists_all {
                FaultDetail::All
            } else if fault.wrong_now || explains_all {
                FaultDetail::Usual
            } else {
                FaultDetail::Brief
            };
            let facts = self.describer.describe(fault, detail);
            let card = self.fault_card(fault, facts);
            self.cards.push(card);
        }
    }

    fn is_new(&self, fault: &Fault) -> bool {
        let fail_on = self.options.fail_on;
        (fail_on == FailOn::New || self.answer.report().has_baseline) && fail_on.fails_by(fault)
    }

    fn headed_card(&self, fault: &Fault, headline: &str) -> Card {
        let headline = format!("{}{headline}", if self.is_new(fault) { "new: " } else { "" });
        match (fault.wrong_now, fault.is_harmless()) {
            (true, false) => Card::signed(Sign::Error, headline),
            (true, true) => Card::signed(Sign::Warning, headline),
            (false, _) => Card::new(format!("{}: {headline}", fault.ending())),
        }
    }

    fn fault_card(&mut self, fault: &Fault, facts: FaultFacts) -> Card {
        let mut card = self.headed_card(fault, &facts.headline);
        let mut table = CardTable::new(ENTRY_HEADINGS);
        for line in facts.entries {
            match line {
                EntryLine::Entry(row) => {
                    self.has_star |= row.counts.iter().any(|count| matches!(count, RowCount::Wrong(_)));
                    table.row(entry_cells(row));
                }
                EntryLine::Omitted(words) => {
                    let cell = |heading: Heading| {
                        if heading.text == WHAT_HAPPENED.text {
                            Cell::toned(&words, Tone::Dim)
                        } else {
                            Cell::default()
                        }
                    };
                    table.row(ENTRY_HEADINGS.map(cell).into());
                }
            }
        }
        card.table(table);
        for fact in facts.facts {
            let value = Value::from(fact.text);
            match fact.command {
                Some(command) => card.fact(fact.label, value.then_command(command)),
                None => card.fact(fact.label, value),
            }
        }
        card
    }

    fn add_hint(&mut self) {
        if let Some(hint) = words::unverified_remedy(self.answer.listed()) {
            self.cards.push(Card::of_sentences([format!("Hint: {hint}")]));
        }
    }

    /// Adds the findings that are not about counts, under their headings.
    pub fn add_findings<'f>(&mut self, findings: impl IntoIterator<Item = &'f Finding>, lists_all: bool) {
        let heading = |finding: &Finding| words::heading(finding.kind);
        let mut findings: Vec<&Finding> = findings.into_iter().collect();
        findings.sort_by_key(|finding| heading(finding));
        for findings in findings.chunk_by(|a, b| heading(a) == heading(b)) {
            let mut card = Card::new(format!("{}:", findings.first().map_or("", |finding| heading(finding))));
            let shown = if lists_all { findings.len() } else { MAX_FINDINGS };
            for finding in findings.iter().take(shown) {
                card.member(Card::signed(Sign::Warning, words::finding_among(finding, self.names())));
            }
            if findings.len() > shown {
                card.sentences(format!("{} more; use --all to list them", findings.len() - shown));
            }
            self.cards.push(card);
        }
    }

    fn details(&self) -> String {
        let TextOptions { lists_all, is_verbose, has_other_problems, .. } = self.options;
        self.answer.scoped_verdict().details_in(VerdictContext { lists_all, is_verbose, has_other_problems })
    }

    /// Adds the legend alone, for an answer without totals.
    pub fn add_legend(&mut self) {
        self.cards.push(Card::of_sentences([self.with_legend(String::new()).trim_start()]));
    }

    /// Appends what a reader needs to know about the cards of the faults.
    fn with_legend(&self, mut totals: String) -> String {
        if self.has_star {
            totals += " A * marks a wrong count.";
        }
        if self.unexplained > 0 {
            totals += &format!(" `audit --all` or `audit JOB` explains {}.", counted(self.unexplained, "more fault"));
        }
        totals
    }
}

fn entry_cells(row: EntryRow) -> Vec<Cell> {
    let mark = Cell::toned(if row.is_marked { ">" } else { "" }, Tone::Bad);
    let tone = if row.is_marked { Tone::Heading } else { Tone::Plain };
    let mut cells =
        vec![mark, Cell::toned(row.index, tone), Cell::term(row.term), Cell::toned(row.what_happened, tone)];
    cells.extend(row.counts.map(|count| match count {
        RowCount::None => Cell::default(),
        RowCount::Unknown => Cell::toned("?", Tone::Dim),
        RowCount::Right(count) => count.into(),
        RowCount::Wrong(count) => Cell::toned(count, Tone::Bad).starred(),
    }));
    cells
}
