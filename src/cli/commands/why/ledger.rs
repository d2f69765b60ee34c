//! Answers `why` from a ledger, which has the acts of an entry but neither its body nor the rows that it changed.

use raftscope::audit::answer::broken::BrokenCount;
use raftscope::audit::words::job_name;
use raftscope::entry::message_type::short;
use raftscope::fsm::outcome::Outcome;
use raftscope::ledger::{LedgerFile, LedgerSpan, StoredEntry};
use raftscope::query::history::entry_words::{ChildMove, EntryWords, outcome_predicate};
use raftscope::query::history::senders::Namesakes;
use raftscope::query::history::subject::Subject;
use raftscope::query::history::{Act, ActValidity, Wanted};
use raftscope::render::Format;
use raftscope::render::card::Card;
use raftscope::replay::range::{LogMoment, Range};
use raftscope::types::JobKey;
use serde::Serialize;

use super::{
    NOTHING_SELECTED, SHORT_ID, WhyCommand, card, is_too_high_for_index, note_id_in_place_of_entry, warn_of_selection,
};
use crate::cli::args::source::EvidenceSource;
use crate::cli::args::source::ledger::{judge, unless_in_gap};
use crate::cli::args::source::verdict::Verdict;
use crate::cli::error::CommandError;
use crate::cli::output::terminal::Reporter;

/// The columns of an entry in CSV.
const COLUMNS: &str = "index term log_type entry time what by accessor bytes outcome detail counters";

#[derive(Serialize)]
struct StoredEntryDocument {
    #[serde(flatten)]
    entry: StoredEntry,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    broken_counts: Vec<BrokenCount>,
}

impl WhyCommand {
    /// Tries `what` as a name or an ID, then as the ID of an incident, then as an entry, and last as an error.
    pub(super) fn of_ledger(
        &self,
        what: &str,
        ledger: &LedgerFile,
        source: &EvidenceSource,
        reporter: &Reporter,
    ) -> Result<Verdict, CommandError> {
        let whole_ledger = ledger.event_span(&Range::default(), reporter)?;
        let namesakes = ledger.namesakes(&whole_ledger)?;
        let moment = what.parse::<LogMoment>().ok();
        let (last, _) = ledger.last_position()?;
        let can_be_name =
            !what.contains(' ') && (moment.is_none() || what.len() >= SHORT_ID || is_too_high_for_index(what, last));
        let mut lookup_error = None;
        if can_be_name {
            match ledger.find(what, self.selection.namespace()) {
                Ok(subject) => {
                    note_id_in_place_of_entry(what, &subject, reporter);
                    self.print_subject(subject, ledger, &whole_ledger, &namesakes, reporter)?;
                    return Ok(judge(&whole_ledger, reporter));
                }
                Err(error) => lookup_error = Some(error),
            }
            if self.incident_in_ledger(what, ledger, &whole_ledger, source.path(), reporter)? {
                return Ok(judge(&whole_ledger, reporter));
            }
        }
        if let Some(moment) = moment {
            warn_of_selection(source, reporter);
            return self.stored_entry(moment, ledger, &namesakes, reporter);
        }
        if self.print_acts(ledger.refusals(what)?, ledger, &namesakes)? {
            return Ok(judge(&whole_ledger, reporter));
        }
        if let Some(error) = lookup_error {
            return Err(unless_in_gap(error.into(), &whole_ledger, &self.replay, reporter));
        }
        let doubt = if ledger.has_unknown_outcomes()? {
            "; how the entries that no run could replay ended is unknown"
        } else {
            ""
        };
        reporter.warn(format!("no {} in this ledger ended with such an error{doubt}", self.request_noun()));
        Ok(Verdict::Findings)
    }

