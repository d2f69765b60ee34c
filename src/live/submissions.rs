//! Reads the files from which jobs were submitted. Nomad has kept them since 1.6, and gives them one by one.

use serde_json::value::RawValue;

use super::api::ApiPath;
use super::failure::{LiveError, none_if};
use super::{LivePurpose, ReadPlan};
use crate::evidence::answers::AnsweredState;
use crate::fsm::table::TableName;
use crate::types::JobKey;

pub(super) struct VersionKey {
    pub job: JobKey,
    pub version: u64,
}

/// Adds the files of all `versions`, because only an older one shows whether a job has changed since its file was
/// submitted. It returns a warning if they cannot be read, and the table then stays missing.
pub(super) fn add(
    plan: &ReadPlan<'_>,
    versions: &[VersionKey],
    state: &mut AnsweredState,
) -> Result<Option<String>, LiveError> {
    let is_asked = matches!(plan.purpose, LivePurpose::Tables(tables) if tables.contains(&TableName::JobSubmissions));
    if !is_asked || state.coverage.of(TableName::JobVersions).is_missing() {
        return Ok(None);
    }
    let files = plan.api.each("job files", versions, |VersionKey { job, version }| {
        let path = ApiPath::of("job", &job.id, "/submission").in_namespace(&*job.namespace);
        none_if(plan.api.get::<Box<RawValue>>(&path.with("version", &version.to_string())), LiveError::is_missing)
    });
    let files = match files {
        Ok(files) => files,
        Err(error) => return Ok(Some(error.to_string())),
    };
    for file in files.into_iter().flatten() {
        state.add_text(TableName::JobSubmissions, file.get())?;
    }
    state.coverage.set(TableName::JobSubmissions, state.coverage.of(TableName::JobVersions).clone());
    Ok(None)
}
