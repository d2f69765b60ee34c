//! What `info` says of a printed state or a debug bundle.

use raftscope::cluster::coverage::tables_in_words;
use raftscope::evidence::Evidence;
use raftscope::evidence::coverage::{CoverageRow, PartialSource};
use raftscope::fsm::table::TableName;
use raftscope::query::questions::info::EvidenceInfo;
use raftscope::render::text::visible;
use raftscope::replay;
use serde::Serialize;

use crate::cli::error::CommandError;

#[derive(Serialize)]
pub struct PartialInfo {
    pub source: PartialSource,
    /// The tables that are not whole.
    tables: Vec<CoverageRow>,
    #[serde(skip)]
    whole: Vec<&'static str>,
    #[serde(skip)]
    lack: Option<String>,
}

impl PartialInfo {
    /// Returns `None` for a log or a backup.
    pub fn of(evidence: &Evidence) -> Result<Option<Self>, CommandError> {
        let Some(coverage) = replay::snapshots::restored_coverage(evidence)? else { return Ok(None) };
        let (whole, incomplete): (Vec<_>, Vec<_>) = TableName::ALL
            .iter()
            .filter(|table| table.is_in_snapshots())
            .partition(|table| coverage.of(**table).is_whole());
        Ok(Some(PartialInfo {
            source: coverage.source,
            tables: incomplete.iter().map(|table| coverage.row(*table)).collect(),
            whole: whole.into_iter().map(TableName::name).collect(),
            lack: tables_in_words(&coverage, &incomplete),
        }))
    }

    pub fn summary(&self, info: &EvidenceInfo<'_>) -> String {
        let mut lines = vec![("Path", info.path.to_owned()), ("Store", self.source.to_string())];
        lines.extend(info.snapshots.iter().map(|state| ("State", format!("after index {}", state.index))));
        if let Some(chosen) = info.chosen {
            lines.push(("Version", format!("Nomad {}", chosen.versions())));
        }
        lines.push(("Whole", if self.whole.is_empty() { "no table".to_owned() } else { self.whole.join(", ") }));
        if let Some(lack) = &self.lack {
            lines.push(("Limits", lack.clone()));
        }
        lines.iter().map(|(label, value)| format!("{label:<10} {}\n", visible(value))).collect()
    }
}
