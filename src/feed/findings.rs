//! A finding is news if it is another one, or the same at another entry.

use std::collections::HashSet;
use std::sync::Arc;

use super::printed::PrintedLines;
use crate::audit::finding::{Finding, FindingKind};
use crate::audit::report::AuditReport;
use crate::follow::StartCause;
use crate::types::{Index, Term};

#[derive(PartialEq, Eq, Hash)]
struct FindingKey {
    kind: FindingKind,
    names: [Option<Arc<str>>; 3],
    counter: Option<&'static str>,
    index: Index,
    term: Term,
}

fn key(finding: &Finding) -> FindingKey {
    let names = [&finding.namespace, &finding.parent, &finding.job].map(Clone::clone);
    FindingKey { kind: finding.kind, names, counter: finding.counter, index: finding.at.index, term: finding.at.term }
}

#[derive(Default)]
pub struct FindingFeed {
    printed: PrintedLines<FindingKey>,
}

impl FindingFeed {
    pub fn start_over(&mut self, cause: StartCause) {
        self.printed.start_over(cause);
    }

    /// A finding before the log that the report has dropped cannot come again.
    pub fn forget_dropped(&mut self, report: &AuditReport) {
        let listed: HashSet<FindingKey> = report.all_findings().into_iter().map(key).collect();
        self.printed.remove_if(|key, index| Some(index.next()) < report.evidence.first_index && !listed.contains(key));
    }

    /// True once for each finding. Other rules can reveal one in an entry that was replayed before.
    pub fn is_new(&mut self, finding: &Finding) -> bool {
        self.printed.insert(key(finding), finding.at.index, ()).is_none()
    }
}
