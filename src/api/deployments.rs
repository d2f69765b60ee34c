//! Deployments.

use std::sync::Arc;

use super::paging::PageToken;
use super::reply::{ApiError, ApiResult};
use super::{ApiCall, jobs, progress_deadline};
use crate::fsm::id::Id;
use crate::fsm::row::Deployment;
use crate::rows::{Row, StateRow};

pub(super) fn list(call: &ApiCall<'_>) -> ApiResult {
    let request = call.request;
    let rows =
        call.state.deployments().filter(|row| request.matches_namespace(&row.job) && request.matches_id(&row.id));
    call.reply_page(rows, |row| call.position(&row.id, row.indexes), |row| build(call, row))
}

pub(super) fn read(call: &ApiCall<'_>, id: &str) -> ApiResult {
    call.reply(&build(call, call.state.deployment(&Id::new(id)).ok_or(ApiError::NotFound("deployment"))?)?)
}

pub(super) fn of_job(call: &ApiCall<'_>, id: &str) -> ApiResult {
    call.reply_page(belonging_to(call, id)?.iter(), |row| PageToken::Id(row.id.clone()), |row| build(call, row))
}

pub(super) fn latest(call: &ApiCall<'_>, id: &str) -> ApiResult {
    let latest = belonging_to(call, id)?.into_iter().max_by_key(|row| row.indexes.create);
    call.reply(&latest.map(|row| build(call, &row)).transpose()?.unwrap_or_default())
}

fn belonging_to(call: &ApiCall<'_>, job: &str) -> ApiResult<Vec<Arc<Deployment>>> {
    let key = call.request.job_key(job);
    let created = jobs::wanted_creation(call, &key)?;
    let rows = call.state.deployments_of(&key).filter(|row| created.is_none_or(|index| index == row.job_create_index));
    Ok(rows.cloned().collect())
}

fn build(call: &ApiCall<'_>, deployment: &Arc<Deployment>) -> ApiResult<Row> {
    call.build(StateRow::Deployment(Arc::new(progress_deadline::filled_in(call, deployment))))
}
