//! Finds the secrets in what a program has printed, so that the rest can stay readable.
//!
//! Three searches read the same text, and whatever one of them finds is a secret. `labelled.rs` goes by the key before
//! a value, and `forms.rs` by the value's form. `copies.rs` finds known values: those that the caller takes from a job,
//! and the credentials that were found elsewhere in the output.
//!
//! `keys.rs` and `name_hints.rs` judge names, and `urls.rs` finds the secrets in a URL. `signs.rs` knows the words with
//! which programs report failures, and `syntax.rs` finds keys and values. The caller replaces each secret with a
//! marker.

mod colours;
mod copies;
pub mod forms;
pub mod keys;
mod labelled;
pub mod name_hints;
pub mod signs;
pub mod syntax;
pub mod urls;

use std::ops::Range;

use signs::is_among;
use syntax::range_in;

pub use colours::without_colours;
pub use copies::KnownSecrets;
pub use labelled::is_prose;

/// The tests of both programs read these lines. Each has the word `SECRET` in the place of a credential.
pub const CREDENTIAL_FORMS: &str = include_str!("credential_forms.txt");

/// The tests of both programs read these lines, which resemble credentials but have none.
pub const READABLE_LINES: &str = include_str!("readable_lines.txt");

/// The name of the markers for credentials.
pub const CREDENTIAL: &str = "Credential";

/// Copies of a shorter secret are not searched for, because it could be any word.
pub const SHORTEST_COPY: usize = 8;

/// A part of a text that is hidden, and the name of its marker.
pub struct SecretSpan {
    pub range: Range<usize>,
    pub name: &'static str,
}

/// A search that remembers the credentials of each text, so that it also finds them where they have no label.
#[derive(Default)]
pub struct SecretSearch {
    known: KnownSecrets,
}

impl SecretSearch {
    pub fn new(known: KnownSecrets) -> Self {
        SecretSearch { known }
    }

    /// Returns the parts of a text whose label or form suggests a secret, and remembers the credentials among them.
    pub fn read<'t>(&mut self, text: &'t str) -> Vec<&'t str> {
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

    /// Returns what to hide in a text: the copies of known secrets, and `secrets`, which must be slices of the text.
    pub fn spans(&self, text: &str, secrets: Vec<&str>) -> Vec<SecretSpan> {
        let mut spans = self.known.copies_in(text);
        let secrets = secrets.into_iter().filter(|value| !value.is_empty());
        spans.extend(secrets.map(|value| SecretSpan { range: range_in(text, value), name: CREDENTIAL }));
        spans
    }
}

/// Returns the labelled credentials and the logins in a text.
pub fn credentials_in(text: &str) -> Vec<&str> {
    [labelled::credentials(text), forms::logins(text)].concat()
}
