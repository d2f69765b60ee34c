//! Finds copies of a record's secrets in its other fields. A record is one entry, or one row of the state.
//!
//! A secret of 8 bytes or more is hidden in every searched field, even inside a longer word. Names, IDs and images
//! stay, so a job that has its own name in an environment variable keeps that name. A secret of 8 to 64 bytes is also
//! hidden in later sentences, URLs and tags of the same output.
//!
//! The secrets of a record are kept in a sorted list, in which each one links to the longest other secret that is its
//! prefix. At each position of a text, a Bloom filter first tests whether any secret can begin there. If one can, a
//! binary search finds the last secret that does not sort after the rest of the text. Either that secret matches, or
//! its links lead to the longest one that does, if there is any.

use std::ops::Range;
use std::sync::Arc;

use raftscope_client::hiding::{SHORTEST_COPY, SecretSpan};

use super::credentials;
use super::secrecy::{SearchMode, Secrecy, TextClass};

/// A longer secret is recognized by this many bytes, which bounds the time and memory for a hostile record.
const COMPARED_BYTES: usize = 64;

/// Gathers the secrets of a record before any of it is printed, since a copy can come before its original.
#[doc(hidden)]
#[derive(Debug, Default)]
pub struct SecretCollector(SecretIndex);

/// The secrets of one record.
#[doc(hidden)]
#[derive(Clone, Debug, Default)]
pub struct RecordSecrets(Option<Arc<SecretIndex>>);

#[derive(Debug, Default)]
struct SecretIndex {
    /// The compared bytes of all secrets, one after another.
    bytes: Vec<u8>,
    /// [`SecretCollector::finish`] sorts these by their compared bytes.
    secrets: Vec<IndexedSecret>,
    /// A Bloom filter of the first bytes of each secret, which rules out nearly every position in a text.
    heads: [u64; 16],
}

#[derive(Debug)]
struct IndexedSecret {
    /// The range in [`SecretIndex::bytes`] that holds the secret's first bytes, up to [`COMPARED_BYTES`].
    compared: Range<usize>,
    /// The length of the whole secret.
    length: usize,
    name: &'static str,
    /// The position of the longest other secret with which this one begins.
    prefix: Option<usize>,
}

impl SecretCollector {
    /// Collects all of a secret field, or only the credentials in a field that is searched for them.
    #[inline]
    pub fn add(&mut self, secrecy: Secrecy, text: &[u8]) {
        if text.len() < SHORTEST_COPY {
            return;
        }
        match secrecy.class() {
            TextClass::Public => {}
            TextClass::Secret(name) => self.add_secret(name, text),
            TextClass::Searched(search) => {
                for SecretSpan { range, name } in credentials::find(search, text) {
                    self.add_secret(name, text.get(range).unwrap_or_default());
                }
            }
        }
    }

    /// Does what [`Self::add`] does, and also collects the credentials within a secret and the password of each login.
    /// A task can print those parts alone.
    pub fn add_with_parts(&mut self, secrecy: Secrecy, text: &str) {
        self.add(secrecy, text.as_bytes());
        if text.len() < SHORTEST_COPY || matches!(secrecy.class(), TextClass::Public) {
            return;
        }
        for SecretSpan { range, name } in credentials::find(SearchMode::Setting, text.as_bytes()) {
            let credential = text.get(range).unwrap_or_default();
            self.add_secret(name, credential.as_bytes());
            if let Some((_, password)) = credential.split_once(':') {
                self.add_secret(name, password.as_bytes());
            }
        }
    }

    fn add_secret(&mut self, name: &'static str, secret: &[u8]) {
        let Some(head) = secret.first_chunk() else { return };
        let SecretIndex { bytes, secrets, heads } = &mut self.0;
        let from = bytes.len();
        bytes.extend_from_slice(secret.get(..COMPARED_BYTES).unwrap_or(secret));
        secrets.push(IndexedSecret { compared: from..bytes.len(), length: secret.len(), name, prefix: None });
        let (word, bit) = filter_bit(head);
        if let Some(word) = heads.get_mut(word) {
            *word |= bit;
        }
    }

    pub fn finish(self) -> RecordSecrets {
        let mut index = self.0;
        if index.secrets.is_empty() {
            return RecordSecrets::default();
        }
        let mut secrets = std::mem::take(&mut index.secrets);
        // If several secrets have the same compared bytes, only the longest is kept.
        secrets.sort_by(|a, b| index.compared(a).cmp(index.compared(b)).then(b.length.cmp(&a.length)));
        secrets.dedup_by(|a, b| index.compared(a) == index.compared(b));
        index.secrets.reserve_exact(secrets.len());
        for secret in secrets {
            let prefix = index.prefix_of(index.compared(&secret), index.secrets.len());
            index.secrets.push(IndexedSecret { prefix, ..secret });
        }
        RecordSecrets(Some(Arc::new(index)))
    }
}

