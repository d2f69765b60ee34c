//! Tests whether the causes of findings are true.
//!
//! The log is replayed again with the guilty entry skipped, or with the blamed part of it patched. If the counter is
//! then right at the entry where the finding began, the cause is proven. A *round* is one such replay, which tests the
//! causes of several jobs at once.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::fmt;

use super::Audited;
use super::detect::cause::unexplained;
use super::detect::children::account::is_wrong;
use super::detect::groups::GroupCounter;
use super::fault::causes;
use super::finding::{Cause, CauseProof, Counter, Finding, FindingKind, Rule};
use super::mechanism::Mechanism;
use crate::error::Error;
use crate::evidence::Log;
use crate::evidence::snapshot::Snapshot;
use crate::fsm::Fsm;
use crate::fsm::state::State;
use crate::replay::counts::Balance;
use crate::replay::whatif::Altered;
use crate::replay::{Replay, Replayed, Subscriber, UncomparedSnapshots, replay};
use crate::support::jq::Expression;
use crate::types::{Index, JobKey, Position};

/// A change to the log that removes a cause.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
enum Alteration {
    Skip(Index),
    /// Changes the entry's body with this jq expression.
    Patch(Index, String),
}

impl Alteration {
    /// Returns `None` if the cause blames no entry that could be altered.
    fn of(finding: &Finding, cause: &Cause) -> Option<Self> {
        let index = cause.at.index;
        let rule = match cause.mechanism() {
            Mechanism::Rule(rule) => rule,
            // Later entries refer to the purge and to the new job, so neither can be left out. The plan can do without
            // the allocations that are older than it.
            Mechanism::SurvivedPurge => {
                let updates = "del(.AllocsUpdated[]?, .Alloc[]? | select(.CreateIndex > 0))";
                return Some(Alteration::Patch(finding.at.index, updates.into()));
            }
        };
        Some(match rule {
            Rule::RegisterWithStatus => Alteration::Patch(index, ".Job.Status = \"\"".into()),
            Rule::DoublePending => Alteration::Patch(index, ".Eval = null".into()),
            Rule::LostParent => {
                let parent = serde_json::to_string(finding.parent.as_deref()?).ok()?;
                Alteration::Patch(index, format!(".Job.ParentID = {parent}"))
            }
            Rule::ParentRecreated
            | Rule::StatusWithoutCount
            | Rule::CollectedWhileCounted
            | Rule::ChildReregistered
            | Rule::ReconcileMergedNamespaces => Alteration::Skip(index),
            Rule::Base | Rule::Unexplained => return None,
        })
    }

    fn apply<L: Log>(&self, log: &mut Altered<L>) -> Result<(), Error> {
        match self {
            Alteration::Skip(index) => log.skip(*index)?,
            Alteration::Patch(index, code) => {
                let expression = Expression::compile(code, |_| {});
                log.patch(*index, &expression.map_err(|error| Error::Internal(error.to_string()))?)?;
            }
        }
        Ok(())
    }
}

impl fmt::Display for Alteration {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Alteration::Skip(index) => write!(f, "skip {index}"),
            Alteration::Patch(index, code) => write!(f, "patch {index}: {code}"),
        }
    }
}

/// The causes that one replay can test, because each job has only one alteration.
#[derive(Default)]
struct Round {
    /// The snapshot to start from, if a replay from the base would lead to another state.
    from: Option<Index>,
    parents: HashMap<JobKey, Alteration>,
    /// The positions of the findings to check, by the entry at which they begin.
    findings: BTreeMap<Index, Vec<usize>>,
}

impl Audited {
    /// Tests the causes of everything that was found in `replay`.
    pub fn prove(&mut self, replay: &Replay) -> Result<(), Error> {
        let findings = self.faults.iter_mut().flat_map(|fault| &mut fault.findings).chain(&mut self.findings);
        // An entry without a state cannot be replayed, with or without its fault.
        let reconstruction = replay.reconstruction();
        let is_reconstructed = |finding: &Finding| {
            finding.parent.is_some()
                && finding.cause.as_ref().is_some_and(|cause| reconstruction.covers(cause.at.index))
        };
        let findings = findings.filter(|finding| !is_reconstructed(finding));
        prove_with_snapshots(
            &*replay.evidence.log,
            &replay.evidence.snapshots,
            &self.rebased,
            |from| Ok(replay.again(from)?),
            findings,
        )?;
        for fault in &mut self.faults {
            fault.causes = causes(&fault.findings);
        }
        Ok(())
    }
}

/// Gives each cause its proof if it has an entry to alter. A cause that fails its test becomes `unexplained`.
///
/// `rebased` has the snapshots from which the replay of `log` continued, in order. `start` returns the state machine
/// and its position at one of those snapshots, or at the base for `None`.
pub fn prove<'f>(
    log: &dyn Log,
    rebased: &[Index],
    start: impl FnMut(Option<Index>) -> Result<(Fsm, Position), Error>,
    findings: impl IntoIterator<Item = &'f mut Finding>,
) -> Result<(), Error> {
    prove_with_snapshots(log, &[], rebased, start, findings)
}

