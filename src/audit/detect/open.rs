//! Lets a detector open a finding when something becomes wrong, and close it when that is over.

use std::collections::HashMap;
use std::hash::Hash;

use foldhash::fast::RandomState;

use crate::audit::finding::Finding;
use crate::audit::list::{FindingId, FindingList};
use crate::replay::clock::EntryRef;

/// The open findings of a detector. A key says what a finding is about.
pub(super) struct OpenFindings<K>(HashMap<K, FindingId, RandomState>);

impl<K> Default for OpenFindings<K> {
    fn default() -> Self {
        OpenFindings(HashMap::default())
    }
}

impl<K: Eq + Hash> OpenFindings<K> {
    /// Opens a finding when something becomes wrong, and closes it when that is over. Returns the finding if it was
    /// open before. `key` and `finding` are closures because nearly all calls need neither.
    pub fn update<'f>(
        &mut self,
        key: impl FnOnce() -> K,
        is_wrong: bool,
        at: &EntryRef,
        findings: &'f mut FindingList,
        finding: impl FnOnce() -> Finding,
    ) -> Option<&'f mut Finding> {
        if !is_wrong && self.0.is_empty() {
            return None;
        }
        let key = key();
        let Some(id) = self.0.get(&key) else {
            if is_wrong {
                self.0.insert(key, findings.open(finding()));
            }
            return None;
        };
        let finding = findings.change(id)?;
        if !is_wrong {
            self.0.remove(&key);
            finding.close(at);
        }
        Some(finding)
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Closes each finding for whose key `is_over` returns true.
    pub fn close(&mut self, at: &EntryRef, findings: &mut FindingList, is_over: impl Fn(&K) -> bool) {
        self.0.retain(|key, id| {
            let is_over = is_over(key);
            if is_over && let Some(finding) = findings.change(id) {
                finding.close(at);
            }
            !is_over
        });
    }
}
