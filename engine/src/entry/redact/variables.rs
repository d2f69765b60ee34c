//! Remembers the values of HCL variables whose names suggest a credential, such as that of `-var token=…`.
//!
//! Only a job's submission says that a text came from such a variable. The job itself, its allocations and their errors
//! have the bare value, so these values are searched for in every record.

use std::collections::{BTreeSet, HashSet};
use std::ops::{Bound, Range};

use foldhash::fast::FixedState;

use super::{SHORTEST_COPY, SecretSpan, name_hints, variable_files};

/// The name of the markers for these values. Most of the values come from the field of this name.
const VARIABLE: &str = "VariableFlags";

/// At most this many values are compared at one position, which bounds the time for a hostile log.
const MAX_CANDIDATES: usize = 16;

/// The known values of credentials. None is ever forgotten, because an allocation can outlive the submission of its job
/// by any length of time.
#[doc(hidden)]
#[derive(Clone, Debug, Default)]
pub struct CredentialVariables {
    values: BTreeSet<Box<[u8]>>,
    /// The first bytes of the values, which rule out nearly every position in a text.
    heads: HashSet<[u8; SHORTEST_COPY], FixedState>,
    /// The hashed origins of the submissions in the last state that [`CredentialVariables::follow_state`] has read.
    pub(crate) in_last_state: HashSet<u64, FixedState>,
}

impl CredentialVariables {
    /// Learns the credentials in a variable that was given as `-var name=value`.
    pub(crate) fn learn_flag(&mut self, name: &str, value: &str) {
        let is_secret = name_hints::suggests_credential_variable(name);
        if is_secret {
            self.learn_value(value);
        }
        // The value of a flag can be a list or a map in HCL.
        if value.starts_with(['[', '{']) {
            for value in &variable_files::credentials(value, is_secret) {
                self.learn_value(value);
            }
        }
    }

    /// Learns the credentials in a file of variables, in HCL or JSON.
    pub(crate) fn learn_file(&mut self, text: &str) {
        for value in &variable_files::credentials(text, false) {
            self.learn_value(value);
        }
    }

    /// Learns a value. An error can escape or cut a value at its punctuation, so each word of it is learned too, unless
    /// it has only lower-case letters after its first character.
    fn learn_value(&mut self, value: &str) {
        let is_distinctive = |word: &&str| !word.bytes().skip(1).all(|byte| byte.is_ascii_lowercase());
        let words = value.split(|c: char| !c.is_alphanumeric()).filter(is_distinctive);
        for part in words.chain([value]) {
            if let Some(head) = part.as_bytes().first_chunk() {
                self.heads.insert(*head);
                self.values.insert(part.as_bytes().into());
            }
        }
    }

    /// Returns how many values have been learned.
    pub fn count(&self) -> usize {
        self.values.len()
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.values.is_empty()
    }

    pub(super) fn spans(&self, text: &[u8]) -> impl Iterator<Item = SecretSpan> + use<> {
        self.find(text).into_iter().map(|range| SecretSpan { range, name: VARIABLE })
    }

    /// Returns the ranges of `text` that are copies of a value.
    pub(crate) fn find(&self, text: &[u8]) -> Vec<Range<usize>> {
        let mut copies: Vec<Range<usize>> = Vec::new();
        if self.is_empty() {
            return copies;
        }
        for (at, head) in text.windows(SHORTEST_COPY).enumerate() {
            if copies.last().is_some_and(|last| at < last.end) || !self.heads.contains(head) {
                continue;
            }
            let (_, rest) = text.split_at(at);
            // A value with which `rest` begins sorts between `head` and `rest`, and the longest such value sorts last.
            let candidates = self.values.range::<[u8], _>((Bound::Included(head), Bound::Included(rest)));
            if let Some(value) = candidates.rev().take(MAX_CANDIDATES).find(|value| rest.starts_with(value)) {
                copies.push(at..at + value.len());
            }
        }
        copies
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_last_word_of_a_name_can_rule_out_a_credential() {
        let mut variables = CredentialVariables::default();
        for name in ["private_dc", "auth_service", "auth_image", "AuthHosts", "private_addresses"] {
            variables.learn_flag(name, "frankfurt");
        }
        assert!(variables.is_empty());
        variables.learn_flag("registry_tokens", r#"["opensesame"]"#);
        assert_eq!(variables.find(b"/opensesame/").len(), 1);
    }

    #[test]
    fn only_variables_named_like_credentials_are_found() {
        let mut variables = CredentialVariables::default();
        variables.learn_flag("api_token", "open sesame");
        variables.learn_flag("release", "summer-sale");
        variables.learn_file("site = \"frankfurt\"\ndb_password = \"a\\\"b/Winter2024\"\n");
        let text = "/open sesame/summer-sale/frankfurt/a\"b/Winter2024/a%22b/Winter2024";
        let found: Vec<_> = variables.find(text.as_bytes()).into_iter().map(|range| &text[range]).collect();
        assert_eq!(found, ["open sesame", "a\"b/Winter2024", "Winter2024"]);
    }
}
