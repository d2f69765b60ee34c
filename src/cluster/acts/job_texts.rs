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
        // The whole tag is searched first, because a secret can reach across the `=`. The key is then searched alone,
        // because the first search skips the key if it hides the value.
        let redacted = self.redacted(tag, secrecy);
        let [key, redacted] = [tag, &redacted].map(|text| text.split('=').next().unwrap_or_default());
        self.elided(key, &self.redacted(redacted, secrecy))
    }

    /// Returns the name that a template reads, with an ellipsis for any secret.
    pub fn query(&self, query: &str) -> String {
        // The text after a colon is left out, because names rarely have a colon, and `user:password` does.
        if let Some((start, _)) = query.split_once(':') {
            let redacted = self.redacted_query(query);
            let public_chars = common_length(start.chars(), redacted.chars());
            let public: String = start.chars().take(public_chars).collect();
            return format!("{public}…");
        }
        self.redacted_query(query)
    }

    fn redacted_query(&self, query: &str) -> String {
        // The slash makes the first segment a part of the path, where random words are hidden, and not a host.
        let secrecy = Secrecy::Partly(TemplateModel::TEXT);
        let redacted = self.redacted(&format!("/{}", self.redacted(query, secrecy)), secrecy);
        self.elided(query, redacted.strip_prefix('/').unwrap_or(&redacted))
    }

    /// Returns `text` with an ellipsis in place of the part that differs in `redacted`. The redactor's markers are not
    /// kept, because their numbers would mean nothing in another output.
    fn elided(&self, text: &str, redacted: &str) -> String {
        let start: String = text.chars().take(common_length(text.chars(), redacted.chars())).collect();
        let rest = text.strip_prefix(&start).unwrap_or_default();
        let hidden_chars = rest.chars().count() - common_length(rest.chars().rev(), redacted.chars().rev());
        let hidden: String = rest.chars().take(hidden_chars).collect();
        // Names are public, although a job often repeats its name in a secret field, such as its environment.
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

/// Returns the number of characters at the start that two texts have in common.
fn common_length(left: impl Iterator<Item = char>, right: impl Iterator<Item = char>) -> usize {
    left.zip(right).take_while(|(left, right)| left == right).count()
}

/// Shortens an old and a new value to one line each. Long values lose most of their common start, so that the
/// difference is still visible after they are cut.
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