impl RecordSecrets {
    /// Adds every copy of a secret in `text` to `spans`. Copies that overlap become one span.
    pub(super) fn find_copies(&self, text: &[u8], spans: &mut Vec<SecretSpan>) {
        let Some(index) = &self.0 else { return };
        let first_copy = spans.len();
        for (at, head) in text.windows(SHORTEST_COPY).enumerate() {
            let Some((word, bit)) = head.first_chunk().map(filter_bit) else { continue };
            if index.heads.get(word).is_none_or(|word| word & bit == 0) {
                continue;
            }
            let Some(secret) = index.at_start_of(text.get(at..).unwrap_or_default()) else { continue };
            let end = text.len().min(at + secret.length);
            match spans.get_mut(first_copy..).and_then(|copies| copies.last_mut()) {
                Some(last) if at < last.range.end => last.range.end = last.range.end.max(end),
                _ => spans.push(SecretSpan { range: at..end, name: secret.name }),
            }
        }
    }

    /// Returns the memory that the secrets take, in bytes.
    pub(crate) fn size(&self) -> usize {
        self.0.as_ref().map_or(0, |index| index.bytes.capacity() + size_of_val(index.secrets.as_slice()))
    }
}

impl SecretIndex {
    fn compared(&self, secret: &IndexedSecret) -> &[u8] {
        self.bytes.get(secret.compared.clone()).unwrap_or_default()
    }

    /// Returns the longest secret with which `text` begins.
    fn at_start_of(&self, text: &[u8]) -> Option<&IndexedSecret> {
        let not_after = self.secrets.partition_point(|secret| self.compared(secret) <= text);
        self.secrets.get(self.prefix_of(text, not_after)?)
    }

    /// Returns the position of the longest secret that `text` begins with. `not_after` is the number of secrets that do
    /// not sort after `text`. The match is the last of those secrets, or a prefix of it.
    fn prefix_of(&self, text: &[u8], not_after: usize) -> Option<usize> {
        let mut at = not_after.checked_sub(1)?;
        let mut secret = self.secrets.get(at)?;
        let common = self.compared(secret).iter().zip(text).take_while(|(a, b)| a == b).count();
        while secret.compared.len() > common {
            at = secret.prefix?;
            secret = self.secrets.get(at)?;
        }
        Some(at)
    }
}

/// Returns the word of [`SecretIndex::heads`] and the mask of the bit in it that stand for these bytes.
#[inline]
fn filter_bit(head: &[u8; SHORTEST_COPY]) -> (usize, u64) {
    let hash = u64::from_le_bytes(*head).wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 54;
    ((hash >> 6) as usize, 1 << (hash & 63))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns for each byte of the text whether it is part of a copy.
    fn covered(secrets: &[String], text: &str) -> Vec<bool> {
        let mut collector = SecretCollector::default();
        let mut spans = Vec::new();
        for secret in secrets {
            collector.add(Secrecy::Secret("X"), secret.as_bytes());
        }
        collector.finish().find_copies(text.as_bytes(), &mut spans);
        (0..text.len()).map(|at| spans.iter().any(|span| span.range.contains(&at))).collect()
    }

    #[test]
    fn a_long_secret_is_covered_to_its_end() {
        let secret: String = (0..100).map(|n| n.to_string()).collect();
        let covered = covered(std::slice::from_ref(&secret), &format!("<{secret}>"));
        assert_eq!(covered, [vec![false], vec![true; secret.len()], vec![false]].concat());
    }

    proptest::proptest! {
        #[test]
        fn the_index_finds_what_a_plain_search_finds(
            secrets in proptest::collection::vec("a{6}[ab]{1,5}", 0..8),
            text in "(a{5,8}[ab]{0,4}c?){0,5}",
        ) {
            let mut want = vec![false; text.len()];
            for (at, secret) in (0..text.len()).flat_map(|at| secrets.iter().map(move |secret| (at, secret))) {
                if secret.len() >= SHORTEST_COPY && text[at..].starts_with(secret) {
                    want[at..at + secret.len()].fill(true);
                }
            }
            assert_eq!(covered(&secrets, &text), want);
        }
    }
}
