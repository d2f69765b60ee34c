//! A list of names in a symptom. It keeps only those that a sentence shows, so its size is bounded.

use std::collections::BTreeSet;
use std::fmt;

use serde::{Deserialize, Serialize};

const SHOWN: usize = 4;

/// Displays as `a, b, c, d and 4 more`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct NameList<T = String> {
    first: Vec<T>,
    /// How many names were left out.
    more: usize,
}

impl<T: Ord> NameList<T> {
    /// Sorts the names, and keeps each once.
    pub fn of(names: impl IntoIterator<Item = T>) -> Self {
        let all: BTreeSet<_> = names.into_iter().collect();
        NameList { more: all.len().saturating_sub(SHOWN), first: all.into_iter().take(SHOWN).collect() }
    }
}

impl NameList {
    /// Adds the names of another list. If either has dropped names, their union is unknown, and the longer one stands.
    pub fn include(&mut self, other: &Self) {
        if self.more == 0 && other.more == 0 {
            *self = NameList::of(self.shown().chain(other.shown()).cloned());
        } else if other.len() > self.len() {
            self.clone_from(other);
        }
    }
}

impl<T> NameList<T> {
    pub fn len(&self) -> usize {
        self.first.len() + self.more
    }

    pub fn is_empty(&self) -> bool {
        self.first.is_empty()
    }

    /// Returns the names that a sentence shows.
    pub fn shown(&self) -> impl Iterator<Item = &T> {
        self.first.iter()
    }

    /// Joins the names, each in the given words.
    pub fn words(&self, words: impl Fn(&T) -> String) -> String {
        let first = self.first.iter().map(words).collect::<Vec<_>>().join(", ");
        if self.more == 0 { first } else { format!("{first} and {} more", self.more) }
    }
}

impl<T: fmt::Display> fmt::Display for NameList<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.words(T::to_string))
    }
}
