//! Remembers the values of HCL variables whose names suggest a credential, such as that of `-var token=…`.
//!
//! Only a job's submission says that a text came from such a variable. The job itself, its allocations and their errors
//! have the bare value, so these values are searched for in every record.

use std::collections::{BTreeSet, HashSet};
use std::ops::{Bound, Range};

use foldhash::fast::FixedState;

use super::copies::SHORTEST_COPY;
use super::{credentials, name_hints};

/// The name of the markers for these values, which is that of the field that has most of them.
pub(super) const VARIABLE: &str = "VariableFlags";

/// At most this many values are compared at one position, which bounds the time for a hostile log.
const MAX_CANDIDATES: usize = 16;

#[doc(hidden)]
#[derive(Clone, Debug, Default)]
pub struct CredentialVariables {
    values: BTreeSet<Box<[u8]>>,
    /// The first bytes of the values, which rule out nearly every position in a text.
    heads: HashSet<[u8; SHORTEST_COPY], FixedState>,
}

impl CredentialVariables {
    pub(crate) fn learn_flag(&mut self, name: &str, value: &str) {
        if name_hints::suggests_credential(name.as_bytes()) {
            self.learn_value(value);
        }
    }

    /// Reads the content of a file of variables, in HCL or JSON.
    pub(crate) fn learn_file(&mut self, text: &str) {
        for value in credentials::values_of_credentials(text) {
            let unescaped = serde_json::from_str::<String>(&format!("\"{value}\""));
            self.learn_value(unescaped.as_deref().unwrap_or(value));
        }
    }

    /// An error can escape or cut a value at its punctuation, so its distinctive words count as values too.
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

    pub(crate) fn is_empty(&self) -> bool {
        self.values.is_empty()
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
            let rest = text.split_at(at).1;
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
    fn only_variables_named_like_credentials_are_found() {
        let mut variables = CredentialVariables::default();
        variables.learn_flag("api_token", "open sesame");
        variables.learn_flag("release", "summer-sale");
        variables.learn_file("site = \"frankfurt\"\ndb_password = \"a\\\"b/Winter2024\"\n");
        let text = "/open sesame/summer-sale/frankfurt/a\"b/Winter2024/a%22b/Winter2024";
        let found = Vec::from_iter(variables.find(text.as_bytes()).into_iter().map(|range| &text[range]));
        assert_eq!(found, ["open sesame", "a\"b/Winter2024", "Winter2024"]);
    }
}
