//! Reads CSI plugins and volumes. Their lists have only counts, so each row that matters is read by itself.

use std::collections::{HashMap, HashSet};

use serde::Deserialize;
use serde_json::{Map, Value, json};

use super::api::{ApiPath, ListedRow};
use super::failure::{LiveError, none_if};
use super::jobs::JobSpecs;
use super::lists::{JobLists, ListedAlloc, OfJob};
use super::others::{ReadTable, RowAddress};
use super::{LivePurpose, ReadPlan};
use crate::evidence::coverage::{CoveredRows, TableCoverage};
use crate::fsm::table::TableName;

/// A plugin or a volume. The API adds the allocations that run or claim it, unless they have been deleted.
#[derive(Deserialize)]
struct CsiAnswer {
    #[serde(rename = "Allocations")]
    allocs: Option<Vec<ListedAlloc>>,
    #[serde(flatten)]
    row: Map<String, Value>,
}

struct CsiAnswers {
    answers: Vec<CsiAnswer>,
    /// False if the request for some row has failed.
    are_all: bool,
}

impl ReadPlan<'_> {
    /// Returns true if the question is about one job, and no job that was read asks for a CSI volume or runs a plugin.
    pub(super) fn can_skip_csi(&self, specs: &JobSpecs) -> bool {
        *self.purpose == LivePurpose::Diagnosis && self.scope.job.is_some() && specs.csi.is_empty()
    }

    pub(super) fn csi_plugins(&self) -> Result<ReadTable, LiveError> {
        let listed = self.api.list::<RowAddress>("plugins", &ApiPath::new("plugins").with("type", "csi"))?;
        let paths: Vec<_> = listed.iter().map(|plugin| ApiPath::of("plugin/csi", &plugin.id, "")).collect();
        let CsiAnswers { answers, are_all } = self.csi_answers("plugins", &paths)?;
        Ok(ReadTable {
            rows: answers.into_iter().map(|answer| Value::Object(answer.row).to_string()).collect(),
            coverage: TableCoverage::of(if are_all { CoveredRows::All } else { CoveredRows::Filtered }),
        })
    }

    pub(super) fn csi_volumes(&self, lists: &JobLists, specs: &JobSpecs) -> Result<ReadTable, LiveError> {
        if self.can_skip_csi(specs) {
            return Ok(ReadTable { rows: Vec::new(), coverage: self.coverage_of_asked(&self.access.details, lists) });
        }
        // How much an unhealthy plugin matters depends on its volumes in all namespaces.
        let (namespace, covered) = if *self.purpose == LivePurpose::Diagnosis && self.rights.sees_all_namespaces() {
            (None, TableCoverage::of(CoveredRows::All))
        } else {
            (self.scope.listed_namespace(), self.access.details.clone())
        };
        let path = ApiPath::new("volumes").with("type", "csi").in_namespace(namespace);
        let listed = self.api.list::<RowAddress>("volumes", &path)?;
        let (detailed, stubs): (Vec<&ListedRow<_>>, Vec<_>) =
            listed.iter().partition(|volume| self.needs_claims(volume, specs));
        let paths: Vec<_> = detailed
            .iter()
            .map(|volume| ApiPath::of("volume/csi", &volume.id, "").in_namespace(&*volume.namespace))
            .collect();
        let CsiAnswers { answers, are_all } = self.csi_answers("volumes", &paths)?;

        let listed_allocs: HashSet<_> = lists.allocs.iter().map(|alloc| &*alloc.id).collect();
        let mut rows: Vec<_> = answers.into_iter().map(|answer| self.volume_row(answer, &listed_allocs)).collect();
        rows.extend(stubs.iter().map(|volume| volume.text().to_owned()));
        // A diagnosis judges no volume without the allocations of its namespace, so its coverage need not mention
        // stubs.
        let stubs = !stubs.is_empty() && *self.purpose != LivePurpose::Diagnosis;
        let covered = if are_all { covered } else { TableCoverage::of(CoveredRows::Filtered) };
        Ok(ReadTable { rows, coverage: TableCoverage { stubs, ..covered } })
    }

    /// Returns true if the volume must be read by itself, because its stub in the list lacks the claims.
    fn needs_claims(&self, volume: &RowAddress, specs: &JobSpecs) -> bool {
        if !self.access.details.covers(&volume.namespace) {
            return false;
        }
        if self.scope.family().is_none() || *self.purpose != LivePurpose::Diagnosis {
            return true;
        }
        specs.csi.iter().any(|(job, csi)| *job.namespace == *volume.namespace && csi.may_ask_for(&volume.id))
    }

    /// Reads each row, and leaves out those that have been deleted since they were listed.
    fn csi_answers(&self, what: &'static str, paths: &[ApiPath]) -> Result<CsiAnswers, LiveError> {
        let answers = self.api.each(what, paths, |path| match none_if(self.api.get(path), LiveError::is_missing) {
            Err(error) if error.is_denied() => Err(error),
            answer => self.tolerate(answer),
        })?;
        let are_all = answers.iter().all(Option::is_some);
        Ok(CsiAnswers { answers: answers.into_iter().flatten().flatten().collect(), are_all })
    }

    /// Returns the volume's row as a backup would have it, if that had been taken when the allocations were listed.
    fn volume_row(&self, answer: CsiAnswer, listed_allocs: &HashSet<&str>) -> String {
        let CsiAnswer { allocs, mut row } = answer;
        let holders: HashMap<_, _> = allocs.iter().flatten().map(|alloc| (&alloc.id, alloc)).collect();
        let is_newer_than_list = |alloc: &&ListedAlloc| {
            self.purpose.needs(TableName::Allocs) && self.is_listed(&alloc.job()) && !listed_allocs.contains(&*alloc.id)
        };
        // The API omits how far the release of a claim has come. Nomad begins it as soon as the holder has ended.
        let mut past_claims = Map::new();
        for mode in ["ReadAllocs", "WriteAllocs"] {
            let Some(Value::Object(claims)) = row.get_mut(mode) else { continue };
            // A holder that the list lacks would seem to be deleted, and its claim to be stuck.
            claims.retain(|id, _| !holders.get(id).is_some_and(is_newer_than_list));
            let ended = claims.keys().filter(|id| !holders.get(id).is_some_and(|alloc| alloc.is_live()));
            past_claims.extend(ended.map(|id| (id.clone(), json!({}))));
        }
        row.insert("PastClaims".into(), past_claims.into());
        Value::Object(row).to_string()
    }
}
