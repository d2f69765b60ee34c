//! What `info` says of a printed state or a debug bundle.

use raftscope::cluster::coverage::tables_in_words;
use raftscope::evidence::Evidence;
use raftscope::evidence::coverage::{CoverageRow, PartialSource};
use raftscope::fsm::table::TableName;
use raftscope::query::questions::info::EvidenceInfo;
use raftscope::render::card::Card;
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

    pub fn summary(&self, info: &EvidenceInfo<'_>) -> Card {
        let mut card = Card::new(super::headline(info));
        card.fact("Path", info.path);
        card.fact("Store", self.source.to_string());
        card.fact("Version", info.chosen.map(|chosen| format!("Nomad {}", chosen.versions())));
        card.fact("Whole", if self.whole.is_empty() { "no table".to_owned() } else { self.whole.join(", ") });
        card.fact("Limits", self.lack.as_ref());
        card
    }
}
