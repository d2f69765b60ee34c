//! Reads the credentials among a job's variables from its submissions, and attaches them to the job's row.
//!
//! A *submission* is the job's source file together with the values of its HCL variables. Nomad stores it beside the
//! job.

use std::hash::BuildHasher;
use std::ops::RangeInclusive;

use foldhash::fast::FixedState;

use super::{Bodies, Row};
use crate::entry::message::Message;
use crate::entry::message_type::numbers::JOB_REGISTER;
use crate::entry::redact::CredentialVariables;
use crate::entry::split;
use crate::evidence::Log;
use crate::evidence::msgpack::{Reader, Result as Decoded};
use crate::fsm::row::Origin;
use crate::fsm::state::State;
use crate::fsm::table::TableName;
use crate::types::Index;

/// Returns the origins of the submissions that a state keeps.
pub(crate) fn submissions_in(state: &State) -> impl Iterator<Item = Origin> {
    let submissions = state.rows(TableName::JobSubmissions).filter_map(|(_, row)| row.submissions()).flatten();
    submissions.map(|submission| submission.origin)
}

/// Returns false for nearly every payload without variables, and does not decode it. Every submission has the keys
/// `VariableFlags` and `Variables`, so the first byte of their values decides.
pub(crate) fn may_have_variables(data: &[u8]) -> bool {
    const NIL: u8 = 0xc0;
    const EMPTY_MAP: u8 = 0x80;
    const EMPTY_TEXT: u8 = 0xa0;
    const STEM: &[u8] = b"Variable";
    split(data).is_some_and(|command| command.kind == JOB_REGISTER)
        && memchr::memmem::find_iter(data, STEM).any(|at| {
            let (_, rest) = data.split_at(at + STEM.len());
            let value = rest.strip_prefix(b"Flags").or(rest.strip_prefix(b"s")).unwrap_or_default();
            !matches!(value.first(), None | Some(&(NIL | EMPTY_MAP | EMPTY_TEXT)))
        })
}

/// The `learn_` methods skip whatever cannot be read. The command that reads the evidence reports such damage.
impl CredentialVariables {
    /// The field in which [`CredentialVariables::attach`] puts the values. Nomad's jobs have no such field.
    pub const FIELD: &str = "Submission";

    /// Learns from the submissions that a state keeps.
    pub fn learn_state(&mut self, state: &State, bodies: &dyn Bodies) {
        self.learn_submissions(submissions_in(state), bodies);
    }

    /// Learns from the submissions that were not in the state of the previous call. All states must be from one log.
    pub fn follow_state(&mut self, state: &State, bodies: &dyn Bodies) {
        let hash = |origin: Origin| FixedState::default().hash_one(origin);
        let previous = std::mem::replace(&mut self.in_last_state, submissions_in(state).map(hash).collect());
        self.learn_submissions(submissions_in(state).filter(|origin| !previous.contains(&hash(*origin))), bodies);
    }

    pub(crate) fn learn_submissions(&mut self, origins: impl Iterator<Item = Origin>, bodies: &dyn Bodies) {
        for body in origins.filter_map(|origin| bodies.body(origin).ok()) {
            let _ = self.learn_submission(&mut Reader::at(&body.bytes, body.offset));
        }
    }

    /// Learns from the entries of a range, which can be empty or exceed the log.
    pub fn learn_log(&mut self, log: &dyn Log, range: RangeInclusive<Index>) {
        let Some((first, last)) = log.bounds() else { return };
        let range = first.max(*range.start())..=last.min(*range.end());
        if !range.is_empty() {
            let _ = log.entries(range, &mut |record| self.learn_entry(record.data));
        }
    }

    /// Learns from the payload of a command, if it registers a job with a submission.
    pub fn learn_entry(&mut self, data: &[u8]) {
        if may_have_variables(data)
            && let Some(Ok(Message::JobRegister(register))) = Message::read(data)
            && let Some(offset) = register.submission.0.and_then(|offset| usize::try_from(offset).ok())
        {
            let _ = self.learn_submission(&mut Reader::at(data, offset));
        }
    }

    /// Reads the variables directly from the msgpack, because building a row would copy the job's source file.
    fn learn_submission(&mut self, reader: &mut Reader<'_>) -> Decoded<bool> {
        reader.fields(|key, reader| match key {
            b"VariableFlags" => self.learn_flags(reader).map(drop),
            b"Variables" => reader.text().map(|file| self.learn_file(&file)),
            _ => reader.skip(),
        })
    }

    fn learn_flags(&mut self, reader: &mut Reader<'_>) -> Decoded<bool> {
        reader.fields(|name, reader| reader.text().map(|value| self.learn_flag(&String::from_utf8_lossy(name), &value)))
    }

    /// Adds the credentials that a job uses to its row, in a secret field. Any search for the secrets of that row then
    /// finds them. A job that uses no credentials is returned unchanged.
    pub fn attach(&self, mut job: Row) -> Row {
        let mut used = Vec::new();
        if !self.is_empty() {
            self.find_in(&job, &mut used);
        }
        if !used.is_empty() {
            job.set(Self::FIELD, Row::object([("VariableFlags", Row::List(used))]));
        }
        job
    }

    /// Adds each credential that occurs in a string of `value` to `used`. If a word inside such a credential contains a
    /// credential too, that word is added as well.
    fn find_in(&self, value: &Row, used: &mut Vec<Row>) {
        match value {
            Row::Text(text) => {
                for copy in self.find(text.as_bytes()).into_iter().filter_map(|range| text.get(range)) {
                    let words = copy.split(|c: char| !c.is_alphanumeric());
                    let secret_words = words.filter(|word| *word != copy && !self.find(word.as_bytes()).is_empty());
                    used.extend(secret_words.chain([copy]).map(Row::from));
                }
            }
            Row::List(items) => {
                for item in items {
                    self.find_in(item, used);
                }
            }
            Row::Object(fields) => {
                for (_, field) in fields {
                    self.find_in(field, used);
                }
            }
            Row::Null | Row::Bool(_) | Row::Number(_) => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_submission_without_variables_is_not_decoded() {
        assert!(!may_have_variables(b"\x04\x82\xadVariableFlags\xc0\xa9Variables\xa0"));
        assert!(!may_have_variables(b"\x04\x82\xadVariableFlags\x80\xa9Variables\xa0"));
        assert!(may_have_variables(b"\x04\x82\xadVariableFlags\x81\xa1a\xa1b\xa9Variables\xa0"));
        assert!(may_have_variables(b"\x04\x82\xadVariableFlags\xc0\xa9Variables\xa3a=1"));
    }
}
