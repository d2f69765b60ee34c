//! Lets tests share a result that takes long to compute, such as the ledger of a recording.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, OnceLock};

/// Keeps one value for each key. A `static` is never dropped, so keep the bytes of a file and not a temporary folder.
pub struct Memo<V>(Mutex<BTreeMap<String, Arc<OnceLock<V>>>>);

impl<V: Clone> Memo<V> {
    pub const fn new() -> Self {
        Memo(Mutex::new(BTreeMap::new()))
    }

    /// Returns a copy of the value. If `compute` panics, the next test tries again, and so fails with its own message.
    pub fn get(&self, key: &str, compute: impl FnOnce() -> V) -> V {
        let slot = self.0.lock().unwrap().entry(key.to_owned()).or_default().clone();
        slot.get_or_init(compute).clone()
    }
}
