//! Answers `why` for a pasted Go panic. No message repeats the paste, since its bytes can be secrets.

use raftscope::entry::message_type::short;
use raftscope::ledger::LedgerFile;
use raftscope::query::history::panic::{PanicCandidate, PanicClue};
use raftscope::render::card::{Card, Sign};
use raftscope::render::{Cell, Field, Format};
use raftscope::replay::Replay;
use raftscope::replay::base::{Holdings, Hole};
use raftscope::replay::range::{LogMoment, Range};
use raftscope::types::Version;

use super::WhyCommand;
use crate::cli::args::source::ledger::judge;
use crate::cli::args::source::verdict::{self, Verdict};
use crate::cli::error::CommandError;
use crate::cli::output::terminal::Reporter;

static FIELDS: &[Field<PanicCandidate>] = &[
    Field::text("Time", "time").shown(|candidate| Cell::time(candidate.time)),
    Field::number("Index", "index"),
    Field::number("Term", "term"),
    Field::text("Command", "entry").shown(|candidate| short(&candidate.entry).into()),
    Field::number("Bytes", "bytes"),
];

const NO_CLUE: &str = "nothing in this panic identifies an entry; include its `[]byte{…}` or the calls of nomadFSM in \
                       its stack trace, or run `raftscope audit`, which lists the entries that crash a server";

impl WhyCommand {
    pub(super) fn panic_in_log(
        &self,
        clue: &PanicClue,
        mut replay: Replay,
        reporter: &Reporter,
    ) -> Result<Verdict, CommandError> {
        match (&*clue.candidates(&*replay.evidence.log, &self.types.0)?, clue) {
            ([], PanicClue::Calls(_)) => return Ok(not_found(NO_CLUE, reporter)),
            ([], _) => {
                let text = "no entry in this log has the bytes of this panic; use the log of the server that panicked";
                return Ok(not_found(text, reporter));
            }
            ([only], _) => {
                reporter.note(format!("the panic is about entry {}{}", only.index, self.version_remark(only)));
                self.explain(only.index, &mut replay, reporter)?;
            }
            (several, _) => self.list(several, clue, reporter)?,
        }
        Ok(verdict::of_replay(replay, reporter))
    }

    /// Explains the panic of a server that could not read every entry after its newest snapshot.
    pub(super) fn missing_entries(&self, replay: &Replay, reporter: &Reporter) -> Result<Verdict, CommandError> {
        let Holdings { bounds, holes, snapshots } = &replay.holdings;
        let needed = snapshots.last().copied().unwrap_or_default().next();
        let lack = match (bounds, holes.iter().find(|hole| hole.last >= needed)) {
            (Some((first, _)), _) if *first > needed => format!(
                "its log begins at entry {first}, and no snapshot that can be used covers entries {needed} to {}",
                first.prev()
            ),
            (_, Some(Hole { first, last, .. })) => {
                format!("its log lacks entries {first} to {last}, and no snapshot that can be used covers them")
            }
            _ => {
                let text =
                    "this log lacks no entry after its newest snapshot; use the files of the server that panicked";
                return Ok(not_found(text, reporter));
            }
        };
        if self.output.style.format != Format::Table {
            return Ok(not_found(&format!("the server cannot start: {lack}"), reporter));
        }
        let mut card = Card::signed(Sign::Error, "the server cannot start");
        card.fact("Reason", lack);
        self.output
            .cards(&[card, Card::of_sentences(["This assumes that PATH has all of the server's snapshots."])])?;
        Ok(Verdict::Findings)
    }

    pub(super) fn panic_in_ledger(
        &self,
        clue: &PanicClue,
        ledger: &LedgerFile,
        reporter: &Reporter,
    ) -> Result<Verdict, CommandError> {
        let candidates = ledger.panic_candidates(clue, &self.types.0)?;
        let whole_ledger = ledger.event_span(&Range::default(), reporter)?;
        if matches!(clue, PanicClue::Beginning(_)) {
            reporter.warn(
                "a ledger has no bodies, so only the type and size of the entries were compared; paste all bytes up to \
                 `}`, or use the log",
            );
        }
        match (&*candidates, clue) {
            ([], PanicClue::Calls(_)) => Ok(not_found(NO_CLUE, reporter)),
            ([], PanicClue::Part(_)) => {
                Ok(not_found("a ledger has no bodies to search; paste all of `[]byte{…}`, or use the log", reporter))
            }
            ([], _) => Ok(not_found("no entry in this ledger fits this panic", reporter)),
            ([only], _) => {
                reporter.note(format!("the panic fits entry {}{}", only.index, self.version_remark(only)));
                self.stored_entry(LogMoment::At(only.index.0), ledger, &ledger.namesakes(&whole_ledger)?, reporter)
            }
            (several, _) => {
                self.list(several, clue, reporter)?;
                Ok(judge(&whole_ledger, reporter))
            }
        }
    }

    fn list(&self, candidates: &[PanicCandidate], clue: &PanicClue, reporter: &Reporter) -> Result<(), CommandError> {
        let advice = match clue {
            PanicClue::Beginning(_) | PanicClue::Part(_) => "paste more of its bytes, or",
            PanicClue::Whole(_) | PanicClue::Calls(_) => "a server stops at the first one that it applies;",
        };
        reporter.warn(format!("{} entries fit this panic; {advice} run `raftscope why INDEX`", candidates.len()));
        Ok(self.output.rows(FIELDS).write_all(candidates)?)
    }

    /// Says which release introduced the entry's type, because a server that was rolled back panics on later types.
    fn version_remark(&self, candidate: &PanicCandidate) -> String {
        let types = &self.types.0;
        match types.lookup(&candidate.entry).and_then(|number| types.since(number)) {
            Some(since) if since > Version::new(1, 0, 0) => {
                format!("; servers older than Nomad {since} do not know its type")
            }
            _ => String::new(),
        }
    }
}

fn not_found(text: &str, reporter: &Reporter) -> Verdict {
    reporter.warn(text);
    Verdict::Findings
}