fn prove_with_snapshots<'f>(
    log: &dyn Log,
    snapshots: &[Snapshot],
    rebased: &[Index],
    mut start: impl FnMut(Option<Index>) -> Result<(Fsm, Position), Error>,
    findings: impl IntoIterator<Item = &'f mut Finding>,
) -> Result<(), Error> {
    let mut findings: Vec<&mut Finding> = findings.into_iter().collect();
    for round in rounds(&findings, rebased) {
        let from = round.from;
        let mut altered = Altered::new(log);
        let alterations: BTreeSet<&Alteration> = round.parents.values().collect();
        for alteration in alterations {
            alteration.apply(&mut altered)?;
        }
        let last = round.findings.keys().next_back().copied().unwrap_or_default();
        let mut checker = CounterChecker { findings: &findings, round, results: Vec::new() };
        let (mut fsm, base) = start(from)?;
        replay(&altered, &mut fsm, base, last, &mut UncomparedSnapshots(snapshots), &mut [&mut checker])?;
        for CounterResult { position, is_right } in checker.results {
            if let Some(finding) = findings.get_mut(position) {
                conclude(finding, is_right);
            }
        }
    }
    Ok(())
}

/// Distributes all causes that can be tested over few rounds.
fn rounds(findings: &[&mut Finding], rebased: &[Index]) -> Vec<Round> {
    let mut by_mechanism: BTreeMap<(Mechanism, Option<Index>), Vec<Round>> = BTreeMap::new();
    for (position, finding) in findings.iter().enumerate() {
        let Some(parent) = parent_counter(finding).map(|(parent, _)| parent).or_else(|| job_of_group(finding)) else {
            continue;
        };
        let Some(cause) = &finding.cause else { continue };
        let Some(alteration) = Alteration::of(finding, cause) else { continue };
        let from = rebased.iter().rfind(|index| **index < cause.at.index).copied();
        let rounds = by_mechanism.entry((cause.mechanism(), from)).or_default();
        let fits = |round: &Round| round.parents.get(&parent).is_none_or(|planned| *planned == alteration);
        let number = rounds.iter().position(fits).unwrap_or(rounds.len());
        if number == rounds.len() {
            rounds.push(Round { from, ..Round::default() });
        }
        let Some(round) = rounds.get_mut(number) else { continue };
        round.parents.insert(parent, alteration);
        round.findings.entry(finding.at.index).or_default().push(position);
    }
    by_mechanism.into_values().flatten().collect()
}

/// Returns `None` if the finding is not about the counter of a parent.
fn parent_counter(finding: &Finding) -> Option<(JobKey, Counter)> {
    finding.parent_key().zip(finding.children_counter())
}

/// Returns `None` unless the finding is about the drift of a task group's counter.
fn job_of_group(finding: &Finding) -> Option<JobKey> {
    if finding.kind != FindingKind::GroupDrift {
        return None;
    }
    Some(JobKey::new(finding.namespace.clone()?, finding.job.clone()?))
}

/// Gives the finding's cause its proof if the counter was right in the altered replay, and withdraws the cause
/// otherwise.
fn conclude(finding: &mut Finding, is_right: bool) {
    let Some(cause) = &finding.cause else { return };
    let Some(altered) = Alteration::of(finding, cause).map(|alteration| alteration.to_string()) else { return };
    let cause = if is_right {
        Cause { proof: Some(CauseProof { altered, symptom: "gone" }), ..cause.clone() }
    } else {
        let detail = format!(
            "No known bug explains it. {} at entry {} was tested: with \"{altered}\" the count stays wrong.",
            cause.mechanism().name(),
            cause.at.index
        );
        Cause { detail, ..unexplained(&finding.at) }
    };
    finding.cause = Some(cause);
}

/// Checks the counter of each finding during an altered replay, at the entry where the finding began.
struct CounterChecker<'f> {
    findings: &'f [&'f mut Finding],
    round: Round,
    results: Vec<CounterResult>,
}

struct CounterResult {
    /// The position of the finding in [`CounterChecker::findings`].
    position: usize,
    is_right: bool,
}

impl Subscriber for CounterChecker<'_> {
    fn entry(&mut self, entry: Replayed<'_>) {
        for position in self.round.findings.remove(&entry.record.index).unwrap_or_default() {
            if let Some(finding) = self.findings.get(position) {
                self.results.push(CounterResult { position, is_right: is_right(finding, entry.state) });
            }
        }
    }
}

fn is_right(finding: &Finding, state: &State) -> bool {
    if let (Some(job), Some(group), Some(name)) = (&job_of_group(finding), &finding.group, finding.counter) {
        return GroupCounter { job, group, name }.is_right(state);
    }
    let Some((parent, counter)) = parent_counter(finding) else { return true };
    let balance = Balance::in_state(&parent, state);
    match finding.kind {
        FindingKind::Negative => balance.stored[counter].min >= 0,
        _ => is_wrong(counter, balance.error[counter]) == Some(false),
    }
}
