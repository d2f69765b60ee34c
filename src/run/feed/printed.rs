//! Remembers the lines that a feed has printed, and which of them still hold when the replay starts over.

use std::collections::HashMap;
use std::hash::Hash;

use crate::replay::follow::StartCause;
use crate::types::Index;

struct Line<V> {
    /// The entry that the line is about.
    index: Index,
    /// The position of the line in the order of printing.
    number: u64,
    value: V,
}

/// `K` identifies a line in every replay, and `V` is what it takes to retract or close the line.
pub(super) struct PrintedLines<K, V = ()> {
    lines: HashMap<K, Line<V>>,
    count: u64,
    last_reported: Index,
    /// A replay that has just started over repeats the entries up to this one.
    repeated: Index,
}

impl<K, V> Default for PrintedLines<K, V> {
    fn default() -> Self {
        PrintedLines { lines: HashMap::new(), count: 0, last_reported: Index(0), repeated: Index(0) }
    }
}

impl<K: Eq + Hash, V> PrintedLines<K, V> {
    /// Returns the last entry whose lines have been printed.
    pub fn last_reported(&self) -> Index {
        self.last_reported
    }

    /// Notes that the lines up to the entry `index` have been printed.
    pub fn reach(&mut self, index: Index) {
        self.last_reported = index;
        self.repeated = Index(0);
    }

    /// Returns true if an earlier replay covered this entry. Its lines may have been forgotten by now.
    pub fn is_repeated(&self, index: Index) -> bool {
        index <= self.repeated
    }

    /// Removes the lines whose entries have left the log, and returns them in the order of printing.
    pub fn start_over(&mut self, cause: StartCause) -> Vec<V> {
        let first_lost = match cause {
            StartCause::First => return Vec::new(),
            StartCause::Reinterpreted => Index(u64::MAX),
            StartCause::Overwritten(first) => first,
            StartCause::Replaced => Index(0),
        };
        self.last_reported = self.last_reported.min(first_lost.prev());
        self.repeated = self.last_reported;
        self.remove_if(|_, index| index >= first_lost)
    }

    pub fn contains(&self, key: &K) -> bool {
        self.lines.contains_key(key)
    }

    pub fn get(&self, key: &K) -> Option<&V> {
        self.lines.get(key).map(|line| &line.value)
    }

    /// Returns the value that the key had before.
    pub fn insert(&mut self, key: K, index: Index, value: V) -> Option<V> {
        self.count += 1;
        self.lines.insert(key, Line { index, number: self.count, value }).map(|line| line.value)
    }

    /// Returns the removed lines in the order of printing.
    pub fn remove_if(&mut self, mut is_gone: impl FnMut(&K, Index) -> bool) -> Vec<V> {
        let gone = self.lines.extract_if(|key, line| is_gone(key, line.index));
        let mut gone: Vec<_> = gone.map(|(_, line)| line).collect();
        gone.sort_by_key(|line| line.number);
        gone.into_iter().map(|line| line.value).collect()
    }

    /// Forgets all but the last `count` lines, once there are twice as many.
    pub fn keep_last(&mut self, count: usize) {
        if self.lines.len() >= 2 * count {
            let newest = self.count;
            self.lines.retain(|_, line| newest - line.number < count as u64);
        }
    }
}