    fn print_subject(
        &self,
        subject: Subject,
        ledger: &LedgerFile,
        span: &LedgerSpan,
        namesakes: &Namesakes,
        reporter: &Reporter,
    ) -> Result<(), CommandError> {
        let wanted = Wanted { subject: Some(subject.clone()), ..Wanted::default() };
        if let Some(warning) = ledger.unrecorded_acts(&wanted)? {
            reporter.warn(warning);
        }
        let mut lines = self.lines(Wanted { subject: Some(subject), ..Wanted::default() });
        ledger.acts(&wanted, span, &mut |acts| {
            lines.learn_entries(&acts, ledger)?;
            lines.print(acts, namesakes)
        })?;
        if !lines.finish()? && !self.selection.filter.is_empty() {
            reporter.note(NOTHING_SELECTED);
        }
        Ok(())
    }

    /// Prints the acts that the selection accepts. Returns false if there are none.
    fn print_acts(&self, acts: Vec<Act>, ledger: &LedgerFile, namesakes: &Namesakes) -> Result<bool, CommandError> {
        let mut lines = self.lines(Wanted { only: Some(Box::new(|_| true)), ..Wanted::default() });
        lines.learn_entries(&acts, ledger)?;
        lines.print(acts, namesakes)?;
        Ok(lines.finish()?)
    }

    /// Explains the entry at `moment`, as far as the ledger has it.
    pub(super) fn stored_entry(
        &self,
        moment: LogMoment,
        ledger: &LedgerFile,
        namesakes: &Namesakes,
        reporter: &Reporter,
    ) -> Result<Verdict, CommandError> {
        let mut span: LedgerSpan = ledger.event_span(&Range { since: None, until: Some(moment) }, reporter)?;
        let Some((_, at)) = span.entries else {
            return Err(CommandError::out_of_evidence("there is no entry to explain"));
        };
        let mut acts = ledger.acts_at(at)?;
        let Some(entry) = ledger.entry(at, &acts)? else {
            acts.retain(|act| !act.is_gap());
            return if self.print_acts(acts, ledger, namesakes)? {
                Ok(Verdict::Clean)
            } else {
                Err(CommandError::out_of_evidence(format!("the ledger lacks entry {at}")))
            };
        };
        let broken_counts = ledger.counts_broken_by(at)?;
        match self.output.style.format {
            Format::Json => self.output.document(&StoredEntryDocument { entry, broken_counts })?,
            Format::Table => {
                self.output.cards(&[card::of_entry(&words(&entry, namesakes), &broken_counts)])?;
                acts.retain(|act| act.validity() > ActValidity::Unproven);
                if !acts.is_empty() {
                    self.output.cards(&[Card::blank_line(), Card::new("An earlier history had this index too:")])?;
                    self.print_acts(acts, ledger, namesakes)?;
                }
            }
            _ => self.output.records(COLUMNS, [&entry])?,
        }
        reporter.note("a ledger has neither the body of an entry nor the rows that it changed; the log has both");
        // An earlier gap does not change what the ledger has of this entry.
        span.gaps.clear();
        Ok(judge(&span, reporter))
    }
}

fn words(entry: &StoredEntry, namesakes: &Namesakes) -> EntryWords {
    let mut outcome = None;
    let mut remarks = Vec::new();
    if entry.what.is_empty() {
        outcome = Some(outcome_predicate(&entry.outcome, entry.detail.as_deref()));
    } else if entry.outcome == Outcome::Applied.word()
        && let Some(detail) = &entry.detail
    {
        // The detail of an applied entry is a doubt, or names a part that Nomad dropped.
        remarks.push(detail.clone());
    }
    if entry.reconstructed {
        remarks.push("these counts were reconstructed".to_owned());
    }
    let counts = entry.counters.iter().map(|count| {
        let parent = &job_name(&JobKey::new(&*count.namespace, &*count.parent));
        ChildMove { parent, child: &count.child, from: &count.from, to: &count.to, after: count.after }.words()
    });
    EntryWords {
        index: entry.index,
        term: entry.term,
        entry_type: short(&entry.entry).to_owned(),
        time: entry.time,
        sender: namesakes.distinct(&entry.by, &entry.accessor),
        events: entry.what.clone(),
        outcome,
        preset_status: None,
        counts: counts.collect(),
        remarks,
    }
}
