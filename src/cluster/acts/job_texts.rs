//! Prepares the texts of a job for the description of an update: without their secrets, and short enough for one line.

use std::cell::OnceCell;

use super::object_changes::shown_text;
use crate::cluster::model::fields::blocks::declares_name;
use crate::cluster::model::templates::TemplateModel;
use crate::entry::redact::{RecordSecrets, Redactor, Secrecy};
use crate::rows::Row;
use crate::types::text::cut;

/// Finds what may be shown of a text from two versions of one job.
pub(super) struct PublicTexts<'r> {
    jobs: [&'r Row; 2],
    /// A setting can hold a copy of a secret from anywhere in either version.
    secrets: OnceCell<RecordSecrets>,
}

impl<'r> PublicTexts<'r> {
    pub fn of(before: &'r Row, after: &'r Row) -> Self {
        PublicTexts { jobs: [before, after], secrets: OnceCell::new() }
    }

    /// Returns `None` if the value is a secret or contains one.
    pub fn whole(&self, value: &Row, secrecy: Secrecy) -> Option<String> {
        shown_text(value, secrecy, self.secrets())
    }

    /// Returns the part of a tag before its first `=`, with an ellipsis for any secret.
    pub fn key_of_tag(&self, tag: &str, secrecy: Secrecy) -> String {
        // A secret can reach across the sign, and the search of a whole tag skips the key if it hides the value.
        let redacted = self.redacted(tag, secrecy);
        let [key, redacted] = [tag, &redacted].map(|text| text.split('=').next().unwrap_or_default());
        self.elided(key, &self.redacted(redacted, secrecy))
    }

    /// Returns the name that a template reads, with an ellipsis for any secret.
    pub fn query(&self, query: &str) -> String {
        // Names rarely have a colon, and logins do.
        if let Some((start, _)) = query.split_once(':') {
            let redacted = self.searched_query(query);
            return format!(
                "{}…",
                start.chars().take(common_length(start.chars(), redacted.chars())).collect::<String>()
            );
        }
        self.searched_query(query)
    }

    fn searched_query(&self, query: &str) -> String {
        // The slash makes the first segment a part of the path, where random words are hidden, and not a host.
        let secrecy = Secrecy::Partly(TemplateModel::TEXT);
        let redacted = self.redacted(&format!("/{}", self.redacted(query, secrecy)), secrecy);
        self.elided(query, redacted.strip_prefix('/').unwrap_or(&redacted))
    }

    /// Keeps the start and the end that redaction left alone. A marker's number would mean nothing in another output.
    fn elided(&self, text: &str, redacted: &str) -> String {
        let start: String = text.chars().take(common_length(text.chars(), redacted.chars())).collect();
        let rest = text.strip_prefix(&start).unwrap_or_default();
        let hidden_chars = rest.chars().count() - common_length(rest.chars().rev(), redacted.chars().rev());
        let hidden: String = rest.chars().take(hidden_chars).collect();
        // Names are public, although a job often repeats its own in a secret place, such as its environment.
        if text == redacted || self.jobs.iter().any(|job| declares_name(job, &hidden)) {
            return text.to_owned();
        }
        format!("{start}…{}", rest.strip_prefix(&hidden).unwrap_or_default())
    }

    fn redacted(&self, text: &str, secrecy: Secrecy) -> String {
        let mut redactor = Redactor::hiding();
        let mut json = Vec::new();
        redactor.enter_record(self.secrets().clone());
        Row::from(text).write(secrecy, &mut redactor, &mut json);
        serde_json::from_slice(&json).unwrap_or_default()
    }

    fn secrets(&self) -> &RecordSecrets {
        self.secrets.get_or_init(|| Row::secrets_of(self.jobs, Secrecy::ROW))
    }
}

fn common_length(one: impl Iterator<Item = char>, other: impl Iterator<Item = char>) -> usize {
    one.zip(other).take_while(|(one, other)| one == other).count()
}

/// Long values lose most of their common start, so that the difference is still there after they are cut.
pub(super) fn excerpts(from: &str, to: &str, max_chars: usize) -> [String; 2] {
    const CONTEXT_CHARS: usize = 20;
    let is_long = from.chars().count().max(to.chars().count()) > max_chars;
    let common = common_length(from.chars(), to.chars());
    [from, to].map(|text| {
        if is_long && common > CONTEXT_CHARS {
            one_line(&format!("…{}", text.chars().skip(common - CONTEXT_CHARS).collect::<String>()), max_chars)
        } else {
            one_line(text, max_chars)
        }
    })
}

pub(super) fn one_line(text: &str, max_chars: usize) -> String {
    cut(&text.split_whitespace().collect::<Vec<_>>().join(" "), max_chars).into_owned()
}
