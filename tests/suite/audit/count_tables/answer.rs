//! Audits the evidence of a table, and puts the result into the table's words.

use std::path::Path;
use std::sync::Arc;

use raftscope::audit::fault::FaultEnd;
use raftscope::audit::finding::{Counter, Finding, Severity};
use raftscope::audit::{Audit, AuditResults};
use raftscope::entry::message_type::MessageTypes;
use raftscope::replay::clock::EntryRef;
use raftscope::replay::counts::{Balance, ChildCounts};
use raftscope::replay::reconstruct::{CountAnchor, Reconstruction};
use raftscope::replay::{ReplayPlan, ReplaySource};
use raftscope::rows::LogBodies;
use raftscope::types::Index;

use super::cluster::{Cluster, parent};

pub struct Answer {
    cluster: Cluster,
    reconstruction: Arc<Reconstruction>,
    results: AuditResults,
}

impl Answer {
    pub fn new(path: &Path, plan: &ReplayPlan, anchor: Option<&CountAnchor>, cluster: Cluster) -> Self {
        let mut replay = ReplaySource::open(path, ()).unwrap().replay(plan, ()).unwrap().unwrap();
        let reconstruction = replay.reconstruction_with(anchor);
        let evidence = replay.evidence.clone();
        let bodies = LogBodies::of(&evidence);
        let mut audit = Audit::of_log(&replay, &bodies, MessageTypes::new(), None);
        replay.run(&mut [&mut audit]).unwrap();
        let results = audit.into_results(replay.state());
        Answer { cluster, reconstruction, results }
    }

    /// Returns `None` unless the entry was reconstructed.
    fn balance(&self, index: Index) -> Option<Balance> {
        let balances = self.reconstruction.range_with(index)?.balances_after(index);
        Some(balances.get(&parent()).copied().unwrap_or(Balance::UNKNOWN))
    }

    /// Returns the first entry after which the reconstructed bounds exclude the true balance.
    pub fn first_false_balance(&self) -> Option<Index> {
        for (truth, index) in self.cluster.balances.iter().zip((0..).map(Index)) {
            let Some(known) = self.balance(index) else { continue };
            let differences = [known.stored - truth.stored, known.actual - truth.actual, known.error - truth.error];
            if !differences.into_iter().all(ChildCounts::can_be_zero) {
                return Some(index);
            }
        }
        None
    }

    /// Returns the counts, the moves and the new statuses of a reconstructed entry.
    pub fn columns(&self, index: Index) -> Option<String> {
        let balance = self.balance(index)?;
        let counts = if balance.has_counters == Some(false) {
            " no job ".to_owned()
        } else {
            let counts = Counter::ALL.iter().map(|counter| format!("{:>2}", number(balance.stored[*counter].exact())));
            counts.into_iter().collect::<Vec<_>>().join(" ")
        };
        let mut moves = Vec::new();
        let mut statuses = Vec::new();
        if let Some(entry) = self.reconstruction.entry(index) {
            for moved in entry.parents.get(&parent()).into_iter().flat_map(|step| &step.moves) {
                let old = if moved.old == "" { "new" } else { moved.old.as_str() };
                moves.push(format!("{} {old} to {}", self.cluster.name(&moved.child.id), moved.new));
            }
            for (key, job) in entry.changed_jobs() {
                let status = job.view.as_ref().map_or("gone", |view| view.status.as_str());
                statuses.push(format!("{} {status}", self.cluster.name(&key.id)));
            }
        }
        let columns = format!("{counts} | {:20} | {}", moves.join(", "), statuses.join(", "));
        Some(columns.trim_end_matches([' ', '|']).to_owned())
    }

    fn findings_of_parent(&self) -> impl Iterator<Item = &Finding> {
        let findings = self.results.audited.all_findings().into_iter();
        findings.filter(|finding| finding.counter.is_some() && finding.parent_key() == Some(parent()))
    }

    pub fn explanations(&self) -> String {
        let mut texts = Vec::new();
        for finding in self.findings_of_parent() {
            texts.extend(finding.detail.as_deref());
            texts.extend(finding.cause.as_ref().map(|cause| cause.detail.as_str()));
        }
        texts.join("\n")
    }

    pub fn findings(&self) -> Vec<String> {
        self.findings_of_parent().map(|finding| self.describe(finding)).collect()
    }

    fn describe(&self, finding: &Finding) -> String {
        let symptom = format!("{} {} {}", finding.counter.unwrap(), finding.kind.name(), number(finding.value));
        let mut parts = vec![format!("{symptom} at {}", moment(&finding.at))];
        for child in self.results.children.of(finding) {
            parts.push(format!("subtracted {}", self.cluster.name(child.job())));
        }
        if let Some(election) = &finding.leader_change {
            parts.push(format!("election at {}", election.index));
        }
        if let Some(cause) = &finding.cause {
            parts.push(format!("{} at {}", cause.rule.name(), cause.at.index));
        }
        for (cause, entries) in &finding.worsened {
            parts.extend(entries.iter().map(|index| format!("{} at {index}", cause.rule.name())));
        }
        parts.push(match (&finding.ended, &finding.count) {
            (Some(FaultEnd::Entry(end)), _) => format!("ended at {}", moment(&end.at)),
            (Some(FaultEnd::Between { between: (first, last) }), _) => format!("ended between {first} and {last}"),
            (None, Some(count)) => format!("is {} and should be {}", count.now, count.should_be),
            (None, None) => "is unknown".to_owned(),
        });
        if let Some(error) = finding.final_value {
            parts.push(format!("last error {error}"));
        }
        if finding.severity < Severity::Error {
            parts.push("harmless".to_owned());
        }
        parts.join("; ")
    }
}

fn number(value: Option<i64>) -> String {
    value.map_or("?".to_owned(), |value| value.to_string())
}

fn moment(at: &EntryRef) -> String {
    if at.is_state() { format!("{} or earlier", at.index) } else { at.index.to_string() }
}
