//! Tests causes: replays the log again without the guilty entry, or with the part altered that its rule blames, and looks
//! at the counter where the finding begins.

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

/// What takes a cause away.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
enum Alteration {
    Skip(Index),
    /// With a jq expression over the entry's body.
    Patch(Index, String),
}

impl Alteration {
    /// `None` for a cause without an entry.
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

/// Causes that one replay can test, since no two of them concern the same parent.
#[derive(Default)]
struct Round {
    parents: HashMap<JobKey, Alteration>,
    /// By the entry where it begins, the positions of the findings to look at.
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

/// Gives each cause its proof if it has an entry to alter. A cause that does not survive becomes `unexplained`.
///
/// `rebased` has the snapshots that the replay of `log` went on from, in order. `start` makes a replay at one of them, or
/// at the base: the machine, and its index and term.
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
    for (from, round) in rounds(&findings, rebased) {
        let mut altered = Altered::new(log);
        let alterations: BTreeSet<&Alteration> = round.parents.values().collect();
        alterations.iter().try_for_each(|alteration| alteration.apply(&mut altered))?;
        let last = round.findings.keys().next_back().copied().unwrap_or_default();
        let mut answers = Answers { findings: &findings, round, is_right: Vec::new() };
        let (mut fsm, base) = start(from)?;
        replay(&altered, &mut fsm, base, last, &mut UncomparedSnapshots(snapshots), &mut [&mut answers])?;
        for (position, is_right) in answers.is_right {
            if let Some(finding) = findings.get_mut(position) {
                conclude(finding, is_right);
            }
        }
    }
    Ok(())
}

/// All causes, in few rounds. Each comes with the snapshot to start from if a replay from the base would lead elsewhere.
fn rounds(findings: &[&mut Finding], rebased: &[Index]) -> Vec<(Option<Index>, Round)> {
    let mut by_mechanism: BTreeMap<(Mechanism, Option<Index>), Vec<Round>> = BTreeMap::new();
    for (position, finding) in findings.iter().enumerate() {
        let Some(parent) = subject(finding).map(|(parent, _)| parent).or_else(|| job_of_group(finding)) else {
            continue;
        };
        let Some(cause) = &finding.cause else { continue };
        let Some(alteration) = Alteration::of(finding, cause) else { continue };
        let from = rebased.iter().rfind(|index| **index < cause.at.index).copied();
        let rounds = by_mechanism.entry((cause.mechanism(), from)).or_default();
        let fits = |round: &Round| round.parents.get(&parent).is_none_or(|known| *known == alteration);
        let at = rounds.iter().position(fits).unwrap_or(rounds.len());
        if at == rounds.len() {
            rounds.push(Round::default());
        }
        let Some(round) = rounds.get_mut(at) else { continue };
        round.parents.insert(parent, alteration);
        round.findings.entry(finding.at.index).or_default().push(position);
    }
    by_mechanism
        .into_iter()
        .flat_map(|((_, from), rounds)| rounds.into_iter().map(move |round| (from, round)))
        .collect()
}

/// `None` if it is not about the counter of a parent.
fn subject(finding: &Finding) -> Option<(JobKey, Counter)> {
    finding.parent_key().zip(finding.children_counter())
}

/// `None` if it is not about the counter of a task group.
fn job_of_group(finding: &Finding) -> Option<JobKey> {
    let job = finding.job.clone().filter(|_| finding.kind == FindingKind::GroupDrift)?;
    Some(JobKey::new(finding.namespace.clone()?, job))
}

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

/// Looks at the counters of findings along an altered replay.
struct Answers<'f> {
    findings: &'f [&'f mut Finding],
    round: Round,
    /// By the position of the finding.
    is_right: Vec<(usize, bool)>,
}

impl Subscriber for Answers<'_> {
    fn entry(&mut self, entry: Replayed<'_>) {
        for position in self.round.findings.remove(&entry.record.index).unwrap_or_default() {
            let answer = self.findings.get(position).map(|finding| (position, is_right(finding, entry.state)));
            self.is_right.extend(answer);
        }
    }
}

fn is_right(finding: &Finding, state: &State) -> bool {
    if let (Some(job), Some(group), Some(name)) = (&job_of_group(finding), &finding.group, finding.counter) {
        return GroupCounter { job, group, name }.is_right(state);
    }
    let Some((parent, counter)) = subject(finding) else { return true };
    let balance = Balance::in_state(&parent, state);
    match finding.kind {
        FindingKind::Negative => balance.stored[counter].min >= 0,
        _ => is_wrong(counter, balance.error[counter]) == Some(false),
    }
}
