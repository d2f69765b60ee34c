//! Hides the secrets in the output of a task, and leaves the rest readable.
//!
//! Three searches read the same text, and whatever one of them finds is hidden. `labelled.rs` goes by the key before a
//! value, and `forms.rs` by the value's form. `copies.rs` finds known values: those that `job.rs` takes from the job,
//! and the credentials that were found elsewhere in the output.

mod copies;
mod forms;
mod job;
mod keys;
mod labelled;
#[cfg(test)]
mod tests;

use super::BothStreams;
use super::signs::is_among;
use super::syntax::range_in;
use crate::entry::redact::Redactor;
use crate::entry::redact::search::{CREDENTIAL, SecretSpan};
use crate::rows::Row;
use copies::KnownSecrets;

pub struct OutputHider {
    known: KnownSecrets,
    markers: Redactor,
}

impl OutputHider {
    pub fn for_job(job: &Row) -> Self {
        OutputHider { known: job::secrets_of(job), markers: Redactor::hiding() }
    }

    /// Hides the secrets in a text from [`decode_log`](super::decode_log).
    pub fn hide(&mut self, text: &str) -> String {
        let found = self.search(text);
        self.replace(text, found)
    }

    /// A credential that one stream labels is also hidden where the other has it without a label.
    pub fn hide_in_both(&mut self, streams: BothStreams<&str>) -> BothStreams<String> {
        let in_stdout = self.search(streams.stdout);
        BothStreams { stderr: self.hide(streams.stderr), stdout: self.replace(streams.stdout, in_stdout) }
    }

    fn search<'t>(&mut self, text: &'t str) -> Vec<&'t str> {
        let credentials = credentials_in(text);
        // The end of a value without quotes is uncertain, so its first word can be the whole credential.
        let first_words = credentials.iter().filter_map(|value| value.split([' ', ',', ';', '&']).next());
        for credential in credentials.iter().copied().chain(first_words) {
            if !forms::is_plain_path(credential) && !is_among(credential, "password") {
                self.known.add(CREDENTIAL, credential);
            }
        }
        [credentials, labelled::possible_secrets(text), forms::random_values(text)].concat()
    }

    fn replace(&mut self, text: &str, found: Vec<&str>) -> String {
        let mut spans = self.known.copies_in(text);
        let found = found.into_iter().filter(|value| !value.is_empty());
        spans.extend(found.map(|value| SecretSpan { range: range_in(text, value), name: CREDENTIAL }));
        self.markers.with_markers(text, spans)
    }
}

fn credentials_in(text: &str) -> Vec<&str> {
    [labelled::credentials(text), forms::logins(text)].concat()
}
