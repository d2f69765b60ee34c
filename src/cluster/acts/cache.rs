//! A cache for values that are read from the evidence.

use std::cell::RefCell;
use std::hash::Hash;

use foldhash::HashMap;

/// A cache that forgets everything when it is full.
pub struct Cache<K, V, const CAPACITY: usize = 4096>(RefCell<HashMap<K, V>>);

impl<K, V, const CAPACITY: usize> Default for Cache<K, V, CAPACITY> {
    fn default() -> Self {
        Cache(RefCell::default())
    }
}

impl<K: Eq + Hash, V: Clone, const CAPACITY: usize> Cache<K, V, CAPACITY> {
    /// Returns the value for `key`, and calls `read` if the key is new. `read` must not use this cache.
    pub fn get(&self, key: K, read: impl FnOnce() -> V) -> V {
        let mut values = self.0.borrow_mut();
        if values.len() >= CAPACITY && !values.contains_key(&key) {
            values.clear();
        }
        values.entry(key).or_insert_with(read).clone()
    }

    pub fn retain(&mut self, is_needed: impl Fn(&K) -> bool) {
        self.0.get_mut().retain(|key, _| is_needed(key));
    }
}
