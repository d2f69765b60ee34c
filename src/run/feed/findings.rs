//! Decides which findings are new. A finding that recurs at another entry counts as new.

use std::collections::HashSet;
use std::sync::Arc;

use super::printed::PrintedLines;
use crate::audit::finding::{Finding, FindingKind};
use crate::replay::follow::StartCause;
use crate::types::{Index, Term};

#[derive(PartialEq, Eq, Hash)]
struct FindingKey {
    kind: FindingKind,
    names: [Option<Arc<str>>; 3],
    counter: Option<&'static str>,
    /// The group of a wrong count, or the text that names an orphaned evaluation.
    part: Option<Arc<str>>,
    index: Index,
    term: Term,
}

fn key(finding: &Finding) -> FindingKey {
    let names = [&finding.namespace, &finding.parent, &finding.job].map(Clone::clone);
    let part = match finding.kind {
        FindingKind::Negative | FindingKind::GroupDrift => finding.group.clone(),
        FindingKind::Orphan => finding.detail.as_deref().map(Arc::from),
        _ => None,
    };
    FindingKey {
        part,
        kind: finding.kind,
        names,
        counter: finding.counter,
        index: finding.at.index,
        term: finding.at.term,
    }
}

#[derive(Default)]
pub struct FindingFeed {
    printed: PrintedLines<FindingKey>,
}

impl FindingFeed {
    pub fn start_over(&mut self, cause: StartCause) {
        self.printed.start_over(cause);
    }

    /// Forgets the findings before the log's `first` entry, because only the `remembered` ones can come again.
    pub fn forget_before(&mut self, first: Index, remembered: &[&Finding]) {
        let remembered: HashSet<FindingKey> = remembered.iter().copied().map(key).collect();
        self.printed.remove_if(|key, index| index.next() < first && !remembered.contains(key));
    }

    /// Returns true only the first time that it sees a finding. Other rules can reveal one in an entry that was
    /// replayed before.
    pub fn is_new(&mut self, finding: &Finding) -> bool {
        self.printed.insert(key(finding), finding.at.index, ()).is_none()
    }
}
