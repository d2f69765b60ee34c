//! Reads the credentials among a job's variables from its submissions, and attaches them to the job's row.

use super::{Bodies, Row, other, shape};
use crate::entry::message::Message;
use crate::entry::redact::CredentialVariables;
use crate::entry::split;
use crate::evidence::msgpack::Reader;
use crate::fsm::state::State;
use crate::fsm::table::TableName;

const JOB_REGISTER: u8 = 4;

impl CredentialVariables {
    /// The field in which [`CredentialVariables::attach`] puts the values. Nomad's jobs have no such field.
    pub const FIELD: &str = "Submission";

    /// Learns from the submissions that a state keeps. It skips any that cannot be read.
    pub fn learn_state(&mut self, state: &State, bodies: &dyn Bodies) {
        let submissions = state.rows(TableName::JobSubmissions).filter_map(|(_, row)| row.submissions()).flatten();
        for submission in submissions {
            if let Ok(row) = other::carried(Some(submission.origin), bodies) {
                self.learn_submission(&row);
            }
        }
    }

    /// Learns from the payload of a command, if it registers a job with a submission.
    pub fn learn_entry(&mut self, data: &[u8]) {
        if split(data).is_none_or(|command| command.kind != JOB_REGISTER)
            || memchr::memmem::rfind(data, b"Variable").is_none()
        {
            return;
        }
        if let Some(Ok(Message::JobRegister(register))) = Message::read(data)
            && let Some(offset) = register.submission.0.and_then(|offset| usize::try_from(offset).ok())
            && let Ok(row) = shape::any(&mut Reader::at(data, offset))
        {
            self.learn_submission(&row);
        }
    }

    fn learn_submission(&mut self, submission: &Row) {
        for (name, value) in submission["VariableFlags"].fields() {
            self.learn_flag(name, value.as_text().unwrap_or_default());
        }
        self.learn_file(submission.text("Variables"));
    }

    /// Adds the values that a job uses to its row, as secrets. Any search for the secrets of that row then finds them.
    /// A job that uses none stays as it is.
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

    fn find_in(&self, value: &Row, used: &mut Vec<Row>) {
        match value {
            Row::Text(text) => {
                for copy in self.find(text.as_bytes()).into_iter().filter_map(|range| text.get(range)) {
                    let words = copy.split(|c: char| !c.is_alphanumeric());
                    let known_words = words.filter(|word| *word != copy && !self.find(word.as_bytes()).is_empty());
                    used.extend(known_words.chain([copy]).map(Row::from));
                }
            }
            Row::List(items) => items.iter().for_each(|item| self.find_in(item, used)),
            Row::Object(fields) => fields.iter().for_each(|(_, field)| self.find_in(field, used)),
            Row::Null | Row::Bool(_) | Row::Number(_) => {}
        }
    }
}
