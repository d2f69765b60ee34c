//! Answers the API's requests for deployments.

use std::sync::Arc;

use super::paging::PageToken;
use super::reply::{ApiError, ApiResult};
use super::{ApiCall, jobs, progress_deadline};
use crate::fsm::id::Id;
use crate::fsm::row::Deployment;
use crate::rows::{Row, StateRow};
use crate::types::JobKey;

pub(super) fn list(call: &ApiCall<'_>) -> ApiResult {
    let request = call.request;
    let rows =
        call.state.deployments().filter(|row| request.matches_namespace(&row.job) && request.matches_id(&row.id));
    call.reply_page(rows, |row| call.page_token(&row.id, row.indexes), |row| build(call, row))
}

pub(super) fn read(call: &ApiCall<'_>, id: &str) -> ApiResult {
    let deployment = call.state.deployment(&Id::new(id)).ok_or(ApiError::NotFound("deployment"))?;
    // `nomad deployment status -monitor` repeats this until the deployment ends.
    let waits_for_change =
        !deployment.is_terminal() && call.request.number("index")?.is_some_and(|index| index >= call.index.0);
    if waits_for_change {
        call.count_poll()?;
    }
    call.reply(&build(call, deployment)?)
}

pub(super) fn of_job(call: &ApiCall<'_>, id: &str) -> ApiResult {
    let rows = deployments_of_job(call, &call.request.job_key(id))?;
    call.reply_page(rows.iter(), |row| PageToken::Id(row.id.clone()), |row| build(call, row))
}

pub(super) fn latest(call: &ApiCall<'_>, id: &str) -> ApiResult {
    call.reply(&latest_row(call, &call.request.job_key(id))?.unwrap_or_default())
}

pub(super) fn latest_row(call: &ApiCall<'_>, job: &JobKey) -> ApiResult<Option<Row>> {
    let latest = deployments_of_job(call, job)?.into_iter().max_by_key(|row| row.indexes.create);
    latest.map(|row| build(call, &row)).transpose()
}

fn deployments_of_job(call: &ApiCall<'_>, key: &JobKey) -> ApiResult<Vec<Arc<Deployment>>> {
    let create_index = jobs::wanted_create_index(call, key)?;
    let rows =
        call.state.deployments_of(key).filter(|row| create_index.is_none_or(|index| index == row.job_create_index));
    Ok(rows.cloned().collect())
}

fn build(call: &ApiCall<'_>, deployment: &Arc<Deployment>) -> ApiResult<Row> {
    call.build(StateRow::Deployment(Arc::new(progress_deadline::with_deadlines(call, deployment))))
}
