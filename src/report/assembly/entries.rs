//! Explains the entries that an HTML page links to, as `raftscope why` does.

use std::collections::BTreeSet;

use crate::audit::report::AuditReport;
use crate::entry::message_type::MessageTypes;
use crate::entry::redact::{CredentialVariables, Redactor};
use crate::error::Error;
use crate::query::history::why::{EntryProbe, Explanation};
use crate::replay::Replay;
use crate::replay::notes::Notes;
use crate::report::ExplainedEntry;
use crate::report::postmortem::PostMortem;
use crate::report::track::Tracks;
use crate::rows::LogBodies;
use crate::run::replaying;
use crate::types::Index;
use crate::types::text::cut;

const MAX_ENTRIES: usize = 60;
const MAX_CHANGES: usize = 24;
const MAX_CELL_CHARS: usize = 160;

/// Chooses the entries after `base` that the page explains. If there are too many, it prefers causes and symptoms.
pub(super) fn linked(report: &AuditReport, mortem: &PostMortem, base: Index) -> BTreeSet<Index> {
    let mut findings = Vec::new();
    for fault in &report.faults {
        findings.extend(fault.findings.iter().take(1));
        findings.extend(fault.later_negatives());
    }
    findings.extend(&report.findings);
    let causes_and_symptoms = findings
        .iter()
        .flat_map(|finding| [finding.cause.as_ref().map(|cause| cause.at.index), Some(finding.at.index)]);
    let elections_and_ends =
        findings.iter().flat_map(|finding| [finding.leader_change.as_ref().map(|change| change.index), finding.end()]);
    let candidates = causes_and_symptoms.chain(elections_and_ends).flatten().chain(mortem.entries());
    let mut indexes = BTreeSet::new();
    for index in candidates {
        if index > base && indexes.len() < MAX_ENTRIES {
            indexes.insert(index);
        }
    }
    indexes
}

/// Rewinds the replay, and stops at each of the `indexes` to explain its entry. The `tracks` see every entry on the
/// way.
pub(super) fn explain(
    indexes: BTreeSet<Index>,
    replay: &mut Replay,
    tracks: &mut Tracks,
    types: &MessageTypes,
    mut redactor: Redactor,
    notes: impl Notes + Copy,
) -> Result<Vec<ExplainedEntry>, Error> {
    let evidence = replay.evidence.clone();
    let bodies = LogBodies::of(&evidence);
    let mut entries = Vec::new();
    let mut variables = CredentialVariables::default();
    variables.learn_replay(replay);
    redactor.learn_variables(|redactor_variables| redactor_variables.clone_from(&variables));
    replay.rewind()?;
    for index in indexes {
        let mut probe = EntryProbe::new(index, &bodies).knowing(variables);
        replaying::run_to(replay, index, &mut [&mut probe, tracks], notes)?;
        variables = probe.take_variables();
        // An entry that is lost or cannot be decoded has a finding that says so.
        let Some(entry) = &probe.entry else { continue };
        let explanation = Explanation::new(entry, &bodies, types, &mut redactor, &replay.altered)?;
        let changes: Vec<_> = explanation.changes.iter().filter(|line| !line.is_index_only()).collect();
        entries.push(ExplainedEntry {
            index,
            lines: explanation.lines().iter().map(|line| cut(line, 8 * MAX_CELL_CHARS).into_owned()).collect(),
            changes: changes
                .iter()
                .take(MAX_CHANGES)
                .map(|line| line.texts().iter().map(|text| cut(text, MAX_CELL_CHARS).into_owned()).collect())
                .collect(),
            left_out: changes.len().saturating_sub(MAX_CHANGES),
        });
    }
    Ok(entries)
}
