//! Keeps answers from one reading of the gate to the next, so that it asks again only for what can have changed.

use std::collections::{BTreeSet, HashMap};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};

use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::value::RawValue;

use super::ReadPlan;
use super::api::{ApiPath, NomadApi};
use super::failure::{LiveError, unless};
use super::others::ReadTable;
use super::rights::TokenRights;
use crate::evidence::coverage::{CoveredRows, TableCoverage};

#[derive(Default)]
pub(super) struct KeptAnswers {
    objects: Mutex<HashMap<ApiPath, KeptObject>>,
    rights: OnceLock<Arc<TokenRights>>,
}

struct KeptObject {
    modify_index: u64,
    json: Box<RawValue>,
}

impl KeptAnswers {
    fn objects(&self) -> MutexGuard<'_, HashMap<ApiPath, KeptObject>> {
        self.objects.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl NomadApi {
    /// Reads an object that a list shows with this `ModifyIndex`, unless an earlier reading has done so.
    pub fn get_listed<T: DeserializeOwned>(&self, path: &ApiPath, modify_index: u64) -> Result<T, LiveError> {
        let Some(kept) = &self.kept else { return self.get(path) };
        if let Some(known) = kept.objects().get(path).filter(|known| known.modify_index == modify_index) {
            return Ok(serde_json::from_str(known.json.get())?);
        }
        let json: Box<RawValue> = self.get(path)?;
        let object = serde_json::from_str(json.get())?;
        kept.objects().insert(path.clone(), KeptObject { modify_index, json });
        Ok(object)
    }

    /// Reads the token's rights, unless an earlier reading has done so.
    pub fn rights(&self, namespaces: BTreeSet<String>) -> Result<Arc<TokenRights>, LiveError> {
        if let Some(known) = self.kept.as_ref().and_then(|kept| kept.rights.get())
            && known.namespaces == namespaces
        {
            return Ok(known.clone());
        }
        let rights = Arc::new(TokenRights::read(self, namespaces)?);
        if let Some(kept) = &self.kept {
            kept.rights.get_or_init(|| rights.clone());
        }
        Ok(rights)
    }
}

#[derive(Deserialize)]
struct NodeRevision {
    #[serde(rename = "ID")]
    id: String,
    #[serde(rename = "ModifyIndex")]
    modify_index: u64,
}

impl ReadPlan<'_> {
    /// Returns all nodes, for a job that runs on every node. It asks only for those that have changed.
    pub(super) fn polled_nodes(&self) -> Result<ReadTable, LiveError> {
        let listed = self.api.list::<NodeRevision>("nodes", &ApiPath::new("nodes"))?;
        let rows = self.api.each("nodes", &listed, |node| {
            let path = ApiPath::of("node", &node.id, "");
            unless(self.api.get_listed::<Box<RawValue>>(&path, node.modify_index), LiveError::is_missing)
        })?;
        let rows = rows.iter().flatten().map(|row| row.get().to_owned()).collect();
        Ok(ReadTable { rows, coverage: TableCoverage::of(CoveredRows::All) })
    }
}
