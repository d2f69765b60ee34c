//! Finds the entries in a ledger that an error message or a panic is about.

use super::LedgerFile;
use crate::cluster::acts::senders::Sender;
use crate::cluster::acts::{Act, Action, RefusedRequest, Stamp};
use crate::cluster::words::kind;
use crate::entry::message_type::MessageTypes;
use crate::entry::split;
use crate::evidence::{LogType, Record};
use crate::ledger::store::entry::KeptEntry;
use crate::ledger::{LedgerError, store};
use crate::query::history::panic::{PanicCandidate, PanicClue};
use crate::query::history::{ErrorText, best_fitting};
use crate::replay::clock::EntryTime;
use crate::types::{Index, Term};

impl LedgerFile {
    /// Returns the requests that were refused with the error `text`, as far as the ledger has them.
    #[doc(hidden)]
    pub fn refusals(&self, text: &str) -> Result<Vec<Act>, LedgerError> {
        let mut acts = self.acts_where(&mut |act| match &act.action {
            Action::Released(event) => event.kind == kind::REFUSED,
            action => matches!(action, Action::Refused(_)),
        })?;
        // Only the requests of users have an act, but every entry has its outcome.
        let mut others: Vec<_> = self.query(store::entry::refused)?.into_iter().map(refusal).collect();
        others.retain(|other| acts.binary_search_by_key(&other.at.index, Act::index).is_err());
        acts.extend(others);
        acts.sort_by_key(Act::index);
        let error = ErrorText::new(text);
        let mut fitting = Vec::new();
        for act in acts {
            let entry = self.query(|conn| store::entry::get(conn, act.at.index))?;
            let type_name = entry.and_then(|entry| entry.message_type).unwrap_or_default();
            if let Some(fit) = error.fit(&act, &type_name) {
                fitting.push((fit, act));
            }
        }
        Ok(best_fitting(fitting))
    }

    /// Returns true if the ledger has commands that no run could replay, and that may have been refused.
    #[doc(hidden)]
    pub fn has_unknown_outcomes(&self) -> Result<bool, LedgerError> {
        self.query(store::states::has_unreplayed_commands)
    }

    /// Returns the entries that can have caused a panic.
    ///
    /// A ledger has only the type, the size and the hash of an entry. So the beginning of a payload fits every entry
    /// of its type that is long enough, and a part from the middle fits none.
    #[doc(hidden)]
    pub fn panic_candidates(&self, clue: &PanicClue, types: &MessageTypes) -> Result<Vec<PanicCandidate>, LedgerError> {
        let entries = self.query(|conn| match clue {
            PanicClue::Whole(data) => {
                let record = Record { index: Index(0), term: Term(0), kind: LogType::Command, data, appended_at: None };
                store::entry::commands_with_hash(conn, data.len(), &store::entry::hash_of(&record))
            }
            PanicClue::Beginning(data) => match split(data) {
                Some(command) => store::entry::commands_of_type(conn, &types.name(command.kind), data.len()),
                None => Ok(Vec::new()),
            },
            PanicClue::Part(_) => Ok(Vec::new()),
            PanicClue::Calls(calls) => {
                // Any argument in the stack trace can be the entry's index.
                let mut entries = store::entry::commands_at(conn, calls.iter().flatten().copied().map(Index))?;
                entries.retain(|entry| PanicClue::fits_call(calls, entry.index, entry.bytes));
                Ok(entries)
            }
        })?;
        Ok(entries.iter().map(candidate).collect())
    }
}

fn refusal(entry: KeptEntry) -> Act {
    let time = entry.appended_at.map(|time| EntryTime { time, time_from: None });
    let error = entry.detail.unwrap_or_default();
    let request = RefusedRequest { error, job: None, object: None, is_by_user: false, is_stale_scaling: false };
    Act::new(Stamp { index: entry.index, term: entry.term, time }, Sender::Unnamed, Action::Refused(request))
}

fn candidate(entry: &KeptEntry) -> PanicCandidate {
    PanicCandidate {
        index: entry.index,
        term: entry.term,
        time: entry.appended_at,
        entry: entry.type_name().into(),
        bytes: entry.bytes,
    }
}
