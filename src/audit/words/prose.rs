//! Builds text that knows which of its numbers are entries of the log, so that a page can link to them.

use std::collections::BTreeSet;
use std::fmt;

use crate::types::Index;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum ProsePart {
    Text(String),
    /// The number of an entry, without the word before it.
    Entry(Index),
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Prose(Vec<ProsePart>);

impl Prose {
    /// Marks the given entries in a finished text, such as the explanation that a ledger stores for a cause.
    ///
    /// A number counts only if it is a whole word outside backticks, so a time or a name with the same digits stays
    /// text.
    pub fn mentioning(text: &str, entries: &BTreeSet<Index>) -> Self {
        let mut prose = Prose::default();
        let mut is_code = false;
        for word in text.split_inclusive(' ') {
            let (number, punctuation) = word.split_at(word.trim_end_matches([' ', '.', ',']).len());
            prose = match entries.iter().find(|index| !is_code && index.to_string() == number) {
                Some(index) => prose.entry(*index).then(punctuation),
                None => prose.then(word),
            };
            is_code ^= word.matches('`').count() % 2 == 1;
        }
        prose
    }

    /// Appends text, or other prose.
    pub fn then(mut self, more: impl Into<Prose>) -> Self {
        for part in more.into().0 {
            match (self.0.last_mut(), part) {
                (Some(ProsePart::Text(last)), ProsePart::Text(text)) => last.push_str(&text),
                (_, part) => self.0.push(part),
            }
        }
        self
    }

    /// Appends the number of an entry.
    pub fn entry(mut self, index: Index) -> Self {
        self.0.push(ProsePart::Entry(index));
        self
    }

    pub fn parts(&self) -> &[ProsePart] {
        &self.0
    }
}

impl From<String> for Prose {
    fn from(text: String) -> Self {
        Prose(vec![ProsePart::Text(text)])
    }
}

impl From<&str> for Prose {
    fn from(text: &str) -> Self {
        text.to_owned().into()
    }
}

impl fmt::Display for Prose {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for part in &self.0 {
            match part {
                ProsePart::Text(text) => f.write_str(text)?,
                ProsePart::Entry(index) => write!(f, "{index}")?,
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_whole_numbers_of_the_given_entries_are_marked() {
        let rest = ", not 170 or 38, registered web-17 at 03:35:17; see `raftscope why 17 --all`. It was ";
        let prose = Prose::mentioning(&format!("Entry 17{rest}17."), &BTreeSet::from([Index(17)]));
        assert_eq!(prose, Prose::from("Entry ").entry(Index(17)).then(rest).entry(Index(17)).then("."));
    }
}
